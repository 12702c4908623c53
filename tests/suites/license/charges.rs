//! The chargeback of licenses without a lease.

use super::privacy::{erase, run_checked};
use fixtures::rig::{Rig, authorize, create_token, entitlement, perpetual, register};
use fixtures::workloads::{JobPool, TAG};
use license::*;
use std::collections::BTreeMap;

const DEVICES: Digest32 = [8; 32];
const DAY: u64 = Millis::DAY;

fn site(data_version: u64, counted_by: CountedBy) -> JobPool {
    let mut pool = JobPool::of_version(data_version, 1);
    let policy = Policy { counted_by, borrow_days: Some(300), ..Policy::default() };
    pool.sell(vec![Entitlement { policy, ..entitlement(TAG, vec![perpetual(100_000)]) }]);
    pool.run(create_token(pool.va, DEVICES, 365, 0, false));
    pool
}

fn install(pool: &mut JobPool) -> InstanceId {
    let device = pool.state.meta().last_id;
    let certificate = IdCertificate {
        serial: u128::from(device).to_le_bytes(),
        key_hash: Rig::digest(device),
        not_before: Millis(pool.now),
        not_after: Millis(pool.now + 300 * DAY),
    };
    let Outcome::Registered(product) = pool.run(register(DEVICES, device, certificate)) else { panic!() };
    product.instance
}

fn ask(pool: &mut JobPool, instance: InstanceId, count: u64, sender: Sender) {
    let number = pool.state.instance(instance).unwrap().number() + 1;
    pool.run(Command::Numbered { instance, number, digest: [0; 32], action: authorize(&[(TAG, count)]), sender });
}

fn user(name: &str) -> Sender {
    Sender { user: name.into(), ..Sender::default() }
}

fn by_user(pool: &JobPool) -> BTreeMap<String, u64> {
    let mut sums = BTreeMap::new();
    for charge in pool.state.charges(0..=pool.state.today()) {
        *sums.entry(charge.payer.user.to_string()).or_default() += charge.held;
    }
    sums
}

/// The virtual account, user, version and groups.
type Row = (VirtualAccountId, String, String, String);

struct Product {
    va: VirtualAccountId,
    sender: Sender,
    count: u64,
}

struct Model {
    pool: JobPool,
    seed: u64,
    counted_by: CountedBy,
    products: BTreeMap<InstanceId, Product>,
    summed_until: u64,
    days: BTreeMap<u64, BTreeMap<Row, u64>>,
}

impl Model {
    fn below(&mut self, end: u64) -> u64 {
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.seed >> 33) % end
    }

    /// Of those that share, the product with the highest count pays, and among equals the newest.
    fn add_time(&mut self) {
        let mut payers = BTreeMap::<_, &Product>::new();
        for (id, product) in self.products.iter().filter(|(_, product)| product.count > 0) {
            let sharers = match self.counted_by {
                CountedBy::User => product.sender.user.clone(),
                CountedBy::Device => product.sender.machine.clone().unwrap(),
                CountedBy::Instance => id.to_string(),
            };
            let payer = payers.entry((product.va, sharers)).or_insert(product);
            if product.count >= payer.count {
                *payer = product;
            }
        }
        while self.summed_until < self.pool.now {
            let day = self.summed_until / DAY;
            let end = self.pool.now.min((day + 1) * DAY);
            for Product { va, sender, count } in payers.values() {
                let group = if *va == self.pool.va && sender.user == "ann" { "design" } else { "" };
                let row = (*va, sender.user.clone(), sender.software_version.clone(), group.to_owned());
                *self.days.entry(day).or_default().entry(row).or_default() += count * (end - self.summed_until);
            }
            self.summed_until = end;
        }
    }

    fn step(&mut self, lab: VirtualAccountId) {
        while self.products.len() < 5 {
            let product = Product { va: self.pool.va, sender: Sender::default(), count: 0 };
            self.products.insert(install(&mut self.pool), product);
        }
        let longest = [Millis::HOUR, 5 * DAY][usize::from(self.below(3) == 0)];
        self.pool.now += self.below(longest);
        let index = self.below(5) as usize;
        let instance = *self.products.keys().nth(index).unwrap();
        match self.below(10) {
            0 => {
                self.pool.run(Command::RemoveInstance { instance });
                self.add_time();
                self.products.remove(&instance);
            }
            1 => {
                let to = [lab, self.pool.va][self.below(2) as usize];
                self.pool.run(Command::TransferInstance { instance, to });
                self.add_time();
                self.products.get_mut(&instance).unwrap().va = to;
            }
            2 => {
                self.pool.fail_over();
                self.add_time();
            }
            choice => {
                let sender = Sender {
                    software_version: ["2025", "2026"][self.below(2) as usize].into(),
                    machine: Some(["desk", "laptop"][self.below(2) as usize].into()),
                    borrow_days: (choice == 3).then_some(200),
                    ..user(["ann", "bob"][self.below(2) as usize])
                };
                let count = self.below(4);
                ask(&mut self.pool, instance, count, sender.clone());
                self.add_time();
                self.products.get_mut(&instance).unwrap().sender = sender;
            }
        }
        for (id, product) in &mut self.products {
            product.count = self.pool.state.instance(*id).unwrap().count(self.pool.license);
        }
        assert_eq!(self.pool.state.check(), [""; 0]);
    }

    fn check(&self, first: u64, last: u64) {
        let mut expected = BTreeMap::<Row, u64>::new();
        for (row, held) in self.days.range(first..=last).flat_map(|(_, rows)| rows) {
            *expected.entry(row.clone()).or_default() += held;
        }
        let mut charged = BTreeMap::<Row, u64>::new();
        for Charge { va, payer, groups, held, .. } in self.pool.state.charges(first..=last) {
            assert_eq!(payer.product, "PI");
            let row = (va, payer.user.to_string(), payer.version.to_string(), groups.join(","));
            *charged.entry(row).or_default() += held;
        }
        assert_eq!(charged, expected, "days {first} to {last}");
    }
}

#[test]
fn each_period_has_what_products_held_and_a_shared_license_once() {
    for seed in 0..30 {
        println!("seed {seed}");
        let counted_by = [CountedBy::Instance, CountedBy::User, CountedBy::Device][seed as usize % 3];
        let mut pool = site(DATA_VERSION, counted_by);
        let account = pool.state.accounts().next().unwrap().id;
        let Outcome::Created(lab) = pool.run(Command::CreateVirtualAccount { account, name: "Lab".into() }) else {
            panic!()
        };
        let add = vec![(MemberKind::User, "ann".into())];
        pool.run(Command::ChangeGroup { va: pool.va, name: "design".into(), add, remove: vec![], replace: false });
        let first = pool.state.today();
        let summed_until = pool.now;
        let mut model =
            Model { pool, seed, counted_by, products: BTreeMap::new(), summed_until, days: BTreeMap::new() };
        for _ in 0..80 {
            model.step(VirtualAccountId(lab));
        }
        assert!(model.days.len() > 10);
        for day in first..=model.pool.state.today() {
            model.check(day, day);
            model.check(first, day);
        }
        assert_eq!(model.pool.state.seat_use(0).count(), 0, "a borrowed license is charged twice");
    }
}

#[test]
fn a_borrowed_floating_seat_is_only_in_the_sums_of_the_seats() {
    let mut pool = site(DATA_VERSION, CountedBy::Instance);
    let mut sold = JobPool::seats(TAG, 5);
    sold.policy.borrow_days = Some(30);
    pool.sell(vec![sold]);
    let product = install(&mut pool);
    ask(&mut pool, product, 1, Sender { seats: Some(Vec::new()), borrow_days: Some(9), ..user("ann") });
    pool.pass(3 * DAY);
    assert!(by_user(&pool).is_empty());
    pool.end(product);
    assert!(by_user(&pool).is_empty() && pool.state.seat_use(0).count() > 0);
}

#[test]
fn an_upgrade_takes_in_a_crowd_in_steps_and_its_sums_are_bounded_but_complete() {
    const USERS: u64 = 10_200;
    let mut pool = site(OLDEST_DATA_VERSION, CountedBy::Instance);
    let mut products = Vec::from_iter((0..USERS).map(|n| {
        let product = install(&mut pool);
        ask(&mut pool, product, 1, user(&format!("user{n}")));
        product
    }));
    pool.pass(DAY);
    assert!(by_user(&pool).is_empty());
    pool.run(Command::UseDataVersion { version: DATA_VERSION });
    pool.run(Command::DigestMark { nonce: 0 });
    assert!((1..USERS as usize).contains(&by_user(&pool).len()));
    // One that is not taken in yet leaves.
    pool.end(products.pop().unwrap());
    assert_eq!(pool.state.check(), [""; 0]);
    pool.pass(0);
    let upgraded = pool.state.today();

    pool.pass(3 * DAY);
    assert_eq!(pool.state.charges_missing_until(), upgraded);
    assert_eq!(by_user(&pool).len(), products.len());
    let on_next_day =
        |pool: &JobPool| pool.state.charges(upgraded + 1..=upgraded + 1).map(|charge| charge.held).sum::<u64>();
    assert_eq!(on_next_day(&pool), (USERS - 1) * DAY);
    products.into_iter().for_each(|product| pool.end(product));
    assert_eq!(on_next_day(&pool), (USERS - 1) * DAY);
    assert_eq!(by_user(&pool).len(), 10_000 + 1, "the others are `*`");
    assert!(pool.state.charges(0..=u64::MAX).all(|charge| charge.payer.product == "PI"));
    assert_eq!(pool.state.check(), [""; 0]);

    pool.pass((MAX_USAGE_DAYS as u64 + 2) * DAY);
    for _ in 0..300 {
        pool.pass(1_000);
    }
    assert!(by_user(&pool).is_empty());
}

#[test]
fn erasure_and_retention_take_the_user_and_keep_the_hours() {
    let mut pool = site(DATA_VERSION, CountedBy::Instance);
    let products = ["ann", "bob"].map(|name| {
        let product = install(&mut pool);
        ask(&mut pool, product, 2, user(name));
        product
    });
    pool.pass(5 * DAY);
    products.into_iter().for_each(|product| pool.end(product));
    let before = by_user(&pool);

    let traces = erase(&mut pool, "ann");
    assert_eq!(traces.erasable.get(&Trace::SeatSums), Some(&2));
    assert_eq!(traces.remaining.get(&Trace::SeatSums), None);
    assert_eq!(by_user(&pool), [(String::new(), before["ann"]), ("bob".into(), before["bob"])].into());

    let mut settings = pool.state.settings().clone();
    settings.named.insert(Settings::NAME_RETENTION.into(), "30".into());
    run_checked(&mut pool, Command::SetSettings { settings });
    pool.pass(40 * DAY);
    pool.pass(2 * DAY);
    assert_eq!(by_user(&pool), [(String::new(), before["ann"] + before["bob"])].into());
}

#[test]
fn a_change_under_a_wrong_clock_keeps_the_hours_that_have_passed() {
    let mut pool = site(DATA_VERSION, CountedBy::Instance);
    let product = install(&mut pool);
    ask(&mut pool, product, 2, user("ann"));
    let start = pool.now;
    pool.pass(5 * DAY);
    let time = pool.now;
    // A clock that was behind is set far ahead.
    pool.now = 0;
    pool.pass(0);
    pool.pass(time + 30 * DAY);
    ask(&mut pool, product, 3, user("ann"));
    pool.now = time;
    run_checked(&mut pool, Command::AcceptClock { time: Millis(time) });
    assert_eq!(pool.state.now(), Millis(time));
    pool.pass(DAY);
    assert_eq!(by_user(&pool)["ann"], 2 * (time - start) + 3 * (pool.now - time));
}
