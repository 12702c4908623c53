//! Servers that are silent for 90 days.

use super::*;
use std::assert_matches;

/// Central without its network, with a clock that the test controls.
struct Quiet {
    _dir: tempfile::TempDir,
    service: Service,
    ledger: Arc<Memory>,
    node: Upstream,
    account: AccountId,
}

impl Quiet {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let home = dir.path().join("central");
        let ledger = server(SERVER, "");
        let service = Service::create(&home, "Test", None, &operator(), ledger.clock()).unwrap();
        stock(&service);
        let root = VendorRoot::from_file(&home.join("vendor-root.pem")).unwrap();
        let node = node(&ledger, &Sealer::generate(), root);
        let account = request_account(&ledger, "TEST", "Default");
        Self { _dir: dir, service, ledger, node, account }
    }

    async fn approved(self) -> Self {
        let error = self.node.approve_account(self.account, "admin").await.unwrap_err();
        assert_matches!(error, UpstreamError::NoCentral, "{error}");
        self.exchange(self.account).await.unwrap();
        self
    }

    /// Exchanges files.
    async fn exchange(&self, account: AccountId) -> Result<(), String> {
        let request = self.node.request(account, "admin").await.unwrap();
        let response = answered(&self.service, &request.document)?;
        self.node.import(&response, false, "admin").await.unwrap();
        Ok(())
    }

    fn pass(&self, ms: u64) {
        self.ledger.ahead.fetch_add(ms, Ordering::SeqCst);
    }

    fn ask(&self, request: Request) -> Reply {
        self.service.request(&operator(), request).unwrap()
    }

    fn status(&self) -> String {
        match self.ask(Request::ListServers { closed: false }) {
            Reply::Servers(rows) => rows[0].status.clone(),
            other => panic!("{other:?}"),
        }
    }

    fn events(&self, kind: &str) -> usize {
        let Reply::EventFeed(events) = self.ask(Request::EventFeed { after: 0, limit: u64::MAX }) else { panic!() };
        events.iter().filter(|event| event.kind == kind).count()
    }
}

#[tokio::test]
async fn a_silent_server_is_refused_until_it_is_readopted() {
    let quiet = Quiet::new().approved().await;
    quiet.exchange(quiet.account).await.unwrap();
    // The last contact was just in time.
    quiet.pass(90 * Millis::DAY - Millis::MINUTE);
    assert_eq!(quiet.status(), "active");
    quiet.exchange(quiet.account).await.unwrap();
    quiet.pass(90 * Millis::DAY);
    assert_eq!(quiet.status(), "silent");

    for _ in 0..2 {
        let refused = quiet.exchange(quiet.account).await.unwrap_err();
        assert!(refused.contains("inactive for 90 days"), "{refused}");
        assert!(refused.contains(&format!("licraft central server readopt {SERVER}")), "{refused}");
        assert!(refused.len() <= MAX_TEXT, "it would be cut off in the server's record: {refused}");
    }
    let second = request_account(&quiet.ledger, "SECOND", "Lab");
    quiet.node.approve_account(second, "admin").await.unwrap_err();
    let refused = quiet.exchange(second).await.unwrap_err();
    assert!(refused.contains("inactive"), "a new account does not help: {refused}");
    assert_eq!(quiet.events("server-silent"), 1);

    let Reply::Done(said) = quiet.ask(Request::Readopt { server: SERVER.into(), copy: None }) else { panic!() };
    assert!(said.contains("silent server"), "{said}");
    assert_eq!(quiet.status(), "active");
    quiet.exchange(quiet.account).await.unwrap();
    quiet.exchange(second).await.unwrap();
    // The next silence starts from the beginning, and has a new event.
    quiet.pass(90 * Millis::DAY);
    quiet.exchange(quiet.account).await.unwrap_err();
    assert_eq!(quiet.events("server-silent"), 2);
}

#[tokio::test]
async fn a_readopted_server_that_stays_silent_is_refused_again() {
    let quiet = Quiet::new().approved().await;
    quiet.pass(100 * Millis::DAY);
    quiet.ask(Request::Readopt { server: SERVER.into(), copy: None });
    assert_eq!(quiet.status(), "active");
    quiet.pass(89 * Millis::DAY);
    assert_eq!(quiet.status(), "active");
    quiet.pass(Millis::DAY);
    assert_eq!(quiet.status(), "silent");
    let nothing = quiet.service.request(&operator(), Request::Readopt { server: SERVER.into(), copy: None });
    nothing.unwrap();
    let error = quiet.service.request(&operator(), Request::Readopt { server: SERVER.into(), copy: None }).unwrap_err();
    assert!(error.to_string().contains("nothing to re-adopt"), "{error}");
}
