//! The pinned requests of data version 12. While the version is open, add a request for each new effect here.

mod counting;

use super::results::Requests;
use fixtures::rig::{Rig, authorize, complete, create_token, entitlement, perpetual, register, sealed, with_term_ends};
use fixtures::workloads::JobPool;
use license::*;

struct Server {
    state: State,
    requests: Requests,
}

impl Server {
    /// A server of the last release with an account, after an upgrade to `version`.
    fn upgraded_to(version: u64) -> Self {
        let mut rig = Rig::of_version(OLDEST_DATA_VERSION);
        rig.active_account("Site", Vec::new());
        let requests = rig.past.into_iter().map(|(at, request)| (Millis(at), request)).collect();
        let mut server = Self { state: rig.state, requests };
        server.run(disk_alert("old"));
        server.run(Command::UseDataVersion { version });
        assert_eq!(server.state.data_version(), version);
        server
    }

    fn run(&mut self, command: Command) -> Outcome {
        self.run_at(self.state.now().plus(20_000), command)
    }

    fn run_at(&mut self, at: Millis, command: Command) -> Outcome {
        let request = Request { id: None, actor: "ann".into(), command: self.state.for_log(command).unwrap() };
        let outcome = self.state.apply(Stamp::at(at), &request, &mut Changes::new());
        assert_eq!(self.state.check(), [""; 0]);
        self.requests.push((at, request));
        outcome
    }
}

fn disk_alert(node: &str) -> Command {
    NewAlert::new(node, Severity::Major, AlertValues::DiskSpaceLow { node: Text::new(node), mebibytes: 64 }).command()
}

pub fn requests() -> Vec<Requests> {
    let mut server = defaults(12);
    channel_progress(&mut server);
    addresses(&mut server);
    named_users(&mut server);
    recovery_codes(&mut server);
    wrong_time(&mut server);
    vec![server.requests, defaults(11).requests, upgrade_with_a_product(), counting::requests(), reduction()]
}

/// A product goes on after a transfer of its licenses, until a reduction ends half of them. The renewal follows the rest.
fn reduction() -> Requests {
    let mut server = defaults(12);
    let Instance { id: instance, va, .. } = *server.state.instances(None).next().unwrap();
    let account = server.state.virtual_account(va).unwrap().account;
    let start = server.state.now();
    let day = |n: u64| start.plus(n * Millis::DAY);
    let term = |from, to| Term { start: day(from), end: Some(day(to)), series: 1, ..perpetual(2) };
    let sell = |server: &mut Server, raise: Term, ends: Vec<TermEnd>| {
        let policy = Policy { over_use: OverUse::Refuse, grace_days: Some(20), ..Policy::default() };
        let sold = Entitlement { policy, ..entitlement("MOVED", vec![term(0, 30), raise, term(30, 60)]) };
        let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
        server.run(with_term_ends([("MOVED".into(), ends)].into(), complete(account, seq, vec![sold])));
    };
    let request = |number| {
        let action = authorize(&[("MOVED", 4)]);
        Command::Numbered { instance, number, digest: [9; 32], action, sender: Sender::default() }
    };
    sell(&mut server, term(1, 30), Vec::new());
    server.run_at(day(1), request(5));
    let Outcome::Created(lab) = server.run(Command::CreateVirtualAccount { account, name: "Lab".into() }) else {
        panic!()
    };
    let license = server.state.license_by_tag(account, "MOVED").unwrap().id;
    server.run(Command::transfer(license, [va, VirtualAccountId(lab)], 2, Some(day(30))));
    server.run(Command::transfer(license, [va, VirtualAccountId(lab)], 2, Some(day(1))));
    let end = TermEnd { series: 1, end: day(5), grace_until: Some(day(5)), is_suspended: false, is_replaced: false };
    sell(&mut server, term(1, 5), vec![end]);
    let Outcome::Authorized(authorization) = server.run(request(6)) else { panic!() };
    assert_eq!(authorization.licenses[0].valid_until, Some(day(5)));
    assert_eq!(server.state.pool(va, license).unwrap().purchased_at(day(30)), 2);
    server.requests
}

/// The chargeback must take in a product from before the upgrade.
fn upgrade_with_a_product() -> Requests {
    let mut server = defaults(11);
    server.run(Command::UseDataVersion { version: 12 });
    assert!(server.state.instance_count() > 0);
    server.requests
}

fn addresses(server: &mut Server) {
    let instance = server.state.instances(None).next().unwrap();
    let Instance { id, token, .. } = *instance;
    let origin = JobOrigin { token, host: "build-7".into(), user: "ann".into() };
    let jobs = AddressNote::Jobs(JobHosts { origin, hosts: vec!["192.0.2.1".into()], seen: Millis(0) });
    let [job, other_job] = [1, 2].map(|number| InstanceId(1_000_000 + number));
    let notes = vec![(id, Some(AddressNote::BorrowsOnline)), (job, Some(jobs.clone())), (other_job, Some(jobs))];
    server.run(Command::NoteAddresses { notes });
    server.run(Command::DismissStranded { instances: vec![id, job] });
    assert_eq!(Vec::from_iter(server.state.job_hosts().map(|(id, _)| id)), [other_job]);
    let member = Member {
        node_id: 1,
        name: "primary".into(),
        public_address: "10.0.0.5".into(),
        cluster_address: "10.0.0.5:7441".into(),
        witness: false,
        key_hash: [1; 32],
        joined: Millis(0),
        retired: None,
    };
    server.run(Command::PutMember { member });
    server.run(Command::Advertise { node_id: 1, address: Some("203.0.113.5:9443".into()) });
    assert!(server.state.advertised(1).is_some());
}

/// Ann keeps the only license from Bob. Her name is erased, and freed after its holding time.
fn named_users(server: &mut Server) {
    let Instance { id: instance, va, .. } = *server.state.instances(None).next().unwrap();
    let account = server.state.virtual_account(va).unwrap().account;
    let policy = Policy { over_use: OverUse::Refuse, counted_by: CountedBy::User, hold_days: 1, ..Policy::default() };
    let sold = vec![Entitlement { policy, ..entitlement("NAMED", vec![perpetual(1)]) }];
    let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
    server.run(complete(account, seq, sold));
    for (number, user) in [(5, "ann"), (6, "bob")] {
        let sender = Sender { user: user.into(), ..Sender::default() };
        server.run(Command::Numbered { instance, number, digest: [9; 32], action: authorize(&[("NAMED", 1)]), sender });
    }
    let license = server.state.license_by_tag(account, "NAMED").unwrap().id;
    let name = server.state.named_user_called(va, license, "ann").unwrap().id;
    server.run(Command::SetContact { account, contact: "Ann".into() });
    let UserTraces { records, hosts, .. } = server.state.user_traces("ann").unwrap();
    server.run(Command::EraseUser { user: "ann".into(), records, is_continued: false, hosts });
    assert_ne!(server.run(Command::FreeName { va, name }), Outcome::Done);
    let later = server.state.now().plus(Millis::DAY);
    assert_eq!(server.run_at(later, Command::FreeName { va, name }), Outcome::Done);
}

/// The administrator gets two recovery codes, and uses one of them twice.
fn recovery_codes(server: &mut Server) {
    let name = || "admin".to_owned();
    server.run(Command::EnrolTotp { name: name(), seed: sealed(1) });
    let id = server.state.user("admin").unwrap().totp.as_ref().unwrap().id;
    server.run(Command::UseTotp { name: name(), id, step: 1 });
    server.run(Command::SetRecoveryCodes { name: name(), hashes: vec![[1; 32], [2; 32]] });
    assert_eq!(server.run(Command::UseRecoveryCode { name: name(), hash: [1; 32] }), Outcome::Done);
    assert_ne!(server.run(Command::UseRecoveryCode { name: name(), hash: [1; 32] }), Outcome::Done);
}

/// A clock is behind, and is then set far ahead. An administrator takes the skipped time back, and then central does.
fn wrong_time(server: &mut Server) {
    let time = server.state.now();
    let ahead = time.plus(300 * Millis::DAY);
    for correction in [Command::AcceptClock { time }, Command::ConfirmTime { time, requested: ahead }] {
        server.run_at(Millis(0), Command::PassTime);
        server.run_at(ahead, Command::PassTime);
        server.run_at(time, correction);
        assert_eq!(server.state.now(), time);
    }
}

/// What version 12 decides differently for a customer who has set no option.
fn defaults(version: u64) -> Server {
    let is_new = version == 12;
    let mut server = Server::upgraded_to(version);
    let account = server.state.accounts().next().unwrap();
    assert_eq!(account.sync.scheduled_since, Millis(0), "nobody has chosen a schedule");
    assert_eq!(matches!(account.sync.schedule, Schedule::Daily { .. }), is_new);
    let Account { id: account, default_va: va, .. } = *account;

    let start = server.state.now();
    let day = |n: u64| start.plus(n * Millis::DAY);
    let sold = |tag, grace_days, end| Entitlement {
        policy: Policy { grace_days, ..Policy::default() },
        ..entitlement(tag, vec![Term { start, end, ..perpetual(1) }])
    };
    let mut maintained = sold("MAINTAINED", None, None);
    maintained.policy.maintenance_until = Some(day(100).day());
    let sold = vec![
        sold("ENDED", None, Some(day(1))),
        sold("GRACE", Some(100), Some(day(1))),
        sold("RULED", None, None),
        maintained,
        JobPool::seats("SEAT", 1),
    ];
    let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
    server.run(complete(account, seq, sold));
    let license = server.state.license_by_tag(account, "RULED").unwrap().id;
    let target = RuleTarget::User("eve".into());
    server.run(Command::SetAllocationRule { va, license, kind: RuleKind::Deny, target, count: Some(0) });

    // The grace period of ENDED is over, and that of GRACE has six days left.
    server.run_at(day(95), Command::PassTime);
    assert_eq!(server.state.alerts().any(|alert| alert.key.kind == AlertKind::LicensesExpiring), is_new);
    let token = [120; 32];
    server.run(create_token(va, token, 30, 0, false));
    let not_before = server.state.now();
    let not_after = not_before.plus(300 * Millis::DAY);
    let certificate = IdCertificate { serial: [121; 16], key_hash: [121; 32], not_before, not_after };
    let Outcome::Registered(Registered { instance, .. }) = server.run(register(token, 121, certificate)) else {
        panic!()
    };
    let action = authorize(&[("ENDED", 50), ("GRACE", 50), ("RULED", 1)]);
    let request = Command::Numbered { instance, number: 1, digest: [9; 32], action, sender: Sender::default() };
    let Outcome::Authorized(response) = server.run(request) else { panic!() };
    let granted = |tag| response.licenses.iter().find(|license| license.tag == tag);
    assert_eq!([granted("ENDED").is_none(), granted("RULED").is_none()], [is_new; 2]);
    assert_eq!(granted("GRACE").unwrap().valid_until == Some(day(101)), is_new);
    versions(&mut server, instance, is_new);
    server
}

/// A product changes its version while it holds a seat and a license without a lease, and then returns the seat.
fn versions(server: &mut Server, instance: InstanceId, is_new: bool) {
    for (number, version, seats) in [(2, "2025", 1), (3, "2026", 1), (4, "2026", 0)] {
        let action = authorize(&[("GRACE", 50), ("SEAT", seats)]);
        let sender = Sender { software_version: version.into(), seats: Some(Vec::new()), ..Sender::default() };
        server.run(Command::Numbered { instance, number, digest: [9; 32], action, sender });
    }
    let state = &server.state;
    let holds = state.logged_pools().flat_map(|(va, license)| state.finished_holds(va, license));
    let expected: &[&str] = if is_new { &["2025", "2026"] } else { &[""] };
    assert_eq!(Vec::from_iter(holds.map(|hold| hold.version.as_str())), expected);
    assert_eq!(state.seat_use(0).any(|sum| !sum.by_product.is_empty()), is_new);
    assert_eq!(state.charges(0..=state.today()).next().is_some(), is_new);
}

/// A channel gets its second notice before the first one, and has an incident.
fn channel_progress(server: &mut Server) {
    let [from, to, user, report, report_every] = Default::default();
    let receiver = Receiver {
        name: "duty".into(),
        url: "pagerduty://events.example".into(),
        from,
        to,
        user,
        secret: None,
        severity: Severity::Major,
        kinds: vec![AlertKind::DiskSpace],
        report,
        report_every,
        delivered: 0,
        reported: Millis(0),
        progress: ChannelProgress::default(),
    };
    server.run(Command::SetReceiver { receiver });
    for node in ["a", "b"] {
        server.run(disk_alert(node));
    }
    let delivered = server.state.receiver("duty").unwrap().delivered;
    let progress = ChannelProgress { ahead: [delivered + 2].into(), incidents: Some([7].into()) };
    let delivery = DeliveryAttempt { receiver: "duty".into(), ..DeliveryAttempt::default() };
    server.run(Command::NoteDelivery { delivery, sent: Sent::Notice(delivered), progress: Some(progress.into()) });
}
