//! Turns, backfill, add-on requests, separate and cancelled waits, and waiting instead of overage.

mod allocation;
mod binding;
mod cases;
mod demand;
mod model;
mod oracle;
mod rule_file;
mod turns;

use super::policy::{Server, granted, holding, seats};
use fixtures::rig::*;
use license::*;
use oracle::{ALL, Counts, LICENSES};

const LETTERS: [&str; LICENSES] = ["A", "B", "C"];

/// A server with three floating licenses, and products.
#[derive(Clone)]
struct Farm {
    server: Server,
    products: Vec<InstanceId>,
    /// Whether the totals and the image are checked after each command, which is slow.
    checks: bool,
}

#[derive(Debug)]
struct Response {
    held: Counts,
    borrowed: [bool; LICENSES],
    denials: [Option<Denial>; LICENSES],
}

fn seat(license: usize, quantity: u64, over_use: OverUse) -> Entitlement {
    let policy = Policy { over_use, borrow_days: Some(30), ..seats() };
    Entitlement { policy, ..entitlement(LETTERS[license], vec![perpetual(quantity)]) }
}

fn once(user: &str) -> Sender {
    Sender { user: user.into(), ..holding(0) }
}

impl Farm {
    fn empty(version: u64, products: usize) -> Self {
        let mut farm = Self { server: Server::of_version(version, seats()), products: Vec::new(), checks: false };
        farm.products = (0..products).map(|n| farm.register(n)).collect();
        Self { checks: true, ..farm }
    }

    fn run(&mut self, command: Command) -> Outcome {
        if self.checks {
            return self.server.run(command);
        }
        let request = Request { id: None, actor: "test".into(), command };
        self.server.state.apply(Stamp::at(Millis(self.server.now)), &request, &mut Changes::new())
    }

    fn register(&mut self, n: usize) -> InstanceId {
        let serial = u128::from(self.server.state.meta().last_id + 1_000).to_le_bytes();
        let certificate = IdCertificate { serial, ..Rig::new().certificate(1) };
        match self.run(register(self.server.token, 100 + n as u64, certificate)) {
            Outcome::Registered(registered) => registered.instance,
            other => panic!("{other:?}"),
        }
    }

    /// Replaces the products with runs of one state directory.
    fn with_runs(mut self) -> Self {
        let origin = run_of(&self.server.state, self.server.products[0]);
        for n in 0..self.products.len() {
            let certificate = certificate_at(self.server.now, 500 + n as u64);
            let outcome = self.run(register_run(origin.clone(), certificate));
            let Outcome::Registered(registered) = outcome else { panic!("{outcome:?}") };
            self.products[n] = registered.instance;
        }
        self
    }

    fn sell(&mut self, sold: Vec<Entitlement>) {
        let account = self.server.account;
        let Outcome::SyncBegun { seq } = self.run(Command::BeginSync { account }) else { panic!() };
        assert_eq!(self.run(complete(account, seq, sold)), Outcome::Done);
    }

    fn rule(&mut self, license: usize, rule: SeatRule, name: &str, count: u64) -> Outcome {
        let license = self.server.state.license_by_tag(self.server.account, LETTERS[license]).unwrap().id;
        self.run(Command::SetSeatRule { va: self.server.vas[0], license, rule, name: name.into(), count: Some(count) })
    }

    fn license(&self, license: usize) -> &License {
        self.server.state.license_by_tag(self.server.account, LETTERS[license]).unwrap()
    }

    fn pool(&self, license: usize) -> Option<&Pool> {
        self.server.state.pool(self.server.vas[0], self.license(license).id)
    }

    /// Replaces the members of a group.
    fn group(&mut self, name: &str, members: &[(MemberKind, &str)]) -> RuleTarget {
        let add = members.iter().map(|(kind, value)| (*kind, (*value).into())).collect();
        match self.run(Command::ChangeGroup {
            va: self.server.vas[0],
            name: name.into(),
            add,
            remove: Vec::new(),
            replace: true,
        }) {
            Outcome::Created(id) => RuleTarget::Group(GroupId(id)),
            other => panic!("{other:?}"),
        }
    }

    fn allocate(&mut self, license: usize, kind: RuleKind, target: &RuleTarget, count: Option<u64>) -> Outcome {
        self.run(Command::SetAllocationRule {
            va: self.server.vas[0],
            license: self.license_id(license),
            kind,
            target: target.clone(),
            count,
        })
    }

    fn set_domains(&mut self, domains: &str) {
        let mut settings = self.server.state.settings().clone();
        settings.named.insert(Settings::SITE_DOMAINS.into(), domains.into());
        assert_eq!(self.run(Command::SetSettings { settings }), Outcome::Done);
    }

    /// [`ALL`] stands for all licenses.
    fn license_id(&self, license: usize) -> LicenseId {
        if license == ALL { LicenseId::ALL } else { self.license(license).id }
    }

    fn explain(&self, license: usize, describe: impl FnOnce(&mut Inquiry)) -> Explanation {
        let mut inquiry = Inquiry { count: 1, ..Inquiry::default() };
        describe(&mut inquiry);
        self.server.state.explain(self.server.vas[0], self.license(license), &inquiry, Millis(self.server.now)).unwrap()
    }

    fn request(&mut self, n: usize, wanted: Counts, sender: Sender, separately: bool) -> Response {
        let instance = self.products[n];
        let number = self.server.state.instance(instance).unwrap().number() + 1;
        let usage = LETTERS.map(String::from).into_iter().zip(wanted).collect();
        let action = if separately {
            InstanceAction::AuthorizeSeparately { usage }
        } else {
            InstanceAction::Authorize { usage }
        };
        // Only some products have registered with a host name.
        let host = Some(format!("host-{}", 100 + n)).filter(|host| self.server.state.needs_host(instance, host));
        let sender = Sender { host, ..sender };
        let response = granted(self.run(Command::Numbered { instance, number, digest: [0; 32], action, sender }));
        let licenses = LETTERS.map(|tag| response.licenses.iter().find(|license| license.tag == tag));
        let denials = LETTERS.map(|tag| Some(response.refused.iter().find(|denied| denied.tag == tag)?.reason));
        assert_eq!(denials.iter().flatten().count(), response.refused.len(), "{response:?}");
        Response {
            held: licenses.map(|license| license.map_or(0, |license| license.count)),
            borrowed: licenses.map(|license| license.is_some_and(|license| license.borrowed_until.is_some())),
            denials,
        }
    }

    fn cancel(&mut self, n: usize) {
        assert_eq!(self.run(Command::CancelWait { instance: self.products[n] }), Outcome::Done);
    }

    fn position(&self, n: usize) -> Option<u64> {
        self.server.state.waits_at(self.products[n], Millis(self.server.now))
    }

    /// A node that loads the records must have the same indexes.
    fn check_indexes(&self) {
        assert_eq!(self.server.state.check(), [""; 0]);
        assert!(State::from_records(self.server.state.records()) == self.server.state);
    }
}
