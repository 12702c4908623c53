//! Checkouts, which release their licenses at every exit: in the grace period, after it, and the alerts about both.

use super::policy::*;
use super::terms::{day, limited, term};
use fixtures::rig::*;
use license::*;
use proptest::prelude::*;

impl Server {
    /// The request of a checkout, with the dates that the product port adds.
    fn check_out_as(&mut self, product: usize, usage: &[(&str, u64)], waits: bool) -> Authorization {
        let (instance, number) = (self.products[product], self.number(product) + 1);
        let sender = Sender { waits, enforces: true, ..holding(0) };
        let request = Command::Numbered { instance, number, digest: [0; 32], action: authorize(usage), sender };
        let mut authorization = granted(self.run(request));
        self.state.add_enforced_dates(self.state.instance(instance).unwrap(), &mut authorization);
        authorization
    }

    /// Starts a product and closes it. Returns its count, and its date.
    fn start(&mut self, product: usize, count: u64, waits: bool) -> (u64, Option<Millis>) {
        let authorization = self.check_out_as(product, &[("BASE", count)], waits);
        self.check_out_as(product, &[], false);
        authorization.licenses.first().map_or((0, None), |license| (license.count, license.valid_until))
    }

    /// Goes to a day. Meanwhile, the products stay registered.
    fn on(&mut self, n: u64) -> &mut Self {
        while self.now < day(n).0 {
            self.now = day(n).0.min(self.now + 30 * Millis::DAY);
            for product in 0..self.products.len() {
                let (instance, number) = (self.products[product], self.number(product) + 1);
                let not_before = Millis(self.now - CERTIFICATE_BACKDATE);
                let serial = (u128::from(self.now) << 8 | product as u128).to_be_bytes();
                let not_after = not_before.plus(CERTIFICATE_LIFE);
                let certificate = IdCertificate { serial, key_hash: Rig::digest(1), not_before, not_after };
                let action = InstanceAction::RenewCertificate { certificate };
                self.run(Command::Numbered { instance, number, digest: [0; 32], action, sender: holding(0) });
            }
        }
        self.run(Command::PassTime);
        self
    }

    fn about_base(&self, kind: AlertKind) -> Option<&Alert> {
        self.state.pool_alerts(self.vas[0], self.base()).into_iter().find(|alert| alert.key.kind == kind)
    }

    fn is_blocked(&self) -> bool {
        self.state.blocked_licenses(self.vas[0]).any(|license| license.tag == "BASE")
    }
}

fn policies() -> impl Iterator<Item = Policy> {
    let rules = [OverUse::Allow, OverUse::Tolerate(20), OverUse::Refuse].into_iter();
    let rules = rules.flat_map(|over_use| [None, Some(0), Some(30), Some(200)].map(|grace| (over_use, grace)));
    rules.flat_map(|(over_use, grace_days)| {
        [0, 60].map(|lease_seconds| Policy { over_use, grace_days, lease_seconds, ..Policy::default() })
    })
}

#[test]
fn a_checkout_works_through_the_grace_period_and_no_longer_under_every_policy() {
    for (policy, waits) in policies().flat_map(|policy| [(policy.clone(), false), (policy, true)]) {
        let stop = 30 + policy.grace() / Millis::DAY;
        let mut server = Server::selling(policy.clone(), &[term(10, 0, 30, 1)]);
        for n in [29, 30, 45, stop - 1].into_iter().filter(|n| *n < stop) {
            assert_eq!(server.on(n).start(0, 10, waits), (10, Some(day(stop))), "day {n}: {policy:?}");
            assert!(!server.is_blocked());
        }
        assert!(server.on(stop).is_blocked(), "{policy:?}");
        let denial = short(&server.check_out_as(0, &[("BASE", 1)], waits));
        assert_eq!(denial, (0, because(0, Cause::Ended(day(30)))), "{policy:?}");
        server.terms(&[term(10, 0, 30, 1), term(10, stop, 400, 1)]);
        assert_eq!(server.start(0, 10, waits).0, 10);
        assert!(!server.is_blocked());
    }
}

#[test]
fn under_the_default_policy_every_product_stops_with_the_last_term_and_not_for_overage() {
    let mut server = Server::selling(Policy::default(), &[term(1, 0, 200, 1)]);
    server.join_lab(1);
    server.ask(2, 5);
    assert_eq!([0, 1].map(|product| server.on(199).start(product, 5, false)), [(5, Some(day(290))); 2]);
    let borrowed = server.on(289).ask_as(2, &[("BASE", 5)], Sender { borrow_days: Some(30), ..holding(0) });
    assert_eq!([borrowed.licenses[0].valid_until, borrowed.licenses[0].borrowed_until], [Some(day(290)); 2]);
    let running = server.ask_as(0, &[("BASE", 1)], holding(0));
    assert_eq!(running.licenses[0].valid_until, Some(day(290)));
    assert!(running.next_contact < day(290), "a late renewal must arrive in time");
    assert_eq!([0, 3].map(|product| server.on(290).ask(product, 1).0), [0, 0], "a running product, and a new one");
    server.terms(&[]);
    assert_eq!([server.start(0, 1, false).0, server.ask(0, 1).0], [0, 1], "only a checkout needs a first term");
}

#[test]
fn overage_in_the_grace_period_does_not_outlast_it() {
    for policy in policies() {
        let stop = 30 + policy.grace() / Millis::DAY;
        let mut server = Server::selling(policy.clone(), &[term(10, 0, 30, 1)]);
        let late = server.on(stop - 1).ask_as(0, &[("BASE", 12)], holding(0));
        assert!(late.licenses.iter().all(|license| license.valid_until == Some(day(stop))), "{policy:?}: {late:?}");
        assert_eq!([0, 1].map(|product| server.on(stop).ask(product, 12).0), [0, 0], "{policy:?}");
    }
}

#[test]
fn a_start_in_the_grace_period_is_no_overage_and_begins_no_new_period() {
    let mut server = Server::selling(limited(200), &[term(10, 0, 30, 1)]);
    let authorization = server.on(150).check_out_as(0, &[("BASE", 4)], false);
    assert_eq!((authorization.in_compliance(), authorization.enforce_from), (false, Some(day(230))));
    assert_eq!(server.about_base(AlertKind::InsufficientLicenses).unwrap().due, Some(day(230)));
    assert_eq!(server.ask(1, 7), (0, Some(Denial::NotEnough { free: 6 })));
}

#[test]
fn substitutes_and_reservations_apply_in_the_grace_period() {
    let mut server = Server::with(seats());
    let mut entitlements = catalog(10);
    entitlements[0] = Entitlement {
        covered_by: vec![entitlements[1].tag.clone()],
        policy: seats(),
        ..entitlement("BASE", vec![term(2, 0, 30, 1)])
    };
    entitlements[1].terms = vec![term(3, 0, 30, 2)];
    entitlements[1].policy = limited(0);
    server.sell_all(entitlements);
    assert_eq!([5, 6].map(|count| server.clone().on(40).start(0, count, true).0), [5, 0]);
    let (va, license, rule) = (server.vas[0], server.base(), SeatRule::Reservation);
    let reserve = Command::SetSeatRule { va, license, rule, name: "design".into(), count: Some(2) };
    assert_eq!(server.run(reserve), Outcome::Done);
    assert_eq!([3, 4].map(|count| server.on(40).start(0, count, false).0), [3, 0]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, rng_seed: prop::test_runner::RngSeed::Fixed(75), ..ProptestConfig::default() })]

    /// Never: two virtual accounts together get more than the account has paid for within the grace period. Always:
    /// they get that much, and each gets what it had at the end if the subscription has just lapsed.
    #[test]
    fn transfers_neither_double_nor_lose_the_grace(
        grace in 0..100_u64,
        months in prop::collection::vec((0..8_u64, any::<bool>(), 0..6_u64, any::<bool>()), 6),
    ) {
        let mut server = Server::selling(Policy { grace_days: Some(grace), ..seats() }, &[]);
        server.join_lab(1);
        let mut terms = Vec::new();
        for (first, (quantity, is_new_order, moved, is_back)) in (0..).step_by(30).zip(months) {
            let had = server.vas.map(|va| server.state.pool(va, server.base()).map_or(0, |pool| pool.purchased));
            terms.push(term(quantity, first, first + 30, if is_new_order { 2 + first } else { 1 }));
            server.on(first).terms(&terms);
            let way = if is_back { [server.vas[1], server.vas[0]] } else { server.vas };
            server.run(Command::transfer(server.base(), way, moved, None));
            server.on(first + 10);
            let in_grace = terms.iter().filter(|term| term.end.unwrap().plus(grace * Millis::DAY) > day(first + 10));
            let paid = in_grace.map(|term| term.quantity).max().unwrap();
            let got = [0, 1].map(|product| (1..=8).rev().find(|count| server.ask(product, *count).0 == *count).unwrap_or(0));
            prop_assert_eq!(got[0] + got[1], paid, "day {}", first + 10);
            prop_assert!(quantity > 0 || grace <= 10 || (got[0] >= had[0] && got[1] >= had[1]), "{got:?} {had:?}");
            (0..2).for_each(|product| _ = server.ask(product, 0));
        }
    }
}

#[test]
fn a_denial_outlives_its_checkout_until_the_vendor_changes_the_license() {
    let mut server = Server::selling(limited(0), &[term(1, 0, 30, 1)]);
    let tags = |server: &Server| Vec::from_iter(server.state.all_unmet_demands().map(|demand| demand.tag().to_owned()));
    server.check_out_as(0, &[("BASE", 2), ("NEW", 1)], false);
    server.check_out_as(0, &[], false);
    assert_eq!(tags(&server), ["BASE", "NEW"]);
    assert_eq!(tags(server.on(2)), ["NEW"], "every start is still denied");
    server.check_out_as(0, &[("NEW", 1)], false);
    assert_eq!(server.state.all_unmet_demands().next().unwrap().attempted, day(2));
    server.check_out_as(0, &[], false);
    server.sell_all([catalog(10), vec![entitlement("NEW", vec![term(1, 0, 30, 2)])]].concat());
    assert_eq!(tags(&server), [""; 0]);
}

#[test]
fn a_monthly_subscription_alerts_only_in_time_before_products_stop() {
    let expiring = |server: &mut Server, days: [u64; 2]| {
        days.map(|n| server.on(n).about_base(AlertKind::LicensesExpiring).is_some())
    };
    for (grace, warns) in [(0, true), (7, true), (90, false)] {
        let mut server = Server::selling(limited(grace), &[term(10, 0, 30, 1)]);
        assert_eq!(expiring(&mut server, [21, 22]), [false, true]);
        server.terms(&[term(10, 0, 30, 1), term(10, 30, 60, 1)]);
        assert_eq!(expiring(&mut server, [51, 52]), [false, warns]);
    }
}

#[test]
fn the_alert_about_an_expired_license_names_the_last_day_and_is_repeated_before_it() {
    let mut server = Server::selling(limited(200), &[term(10, 0, 30, 1)]);
    let alert = server.on(30).about_base(AlertKind::LicensesExpired).unwrap().clone();
    assert!(alert.message.contains(&day(230).last_day().to_string()), "{}", alert.message);
    server.run(Command::AcknowledgeAlert { key: alert.key });
    let is_new = |n| server.on(n).about_base(AlertKind::LicensesExpired).map(|alert| alert.acknowledged.is_none());
    assert_eq!([221, 222, 259, 260].map(is_new), [Some(false), Some(true), Some(true), None]);
}

#[test]
fn a_reduction_alerts_only_if_the_licenses_were_needed() {
    for (used, alerts) in [(5, false), (6, true)] {
        let mut server = Server::selling(limited(90), &[term(10, 0, 100, 1), term(5, 100, 400, 1)]);
        server.on(69).start(0, used, false);
        assert_eq!(server.on(70).about_base(AlertKind::LicensesExpiring).is_some(), alerts);
        server.on(99).start(0, used, false);
        assert_eq!(server.on(100).about_base(AlertKind::LicensesExpired).is_some(), alerts);
    }
}
