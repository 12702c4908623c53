//! A license server in memory: one state, faults on request, real TLS on loopback.

use conformance::server::{authority, leaf, restored};
use license::{
    AccountId, AccountKeys, AccountRequest, Command, Entitlement, Millis, Outcome, Record, RecordKey, Request, Role,
    Sealed, State, User, VirtualAccountId,
};
use machine::Clock;
use net::{Limits, serve_tls};
use pki::ca::{Authority, Leaf, Purpose, certificates_pem, csr};
use pki::jws::{Algorithm, SigningKey};
use pki::seal::Sealer;
use pki::tls::{Identity, ServerTls};
use std::assert_matches;

use ledger::{self, Ledger, MemoryLedger, Observer, ProposeError};
use product::{ProductContext, Routers, Serving, ServingGuard, routers, token_hash};
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use telemetry::Metrics;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

pub const TOKEN: &str = "a-good-registration-token";
pub const BASE: &str = "PRIME_BASE";
pub const LIFECYCLE: &str = "PRIME_LIFECYCLE";
pub const SECRET: &str = "SECRET_CRYPTO";

/// The error of the next proposal.
#[derive(Clone, Debug)]
pub enum Fault {
    Busy,
    NotActive,
    Stopped,
    /// Not carried out, but the caller does not know this.
    UnknownBefore,
    /// Carried out, but the caller does not know this.
    UnknownAfter,
}

impl From<Fault> for ledger::Fault {
    fn from(fault: Fault) -> Self {
        match fault {
            Fault::Busy => Self::Before(ProposeError::Busy { retry_after_ms: 20 }),
            Fault::NotActive => Self::Before(ProposeError::NotActive { active: Some("secondary-node".into()) }),
            Fault::Stopped => Self::Before(ProposeError::Stopped { why: "the disk failed".into() }),
            Fault::UnknownBefore => Self::Before(ProposeError::Unknown { why: "quorum lost".into() }),
            Fault::UnknownAfter => Self::After(ProposeError::Unknown { why: "leadership lost".into() }),
        }
    }
}

/// Checks each new state, and can delay the end of leases.
#[derive(Default)]
pub struct Checker {
    /// While a test writes to it, commands that end leases have no outcome.
    pub hold: tokio::sync::RwLock<()>,
    pub held: tokio::sync::Notify,
    /// How many registrations were proposed.
    pub registrations: AtomicUsize,
    /// How many commands of any kind were proposed.
    pub commands: AtomicUsize,
}

#[async_trait::async_trait]
impl Observer for Checker {
    async fn submitted(&self, request: &Request) {
        assert_eq!(request.id, None);
        self.commands.fetch_add(1, Ordering::SeqCst);
        if matches!(request.command, Command::Register { .. }) {
            self.registrations.fetch_add(1, Ordering::SeqCst);
        }
        if matches!(request.command, Command::EndLeases { .. }) {
            self.held.notify_one();
            drop(self.hold.read().await);
        }
    }

    fn applied(&self, _: &Request, _: &Outcome, state: &State) {
        assert_eq!(state.check(), Vec::<String>::new());
    }
}

pub struct Guard(Mutex<Serving>);

impl ServingGuard for Guard {
    fn serving(&self) -> Serving {
        self.0.lock().unwrap().clone()
    }
}

/// The real time plus an offset, which a test changes.
#[derive(Clone, Default)]
pub struct TestClock(Arc<AtomicI64>);

impl TestClock {
    pub fn forward(&self, ms: u64) {
        self.0.fetch_add(i64::try_from(ms).unwrap(), Ordering::SeqCst);
    }

    pub fn back(&self, ms: u64) {
        self.0.fetch_sub(i64::try_from(ms).unwrap(), Ordering::SeqCst);
    }

    /// The same as the wall clock of a product.
    pub fn product(&self) -> client::Clock {
        let wall = self.clock();
        Box::new(move || client::Now { wall: wall().0, ..client::now() })
    }

    pub fn clock(&self) -> Clock {
        let (offset, real) = (Arc::clone(&self.0), machine::wall_clock());
        Arc::new(move || Millis(real().0.checked_add_signed(offset.load(Ordering::SeqCst)).unwrap()))
    }
}

/// One ledger and its keys. Any number of nodes can serve it.
pub struct Site {
    pub ledger: Arc<MemoryLedger<Checker>>,
    pub clock: TestClock,
    pub account: AccountId,
    pub va: VirtualAccountId,
    pub root_der: Vec<u8>,
    sealer: Sealer,
    tls_ca: Authority,
}

impl Site {
    /// Restores the server from `backup`, an earlier state.
    pub fn restore(&self, backup: &State) {
        let restored = restored(backup, self.ledger.now());
        assert_eq!(restored.check(), Vec::<String>::new());
        self.ledger.replace(restored);
    }

    /// An active account TEST with a token and with licenses, of which 2 BASE are purchased.
    pub fn new() -> Self {
        let clock = TestClock::default();
        let now = (clock.clock())();
        let ledger = MemoryLedger::new(clock.clock(), Checker::default());
        let administrator = User::new("admin".into(), Role::SystemAdministrator, Sealed(vec![1]), false);
        assert_eq!(
            ledger.apply(Command::Initialize {
                server_uid: "00".repeat(16),
                administrator,
                data_version: license::DATA_VERSION
            }),
            Outcome::Done
        );
        let sealer = Sealer::generate();
        let tls_ca = Authority::self_signed("Cluster CA", 3_650, now).unwrap();
        let root = Authority::self_signed("Vendor Root", 7_300, now).unwrap();
        let root_der = root.cert_der().to_vec();
        let mut site = Self { ledger, clock, account: AccountId(0), va: VirtualAccountId(0), root_der, sealer, tls_ca };
        site.account = site.add_account(&root, "TEST", true);
        site.va = site.ledger.state().account(site.account).unwrap().default_va;
        site.add_token(site.va, TOKEN, 0, 30, false);
        site
    }

    pub fn add_account(&self, root: &Authority, name: &str, activate: bool) -> AccountId {
        let now = (self.clock.clock())();
        let issuing = authority(Algorithm::Es256, |csr| root.issue_ca(csr, "Issuing CA", now, 3_650, 1)).unwrap();
        let signer = SigningKey::generate(Algorithm::EdDsa).unwrap();
        let request = AccountRequest {
            name: name.into(),
            smart_account: format!("{name} Smart Account"),
            virtual_account: "Site".into(),
            ..AccountRequest::default()
        };
        let Outcome::Created(account) = self.ledger.apply(Command::RequestAccount(request)) else { panic!("account") };
        let ca = authority(Algorithm::Es256, |csr| issuing.issue_account_ca(csr, "Account CA", account, now, 3_650))
            .unwrap();
        let account = AccountId(account);
        let keys = AccountKeys {
            ca_csr: vec![1],
            ca_key: self.sealer.seal(AccountKeys::CA_KEY_CONTEXT, ca.key_pkcs8()),
            signer_key: self.sealer.seal(AccountKeys::SIGNER_KEY_CONTEXT, &signer.to_pkcs8_der().unwrap()),
            ca_chain: Vec::new(),
            signer_cert: Vec::new(),
        };
        assert_eq!(self.ledger.apply(Command::ApproveAccount { account, keys }), Outcome::Done);
        if activate {
            let leaf = Leaf { not_after: now.plus(3_650 * Millis::DAY), ..leaf(Purpose::DocumentSigner, &[], now) };
            let signer_cert =
                ca.issue_leaf(&csr(&signer.for_answers(Algorithm::Es256).unwrap(), "signer").unwrap(), &leaf).unwrap();
            let chain = [&ca, &issuing, root].map(|a| a.cert_der().to_vec());
            let command = Command::ActivateAccount {
                account,
                ca_chain: chain.to_vec(),
                signer_cert,
                entitlements: entitlements(now),
                response: [0; 32],
                signed: None,
                proofs: Default::default(),
                term_ends: Default::default(),
            };
            assert_eq!(self.ledger.apply(command), Outcome::Done);
        }
        account
    }

    pub fn add_token(
        &self,
        va: VirtualAccountId,
        token: &str,
        max_uses: u64,
        expires_days: u64,
        export_controlled: bool,
    ) {
        let command = self.token_command(va, token, max_uses, expires_days, export_controlled);
        assert_matches!(self.ledger.apply(command), Outcome::Created(_));
    }

    pub fn token_command(
        &self,
        va: VirtualAccountId,
        token: &str,
        max_uses: u64,
        expires_days: u64,
        export_controlled: bool,
    ) -> Command {
        Command::CreateToken {
            va,
            hash: token_hash(token),
            sealed: self.sealer.seal("token", token.as_bytes()),
            description: String::new(),
            expires_days,
            max_uses,
            export_controlled,
            replaces: None,
            is_for_jobs: false,
            never_expires: false,
            user: String::new(),
            group: None,
        }
    }

    /// The vendor sets the policy of BASE.
    pub fn set_policy(&self, policy: license::Policy) {
        self.change_base(|base| base.policy = policy);
    }

    /// The vendor changes the entitlement of BASE.
    pub fn change_base(&self, change: impl FnOnce(&mut Entitlement)) {
        let (account, mut entitlements) = (self.account, entitlements(Millis(0)));
        change(&mut entitlements[0]);
        let Outcome::SyncBegun { seq } = self.ledger.apply(Command::BeginSync { account }) else { panic!("sync") };
        let complete = Command::CompleteSync {
            account,
            seq,
            entitlements,
            response: [1; 32],
            signed: None,
            certified: None,
            receipts: Default::default(),
            proofs: Default::default(),
            term_ends: Default::default(),
            lost_after: None,
        };
        assert_eq!(self.ledger.apply(complete), Outcome::Done);
    }

    /// Starts a node that serves the ledger.
    pub async fn serve(&self) -> Node {
        self.serve_with(Limits::default()).await
    }

    pub async fn serve_with(&self, limits: Limits) -> Node {
        let tls = ServerTls::new(&self.identity("127.0.0.1"), &[b"http/1.1"]).unwrap();
        let guard = Arc::new(Guard(Mutex::new(Serving::Active)));
        let context = self.context(guard.clone());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let shutdown = CancellationToken::new();
        let Routers { product, leases, .. } = routers(context);
        tokio::spawn(shutdown.clone().run_until_cancelled_owned(leases.watch()));
        let task = tokio::spawn(serve_tls(listener, tls.clone(), product, limits, shutdown.clone()));
        Node { port, tls, guard, shutdown, task, ca_pem: self.ca_pem() }
    }

    fn context(&self, serving: Arc<Guard>) -> ProductContext {
        ProductContext {
            ledger: self.ledger.clone(),
            serving,
            sealer: self.sealer.clone(),
            metrics: Arc::new(Metrics::default()),
            clock: self.clock.clock(),
        }
    }

    pub fn files(&self) -> product::Files {
        product::Files::new(self.context(Arc::new(Guard(Mutex::new(Serving::Active)))), "admin", None)
    }

    /// The routers of a node that serves.
    pub fn routers(&self) -> Routers {
        routers(self.context(Arc::new(Guard(Mutex::new(Serving::Active)))))
    }

    pub fn ca_pem(&self) -> String {
        certificates_pem([self.tls_ca.cert_der()])
    }

    /// A TLS certificate for `host`.
    pub fn identity(&self, host: &str) -> Identity {
        let now = (self.clock.clock())();
        let key = SigningKey::generate(Algorithm::Es256).unwrap();
        let leaf = leaf(Purpose::Server, &[host], now);
        let cert = self.tls_ca.issue_leaf(&csr(&key, "server").unwrap(), &leaf).unwrap();
        Identity { chain: vec![cert], key_pkcs8: key.to_pkcs8_der().unwrap() }
    }

    /// Everything except the state time. A refused request must not change it.
    pub fn records(&self) -> Vec<(RecordKey, Record)> {
        self.ledger.state().records().filter(|(key, _)| *key != RecordKey::Meta).collect()
    }

    /// The licenses in use in the account's default virtual account.
    pub fn in_use(&self, tag: &str) -> u64 {
        let state = self.ledger.state();
        let license = state.license_by_tag(self.account, tag).unwrap().id;
        state.pool(self.va, license).map_or(0, |pool| pool.in_use)
    }

    pub fn instances(&self) -> u64 {
        self.ledger.state().instance_count()
    }
}

fn entitlements(now: Millis) -> Vec<Entitlement> {
    use license::{Billing, Term};
    let entitlement = |tag: &str, name: &str, purchased: u64, export_controlled| {
        let term = Term { quantity: purchased, start: now, end: None, billing: Billing::Prepaid, series: 0 };
        let terms = if purchased > 0 { vec![term] } else { Vec::new() };
        Entitlement {
            tag: tag.into(),
            name: name.into(),
            export_controlled,
            terms,
            covered_by: vec![],
            policy: Default::default(),
        }
    };
    vec![
        entitlement(BASE, "Prime Infrastructure 3.x BASE", 2, false),
        entitlement(LIFECYCLE, "Prime Infrastructure 3.x Lifecycle", 0, false),
        entitlement(SECRET, "Strong Cryptography", 5, true),
    ]
}

/// One serving node.
pub struct Node {
    pub port: u16,
    pub tls: ServerTls,
    pub ca_pem: String,
    guard: Arc<Guard>,
    shutdown: CancellationToken,
    task: JoinHandle<()>,
}

impl Node {
    pub fn url(&self) -> url::Url {
        format!("https://127.0.0.1:{}/SmartTransport", self.port).parse().unwrap()
    }

    pub fn become_(&self, serving: Serving) {
        *self.guard.0.lock().unwrap() = serving;
    }

    /// Stops the node in order. Fails if this takes longer than its limits allow.
    pub async fn stop(self) {
        self.shutdown.cancel();
        tokio::time::timeout(std::time::Duration::from_secs(10), self.task).await.expect("it stops").unwrap();
    }
}
