//! The seat history, the way to it from a denial, the chargeback, and the use by hour of the week.

use super::*;
use fixtures::rig;
use fixtures::workloads::{JobPool, TAG};

/// The pages over the state of a pool.
struct Scene {
    gui: Gui,
    cookie: String,
}

impl Scene {
    async fn of(pool: &JobPool) -> Self {
        let now = Millis(pool.now);
        let ledger = MemoryLedger::new(Arc::new(move || now), ());
        ledger.replace(pool.state.clone());
        let gui = Gui::at(now, ledger, false);
        gui.done(Command::CreateUser { user: user("root", false) });
        Self { cookie: gui.sign_in("root", PASSWORD).await, gui }
    }

    async fn get(&self, path: &str) -> Answer {
        self.gui.get(path, &self.cookie).await
    }

    /// The lines of a CSV file, with its heading.
    async fn lines(&self, path: &str) -> Vec<String> {
        let file = self.get(&format!("{path}&format=csv")).await;
        assert_eq!(file.status(), StatusCode::OK, "{path}: {}", file.text());
        file.0.body().lines().map(str::to_owned).collect()
    }

    /// Some fields of each row.
    async fn fields(&self, path: &str, columns: &[usize]) -> Vec<String> {
        let pick = |line: &String| {
            let fields = Vec::from_iter(line.split(','));
            Vec::from_iter(columns.iter().map(|column| fields[*column])).join(" ")
        };
        self.lines(path).await[1..].iter().map(pick).collect()
    }

    /// Signs in a user who sees only one virtual account.
    async fn reader_of(&self, va: VirtualAccountId) -> String {
        let user = User { role: Role::AccountReadOnly, virtual_accounts: vec![va], ..user("reader", false) };
        self.gui.done(Command::CreateUser { user });
        self.gui.sign_in("reader", PASSWORD).await
    }
}

fn take(pool: &mut JobPool, user: &str, host: &str, seats: u64) -> InstanceId {
    let job = pool.start(host, "");
    assert!(pool.request(job, user, (TAG, seats), false).is_none(), "{user} is denied");
    job
}

/// A Monday in a pool of two seats. Ann holds both from 09:10 to 10:10, and Eve is denied at 09:40. Bob has held one
/// since 10:10, and now it is 12:10.
fn monday() -> JobPool {
    let mut pool = JobPool::new(2);
    for (name, users) in [("design", &["ann", "bob"][..]), ("night", &["bob"])] {
        let add = users.iter().map(|user| (MemberKind::User, (*user).into())).collect();
        pool.run(Command::ChangeGroup { va: pool.va, name: name.into(), add, remove: vec![], replace: false });
    }
    // Day 0 was a Thursday.
    let day = (pool.now / Millis::DAY + 1..).find(|day| day % 7 == 4).unwrap();
    pool.now = day * Millis::DAY + 9 * Millis::HOUR + 10 * Millis::MINUTE;
    let ann = take(&mut pool, "ann", "lab-1", 2);
    pool.pass(30 * Millis::MINUTE);
    let eve = pool.start("lab-2", "");
    pool.request(eve, "eve", (TAG, 1), false).unwrap();
    pool.end(eve);
    pool.pass(30 * Millis::MINUTE);
    pool.end(ann);
    take(&mut pool, "bob", "lab-3", 1);
    pool.pass(2 * Millis::HOUR);
    pool
}

fn create_lab(pool: &mut JobPool) -> VirtualAccountId {
    let account = pool.state.accounts().next().unwrap().id;
    let Outcome::Created(id) = pool.run(Command::CreateVirtualAccount { account, name: "Lab".into() }) else {
        panic!()
    };
    VirtualAccountId(id)
}

/// The target of the first link "Seat holders".
fn holders_link(page: &Answer) -> String {
    let (before, _) = page.0.body().split_once(r#"">Seat holders</a>"#).unwrap();
    before.rsplit('"').next().unwrap().replace("&#38;", "&")
}

#[tokio::test]
async fn the_history_has_finished_and_running_holds_and_filters_them() {
    let pool = monday();
    let (scene, today) = (Scene::of(&pool).await, Millis(pool.now).day());
    assert_eq!(
        scene.lines("/reports/seat-history?").await[0],
        "User,Host,Label,License,Virtual Account,Count,Start,End,Wait (min),Borrowed,Ending,Name,Product,Version,Cursor"
    );
    assert_eq!(
        scene.fields("/reports/seat-history?", &[0, 1, 4, 5, 8, 9, 10]).await,
        ["bob lab-3 Site / Default 1 0.00 no running", "ann lab-1 Site / Default 2 0.00 no released"]
    );
    for (filter, users) in [
        ("q=ANN".to_owned(), &["ann"][..]),
        ("q=lab-3".to_owned(), &["bob"]),
        (format!("license={TAG}&from={today}&until={today}"), &["bob", "ann"]),
        (format!("until={}", Millis(pool.now - Millis::DAY).day()), &[]),
        (format!("at={today}+09:00"), &[]),
        (format!("at={today}+10:00"), &["ann"]),
        (format!("at={today}T10:00-01:00"), &["bob"]),
    ] {
        assert_eq!(scene.fields(&format!("/reports/seat-history?{filter}"), &[0]).await, users, "{filter}");
    }
    scene.get("/seats").await.has(r#"href="/reports/seat-history""#);
}

#[tokio::test]
async fn a_hold_is_found_by_the_name_of_its_job() {
    let mut pool = JobPool::new(2);
    let [first, _] = ["slurm-41", "slurm-42"].map(|name| {
        let job = pool.start("node-7", name);
        assert_eq!(pool.request(job, "pat", (TAG, 1), false), None);
        job
    });
    pool.end(first);
    let scene = Scene::of(&pool).await;
    let found = async |text: &str| scene.fields(&format!("/reports/seat-history?q={text}"), &[1, 10, 11]).await;
    assert_eq!(found("SLURM-41").await, ["node-7 released slurm-41"]);
    assert_eq!(found("slurm-42").await, ["node-7 running slurm-42"]);
}

/// Asks for the pool's license as this version, for Ann.
fn run_version(pool: &mut JobPool, instance: InstanceId, version: &str, count: u64) {
    let number = pool.state.instance(instance).unwrap().number() + 1;
    let sender =
        Sender { user: "ann".into(), software_version: version.into(), seats: Some(Vec::new()), ..Sender::default() };
    let action = InstanceAction::Authorize { usage: vec![(TAG.into(), count)] };
    pool.run(Command::Numbered { instance, number, digest: [0; 32], action, sender });
}

#[tokio::test]
async fn the_seats_the_history_and_the_chargeback_name_product_and_version() {
    let mut pool = JobPool::of_version(OLDEST_DATA_VERSION, 5);
    let job = pool.start("lab-1", "");
    run_version(&mut pool, job, "2024", 1);
    pool.pass(Millis::HOUR);
    run_version(&mut pool, job, "2024", 0);
    pool.run(Command::UseDataVersion { version: DATA_VERSION });
    for (version, count) in [("2025", 2), ("2026", 3)] {
        run_version(&mut pool, job, version, count);
        pool.pass(Millis::HOUR);
    }
    let scene = Scene::of(&pool).await;
    assert!(scene.lines("/seats?q=2026").await[1].ends_with(",PI,2026"));
    let found = async |text: &str| scene.fields(&format!("/reports/seat-history?q={text}"), &[10, 12, 13]).await;
    assert_eq!(found("").await, ["running PI 2026", "changed PI 2025", "released  "]);
    assert_eq!(found("pi+2025").await, ["changed PI 2025"]);
    let path = "/reports/seat-use?by=product";
    assert_eq!(scene.lines(path).await[0], "License,Virtual Account,Product,Version,Seat-hours");
    assert_eq!(scene.fields(path, &[2, 3, 4]).await, ["  1.00", "PI 2025 2.00", "PI 2026 3.00"]);
    scene.get(path).await.lacks("without a lease are incomplete");
}

#[tokio::test]
async fn the_chargeback_includes_licenses_without_a_lease_from_the_upgrade_on() {
    let mut pool = JobPool::of_version(OLDEST_DATA_VERSION, 1);
    pool.sell(vec![rig::entitlement(TAG, vec![rig::perpetual(5)])]);
    let add = vec![(MemberKind::User, "ann".into())];
    pool.run(Command::ChangeGroup { va: pool.va, name: "design".into(), add, remove: vec![], replace: false });
    pool.run(rig::create_token(pool.va, [8; 32], 30, 0, false));
    let not_before = Millis(pool.now);
    let not_after = not_before.plus(300 * Millis::DAY);
    let certificate = IdCertificate { serial: [8; 16], key_hash: [8; 32], not_before, not_after };
    let Outcome::Registered(product) = pool.run(rig::register([8; 32], 8, certificate)) else { panic!() };
    run_version(&mut pool, product.instance, "2025", 2);
    pool.pass(Millis::DAY);
    pool.run(Command::UseDataVersion { version: DATA_VERSION });
    let upgraded = Millis(pool.now);
    pool.pass(3 * Millis::DAY);
    run_version(&mut pool, product.instance, "2026", 1);
    pool.pass(Millis::HOUR);
    let lab = create_lab(&mut pool);

    let scene = Scene::of(&pool).await;
    let by = |name: &str| format!("/reports/seat-use?by={name}");
    assert_eq!(scene.fields(&by("product"), &[3, 4]).await, ["2025 144.00", "2026 1.00"]);
    assert_eq!(scene.fields(&by("user"), &[2, 3]).await, ["ann 145.00"]);
    assert_eq!(scene.fields(&by("group"), &[2, 3]).await, ["design 145.00"]);
    assert_eq!(scene.fields(&by("virtual-account"), &[2]).await, ["145.00"]);
    scene.get(&by("")).await.says(&format!("without a lease are incomplete up to {}", upgraded.day()));
    let next_day = format!("{0}&from={1}&until={1}", by("user"), upgraded.plus(Millis::DAY).day());
    assert_eq!(scene.fields(&next_day, &[3]).await, ["48.00"]);
    scene.get(&next_day).await.lacks("are incomplete");

    let reader = scene.reader_of(lab).await;
    for name in ["", "group", "product"] {
        let file = scene.gui.get(&format!("{}&format=csv", by(name)), &reader).await;
        assert_eq!(file.0.body().lines().count(), 1, "{name}");
    }
}

#[tokio::test]
async fn a_denial_links_to_the_holders_of_its_moment() {
    let scene = Scene::of(&monday()).await;
    for path in ["/search?q=eve", "/reports/denials?q=eve"] {
        assert_eq!(scene.fields(&holders_link(&scene.get(path).await), &[0]).await, ["ann"], "{path}");
    }
    scene.get("/reports/denials?format=csv").await.lacks("Seat holders");
}

#[tokio::test]
async fn a_cursor_gives_each_finished_hold_once_and_warns_of_deleted_ones() {
    let mut pool = JobPool::new(3);
    let [ann, bob, joe] = ["ann", "bob", "joe"].map(|user| take(&mut pool, user, "lab", 1));
    pool.pass(Millis::MINUTE);
    pool.end(joe);
    pool.end(ann);
    let after = |cursor: &str| format!("/reports/seat-history?after={cursor}");
    let scene = Scene::of(&pool).await;
    assert_eq!(scene.fields(&after("0"), &[0]).await, ["joe", "ann"]);
    let cursor = scene.fields(&after("0"), &[14]).await.pop().unwrap();
    assert_eq!(scene.fields(&after(&cursor), &[0]).await, [""; 0]);

    pool.end(bob);
    let scene = Scene::of(&pool).await;
    assert_eq!(scene.fields(&after(&cursor), &[0]).await, ["bob"]);
    scene.get(&after(&cursor)).await.lacks("may be missing");

    pool.pass((HISTORY_DAYS + 2) * Millis::DAY);
    let scene = Scene::of(&pool).await;
    scene.get(&after(&cursor)).await.says("may be missing");
    scene.get(&format!("/reports/seat-history?from={}", Millis(pool.now).day())).await.lacks("may be missing");
}

#[tokio::test]
async fn a_bad_filter_gets_an_error_instead_of_rows() {
    let scene = Scene::of(&monday()).await;
    for (report, error) in [
        ("seat-history?at=yesterday", "is not a time"),
        ("seat-history?at=2030-01-31&format=csv", "is not a time"),
        ("seat-history?after=-1", "is not a cursor"),
        ("seat-history?after=0&at=2030-01-31+14:30", "cannot be combined"),
        ("seat-history?license=SOVLER", "no floating license"),
        ("use-by-hour?license=SOVLER", "no floating license"),
        ("seat-use?by=team", "cannot be summed by"),
        ("seat-use?license=SOVLER", "there is no license"),
    ] {
        let page = scene.get(&format!("/reports/{report}")).await;
        assert_eq!(page.status(), StatusCode::UNPROCESSABLE_ENTITY, "{report}");
        page.says(error);
        page.says("(0 Records)");
    }
}

#[tokio::test]
async fn the_chargeback_is_filtered_by_license() {
    let mut pool = JobPool::new(2);
    let policy = Policy { lease_seconds: 86_400, ..Policy::default() };
    let floating = |tag| Entitlement { policy: policy.clone(), ..rig::entitlement(tag, vec![rig::perpetual(2)]) };
    pool.sell(vec![floating(TAG), floating("MESH")]);
    take(&mut pool, "ann", "lab-1", 2);
    let job = pool.start("lab-2", "");
    assert!(pool.request(job, "bob", ("MESH", 1), false).is_none());
    pool.pass(Millis::HOUR);
    let scene = Scene::of(&pool).await;
    for (by, hours) in [("user", 3), ("product", 4)] {
        let path = format!("/reports/seat-use?by={by}");
        assert_eq!(scene.fields(&path, &[hours]).await.len(), 2, "{by}");
        assert_eq!(scene.fields(&format!("{path}&license=MESH"), &[hours]).await, ["1.00"], "{by}");
    }
}

#[tokio::test]
async fn seat_hours_are_summed_by_user_group_label_or_virtual_account() {
    let scene = Scene::of(&monday()).await;
    let by = |name: &str| format!("/reports/seat-use?by={name}");
    assert!(scene.lines(&by("")).await[0].starts_with("License,Virtual Account,User,Label,Seat-hours,Waits,"));
    assert_eq!(scene.fields(&by(""), &[2, 4]).await, ["ann 2.00", "bob 2.00"]);
    assert_eq!(scene.fields(&by("user"), &[2, 3]).await, ["ann 2.00", "bob 2.00"]);
    assert_eq!(scene.fields(&by("group"), &[2, 3]).await, ["design 4.00", "night 2.00"]);
    assert_eq!(scene.fields(&by("label"), &[3]).await, ["4.00"]);
    assert_eq!(scene.fields(&by("virtual-account"), &[1, 2]).await, ["Site / Default 4.00"]);
    scene.get(&by("group")).await.lacks("are missing");
    let today = scene.gui.ledger.state().now();
    let first = Millis(today.0 - 89 * Millis::DAY).day();
    scene.get(&by("")).await.says(&format!("Period: {first} to {} (UTC).", today.day()));
    scene.get(&format!("{}&until={first}&from={first}", by("user"))).await.says(&format!("{first} to {first}"));
}

#[tokio::test]
async fn only_those_who_see_a_virtual_account_see_its_history_even_after_its_deletion() {
    let mut pool = JobPool::new(2);
    let (license, default, lab) = (pool.license, pool.va, create_lab(&mut pool));
    pool.run(Command::TransferLicense { license, from: default, to: lab, quantity: 1 });
    let job = pool.start("bench-1", "");
    pool.run(Command::TransferInstance { instance: job, to: lab });
    assert!(pool.request(job, "zoe", (TAG, 1), false).is_none());
    pool.pass(Millis::HOUR);
    pool.end(job);
    pool.run(Command::TransferLicense { license, from: lab, to: default, quantity: 1 });
    let before = Scene::of(&pool).await;
    pool.run(Command::DeleteVirtualAccount { va: lab });
    for (scene, name) in [(before, "Site / Lab"), (Scene::of(&pool).await, "Site / Lab (deleted ")] {
        let reader = scene.reader_of(default).await;
        for report in ["seat-history?", "seat-use?", "seat-use?by=group", "seat-use?by=product", "use-by-hour?"] {
            let path = format!("/reports/{report}&format=csv");
            scene.get(&path).await.has(name);
            assert_eq!(scene.gui.get(&path, &reader).await.0.body().lines().count(), 1, "{report}");
        }
        assert_eq!(scene.fields("/reports/seat-use?by=user", &[2, 3]).await, ["zoe 1.00"]);
    }
}

#[tokio::test]
async fn use_by_hour_is_in_the_readers_zone_and_leaves_out_hours_to_come() {
    let pool = monday();
    let scene = Scene::of(&pool).await;
    let path = format!("/reports/use-by-hour?from={}", Millis(pool.now).day());
    let hours = scene.fields(&path, &[2, 3, 4, 5]).await;
    assert_eq!(
        hours[8..],
        [
            "Monday 08:00 0.00 0",
            "Monday 09:00 2.00 2",
            "Monday 10:00 2.00 2",
            "Monday 11:00 1.00 1",
            "Monday 12:00 1.00 1"
        ]
    );
    let page = scene.get(&path).await;
    page.says("Busiest hour: Monday 09:00 (UTC), with a peak of 2.00 on average and 2 at most.");
    page.has(r#"<path class="level-4" d="M9 0h.9v.9h-.9zM10 0h.9v.9h-.9z"/>"#);

    let preferences = Preferences { time_zone: "Pacific/Honolulu".into(), ..Preferences::INITIAL };
    scene.gui.done(Command::SetPreferences { name: "root".into(), preferences });
    scene.get(&path).await.says("Busiest hour: Monday 00:00 (Pacific/Honolulu)");
    assert_eq!(scene.fields(&path, &[2, 3, 5]).await.last().unwrap(), "Sunday 23:00 2");
}
