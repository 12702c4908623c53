//! One example for each rule of the queue.

use super::*;
use crate::policy::because;
use std::assert_matches;

const NONE: Counts = [0; LICENSES];

impl Farm {
    pub fn with(purchased: Counts, over_use: OverUse) -> Self {
        let mut farm = Self::empty(DATA_VERSION, 6);
        farm.buy(purchased, over_use);
        farm
    }

    pub fn buy(&mut self, purchased: Counts, over_use: OverUse) {
        self.sell((0..LICENSES).map(|n| seat(n, purchased[n], over_use)).collect());
    }

    pub fn wait_as(&mut self, n: usize, wanted: Counts, user: &str) -> Response {
        self.request(n, wanted, Sender { waits: true, ..once(user) }, false)
    }

    pub fn wait(&mut self, n: usize, wanted: Counts) -> Response {
        self.wait_as(n, wanted, "bob")
    }

    fn wait_separately(&mut self, n: usize, wanted: Counts) -> Response {
        self.request(n, wanted, Sender { waits: true, ..once("bob") }, true)
    }

    pub fn ask(&mut self, n: usize, wanted: Counts) -> Response {
        self.request(n, wanted, once("bob"), false)
    }

    fn borrow(&mut self, n: usize, wanted: Counts) -> Response {
        self.request(n, wanted, Sender { borrow_days: Some(30), ..once("bob") }, false)
    }

    fn register_again(&mut self, n: usize) {
        self.run(Command::RemoveInstance { instance: self.products[n] });
        self.products[n] = self.register(n);
    }
}

const fn queued(place: u64) -> Option<Denial> {
    Some(Denial::Queued { place })
}

#[test]
fn a_waiter_that_needs_a_borrowed_seat_is_passed_until_the_seat_is_back() {
    let mut farm = Farm::with([8, 1, 1], OverUse::Refuse);
    farm.borrow(0, [1, 0, 0]);
    assert_eq!(farm.wait(1, [8, 0, 0]).denials[0], queued(1));
    assert_eq!([farm.wait(2, [1, 0, 0]).held[0], farm.ask(3, [1, 0, 0]).held[0]], [1, 1]);
    for holder_or_not in [3, 4] {
        let response = farm.borrow(holder_or_not, [1, 0, 0]);
        assert_eq!((response.borrowed[0], response.denials[0]), (false, because(0, Cause::NeededByWaiter)));
    }
    farm.ask(0, NONE);
    assert_eq!(farm.wait(4, [1, 0, 0]).denials[0], queued(2));
    farm.ask(2, NONE);
    farm.ask(3, NONE);
    assert_eq!(farm.wait(1, [8, 0, 0]).held, [8, 0, 0]);
}

#[test]
fn the_jobs_of_a_capped_user_keep_no_second_license() {
    let mut farm = Farm::with([10, 16, 1], OverUse::Refuse);
    farm.rule(0, SeatRule::Cap, "ann", 1);
    (0..4).for_each(|n| _ = farm.wait_as(n, [1, 4, 0], "ann"));
    assert_eq!(farm.wait(4, [1, 12, 0]).held, [1, 12, 0]);
}

#[test]
fn only_the_next_jobs_for_a_scarce_license_keep_their_second_license() {
    let mut farm = Farm::with([1, 16, 1], OverUse::Refuse);
    (0..4).for_each(|n| _ = farm.wait(n, [1, 4, 0]));
    assert_eq!(farm.wait(4, [0, 8, 0]).held, [0, 8, 0]);
    assert_eq!(farm.wait(5, [0, 1, 0]).held, NONE);
}

#[test]
fn a_holder_passes_only_the_waiters_that_need_its_seats() {
    let mut farm = Farm::with([4, 2, 1], OverUse::Refuse);
    farm.ask(0, [1, 0, 0]);
    farm.wait(1, [4, 0, 0]);
    farm.ask(2, [0, 1, 0]);
    farm.wait(3, [0, 2, 0]);
    assert_eq!(farm.wait(0, [2, 0, 0]).held, [2, 0, 0]);
    assert_eq!(farm.wait(0, [2, 1, 0]).denials[1], queued(2));
    assert_eq!(farm.wait(4, [1, 0, 0]).denials[0], queued(2));
}

#[test]
fn a_wait_that_can_never_be_served_ends_with_its_cause() {
    let mut farm = Farm::with([1, 1, 1], OverUse::Allow);
    assert_eq!(farm.wait(2, [2, 0, 0]).denials[0], because(1, Cause::NeverEnough));
    farm.ask(0, [1, 0, 0]);
    farm.ask(1, [0, 1, 0]);
    assert_eq!(farm.wait(0, [1, 1, 0]).denials[1], queued(1));
    let response = farm.wait(1, [1, 1, 0]);
    assert_eq!((response.held, response.denials[0]), ([0, 1, 0], because(0, Cause::Deadlock)));
    assert_eq!(farm.wait_separately(1, [1, 1, 0]).denials[0], queued(1), "its other process can end");
}

#[test]
fn neither_a_wait_nor_its_repeats_cause_overage() {
    for over_use in [OverUse::Allow, OverUse::Tolerate(100)] {
        let mut farm = Farm::with([2, 1, 1], over_use);
        farm.wait(0, [2, 0, 0]);
        assert_eq!(farm.wait(1, [1, 0, 0]).denials[0], queued(1));
        for _ in 0..2 {
            assert_eq!(farm.ask(1, [1, 0, 0]).denials[0], because(0, Cause::Overage));
        }
        farm.register_again(1);
        assert_eq!(farm.ask(1, [1, 0, 0]).held, NONE);
        farm.ask(0, [1, 0, 0]);
        assert_eq!(farm.ask(1, [1, 0, 0]).held, [1, 0, 0]);
        assert_eq!(farm.ask(1, [2, 0, 0]).held, [2, 0, 0], "this request has never waited");
    }
}

#[test]
fn after_a_loss_of_data_no_waiter_takes_the_seat_of_a_holder() {
    for over_use in [OverUse::Allow, OverUse::Refuse] {
        let mut farm = Farm::with([2, 1, 1], over_use);
        farm.wait(0, [1, 0, 0]);
        farm.wait(1, [1, 0, 0]);
        farm.wait(2, [1, 0, 0]);
        farm.run(Command::SkipIds { ids: 5 });
        assert_eq!(farm.wait(2, [1, 0, 0]).held, NONE);
        let holder = |waits| Sender { seats: Some(vec![("A".into(), 1)]), waits, ..once("bob") };
        assert_eq!(farm.request(0, [1, 0, 0], holder(false), false).held, [1, 0, 0]);
        assert_eq!(farm.request(1, [2, 0, 0], holder(true), false).held, [1, 0, 0]);
    }
}

#[test]
fn a_cancelled_waiter_stays_out_until_it_gives_up_its_request() {
    let mut farm = Farm::with([1, 1, 1], OverUse::Allow);
    farm.ask(0, [1, 0, 0]);
    farm.wait(1, [1, 0, 0]);
    farm.cancel(1);
    let instance = farm.products[1];
    let repeat =
        Command::Numbered { instance, number: 1, digest: [0; 32], action: authorize(&[]), sender: once("bob") };
    assert_eq!(granted(farm.run(repeat)).refused[0].reason, Denial::WaitCancelled);
    assert_matches!(farm.run(Command::CancelWait { instance }), Outcome::Refused(_));
    farm.ask(0, NONE);
    farm.register_again(1);
    for response in [farm.wait(1, [1, 0, 0]), farm.ask(1, [1, 0, 0])] {
        assert_eq!((response.held, response.denials[0]), (NONE, Some(Denial::WaitCancelled)));
    }
    farm.ask(1, NONE);
    assert_eq!(farm.wait(1, [1, 0, 0]).held, [1, 0, 0]);
}

#[test]
fn the_waits_of_products_that_are_gone_are_forgotten() {
    let mut farm = Farm::with([2, 1, 1], OverUse::Allow);
    let remembered =
        |farm: &Farm| farm.server.state.records().filter(|(key, _)| matches!(key, RecordKey::PastWait(..))).count();
    (0..2).for_each(|n| _ = farm.wait(n, [1, 0, 0]));
    let action = InstanceAction::Deregister;
    farm.run(Command::Numbered { instance: farm.products[0], number: 2, digest: [0; 32], action, sender: once("") });
    farm.run(Command::RemoveInstance { instance: farm.products[1] });
    assert_eq!(remembered(&farm), 1);
    farm.server.now += 7 * Millis::DAY;
    farm.run(Command::PassTime);
    assert_eq!(remembered(&farm), 0);
}

#[test]
fn each_part_of_a_separate_wait_has_its_own_position() {
    let mut farm = Farm::with([2, 1, 1], OverUse::Refuse);
    farm.ask(0, [2, 1, 0]);
    farm.wait(1, [1, 0, 0]);
    farm.wait_separately(2, [1, 1, 0]);
    let response = farm.wait_separately(1, [2, 1, 1]);
    assert_eq!((response.held, response.denials), ([0, 0, 1], [queued(1), queued(2), None]));
    farm.ask(0, NONE);
    let response = farm.wait_separately(1, [2, 1, 1]);
    assert_eq!((response.held, response.denials), ([1, 0, 1], [queued(2), queued(2), None]));
    assert_eq!(farm.wait_separately(2, [1, 1, 0]).held, [1, 1, 0]);
}

#[test]
#[ignore = "long: fills the queue"]
fn a_full_queue_denies_the_next_waiter_unless_its_turn_is_earlier() {
    let mut farm = Farm { checks: false, ..Farm::empty(DATA_VERSION, MAX_WAITERS + 2) };
    farm.buy([1, 1, 1], OverUse::Allow);
    (0..=MAX_WAITERS).for_each(|n| _ = farm.wait(n, [1, 0, 0]));
    assert_eq!(farm.wait(MAX_WAITERS + 1, [1, 0, 0]).denials[0], because(0, Cause::QueueFull));
    assert_eq!(farm.wait_as(MAX_WAITERS + 1, [1, 0, 0], "kim").denials[0], queued(2));
    assert_eq!(farm.wait(MAX_WAITERS, [1, 0, 0]).denials[0], queued(MAX_WAITERS as u64 + 1));
}
