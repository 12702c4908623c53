//! What commands do, and the texts that they leave, are the same in all programs that support a data version. Otherwise the
//! nodes of a cluster with two versions would differ.

use super::golden::golden_of_version;
use fixtures::rig::{Rig, authorize, catalog, complete, create_token, entitlement, lively, perpetual, register};
use fixtures::steps::steps;
use license::*;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use std::fmt::Write;
use store::{codec, state_digest};

/// The requests of one server, with their times.
pub type Requests = Vec<(Millis, Request)>;

/// Random commands for some servers.
fn random() -> Vec<Requests> {
    let mut runner = TestRunner::new_with_rng(Config::default(), TestRng::from_seed(RngAlgorithm::ChaCha, &[9; 32]));
    let steps = (0..12).map(|_| steps(160).new_tree(&mut runner).unwrap().current());
    let requests = steps.map(|steps| {
        let mut rig = lively();
        steps.iter().for_each(|step| rig.step(step).unwrap());
        rig.past.into_iter().map(|(at, request)| (Millis(at), request)).collect()
    });
    requests.collect()
}

/// A server with what is new in version 3, before and after it has this version.
fn version_3() -> Vec<Requests> {
    let mut requests: Requests = lively().past.into_iter().map(|(at, request)| (Millis(at), request)).collect();
    let at = requests.last().unwrap().0;
    for version in [2, 3] {
        let (kind, message) = (CLUSTER_OPERATION.into(), "ann asked for a drill.".into());
        let commands = [
            Command::UseDataVersion { version },
            Command::NoteEvent { event: NewEvent { severity: Severity::Informational, account: None, kind, message } },
            Command::Resume { node_id: 1, term: version, cause: "test".into(), planned: true, gap_ms: 7 },
            Command::NoteGap { term: version, gap_ms: 31 },
            Command::NoteGap { term: 9, gap_ms: 31 },
        ];
        let known = commands.into_iter().filter(|command| command.data_version() <= version);
        requests.extend(known.map(|command| (at, Request { id: None, actor: "ann".into(), command })));
    }
    vec![requests]
}

/// The servers of version 2, which get version 4 on their way, with terms that end, renewals, proofs and jobs.
fn version_4() -> Vec<Requests> {
    let mut servers = pinned(2);
    for requests in &mut servers {
        let third = requests.len() / 3;
        let (first, command) = (requests[third].0, Command::UseDataVersion { version: 4 });
        requests.insert(third, (first, Request { id: None, actor: String::new(), command }));
        for (n, (at, Request { command, .. })) in (0..).zip(&mut requests[third..]) {
            let week = |weeks: u64| first.plus(((at.0 - first.0) / (7 * Millis::DAY) + weeks) * 7 * Millis::DAY);
            match command {
                Command::CompleteSync { entitlements, .. } => {
                    for (series, license) in (1..).zip(entitlements.iter_mut()) {
                        let term = |k| Term {
                            quantity: 5 - 3 * k,
                            start: week(k),
                            end: Some(week(k + 1)),
                            billing: Billing::Prepaid,
                            series,
                        };
                        license.terms = (0..=n % 2).map(term).collect();
                        license.policy.grace_days = [None, Some(0), Some(2)][(n + series) as usize % 3];
                        license.policy.versions = "1..2".parse().ok().filter(|_| n % 3 == 0);
                        license.policy.maintenance_until = (n % 5 == 0).then(|| "2026-06-30".into());
                    }
                    let licenses = entitlements.iter().map(|license| (license.tag.clone(), "a.b.c".into())).collect();
                    let proofs = Proofs { chain: vec!["AQ==".into(); 2], licenses };
                    *command = Command::WithProofs { proofs, command: Box::new(command.clone()) };
                }
                Command::Numbered { sender, .. } => {
                    (sender.software_version, sender.release_date) =
                        (format!("{}.0", n % 3 + 1), format!("2026-0{}-01", n % 7 + 1));
                }
                &mut Command::TransferLicense { license, from, to, quantity } if n % 2 == 0 => {
                    *command = Command::TransferTerms { license, from, to, quantity, start: week(1) };
                }
                _ => {}
            }
        }
    }
    // More events and audit entries than their rings have; the first ones outlive the retention.
    let (kind, message) = (CLUSTER_OPERATION.into(), "x".into());
    let event = NewEvent { severity: Severity::Informational, account: None, kind, message };
    let note = Request { id: None, actor: "ann".into(), command: Command::NoteEvent { event } };
    let mut busy = servers[0].clone();
    let later = busy.last().unwrap().0.plus(1_200 * Millis::DAY);
    busy.extend(std::iter::repeat_n((later, note), MAX_EVENTS as usize + 10));
    servers.push(busy);
    servers.push(jobs());
    servers
}

/// A server whose jobs wait for three seats, end, and die.
fn jobs() -> Requests {
    let rig = lively();
    let Account { id: account, default_va: va, .. } = *rig.state.accounts().next().unwrap();
    let mut requests: Requests = rig.past.into_iter().map(|(at, request)| (Millis(at), request)).collect();
    let (mut state, mut at) = (rig.state, Millis(rig.now));
    let mut run = |command| {
        let request = Request { id: None, actor: "ann".into(), command };
        at = at.plus(Millis::HOUR);
        requests.push((at, request.clone()));
        state.apply(Stamp::at(at), &request, &mut Changes::new())
    };
    run(Command::UseDataVersion { version: 4 });
    let (Outcome::SyncBegun { seq }, mut sold) = (run(Command::BeginSync { account }), catalog(3)) else { panic!() };
    sold.push(Entitlement {
        tag: "SEAT".into(),
        policy: Policy { over_use: OverUse::Refuse, lease_seconds: 60, ..Policy::default() },
        ..sold[0].clone()
    });
    run(complete(account, seq, sold));
    run(Command::ForJobs { command: create_token(va, [77; 32], 30, 5, false).into() });
    for number in 1..100_u64 {
        let certificate = IdCertificate { key_hash: [(number % 7) as u8; 32], ..Rig::new().certificate(0) };
        let Outcome::Registered(Registered { instance, .. }) = run(register([77; 32], 0, certificate)) else {
            continue;
        };
        let tag = if number % 11 == 0 { "BASE" } else { "SEAT" };
        let action = if number % 9 == 0 { InstanceAction::Deregister } else { authorize(&[(tag, instance.0 % 2 + 1)]) };
        let sender = Sender { waits: number % 5 > 0, seats: Some(vec![]), user: "ann".into(), ..Sender::default() };
        run(Command::Numbered { instance, number, digest: [0; 32], action, sender });
        run(Command::EndLeases { term: 0, silent: vec![Silent { instance, number, for_ms: number % 8 * 10_000 }] });
    }
    assert!(state.seat_use(0).any(|sum| sum.waits > sum.given_up));
    requests
}

/// The server of [`jobs`], which gets version 5. Then products wait for two licenses, add to them, and borrow.
fn version_5() -> Vec<Requests> {
    let mut requests = pinned(4).pop().unwrap();
    let mut state = State::default();
    requests.iter().for_each(|(at, request)| _ = state.apply(Stamp::at(*at), request, &mut Changes::new()));
    let Account { id: account, default_va: va, .. } = *state.accounts().next().unwrap();
    let license = state.license_by_tag(account, "SEAT").unwrap().id;
    let jobs = Vec::from_iter(state.leases().map(|(id, _)| (id, state.instance(id).unwrap().number())));
    let mut at = state.now();
    let mut issuer = Rig::new();
    issuer.now = at.0;
    let mut outcomes = String::new();
    let mut run = |command| {
        let request = Request { id: None, actor: "ann".into(), command };
        at = at.plus(1_000);
        requests.push((at, request.clone()));
        let outcome = state.apply(Stamp::at(at), &request, &mut Changes::new());
        write!(outcomes, "{outcome:?}").unwrap();
        outcome
    };
    let Outcome::SyncBegun { seq } = run(Command::BeginSync { account }) else { panic!() };
    let sold = [("SEAT", OverUse::Refuse), ("SOFT", OverUse::Allow)].map(|(tag, over_use)| Entitlement {
        policy: Policy { over_use, lease_seconds: 60, borrow_days: Some(1), ..Policy::default() },
        ..entitlement(tag, vec![perpetual(4)])
    });
    run(complete(account, seq, sold.into()));
    run(Command::SetSeatRule { va, license, rule: SeatRule::Cap, name: "user0".into(), count: Some(2) });
    run(create_token(va, [78; 32], 30, 0, false));
    let products = [900, 901, 902, 903, 904, 905].map(|device| {
        let certificate = IdCertificate { serial: u128::from(device).to_le_bytes(), ..issuer.certificate(device) };
        match run(register([78; 32], device, certificate)) {
            Outcome::Registered(registered) => registered.instance,
            other => panic!("{other:?}"),
        }
    });
    run(Command::UseDataVersion { version: 5 });
    let silent = jobs.into_iter().map(|(instance, number)| Silent { instance, number, for_ms: Millis::DAY }).collect();
    run(Command::EndLeases { term: 0, silent });
    // Two holders wait for each other. Then the second one borrows what the first one needs.
    for (number, (device, seats, soft)) in (1..).zip([(1, 0, 4), (2, 1, 0), (1, 4, 4), (2, 1, 1), (2, 1, 0)]) {
        let action = authorize(&[("SEAT", seats), ("SOFT", soft)]);
        let sender =
            Sender { waits: true, borrow_days: (number == 5).then_some(1), seats: Some(vec![]), ..Sender::default() };
        run(Command::Numbered { instance: products[device], number, digest: [0; 32], action, sender });
    }
    for number in 6..=600_u64 {
        let dice = pki::sha256(&number.to_le_bytes()).map(u64::from);
        let device = if number == 600 { 5 } else { dice[0] % 5 };
        let instance = products[device as usize];
        // The last request leaves a separate wait in the state.
        let dice = if number == 600 { [15; 32] } else { dice };
        let count = |die: u64| [0, 0, 1, 1, 1, 2, 5, 4][die as usize % 8];
        let usage = vec![("SEAT".into(), count(dice[1])), ("SOFT".into(), count(dice[2]))];
        let action = match dice[3] % 3 {
            0 => InstanceAction::AuthorizeSeparately { usage },
            _ => InstanceAction::Authorize { usage },
        };
        let sender = Sender {
            waits: dice[4] % 4 > 0,
            borrow_days: (dice[4] % 12 == 0).then_some(1),
            seats: Some(vec![]),
            user: format!("user{}", device % 4),
            ..Sender::default()
        };
        run(Command::Numbered { instance, number, digest: [0; 32], action, sender });
        if dice[5] % 16 == 0 {
            run(Command::CancelWait { instance });
        }
    }
    run(Command::RemoveInstance { instance: products[0] });
    for denial in ["Deadlock", "NeverEnough", "NeededByWaiter", "Overage", "WaitCancelled"] {
        assert!(outcomes.contains(denial), "{denial}");
    }
    assert!(state.waiters().any(|waiter| state.waits_separately(waiter.instance)));
    vec![requests]
}

/// The digest of the state after each server's requests, with the outcomes.
fn results(servers: &[Requests]) -> String {
    let mut results = String::new();
    for requests in servers {
        let mut state = State::default();
        let outcomes: Vec<Outcome> =
            requests.iter().map(|(at, request)| state.apply(Stamp::at(*at), request, &mut Changes::new())).collect();
        let outcomes = pki::sha256(&codec::encode(&outcomes).unwrap());
        writeln!(results, "{} {}", hex::encode(state_digest(&state).unwrap()), hex::encode(outcomes)).unwrap();
    }
    results
}

/// The pinned requests of a data version.
pub fn pinned(version: u64) -> Vec<Requests> {
    let make = match version {
        1 => random,
        2 => super::version_2::random,
        3 => version_3,
        4 => version_4,
        5 => version_5,
        6 => super::version_6::requests,
        7 => super::version_7::requests,
        8 => super::version_8::requests,
        9 => super::version_9::requests,
        10 => super::version_10::requests,
        11 => super::version_11::requests,
        12 => super::version_12::requests,
        _ => panic!("data format version {version} needs its own requests"),
    };
    codec::decode(&golden_of_version("commands", version, "bin", || codec::encode(&make()).unwrap())).unwrap()
}

#[test]
fn commands_have_the_same_results_in_all_programs_with_their_data_version() {
    for version in 1..=DATA_VERSION {
        let mut servers = pinned(version);
        let expected = golden_of_version("results", version, "txt", || results(&servers).into_bytes());
        assert!(
            results(&servers).as_bytes() == expected,
            "the effect of a command has changed, or a text that it leaves in the state. Keep the old one where \
             State::data_version is {version}. If that version is open, docs/extending.md says how to regenerate its files"
        );
        // One other letter in the state is enough.
        servers[0].iter_mut().for_each(|(_, request)| request.actor.push('s'));
        assert!(results(&servers).as_bytes() != expected);
    }
}

#[test]
fn an_older_version_does_not_see_tables_that_are_empty() {
    assert_eq!(
        State::default().records().count(),
        4,
        "a new table is `maybe`, `map` or `ring` (license/state/tables.rs)"
    );
}
