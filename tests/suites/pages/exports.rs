//! Long lists by the web UI, REST and the command line: they are whole, take little memory, and share the node.

mod filled;

use super::*;
use filled::{MARK, Rows, filled};
use futures::future::join_all;
use http::header::{AUTHORIZATION, ETAG, IF_NONE_MATCH};
use proto::admin::{self, CreateApiClientRequest};
use rest::RestContext;
use std::io::BufRead;
use web::export::MAX_EXPORTS;

const HISTORY: &str = "/reports/seat-history?format=csv";
const REST_HISTORY: &str = "/api/v1/accounts/Site/reports/seat-history";

/// One service behind all three ways in.
struct Server {
    gui: Gui,
    cookie: String,
    token: String,
    dir: tempfile::TempDir,
    _socket: grpc::SocketFile,
}

impl Server {
    async fn with(rows: Rows) -> Self {
        let pool = filled(rows);
        let now = Millis(pool.now);
        let ledger = MemoryLedger::new(Arc::new(move || now), ());
        ledger.replace(pool.state);
        let mut gui = Gui::at(now, ledger, false);
        let service = gui.service.clone();
        let context =
            RestContext { service: service.clone(), clock: Arc::new(move || now), serving: Arc::new(|| true) };
        gui.router = gui.router.merge(rest::router(context));
        gui.done(Command::CreateUser { user: user("reader", false) });

        let role = admin::Role::SystemAdministrator.into();
        let mut request = tonic::Request::new(CreateApiClientRequest { role, ..Default::default() });
        request.extensions_mut().insert(Caller::new("admin".into(), Rights::on_server(Role::SystemAdministrator)));
        let client = proto::calls::ApiClients::create(&service, request).await.unwrap();
        let path = format!(
            "/oauth/token?grant_type=client_credentials&client_id={}&client_secret={}",
            client.id, client.secret
        );
        let issued: serde_json::Value = serde_json::from_str(gui.post(&path, "", "").await.0.body()).unwrap();
        let token = issued["access_token"].as_str().unwrap().to_owned();

        let dir = tempfile::tempdir().unwrap();
        let (incoming, socket) = grpc::unix(&dir.path().join("admin.sock")).unwrap();
        tokio::spawn(grpc::serve(service, incoming, std::future::pending()));
        Self { cookie: gui.sign_in("reader", PASSWORD).await, gui, token, dir, _socket: socket }
    }

    fn request(&self, path: &str) -> http::request::Builder {
        let request = Request::get(path).header(HOST, "10.0.0.12:8443").header(COOKIE, &self.cookie);
        request
            .header(AUTHORIZATION, format!("Bearer {}", self.token))
            .extension(Peer("192.0.2.7:50000".parse().unwrap()))
    }

    /// The body, of which nothing is read yet.
    async fn open(&self, path: &str) -> Body {
        let request = self.request(path).body(Body::empty()).unwrap();
        let response = tokio::spawn(self.gui.router.clone().oneshot(request)).await.unwrap().unwrap();
        assert_eq!(response.status(), StatusCode::OK, "{path}");
        response.into_body()
    }

    async fn text(&self, path: &str) -> String {
        String::from_utf8(self.open(path).await.collect().await.unwrap().to_bytes().into()).unwrap()
    }

    /// The seat history as CSV, made without an export.
    fn history_in_memory(&self) -> String {
        let state = self.gui.ledger.state();
        let asked = web::list::Asked::all(web::list::Format::Csv);
        let report = reports::Report::named("seat-history").unwrap();
        (report.table)(&reports::Scope::of_server(&state), &asked, self.gui.service.lists()).csv
    }

    /// The output of the real binary.
    async fn run(&self, command: &str) -> std::fs::File {
        let path = self.dir.path().join(hex::encode(pki::random::bytes::<8>()));
        let mut licraft = tokio::process::Command::new(env!("CARGO_BIN_EXE_licraft"));
        licraft.arg("--socket").arg(self.dir.path().join("admin.sock")).args(command.split(' '));
        let status = licraft.stdout(std::fs::File::create(&path).unwrap()).status().await.unwrap();
        assert!(status.success(), "{command}");
        std::fs::File::open(path).unwrap()
    }

    /// How many of the added rows a URL or a command returns. It keeps none of them.
    async fn count(&self, source: &str) -> u64 {
        if !source.starts_with('/') {
            let lines = std::io::BufReader::new(self.run(source).await).lines();
            return lines.filter(|line| line.as_ref().unwrap().as_bytes().contains(&MARK)).count() as u64;
        }
        let mut body = self.open(source).await;
        let mut marks = 0;
        while let Some(frame) = body.frame().await {
            let piece = frame.unwrap().into_data().unwrap();
            marks += String::from_utf8_lossy(&piece).matches(char::from(MARK)).count() as u64;
        }
        marks
    }
}

/// A figure of this process in KiB. Each test has a process of its own.
fn memory(name: &str) -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    status.split_once(name).unwrap().1.split_whitespace().next().unwrap().parse().unwrap()
}

/// Runs each group of exports at once, and checks their rows and the peak of the memory.
async fn exports_stay_under(cap_mib: u64, rows: Rows) {
    let server = Server::with(rows).await;
    // The first requests load code, and build the directory of product instances.
    for path in ["/product-instances", "/reports/order-list?format=csv", "/api/v1/accounts/Site/reports/order-list"] {
        server.text(path).await;
    }
    server.run("seat queue").await;
    let rest_csv = format!("{REST_HISTORY}?csv=true");
    // Each seat is a running hold.
    let holds = rows.holds + rows.seats;
    // A running hold has its mark twice, as its host and its name. The CLI's marks are counted once in each line.
    let marks = holds + rows.seats;
    let groups: [&[(&str, u64)]; 5] = [
        &[(HISTORY, marks), (&rest_csv, marks), ("report show seat-history --csv", holds)],
        &[
            ("/reports/seat-use?format=excel&sort=-User", rows.sums),
            ("/reports/seat-use?sort=-User&page=3", 50),
            ("/reports/unmet-demand?format=csv", rows.demands),
            ("/api/v1/accounts/Site/unmet-demand?sort=-user&limit=50", 50),
        ],
        &[
            ("/activity?kind=audit&format=csv", rows.audit),
            ("/api/v1/audit?sort=-detail&search=~&limit=50", 50),
            ("audit export", rows.audit),
            ("event list -o plain", rows.events),
        ],
        // The serial number of a product is also in its name.
        &[("/product-instances?format=csv", 2 * rows.instances), ("seat list -o plain", rows.seats)],
        // Unmet demand has a row even without a record, and there is more of it than records.
        &[
            ("/reports/denials?format=csv", rows.denials.max(rows.demands)),
            ("/seats?format=csv&sort=instance", rows.seats),
        ],
    ];
    // Resets the peak. Memory that the allocator keeps between the groups counts too.
    std::fs::write("/proc/self/clear_refs", "5").unwrap();
    let before = memory("VmRSS:");
    for group in groups {
        let counts = join_all(group.iter().map(async |(source, _)| (*source, server.count(source).await))).await;
        let added = memory("VmHWM:").saturating_sub(before) >> 10;
        println!("{added} MiB after {group:?}");
        assert_eq!(counts, group);
        assert!(added <= cap_mib, "{added} MiB for {group:?}");
    }
    let file_mib = server.history_in_memory().len() as u64 >> 20;
    assert!(file_mib > cap_mib, "a whole file of {file_mib} MiB would fit under the cap");
}

#[tokio::test(flavor = "multi_thread")]
async fn exports_take_little_memory() {
    exports_stay_under(24, Rows { holds: 100_000, ..Rows::LIMITS.part(40) }).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: two million rows; CI runs `exports_take_little_memory` with a part of them"]
async fn exports_take_little_memory_at_the_limits() {
    exports_stay_under(128, Rows::LIMITS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_export_has_the_bytes_of_a_table_in_memory() {
    let server = Server::with(Rows { holds: 1_500, ..Rows::default() }).await;
    let expected = server.history_in_memory();
    assert!(expected.len() > 400_000, "a short response is not streamed");
    assert!(server.text(HISTORY).await == expected);
    assert!(std::io::read_to_string(server.run("report show seat-history --csv").await).unwrap() == expected);

    for csv in [true, false] {
        let named = admin::ShowReportRequest { report: "seat-history".into(), csv, ..Default::default() };
        let mut request = tonic::Request::new(named);
        request.extensions_mut().insert(Caller::new("reader".into(), Rights::on_server(Role::ReadOnly)));
        let table = proto::calls::Analytics::show_report(&server.gui.service, request).await.unwrap();
        assert!(if csv { table.csv == expected } else { table.rows.len() == expected.lines().count() - 1 });
        let path = format!("{REST_HISTORY}?csv={csv}");
        let first = server.gui.send(server.request(&path), "").await;
        assert!(*first.0.body() == serde_json::to_string(&proto::to_json(&table)).unwrap());
        let again = server.gui.send(server.request(&path).header(IF_NONE_MATCH, &first.0.headers()[ETAG]), "").await;
        assert_eq!(again.status(), StatusCode::NOT_MODIFIED);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_readers_give_way_and_their_exports_end_with_an_error() {
    let server = Server::with(Rows { holds: 1_500, ..Rows::default() }).await;
    let mut stalled = Vec::new();
    for _ in 0..MAX_EXPORTS {
        stalled.push(server.open(HISTORY).await);
    }
    // Pages, short downloads and changes need no turn. Had they waited, a stalled export would have ended.
    server.text("/reports/seat-history").await;
    assert!(server.text(&format!("{HISTORY}&q=ann")).await.contains("desk-ann"));
    server.run("seat list").await;
    server.gui.done(Command::CreateUser { user: user("late", false) });
    for body in std::mem::take(&mut stalled) {
        let file = body.collect().await.unwrap().to_bytes();
        assert_eq!(String::from_utf8_lossy(&file).matches(char::from(MARK)).count(), 1_500);
        stalled.push(server.open(HISTORY).await);
    }

    assert_eq!(server.count(HISTORY).await, 1_500);
    let errors =
        Vec::from_iter(join_all(stalled.into_iter().map(BodyExt::collect)).await.into_iter().filter_map(Result::err));
    assert!(!errors.is_empty(), "the further export has not waited for a turn");
    assert!(errors.iter().all(|error| error.to_string().contains("incomplete")), "{errors:?}");
}
