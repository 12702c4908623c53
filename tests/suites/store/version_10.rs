//! The pinned requests of data version 10: those of version 9, then a renewal after a bridge, and the ends of terms.

use super::results::{Requests, pinned};
use super::version_6::Server;
use fixtures::rig::{authorize, complete, create_token, entitlement, perpetual, register};
use license::*;
use std::assert_matches;

pub fn requests() -> Vec<Requests> {
    let mut all = vec![bridged(10).0, super::version_9::shortages(10).0, ended(), private(), holds()];
    all.extend([external_groups(), freed(), first_request(), lineage(), cloned()]);
    all.extend(super::version_10_restore::requests());
    all
}

/// Also returns how much of the renewal is in the virtual account that had the term before.
fn bridged(version: u64) -> (Requests, u64) {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version });
    let Account { id: account, default_va, .. } = *server.state.accounts().next().unwrap();
    let other = server.state.virtual_accounts(account).map(|va| va.id).find(|va| *va != default_va).unwrap();
    let start = server.state.now();
    let day = |day: u64| start.plus(day * Millis::DAY);
    let term = |first, end, series| Term { start: day(first), end: Some(day(end)), series, ..perpetual(5) };
    let synchronize = |server: &mut Server, terms: Vec<Term>| {
        let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
        assert_eq!(server.run(complete(account, seq, vec![entitlement("BRIDGED", terms)])), Outcome::Done);
    };

    synchronize(&mut server, vec![term(0, 3, 1)]);
    let license = server.state.license_by_tag(account, "BRIDGED").unwrap().id;
    assert_eq!(server.run(Command::transfer(license, [default_va, other], 5, None)), Outcome::Done);
    synchronize(&mut server, vec![term(0, 3, 1), term(3, 33, 2), term(20, 385, 1)]);
    let renewed = server.state.pool(other, license).unwrap().purchased_at(day(100));
    (server.requests, renewed)
}

/// A suspension with a final end.
fn ended() -> Requests {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version: 10 });
    let Account { id: account, default_va, .. } = *server.state.accounts().next().unwrap();
    let start = server.state.now();
    let end = start.plus(5 * Millis::DAY);
    let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
    let term = Term { start, end: Some(end), series: 1, ..perpetual(5) };
    let command = Box::new(complete(account, seq, vec![entitlement("ENDING", vec![term])]));
    let ends = [(
        "ENDING".to_owned(),
        vec![TermEnd { series: 1, end, grace_until: Some(end), is_suspended: true, is_replaced: false }],
    )]
    .into();
    assert_eq!(server.run(Command::WithTermEnds { ends, command }), Outcome::Done);
    server.run_at(end, Command::PassTime);
    let license = server.state.license_by_tag(account, "ENDING").unwrap().id;
    assert_eq!(server.state.pool_alerts(default_va, license)[0].key.kind, AlertKind::LicensesSuspended);
    server.requests
}

/// A hold beside a reservation that changes, is borrowed and ends, a denial, and the needs of their days.
fn holds() -> Requests {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version: 10 });
    let Instance { id: instance, va, .. } = *server.state.instances(None).find(|product| !product.ephemeral).unwrap();
    let account = server.state.virtual_account(va).unwrap().account;
    let policy = Policy { over_use: OverUse::Refuse, lease_seconds: 60, borrow_days: Some(30), ..Policy::default() };
    let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
    server.run(complete(account, seq, vec![Entitlement { policy, ..entitlement("HELD", vec![perpetual(4)]) }]));
    let license = server.state.license_by_tag(account, "HELD").unwrap().id;
    server.run(Command::SetSeatRule { va, license, rule: SeatRule::Reservation, name: "night".into(), count: Some(1) });
    for (count, borrow_days) in [(1, None), (9, None), (2, None), (2, Some(9)), (0, None), (4, None), (1, None)] {
        let number = server.state.instance(instance).unwrap().number() + 1;
        let sender = Sender { user: "ann".into(), borrow_days, seats: Some(Vec::new()), ..Sender::default() };
        let action = authorize(&[("HELD", count)]);
        let command = Command::Numbered { instance, number, digest: [8; 32], action, sender };
        server.run_at(server.state.now().plus(10 * Millis::HOUR), command);
    }
    let needs = server.state.new_needs(va, license);
    assert!(!needs.is_empty() && server.state.finished_holds(va, license).count() >= 3);
    assert_eq!(server.run(Command::NoteNeeds { needs }), Outcome::Done);
    server.requests
}

/// The choice to share demand, the erasure of a user, and then of all old names.
fn private() -> Requests {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version: 10 });
    let settings = Settings { vendor_root: "root of the first vendor".into(), ..server.state.settings().clone() };
    server.run(Command::SetSettings { settings });
    for (vendor, is_shared) in [(VendorId::FIRST, false), (VendorId::FIRST, true), (VendorId(999_999), true)] {
        server.run(Command::ShareDemand { vendor, is_shared });
    }

    let holders = server.state.seat_use(0).map(|sum| sum.names.0.clone());
    let denied = server.state.denials().map(|record| record.requester.user.to_string());
    let user = holders.chain(denied).find(|user| !user.is_empty()).unwrap();
    let traces = server.state.user_traces(&user).unwrap();
    for (number, records) in traces.records.chunks(ERASED_PER_COMMAND).enumerate() {
        let command = Command::EraseUser { user: user.clone(), records: records.to_vec(), is_continued: number > 0 };
        assert_eq!(server.run(command), Outcome::Done);
    }

    let mut settings = server.state.settings().clone();
    settings.named.insert(Settings::NAME_RETENTION.into(), "1".into());
    assert_eq!(server.run(Command::SetSettings { settings }), Outcome::Done);
    for _ in 0..2 {
        server.run_at(server.state.now().plus(3 * Millis::DAY), Command::PassTime);
    }
    assert!(server.state.record(&RecordKey::NameSweep).is_some());
    server.requests
}

#[test]
fn the_derived_dates_of_shortages_are_those_that_version_9_has_stored() {
    assert_eq!(super::version_9::shortages(10).1, [30, 56, 120]);
}

#[test]
fn a_bridge_takes_the_place_of_a_renewal_only_before_version_10() {
    assert_eq!([9, 10].map(|version| bridged(version).1), [0, 5]);
}

/// A group gets its users from a directory, and then a rule file declares its hosts external instead.
fn external_groups() -> Requests {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version: 10 });
    let Account { id: account, .. } = *server.state.accounts().next().unwrap();
    server.run(Command::CreateVirtualAccount { account, name: "Nightly".into() });
    let va = server.state.virtual_accounts(account).find(|va| va.name == "Nightly").unwrap().id;
    for (kind, value) in [(MemberKind::User, "ann"), (MemberKind::Host, "lab-*"), (MemberKind::User, "bob")] {
        server.run(Command::SetExternalMembers { va, name: "staff".into(), members: vec![(kind, value.into())] });
    }
    let groups = [("staff".to_owned(), Members::new())].into();
    let external = [("staff".to_owned(), [MemberKind::Host].into())].into();
    let mut changes = RuleChanges::new(&server.state, account);
    changes.replace(&server.state, va, &groups, &external, []).unwrap();
    assert_eq!(server.run(Command::ApplyRules { changes: changes.into() }), Outcome::Done);
    let group = server.state.allocation_group_by_name(va, "staff").unwrap();
    assert_eq!(group.external, [MemberKind::Host]);
    assert_eq!(Vec::from_iter(server.state.group_members(group.id).map(|member| &member.value)), ["lab-*"]);
    server.requests
}

/// An administrator frees a seat of a user with a reservation. The product retries, releases it, and gets it again.
fn freed() -> Requests {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version: 10 });
    let Instance { id: instance, va, .. } = *server.state.instances(None).find(|product| !product.ephemeral).unwrap();
    let account = server.state.virtual_account(va).unwrap().account;
    let policy =
        Policy { over_use: OverUse::Refuse, lease_seconds: 60, counted_by: CountedBy::User, ..Policy::default() };
    let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
    server.run(complete(account, seq, vec![Entitlement { policy, ..entitlement("FREED", vec![perpetual(4)]) }]));
    let license = server.state.license_by_tag(account, "FREED").unwrap().id;
    server.run(Command::SetSeatRule { va, license, rule: SeatRule::Reservation, name: "night".into(), count: Some(2) });
    let request = |server: &mut Server, count| {
        let number = server.state.instance(instance).unwrap().number() + 1;
        let seats = Some(vec![("FREED".to_owned(), 1)]);
        let sender = Sender { user: "ann".into(), label: "night".into(), seats, ..Sender::default() };
        let action = authorize(&[("FREED", count)]);
        server.run(Command::Numbered { instance, number, digest: [9; 32], action, sender });
        server.state.instance(instance).unwrap().count(license)
    };
    assert_eq!(request(&mut server, 1), 1);
    assert_eq!(server.run(Command::FreeSeat { instance, license }), Outcome::Done);
    assert_eq!([1, 1, 0, 1].map(|count| request(&mut server, count)), [0, 0, 0, 1]);
    server.requests
}

/// A job's registration carries its first request. A repeat of it changes no seat.
fn first_request() -> Requests {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version: 10 });
    let Account { id: account, default_va, .. } = *server.state.accounts().next().unwrap();
    let policy = Policy { over_use: OverUse::Refuse, lease_seconds: 60, ..Policy::default() };
    let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
    server.run(complete(account, seq, vec![Entitlement { policy, ..entitlement("FIRST", vec![perpetual(2)]) }]));
    let token = [61; 32];
    server.run(Command::ForJobs { command: create_token(default_va, token, 30, 0, false).into() });
    let now = server.state.now();
    let certificate =
        IdCertificate { serial: [61; 16], key_hash: [61; 32], not_before: now, not_after: now.plus(300 * Millis::DAY) };
    let sender = Sender { user: "ann".into(), seats: Some(Vec::new()), ..Sender::default() };
    let action = authorize(&[("FIRST", 2)]);
    let request = Command::Numbered { instance: InstanceId(0), number: 1, digest: [9; 32], action, sender };
    let command =
        Command::WithFirstRequest { registration: register(token, 61, certificate).into(), request: request.into() };
    assert_matches!(server.run(command.clone()), Outcome::Authorized(granted) if granted.licenses[0].count == 2);
    assert_matches!(server.run(command), Outcome::Registered(Registered { repeated: true, .. }));
    server.requests
}

/// Two machines with one serial number.
fn cloned() -> Requests {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version: 10 });
    let Account { default_va, .. } = *server.state.accounts().next().unwrap();
    let token = [62; 32];
    server.run(create_token(default_va, token, 30, 0, false));
    let not_before = server.state.now();
    let not_after = not_before.plus(300 * Millis::DAY);
    for key in [62, 63] {
        let certificate = IdCertificate { serial: [key; 16], key_hash: [key; 32], not_before, not_after };
        server.run(register(token, 62, certificate));
    }
    let mut claims = server.state.alerts().filter(|alert| alert.key.kind == AlertKind::DeviceClaimed);
    assert!(claims.any(|alert| alert.action.starts_with("Is it a second machine from a VM template?")));
    server.requests
}

/// A key rotation adds the new cluster CA to the lineage.
fn lineage() -> Requests {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version: 10 });
    let previous = server.state.sealing().map_or([0; 8], |sealing| sealing.key);
    let key = [77; 8];
    let cluster_ca = ClusterCa { certificate: vec![2], bridges: vec![vec![3]], key: Sealed(key.into()) };
    let begin = Command::BeginResealing { key, previous, cluster_ca, server_key: None, node_keys: [].into() };
    assert_eq!(
        server.run(Command::WithCaLink { former: vec![1], link: vec![4], command: begin.into() }),
        Outcome::Done
    );
    assert_eq!(server.state.ca_lineage().len(), 2);
    server.requests
}
