//! Alerts with one cause are one group.

use fixtures::rig::*;
use fixtures::workloads::JobPool;
use license::*;
use std::assert_matches;

const TAGS: [&str; 5] = ["A", "B", "C", "D", "E"];
const END: Millis = Millis((START / Millis::DAY + 100) * Millis::DAY);

/// A subscription for 3 each of five licenses, of which a product uses so many.
fn subscribed(version: u64, in_use: [u64; 5]) -> JobPool {
    let mut pool = JobPool::of_version(version, 1);
    let term = Term { start: Millis(START), end: Some(END), ..perpetual(3) };
    pool.sell(TAGS.map(|tag| entitlement(tag, vec![term.clone()])).to_vec());
    pool.run(create_token(pool.va, [8; 32], 30, 0, false));
    let [not_before, not_after] = [0, 360].map(|days| Millis(pool.now + days * Millis::DAY));
    let certificate = IdCertificate { serial: [8; 16], key_hash: Rig::digest(8), not_before, not_after };
    let Outcome::Registered(product) = pool.run(register([8; 32], 8, certificate)) else { panic!() };
    assert_eq!(pool.request_all(product.instance, "ann", &Vec::from_iter(TAGS.into_iter().zip(in_use)), false), None);
    pool
}

/// The size and the message of each group whose first alert has one of these kinds.
fn groups(state: &State, kinds: &[AlertKind]) -> Vec<(usize, String)> {
    let all = state.alert_groups(|_| true).into_iter().filter(|group| kinds.contains(&group.lead().key.kind));
    all.map(|group| (group.members.len(), group.text().message)).collect()
}

fn raise(pool: &mut JobPool, source: &str, values: AlertValues) {
    pool.run(NewAlert::new(source, Severity::Major, values).command());
}

#[test]
fn a_subscription_is_one_cause_before_and_after_it_expires() {
    let kinds = [AlertKind::LicensesExpiring, AlertKind::LicensesExpired, AlertKind::InsufficientLicenses];
    let day = END.last_day();
    let stop = END.plus(ENFORCE_AFTER).day();
    // The alerts of the last release keep their values when the upgrade is finished.
    for version in [OLDEST_DATA_VERSION, DATA_VERSION] {
        let mut pool = subscribed(version, [2; 5]);
        pool.pass(90 * Millis::DAY);
        let warning = format!(
            "The subscription for 15 licenses of 5 types expires on {day}. Without a renewal, products stop on {stop}."
        );
        assert_eq!(groups(&pool.state, &kinds), [(5, warning)]);
        pool.pass(12 * Millis::DAY);
        pool.run(Command::UseDataVersion { version: DATA_VERSION });

        let message = format!("The subscription for 15 licenses of 5 types expired on {day}. Products stop on {stop}.");
        assert_eq!(groups(&pool.state, &kinds), [(10, message)]);
        let all = pool.state.alert_groups(|alert| kinds.contains(&alert.key.kind));
        let details = all[0].details();
        assert_eq!((details.len(), details[0].0), (5, "Site/Default/A"));
        assert!(details[0].1.ends_with(" in Default: 3 expired, 2 in use"), "{details:?}");
    }
}

#[test]
fn a_shortage_that_a_renewal_would_not_end_stays_an_alert_of_its_own() {
    let mut pool = subscribed(DATA_VERSION, [2, 2, 2, 2, 5]);
    pool.pass(102 * Millis::DAY);
    assert_eq!(groups(&pool.state, &[AlertKind::LicensesExpired])[0].0, 9);
    let own = groups(&pool.state, &[AlertKind::InsufficientLicenses]);
    assert_matches!(&own[..], [(1, message)] if message.starts_with("Default uses 5 ") && message.contains(", but has none."),
        "{own:?}");
}

#[test]
fn an_unreachable_central_is_one_cause_for_all_accounts_and_what_they_miss() {
    let mut rig = Rig::initialized();
    let accounts = ["one", "two", "three"].map(|name| rig.active_account(name, catalog(1)));
    let mut pool = JobPool { state: rig.state, now: START, va: VirtualAccountId(0), license: LicenseId(0) };
    let kinds = [AlertKind::SynchronizationFailed, AlertKind::SynchronizationOverdue];
    pool.pass(40 * Millis::DAY);
    assert_eq!(groups(&pool.state, &kinds).len(), 3, "nothing says yet that they have one cause");

    for account in accounts {
        let Outcome::SyncBegun { seq } = pool.run(Command::BeginSync { account }) else { panic!() };
        pool.run(Command::FailSync { account, seq, reason: "central does not answer".into() });
    }

    let found = groups(&pool.state, &kinds);
    assert_matches!(&found[..], [(6, message)] if message.starts_with("Synchronization with central fails for 3 accounts."),
        "{found:?}");
    // A reader of one account learns nothing of the others.
    let own = pool.state.alert_groups(|alert| alert.account == Some(accounts[0]));
    assert!(own.len() == 1 && own[0].text().message.starts_with("Synchronization failed: central does not answer."));
}

#[test]
fn each_lost_node_is_a_cause_and_the_first_one_explains_the_failovers() {
    let mut pool = JobPool::new(1);
    raise(&mut pool, "virtual address", AlertValues::RepeatedFailovers { count: 3, has_virtual_ip: true });
    assert_eq!(groups(&pool.state, &[AlertKind::ClusterDegraded]).len(), 1);
    for node in ["b", "a"] {
        raise(
            &mut pool,
            node,
            AlertValues::NodeOffline { node: Text::new(node), has_one_copy: false, diagnosis: None, step: None },
        );
    }
    let name =
        AlertValues::NameFailing { name: Text::new("lm"), diagnosis: Text::new("no answer"), step: Text::default() };
    raise(&mut pool, "lm", name);

    let offline = |node: &str| format!("The cluster is degraded: {node} is offline.");
    assert_eq!(groups(&pool.state, &[AlertKind::ClusterDegraded]), [(3, offline("b")), (1, offline("a"))]);
}

#[test]
fn a_wrong_clock_is_one_cause() {
    let mut pool = JobPool::new(1);
    for node in ["b", "w"] {
        raise(&mut pool, node, AlertValues::ClockSkewed { node: Text::new(node), seconds: 5 });
    }
    let message = "The clock of the active node differs from the clocks of b and w, so it is probably wrong.";
    assert_eq!(groups(&pool.state, &[AlertKind::ClockSkew]), [(2, message.to_owned())]);

    let at = Millis(pool.now);
    let request = Request { id: None, actor: "admin".into(), command: Command::PassTime };
    pool.state.apply(Stamp { at, wall: at.plus(200 * Millis::DAY) }, &request, &mut Changes::new());

    let found = groups(&pool.state, &[AlertKind::ClockSkew]);
    assert_matches!(&found[..], [(3, message)] if message.contains("jumped 200 days ahead"), "{found:?}");
}

#[test]
fn a_trial_beside_enough_seats_ends_with_a_minor_alert_that_explains_only_a_shortage() {
    let mut pool = JobPool::new(1);
    let mut sold = JobPool::seats("A", 2);
    sold.policy.grace_days = Some(0);
    sold.terms.push(Term { start: Millis(START), end: Some(END), series: 1, ..perpetual(1) });
    pool.sell(vec![sold]);
    pool.pass(102 * Millis::DAY);
    let expired = pool.state.alerts().find(|alert| alert.key.kind == AlertKind::LicensesExpired).unwrap();
    assert_eq!(expired.severity, Severity::Minor);

    for (remedy, members) in [(DenialRemedy::VendorPolicy, 1), (DenialRemedy::Licenses, 2)] {
        let virtual_account = pool.state.virtual_account(pool.va).unwrap().into();
        let license = Text::new("A");
        let denied = AlertValues::LicensesDenied { virtual_account, license, products: 1, quantity: 1, remedy };
        raise(&mut pool, "Site/Default/A", denied);
        assert_eq!(groups(&pool.state, &[AlertKind::LicensesExpired])[0].0, members, "{remedy:?}");
    }
}
