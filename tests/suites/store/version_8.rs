//! The pinned requests of data version 8: those of version 7, then rule files, the site's domains, and each kind of rule
//! for a license and its substitute, and the records of denied jobs.

use super::results::{Requests, pinned};
use super::version_6::Server;
use fixtures::rig::{Rig, authorize, complete, create_token, entitlement, perpetual, register};
use license::*;

pub fn requests() -> Vec<Requests> {
    let mut server = Server::after(pinned(7).pop().unwrap());
    server.run(Command::UseDataVersion { version: 8 });
    let Account { id: account, default_va: va, .. } = *server.state.accounts().next().unwrap();
    let instance = server.state.instances(None).last().unwrap().id;
    let policy = Policy { over_use: OverUse::Refuse, lease_seconds: 60, borrow_days: Some(30), ..Policy::default() };
    let high = Entitlement { policy, ..entitlement("HIGH", vec![perpetual(2)]) };
    let low = Entitlement { tag: "LOW".into(), covered_by: vec!["HIGH".into()], ..high.clone() };
    let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
    server.run(complete(account, seq, vec![low, high]));
    let license = server.state.license_by_tag(account, "HIGH").unwrap().id;
    for name in ["CORP\\ann", "ann"] {
        server.run(Command::SetSeatRule { va, license, rule: SeatRule::Cap, name: name.into(), count: Some(1) });
    }
    let mut settings = server.state.settings().clone();
    settings.named.insert(Settings::SITE_DOMAINS.into(), "corp.example".into());
    server.run(Command::SetSettings { settings });

    let members = Members::from([(MemberKind::User, "ann".into()), (MemberKind::Host, "lab-7.corp.example".into())]);
    let groups = [("lab".to_owned(), members)].into();
    for (kind, scope) in RuleKind::all().flat_map(|kind| [(kind, license), (kind, LicenseId::ALL)]) {
        let target = if kind.accepts(false) { NamedTarget::Group("lab".into()) } else { NamedTarget::Everyone };
        let count = u64::from(kind.value() != RuleValue::None);
        let denial = ((license, RuleKind::Deny, NamedTarget::User("eve".into())), 0);
        let mut changes = RuleChanges::new(&server.state, account);
        changes
            .replace(&server.state, va, &groups, &Default::default(), [((scope, kind, target), count), denial])
            .unwrap();
        server.run(Command::ApplyRules { changes: changes.into() });
        for (user, host) in [("ann@corp.example", "desk"), ("bob", "lab-7"), ("", "desk")] {
            for (usage, borrow_days) in [(("LOW", 4), None), (("HIGH", 2), Some(9)), (("HIGH", 0), None)] {
                let number = server.state.instance(instance).unwrap().number() + 1;
                let sender = Sender { user: user.into(), borrow_days, seats: Some(Vec::new()), ..Sender::default() };
                let command =
                    Command::Numbered { instance, number, digest: [8; 32], action: authorize(&[usage]), sender };
                server.run(Command::WithHost { host: host.into(), command: command.into() });
            }
            server.run(Command::NoteReclaim { instance, license });
        }
        server.run(Command::SetAllocationRule {
            va,
            license: scope,
            kind,
            target: RuleTarget::Everyone,
            count: Some(count),
        });
    }
    let advice = VendorAdvice { to_buy: 2, ..VendorAdvice::default() };
    server.run(Command::NoteAdvice { advice: vec![(license, advice)] });
    denied_jobs(&mut server, va);
    assert!(["Substitute", "BorrowingByRule"].iter().all(|denial| server.outcomes.contains(denial)));
    vec![server.requests]
}

/// A job, its retry, and a last attempt that settles for less.
fn denied_jobs(server: &mut Server, va: VirtualAccountId) {
    server.run(Command::ForJobs { command: create_token(va, [88; 32], 30, 0, false).into() });
    for (key, count) in [(80, 3), (81, 3), (82, 1)] {
        let now = server.state.now();
        let certificate =
            IdCertificate { not_before: now, not_after: now.plus(CERTIFICATE_LIFE), ..Rig::new().certificate(key) };
        let Outcome::Registered(Registered { instance, .. }) = server.run(register([88; 32], 0, certificate)) else {
            panic!()
        };
        for (number, action) in [(1, authorize(&[("HIGH", count)])), (2, InstanceAction::Deregister)] {
            let sender = Sender { user: "joe".into(), seats: Some(Vec::new()), ..Sender::default() };
            let command = Command::Numbered { instance, number, digest: [8; 32], action, sender };
            server.run(Command::WithSource { address: "192.0.2.7".into(), command: command.into() });
        }
    }
    assert_eq!(server.state.denials().next_back().map(|record| record.denials), Some(2));
}
