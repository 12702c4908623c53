//! Reports are evidence: they keep what was deleted, know substitution and renewals, and say what they have lost.

use super::*;
use fixtures::rig::{authorize, complete, create_token, entitlement, perpetual, register};

/// The start of a day. Day 0 is 2026-11-23.
const fn day(n: u64) -> Millis {
    Millis((NOW.0 / Millis::DAY + n) * Millis::DAY)
}

fn term(quantity: u64, start: u64, end: u64) -> Term {
    Term { start: day(start), end: Some(day(end)), series: 1, ..perpetual(quantity) }
}

fn sold(tag: &str, terms: &[Term], covered_by: &[&str]) -> Entitlement {
    let covered_by = covered_by.iter().map(|tag| (*tag).into()).collect();
    Entitlement { name: tag.into(), covered_by, ..entitlement(tag, terms.to_vec()) }
}

/// The account TEST with the virtual accounts Default and TEST2. `ann` reads all of it, `bob` only Default, and `eve`
/// the account OTHER.
struct Scene {
    gui: Gui,
    account: AccountId,
    default: VirtualAccountId,
    lab: VirtualAccountId,
}

impl Scene {
    fn new(entitlements: Vec<Entitlement>) -> Self {
        let gui = Gui::new();
        gui.fill("TEST");
        gui.fill("OTHER");
        let state = gui.ledger.state();
        for instance in state.instances(None) {
            gui.done(Command::RemoveInstance { instance: instance.id });
        }
        let Account { id: account, default_va: default, .. } = *state.account_by_name("TEST").unwrap();
        gui.done(complete(account, 1, entitlements));
        let other = state.account_by_name("OTHER").unwrap().id;
        for (name, accounts, virtual_accounts) in
            [("ann", vec![account], vec![]), ("bob", vec![], vec![default]), ("eve", vec![other], vec![])]
        {
            gui.done(Command::CreateUser {
                user: User { role: Role::AccountReadOnly, accounts, virtual_accounts, ..user(name, false) },
            });
        }
        Self { lab: state.virtual_account_by_name(account, "TEST2").unwrap().id, gui, account, default }
    }

    fn product(&self, va: VirtualAccountId, usage: &[(&str, u64)]) -> InstanceId {
        let n = self.gui.ledger.state().meta().last_id as u8;
        self.gui.done(create_token(va, [n; 32], 30, 0, false));
        let certificate = IdCertificate { serial: [n; 16], key_hash: [n; 32], not_before: NOW, not_after: day(365) };
        let instance = InstanceId(self.gui.done(register([n; 32], n.into(), certificate)));
        self.ask(instance, 1, usage);
        instance
    }

    fn ask(&self, instance: InstanceId, number: u64, usage: &[(&str, u64)]) {
        let sender = Sender { seats: Some(vec![]), ..Sender::default() };
        self.gui.done(Command::Numbered { instance, number, digest: [2; 32], action: authorize(usage), sender });
    }

    fn license(&self, tag: &str) -> LicenseId {
        self.gui.ledger.state().license_by_tag(self.account, tag).unwrap().id
    }

    fn give_to(&self, to: VirtualAccountId, tag: &str, quantity: u64) {
        self.gui.done(Command::TransferLicense { license: self.license(tag), from: self.default, to, quantity });
    }

    fn go_to_day(&self, day: u64) {
        let time = NOW.plus(day * Millis::DAY);
        // History is deleted only by a time that central has confirmed.
        self.gui.ledger.apply_at(time, Command::ConfirmTime { time, requested: time });
        self.gui.later.store(day * Millis::DAY, Ordering::Relaxed);
    }

    async fn get(&self, user: &str, path: &str) -> Answer {
        let answer = self.gui.get(path, &self.gui.sign_in(user, PASSWORD).await).await;
        assert_eq!(answer.status(), StatusCode::OK, "{path}");
        answer
    }

    /// The name of the report has a query.
    async fn rows(&self, user: &str, report: &str) -> Vec<String> {
        self.get(user, &format!("/reports/{report}&format=csv"))
            .await
            .0
            .body()
            .lines()
            .skip(1)
            .map(without_sentence)
            .collect()
    }
}

#[tokio::test]
async fn the_end_of_a_term_counts_for_the_licenses_that_it_covers_and_that_cover_it() {
    let scene = Scene::new(vec![
        sold("PREMIUM", &[term(10, 0, 21)], &[]),
        sold("BASIC", &[], &["PREMIUM"]),
        sold("GOLD", &[perpetual(10)], &[]),
        sold("SILVER", &[term(5, 0, 21)], &["GOLD"]),
    ]);
    scene.product(scene.default, &[("PREMIUM", 2), ("BASIC", 8), ("SILVER", 5)]);
    let forecast = [
        "BASIC,TEST,0,8,,2026-12-14,8,8,0,0",
        "GOLD,TEST,10,0,,,0,0,0,0",
        "PREMIUM,TEST,10,2,,2026-12-14,2,2,0,0",
        "SILVER,TEST,5,5,,,0,0,0,0",
    ];
    assert_eq!(scene.rows("bob", "forecast?").await, forecast);
    let orders = ["BASIC,BASIC,TEST,TEST / TEST,0,0,0,0,8,0", "PREMIUM,PREMIUM,TEST,TEST / TEST,0,0,0,0,2,0"];
    assert_eq!(scene.rows("ann", "order-list?").await, orders);
    let ending = ["PREMIUM,TEST / Default,2026-12-13,10,0,2,-2,0,8", "SILVER,TEST / Default,2026-12-13,5,0,5,0,0,0"];
    for zone in ["Pacific/Auckland", "America/Los_Angeles"] {
        let preferences = Preferences { time_zone: zone.into(), ..Preferences::INITIAL };
        scene.gui.done(Command::SetPreferences { name: "ann".into(), preferences });
        assert_eq!(scene.rows("ann", "ending-soon?from=2026-12-13&until=2026-12-13").await, ending);
        assert_eq!(scene.rows("ann", "ending-soon?from=2026-12-14").await, [""; 0]);
        assert_eq!(scene.rows("ann", "ending-soon?until=2026-12-12").await, [""; 0]);
        let overview = scene.get("ann", "/").await;
        overview.says("2026-12-13 Last day of a term 10 of PREMIUM; then 10 are missing");
        overview.says("2026-12-14 Expected to run out");
    }
}

#[tokio::test]
async fn a_renewed_term_needs_no_purchase_and_its_slices_are_one_row() {
    let ended = Term { start: Millis(1), ..term(99, 0, 0) };
    let scene = Scene::new(vec![sold("A", &[ended, term(10, 0, 21), term(2, 5, 21), term(12, 21, 200)], &[])]);
    scene.product(scene.default, &[("A", 9)]);
    assert_eq!(scene.rows("bob", "ending-soon?").await, ["A,TEST / Default,2026-12-13,12,12,9,3,12,0"]);
    assert_eq!(scene.rows("bob", "forecast?").await, ["A,TEST,10,9,,2027-06-11,0,9,0,0"]);
    assert_eq!(scene.rows("bob", "order-list?").await, [""; 0]);
    scene.get("bob", "/").await.says("2027-06-10 Last day of a term 12 of A; then 9 are missing");
}

#[tokio::test]
async fn a_higher_tier_that_must_be_bought_later_also_covers_an_earlier_gap() {
    let scene = Scene::new(vec![
        sold("LOW", &[term(4, 0, 10), term(4, 20, 999)], &["TOP"]),
        sold("TOP", &[term(3, 0, 30)], &[]),
    ]);
    scene.product(scene.default, &[("LOW", 4), ("TOP", 3)]);
    assert_eq!(
        scene.rows("bob", "forecast?").await,
        ["LOW,TEST,4,4,,2026-12-03,1,1,0,0", "TOP,TEST,3,3,,2026-12-23,3,3,0,0"]
    );
}

#[tokio::test]
async fn the_order_list_counts_a_spare_higher_tier_once_and_names_what_is_ordered() {
    let policy = Policy { grace_days: Some(7), ..Policy::default() };
    let scene = Scene::new(vec![
        Entitlement { policy, ..sold("A", &[term(4, 0, 1)], &["TOP"]) },
        sold("B", &[term(5, 0, 1), term(2, 10, 999)], &["TOP"]),
        sold("TOP", &[perpetual(6)], &[]),
    ]);
    scene.give_to(scene.lab, "TOP", 6);
    scene.product(scene.default, &[("A", 4), ("B", 5)]);
    scene.go_to_day(1);
    let rows = ["B,B,TEST,TEST / TEST,5,2,0,2,3,0", "A,A,TEST,TEST / TEST,4,4,0,0,0,0"];
    assert_eq!(scene.rows("ann", "order-list?").await, rows);
    assert_eq!(scene.rows("ann", &format!("order-list?va={}", scene.default)).await, rows);
    assert_eq!(
        scene.rows("bob", "order-list?").await,
        ["B,B,TEST,TEST / TEST,5,0,0,2,5,0", "A,A,TEST,TEST / TEST,4,0,0,0,4,0"]
    );
    let overview = scene.get("admin", "/").await;
    overview.has(&format!("pool={}-{}", scene.lab, scene.license("TOP")));
    overview.says("Products may enforce from 2026-12-01");
    overview.says("2026-12-01 Products may enforce");
}

#[tokio::test]
async fn nothing_is_bought_if_a_transfer_would_end_the_loan_of_the_missing_license() {
    let scene = Scene::new(vec![sold("LOW", &[perpetual(2)], &["TOP"]), sold("TOP", &[perpetual(2)], &[])]);
    scene.give_to(scene.lab, "TOP", 2);
    scene.product(scene.lab, &[("LOW", 2)]);
    scene.product(scene.default, &[("TOP", 2)]);
    assert_eq!(scene.rows("ann", "order-list?").await, ["TOP,TOP,TEST,TEST / TEST,2,2,0,0,0,0"]);
}

#[tokio::test]
async fn a_deletion_erases_no_history_and_shows_it_to_nobody_new() {
    let scene = Scene::new(vec![sold("CAD", &[perpetual(1)], &[])]);
    let Scene { gui, account, lab, .. } = &scene;
    let instance = scene.product(*lab, &[("CAD", 7)]);
    scene.go_to_day(1);
    gui.done(Command::RemoveInstance { instance });
    gui.done(Command::DeleteVirtualAccount { va: *lab });
    let namesake = gui.done(Command::CreateVirtualAccount { account: *account, name: "TEST2".into() });
    let position = "position?until=2026-11-23&q=TEST2";
    let row = ["CAD,CAD,TEST / TEST2 (deleted 2026-11-24),2026-11-23,0,7,0,-7,Out of Compliance,"];
    assert_eq!(scene.rows("ann", position).await, row);
    assert_eq!(scene.rows("ann", &format!("{position}&va={namesake}")).await, [""; 0]);
    scene.get("ann", "/reports/use-by-day").await.says("2026-11-23 CAD TEST / TEST2 (deleted 2026-11-24) 0 7 7 -7");
    let (license, activity) = (format!("/licenses/{}", scene.license("CAD")), format!("/activity?va={account}"));
    scene.get("ann", &license).await.has("at most 7 in use");
    scene.get("bob", &license).await.has("at most 0 in use");
    for user in ["bob", "eve"] {
        for path in ["/reports/use-by-day", "/reports/position?until=2026-11-23", &activity] {
            scene.get(user, path).await.lacks("TEST2");
        }
    }
    gui.done(Command::DeleteVirtualAccount { va: VirtualAccountId(namesake) });
    scene.get("ann", &activity).await.says("Insufficient Licenses raised: TEST/TEST2/CAD");

    gui.done(Command::DeactivateAccount { account: *account, reason: "sold".into() });
    gui.done(Command::AbandonAccount { account: *account });
    scene.go_to_day(1 + HISTORY_DAYS);
    assert_eq!(scene.rows("admin", position).await, row);
    assert_eq!(scene.rows("eve", position).await, [""; 0]);
    scene.get("admin", "/activity?kind=usage").await.says("TEST (deleted)");
    scene.get("admin", "/reports/use-by-day").await.lacks("CAD");

    scene.go_to_day(2 + HISTORY_DAYS);
    assert_eq!(scene.rows("admin", position).await, [""; 0]);
    scene
        .get("admin", &format!("/reports/{position}"))
        .await
        .says("Deleted virtual accounts: rows up to 2026-11-24 are missing");
    scene.get("eve", &format!("/reports/{position}")).await.lacks("are missing");
}

#[tokio::test]
async fn traffic_pushes_out_only_traffic_and_the_page_says_so() {
    let scene = Scene::new(vec![sold("CAD", &[perpetual(9)], &[])]);
    scene.give_to(scene.lab, "CAD", 5);
    let instance = scene.product(scene.lab, &[("CAD", 1), ("unknown", 1)]);
    let reports = async || [scene.rows("ann", "denials?").await, scene.rows("ann", "changes?").await];
    let before = reports().await;
    assert!(before[0].len() == 1 && before[1].iter().any(|row| row.contains("transferred")), "{before:?}");
    scene.get("ann", "/activity").await.lacks("are missing");
    (2..=MAX_EVENTS + 2).for_each(|number| scene.ask(instance, number, &[("CAD", 2 + number % 2)]));
    assert_eq!(reports().await, before);
    for path in ["/activity", "/event-log"] {
        scene.get("ann", path).await.says("Registrations, usage and seats: rows up to 2026-11-23 are missing");
    }
    for (user, path) in [("bob", "/activity"), ("ann", "/activity?from=2026-11-24"), ("ann", "/reports/changes")] {
        scene.get(user, path).await.lacks("are missing");
    }
    scene.go_to_day(HISTORY_DAYS + 1);
    scene.get("ann", "/reports/denials?format=print").await.says("Denials: rows up to 2026-11-23 are missing");
    scene.get("ann", "/reports/changes").await.says("Changes: rows up to 2026-11-23 are missing");
    scene.get("eve", "/reports/denials").await.lacks("are missing");
}

#[tokio::test]
async fn the_whole_audit_log_is_verified_and_exported_until_its_time_is_over() {
    let scene = Scene::new(vec![]);
    for _ in 0..MAX_AUDIT {
        scene.gui.done(Command::SetContact { account: scene.account, contact: String::new() });
    }
    let page = scene.get("admin", "/security").await;
    page.says("Audit log verified: no entry was changed or removed. The audit log keeps 1,100 days");
    page.lacks("are missing");
    let lines = scene.get("admin", "/security/audit.jsonl").await.0.body().lines().count() as u64;
    assert!(lines > MAX_AUDIT && lines == scene.gui.ledger.state().meta().last_audit);
    scene.go_to_day(HISTORY_DAYS + 1);
    let missing = format!("Audit entries before number {} of 2026-11-23 are missing.", lines - MAX_AUDIT + 1);
    scene.get("admin", "/activity?kind=audit").await.says(&missing);
    let page = scene.get("admin", "/security").await;
    page.says(&missing);
    page.says("Audit log verified");
    scene.get("ann", "/activity?kind=audit").await.lacks("Audit entries");
}

#[tokio::test]
async fn reports_about_days_that_are_no_longer_kept_say_so() {
    let scene = Scene::new(vec![sold("CAD", &[perpetual(999)], &[])]);
    for day in 1..=MAX_USAGE_DAYS as u64 + 2 {
        scene.go_to_day(day);
        scene.give_to(scene.lab, "CAD", 1);
    }
    for path in ["/reports/position?until=2026-11-24", "/reports/use-by-day?from=2026-11-24"] {
        scene.get("ann", path).await.says("Rows before 2026-11-25 may be missing");
        scene.get("eve", path).await.lacks("may be missing");
        scene.get("ann", &path.replace("-24", "-25")).await.lacks("may be missing");
    }
}
