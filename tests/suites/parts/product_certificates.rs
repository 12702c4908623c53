//! A model of the manual's promise: a connection string outlasts five key rotations, or four on a server from before
//! 0.6.0, whatever central does.

use config::Config;
use ha::identity::{ClusterCa, NodeIdentity};
use ha::keys::sealing::begin_rotation;
use license::{
    Changes, Command, CurrentCertificate, DATA_VERSION, Millis, Outcome, Record, RecordKey, Request, Role,
    ServerCertificate, ServerNames, Settings, Stamp, State, User,
};
use node::internals::for_products;
use pki::ca::{self, Authority};
use pki::chain;
use pki::jws::{Algorithm, SigningKey};
use std::sync::Arc;

const START: Millis = Millis(1_760_000_000_000);
/// The longest chain that Java accepts by default.
const JAVA_CHAIN: usize = 10;

struct Server {
    config: Config,
    identity: NodeIdentity,
    state: State,
    now: Millis,
}

impl Server {
    fn new() -> Self {
        let config = Config::parse("name = 'a'\ndata_dir = '/none'\nrole = 'data'\naddress = '10.0.0.5'").unwrap();
        let identity = ha::identity::fresh::fresh_identity(&config, START).unwrap();
        let mut server = Self { config, identity, state: State::default(), now: START };
        let password = server.sealer().seal(User::PASSWORD_CONTEXT, b"hash");
        let administrator = User::new("admin".into(), Role::SystemAdministrator, password, false);
        server.run(Command::Initialize { server_uid: "00".into(), administrator, data_version: DATA_VERSION });
        server
    }

    fn sealer(&self) -> &pki::seal::Sealer {
        self.identity.sealer.as_ref().unwrap()
    }

    fn run(&mut self, command: Command) {
        let request = Request { id: None, actor: "test".into(), command };
        assert_eq!(self.state.apply(Stamp::at(self.now), &request, &mut Changes::new()), Outcome::Done);
    }

    /// Stores a certificate from central for a year. Its CA certificate is for the key that `certified` picks.
    fn certify(&mut self, issuer: &Authority, certified: impl Fn(&SigningKey) -> Vec<u8>) {
        let key = SigningKey::generate(Algorithm::Es256).unwrap();
        let delegate = issuer.issue_ca(&certified(&key), "License Server Addresses", self.now, 365, 0).unwrap();
        let current = CurrentCertificate {
            names: ServerNames { common_name: "10.0.0.5".into(), hosts: vec!["10.0.0.5".into()] },
            not_after: ca::not_after(&delegate).unwrap(),
            chain: vec![b"an unused leaf".to_vec(), delegate, issuer.cert_der().to_vec()],
            key: self.sealer().seal(ServerCertificate::KEY_CONTEXT, &key.to_pkcs8_der().unwrap()),
        };
        let record = ServerCertificate { current: Some(current), ..self.state.server_certificate().clone() };
        let changed = (RecordKey::ServerCertificate, Record::ServerCertificate(record));
        self.state = State::from_records(self.state.records().chain([changed]));
    }

    fn rotate(&mut self) {
        let key = self.sealer().add(pki::seal::fresh_key());
        let command = begin_rotation(&self.identity, &self.state, key, [].into(), self.now).unwrap();
        self.run(command.clone());
        self.run(command);
        // The resealing is taken as done.
        self.state = State::from_records(self.state.records().filter(|(key, _)| *key != RecordKey::Sealing));
        let license::ClusterCa { certificate, bridges, key } =
            self.state.server_certificate().cluster_ca.clone().unwrap();
        let key = self.sealer().open(ServerCertificate::CA_KEY_CONTEXT, &key).unwrap();
        let authority = Some(Authority::from_parts(certificate.clone(), key).unwrap().into());
        self.identity.ca.store(Arc::new(ClusterCa { certificate, bridges, authority }));
    }

    /// The certificate that a new connection string names.
    fn pin(&self) -> Vec<u8> {
        assert_eq!(self.state.issuer_for_new_products(), None);
        let linked = self.state.ca_lineage().first().map(|current| current.certificate.clone());
        linked.unwrap_or_else(|| self.identity.ca.load().certificate.clone())
    }

    fn chain(&self) -> Vec<Vec<u8>> {
        for_products(&self.identity, &self.config, &self.state, self.now).unwrap().chain
    }

    /// The check of an agent: the pinned certificate is in the chain, and the chain leads to it.
    fn is_trusted(&self, chain: &[Vec<u8>], pin: &[u8]) -> bool {
        let anchors = [pin.to_vec()];
        chain.contains(&anchors[0])
            && chain::verify(&chain[0], &chain[1..], &anchors, self.now, chain::Use::Server).is_ok()
    }
}

fn own_key(key: &SigningKey) -> Vec<u8> {
    ca::csr(key, "server").unwrap()
}

#[test]
fn each_connection_string_outlasts_its_rotations_whether_or_not_central_renews() {
    // Central has never signed, is gone after some renewals, or stays.
    for renewals in [0, 1, 3, 9] {
        let mut server = Server::new();
        let issuer = Authority::self_signed("License Server 00", 7_300, START).unwrap();
        let mut pins = vec![server.pin()];
        let kept = if renewals == 0 { 5 } else { 4 };
        for step in 0..9 {
            if step < renewals {
                server.certify(&issuer, own_key);
            }
            server.now = server.now.plus(200 * Millis::DAY);
            let name = format!("licenses-{step}.example");
            let settings = Settings { host_common_name: name.clone(), ..server.state.settings().clone() };
            server.run(Command::SetSettings { settings });
            let chain = server.chain();
            assert!(pki::import::covers(&chain[0], &name) && chain.len() <= JAVA_CHAIN);
            for (age, pin) in pins.iter().rev().enumerate() {
                assert_eq!(server.is_trusted(&chain, pin), age <= kept, "{renewals} renewals, step {step}, age {age}");
            }
            assert_eq!(server.is_trusted(&chain, issuer.cert_der()), step < renewals, "{renewals}, step {step}");
            server.rotate();
            pins.push(server.pin());
        }
    }
}

#[test]
fn a_wrong_certificate_from_central_does_not_lock_out_other_products() {
    let mut server = Server::new();
    let issuer = Authority::self_signed("License Server 00", 7_300, START).unwrap();
    server.certify(&issuer, |_| own_key(&SigningKey::generate(Algorithm::Es256).unwrap()));
    assert!(server.is_trusted(&server.chain(), &server.pin()));
    server.now = START.plus(30 * Millis::DAY);
    server.certify(&issuer, own_key);
    server.now = START;
    assert_eq!(server.chain()[1..], [server.pin()], "its dates would fail Java's check");
}

#[test]
fn a_former_ca_is_retired_after_90_days() {
    let mut server = Server::new();
    server.rotate();
    let retired =
        |days| server.state.ca_lineage().iter().filter(|ca| ca.is_retired(START.plus(days * Millis::DAY))).count();
    assert_eq!([89, 90, 9_000].map(retired), [0, 1, 1]);
}
