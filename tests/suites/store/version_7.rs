//! The pinned requests of data version 7: those of version 6, then checkouts before, in and after a grace period.

use super::results::{Requests, pinned};
use super::version_6::Server;
use fixtures::rig::authorize;
use licraft::license::*;

pub fn requests() -> Vec<Requests> {
    let mut server = Server::after(pinned(6).pop().unwrap());
    server.run(Command::UseDataVersion { version: 7 });
    let Account { id: account, default_va: va, .. } = *server.state.accounts().next().unwrap();
    let instance = server.state.instances(None).find(|instance| instance.va == va && !instance.ephemeral).unwrap().id;
    let start = server.state.now();
    let policies =
        [("HARD", OverUse::Refuse, Some(20)), ("GRACE", OverUse::Allow, Some(20)), ("PLAIN", OverUse::Allow, None)];
    let entitlements = policies.map(|(tag, over_use, grace_days)| Entitlement {
        tag: tag.into(),
        name: tag.into(),
        export_controlled: false,
        terms: vec![Term {
            quantity: 2,
            start,
            end: Some(start.plus(30 * Millis::DAY)),
            billing: Billing::Prepaid,
            series: 7,
        }],
        covered_by: Vec::new(),
        policy: Policy { over_use, grace_days, ..Policy::default() },
    });
    let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
    server.run(Command::CompleteSync {
        account,
        seq,
        entitlements: entitlements.into(),
        response: [7; 32],
        signed: None,
        certified: None,
        receipts: Receipts::default(),
    });
    for day in (0..160).step_by(5) {
        server.run_at(start.plus(day * Millis::DAY + Millis::HOUR), Command::PassTime);
        for usage in [&[("HARD", 2), ("GRACE", 3), ("PLAIN", 1), ("NEW", 1)][..], &[]] {
            let number = server.state.instance(instance).unwrap().number() + 1;
            let request = Command::Numbered {
                instance,
                number,
                digest: [7; 32],
                action: authorize(usage),
                sender: Sender::default(),
            };
            server.run(Command::Enforcing { command: request.into() });
        }
    }
    assert!(server.outcomes.contains("tag: \"PLAIN\", count: 1, reason: Unavailable"));
    vec![server.requests]
}
