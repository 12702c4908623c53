//! The pinned requests of data version 7: those of version 6, then checkouts before, in and after a grace period,
//! vendors, and the limits of tokens.

use super::results::{Requests, pinned};
use super::version_6::Server;
use fixtures::rig::{Rig, authorize, create_token, register};
use license::*;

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
    vendors(&mut server);
    tokens(&mut server, va);
    vec![server.requests]
}

fn vendors(server: &mut Server) {
    for name in ["A", "B", "B", "C"] {
        let url = format!("https://{name}");
        server.run(Command::SetVendor { vendor: None, name: name.into(), root: name.into(), url, adopted: Vec::new() });
    }
    let ids = Vec::from_iter(server.state.vendors().map(|vendor| vendor.id));
    let request = AccountRequest {
        name: "Other".into(),
        smart_account: "S".into(),
        virtual_account: "V".into(),
        ..Default::default()
    };
    server.run(Command::RequestVendorAccount { vendor: ids[1], request });
    ids.into_iter().for_each(|vendor| _ = server.run(Command::RemoveVendor { vendor }));
    assert_eq!(server.state.vendors().count(), 2);
}

fn tokens(server: &mut Server, va: VirtualAccountId) {
    let command = create_token(va, [70; 32], 30, 1, false).into();
    let Outcome::Created(id) = server.run(Command::WithoutExpiry { command }) else { panic!() };
    let token = TokenId(id);
    let mut issuer = Rig::new();
    issuer.now = server.state.now().0;
    for (device, days) in [(7_001, Some(1)), (7_002, None), (7_003, Some(0))] {
        let certificate = IdCertificate { serial: u128::from(device).to_le_bytes(), ..issuer.certificate(device) };
        server.run(register([70; 32], device, certificate));
        server.run(Command::NoteRejection { token, requester: device.to_string() });
        server.run(Command::ExtendToken { token, days, max_uses: Some(2) });
    }
    assert_eq!(server.state.token(token).unwrap().rejections.len(), 1);
}
