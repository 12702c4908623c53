//! Licenses that are counted by run: the promises of "Runs" in `proto/product.md`.

mod model;

use super::policy::{Server, granted, holding, only, seats, short};
use fixtures::rig::*;
use license::*;

/// A lease of 60 s, plus 10% plus one second.
const PATIENCE: u64 = 67_000;
/// It has no lease, and is counted by instance.
const MODULE: &str = TAGS[1];

fn by_run() -> Policy {
    Policy { counts_runs: true, borrow_days: Some(30), ..seats() }
}

fn as_run() -> Sender {
    Sender { run_lease: 60, ..holding(0) }
}

impl Server {
    /// Ten of BASE are counted by run, and one of [`MODULE`] has a hard limit.
    fn counting_runs() -> Self {
        let mut server = Self::with(by_run());
        let mut sold = catalog(10);
        sold[0].policy = by_run();
        sold[1].policy.over_use = OverUse::Refuse;
        sold[1].terms = vec![perpetual(1)];
        server.sell_all(sold);
        server
    }

    fn by_token(&self, installation: u64) -> RunOrigin {
        RunOrigin::Token { hash: self.token, installation, host: installation }
    }

    fn by_product(&self, product: usize) -> RunOrigin {
        run_of(&self.state, self.products[product])
    }

    fn try_run(&mut self, origin: RunOrigin) -> Result<InstanceId, Reason> {
        let certificate = certificate_at(self.now, 1_000 + self.state.meta().last_id);
        match self.run(register_run(origin, certificate)) {
            Outcome::Registered(run) => Ok(run.instance),
            Outcome::Refused(refusal) => Err(refusal.reason),
            other => panic!("{other:?}"),
        }
    }

    fn start_run(&mut self, origin: RunOrigin) -> InstanceId {
        self.try_run(origin).unwrap()
    }

    fn send_next(&mut self, instance: InstanceId, action: InstanceAction, sender: Sender) -> Outcome {
        let number = self.state.instance(instance).unwrap().number() + 1;
        self.run(Command::Numbered { instance, number, digest: [0; 32], action, sender })
    }

    fn check_out(&mut self, run: InstanceId, usage: &[(&str, u64)]) -> Authorization {
        granted(self.send_next(run, authorize(usage), as_run()))
    }

    fn end_run(&mut self, run: InstanceId) {
        assert_eq!(self.send_next(run, InstanceAction::Deregister, Sender::default()), Outcome::Deregistered);
    }

    fn report_silence(&mut self, instance: InstanceId, for_ms: u64) {
        let number = self.state.instance(instance).unwrap().number();
        let silent = vec![Silent { instance, number, for_ms }];
        assert_eq!(self.run(Command::EndLeases { term: 0, silent }), Outcome::Done);
    }

    fn in_use_of(&self, tag: &str) -> u64 {
        let license = self.state.license_by_tag(self.account, tag).unwrap().id;
        self.state.pool(self.vas[0], license).map_or(0, |pool| pool.in_use)
    }

    fn token_uses(&self) -> u64 {
        self.state.token_by_hash(&self.token).unwrap().uses
    }
}

#[test]
fn the_runs_of_one_installation_never_exceed_a_hard_pool() {
    let origins: [fn(&Server) -> RunOrigin; 2] = [|server| server.by_token(7), |server| server.by_product(0)];
    for origin in origins {
        let mut server = Server::counting_runs();
        let runs = [(); 3].map(|()| server.start_run(origin(&server)));
        let responses = runs.map(|run| short(&server.check_out(run, &[("BASE", 4)])));
        assert_eq!(responses, [(4, None), (4, None), (0, only(2))]);
        assert_eq!(server.in_use(), 8);
        server.end_run(runs[0]);
        assert_eq!(short(&server.check_out(runs[2], &[("BASE", 4)])), (4, None));
    }
}

#[test]
fn a_run_spends_no_use_of_its_token_and_leaves_no_registration() {
    let mut server = Server::counting_runs();
    let before = (server.token_uses(), server.state.instance_count());
    for origin in [server.by_token(0), server.by_product(0)] {
        let [finished, crashed] = [(); 2].map(|()| server.start_run(origin.clone()));
        assert_eq!(server.token_uses(), before.0);
        server.check_out(finished, &[("BASE", 1)]);
        server.check_out(crashed, &[("BASE", 2), (MODULE, 1)]);
        server.end_run(finished);
        server.report_silence(crashed, PATIENCE - 1);
        assert_eq!([server.in_use(), server.in_use_of(MODULE)], [2, 1]);
        server.report_silence(crashed, PATIENCE);
        assert_eq!([server.in_use(), server.in_use_of(MODULE)], [0, 0]);
        assert_eq!((server.token_uses(), server.state.instance_count()), before);
    }
}

#[test]
fn runs_outlast_their_token_on_the_hosts_where_they_have_run_until_it_is_revoked() {
    let mut server = Server::counting_runs();
    let hash = [9; 32];
    server.run(create_token(server.vas[0], hash, 30, 1_000, false));
    let on_host = |host| RunOrigin::Token { hash, installation: 0, host };
    server.start_run(on_host(1));
    server.start_run(on_host(0));
    server.now += 31 * Millis::DAY;
    server.start_run(on_host(1));
    assert_eq!([0, 2].map(|host| server.try_run(on_host(host))), [Err(Reason::TokenExpired); 2]);
    server.run(Command::RevokeToken { token: server.state.token_by_hash(&hash).unwrap().id });
    assert_eq!(server.try_run(on_host(1)), Err(Reason::TokenRevoked));
}

#[test]
fn a_run_needs_a_valid_token_for_several_products_or_the_key_of_a_product() {
    let mut server = Server::counting_runs();
    let single_use = [9; 32];
    server.run(create_token(server.vas[0], single_use, 30, 1, false));
    assert_eq!(server.try_run(RunOrigin::Token { hash: single_use, installation: 0, host: 0 }), Err(Reason::Invalid));

    let run = server.start_run(server.by_token(0));
    let wrong_key = RunOrigin::Product { instance: server.products[0], key_hash: [9; 32] };
    for origin in [wrong_key, run_of(&server.state, run)] {
        assert_eq!(server.try_run(origin), Err(Reason::InstanceUnknown));
    }

    let token = server.state.token_by_hash(&server.token).unwrap().id;
    server.run(Command::RevokeToken { token });
    assert_eq!(server.try_run(server.by_token(0)), Err(Reason::TokenRevoked));
    assert!(server.try_run(server.by_product(0)).is_ok(), "a product outlives its token");
}

#[test]
fn a_product_whose_runs_connect_is_not_inactive() {
    let mut server = Server::counting_runs();
    let Outcome::Registered(product) = server.run(register(server.token, 9, certificate_at(server.now, 9))) else {
        panic!("not registered")
    };
    for _ in 0..7 {
        server.now += 30 * Millis::DAY;
        let run = server.start_run(run_of(&server.state, product.instance));
        server.end_run(run);
    }
    let product = server.state.instance(product.instance).unwrap();
    assert_eq!(server.state.failures(product).count(), 0);
    assert!(server.state.instance(server.products[1]).is_none(), "a product without runs lapses");
}

#[test]
fn runs_share_a_license_without_a_lease_only_within_their_installation() {
    let mut server = Server::counting_runs();
    let module = |server: &mut Server, origin: RunOrigin| {
        let run = server.start_run(origin);
        let response = server.check_out(run, &[("BASE", 1), (MODULE, 1)]);
        response.licenses.iter().find(|license| license.tag == MODULE).map(|license| license.lease_seconds)
    };
    let mut unregistered = server.clone();
    let origins = [7, 7, 8].map(|installation| unregistered.by_token(installation));
    assert_eq!(origins.map(|origin| module(&mut unregistered, origin)), [Some(60), Some(60), None]);

    server.ask_as(0, &[(MODULE, 1)], holding(0));
    let origins = [0, 0, 1].map(|product| server.by_product(product));
    assert_eq!(origins.map(|origin| module(&mut server, origin)), [Some(60), Some(60), None]);
    assert_eq!([server.in_use(), server.in_use_of(MODULE)], [3, 1]);
}

#[test]
fn a_run_that_borrows_outlives_its_lease() {
    let mut server = Server::counting_runs();
    let run = server.start_run(server.by_product(0));
    server.check_out(run, &[("BASE", 4)]);
    server.send_next(run, authorize(&[("BASE", 4)]), Sender { borrow_days: Some(2), ..as_run() });
    server.report_silence(run, PATIENCE);
    let next = server.start_run(server.by_product(0));
    assert_eq!(short(&server.check_out(next, &[("BASE", 7)])), (0, only(6)));
    server.end_run(run);
    assert_eq!(server.in_use(), 0);
}

#[test]
fn a_restore_gives_no_other_product_the_license_without_a_lease_that_a_run_holds() {
    let mut server = Server::counting_runs();
    let run = server.start_run(server.by_token(0));
    server.check_out(run, &[("BASE", 1), (MODULE, 1)]);
    server.run(Command::SkipIds { ids: 100 });
    assert_eq!(short(&server.ask_as(0, &[(MODULE, 1)], holding(0))), (0, only(0)));
    server.report_silence(run, PATIENCE);
    assert_eq!(short(&server.ask_as(0, &[(MODULE, 1)], holding(0))), (1, None));
}

#[test]
fn only_a_product_that_takes_seats_for_its_whole_directory_is_recorded_as_sharing() {
    let mut server = Server::counting_runs();
    let sharing = |server: &Server| server.state.license(server.base()).unwrap().sharing_products.clone();
    let run = server.start_run(server.by_product(0));
    server.check_out(run, &[("BASE", 1)]);
    server.ask_as(0, &[(MODULE, 1)], holding(0));
    assert!(sharing(&server).is_empty());

    // Each version comes a day after the last one, so the first makes room.
    for version in 0..=MAX_SHARING_PRODUCTS {
        server.now += Millis::DAY;
        server.ask_as(1, &[("BASE", 1)], Sender { software_version: version.to_string(), ..holding(0) });
    }
    let products = sharing(&server);
    assert_eq!(products.len(), MAX_SHARING_PRODUCTS);
    assert_eq!(products.get("PI-SOFTWARE 0"), None);
    assert_eq!(products.get(&format!("PI-SOFTWARE {MAX_SHARING_PRODUCTS}")), Some(&server.state.today()));
}

#[test]
fn nothing_about_runs_reaches_the_log_before_the_upgrade_is_finished() {
    let mut server = Server::of_version(OLDEST_DATA_VERSION, seats());
    let instance = server.products[0];
    let account = server.account;
    let registration = register(server.token, 9, certificate_at(server.now, 9));
    let commands = |sender: Sender, policy: Policy| {
        let action = authorize(&[("BASE", 1)]);
        let mut registration = registration.clone();
        if let Command::Register { first_request, .. } = &mut registration {
            let request = FirstRequest { number: 1, digest: [0; 32], action: action.clone(), sender: sender.clone() };
            *first_request = Some(request.into());
        }
        let sold = vec![Entitlement { policy, ..entitlement("BASE", vec![perpetual(1)]) }];
        let request = Command::Numbered { instance, number: 1, digest: [0; 32], action, sender };
        [registration, request, activate(account, sold.clone()), complete(account, 2, sold)]
    };
    let release = Release { tag: "BASE".into(), software_version: "2025".into(), release_date: String::new() };
    let new = commands(
        Sender { releases: vec![release], ..as_run() },
        Policy { counts_runs: true, hold_days: 30, ..seats() },
    );
    let run = register_run(server.by_token(0), certificate_at(server.now, 10));

    assert!(server.state.for_log(run.clone()).is_err());
    for (new, old) in new.iter().zip(commands(holding(0), seats())) {
        assert_eq!(server.state.for_log(new.clone()).unwrap(), server.state.for_log(old).unwrap());
    }

    server.run(Command::UseDataVersion { version: DATA_VERSION });
    for command in new.into_iter().chain([run]) {
        assert_eq!(server.state.for_log(command.clone()).unwrap(), command);
    }
}
