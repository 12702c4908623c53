//! Terms over time: renewals, refunds, the grace period, versions, and the limit that holds through them.

use super::policy::*;
use fixtures::rig::*;
use license::*;
use std::assert_matches;

pub const fn day(n: u64) -> Millis {
    Millis(START + n * Millis::DAY)
}

pub const fn term(quantity: u64, from: u64, to: u64, series: u64) -> Term {
    Term { quantity, start: day(from), end: Some(day(to)), billing: Billing::Prepaid, series }
}

pub fn limited(grace_days: u64) -> Policy {
    Policy { over_use: OverUse::Refuse, grace_days: Some(grace_days), ..Policy::default() }
}

impl Server {
    pub fn selling(policy: Policy, terms: &[Term]) -> Self {
        let mut server = Self::with(policy);
        server.terms(terms);
        server
    }

    pub fn terms(&mut self, terms: &[Term]) {
        self.sell(|base| base.terms = terms.to_vec());
    }

    pub fn give_lab(&mut self, quantity: u64, start: Option<u64>) {
        assert_eq!(self.run(Command::transfer(self.base(), self.vas, quantity, start.map(day))), Outcome::Done);
    }

    pub fn join_lab(&mut self, product: usize) {
        self.run(Command::TransferInstance { instance: self.products[product], to: self.vas[1] });
    }

    /// What Default and Lab have on a day.
    fn shares(&self, on: u64) -> [u64; 2] {
        self.vas.map(|va| self.state.pool(va, self.base()).map_or(0, |pool| pool.purchased_at(day(on))))
    }

    fn dates(&mut self, product: usize, count: u64) -> [Option<Millis>; 2] {
        let license = &self.ask_as(product, &[("BASE", count)], holding(0)).licenses[0];
        [license.paid_until, license.valid_until]
    }
}

#[test]
fn renewals_follow_a_transfer_whether_they_come_before_or_after_it() {
    for series in [[0; 3], [1; 3], [1, 2, 3]] {
        let years = [term(10, 0, 30, series[0]), term(10, 30, 60, series[1]), term(12, 60, 90, series[2])];
        for known in 1..=3 {
            let mut server = Server::selling(seats(), &years[..known]);
            server.give_lab(4, None);
            server.terms(&years);
            server.terms(&years);
            assert_eq!([0, 30, 60].map(|on| server.shares(on)), [[6, 4], [6, 4], [8, 4]], "{series:?} {known}");
        }
    }
}

#[test]
fn a_late_renewal_follows_its_series_past_an_order_that_bridges_the_gap() {
    let (year, renewal) = (term(5, 0, 3, 1), term(5, 20, 385, 1));
    for (bridge, in_overlap) in [(term(5, 3, 20, 2), 5), (term(5, 3, 33, 2), 10)] {
        for first in [vec![], vec![bridge.clone()], vec![renewal.clone()]] {
            let mut server = Server::selling(seats(), std::slice::from_ref(&year));
            server.give_lab(5, None);
            server.terms(&[vec![year.clone()], first.clone()].concat());
            server.terms(&[year.clone(), bridge.clone(), renewal.clone()]);
            assert_eq!([3, 20, 384].map(|on| server.shares(on)), [[0, 5], [0, in_overlap], [0, 5]], "{first:?}");
        }
    }
}

#[test]
fn renewals_shrink_in_the_virtual_account_whose_raise_a_reduction_has_ended() {
    let subscription = |raise: &[Term], renewed| {
        [&[term(3, 0, 30, 1)], raise, &[term(renewed, 30, 60, 1), term(renewed, 60, 90, 1)]].concat()
    };
    let (ended, halved) = (vec![term(2, 10, 20, 1)], vec![term(1, 10, 20, 1), term(1, 10, 30, 1)]);
    for (raise, renewed, before, after) in [
        (ended.clone(), 3, [3, 0], [3, 0]),
        (ended.clone(), 1, [3, 0], [1, 0]),
        (ended, 5, [3, 0], [3, 2]),
        (halved, 4, [3, 1], [3, 1]),
        (vec![], 3, [3, 0], [3, 0]),
        (vec![term(2, 10, 30, 1)], 3, [3, 2], [1, 2]),
    ] {
        let mut server = Server::selling(seats(), &subscription(&[term(2, 10, 30, 1)], 5));
        server.give_lab(2, Some(10));
        for _ in 0..2 {
            server.terms(&subscription(&raise, renewed));
            assert_eq!([25, 30, 60].map(|on| server.shares(on)), [before, after, after], "{raise:?} {renewed}");
        }
    }
}

#[test]
fn a_placed_renewal_follows_a_change_in_the_middle_of_the_term() {
    let subscription = |raise: &[Term], renewed| {
        [&[term(2, 0, 30, 1)], raise, &[term(renewed, 30, 60, 1), term(renewed, 60, 90, 1)]].concat()
    };
    let (raise, ended) = (term(2, 10, 30, 1), term(2, 10, 20, 1));
    let with_raise_in_lab = || {
        let mut server = Server::selling(seats(), &[term(2, 0, 30, 1), raise.clone()]);
        server.give_lab(2, Some(10));
        server
    };

    let mut server = with_raise_in_lab();
    server.terms(&subscription(std::slice::from_ref(&raise), 2));
    assert_eq!([25, 30, 60].map(|on| server.shares(on)), [[2, 2], [0, 2], [0, 2]]);
    server.terms(&subscription(std::slice::from_ref(&ended), 2));
    assert_eq!([25, 30, 60].map(|on| server.shares(on)), [[2, 0]; 3], "Default keeps the licenses that remain");

    let mut server = with_raise_in_lab();
    server.terms(&subscription(std::slice::from_ref(&ended), 4));
    server.terms(&subscription(&[ended, term(2, 25, 30, 1)], 4));
    assert_eq!([25, 30, 60].map(|on| server.shares(on)), [[2, 2]; 3], "Lab keeps the second raise");
}

#[test]
fn a_change_in_the_middle_of_the_term_undoes_no_transfer_of_the_renewal() {
    for (renewed, changed, shares) in [(4, 4, [2, 2]), (2, 4, [0, 2]), (2, 1, [0, 2])] {
        let mut server = Server::selling(seats(), &[term(2, 0, 30, 1), term(renewed, 30, 60, 1)]);
        server.give_lab(2, Some(30));
        server.terms(&[term(changed, 0, 30, 1), term(renewed, 30, 60, 1)]);
        assert_eq!([server.shares(29), server.shares(30)], [[changed, 0], shares]);
    }
    // Other dates, and an order that was replayed after a restore of central.
    for (changed, from) in
        [([term(2, 0, 35, 1), term(2, 35, 65, 1)], 35), ([term(2, 0, 30, 9), term(2, 30, 60, 9)], 30)]
    {
        let mut server = Server::selling(seats(), &[term(2, 0, 30, 1), term(2, 30, 60, 1)]);
        server.give_lab(2, None);
        server.run(Command::transfer(server.base(), [server.vas[1], server.vas[0]], 2, Some(day(30))));
        server.terms(&changed);
        assert_eq!(server.shares(from), [2, 0], "{changed:?}");
    }
}

#[test]
fn a_resumed_subscription_returns_to_its_virtual_account_after_any_time() {
    let mut server = Server::selling(seats(), &[term(5, 0, 365, 1)]);
    server.give_lab(5, None);
    let (suspended, stopgap) = (term(5, 0, 10, 1), term(5, 10, 24, 2));
    server.terms(&[suspended.clone(), stopgap.clone()]);
    server.now = day(200).0;
    server.terms(&[suspended, stopgap, term(5, 200, 365, 1)]);
    assert_eq!(server.shares(200), [0, 5]);
}

#[test]
fn a_transfer_takes_a_bridge_only_if_it_ends_before_the_renewal() {
    for (last, in_gap) in [(20, [0, 5]), (33, [5, 0])] {
        let mut server = Server::selling(seats(), &[term(5, 0, 3, 1), term(5, 3, last, 2), term(5, 20, 385, 1)]);
        server.give_lab(5, None);
        assert_eq!([3, 20, 40].map(|on| server.shares(on)), [in_gap, [in_gap[0], 5], [0, 5]]);
    }
}

#[test]
fn additional_licenses_do_not_replace_a_renewal_that_was_transferred_away() {
    for series in [[1, 1, 1], [1, 1, 2], [1, 2, 3]] {
        for (returned, shares) in [(5, [8, 0]), (2, [5, 3])] {
            let terms = [term(5, 0, 30, series[0]), term(5, 30, 60, series[1]), term(3, 40, 60, series[2])];
            let mut server = Server::selling(seats(), &terms[..2]);
            server.give_lab(5, None);
            let back = Command::transfer(server.base(), [server.vas[1], server.vas[0]], returned, Some(day(30)));
            assert_eq!(server.run(back), Outcome::Done);
            server.terms(&terms);
            assert_eq!([server.shares(29), server.shares(40)], [[0, 5], shares], "{series:?} {returned}");
        }
    }
}

#[test]
fn the_renewal_or_refund_of_one_line_leaves_another_with_the_same_dates_alone() {
    let mut server = Server::selling(seats(), &[term(5, 0, 30, 1), term(5, 0, 30, 2)]);
    server.give_lab(5, None);
    server.terms(&[term(5, 0, 30, 1), term(5, 0, 30, 2), term(5, 30, 60, 2)]);
    assert_eq!(server.shares(30), [5, 0]);
    server.terms(&[term(5, 0, 9, 1), term(5, 0, 30, 2), term(5, 30, 60, 2)]);
    assert_eq!([server.shares(8), server.shares(9)], [[5, 5], [5, 0]]);
}

#[test]
fn a_transfer_survives_the_replay_of_its_order() {
    let perpetual = |from, series| Term { end: None, ..term(10, from, 0, series) };
    for (lost, replayed, shares) in [
        (vec![perpetual(0, 1)], vec![perpetual(5, 8), perpetual(40, 9)], [[6, 4], [16, 4]]),
        (vec![term(10, 0, 60, 1)], vec![term(10, 5, 60, 9)], [[6, 4]; 2]),
        (vec![term(10, 0, 30, 1), term(10, 30, 60, 1)], vec![term(10, 5, 36, 9), term(10, 36, 66, 9)], [[6, 4]; 2]),
        // A refund and a new order are no replay.
        (vec![term(10, 0, 60, 1)], vec![term(10, 0, 5, 1), term(10, 4, 60, 9)], [[10, 0]; 2]),
    ] {
        let mut server = Server::selling(seats(), &lost);
        server.give_lab(4, None);
        server.now = day(6).0;
        server.terms(&replayed);
        assert_eq!([6, 50].map(|on| server.shares(on)), shares, "{replayed:?}");
    }
}

#[test]
fn a_term_that_starts_later_today_points_to_the_clock() {
    let mut server =
        Server::selling(seats(), &[term(10, 0, 1, 1), Term { start: day(5).plus(120_000), ..term(10, 5, 9, 2) }]);
    let mut text = |now: Millis| {
        server.now = now.0;
        server.ask(0, 0);
        let reason = Denial::Unavailable { free: 0, cause: Cause::NotStarted(day(5).plus(120_000)) };
        let instance = server.state.instances(None).next().unwrap();
        server.state.denial_text(instance, &RefusedLicense { tag: "BASE".into(), count: 1, reason })
    };
    assert!(!text(day(4)).contains("clock"));
    assert!(text(day(5)).ends_with("That is in 2 min. If the term should have started, check the server's clock."));
}

#[test]
fn a_future_term_moves_alone_and_stays() {
    let terms = [term(10, 0, 30, 1), term(10, 30, 600, 1)];
    let mut server = Server::selling(seats(), &terms);
    server.ask(0, 9);
    server.give_lab(3, Some(30));
    server.terms(&terms);
    assert_eq!([server.shares(0), server.shares(30)], [[10, 0], [7, 3]]);
    assert_eq!(server.state.lowest_balance(server.vas[0], server.base()), (-2, day(30)));
    server.join_lab(1);
    assert_eq!(server.ask(1, 2), (0, because(0, Cause::NotStarted(day(30)))));
    assert_eq!(server.ask(1, 1), (0, because(0, Cause::Elsewhere)));
    server.now = day(30).0;
    assert_eq!(server.ask(1, 3), (0, because(1, Cause::HeldAfterTransfer)));
}

#[test]
fn the_grace_in_one_virtual_account_blocks_no_paid_seat_in_another() {
    let mut server = Server::selling(seats(), &[term(5, 0, 30, 1), term(5, 0, 300, 2)]);
    server.give_lab(5, None);
    server.join_lab(1);
    server.ask(1, 5);
    server.now = day(31).0;
    assert_eq!([server.ask(1, 5), server.ask(0, 5)], [(5, None); 2]);
}

#[test]
fn reservations_above_the_quantity_leave_it_to_their_labels() {
    let mut server = Server::with(seats());
    assert!(server.rule(SeatRule::Reservation, "ann", 5) && server.rule(SeatRule::Reservation, "bob", 5));
    server.terms(&[perpetual(5)]);
    assert_eq!([server.ask_for(0, "ann", 2), server.ask(2, 1)], [(2, None), (0, because(0, Cause::Reserved))]);
    assert_eq!([server.ask_for(1, "bob", 3), server.ask_for(0, "ann", 3)], [(3, None), (2, only(0))]);
}

#[test]
fn a_reservation_of_an_ended_license_blocks_none_that_it_covers() {
    let mut server = Server::with(seats());
    server.rule(SeatRule::Reservation, "ann", 10);
    let small =
        Entitlement { covered_by: vec!["BASE".into()], policy: seats(), ..entitlement("SMALL", vec![perpetual(3)]) };
    server.sell_all(vec![small]);
    assert_eq!(short(&server.ask_as(0, &[("SMALL", 3)], holding(0))), (3, None));
}

#[test]
fn what_is_still_held_after_a_transfer_blocks_no_license_of_a_lower_tier() {
    let mut server = Server::with(seats());
    let license = |tag| Entitlement { policy: seats(), ..entitlement(tag, vec![perpetual(3)]) };
    let small = Entitlement { covered_by: vec!["BASE".into()], ..license("SMALL") };
    server.sell_all(vec![license("BASE"), small.clone()]);
    server.ask(1, 3);
    server.join_lab(1);
    server.sell_all(vec![Entitlement { terms: vec![], ..license("BASE") }, small]);
    let mut ask = |count| short(&server.ask_as(0, &[("SMALL", count)], holding(0)));
    assert_eq!([ask(4), ask(3)], [(0, only(3)), (3, None)]);
}

#[test]
fn a_loan_gives_way_to_a_license_that_has_no_other_lender_left() {
    let mut server = Server::with(seats());
    let license = |tag, quantity, covers: &[&str]| Entitlement {
        covered_by: covers.iter().map(ToString::to_string).collect(),
        policy: limited(0),
        ..entitlement(tag, vec![perpetual(quantity)])
    };
    let lenders = [license("X", 2, &[]), license("Y", 2, &[]), license("Z", 0, &[])];
    server.sell_all([&[license("A", 0, &["X", "Y"]), license("B", 0, &["X", "Z"])][..], &lenders].concat());
    let mut ask = |product, tag| short(&server.ask_as(product, &[(tag, 2)], holding(0)));
    assert_eq!([ask(0, "A"), ask(1, "B"), ask(2, "X")], [(2, None), (2, None), (0, because(0, Cause::Lent))]);
}

#[test]
fn only_the_holders_beyond_what_stays_paid_lose_their_licenses() {
    let mut server = Server::selling(limited(7), &[perpetual(5), term(5, 0, 30, 1)]);
    let ending = [Some(day(30)), Some(day(37))];
    assert_eq!([server.dates(0, 4), server.dates(1, 3), server.dates(0, 4)], [[None; 2], ending, [None; 2]]);
    server.now = day(36).0;
    assert_eq!((server.dates(1, 3), server.ask(2, 4)), (ending, (0, Some(Denial::NotEnough { free: 3 }))));
    assert_eq!([server.in_use_after(Millis::DAY - 1), server.in_use_after(1)], [7, 5]);
    assert_eq!([server.dates(0, 4), server.dates(1, 1)], [[None; 2]; 2]);
}

#[test]
fn the_grace_of_a_refund_counts_from_the_refund() {
    let mut server = Server::selling(limited(7), &[term(5, 0, 300, 1)]);
    server.ask(0, 5);
    server.in_use_after(12 * Millis::DAY);
    server.terms(&[term(5, 0, 10, 1)]);
    assert_eq!(server.dates(0, 5), [Some(day(10)), Some(day(17))]);
    server.now = day(17).0;
    assert_eq!(server.ask(0, 5), (0, because(0, Cause::GraceOver)));
}

#[test]
fn a_transfer_carries_no_license_past_its_refund() {
    for (refunded, transferred, stop) in [(10, 5, 10), (20, 5, 20), (4, 5, 5), (50, 5, 35)] {
        let kept = term(2, 0, 300, 2);
        let mut server = Server::selling(limited(30), &[term(5, 0, 300, 1), kept.clone()]);
        assert_eq!([server.ask(0, 2), server.ask(1, 5)], [(2, None), (5, None)]);
        server.now = day(transferred).0;
        server.give_lab(7, None);
        let end = day(refunded);
        let ends = vec![TermEnd { series: 1, end, grace_until: Some(end), is_suspended: false, is_replaced: false }];
        let sold = Entitlement { policy: limited(30), ..entitlement("BASE", vec![term(5, 0, refunded, 1), kept]) };
        let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account: server.account }) else { panic!() };
        let response = with_term_ends([("BASE".into(), ends)].into(), complete(server.account, seq, vec![sold]));
        assert_eq!(server.run(response), Outcome::Done);
        if stop > transferred {
            assert_eq!(server.dates(1, 5)[1], Some(day(stop)), "refunded on day {refunded}");
        }
        server.now = day(stop).0;
        assert_eq!(server.ask(1, 5).0, 0, "refunded on day {refunded}");
        if stop < 35 {
            assert_eq!(server.dates(0, 2)[1], Some(day(35)), "what the account still has keeps its grace period");
        }
    }
}

#[test]
fn an_order_that_central_has_lost_keeps_its_grace_period() {
    let mut server = Server::selling(limited(30), &[term(5, 0, 300, 1), term(5, 0, 300, 2)]);
    server.ask(0, 10);
    server.now = day(5).0;
    server.terms(&[term(5, 0, 300, 1)]);
    assert_eq!(server.dates(0, 10)[1], Some(day(35)));
}

#[test]
fn a_renewal_that_was_cancelled_before_its_start_adds_no_grace() {
    let mut server = Server::selling(limited(7), &[term(5, 0, 10, 1), term(5, 10, 300, 1)]);
    server.ask(0, 5);
    server.in_use_after(12 * Millis::DAY);
    server.terms(&[term(5, 0, 10, 1)]);
    assert_eq!(server.dates(0, 5), [Some(day(10)), Some(day(17))]);
}

#[test]
fn a_trial_ends_also_where_over_use_is_allowed() {
    let mut server = Server::selling(Policy { grace_days: Some(0), ..Policy::default() }, &[term(1, 0, 14, 1)]);
    let answer = server.ask_as(0, &[("BASE", 3)], holding(0));
    assert_eq!((answer.expires, answer.licenses[0].valid_until), (day(14), Some(day(14))));
    assert_eq!(server.in_use_after(14 * Millis::DAY), 0);
    assert_eq!(server.ask(0, 1), (0, because(0, Cause::Ended(day(14)))));
}

#[test]
fn the_newest_seats_end_first_whoever_asks() {
    let mut server = Server::with(Policy { grace_days: Some(0), ..seats() });
    for product in [2, 0, 1] {
        server.now += 1;
        server.ask(product, 3);
    }
    server.terms(&[perpetual(4)]);
    assert_eq!([2, 0, 1].map(|product| server.ask(product, 3).0), [3, 1, 0]);
}

#[test]
fn nothing_is_borrowed_beyond_the_grace_period_or_while_licenses_are_missing() {
    let policy = Policy { borrow_days: Some(365), grace_days: Some(5), ..seats() };
    let mut server = Server::selling(policy, &[perpetual(1), term(3, 0, 9, 1)]);
    let until = |answer: Authorization| (answer.licenses[0].borrowed_until, short(&answer).1);
    assert_eq!(
        [until(server.borrow(0, 1, 20)), until(server.borrow(1, 1, 365))],
        [20, 14].map(|n| (Some(day(n)), None))
    );
    assert_eq!(short(&server.borrow(0, 2, 20)), (1, Some(Denial::AlreadyBorrowed)));
    server.ask(2, 1);
    server.terms(&[perpetual(1)]);
    let unpaid = Some(Denial::BorrowingUnpaid);
    assert_eq!(
        [until(server.borrow(0, 1, 365)), until(server.borrow(2, 1, 5))],
        [(Some(day(20)), unpaid), (None, unpaid)]
    );
}

#[test]
fn the_license_of_a_removed_product_is_held_back_until_its_answer_ends() {
    for (policy, held) in [(limited(0), AUTHORIZATION_LIFE + BORROW_MARGIN), (seats(), Seat::patience(60))] {
        let mut server = Server::with(policy);
        server.ask(0, 10);
        let (instance, license) = (server.products[0], server.base());
        server.run(Command::RemoveInstance { instance });
        assert_eq!(server.ask(1, 1), (0, because(0, Cause::HeldBack)));

        let mut overridden = server.clone();
        overridden.run(Command::FreeSeat { instance, license });
        assert_eq!((overridden.ask(1, 10), overridden.state.license(license).unwrap().freed_early), ((10, None), 10));
        let mut returned = server.clone();
        returned.register(0, 1, vec![]);
        assert_eq!(returned.ask(0, 10), (10, None));
        assert_eq!([server.in_use_after(held - 1), server.in_use_after(1)], [10, 0]);
    }
}

#[test]
fn a_token_takes_no_device_that_reports_in_another_virtual_account() {
    let mut server = Server::with(Policy::default());
    let [own, other] = [8, 9].map(|key| register(server.token, 7, Rig::new().certificate(key)));
    let Command::Register { udi, certificate, .. } = own.clone() else { panic!() };
    let report = Report { udi, key_hash: certificate.key_hash, va: Some(server.vas[1]), ..Report::default() };
    assert_eq!(server.run(Command::Report(report.into())), Outcome::Done);
    assert_matches!(server.run(other), Outcome::Refused(Refusal { reason: Reason::DeviceRegistered, .. }));
    assert_matches!(server.run(own), Outcome::Registered(_));
}

#[test]
fn only_the_versions_that_were_sold_run() {
    let (versions, maintenance_until) = ("2..4".parse().ok(), Some("2027-06-30".into()));
    let mut server = Server::with(Policy { versions, maintenance_until, ..Policy::default() });
    for (version, date, expected) in [
        ("4.9", "2027-06-30", (1, None)),
        ("5.0", "", (0, Some(Denial::VersionNotAllowed))),
        ("4.10", "2027-07-01", (0, Some(Denial::MaintenanceEnded))),
        ("2", "", (1, None)),
    ] {
        let sender = Sender { software_version: version.into(), release_date: date.into(), ..holding(0) };
        assert_eq!(short(&server.ask_as(0, &[("BASE", 1)], sender)), expected);
        assert_eq!(&*server.state.instance(server.products[0]).unwrap().software_version, version);
    }
}

#[test]
fn a_second_end_does_not_turn_an_older_shortage_into_an_excess() {
    let policy = Policy { grace_days: Some(0), ..Policy::default() };
    let mut server = Server::selling(policy, &[perpetual(1), term(1, 0, 9, 1), term(2, 0, 50, 2)]);
    server.ask(0, 4);
    for (today, end) in [(10, 50), (12, 11)] {
        server.now = day(today).0;
        server.terms(&[perpetual(1), term(1, 0, 9, 1), term(2, 0, end, 2)]);
    }
    let pool = server.state.pool(server.vas[0], server.base()).unwrap();
    assert_eq!((pool.shortage(), pool.excess, pool.out_of_compliance_since), (3, None, Some(day(9))));
}
