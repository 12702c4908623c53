//! The pinned requests of data version 10 about restores and opt-outs.

use super::results::Requests;
use super::version_6::Server;
use fixtures::rig::{Rig, authorize, complete, entitlement, perpetual, register};
use license::*;

pub fn requests() -> Vec<Requests> {
    vec![readmitted(10).0, opted_out(10).0, resent(10).0]
}

/// A server with one account and one token.
struct Site {
    server: Server,
    account: AccountId,
    va: VirtualAccountId,
    token: Digest32,
    certificate: IdCertificate,
}

fn licenses() -> Vec<Entitlement> {
    vec![entitlement("BASE", vec![perpetual(5)])]
}

impl Site {
    fn new(version: u64) -> Self {
        let mut rig = Rig::initialized();
        let account = rig.active_account("one", licenses());
        let va = rig.state.account(account).unwrap().default_va;
        let token = rig.token(va, 0, false);
        let certificate = rig.certificate(1);
        let mut server = Server::after(rig.past.into_iter().map(|(at, request)| (Millis(at), request)).collect());
        server.run(Command::UseDataVersion { version });
        Self { server, account, va, token, certificate }
    }

    /// As a node does, it sends the plain command until all nodes know the wrapper.
    fn run_wrapped(&mut self, command: Command, wrap: impl FnOnce(Box<Command>) -> Command) -> Outcome {
        let wrapped = wrap(Box::new(command.clone()));
        let is_known = self.server.state.knows(&wrapped).is_ok();
        self.server.run(if is_known { wrapped } else { command })
    }

    /// Requests a license as the user eve.
    fn request(&mut self, instance: InstanceId, number: u64, host: &str) {
        let action = authorize(&[("BASE", 1)]);
        let sender = Sender { user: "eve".into(), ..Sender::default() };
        let command = Command::Numbered { instance, number, digest: Rig::digest(number), action, sender };
        self.server.run(Command::WithHost { host: host.into(), command: Box::new(command) });
    }

    /// The names of an instance's groups.
    fn groups(&self, instance: InstanceId) -> Vec<String> {
        let state = &self.server.state;
        let ids = state.instance(instance).unwrap().holder.iter().flat_map(|holder| &holder.groups);
        ids.map(|id| state.allocation_group(*id).unwrap().name.clone()).collect()
    }

    /// Reports one record, and drops the earlier ones.
    fn report(&mut self, sequence: u64) {
        let now = self.server.state.now();
        let record = UsageRecord { sequence, tag: "BASE".into(), amount: 1, from: now, to: now };
        let report =
            Report { udi: Udi::new("METER", "1"), records: vec![record], va: Some(self.va), ..Report::default() };
        assert_eq!(self.server.run(Command::Report(Box::new(report))), Outcome::Done);
    }

    /// Returns the sequence numbers of the kept records that were sent again.
    fn synchronize(&mut self, lost_after: Option<u64>) -> Vec<u64> {
        let account = self.account;
        let Outcome::SyncBegun { seq } = self.server.run(Command::BeginSync { account }) else { panic!() };
        let state = &self.server.state;
        let resent: Vec<_> = state.resent_usage(account).flat_map(|kept| &kept.records).map(|r| r.sequence).collect();
        let mut command = complete(account, seq, licenses());
        if let Command::CompleteSync { receipts, .. } = &mut command {
            receipts.totals = vec![seq; state.reporters(account).flat_map(Reporter::sent).count() + resent.len()];
        }
        let outcome = match lost_after {
            Some(after) => self.run_wrapped(command, |command| Command::WithLostSyncs { after, command }),
            None => self.server.run(command),
        };
        assert_eq!(outcome, Outcome::Done);
        resent
    }
}

/// A product returns whose token and group are both lost. Also returns its user and its groups.
fn readmitted(version: u64) -> (Requests, (String, Vec<String>)) {
    let mut site = Site::new(version);
    let last_id = site.server.state.meta().last_id;
    assert_eq!(site.server.run(Command::SkipIds { ids: 100 }), Outcome::Done);
    let binding = TokenBinding {
        user: "ann".into(),
        group: Some(GroupId(last_id + 1)),
        group_name: Some((site.va, "design".into())),
    };
    let command = Command::Readmit {
        former: InstanceId(last_id + 3),
        account: site.account,
        udi: Udi::new("PI-SOFTWARE", "SN1"),
        host_name: None,
        product_type: "PI".into(),
        software_version: "3.10".into(),
        certificate: site.certificate.clone(),
        devices: Vec::new(),
    };
    let outcome = site.run_wrapped(command, |command| Command::WithBinding { binding, command });
    let Outcome::Registered(Registered { instance, .. }) = outcome else { panic!("{outcome:?}") };
    site.request(instance, 1, "lab-7");
    let user = site.server.state.instance(instance).unwrap().holder.as_ref().unwrap().user.clone();
    let groups = site.groups(instance);
    (site.server.requests, (user, groups))
}

#[test]
fn a_readmitted_product_keeps_its_user_and_group_from_version_10() {
    assert_eq!(readmitted(9).1, ("eve".to_owned(), vec![]));
    assert_eq!(readmitted(10).1, ("ann".to_owned(), vec!["design".to_owned()]));
}

/// A product moves to another host, and then opts out. Also returns its record.
fn opted_out(version: u64) -> (Requests, Instance) {
    let mut site = Site::new(version);
    let add = vec![(MemberKind::Host, "lab-*".to_owned())];
    site.server.run(Command::ChangeGroup { va: site.va, name: "lab".into(), add, remove: Vec::new(), replace: false });
    let outcome = site.server.run(register(site.token, 2, site.certificate.clone()));
    let Outcome::Registered(Registered { instance, .. }) = outcome else { panic!("{outcome:?}") };
    site.request(instance, 1, "lab-7");
    site.request(instance, 1, "");
    assert_eq!(site.groups(instance), ["lab"], "an old request changes nothing");
    site.request(instance, 2, "");
    assert!(site.groups(instance).is_empty());
    let record = site.server.state.instance(instance).unwrap().clone();
    (site.server.requests, record)
}

#[test]
fn an_empty_host_removes_the_host_names_from_version_10() {
    assert_eq!(opted_out(9).1.host_name.as_deref(), Some("host-2"));
    assert_eq!(opted_out(10).1.host(), None);
}

/// Central is restored twice. Also returns the records that it gets again after each restore.
fn resent(version: u64) -> (Requests, [Vec<u64>; 2]) {
    let mut site = Site::new(version);
    for sequence in 1..=3 {
        site.report(sequence);
        site.synchronize(None);
    }
    site.synchronize(Some(1));
    let first = site.synchronize(None);
    // The second backup is from synchronization 4, so it also lacks what was sent again.
    site.synchronize(Some(4));
    let second = site.synchronize(None);
    assert!(site.synchronize(None).is_empty());

    site.server.run_at(site.server.state.now().plus(91 * Millis::DAY), Command::PassTime);
    site.synchronize(None);
    assert_eq!(site.server.state.kept_usage(site.account).count(), 0);
    (site.server.requests, [first, second])
}

#[test]
fn a_restored_central_gets_lost_usage_again_from_version_10() {
    assert!(resent(9).1.iter().all(Vec::is_empty));
    assert_eq!(resent(10).1, [[2, 3], [2, 3]]);
}
