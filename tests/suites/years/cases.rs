//! Short stories, each from an order at central to the status of a product.

use super::rig::{Product, Rig, counts, purchase};
use super::{DAY, HOUR, SECOND, START};
use agent::{Call, Event, Status};
use central::admin::{ChangeOrder, Grace, NewLine, OrderAction, PolicyChange, RenewOrder, Request, SetLicense};
use license::{Command, OverUse};

const CAD: &str = "CAD";

fn strict() -> PolicyChange {
    PolicyChange { over_use: Some(OverUse::Refuse), grace_days: Some(Grace::Days(0)), ..PolicyChange::default() }
}

fn edition(name: &str) -> PolicyChange {
    PolicyChange { attributes: Some([("edition".into(), name.into())].into()), ..strict() }
}

impl Rig {
    fn sell(&self, reference: &str, quantity: u64, days: Option<u64>, policy: PolicyChange) {
        let line = NewLine {
            tag: CAD.into(),
            name: Some(CAD.into()),
            quantity,
            days,
            perpetual: days.is_none(),
            policy,
            ..NewLine::default()
        };
        self.order(purchase(reference, vec![line]));
        self.synchronize();
    }

    fn set_policy(&self, policy: PolicyChange) {
        let (smart_account, virtual_account, tag) = ("Example".into(), "Site".into(), CAD.into());
        let change = SetLicense { smart_account, virtual_account, tag, policy, ..SetLicense::default() };
        self.ask(Request::SetLicense(change));
        self.synchronize();
    }

    fn request(&mut self, product: &mut Product) -> Status {
        self.tick();
        self.call(product, Call::Request(counts(CAD, 1))).unwrap();
        self.status(product)
    }

    fn holder(&mut self, settings: &[&str]) -> Product {
        let mut product = self.install(0, settings);
        assert_eq!(self.request(&mut product).count(CAD), 1);
        product
    }

    /// The status after the agent has waited, and then done what is due.
    fn after(&mut self, wait: u64, product: &mut Product) -> Status {
        self.go_to(self.now() + wait);
        self.maintain(product).unwrap();
        self.status(product)
    }

    #[track_caller]
    fn refuses(&mut self, product: &mut Product, cause: &str) {
        let status = self.request(product);
        assert_eq!(status.count(CAD), 0);
        assert!(status.refused[0].detail.contains(cause), "{:?}", status.refused);
    }
}

#[test]
fn a_trial_is_one_order_and_ends_without_a_network() {
    let mut rig = Rig::new();
    rig.sell("trial", 2, Some(14), strict());
    let products = [rig.holder(&[]), rig.holder(&["require_proof=false"])];
    rig.go_to(START + 14 * DAY - 1);
    for status in products.iter().map(|product| rig.status(product)) {
        assert_eq!((status.count(CAD), status.may_restrict), (1, false));
        assert_eq!(status.licenses[0].paid_until.as_deref(), Some("2030-01-15T00:00:00Z"));
    }
    rig.go_to(START + 14 * DAY);
    assert_eq!(products.each_ref().map(|product| rig.status(product).count(CAD)), [0, 0]);
    assert_eq!(rig.in_use(0, CAD), 0);
    for mut product in products {
        rig.restart(&mut product);
        let status = rig.status(&product);
        assert_eq!((status.count(CAD), &*status.licenses[0].status, status.may_restrict), (0, "Expired", true));
        rig.refuses(&mut product, "last day on 2030-01-14");
    }
}

#[test]
fn a_changed_attribute_and_lease_reach_a_seat_within_one_lease() {
    let mut rig = Rig::new();
    let seat = |name, lease| PolicyChange { lease_seconds: Some(lease), ..edition(name) };
    rig.sell("first", 1, None, seat("basic", 600));
    let (mut product, mut old) = (rig.holder(&[]), 600);
    for (name, lease) in [("pro", 600), ("pro", 60), ("basic", 900)] {
        rig.synchronize();
        rig.after(old * SECOND / 2, &mut product);
        assert!(product.authorized < product.heard, "without a change, a renewal needs no signature");
        rig.set_policy(seat(name, lease));
        let status = rig.after(old * SECOND / 2, &mut product);
        assert_eq!(
            (status.attribute(CAD, "edition"), status.licenses[0].lease_seconds_left),
            (Some(name), Some(lease))
        );
        old = lease;
    }
}

#[test]
fn without_a_grace_the_newest_seat_ends_at_its_next_renewal() {
    for order in [[0, 1, 2], [1, 2, 0]] {
        let mut rig = Rig::new();
        rig.sell("seats", 3, None, PolicyChange { lease_seconds: Some(600), ..strict() });
        let mut products = [(); 3].map(|()| rig.install(0, &[]));
        for n in [2, 0, 1] {
            assert_eq!(rig.request(&mut products[n]).count(CAD), 1);
        }
        rig.order(OrderAction::Change("seats".into(), ChangeOrder { quantity: Some(2), ..ChangeOrder::default() }));
        rig.synchronize();
        rig.go_to(rig.now() + 200 * SECOND);
        for n in order {
            let status = rig.after(SECOND, &mut products[n]);
            assert_eq!((status.count(CAD), status.state == "authorized"), (u64::from(n != 1), n != 1), "{status:?}");
        }
        assert_eq!(rig.in_use(0, CAD), 2);
    }
}

#[test]
fn a_new_version_is_shown_and_refused_outside_the_range() {
    let mut rig = Rig::new();
    let (versions, maintenance_until) = (Some(">=2, <4".into()), Some("2030-06-30".into()));
    rig.sell("first", 1, None, PolicyChange { versions, maintenance_until, ..strict() });
    let mut product = rig.holder(&[]);
    for (version, released, count) in
        [("3.1", "2030-01-01", 1), ("4.0", "2030-01-01", 0), ("3.8", "2030-06-30", 1), ("3.9", "2030-07-01", 0)]
    {
        (product.setup.software_version, product.setup.release_date) = (Some(version.into()), Some(released.into()));
        rig.restart(&mut product);
        assert!(rig.status(&product).count(CAD) <= count, "{version} runs before it has asked");
        let status = rig.after(SECOND, &mut product);
        assert_eq!(&*rig.state().instance(product.id).unwrap().software_version, version);
        assert_eq!((status.count(CAD), rig.in_use(0, CAD)), (count, count), "{status:?}");
        assert_eq!(status.refused.first().map(|refused| &*refused.code), (count == 0).then_some("version-not-allowed"));
    }
}

#[test]
fn a_proof_comes_by_file() {
    let mut rig = Rig::new();
    rig.sell("first", 1, Some(30), edition("pro"));
    let (mut product, register) = rig.unpack(0, &["url="]);
    for call in [register, Call::Request(counts(CAD, 1))] {
        rig.run(&mut product, Event::Export(call)).unwrap();
    }
    rig.go_to(START + 30 * DAY - 1);
    rig.restart(&mut product);
    let status = rig.status(&product);
    assert_eq!((status.count(CAD), status.attribute(CAD, "edition"), product.heard), (1, Some("pro"), 0));
    assert_eq!(status.licenses[0].borrowed_until.as_deref(), Some("2030-01-31T00:00:00Z"));
    assert_eq!(rig.after(1, &mut product).count(CAD), 0);
}

/// The only license is with a product that was removed, and another one waits for it.
fn held_back() -> (Rig, Product, Product) {
    let mut rig = Rig::new();
    rig.sell("first", 1, None, strict());
    let (removed, mut next) = (rig.holder(&[]), rig.install(0, &[]));
    rig.ledger.must(Command::RemoveInstance { instance: removed.id });
    rig.fail_over();
    rig.refuses(&mut next, "held back");
    assert_eq!(rig.status(&removed).count(CAD), 1);
    (rig, removed, next)
}

#[test]
fn the_license_of_a_removed_product_is_held_back_until_its_answer_ends() {
    let (mut rig, removed, mut next) = held_back();
    rig.go_to(removed.authorized + 90 * DAY - HOUR);
    rig.refuses(&mut next, "held back");
    assert_eq!(rig.after(DAY, &mut next).count(CAD), 1);
    assert_eq!(rig.status(&removed).state, "expired");
}

#[test]
fn a_license_is_free_when_its_product_has_learned_of_the_removal() {
    let (mut rig, mut removed, mut next) = held_back();
    assert_eq!(rig.call(&mut removed, Call::Renew).unwrap_err().code(), "instance-unknown");
    assert_eq!((rig.status(&removed).count(CAD), rig.request(&mut next).count(CAD)), (0, 1));
    rig.synchronize();
    assert!(rig.at_central().freed_early.is_empty());
}

#[test]
fn nothing_is_held_back_for_a_product_that_has_missed_a_renewal_and_stopped() {
    let mut rig = Rig::new();
    rig.sell("first", 1, Some(14), strict());
    let silent = rig.holder(&[]);
    rig.order(OrderAction::Renew("first".into(), RenewOrder { days: Some(365), ..RenewOrder::default() }));
    rig.synchronize();
    rig.go_to(START + 15 * DAY);
    rig.ledger.must(Command::RemoveInstance { instance: silent.id });
    assert_eq!((rig.status(&silent).count(CAD), rig.in_use(0, CAD)), (0, 0));
}

#[test]
fn an_override_reaches_central_once() {
    let (mut rig, removed, mut next) = held_back();
    rig.ledger.must(Command::FreeSeat { instance: removed.id, license: rig.license(CAD) });
    assert_eq!(rig.request(&mut next).count(CAD), 1);
    for _ in 0..2 {
        rig.synchronize();
        assert_eq!(rig.at_central().freed_early[CAD], 1);
    }
}
