//! The pinned requests of data version 6: those of version 5, and the same again with groups and rules.

use super::results::{Requests, pinned};
use fixtures::rig::{Rig, authorize, create_token, register};
use license::*;
use std::fmt::Write;

pub struct Server {
    pub state: State,
    pub requests: Requests,
    pub outcomes: String,
}

impl Server {
    pub fn after(requests: Requests) -> Self {
        let mut state = State::default();
        requests.iter().for_each(|(at, request)| _ = state.apply(Stamp::at(*at), request, &mut Changes::new()));
        Self { state, requests, outcomes: String::new() }
    }

    pub fn run(&mut self, command: Command) -> Outcome {
        self.run_at(self.state.now().plus(20_000), command)
    }

    pub fn run_at(&mut self, at: Millis, command: Command) -> Outcome {
        let request = Request { id: None, actor: "ann".into(), command };
        let outcome = self.state.apply(Stamp::at(at), &request, &mut Changes::new());
        assert_eq!(self.state.check(), [""; 0]);
        self.requests.push((at, request));
        write!(self.outcomes, "{outcome:?}").unwrap();
        outcome
    }
}

/// Central loses the account and an order. The replayed order has another series and a later start.
fn reconnect(server: &mut Server, account: AccountId) {
    let sell = |server: &mut Server, series| {
        let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
        let term = Term { quantity: 5, start: server.state.now(), end: None, billing: Billing::Prepaid, series };
        let entitlements = vec![Entitlement {
            tag: "LOST".into(),
            name: "Lost".into(),
            export_controlled: false,
            terms: vec![term],
            covered_by: Vec::new(),
            policy: Policy::default(),
        }];
        let complete = Command::CompleteSync {
            account,
            seq,
            entitlements,
            response: [6; 32],
            signed: None,
            certified: None,
            receipts: Receipts::default(),
        };
        assert_eq!(server.run(complete), Outcome::Done);
    };
    sell(server, 1);
    let license = server.state.license_by_tag(account, "LOST").unwrap().id;
    let from = server.state.account(account).unwrap().default_va;
    let Outcome::Created(to) = server.run(Command::CreateVirtualAccount { account, name: "Replayed".into() }) else {
        panic!()
    };
    let to = VirtualAccountId(to);
    server.run(Command::TransferLicense { license, from, to, quantity: 2 });
    server.run(Command::ReconnectAccount {
        account,
        smart_account: "Nordlys A/S".into(),
        virtual_account: "Oslo".into(),
        code: Sealed(vec![6]),
    });
    sell(server, 2);
    assert_eq!(server.state.pool(to, license).unwrap().purchased, 2);
    server.run(Command::SetOfflinePeriod { account, days: 400 });
    for length in [200, 201] {
        server.run(Command::SetCentralNames {
            account,
            smart_account: "Я".repeat(length),
            virtual_account: "R/D".into(),
        });
    }
}

pub fn requests() -> Vec<Requests> {
    let before = pinned(5).pop().unwrap();
    let mut server = Server::after(before.clone());
    let Account { id: account, default_va: va, .. } = *server.state.accounts().next().unwrap();
    let licenses = ["SEAT", "SOFT"].map(|tag| server.state.license_by_tag(account, tag).unwrap().id);
    server.run(Command::SetSeatRule {
        va,
        license: licenses[0],
        rule: SeatRule::Cap,
        name: "User0".into(),
        count: Some(3),
    });
    server.run(Command::UseDataVersion { version: 6 });
    let members = [(MemberKind::User, "USER1"), (MemberKind::Host, "host-*"), (MemberKind::Subnet, "192.0.2.*")];
    let groups = members.map(|(kind, value)| {
        let add = vec![(kind, value.into()), (MemberKind::User, "user2".into())];
        let change = Command::ChangeGroup { va, name: kind.to_string(), add, remove: Vec::new(), replace: false };
        let Outcome::Created(id) = server.run(change) else { panic!() };
        GroupId(id)
    });
    server.run(Command::LimitOverage { license: licenses[1], limit: OverUse::Tolerate(25) });
    let mut rules = Vec::new();
    for (n, (_, request)) in (0_u64..).zip(&before[before.len() - 500..]) {
        let Command::Numbered { instance, number, digest, action, sender } = request.command.clone() else { continue };
        let sender = Sender { user: sender.user.replace('u', "U"), borrow_days: None, ..sender };
        let command = Command::Numbered { instance, number: number + 1_000, digest, action, sender };
        server.run(Command::WithSource { address: format!("192.0.{}.1", 1 + instance.0 % 2), command: command.into() });
        let dice = pki::sha256(&n.to_le_bytes()).map(usize::from);
        if dice[0] % 8 == 0 {
            let (kind, count) = [
                (RuleKind::Reserve, 1),
                (RuleKind::Reserve, 2),
                (RuleKind::Cap, 2),
                (RuleKind::Allow, 0),
                (RuleKind::Deny, 0),
            ][dice[1] % 5];
            let target = groups.get(dice[2] % 4).map_or(RuleTarget::User("user3".into()), |id| RuleTarget::Group(*id));
            let rule = |count| Command::SetAllocationRule {
                va,
                license: licenses[dice[3] % 2],
                kind,
                target: target.clone(),
                count,
            };
            server.run(rule(Some(count)));
            rules.push(rule(None));
            (rules.len() > 4).then(|| server.run(rules.remove(0)));
        }
    }
    let token = create_token(va, [79; 32], 30, 0, false);
    server.run(Command::WithHolder { user: "Eve".into(), group: Some(groups[0]), command: token.into() });
    let mut issuer = Rig::new();
    issuer.now = server.state.now().0;
    let certificate = IdCertificate { serial: [79; 16], ..issuer.certificate(906) };
    let Outcome::Registered(Registered { instance, .. }) = server.run(register([79; 32], 906, certificate)) else {
        panic!()
    };
    let sender = Sender { seats: Some(Vec::new()), ..Sender::default() };
    server.run(Command::Numbered {
        instance,
        number: 1,
        digest: [0; 32],
        action: authorize(&[("SEAT", 9), ("SAET", 1)]),
        sender,
    });
    groups.into_iter().for_each(|group| _ = server.run(Command::DeleteGroup { group }));
    server.run(Command::BeginSync { account });
    reconnect(&mut server, account);
    for denial in ["ByRule", "UserCapped", "Reserved"] {
        assert!(server.outcomes.contains(denial), "{denial}");
    }
    vec![server.requests]
}
