//! The pinned requests for runs, versions side by side, named users, former machines, and the chargeback of licenses
//! without a lease.

use super::{Requests, Server};
use fixtures::rig::{
    authorize, certificate_at, complete, create_token, entitlement, perpetual, register, register_run, run_of,
};
use license::*;

const TOKEN: Digest32 = [130; 32];

pub(super) fn requests() -> Requests {
    let mut server = Server::upgraded_to(12);
    let Account { id: account, default_va: va, .. } = *server.state.accounts().next().unwrap();
    let hard = Policy { over_use: OverUse::Refuse, ..Policy::default() };
    let sold = |tag, quantity, policy| Entitlement { policy, ..entitlement(tag, vec![perpetual(quantity)]) };
    let sold = vec![
        sold("SOLVER", 10, Policy { lease_seconds: 3_600, counts_runs: true, borrow_days: Some(7), ..hard.clone() }),
        sold("MODULE", 2, hard.clone()),
        sold("MAINTAINED", 1, Policy { maintenance_until: Some("2025-01-31".into()), ..Policy::default() }),
        sold("NAMED", 1, Policy { counted_by: CountedBy::User, hold_days: 30, ..hard.clone() }),
        sold("DEVICE", 1, Policy { counted_by: CountedBy::Device, ..hard.clone() }),
        sold("HARD", 5, hard),
        sold("SOFT", 5, Policy::default()),
    ];
    let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
    server.run(complete(account, seq, sold));
    server.run(create_token(va, TOKEN, 30, 0, false));

    runs(&mut server, account);
    releases(&mut server);
    named_users(&mut server);
    former_machines(&mut server);
    chargeback(&mut server, account);
    server.requests
}

impl Server {
    fn new_certificate(&self) -> IdCertificate {
        certificate_at(self.state.now().0, self.state.meta().last_id)
    }

    fn install(&mut self) -> InstanceId {
        let outcome = self.run(register(TOKEN, self.state.meta().last_id, self.new_certificate()));
        let Outcome::Registered(product) = outcome else { panic!("{outcome:?}") };
        product.instance
    }

    /// The registration brings the request for four solvers and the module.
    fn start_run(&mut self, origin: RunOrigin) -> Authorization {
        let mut command = register_run(origin, self.new_certificate());
        if let Command::RegisterRun { first_request, .. } = &mut command {
            let action = authorize(&[("SOLVER", 4), ("MODULE", 1)]);
            *first_request = Some(FirstRequest { number: 1, digest: [9; 32], action, sender: as_run() }.into());
        }
        let Outcome::Authorized(response) = self.run(command) else { panic!() };
        response
    }

    fn send(&mut self, instance: InstanceId, action: InstanceAction, sender: Sender) -> Outcome {
        let number = self.state.instance(instance).unwrap().number() + 1;
        self.run(Command::Numbered { instance, number, digest: [9; 32], action, sender })
    }

    /// Returns how many of the licenses the product has then.
    fn ask(&mut self, instance: InstanceId, usage: &[(&str, u64)], sender: Sender) -> usize {
        let Outcome::Authorized(response) = self.send(instance, authorize(usage), sender) else { panic!() };
        response.licenses.len()
    }
}

fn user(name: &str) -> Sender {
    Sender { user: name.into(), seats: Some(Vec::new()), ..Sender::default() }
}

fn as_run() -> Sender {
    Sender { run_lease: 3_600, ..user("ann") }
}

/// One run borrows, one is denied its solvers and ends, and one crashes. Then the product itself takes a solver.
fn runs(server: &mut Server, account: AccountId) {
    let product = server.install();
    server.ask(product, &[("MODULE", 1)], user("ann"));
    let by_token = RunOrigin::Token { hash: TOKEN, installation: 77, host: 78 };
    let origins = [run_of(&server.state, product), by_token.clone(), by_token];
    let responses = origins.map(|origin| server.start_run(origin));
    assert_eq!(responses.each_ref().map(|response| response.licenses.len()), [2, 2, 1]);
    let [borrower, crashed, denied] = responses.map(|response| response.instance);

    server.ask(borrower, &[("SOLVER", 4), ("MODULE", 1)], Sender { borrow_days: Some(7), ..as_run() });
    server.send(denied, InstanceAction::Deregister, Sender::default());
    let silence = |instance, number| Silent { instance, number, for_ms: 2 * Millis::HOUR };
    server.run(Command::EndLeases { term: 0, silent: vec![silence(borrower, 2), silence(crashed, 1)] });
    assert_eq!(Vec::from_iter(server.state.instances(None).map(|known| known.id)), [product, borrower]);

    server.ask(product, &[("SOLVER", 1)], user("ann"));
    assert_eq!(server.state.license_by_tag(account, "SOLVER").unwrap().sharing_products.len(), 1);

    // A restore takes only the solvers from a run.
    let survivor = server.start_run(run_of(&server.state, product)).instance;
    server.run(Command::SkipIds { ids: 100 });
    assert_eq!(server.state.instance(survivor).unwrap().usage.len(), 1);
    server.send(survivor, InstanceAction::Deregister, Sender::default());
}

/// The product is newer than the maintenance, but the process that uses the license is not.
fn releases(server: &mut Server) {
    let product = server.install();
    let old = Release { tag: "MAINTAINED".into(), software_version: "2024".into(), release_date: "2024-06-01".into() };
    for (releases, granted) in [(vec![old], 1), (Vec::new(), 0)] {
        let sender = Sender { release_date: "2025-06-01".into(), releases, ..user("ann") };
        assert_eq!(server.ask(product, &[("MAINTAINED", 1)], sender), granted);
    }
}

/// Ann releases the only license, which stays hers on any machine.
fn named_users(server: &mut Server) {
    let [desktop, laptop] = [(); 2].map(|()| server.install());
    for (product, name, count, granted) in
        [(desktop, "ann", 1, 1), (desktop, "ann", 0, 0), (laptop, "bob", 1, 0), (laptop, "ann", 1, 1)]
    {
        assert_eq!(server.ask(product, &[("NAMED", count)], user(name)), granted, "{name}");
    }
}

/// Two products share the only license of a device. One gets a newer agent, and the other keeps its old hash.
fn former_machines(server: &mut Server) {
    let [updated, old] = [(); 2].map(|()| server.install());
    let on = |machine: &str| Sender { machine: Some(machine.into()), ..user("ann") };
    let renamed = Sender { former_machines: vec!["old".into()], ..on("new") };
    for (product, sender) in [(updated, on("old")), (old, on("old")), (updated, renamed), (old, on("old"))] {
        assert_eq!(server.ask(product, &[("DEVICE", 1)], sender), 1);
    }
}

/// Two products hold licenses without a lease for days. One is transferred, and then both are removed.
fn chargeback(server: &mut Server, account: AccountId) {
    let Outcome::Created(lab) = server.run(Command::CreateVirtualAccount { account, name: "Lab".into() }) else {
        panic!()
    };
    let lab = VirtualAccountId(lab);
    let [removed, transferred] = ["eve", "joe"].map(|name| {
        let product = server.install();
        assert_eq!(server.ask(product, &[("HARD", 1), ("SOFT", 2)], user(name)), 2);
        product
    });
    for command in [
        Command::TransferInstance { instance: transferred, to: lab },
        Command::RemoveInstance { instance: removed },
        Command::RemoveInstance { instance: transferred },
    ] {
        assert_eq!(server.run_at(server.state.now().plus(3 * Millis::DAY), command), Outcome::Done);
    }
    let state = &server.state;
    let is_charged = |name: &str, is_in_lab: bool| {
        state.charges(0..=state.today()).any(|charge| charge.payer.user == name && (charge.va == lab) == is_in_lab)
    };
    assert!(is_charged("eve", false) && is_charged("joe", false) && is_charged("joe", true));
}
