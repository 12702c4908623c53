//! Central and one server with a clock that stands still, for tests that live through years.

use super::*;
pub use central::admin::{Day, OrderReply};
pub use serde_json::{Value, json};
use std::sync::atomic::AtomicU64;

pub struct Shop {
    pub dir: tempfile::TempDir,
    pub service: Service,
    pub ledger: Arc<Memory>,
    pub account: AccountId,
    now: Arc<AtomicU64>,
    sealer: Sealer,
    pub node: Upstream,
}

pub fn midnight(day: &str) -> u64 {
    day.parse::<Day>().unwrap().start().0
}

/// `members` and the names of the customer.
pub fn of_customer(mut members: Value) -> Value {
    (members["smart_account"], members["virtual_account"]) = ("Example".into(), "Default".into());
    members
}

pub fn all_events() -> Value {
    json!({"event-feed": {"after": 0, "limit": u64::MAX}})
}

impl Shop {
    /// It is noon of 2030-01-10. The license X is in the catalog.
    pub fn new() -> Self {
        let (dir, now) = (tempfile::tempdir().unwrap(), Arc::new(AtomicU64::new(0)));
        now.store(midnight("2030-01-10") + Millis::DAY / 2, Ordering::SeqCst);
        let (home, time) = (dir.path().join("central"), now.clone());
        let ledger = Memory::new(Arc::new(move || Millis(time.load(Ordering::SeqCst))), Begun::default());
        begin(&ledger, SERVER, "");
        let service = Service::create(&home, "Test", None, &operator(), ledger.clock()).unwrap();
        let sealer = Sealer::generate();
        let node = node(&ledger, &sealer, VendorRoot::from_file(&home.join("vendor-root.pem")).unwrap());
        let account = request_account(&ledger, "TEST", "Default");
        let shop = Self { dir, service, ledger, account, now, sealer, node };
        shop.create_customer();
        shop.entitle(json!({"name": "Ex"})).unwrap();
        shop
    }

    pub fn create_customer(&self) {
        self.ask(json!({"create-account": {"smart_account": "Example", "virtual_accounts": ["Default"]}})).unwrap();
    }

    pub fn now(&self) -> u64 {
        self.now.load(Ordering::SeqCst)
    }

    /// Sets the clock to noon of this day, and lets central remove old records.
    pub fn go_to(&self, day: &str) {
        self.now.store(midnight(day) + Millis::DAY / 2, Ordering::SeqCst);
        // Only a server that has become silent needs this.
        _ = self.ask(json!({"readopt": {"server": SERVER}}));
    }

    /// Carries out a [`Request`] in JSON. Returns the content of the reply.
    pub fn ask(&self, request: Value) -> Result<Value, String> {
        self.ask_as(&operator(), request)
    }

    pub fn ask_as(&self, caller: &Caller, request: Value) -> Result<Value, String> {
        let reply =
            self.service.request(caller, serde_json::from_value(request).unwrap()).map_err(|e| e.to_string())?;
        Ok(json!(reply).as_object().unwrap().values().next().unwrap().clone())
    }

    fn order(&self, request: Value) -> Result<OrderReply, String> {
        self.ask(json!({"order": request})).map(|reply| serde_json::from_value(reply).unwrap())
    }

    pub fn add(&self, reference: &str, lines: Value) -> Result<OrderReply, String> {
        self.order(json!({"add": of_customer(json!({"reference": reference, "lines": lines}))}))
    }

    pub fn act(&self, verb: &str, order: &str, body: Value) -> Result<OrderReply, String> {
        self.order(json!({verb: [order, body]}))
    }

    pub fn entitle(&self, mut members: Value) -> Result<Value, String> {
        members["tag"] = "X".into();
        self.ask(json!({"set-license": of_customer(members)}))
    }

    pub fn customer(&self) -> Value {
        self.ask(json!("list-accounts")).unwrap()[0].clone()
    }

    pub fn license(&self) -> documents::LicenseTerms {
        let all: Vec<documents::LicenseTerms> = serde_json::from_value(self.customer()["licenses"].clone()).unwrap();
        all.into_iter().find(|license| license.tag == "X").unwrap()
    }

    /// The quantity of X at noon of these days, which are not past.
    pub fn has<const N: usize>(&self, days: [&str; N]) -> [u64; N] {
        days.map(|day| self.license().purchased_at(Millis(midnight(day) + Millis::DAY / 2)))
    }

    pub fn events(&self, kind: &str) -> Vec<Value> {
        let all = self.ask(all_events()).unwrap();
        all.as_array().unwrap().iter().filter(|e| e["kind"] == kind).map(|e| e["message"].clone()).collect()
    }

    pub async fn register(&self) -> documents::RegistrationResponse {
        self.node.approve_account(self.account, "admin").await.unwrap_err();
        self.exchange().await
    }

    pub async fn sync(&self) -> SyncResponse {
        self.exchange().await
    }

    async fn exchange<T: documents::Body>(&self) -> T {
        let request = self.node.request(self.account, "admin").await.unwrap();
        let response = answered(&self.service, &request.document).unwrap();
        self.node.import(&response, false, "admin").await.unwrap();
        Unverified::parse(&response).unwrap().claims().unwrap()
    }

    pub async fn request_file(&self) -> Vec<u8> {
        self.node.request(self.account, "admin").await.unwrap().document
    }

    /// The server's next request, to change it for [`Self::send`].
    pub async fn next_request(&self) -> SyncRequest {
        let request = self.node.request(self.account, "admin").await.unwrap();
        Unverified::parse(&request.document).unwrap().claims().unwrap()
    }

    /// Sends the request in place of the server, and makes it the one that follows.
    pub fn send(&self, request: &mut SyncRequest) -> SyncResponse {
        let response = self.service.answer(&forge(&self.ledger.state(), &self.sealer, self.account, request)).unwrap();
        let key = self.service.keys().signer().0.public_key();
        let response = Unverified::parse(&response).unwrap().verify(&key).unwrap();
        (request.seq, request.previous) = (request.seq + 1, response.digest);
        response.body
    }

    /// Stops central, gives its store to `change`, and starts it again.
    pub fn with_store(self, change: impl FnOnce(&central::Store)) -> Self {
        use central::Store;
        let home = self.dir.path().join("central");
        drop(self.service);
        change(&unlocked(|| Store::open(&home)));
        Self { service: unlocked(|| Service::open(&home, self.ledger.clock())), ..self }
    }
}

/// A child process of another test may hold the lock for a moment.
fn unlocked<T, E: std::fmt::Display>(open: impl Fn() -> Result<T, E>) -> T {
    let end = Instant::now() + DEADLINE;
    loop {
        match open() {
            Ok(opened) => return opened,
            Err(error) => assert!(error.to_string().contains("in use") && Instant::now() < end, "{error}"),
        }
        std::thread::yield_now();
    }
}

#[track_caller]
pub fn refuses<T: std::fmt::Debug>(result: Result<T, String>, why: &str) {
    let error = result.unwrap_err();
    assert!(error.contains(why), "{error}");
}
