//! The pinned requests of data version 11: those of version 10, then the upgrade.

use super::results::{Requests, pinned};
use super::version_6::Server;
use fixtures::rig::{authorize, complete, create_token, entitlement, perpetual, register};
use license::*;

pub fn requests() -> Vec<Requests> {
    let mut server = Server::after(pinned(10).swap_remove(0));
    server.run(Command::UseDataVersion { version: 11 });
    assert_eq!(server.state.data_version(), 11);
    let instance = server.state.instances(None).next().unwrap().id;
    for host in ["10.0.0.5", "10.0.0.12"] {
        server.run(Command::NoteUsedHosts { sightings: vec![(instance, Some(host.into()))] });
    }
    let account = server.state.accounts().find(|account| account.status == AccountStatus::Active).unwrap().id;
    server.run(Command::KeepAttestation { account, external_id: "cus_1".into(), document: "{}".into() });
    assert_eq!(server.state.attestation(account).unwrap().external_id, "cus_1");
    let member = Member {
        node_id: 90,
        name: "direct".into(),
        public_address: "10.0.0.90".into(),
        cluster_address: "10.0.0.90:7441".into(),
        witness: false,
        key_hash: [90; 32],
        joined: Millis(0),
        retired: None,
    };
    server.run(Command::PutMember { member });
    let mut settings = server.state.settings().clone();
    settings.named.insert(Settings::DIRECT.into(), "on".into());
    server.run(Command::SetSettings { settings });
    server.run(Command::Resume { node_id: 90, term: 900, cause: "start".into(), planned: true, gap_ms: 0 });
    server.run(Command::NoteInterruption { node_id: 90, term: 900, cause: "paused".into(), gap_ms: 2_000 });
    server.run(Command::NoteGap { term: 900, gap_ms: 2_100 });
    let values = AlertValues::DiskSpaceLow { node: Text::new("direct"), mebibytes: 64 };
    let alert = NewAlert::new("direct", Severity::Major, values);
    server.run(alert.command(&server.state));
    server.run(Command::ClearAlert { key: alert.key });
    let operation =
        EventValues::OperationRequested { administrator: Text::new("ann"), operation: Text::new("a drill") };
    server.run(operation.command(Severity::Informational, &server.state));
    let options = CommandOptions { root_hash: Some([7; 32]), ..CommandOptions::default() };
    let vendor = |vendor, root: &str| Command::SetVendor {
        vendor,
        name: "Awaited".into(),
        root: root.into(),
        url: String::new(),
        adopted: Vec::new(),
    };
    let Outcome::Created(id) = server.run(server.state.command_with(vendor(None, ""), options)) else { panic!() };
    server.run(vendor(Some(VendorId(id)), "root"));
    server.run(Command::EndCluster { node_id: 90 });
    vec![server.requests, machines(), upgrade(), turns(), renewal(10, [5, 3]), renewal(11, [8, 0])]
}

/// Two products of one machine share a license per device. One borrows it, and turns it back into a lease.
fn machines() -> Requests {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version: 11 });
    let Account { id: account, default_va, .. } = *server.state.accounts().next().unwrap();
    let policy = Policy { counted_by: CountedBy::Device, lease_seconds: 60, borrow_days: Some(9), ..Policy::default() };
    let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
    server.run(complete(account, seq, vec![Entitlement { policy, ..entitlement("DESK", vec![perpetual(1)]) }]));
    let token = [63; 32];
    server.run(create_token(default_va, token, 30, 0, false));
    for key in [64, 65] {
        let not_before = server.state.now();
        let not_after = not_before.plus(300 * Millis::DAY);
        let certificate = IdCertificate { serial: [key; 16], key_hash: [key; 32], not_before, not_after };
        let Outcome::Registered(Registered { instance, .. }) = server.run(register(token, key.into(), certificate))
        else {
            panic!()
        };
        let request = |number, borrow_days| {
            let sender = Sender { seats: Some(Vec::new()), borrow_days, ..Sender::default() };
            Command::Numbered { instance, number, digest: [9; 32], action: authorize(&[("DESK", 1)]), sender }
        };
        let options = CommandOptions { machine: Some("lab".into()), ..CommandOptions::default() };
        server.run(server.state.command_with(request(1, Some(3)), options));
        let options = CommandOptions { ends_borrowing: true, ..CommandOptions::default() };
        server.run(server.state.command_with(request(2, None), options));
    }
    let license = server.state.license_by_tag(account, "DESK").unwrap().id;
    assert!(server.state.record(&RecordKey::HistoryStart).is_some(), "seats were used before the upgrade");
    assert_eq!(server.state.pool(default_va, license).unwrap().in_use, 1);
    let traces = server.state.user_traces("host-64").unwrap();
    let options = CommandOptions { erased_hosts: vec!["host-65".into()], ..CommandOptions::default() };
    let records = [traces.records, server.state.user_traces("host-65").unwrap().records].concat();
    server.run(
        server.state.command_with(Command::EraseUser { user: "host-64".into(), records, is_continued: false }, options),
    );
    server.requests
}

/// Pat has one job in the queue when the upgrade finishes, and adds three. Kim's job passes two of them.
fn turns() -> Requests {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version: 10 });
    let Account { id: account, default_va, .. } = *server.state.accounts().next().unwrap();
    let policy = Policy { over_use: OverUse::Refuse, lease_seconds: 60, ..Policy::default() };
    let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
    server.run(complete(account, seq, vec![Entitlement { policy, ..entitlement("FARM", vec![perpetual(1)]) }]));
    let token = [170; 32];
    server.run(create_token(default_va, token, 30, 0, false));
    let request = |instance, number, user: &str, count| {
        let sender = Sender { user: user.into(), waits: true, seats: Some(Vec::new()), ..Sender::default() };
        Command::Numbered { instance, number, digest: [9; 32], action: authorize(&[("FARM", count)]), sender }
    };
    let mut jobs = Vec::new();
    for (key, user) in (171..).zip(["pat", "pat", "pat", "pat", "pat", "kim"]) {
        if jobs.len() == 2 {
            server.run(Command::UseDataVersion { version: 11 });
        }
        let not_before = server.state.now();
        let not_after = not_before.plus(300 * Millis::DAY);
        let certificate = IdCertificate { serial: [key; 16], key_hash: [key; 32], not_before, not_after };
        let Outcome::Registered(job) = server.run(register(token, key.into(), certificate)) else { panic!() };
        server.run(request(job.instance, 1, user, 1));
        jobs.push(job.instance);
    }
    assert_eq!(server.state.queue_position(jobs[5]), Some(3));
    for n in 0..2 {
        server.run(request(jobs[n], 3, "pat", 0));
        server.run(request(jobs[n + 1], 2, "pat", 1));
    }
    let license = server.state.license_by_tag(account, "FARM").unwrap().id;
    assert!(server.state.finished_holds(default_va, license).all(|hold| !hold.name.is_empty()));
    server.run_at(server.state.now().plus(Millis::HOUR), request(jobs[2], 3, "pat", 0));
    server.run_at(server.state.now().plus(2 * Millis::DAY), Command::PassTime);
    let needs = server.state.new_needs(default_va, license);
    assert_eq!(Command::NoteNeeds { needs: needs.clone() }.data_version(), 11);
    server.run(Command::NoteNeeds { needs });
    server.requests
}

/// Pro replaces Basic, which is no reason for an alert.
fn upgrade() -> Requests {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version: 11 });
    let account = server.state.accounts().next().unwrap().id;
    let expired = |server: &Server| server.state.alerts().filter(|a| a.key.kind == AlertKind::LicensesExpired).count();
    let now = server.state.now();
    let basic = Term { start: Millis(now.0 - Millis::DAY), end: Some(now), series: 7, ..perpetual(5) };
    let mut end = TermEnd { series: 7, end: now, grace_until: Some(now), is_suspended: false, is_replaced: false };
    let mut alerts = Vec::new();
    for is_replaced in [false, true] {
        end.is_replaced = is_replaced;
        let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
        let licenses = vec![entitlement("BASIC", vec![basic.clone()]), entitlement("PRO", vec![perpetual(5)])];
        let ends = [("BASIC".into(), vec![end])].into();
        server.run(Command::WithTermEnds { ends, command: Box::new(complete(account, seq, licenses)) });
        alerts.push(expired(&server));
    }
    assert_eq!(alerts[0], alerts[1] + 1);
    server.requests
}

/// Lab gets a term and gives its renewal back. `shares` is what Default and Lab have after an increase by three.
fn renewal(version: u64, shares: [u64; 2]) -> Requests {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version });
    let Account { id: account, default_va, .. } = *server.state.accounts().next().unwrap();
    let now = server.state.now();
    let day = |n: u64| now.plus(n * Millis::DAY);
    let term = |quantity, from, to| Term { start: day(from), end: Some(day(to)), series: 7, ..perpetual(quantity) };
    let terms = [term(5, 0, 30), term(5, 30, 60), term(3, 40, 60)];
    let sell = |server: &mut Server, terms: &[Term]| {
        let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
        server.run(complete(account, seq, vec![entitlement("YEARLY", terms.to_vec())]));
    };
    sell(&mut server, &terms[..2]);
    let Outcome::Created(lab) = server.run(Command::CreateVirtualAccount { account, name: "Renewals".into() }) else {
        panic!()
    };
    let lab = VirtualAccountId(lab);
    let license = server.state.license_by_tag(account, "YEARLY").unwrap().id;
    assert_eq!(server.run(Command::transfer(license, [default_va, lab], 5, None)), Outcome::Done);
    assert_eq!(server.run(Command::transfer(license, [lab, default_va], 5, Some(day(30)))), Outcome::Done);
    sell(&mut server, &terms);
    assert_eq!([default_va, lab].map(|va| server.state.pool(va, license).unwrap().purchased_at(day(40))), shares);
    server.requests
}
