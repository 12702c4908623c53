//! Central, one server and its products, without a network. Only a test moves their clock.

use super::{DAY, HOUR, PLACES, SECOND, START};
use agent::message::{Answer, AnswerBody, PATHS, SignedAnswer};
use agent::{Action, AgentError, Call, Core, Event, LicenseCount, Now, RootPin, Setup, Status};
use axum::body::{Body, to_bytes};
use central::Service;
use central::admin::{AccountRow, AddOrder, Booking, Caller, NewLine, OrderAction, Reply, Request};
use ledger::{Ledger, MemoryLedger};
use license::{
    AccountId, AccountRequest, Changes, Command, DATA_VERSION, InstanceId, LicenseId, Millis, Outcome, Record, Rights,
    Role, Sealed, Seat, Silent, State, User, VirtualAccountId,
};
use pki::seal::Sealer;
use product::{Files, ProductContext, Serving, router, token_hash};
use std::assert_matches;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use store::codec;
use tower::ServiceExt;
use upstream::{Upstream, UpstreamError, VendorRoot};

pub struct Rig {
    pub central: Service,
    pub customer: String,
    pub ledger: Arc<MemoryLedger>,
    pub account: AccountId,
    pub places: Vec<VirtualAccountId>,
    root: VendorRoot,
    pub context: ProductContext,
    pub upstream: Upstream,
    router: axum::Router,
    /// When the active node has last heard each instance.
    heard: BTreeMap<InstanceId, u64>,
    serial: u32,
    /// How far the server's clock is ahead of all others.
    clock_error: Arc<AtomicU64>,
    pub runtime: tokio::runtime::Runtime,
    pub dir: tempfile::TempDir,
}

pub struct Product {
    core: Core,
    saved: Vec<u8>,
    pub setup: Setup,
    pub id: InstanceId,
    /// The time of the last answer, and of the last one that was a signed authorization.
    pub heard: u64,
    pub authorized: u64,
}

pub fn counts(tag: &str, count: u64) -> Vec<LicenseCount> {
    (count > 0).then(|| LicenseCount { tag: tag.into(), count }).into_iter().collect()
}

pub fn time(text: &str) -> u64 {
    text.parse::<jiff::Timestamp>().unwrap().as_millisecond().unsigned_abs()
}

pub fn purchase(reference: &str, lines: Vec<NewLine>) -> OrderAction {
    let (smart_account, virtual_account) = ("Example".into(), "Site".into());
    OrderAction::Add(AddOrder {
        smart_account,
        virtual_account,
        virtual_account_id: None,
        reference: Some(reference.into()),
        lines,
        billing_period: None,
    })
}

impl Rig {
    /// At noon of the first day, with a registered account that has no licenses.
    pub fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let home = dir.path().join("central");
        let ledger = MemoryLedger::new(Arc::new(|| Millis(START + 12 * HOUR)), ());
        let clock_error = Arc::default();
        let clock = true_clock(&ledger, &clock_error);
        let central = Service::create(&home, "Test", None, &Caller::operator("shop"), clock).unwrap();
        let root = VendorRoot::from_file(&home.join("vendor-root.pem")).unwrap();
        let administrator = User::new("admin".into(), Role::SystemAdministrator, Sealed(vec![1]), false);
        ledger.must(Command::Initialize { server_uid: "01".repeat(16), administrator, data_version: DATA_VERSION });
        let create = |command| match ledger.must(command) {
            Outcome::Created(id) => id,
            other => panic!("{other:?}"),
        };
        let account = AccountId(create(Command::RequestAccount(AccountRequest {
            name: "TEST".into(),
            requested_by: "admin".into(),
            smart_account: "Example".into(),
            virtual_account: "Site".into(),
            ..AccountRequest::default()
        })));
        let context = ProductContext {
            ledger: ledger.clone(),
            serving: Arc::new(Serving::Active),
            sealer: Sealer::generate(),
            metrics: Arc::default(),
            clock: ledger.clock(),
        };
        let (upstream, router) = node(&context, &root);
        let mut rig = Self {
            central,
            ledger: ledger.clone(),
            account,
            places: Vec::new(),
            root,
            context,
            upstream,
            router,
            heard: BTreeMap::new(),
            serial: 0,
            clock_error,
            runtime: tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap(),
            dir,
            customer: "Example".into(),
        };
        rig.register_account();
        rig.places.push(rig.state().account(account).unwrap().default_va);
        for name in &PLACES[1..] {
            rig.places.push(VirtualAccountId(create(Command::CreateVirtualAccount { account, name: (*name).into() })));
        }
        rig
    }

    fn register_account(&self) {
        self.ask(Request::CreateAccount { smart_account: "Example".into(), virtual_accounts: vec!["Site".into()] });
        let error = self.runtime.block_on(self.upstream.approve_account(self.account, "admin")).unwrap_err();
        assert_matches!(error, UpstreamError::NoCentral, "{error}");
        self.central.answer(&self.upstream.registration_request(self.account).unwrap()).unwrap_err();
        let Reply::Registrations(rows) = self.ask(Request::ListRegistrations) else { panic!() };
        self.ask(Request::ApproveRegistration { id: rows[0].id.clone() });
        self.synchronize();
    }

    pub fn now(&self) -> u64 {
        self.ledger.now().0 - self.clock_error.load(Ordering::SeqCst)
    }

    fn clocks(&self) -> Now {
        Now { wall: self.now(), uptime: self.now() - START + DAY, boot: 1 }
    }

    /// Gives the next step a time of its own.
    pub fn tick(&self) -> u64 {
        self.ledger.ahead.fetch_add(SECOND, Ordering::SeqCst);
        self.now()
    }

    /// Also reports silent holders in the place of `Leases::watch`, which uses the real clock.
    pub fn go_to(&self, time: u64) {
        self.ledger.ahead.fetch_add(time - self.now(), Ordering::SeqCst);
        self.ledger.must(Command::PassTime);
        let state = self.state();
        for (instance, lease) in state.seat_holders() {
            let (number, for_ms) = (state.instance(instance).unwrap().number(), time - self.heard[&instance]);
            if for_ms >= Seat::patience(lease) {
                let silent = vec![Silent { instance, number, for_ms }];
                self.ledger.must(Command::EndLeases { term: state.meta().last_batch.0, silent });
            }
        }
    }

    pub fn ask(&self, request: Request) -> Reply {
        self.central.request(&Caller::operator("shop"), request).unwrap()
    }

    /// Returns whether central took it as a repeat.
    pub fn order(&self, request: impl Into<Booking>) -> bool {
        let Reply::Order(reply) = self.ask(Request::Book(request.into())) else { panic!() };
        reply.repeated
    }

    pub fn sync_is_due(&self) -> bool {
        let state = self.state();
        upstream::schedule::is_due(&state, state.account(self.account).unwrap(), self.ledger.now())
    }

    pub fn rename(&mut self) {
        let name = format!("Example {} A/S", self.now());
        let smart_account = std::mem::replace(&mut self.customer, name.clone());
        self.ask(Request::RenameAccount { smart_account, name });
    }

    pub fn back_up(&self) -> PathBuf {
        let to = self.dir.path().join(self.now().to_string());
        let backup = central::take_backup(&self.central, &Caller::operator("shop"), "a test").unwrap();
        central::internals::unpack(backup, &to).unwrap();
        to
    }

    pub fn restore(&mut self, backup: &Path) {
        self.central = Service::open(backup, true_clock(&self.ledger, &self.clock_error)).unwrap();
    }

    /// The vendor releases the account by mistake, and gives the customer a new code.
    pub fn reconnect(&self) {
        self.ask(Request::Release { server: "01".repeat(16), account: "TEST".into() });
        let request =
            Request::AddCode { smart_account: self.customer.clone(), virtual_account: "Site".into(), days: 1 };
        let Reply::Code { code, .. } = self.ask(request) else { panic!() };
        self.ledger.must(Command::ReconnectAccount {
            account: self.account,
            smart_account: self.customer.clone(),
            virtual_account: "Site".into(),
            code: self.context.sealer.seal(license::Account::CODE_CONTEXT, code.as_bytes()),
        });
    }

    pub fn at_central(&self) -> AccountRow {
        let Reply::Accounts(mut rows) = self.ask(Request::ListAccounts) else { panic!() };
        rows.remove(0)
    }

    pub fn synchronize(&self) {
        let request = self.runtime.block_on(self.upstream.request(self.account, "admin")).unwrap();
        let response = self.central.answer(&request.document).unwrap();
        self.runtime.block_on(self.upstream.import(&response, false, "admin")).unwrap();
    }

    pub fn state(&self) -> Arc<State> {
        self.ledger.state()
    }

    pub fn license(&self, tag: &str) -> LicenseId {
        self.state().license_by_tag(self.account, tag).unwrap().id
    }

    pub fn in_use(&self, place: usize, tag: &str) -> u64 {
        self.state().pool(self.places[place], self.license(tag)).map_or(0, |pool| pool.in_use)
    }

    /// The rows of the report "License position" for a day, by the names of the columns.
    pub fn position(&self, at: u64) -> Vec<BTreeMap<String, String>> {
        let state = self.state();
        let scope = reports::Scope::new(&state, Rights::on_server(Role::SystemAdministrator), Some(self.account.0));
        let asked = web::list::Asked::read(&format!("/?format=csv&until={}", Millis(at).day()).parse().unwrap());
        let lists = listing::Lists::new(self.ledger.clone());
        let csv = (reports::Report::named("position").unwrap().table)(&scope, &asked, &lists).csv;
        let cells = |line: &str| line.split(',').map(|cell| cell.replace(['"', '\u{feff}'], "")).collect::<Vec<_>>();
        let names = cells(csv.lines().next().unwrap());
        csv.lines().skip(1).map(|line| names.iter().cloned().zip(cells(line)).collect()).collect()
    }

    /// Another node goes on in a new term. It has only the stored records.
    pub fn fail_over(&mut self) {
        let (old, now) = (self.state(), self.now());
        let stored = |record: Record| codec::decode::<Record>(&codec::encode(&record).unwrap()).unwrap();
        let mut state = State::from_records(old.records().map(|(key, record)| (key, stored(record))));
        assert!(state == *old, "the records give another state");
        let term = state.meta().last_batch.0 + 1;
        let node_id = 1 + term % 2;
        assert!(state.admit_batch((term, node_id, 1), &mut Changes::new()));
        self.ledger.replace(state);
        self.ledger.must(Command::Resume { node_id, term, cause: "a test".into(), planned: false, gap_ms: 0 });
        (self.upstream, self.router) = node(&self.context, &self.root);
        self.heard.values_mut().for_each(|heard| *heard = now);
    }

    /// The server is off for this long.
    pub fn start_after(&mut self, outage: u64) {
        self.ledger.ahead.fetch_add(outage, Ordering::SeqCst);
        self.fail_over();
    }

    pub fn start_with_clock_ahead(&mut self, error: u64) {
        self.clock_error.store(error, Ordering::SeqCst);
        self.start_after(error);
    }

    /// The clock of the running server jumps ahead.
    pub fn doubt_clock(&self, error: u64) {
        self.clock_error.store(error, Ordering::SeqCst);
        self.ledger.ahead.fetch_add(error, Ordering::SeqCst);
        self.ledger.behind.store(error, Ordering::SeqCst);
    }

    pub fn correct_clock(&self) {
        self.ledger.ahead.fetch_sub(self.clock_error.swap(0, Ordering::SeqCst), Ordering::SeqCst);
        self.ledger.behind.store(0, Ordering::SeqCst);
        self.ledger.must(Command::PassTime);
    }

    /// A new product of version 2.0, and the call that registers it.
    pub fn unpack(&mut self, place: usize, settings: &[&str]) -> (Product, Call) {
        self.serial += 1;
        let (token, sn) = (format!("registration-token-{}", self.serial), format!("sn={}", self.serial));
        self.ledger.must(Command::CreateToken {
            va: self.places[place],
            hash: token_hash(&token),
            sealed: self.context.sealer.seal("token", token.as_bytes()),
            description: String::new(),
            expires_days: 1,
            max_uses: 1,
            export_controlled: false,
            replaces: None,
            is_for_jobs: false,
            never_expires: false,
            user: String::new(),
            group: None,
        });
        let url = "url=https://server.invalid/SmartTransport";
        let usual = [url, "pid=CAD", &sn, "product_type=CAD", "software_version=2.0", "require_proof=true"];
        let mut setup = Setup::parse(usual.iter().chain(settings).copied()).unwrap();
        let state = self.state();
        let account = state.account(state.virtual_account(self.places[place]).unwrap().account).unwrap();
        setup.settings.root = Some(RootPin::Certificate(account.root().unwrap().to_vec()));
        let core = Core::open_with(None, setup.clone(), self.clocks()).unwrap();
        let product = Product { core, saved: Vec::new(), setup, id: InstanceId(0), heard: 0, authorized: 0 };
        (product, Call::Register { token, new_key: false })
    }

    pub fn install(&mut self, place: usize, settings: &[&str]) -> Product {
        let (mut product, register) = self.unpack(place, settings);
        self.call(&mut product, register).unwrap();
        product.id = InstanceId(self.status(&product).instance.unwrap().parse().unwrap());
        product
    }

    pub fn restart(&self, product: &mut Product) {
        product.core = Core::open_with(Some(&product.saved), product.setup.clone(), self.clocks()).unwrap();
    }

    pub fn status(&self, product: &Product) -> Status {
        product.core.status(self.clocks())
    }

    pub fn call(&mut self, product: &mut Product, call: Call) -> Result<(), AgentError> {
        self.run(product, Event::Call(call))
    }

    /// Without the random minutes that the agent adds, so that a seed repeats its run.
    pub fn contact_is_due(&self, product: &Product) -> bool {
        self.status(product).next_contact.is_some_and(|next| time(&next) <= self.now())
    }

    /// Does what the agent finds due.
    pub fn maintain(&mut self, product: &mut Product) -> Result<(), AgentError> {
        for _ in 0..8 {
            if product.core.due_in(self.clocks()) > 0 {
                return Ok(());
            }
            self.call(product, Call::Maintain)?;
        }
        panic!("the agent floods the server: {:?}", self.status(product));
    }

    /// Is the host of an agent. An administrator carries its files to the server and back.
    pub fn run(&mut self, product: &mut Product, mut event: Event) -> Result<(), AgentError> {
        let mut last = Vec::new();
        loop {
            event = match product.core.step(event, self.clocks()) {
                Action::Save => {
                    product.saved = product.core.state().unwrap();
                    Event::Saved
                }
                Action::Send(request) => {
                    let (status, body) = self.post(request.body);
                    product.heard = self.now();
                    self.heard.insert(product.id, product.heard);
                    if authorizes(&body) {
                        product.authorized = product.heard;
                    }
                    last.clone_from(&body);
                    Event::Answer { status, body }
                }
                Action::Write(file) => {
                    let files = Files::new(self.context.clone(), "admin", None);
                    Event::Call(Call::Import(self.runtime.block_on(files.answer(&file)).unwrap().document.into_bytes()))
                }
                Action::Wait(_) => panic!("the agent did not accept {}", String::from_utf8_lossy(&last)),
                Action::Done(result) => return result,
            };
        }
    }

    fn post(&mut self, body: Vec<u8>) -> (u16, Vec<u8>) {
        // The limit for each source uses the real clock, on which years would be a flood.
        self.serial += 1;
        let peer = net::Peer((Ipv4Addr::from_bits(Ipv4Addr::LOCALHOST.to_bits() + self.serial), 1).into());
        let request = http::Request::post(PATHS[0]).extension(peer).body(Body::from(body)).unwrap();
        self.runtime.block_on(async {
            let response = self.router.clone().oneshot(request).await.unwrap();
            (response.status().as_u16(), to_bytes(response.into_body(), usize::MAX).await.unwrap().to_vec())
        })
    }
}

fn true_clock(ledger: &MemoryLedger, error: &Arc<AtomicU64>) -> machine::Clock {
    let (clock, error) = (ledger.clock(), error.clone());
    Arc::new(move || Millis(clock().0 - error.load(Ordering::SeqCst)))
}

fn node(context: &ProductContext, root: &VendorRoot) -> (Upstream, axum::Router) {
    let ProductContext { ledger, sealer, clock, .. } = context.clone();
    (Upstream::new(ledger, sealer, root.clone(), clock).unwrap(), router(context.clone()))
}

fn authorizes(body: &[u8]) -> bool {
    serde_json::from_slice::<SignedAnswer>(body).is_ok_and(|signed| {
        let payload = signed.jws.payload_unverified().unwrap();
        matches!(serde_json::from_slice(&payload), Ok(Answer { body: AnswerBody::Authorized(_), .. }))
    })
}
