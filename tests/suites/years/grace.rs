//! Short stories about the day on which a grace period ends. `PRO` covers each other license.

use super::rig::{Product, Rig, counts, purchase, time};
use super::{DAY, HOUR, START};
use agent::Call;
use central::admin::{ChangeOrder, Day, Grace, NewLine, OrderAction, PolicyChange, RenewOrder};
use license::{Command, Millis, OverUse};

fn line(tag: &str, quantity: u64, days: Option<u64>, grace: u64) -> NewLine {
    let (over_use, grace_days) = (Some(OverUse::Refuse), Some(Grace::Days(grace)));
    let policy = PolicyChange { over_use, grace_days, ..PolicyChange::default() };
    let covered_by = (tag != "PRO").then(|| vec!["PRO".into()]);
    NewLine {
        tag: tag.into(),
        name: Some(tag.into()),
        quantity,
        days,
        perpetual: days.is_none(),
        covered_by,
        policy,
        ..NewLine::default()
    }
}

impl Rig {
    fn deliver(&self, reference: &str, line: NewLine) {
        self.order(purchase(reference, vec![line]));
        self.synchronize();
    }

    /// Moves one `PRO` out of the first virtual account, now or from a day on.
    fn hand_over(&self, to: usize, from_day: Option<u64>) {
        let start = from_day.map(|day| Millis(START + day * DAY));
        self.ledger.must(Command::transfer(self.license("PRO"), [self.places[0], self.places[to]], 1, start));
    }

    /// One `PRO` that the first virtual account has until day 30, and the third one after that.
    fn deliver_moving_term(&self) {
        self.deliver("monthly", line("PRO", 1, Some(30), 20));
        self.order(OrderAction::Renew("monthly".into(), RenewOrder { days: Some(365), ..RenewOrder::default() }));
        self.synchronize();
        self.hand_over(2, Some(30));
    }

    fn taking(&mut self, tag: &str, count: u64) -> Product {
        self.taking_in(0, tag, count)
    }

    fn taking_in(&mut self, place: usize, tag: &str, count: u64) -> Product {
        let mut product = self.install(place, &[]);
        self.tick();
        self.call(&mut product, Call::Request(counts(tag, count))).unwrap();
        assert_eq!(self.status(&product).count(tag), count);
        product
    }

    fn day_of_expiry(&self, product: &Product) -> u64 {
        (time(self.status(product).licenses[0].valid_until.as_deref().unwrap()) - START) / DAY
    }
}

/// Two of `ending` expire on day 30, and `LITE` lives on three `PRO`. On day 35, a product takes the expired ones.
/// Returns the day on which `LITE` loses what it lacks since then.
fn day_of_displacement(ending: &str, taker_grace: u64, lite_grace: u64) -> u64 {
    let mut rig = Rig::new();
    rig.deliver("lasting", line("PRO", 3, None, taker_grace));
    rig.deliver("ending", line(ending, 2, Some(30), taker_grace));
    rig.deliver("lite", line("LITE", 1, None, lite_grace));
    rig.go_to(START + 35 * DAY);
    rig.synchronize();
    let mut products = [rig.taking("LITE", 4), rig.taking(ending, 2)];
    for day in 35..70 {
        rig.go_to(START + day * DAY + HOUR);
        products.iter_mut().for_each(|product| rig.maintain(product).unwrap());
        let held = [rig.status(&products[0]).count("LITE"), rig.status(&products[1]).count(ending)];
        if held != [4, 2] {
            assert_eq!(held, [2, 2]);
            return day;
        }
    }
    panic!("six licenses are in use, and four are paid for");
}

#[test]
fn a_start_in_the_grace_period_begins_no_second_one_for_a_license_that_it_displaces() {
    for ending in ["PRO", "BASE"] {
        let days =
            [(20, 20), (10, 20), (20, 18), (20, 3)].map(|(taker, lite)| day_of_displacement(ending, taker, lite));
        assert_eq!(days, [50; 4], "{ending}");
    }
}

#[test]
fn of_two_expiries_that_arrive_together_the_one_that_caused_the_shortage_counts() {
    let mut rig = Rig::new();
    for (reference, quantity) in [("lasting", 1), ("first", 2), ("second", 1)] {
        rig.deliver(reference, line("PRO", quantity, None, 20));
    }
    let mut product = rig.taking("PRO", 3);
    for (day, reference) in [(4, "first"), (7, "second")] {
        rig.go_to(START + day * DAY);
        let last_day = Some(Day::of(Millis(rig.now())));
        rig.order(OrderAction::Change(reference.into(), ChangeOrder { last_day, ..ChangeOrder::default() }));
    }
    rig.go_to(START + 9 * DAY);
    rig.synchronize();
    rig.call(&mut product, Call::Renew).unwrap();
    assert_eq!(rig.day_of_expiry(&product), 25);
}

#[test]
fn a_renewed_term_does_not_prolong_the_grace_period_of_another() {
    let mut rig = Rig::new();
    rig.deliver("monthly", line("PRO", 1, Some(30), 20));
    rig.deliver("ending", line("BASE", 1, Some(20), 20));
    rig.order(OrderAction::Renew("monthly".into(), RenewOrder { days: Some(60), ..RenewOrder::default() }));
    rig.go_to(START + 35 * DAY);
    rig.deliver("more", line("PRO", 1, None, 20));
    let [_, last] = [2, 1].map(|count| rig.taking("BASE", count));
    assert_eq!(rig.day_of_expiry(&last), 40);
}

#[test]
fn a_grace_period_stays_where_its_term_has_ended() {
    let mut rig = Rig::new();
    rig.deliver("ending", line("PRO", 1, Some(20), 20));
    rig.hand_over(1, None);
    rig.deliver_moving_term();
    rig.go_to(START + 35 * DAY);
    rig.synchronize();
    assert_eq!(rig.state().free(rig.places[0], rig.license("PRO")), Some(0));
    let product = rig.taking_in(1, "PRO", 1);
    assert_eq!(rig.day_of_expiry(&product), 40);
}

#[test]
fn a_wrong_clock_does_not_turn_an_expiry_into_a_transfer() {
    let mut rig = Rig::new();
    rig.deliver("lasting", line("PRO", 1, None, 20));
    rig.hand_over(1, None);
    rig.deliver_moving_term();
    rig.deliver("ending", line("PRO", 1, None, 20));
    // Its licenses are held back beyond the grace period, because it never learns of the early end.
    let removed = rig.taking("PRO", 2);
    rig.ledger.must(Command::RemoveInstance { instance: removed.id });
    let last_day = Some(Day::of(Millis(START + 4 * DAY)));
    rig.order(OrderAction::Change("ending".into(), ChangeOrder { last_day, ..ChangeOrder::default() }));
    rig.synchronize();
    rig.go_to(START + 27 * DAY);
    rig.synchronize();
    rig.start_with_clock_ahead(100 * DAY);
    rig.ledger.must(Command::PassTime);
    rig.correct_clock();
    rig.synchronize();
    assert_eq!((rig.state().now().0, rig.in_use(0, "PRO")), (rig.now(), 2));
    rig.taking_in(1, "PRO", 1);
}

#[test]
fn a_term_that_goes_on_elsewhere_takes_no_grace_period_from_one_that_has_expired() {
    let rig = Rig::new();
    rig.deliver("later", line("PRO", 1, Some(35), 20));
    rig.hand_over(1, None);
    rig.deliver("earlier", line("PRO", 1, Some(30), 20));
    rig.hand_over(2, None);
    rig.deliver_moving_term();
    rig.deliver("new", NewLine { first_day: Some(Day::of(Millis(START + 37 * DAY))), ..line("PRO", 1, None, 20) });
    // The server has placed it like a renewal of the last term that ends before it.
    let way = [rig.places[1], rig.places[2]];
    rig.ledger.must(Command::transfer(rig.license("PRO"), way, 1, Some(Millis(START + 37 * DAY))));
    rig.go_to(START + 40 * DAY);
    let free = rig.places.iter().map(|place| rig.state().free(*place, rig.license("PRO")).unwrap());
    assert_eq!(Vec::from_iter(free), [0, 1, 2]);
}

#[test]
fn a_transfer_under_a_wrong_clock_keeps_its_own_grace_period() {
    let mut rig = Rig::new();
    rig.deliver("ending", line("PRO", 1, Some(30), 20));
    rig.go_to(START + 35 * DAY);
    rig.deliver("new", line("PRO", 1, None, 20));
    let mut product = rig.taking("PRO", 1);
    rig.start_with_clock_ahead(2 * DAY);
    rig.hand_over(1, None);
    rig.correct_clock();
    rig.synchronize();
    rig.call(&mut product, Call::Renew).unwrap();
    assert_eq!(rig.day_of_expiry(&product), 55);
}
