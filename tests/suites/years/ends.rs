//! Customers of a billing system that sends whole states, from central to the product. No grace period is set.

use super::rig::{Product, Rig, counts, purchase, time};
use super::{DAY, HOUR, START};
use agent::{Call, DenialCause};
use central::admin::{Booking, CancelOrder, Day, FileAction, IssueFile, NewLine, OrderAction, Request, SetLicense};
use license::{AlertKind, Command, Millis, Rights, Role, Severity};
use serde_json::{Value, json};
use std::sync::Arc;

/// The policies of the manual: none, and that of the SDK guide.
const TAGS: [&str; 2] = ["OPEN", "SEAT"];

fn site() -> Rig {
    let rig = Rig::new();
    let seat = json!({"over_use": "refuse", "lease_seconds": 3600, "borrow_days": 30});
    for (tag, policy) in TAGS.into_iter().zip([json!({}), seat]) {
        rig.list(json!({"tag": tag, "name": tag, "policy": policy}));
    }
    rig
}

/// `quantity` of each license, paid until the day before `end`.
fn state(status: &str, quantity: u64, end: u64) -> Value {
    let items = TAGS.map(|tag| json!({"tag": tag, "quantity": quantity}));
    json!({"customer_name": "Example", "status": status, "items": items, "paid_until": last_day(end)})
}

/// The same for an active subscription that is billed monthly.
fn monthly(quantity: u64, end: u64) -> Value {
    let mut state = state("active", quantity, end);
    state["billing_period"] = "monthly".into();
    state
}

fn last_day(end: u64) -> Day {
    Day::before(Millis(START + end * DAY))
}

fn ending(mut state: Value) -> Value {
    state["ends"] = true.into();
    state
}

impl Rig {
    fn list(&self, license: Value) {
        self.ask(serde_json::from_value(json!({"sales": {"set-catalog": license}})).unwrap());
    }

    fn on_day(&self, day: u64) {
        let noon = START + day * DAY + 12 * HOUR;
        // Proofs and certificates would expire without any synchronization.
        while self.now() + 80 * DAY < noon {
            self.go_to(self.now() + 80 * DAY);
            self.synchronize();
        }
        self.go_to(self.now().max(noon));
    }

    fn tell(&self, day: u64, state: Value) {
        self.on_day(day);
        self.tick();
        self.order(OrderAction::Set("SUB".into(), serde_json::from_value(state).unwrap()));
        self.synchronize();
    }

    fn checkout(&mut self) -> Product {
        self.install(0, &["enforce=true"])
    }

    /// Starts a checkout and closes it again. Returns why it was denied.
    fn start(&mut self, product: &mut Product, tag: &str, count: u64) -> Result<(), Option<DenialCause>> {
        self.tick();
        self.call(product, Call::Request(counts(tag, count))).unwrap();
        let status = self.status(product);
        self.call(product, Call::Request(Vec::new())).unwrap();
        if status.count(tag) == count { Ok(()) } else { Err(status.denial_cause(tag)) }
    }

    /// For each license: the first day from `from` on when a checkout of `count` does not start.
    fn first_denial(&mut self, from: u64, count: u64) -> [u64; 2] {
        self.on_day(from);
        let (mut product, mut denied) = (self.checkout(), [None; 2]);
        for day in from..from + 200 {
            self.on_day(day);
            for (tag, denied) in TAGS.into_iter().zip(&mut denied).filter(|(_, denied)| denied.is_none()) {
                *denied = self.start(&mut product, tag, count).is_err().then_some(day);
            }
            if let [Some(open), Some(seat)] = denied {
                return [open, seat];
            }
        }
        denied.map(|day| day.unwrap_or(u64::MAX))
    }

    fn alerts(&self, kind: AlertKind) -> Vec<Severity> {
        self.state().alerts().filter(|alert| alert.key.kind == kind).map(|alert| alert.severity).collect()
    }
}

#[test]
fn products_stop_on_the_day_that_the_manual_names() {
    let trial = |end| state("trial", 5, end);
    let active = |end| state("active", 5, end);
    let month = |end| monthly(5, end);
    let stories = [
        ("a late month has 30 days", vec![(0, month(30)), (29, month(60))], 90),
        ("the billing period is remembered", vec![(0, month(30)), (29, active(60))], 90),
        ("a month without a billing period has 90", vec![(0, active(30))], 120),
        ("a late year has 90", vec![(0, active(365))], 455),
        ("a short extension of a year has 90", vec![(0, active(365)), (300, active(379))], 469),
        ("a trial ends on its day", vec![(0, trial(14))], 14),
        (
            "also after an extension and an upgrade",
            vec![(0, trial(14)), (5, trial(21)), (9, state("trial", 9, 21))],
            21,
        ),
        ("a payer after a long trial has grace", vec![(0, trial(30)), (29, month(60))], 90),
        ("a failed first charge is no payment", vec![(0, trial(14)), (13, month(44)), (13, month(14))], 14),
        ("a failed renewal is a late payment", vec![(0, month(30)), (29, month(60)), (31, month(30))], 60),
        ("a cancellation is final", vec![(0, month(30)), (29, month(60)), (40, ending(month(60)))], 60),
        ("unless it is withdrawn", vec![(0, ending(month(30))), (20, month(30))], 60),
        (
            "a refund ends the grace of the month before",
            vec![(0, month(30)), (29, month(60)), (35, state("cancelled", 5, 60))],
            35,
        ),
        ("a cancellation ends a running grace period", vec![(0, month(30)), (40, state("cancelled", 5, 30))], 40),
        ("a suspension has no grace", vec![(0, month(30)), (10, state("suspended", 5, 30))], 10),
        ("a month after a year leaves the year its 90 days", vec![(0, active(365)), (364, month(395))], 455),
        ("a monthly term of any length has 30 days", vec![(0, active(365)), (364, month(395)), (394, month(456))], 486),
    ];
    for (story, states, stop) in stories {
        let mut rig = site();
        let last = states.last().unwrap().0;
        states.into_iter().for_each(|(day, state)| rig.tell(day, state));
        assert_eq!(rig.first_denial(last.max(stop - 3), 5), [stop; 2], "{story}");
    }
}

#[test]
fn a_refund_ends_the_count_of_a_plain_agent_and_a_reduction_does_not() {
    let mut rig = site();
    rig.tell(0, state("active", 5, 200));
    let mut running = rig.install(0, &[]);
    rig.call(&mut running, Call::Request(counts("OPEN", 5))).unwrap();
    for (day, status, count) in [(5, "active", 5), (10, "cancelled", 0)] {
        rig.tell(day, state(status, 1, 200));
        rig.call(&mut running, Call::Renew).unwrap();
        assert_eq!(rig.status(&running).count("OPEN"), count, "{status}");
        let mut new = rig.install(0, &[]);
        assert_eq!(rig.start(&mut new, "OPEN", 50).is_ok(), count > 0, "{status}");
    }
    rig.on_day(500);
    rig.synchronize();
    let mut late = rig.install(0, &[]);
    assert!(rig.start(&mut late, "OPEN", 50).is_err(), "the refund is not forgotten");
}

#[test]
fn a_downgrade_is_final_while_the_rest_keeps_its_grace_period() {
    for day in [20, 35] {
        let mut rig = site();
        rig.tell(0, monthly(10, 30));
        let mut holders = [4, 6].map(|count| {
            let mut holder = rig.checkout();
            rig.call(&mut holder, Call::Request(counts("SEAT", count))).unwrap();
            holder
        });
        rig.on_day(day);
        for (holder, count) in holders.iter_mut().zip([4, 6]) {
            rig.tick();
            rig.call(holder, Call::Request(counts("SEAT", count))).unwrap();
        }
        rig.tell(day, monthly(4, 30));
        holders.iter_mut().for_each(|holder| rig.call(holder, Call::Renew).unwrap());
        assert_eq!(holders.each_ref().map(|holder| rig.status(holder).count("SEAT")), [4, 0], "day {day}");
        assert_eq!(rig.first_denial(day + 1, 5)[1], day + 1);
        let mut rig = site();
        rig.tell(0, monthly(10, 30));
        rig.tell(day, monthly(4, 30));
        assert_eq!(rig.first_denial(57, 4), [60; 2], "day {day}");
    }
}

/// The first denials of 5 licenses, if these requests are made on day 10 of a monthly term with 30 days.
fn first_denial_after(actions: &[Value], is_final: bool) -> [u64; 2] {
    let mut rig = site();
    rig.tell(0, monthly(5, 30));
    rig.on_day(10);
    for action in actions {
        let mut booking = Booking::from(serde_json::from_value::<OrderAction>(action.clone()).unwrap());
        booking.options.is_final = is_final;
        rig.tick();
        rig.order(booking);
        rig.synchronize();
    }
    rig.first_denial(10, 5)
}

fn verb(name: &str, request: Value) -> Value {
    json!({"subscription": ["SUB", {name: request}]})
}

#[test]
fn every_verb_ends_without_grace_even_if_it_is_not_marked_as_final() {
    let fewer_seats = json!({"line": 2, "quantity": 4});
    let stories = [
        (verb("cancel", json!({})), [10, 10]),
        (verb("suspend", json!({})), [10, 10]),
        (verb("change", fewer_seats.clone()), [60, 10]),
        (json!({"cancel": ["SUB", {}]}), [10, 10]),
        (json!({"change": ["SUB", fewer_seats]}), [60, 10]),
    ];
    for (action, stops) in stories {
        for is_final in [false, true] {
            assert_eq!(first_denial_after(std::slice::from_ref(&action), is_final), stops, "{action}");
        }
    }
}

#[test]
fn entitle_cancels_and_reduces_without_grace() {
    for quantity in [0, 4] {
        let mut rig = site();
        rig.tell(0, monthly(5, 30));
        rig.on_day(10);
        rig.ask(Request::SetLicense(SetLicense {
            smart_account: "Example".into(),
            virtual_account: "Site".into(),
            tag: "SEAT".into(),
            quantity: Some(quantity),
            last_day: Some(last_day(30)),
            ..SetLicense::default()
        }));
        rig.synchronize();
        assert_eq!(rig.first_denial(10, 5), [60, 10], "{quantity}");
    }
}

#[test]
fn a_later_request_makes_an_end_final_or_takes_that_away() {
    let plain = |name| verb(name, json!({}));
    let renewal = |end| json!({"renew": ["SUB", {"reference": "next", "last_day": last_day(end)}]});
    let smaller_renewal = json!({"renew": ["SUB", {"line": 2, "last_day": last_day(60), "quantity": 4}]});
    let stories = [
        ("a smaller renewal is a reduction", vec![smaller_renewal], [60, 30]),
        ("a refunded renewal is final at its start", vec![renewal(60), json!({"cancel": ["next", {}]})], [30, 30]),
        ("a resumption", vec![plain("suspend"), plain("resume")], [60, 60]),
        ("a reactivation", vec![plain("cancel"), plain("reactivate")], [60, 60]),
        ("a renewal continues a cancelled item", vec![plain("cancel"), renewal(40)], [70, 70]),
        ("days that are already ordered change nothing", vec![renewal(20)], [60, 60]),
    ];
    for (story, actions, stops) in stories {
        assert_eq!(first_denial_after(&actions, false), stops, "{story}");
    }
}

#[test]
fn the_grace_period_of_a_transfer_does_not_outlast_a_final_end() {
    let mut rig = site();
    rig.tell(0, state("active", 5, 365));
    let mut holder = rig.checkout();
    rig.call(&mut holder, Call::Request(counts("SEAT", 5))).unwrap();
    rig.ledger.must(Command::transfer(rig.license("SEAT"), [rig.places[0], rig.places[1]], 5, None));
    rig.call(&mut holder, Call::Renew).unwrap();
    assert_eq!(rig.status(&holder).count("SEAT"), 5);
    rig.tell(0, state("cancelled", 5, 365));
    rig.call(&mut holder, Call::Renew).unwrap();
    assert_eq!(rig.in_use(0, "SEAT"), 0);
}

#[test]
fn borrowing_reaches_into_the_grace_period_but_not_beyond_a_final_end() {
    for (state, last) in [(monthly(5, 30), 41), (ending(monthly(5, 30)), 30)] {
        let mut rig = site();
        rig.tell(0, state);
        rig.on_day(27);
        let mut laptop = rig.checkout();
        rig.call(&mut laptop, Call::Borrow { licenses: counts("SEAT", 1), days: 14 }).unwrap();
        let until = time(rig.status(&laptop).licenses[0].borrowed_until.as_deref().unwrap());
        assert_eq!((until - START) / DAY, last);
        rig.go_to(until - HOUR);
        assert_eq!(rig.status(&laptop).count("SEAT"), 1);
    }
}

#[test]
fn a_product_is_told_why_it_is_denied() {
    let mut rig = site();
    rig.tell(0, monthly(1, 30));
    let [mut first, mut second] = [(); 2].map(|()| rig.checkout());
    rig.call(&mut first, Call::Request(counts("SEAT", 1))).unwrap();
    assert_eq!(rig.start(&mut second, "SEAT", 1), Err(Some(DenialCause::Busy)));
    assert_eq!(rig.start(&mut second, "OTHER", 1), Err(Some(DenialCause::NotPurchased)));
    for (day, status, cause) in [(5, "suspended", DenialCause::Suspended), (6, "cancelled", DenialCause::Expired)] {
        rig.tell(day, state(status, 1, 30));
        assert_eq!(TAGS.map(|tag| rig.start(&mut second, tag, 1)), [Err(Some(cause)); 2]);
        let alerts = [AlertKind::LicensesSuspended, AlertKind::LicensesExpired].map(|kind| rig.alerts(kind).len());
        assert_eq!(alerts, if status == "suspended" { [2, 0] } else { [0, 2] });
    }
    rig.tell(7, monthly(1, 30));
    assert_eq!(TAGS.map(|tag| rig.start(&mut second, tag, 1)), [Ok(()); 2]);
    assert_eq!(rig.state().check(), [""; 0]);
}

#[test]
fn a_known_final_end_is_announced_a_week_before() {
    let rig = site();
    rig.tell(0, monthly(5, 30));
    rig.tell(29, monthly(5, 60));
    rig.tell(40, ending(monthly(5, 60)));
    rig.on_day(51);
    assert_eq!(rig.alerts(AlertKind::LicensesExpiring), []);
    rig.on_day(52);
    assert_eq!(rig.alerts(AlertKind::LicensesExpiring), [Severity::Major; 2]);
}

#[test]
fn the_proof_has_the_final_end_also_for_older_products() {
    let rig = site();
    rig.tell(0, ending(monthly(5, 30)));
    let [open, seat] = TAGS.map(|tag| {
        let proof = pki::jws::Jws::from_compact(&rig.state().license(rig.license(tag)).unwrap().proof).unwrap();
        serde_json::from_slice::<Value>(&proof.payload_unverified().unwrap()).unwrap()
    });
    for proof in [&open, &seat] {
        assert_eq!(proof["terms"][0]["grace_until"], START + 30 * DAY);
    }
    assert_eq!([&open["policy"]["grace_days"], &seat["policy"]["grace_days"]], [&Value::Null, &json!(0)]);
}

#[test]
fn a_vendor_can_require_a_release_date() {
    let mut rig = site();
    let mut starts = |attributes: Value, settings: &[&str]| {
        rig.list(json!({"tag": "OPEN", "policy": {"maintenance_until": "2031-01-01", "attributes": attributes}}));
        rig.tell(0, state("active", 5, 365));
        let mut product = rig.install(0, settings);
        rig.call(&mut product, Call::Request(counts("OPEN", 1))).unwrap();
        rig.status(&product).refused.first().map(|denial| denial.code.clone())
    };
    let required = json!({"licraft.release-date": "required"});
    assert_eq!(starts(json!({}), &[]), None);
    assert_eq!(starts(required.clone(), &[]).as_deref(), Some("version-not-allowed"));
    assert_eq!(starts(required, &["release_date=2030-06-01"]), None);
}

#[test]
fn a_server_with_a_slow_clock_grants_what_was_just_sold() {
    let mut rig = site();
    let clock = rig.ledger.clock();
    rig.central = central::Service::open(&rig.back_up(), Arc::new(move || clock().plus(120_000))).unwrap();
    let mut product = None;
    for (day, quantity) in [(0, 5), (3, 9)] {
        rig.tell(day, monthly(quantity, 30));
        let product = product.get_or_insert_with(|| rig.checkout());
        assert_eq!(rig.start(product, "SEAT", quantity), Ok(()), "day {day}");
    }
}

#[test]
fn a_sale_does_not_add_to_what_was_cancelled_on_its_day() {
    let mut rig = site();
    let line = NewLine { tag: "SEAT".into(), quantity: 5, days: Some(30), ..NewLine::default() };
    rig.order(purchase("first", vec![line.clone()]));
    rig.on_day(3);
    rig.order(OrderAction::Cancel("first".into(), CancelOrder::default()));
    rig.tick();
    rig.order(purchase("second", vec![line]));
    rig.synchronize();
    let mut product = rig.checkout();
    assert!(rig.start(&mut product, "SEAT", 5).is_ok() && rig.start(&mut product, "SEAT", 6).is_err());
    let that_morning = Millis(START + 3 * DAY + HOUR);
    assert!(rig.state().pool(rig.places[0], rig.license("SEAT")).unwrap().purchased_at(that_morning) <= 5);
}

#[test]
fn an_upgrade_is_no_expiry_but_a_dropped_license_is() {
    let plan = |items: Value, end| {
        let mut state = state("active", 0, end);
        state["items"] = items;
        state
    };
    let item = |tag, quantity| json!({"tag": tag, "quantity": quantity});
    let stories = [
        ("an upgrade", 10, plan(json!([item("SEAT", 5)]), 365), 0),
        ("an upgrade of some", 10, plan(json!([item("OPEN", 2), item("SEAT", 3)]), 365), 0),
        ("an upgrade with a late renewal", 368, plan(json!([item("SEAT", 5)]), 730), 0),
        ("a cancellation", 10, state("cancelled", 0, 365), 1),
    ];
    for (name, day, next, alerts) in stories {
        let rig = site();
        rig.tell(0, plan(json!([item("OPEN", 5)]), 365));
        rig.tell(day, next);
        assert_eq!(rig.alerts(AlertKind::LicensesExpired).len(), alerts, "{name}");
    }

    let rig = site();
    rig.tell(0, state("active", 5, 365));
    rig.tell(10, plan(json!([item("SEAT", 5)]), 365));
    assert_eq!(rig.alerts(AlertKind::LicensesExpired).len(), 1, "nothing has taken its place");

    let rig = site();
    rig.tell(0, plan(json!([item("OPEN", 2), item("SEAT", 3)]), 365));
    rig.tell(0, plan(json!([item("OPEN", 1), item("SEAT", 3)]), 365));
    let open = rig.license("OPEN");
    let state = rig.state();
    let pool = state.pool(rig.places[0], open).unwrap();
    assert_eq!((pool.purchased, state.withdrawn(pool, state.now()).replaced), (1, 0), "both were sold together");
}

/// A site whose products have used all `sold` of each license, before a license file took one of each.
fn site_after_a_file(sold: u64) -> (Rig, Vec<Product>) {
    let mut rig = site();
    rig.tell(0, state("active", sold, 365));
    rig.on_day(10);
    let mut holders = Vec::new();
    for tag in TAGS {
        for _ in 0..sold {
            let mut holder = rig.checkout();
            rig.tick();
            rig.call(&mut holder, Call::Request(counts(tag, 1))).unwrap();
            holders.push(holder);
        }
    }
    rig.tick();
    let file = IssueFile { machine: "B028-6D58-B9E5-B52B-CF9C".into(), uncounted: true, ..IssueFile::default() };
    rig.ask(Request::ChangeLicenseFile { subscription: "SUB".into(), action: FileAction::Issue(file), dry_run: false });
    rig.tick();
    rig.synchronize();
    (rig, holders)
}

#[test]
fn a_license_file_takes_licenses_at_once_and_raises_no_expiry_alert() {
    for sold in [2, 1] {
        let (mut rig, mut holders) = site_after_a_file(sold);
        let alerts = [AlertKind::LicensesExpired, AlertKind::LicensesExpiring].map(|kind| rig.alerts(kind).len());
        assert_eq!(alerts, [0, 0], "{sold}");
        for holder in &mut holders {
            rig.call(holder, Call::Renew).unwrap();
        }
        assert_eq!(rig.in_use(0, "SEAT"), sold - 1);

        // As after a cancellation, overage needs at least one license on the server.
        let mut checkout = rig.checkout();
        let mut plain = rig.install(0, &[]);
        for product in [&mut checkout, &mut plain] {
            assert_eq!(TAGS.map(|tag| rig.start(product, tag, 1).is_ok()), [sold > 1, false], "{sold}");
        }
        assert_eq!(rig.state().check(), [""; 0]);
    }
}

#[test]
fn what_a_license_file_has_taken_is_a_shortage_and_no_expiry() {
    for sold in [2, 1] {
        let (rig, _holders) = site_after_a_file(sold);
        let state = rig.state();
        let scope = reports::Scope::new(&state, Rights::on_server(Role::SystemAdministrator), None);
        let [open, seat] = TAGS.map(|tag| reports::Advice::of(&scope, state.license(rig.license(tag)).unwrap()));
        assert_eq!([open.to_buy, open.to_renew, seat.to_renew], [1, 0, 0], "{}", open.sentence());
        assert!(open.expiry.is_none() && seat.expiry.is_none());
    }
    let (mut rig, mut holders) = site_after_a_file(2);
    for holder in &mut holders {
        rig.call(holder, Call::Renew).unwrap();
    }
    let mut late = rig.checkout();
    assert_eq!(rig.start(&mut late, "SEAT", 1), Err(Some(DenialCause::Busy)));
}
