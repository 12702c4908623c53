//! The seat history against a model that knows only what products asked for and were told. `LICRAFT_HOLD_SEEDS` sets
//! the seeds, as in `100..200`.

use fixtures::rig::{Rig, authorize, create_token, register};
use fixtures::workloads::{JobPool, TAG};
use license::*;
use std::collections::BTreeMap;

const DEVICES: Digest32 = [8; 32];
const SEATS: u64 = 8;

/// User, label, count, whether it is borrowed, the start, and the version.
type Held = (String, String, u64, bool, u64, String);

struct Model {
    pool: JobPool,
    seed: u64,
    products: Vec<InstanceId>,
    /// The version that the next request names.
    version: &'static str,
    running: BTreeMap<InstanceId, Held>,
    /// With the end and its cause.
    finished: Vec<(Held, u64, HoldEnding)>,
}

impl Model {
    fn new(seed: u64) -> Self {
        let mut pool = JobPool::new(SEATS);
        let mut sold = JobPool::seats(TAG, SEATS);
        sold.policy.borrow_days = Some(300);
        pool.sell(vec![sold]);
        pool.run(create_token(pool.va, DEVICES, 365, 0, false));
        let add = vec![(MemberKind::User, "ann".into())];
        pool.run(Command::ChangeGroup { va: pool.va, name: "design".into(), add, remove: vec![], replace: false });
        let products = (0..6).map(|device| {
            let certificate = IdCertificate {
                serial: [device as u8 + 1; 16],
                key_hash: Rig::digest(device),
                not_before: Millis(pool.now),
                not_after: Millis(pool.now + 300 * Millis::DAY),
            };
            let Outcome::Registered(product) = pool.run(register(DEVICES, device, certificate)) else { panic!() };
            product.instance
        });
        let products = products.collect();
        Self { pool, seed, products, version: "2025", running: BTreeMap::new(), finished: Vec::new() }
    }

    fn below(&mut self, end: u64) -> u64 {
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.seed >> 33) % end
    }

    fn end(&mut self, product: InstanceId, ending: HoldEnding) {
        self.finished.extend(self.running.remove(&product).map(|held| (held, self.pool.now, ending)));
    }

    fn ask(&mut self, instance: InstanceId, (user, label): (&str, &str), count: u64, borrows: bool) {
        let had = self.running.get(&instance).map_or(0, |held| held.2);
        let sender = Sender {
            user: user.into(),
            label: label.into(),
            software_version: self.version.into(),
            seats: Some(vec![(TAG.into(), had)]),
            borrow_days: borrows.then_some(200),
            ..Sender::default()
        };
        let number = self.pool.state.instance(instance).unwrap().number() + 1;
        let action = authorize(&[(TAG, count)]);
        let outcome = self.pool.run(Command::Numbered { instance, number, digest: [0; 32], action, sender });
        let Outcome::Authorized(response) = outcome else { panic!("{outcome:?}") };
        let has = if response.refused.is_empty() { count } else { had };
        let was_borrowed = self.running.get(&instance).is_some_and(|held| held.3);
        let held =
            (user.to_owned(), label.to_owned(), has, borrows || was_borrowed, self.pool.now, self.version.to_owned());
        if self
            .running
            .get(&instance)
            .is_some_and(|old| (&old.0, &old.1, old.2, old.3, &old.5) == (&held.0, &held.1, has, held.3, &held.5))
        {
            return;
        }
        self.end(instance, if has == 0 { HoldEnding::Released } else { HoldEnding::Changed });
        self.running.extend((has > 0).then_some((instance, held)));
    }

    fn step(&mut self) {
        self.pool.now += self.below(5 * Millis::HOUR);
        let index = self.below(6) as usize;
        let product = self.products[index];
        let is_leased = self.running.get(&product).is_some_and(|held| !held.3);
        match self.below(12) {
            0 if is_leased => {
                self.pool.run(Command::FreeSeat { instance: product, license: self.pool.license });
                self.end(product, HoldEnding::Freed);
            }
            1 if is_leased => {
                let number = self.pool.state.instance(product).unwrap().number();
                let silent = vec![Silent { instance: product, number, for_ms: Millis::HOUR }];
                self.pool.run(Command::EndLeases { term: 0, silent });
                self.end(product, HoldEnding::Expired);
            }
            2 => self.pool.fail_over(),
            choice => {
                let names = (["ann", "bob"][index % 2], ["", "p1"][usize::from(self.below(6) == 0)]);
                let count = self.below(4);
                self.version = ["2025", "2026"][usize::from(self.below(4) == 0)];
                self.ask(product, names, count, choice == 3 && count > 0);
            }
        }
    }

    fn check(&self) {
        let JobPool { state, va, license, now } = &self.pool;
        let held = |hold: &Hold| {
            (
                hold.user.to_string(),
                hold.label.to_string(),
                hold.count,
                hold.is_borrowed,
                hold.start.0,
                hold.version.to_string(),
            )
        };
        let rows = || state.finished_holds(*va, *license);
        assert_eq!(Vec::from_iter(rows().map(|hold| (held(hold), hold.end.0, hold.ending.unwrap()))), self.finished);
        assert!(rows().is_sorted_by(|earlier, later| earlier.number < later.number));
        let running: BTreeMap<_, _> =
            state.running_holds(*va, *license).map(|hold| hold()).map(|hold| (hold.instance, held(&hold))).collect();
        assert_eq!(running, self.running);

        let finished = self.finished.iter().map(|(held, end, _)| (held, *end));
        let all = Vec::from_iter(finished.chain(self.running.values().map(|held| (held, *now))));
        let open = || state.running_use(*va, *license, Millis(0)..Millis(*now));
        for (user, group) in [("ann", "design"), ("bob", "")] {
            let time: u64 =
                all.iter().filter(|(held, _)| held.0 == user).map(|(held, end)| held.2 * (end - held.4)).sum();
            let unsummed: u64 = open().filter(|(_, sum)| sum.names.0 == user).map(|(_, sum)| sum.held).sum();
            let by_user: u64 = state.seat_use(0).filter(|sum| sum.names.0 == user).map(|sum| sum.held).sum();
            let groups = state.pool_days(*va, *license, 0..=u64::MAX).flat_map(|summary| &summary.by_group);
            let by_group: u64 = groups.filter(|(name, _)| name == group).map(|(_, held)| held).sum();
            assert_eq!([by_user + unsummed, by_group + unsummed], [time; 2], "{user}");
        }
        assert!(rows().all(|hold| hold.product == "PI"));
        for version in ["2025", "2026"] {
            let time: u64 =
                all.iter().filter(|(held, _)| held.5 == version).map(|(held, end)| held.2 * (end - held.4)).sum();
            let unsummed = open().filter(|(holder, _)| *holder.software_version == *version).map(|(_, sum)| sum.held);
            let parts = state.seat_use(0).flat_map(|sum| &sum.by_product);
            let summed = parts.filter(|part| part.product == "PI" && part.version == version).map(|part| part.held);
            assert_eq!(summed.chain(unsummed).sum::<u64>(), time, "{version}");
        }
        assert_eq!(state.charges(0..=u64::MAX).count(), 0, "seats are charged twice");

        let in_use = |at: u64| -> u64 {
            let is_held = |(held, end): &&(&Held, u64)| {
                held.4 <= at && (at < *end || self.running.values().any(|open| open == *held))
            };
            all.iter().filter(is_held).map(|(held, _)| held.2).sum()
        };
        for (day, peaks) in state.hourly_peaks(*va, *license, 0..=u64::MAX) {
            for (hour, peak) in (0..).zip(peaks) {
                let start = day * Millis::DAY + hour * Millis::HOUR;
                let starts = all.iter().map(|(held, _)| held.4).filter(|at| (start..start + Millis::HOUR).contains(at));
                assert_eq!(Some(peak), starts.chain([start - 1]).map(in_use).max(), "day {day}, hour {hour}");
            }
        }
        assert!(state.check().is_empty());
    }
}

#[test]
fn each_hold_is_one_row_and_the_sums_agree_with_the_rows() {
    let seeds = std::env::var("LICRAFT_HOLD_SEEDS").unwrap_or_else(|_| "0..30".into());
    let (first, end) = seeds.split_once("..").unwrap();
    for seed in first.parse().unwrap()..end.parse().unwrap() {
        println!("seed {seed}");
        let mut model = Model::new(seed);
        (0..150).for_each(|_| model.step());
        assert!(model.finished.len() > 20);
        model.check();
    }
}

#[test]
fn the_borrowed_seat_of_a_removed_product_is_held_until_its_date() {
    let mut model = Model::new(0);
    let product = model.products[0];
    model.ask(product, ("ann", ""), 2, true);
    model.pool.pass(Millis::DAY);
    model.pool.run(Command::RemoveInstance { instance: product });
    model.check();
    let held = model.running.remove(&product).unwrap();
    let end = held.4 + 200 * Millis::DAY + BORROW_MARGIN;
    model.pool.pass(end - model.pool.now);
    model.finished.push((held, end, HoldEnding::Expired));
    model.check();
}

#[test]
fn the_history_outlives_its_virtual_account_and_expires() {
    let mut model = Model::new(0);
    let product = model.products[0];
    let account = model.pool.state.accounts().next().unwrap().id;
    model.ask(product, ("ann", ""), 1, false);
    let pool = &mut model.pool;
    let Outcome::Created(lab) = pool.run(Command::CreateVirtualAccount { account, name: "Lab".into() }) else {
        panic!()
    };
    let lab = VirtualAccountId(lab);
    for to in [lab, pool.va] {
        pool.run(Command::TransferInstance { instance: product, to });
    }
    pool.run(Command::DeleteVirtualAccount { va: lab });
    assert_eq!(
        Vec::from_iter(pool.state.finished_holds(lab, pool.license).map(|hold| hold.ending)),
        [Some(HoldEnding::Changed)]
    );
    assert!(pool.state.check().is_empty());
    pool.pass((HISTORY_DAYS + 1) * Millis::DAY);
    pool.pass(2 * Millis::DAY);
    assert_eq!(
        (pool.state.finished_holds(lab, pool.license).count(), pool.state.summarized_licenses(lab).count()),
        (0, 0)
    );
}

#[test]
fn the_jobs_of_a_user_who_is_counted_once_add_up_to_what_the_pool_has_counted() {
    for seed in 0..20 {
        let mut model = Model::new(seed);
        let mut sold = JobPool::seats(TAG, SEATS);
        sold.policy.counted_by = CountedBy::User;
        model.pool.sell(vec![sold]);
        let mut jobs = Vec::new();
        let mut counted = 0;
        for _ in 0..100 {
            let before = model.pool.now;
            let in_use = model.pool.state.pool(model.pool.va, model.pool.license).unwrap().in_use;
            model.pool.now += model.below(3 * Millis::HOUR);
            let (user, count) = (["ann", "bob"][model.below(2) as usize], 1 + model.below(3));
            let index = model.below(8) as usize;
            if index >= jobs.len() {
                jobs.push((model.pool.start("desk", ""), user));
                assert_eq!(model.pool.request(jobs[jobs.len() - 1].0, user, (TAG, count), false), None);
            } else if count == 1 {
                model.pool.end(jobs.swap_remove(index).0);
            } else {
                assert_eq!(model.pool.request(jobs[index].0, jobs[index].1, (TAG, count), false), None);
            }
            let JobPool { state, va, license, now } = &model.pool;
            counted += in_use * (now - before);
            let running = state.running_use(*va, *license, Millis(0)..Millis(*now)).map(|(_, sum)| sum.held);
            assert_eq!(state.seat_use(0).map(|sum| sum.held).chain(running).sum::<u64>(), counted, "seed {seed}");
            assert!(state.seat_use(0).all(|sum| sum.by_product.iter().map(|part| part.held).sum::<u64>() == sum.held));
        }
    }
}

#[test]
fn a_product_that_invents_versions_has_bounded_but_complete_sums() {
    let mut model = Model::new(0);
    let pool = &mut model.pool;
    pool.next_morning();
    let instance = model.products[0];
    for number in 1..=400 {
        let seats = Some(Vec::new());
        let sender = Sender { software_version: number.to_string(), seats, ..Sender::default() };
        pool.run(Command::Numbered { instance, number, digest: [0; 32], action: authorize(&[(TAG, 1)]), sender });
    }
    pool.end(instance);
    let parts = Vec::from_iter(pool.state.seat_use(0).flat_map(|sum| &sum.by_product));
    assert_eq!(parts.len(), 251);
    assert_eq!(parts.iter().map(|part| part.held).sum::<u64>(), 400);
}
