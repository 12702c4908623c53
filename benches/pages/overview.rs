//! The time to render the Overview of a busy site: `cargo bench --bench pages -- overview`.
//!
//! 100 floating pools have had jobs and denials on each day of a year. The last day fills the demand log and the denial
//! records, and some alerts are open. Each request passes the real router with its session check, but no TLS or network.
//! `--quick` generates a week and a tenth of the last day.

use super::report::{self, Row, Runs};
use argon2::{Argon2, PasswordHasher};
use axum::Router;
use axum::body::Body;
use backup::Backup;
use calls::*;
use fixtures::workloads::{JobPool, TAG};
use http::header::{COOKIE, HOST, ORIGIN, SET_COOKIE};
use http::{Request, Response, StatusCode};
use http_body_util::BodyExt;
use ledger::MemoryLedger;
use license::*;
use listing::Lists;
use machine::Host;
use net::{AdminError, Kind, Peer};
use pages::{PagesContext, router};
use proto::admin::{
    CertifyNodeRequest, Check, DrillReport, FenceDrillReport, InitializeReply, PairingCode, PromoteRequest,
    PromotionStakes, ProvisionRequest, SetAside, SwitchoverReport, SwitchoverRequest,
};
use std::sync::Arc;
use std::time::Instant;
use tower::ServiceExt;
use upstream::Asked;

const POOLS: usize = 100;
const SEATS: u64 = 4;
/// The licenses that one job requests.
const PER_JOB: usize = 20;
/// On the last day. Each round leaves 400 holds and 100 denial records.
const ROUNDS: u64 = 1_000;
const PASSWORD: &str = "benchmark";

pub fn measure(quick: bool) {
    let began = Instant::now();
    let pool = if quick { busy_site(7, ROUNDS / 10) } else { busy_site(365, ROUNDS) };
    eprintln!("{} denial records, generated in {:.0?}", pool.state.denials().count(), began.elapsed());
    let places = [("all accounts", "/".to_owned()), ("one virtual account", format!("/?va={}", pool.va))];
    let rows = tokio::runtime::Runtime::new().unwrap().block_on(async {
        let pages = pages(&pool);
        let sign_in = send(&pages, Request::post("/sign-in"), format!("name=ann&password={PASSWORD}")).await;
        let cookie = sign_in.headers()[SET_COOKIE].to_str().unwrap().split(';').next().unwrap().to_owned();
        let mut rows = Vec::new();
        for (what, path) in places {
            let mut runs = Runs::default();
            for _ in 0..100 {
                let began = Instant::now();
                let page = send(&pages, Request::get(&path).header(COOKIE, &cookie), String::new()).await;
                runs.0.push(began.elapsed().as_secs_f64() * 1e3);
                assert_eq!(page.status(), StatusCode::OK);
                assert!(page.body().contains("Recent denials"), "{}", page.body());
            }
            rows.push(Row { what: what.to_owned(), unit: "ms", runs });
        }
        rows
    });
    report::print("The Overview with 100 busy pools (target: at most 20 ms)", &rows);
}

fn busy_site(days: u64, rounds: u64) -> JobPool {
    let mut pool = JobPool::new(SEATS);
    let tags = Vec::from_iter((1..POOLS).map(|n| format!("{TAG}_{n}")).chain([TAG.to_owned()]));
    pool.sell(tags.iter().map(|tag| JobPool::seats(tag, SEATS)).collect());
    for day in 1..days {
        round(&mut pool, &tags, SEATS + day % 3, day);
        pool.pass(Millis::DAY);
        pool.summarize();
    }
    for number in 0..rounds {
        round(&mut pool, &tags, SEATS + 1, days + number);
        pool.pass(20_000);
    }
    pool.summarize();
    let account = pool.state.virtual_account(pool.va).map(|va| va.account);
    for tag in tags.iter().take(PER_JOB) {
        let alert = Alert {
            key: AlertKey { kind: AlertKind::LicensesDenied, source: format!("Site/Default/{tag}") },
            severity: Severity::Minor,
            account,
            raised: Millis(pool.now),
            due: None,
            message: format!("Products were denied {tag}."),
            action: "See the Denials report.".into(),
            acknowledged: None,
            values: None,
        };
        pool.run(Command::RaiseAlert { alert });
    }
    pool.run(Command::CreateUser { user: User::new("ann".into(), Role::SystemAdministrator, Sealed(vec![1]), false) });
    pool
}

/// In each pool, `jobs` overlap. Each has a user of its own, so that no denial counts as a retry.
fn round(pool: &mut JobPool, tags: &[String], jobs: u64, number: u64) {
    for tags in tags.chunks(PER_JOB) {
        let seats = Vec::from_iter(tags.iter().map(|tag| (tag.as_str(), 1)));
        let started = Vec::from_iter((0..jobs).map(|n| {
            let job = pool.start("farm", &format!("job-{number}-{n}"));
            pool.request_all(job, &format!("user-{number}-{n}"), &seats, false);
            job
        }));
        pool.now += 1_000;
        started.into_iter().for_each(|job| pool.end(job));
    }
}

fn pages(pool: &JobPool) -> Router {
    let now = Millis(pool.now);
    let ledger = MemoryLedger::new(Arc::new(move || now), ());
    ledger.replace(pool.state.clone());
    let parts = Parts {
        ledger: ledger.clone(),
        lists: Lists::new(ledger.clone()),
        cluster: Arc::new(Node),
        sync: Arc::new(Node),
        forwarder: Arc::new(Node),
        sealer: Arc::new(|| None),
        authority: Arc::new(|| None),
        product_port: 443,
        clock: Arc::new(move || now),
        metrics: Arc::default(),
    };
    let hash = Argon2::default().hash_password_with_salt(PASSWORD.as_bytes(), &[7; 16]).unwrap().to_string();
    router(PagesContext {
        ledger,
        service: Service::new(parts),
        host: Arc::new(Host::new("/".into())),
        serving: Arc::new(|| true),
        retired: false,
        clock: Arc::new(move || now),
        vip_url: Arc::new(|| None),
        password_hash: Arc::new(move |_| Some(hash.clone())),
        sealer: Arc::new(|| None),
    })
}

async fn send(pages: &Router, request: http::request::Builder, body: String) -> Response<String> {
    let request = request.header(HOST, "localhost").header(ORIGIN, "https://localhost");
    let request = request.extension(Peer("192.0.2.7:50000".parse().unwrap())).body(Body::from(body)).unwrap();
    let (head, body) = pages.clone().oneshot(request).await.unwrap().into_parts();
    Response::from_parts(head, String::from_utf8_lossy(&body.collect().await.unwrap().to_bytes()).into_owned())
}

/// An active node that has only a status.
struct Node;

impl Forwarder for Node {
    fn route(&self) -> Route {
        Route::Here
    }
}

/// Implements a trait for [`Node`] with the methods in braces, and with others that fail.
macro_rules! refusing {
    ($trait:ident { $($own:tt)* } $($name:ident($($argument:ty),*) -> $result:ty;)+) => {
        #[async_trait::async_trait]
        impl $trait for Node {
            $($own)*
            $(async fn $name(&self $(, _: $argument)*) -> Result<$result, AdminError> {
                Err(AdminError::new(Kind::NotBuilt, "the Overview does not ask for this"))
            })+
        }
    };
}

refusing! {
    SyncControl {}
    sync_now(AccountId, &str) -> ();
    approve(AccountId, &str) -> ();
    close(AccountId, &str) -> ();
    export_request(AccountId, &str) -> Asked;
    import_response(&[u8], bool, &str) -> Imported;
}

refusing! {
    ClusterControl {
        async fn status(&self) -> ClusterStatus {
            ClusterStatus {
                cluster: ClusterState::Normal,
                this_node: "primary-node".into(),
                version: String::new(),
                epoch: 1,
                names: Vec::new(),
                vip: VipStatus { addresses: Vec::new(), holder: None },
                heartbeat: Heartbeat::Connected,
                failure_tolerance: 1,
                verdict: String::new(),
                failed_actions: Vec::new(),
                nodes: Vec::new(),
                upgrade: None,
                daemons: Vec::new(),
                ..proto::admin::ClusterStatus::default().into()
            }
        }
        async fn check_names(&self) -> Vec<Check> {
            Vec::new()
        }
    }
    initialize(Initialize) -> InitializeReply;
    generate_keys(Option<u32>, &str, Progress) -> PairingCode;
    provision(ProvisionRequest, Progress) -> ();
    deploy(Deploy, Progress) -> ();
    switchover(SwitchoverRequest, Progress) -> Option<SwitchoverReport>;
    stop(bool, Progress) -> ();
    start(Progress) -> ();
    remove(String, &str, Progress) -> ();
    teardown(&str, Progress) -> ();
    drill(Progress) -> DrillReport;
    drill_fence(Progress) -> FenceDrillReport;
    promote(PromoteRequest, Progress) -> PromotionStakes;
    resolve(String, Progress) -> ();
    list_set_aside() -> Vec<SetAside>;
    restore_set_aside(String, Progress) -> ();
    delete_set_aside(String) -> ();
    preflight(Preflight) -> Vec<Check>;
    rotate_keys(&str, Progress) -> ();
    take_sealing_key(&[u8]) -> Digest32;
    certify_node(&str, &CertifyNodeRequest) -> Vec<u8>;
    backup() -> Backup;
    restore(Backup, bool, Progress) -> ();
    check_tiebreaker(std::net::IpAddr) -> ();
    find_tiebreaker(std::net::IpAddr) -> String;
    stop_all(bool, Progress) -> ();
    stop_as_voter(Progress) -> ();
    set_address(String, String, Progress) -> ();
    restart(proto::admin::RestartRequest, Progress) -> ();
    restart_here(bool, Progress) -> ();
    finish_upgrade(bool, &str) -> ();
    digests() -> Vec<NodeDigest>;
}
