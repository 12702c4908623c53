//! Opens central's ports: documents, pages and the REST API over HTTPS, and the operator's requests over a Unix
//! socket in central's folder.

use crate::api::{Reply, Request, answer_at};
use crate::backups::take_backup;
use crate::caller::Caller;
use crate::jobs::{deliver_events, deliver_to_cluster, follow_cluster_ca, run_daily_backups, run_timer};
use crate::metrics::{METRICS_PATH, metrics_page};
use crate::public_url::{certified_hosts, remember_served};
use crate::refusal::{CentralError, Refusal};
use crate::rest::Sent;
use crate::service::Service;
use crate::shared::{Shared, limit};
use crate::store::StoreError;
use crate::{pages, rest};
use axum::body::Bytes;
use axum::extract::connect_info::Connected;
use axum::extract::{ConnectInfo, DefaultBodyLimit, FromRequestParts, State};
use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::serve::IncomingStream;
use axum::{Router, middleware};
use backup::CentralBackup;
use documents::{Der, INTRODUCTION_PATH, Introduction, MAX_DOCUMENT_BYTES, RefusalReason};
use machine::{Clock, LocalUser, SUDO_USER_KEY};
use net::{Kind, Limits, Problem, recognise, serve_plain, serve_tls};
use pki::tls;
use pki::tls::{Identity, ServerTls};
use serde::Serialize;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::unix::UCred;
use tokio::net::{TcpListener, TcpSocket, UnixListener};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

pub use documents::{DOCUMENT_TYPE, DOCUMENTS_PATH};
const ADMIN_PATH: &str = "/v1/admin";
const BACKUP_PATH: &str = "/v1/backup";
const SOCKET: &str = "central.sock";
const ALPN: &[&[u8]] = &[b"h2", b"http/1.1"];
/// A document may arrive over a slow line; see [`MAX_DOCUMENT_BYTES`].
const LIMITS: Limits = Limits {
    connections: 8_192,
    handshake: Duration::from_secs(10),
    idle: Duration::from_secs(120),
    drain: Duration::from_secs(1),
};
/// Much shorter than the certificate's life of 30 days.
const RENEW_CERTIFICATE: Duration = Duration::from_secs(24 * 3600);
/// Why central does not serve, or has stopped.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    #[error(transparent)]
    Central(#[from] CentralError),
    #[error("{what}: {source}")]
    Io { what: String, source: std::io::Error },
    /// The store failed, so that no change may be acknowledged, or a task of central has ended.
    #[error("central stopped: {0}; check its disk and its log, then start it again")]
    Stopped(String),
}

/// A running central.
#[derive(Debug)]
pub struct Running {
    /// The address of the HTTPS port. Needed when the requested port was 0.
    pub address: SocketAddr,
    stop: CancellationToken,
    tasks: JoinSet<()>,
    failure: Arc<parking_lot::Mutex<Option<String>>>,
    socket: PathBuf,
    metrics: Router,
}

impl Running {
    /// Also serves the metrics at this address, without TLS and without a token. Central goes on without the port while
    /// it cannot be bound.
    pub fn serve_metrics_when_free(&mut self, listen: SocketAddr) {
        let metrics = self.metrics.clone();
        let stop = self.stop.clone();
        let report =
            move |error: &std::io::Error| tracing::warn!(%listen, %error, "the metrics port is closed; trying again");
        self.tasks.spawn(async move {
            let listening = net::retry_bind(move || listen_at(listen), report);
            if let Some(tcp) = stop.run_until_cancelled(listening).await {
                serve_plain(tcp, metrics, LIMITS, stop).await;
            }
        });
    }

    /// Waits until central is stopped, or stops because of an error.
    ///
    /// # Errors
    /// With the cause.
    pub async fn wait(mut self) -> Result<(), ServeError> {
        tokio::select! {
            () = self.stop.cancelled() => {}
            _ = self.tasks.join_next() => {
                if !self.stop.is_cancelled() {
                    *self.failure.lock() = Some("one of its tasks ended unexpectedly".into());
                    self.stop.cancel();
                }
            }
        }
        self.end().await
    }

    /// Stops central. Requests in progress are dropped, and their senders repeat them.
    ///
    /// # Errors
    /// When central had already failed.
    pub async fn stop(mut self) -> Result<(), ServeError> {
        self.stop.cancel();
        self.end().await
    }

    /// Stops central when this token is cancelled.
    #[must_use]
    pub fn stopper(&self) -> CancellationToken {
        self.stop.clone()
    }

    async fn end(&mut self) -> Result<(), ServeError> {
        while self.tasks.join_next().await.is_some() {}
        if let Err(source) = std::fs::remove_file(&self.socket) {
            tracing::warn!(%source, socket = %self.socket.display(), "the socket could not be removed");
        }
        match self.failure.lock().take() {
            Some(why) => Err(ServeError::Stopped(why)),
            None => Ok(()),
        }
    }
}

/// Serves `service` at `listen` until it is stopped, with a certificate for `hosts`.
///
/// # Errors
/// When the address or the socket cannot be bound, or a host cannot be in a certificate.
pub async fn start(
    service: Service,
    dir: &Path,
    listen: SocketAddr,
    hosts: &[String],
    clock: Clock,
) -> Result<Running, ServeError> {
    // A host that no certificate can have must not be remembered.
    tls_identity(&service, hosts, &clock)?;
    let (tcp, address) = bind(listen).await?;
    let socket = socket_path(dir);
    let unix = bind_socket(&socket)?;
    remember_served(&service, hosts, address)?;
    let tls = ServerTls::new(&tls_identity(&service, hosts, &clock)?, ALPN).map_err(CentralError::from)?;

    let stop = CancellationToken::new();
    let failure = Arc::default();
    let shared = Shared {
        service: Arc::new(service),
        worklists: Arc::default(),
        stop: stop.clone(),
        failure: Arc::clone(&failure),
        limiter: Arc::default(),
        recertify: Arc::default(),
        setups: Arc::default(),
        keys_in_use: Arc::default(),
        metrics: Arc::new(telemetry::Metrics::of_ports()),
    };
    let mut tasks = JoinSet::new();
    let documents = Router::new()
        .route(DOCUMENTS_PATH, post(answer).layer(middleware::from_fn_with_state(shared.clone(), limit)))
        .route(INTRODUCTION_PATH, get(introduce).with_state((shared.clone(), clock.clone())))
        .route("/healthz", get(|| async { "ok\n" }))
        .fallback(unknown_path)
        .layer(DefaultBodyLimit::max(MAX_DOCUMENT_BYTES))
        .with_state(shared.clone());
    let observed = |router, port| telemetry::observed(router, &shared.metrics, port);
    let documents = observed(documents, "documents")
        .merge(observed(rest::router(shared.clone()), "rest"))
        .merge(observed(pages::router(shared.clone(), clock.clone(), &mut tasks), "pages"));
    let metrics = Router::new().route(METRICS_PATH, get(metrics_page)).with_state(shared.clone());
    let admin = Router::new()
        .route(ADMIN_PATH, post(administer))
        .route(BACKUP_PATH, post(send_backup))
        // A document inside JSON is longer, because its quotes are escaped.
        .layer(DefaultBodyLimit::max(2 * MAX_DOCUMENT_BYTES))
        .with_state(shared.clone());

    tasks.spawn(run_daily_backups(shared.clone()));
    tasks.spawn(run_timer(shared.clone()));
    tasks.spawn(deliver_events(shared.clone()));
    tasks.spawn(deliver_to_cluster(shared.clone()));
    tasks.spawn(follow_cluster_ca(shared.clone()));
    tasks.spawn(serve_tls(tcp, tls.clone(), documents, LIMITS, stop.clone()));
    tasks.spawn(renew_certificate(shared, tls, hosts.to_vec(), clock, stop.clone()));
    let stopped = stop.clone();
    tasks.spawn(async move {
        let serving = axum::serve(unix, admin.into_make_service_with_connect_info::<SocketUser>())
            .with_graceful_shutdown(stopped.cancelled_owned());
        if let Err(error) = serving.await {
            tracing::error!(%error, "the operator's socket failed");
        }
    });
    Ok(Running { address, stop, tasks, failure, socket, metrics })
}

fn tls_identity(service: &Service, hosts: &[String], clock: &Clock) -> Result<Identity, CentralError> {
    Ok(service.keys().tls_identity(&certified_hosts(&service.snapshot()?, hosts)?, clock())?)
}

async fn listen_at(listen: SocketAddr) -> std::io::Result<TcpListener> {
    let lacks_ipv6 = listen.ip() == Ipv6Addr::UNSPECIFIED && TcpSocket::new_v6().is_err();
    TcpListener::bind(if lacks_ipv6 { (Ipv4Addr::UNSPECIFIED, listen.port()).into() } else { listen }).await
}

async fn bind(listen: SocketAddr) -> Result<(TcpListener, SocketAddr), ServeError> {
    let tcp = listen_at(listen).await.map_err(io(|| format!("listening on {listen}")))?;
    let address = tcp.local_addr().map_err(io(|| format!("listening on {listen}")))?;
    Ok((tcp, address))
}

/// The path of the operator's socket for the central in `dir`.
#[must_use]
pub fn socket_path(dir: &Path) -> PathBuf {
    dir.join(SOCKET)
}

/// Sends an operator's request to the central that serves `dir`.
///
/// # Errors
/// When central refuses the request, or cannot be reached.
pub async fn request(dir: &Path, request: &Request) -> Result<Reply, ServeError> {
    let response = post_to_socket(dir, ADMIN_PATH, request).await?;
    successful(dir, response).await?.json().await.map_err(unanswered(dir))
}

/// [`take_backup`] from the central that serves `dir`.
///
/// # Errors
/// When central cannot read its data, or cannot be reached.
pub async fn receive_backup(dir: &Path, destination: &str) -> Result<CentralBackup, ServeError> {
    let response = post_to_socket(dir, BACKUP_PATH, &destination).await?;
    if response.status() == StatusCode::NOT_FOUND {
        return Err(unanswered(dir)("it runs a release before 0.7.0; restart it, which first saves a local copy"));
    }
    let content = successful(dir, response).await?.bytes().await.map_err(unanswered(dir))?;
    CentralBackup::read_unencrypted(&content[..]).map_err(unanswered(dir))
}

async fn post_to_socket(dir: &Path, path: &str, body: &impl Serialize) -> Result<reqwest::Response, ServeError> {
    // The socket has no TLS, but the client needs a TLS configuration.
    let tls = tls::client_config([]).map_err(CentralError::from)?;
    let builder = reqwest::Client::builder().tls_backend_preconfigured(tls).unix_socket(socket_path(dir)).no_proxy();
    let client = builder.build().map_err(unanswered(dir))?;
    let mut request = client.post(format!("http://central{path}")).json(body);
    if let Some(user) = machine::sudo_user() {
        request = request.header(SUDO_USER_KEY, user);
    }
    request.send().await.map_err(unanswered(dir))
}

async fn successful(dir: &Path, response: reqwest::Response) -> Result<reqwest::Response, ServeError> {
    if response.status().is_success() {
        return Ok(response);
    }
    let problem: Problem = response.json().await.map_err(unanswered(dir))?;
    let is_of_cluster = problem.code == Kind::Unreachable.as_str();
    match RefusalReason::of(&problem).or(is_of_cluster.then_some(RefusalReason::InUse)) {
        Some(reason) => {
            Err(CentralError::from(Refusal { reason, message: problem.detail, field: problem.field }).into())
        }
        None => Err(unanswered(dir)(problem.detail)),
    }
}

fn unanswered<E: ToString>(dir: &Path) -> impl Fn(E) -> ServeError {
    move |error| ServeError::Io {
        what: format!("asking the central that serves {}", dir.display()),
        source: std::io::Error::other(error.to_string()),
    }
}

async fn introduce(State((shared, clock)): State<(Shared, Clock)>) -> impl IntoResponse {
    let introduction = Introduction { root: Der(shared.service.keys().root().to_vec()), time: clock() };
    ([(header::CACHE_CONTROL, "no-store")], axum::Json(introduction))
}

async fn answer(State(shared): State<Shared>, parts: Parts, Sent(request): Sent) -> Result<Response, Problem> {
    // HTTP/2 has the host in the URI.
    let authority = parts.uri.authority().map(Authority::as_str);
    let host = authority.or_else(|| parts.headers.get(header::HOST)?.to_str().ok()).unwrap_or_default().to_owned();
    let response = shared.run(move |service| answer_at(service, &host, &request)).await?;
    recognise(&parts.extensions);
    Ok(([(header::CONTENT_TYPE, DOCUMENT_TYPE)], response).into_response())
}

async fn send_backup(
    State(shared): State<Shared>,
    SocketCaller(caller): SocketCaller,
    axum::Json(destination): axum::Json<String>,
) -> Result<Vec<u8>, Problem> {
    let backup = shared.run(move |service| take_backup(service, &caller, &destination)).await?;
    let mut content = Vec::new();
    backup.write_unencrypted(&mut content).map_err(|error| Problem::failed(error.to_string()))?;
    Ok(content)
}

async fn administer(
    State(shared): State<Shared>,
    SocketCaller(caller): SocketCaller,
    body: Bytes,
) -> Result<axum::Json<Reply>, Problem> {
    let request: Request =
        serde_json::from_slice(&body).map_err(|e| Problem::invalid(format!("not a request to central: {e}")))?;
    shared.request(caller, request).await.map(axum::Json)
}

/// The process at the other end of the operator's socket. `None` if the system no longer knows it.
#[derive(Clone)]
struct SocketUser(Option<UCred>);

impl Connected<IncomingStream<'_, UnixListener>> for SocketUser {
    fn connect_info(stream: IncomingStream<'_, UnixListener>) -> Self {
        Self(stream.io().peer_cred().ok())
    }
}

/// The caller of a request on the operator's socket.
struct SocketCaller(Caller);

impl FromRequestParts<Shared> for SocketCaller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, shared: &Shared) -> Result<Self, Problem> {
        let Some(&ConnectInfo(SocketUser(Some(process)))) = parts.extensions.get() else {
            return Err(Problem::failed("the user on the socket is not known; repeat the command"));
        };
        let user = shared.run(move |_| Ok(LocalUser::of(process.uid(), process.pid()))).await?;
        let claimed = parts.headers.get(SUDO_USER_KEY).and_then(|name| str::from_utf8(name.as_bytes()).ok());
        Ok(Self(Caller::operator(user.actor(claimed))))
    }
}

async fn unknown_path(headers: HeaderMap) -> Response {
    let browser = headers.get(header::ACCEPT).and_then(|types| types.to_str().ok()).is_some_and(|t| t.contains("html"));
    if browser {
        return pages::not_found();
    }
    let detail =
        format!("there is nothing here; documents are posted to {DOCUMENTS_PATH}, programs call {}", rest::BASE);
    Problem::not_found(detail).into_response()
}

/// Creates the socket with mode 0600, so that only the owner of the vendor's keys can use it.
fn bind_socket(path: &Path) -> Result<UnixListener, ServeError> {
    use std::os::unix::fs::PermissionsExt;
    let what = || format!("making the socket {}", path.display());
    // We hold the lock of the store, so an existing socket is from a process that has ended.
    match std::fs::remove_file(path) {
        Err(e) if e.kind() != std::io::ErrorKind::NotFound => return Err(io(what)(e)),
        _ => {}
    }
    let listener = UnixListener::bind(path).map_err(io(what))?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600)).map_err(io(what))?;
    Ok(listener)
}

async fn renew_certificate(shared: Shared, tls: ServerTls, hosts: Vec<String>, clock: Clock, stop: CancellationToken) {
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(RENEW_CERTIFICATE) => {}
            () = shared.recertify.notified() => {}
        }
        let renewed =
            tls_identity(&shared.service, &hosts, &clock).and_then(|identity| Ok(tls.renew(&identity, ALPN)?));
        if let Err(error) = renewed {
            tracing::error!(%error, "central's HTTPS certificate could not be renewed; tried again tomorrow");
        }
    }
}

fn io(what: impl Fn() -> String) -> impl Fn(std::io::Error) -> ServeError {
    move |source| ServeError::Io { what: what(), source }
}

impl From<StoreError> for ServeError {
    fn from(error: StoreError) -> Self {
        Self::Central(error.into())
    }
}
