//! `licraft node`: creates all parts of a node and connects them.

use calls::{Build, Peer, Route};

use config::{Config, NodeRole};

use crate::metrics::Scraped;
use crate::service_manager;
use anyhow::{Context, Result};
use ha::control::{Control, not_active};
use ha::identity;
use ha::identity::NodeFile;
use ha::join_service::JoinService;
use ha::running::Served;
use ha::shared::Shared;
use ha::supervisor;
use ledger::Ledger;
use listing::Lists;
use machine::wall_clock;
use net::raise_file_limit;
use pki::passwords;
use pki::seal::Sealer;
use pki::tls;
use pki::tls::NodeTls;
use rustix::fs::Mode;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use telemetry::{LogFormat, observed};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use vip::Guard;

/// Runs the node of this file until it is stopped. A data node runs under a supervisor. `check` only checks the file.
///
/// # Errors
/// When the file is not valid, or the node cannot start.
pub fn run(path: &Path, check: bool) -> Result<ExitCode> {
    let config = Config::load(path)?;
    if check {
        println!("{} is a usable node file for {}.", path.display(), config.name);
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(folder) = config.admin.socket.parent() {
        std::fs::create_dir_all(folder).with_context(|| format!("making {}", folder.display()))?;
    }
    // All files that are created from here on are only for this user, however the node was started.
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
    telemetry::init_logs(LogFormat::Text);
    raise_file_limit();
    if supervisor::wanted(&config) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        return runtime.context("starting the supervisor")?.block_on(supervisor::supervise(&config, path));
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().context("starting the runtime")?;
    runtime.block_on(serve(config))
}

/// Adds the name and the role from the data directory, if this node is set up.
fn as_set_up(config: Config) -> Result<Config> {
    if !identity::exists(&config.data_dir) {
        return Ok(config);
    }
    let file = NodeFile::load(&config.data_dir)?;
    config.set_up(&file.name, file.role()).with_context(|| {
        let (dir, name) = (config.data_dir.display(), &file.name);
        format!("{dir} has the data of {name}: correct `name` and `role` in the node file, or leave them out")
    })
}

fn log_build() {
    let Some(build) = Build::this() else { return };
    match build.warning() {
        None => tracing::info!("built from {build}"),
        Some(warning) => tracing::warn!("built from {build}: {warning}"),
    }
}

async fn serve(config: Config) -> Result<ExitCode> {
    log_build();
    let config = as_set_up(config)?;
    let (findings, found) = mpsc::unbounded_channel();
    let shared = Shared::new(config, wall_clock(), supervisor::socket()?, findings);
    let config = &shared.config;
    let control = Control::new(shared.clone());
    let parts = admin_parts(&shared, &control);
    // Set the pages before anything runs.
    let _ = shared.pages.set(pages(&shared, parts.clone()));
    let stop = CancellationToken::new();
    tokio::spawn(stop.clone().run_until_cancelled_owned(calls::Service::new(parts.clone()).run_jobs()));
    let scraped = Scraped { metrics: shared.metrics.clone(), cluster: control.clone(), host: shared.host.clone() };
    let metrics = tokio::spawn(crate::metrics::serve(config.metrics.listen, scraped, stop.child_token()));
    let (incoming, _socket) = grpc::unix(&config.admin.socket).context("opening the admin socket")?;
    let service = tokio::spawn(grpc::serve(parts.clone(), incoming, stop.clone().cancelled_owned()));
    control.begin().await.context("starting this node's part in the cluster")?;
    let follower = control.clone();
    tokio::spawn(async move { follower.follow(found).await });
    let port = tokio::spawn(serve_admin_port(shared.clone(), control.clone(), parts, stop.child_token()));
    tracing::info!(node = config.name, version = env!("CARGO_PKG_VERSION"), "ready");
    service_manager::ready();
    tokio::spawn(service_manager::keep_told(control.clone(), stop.child_token()));

    let why = wait_for_end(&shared).await?;
    service_manager::stopping();
    control.shutdown().await;
    stop.cancel();
    service.await.context("ending the admin service")?.context("serving the admin socket")?;
    port.await.context("ending the admin port")?;
    metrics.await.context("ending the metrics listener")?.context("serving metrics")?;
    match why {
        None => Ok(ExitCode::SUCCESS),
        Some(why) => anyhow::bail!("{why}"),
    }
}

/// Waits for a signal, or for an error that ends the node. Returns the error.
async fn wait_for_end(shared: &Shared) -> Result<Option<String>> {
    let mut fatal = shared.fatal.subscribe();
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    tokio::select! {
        _ = terminate.recv() => Ok(None),
        _ = interrupt.recv() => Ok(None),
        why = fatal.wait_for(Option::is_some) => Ok(why.ok().and_then(|w| w.clone())),
    }
}

/// Returns the sealing key, if this node has one.
type Sealing = Arc<dyn Fn() -> Option<Sealer> + Send + Sync>;

/// Call this once, because a node has only one directory of product instances.
fn admin_parts(shared: &Arc<Shared>, control: &Arc<Control>) -> calls::Parts {
    let lists = Lists::new(shared.ledger.clone());
    let current = control.clone();
    let active = move || current.current().is_some_and(|r| r.replica.guard().serving_until().is_some());
    tokio::spawn(lists.clone().keep(active));
    let sealer = {
        let control = control.clone();
        move || control.current().and_then(|running| running.identity.sealer.clone())
    };
    let authority = {
        let control = control.clone();
        move || control.current().and_then(|running| running.identity.authority())
    };
    calls::Parts {
        ledger: shared.ledger.clone(),
        lists,
        cluster: control.clone(),
        sync: control.clone(),
        forwarder: Arc::new(Forward { control: control.clone() }),
        sealer: Arc::new(sealer),
        authority: Arc::new(authority),
        product_port: shared.config.https.product.port(),
        clock: shared.clock.clone(),
        metrics: shared.metrics.clone(),
    }
}

/// The source of password hashes for the pages: the records, or the copy that a retired node keeps.
fn password_hash(shared: &Shared, retired: bool, sealer: Sealing) -> pages::PasswordHash {
    if !retired {
        return Arc::new(move |user| passwords::open(&sealer()?, &user.password_hash));
    }
    let kept = identity::passwords(&shared.config.data_dir);
    let kept =
        kept.inspect_err(|error| tracing::error!(%error, "users cannot sign in to the pages of this retired node"));
    let kept = kept.unwrap_or_default();
    Arc::new(move |user| kept.get(&user.name).cloned())
}

/// The service on the GUI port: the pages, and REST on a node that takes part in the cluster.
fn pages(shared: &Arc<Shared>, parts: calls::Parts) -> ha::shared::Pages {
    let shared = Arc::downgrade(shared);
    Box::new(move |served: Option<Served>| {
        let Some(shared) = shared.upgrade() else { return axum::Router::new() };
        let retired = served.is_none();
        let serving = Arc::new(move || served.as_ref().is_some_and(|served| served.serving_until().is_some()));
        let (ledger, clock) = (shared.ledger.clone(), shared.clock.clone());
        let (sealer, service) = (parts.sealer.clone(), calls::Service::new(parts.clone()));
        let host = shared.host.clone();
        let rest = rest::RestContext { service: service.clone(), clock: clock.clone(), serving: serving.clone() };
        let metrics = shared.metrics.clone();
        let password_hash = password_hash(&shared, retired, sealer.clone());
        let vip_url = Arc::new(move || vip_url(&shared));
        let pages = pages::router(pages::PagesContext {
            ledger,
            service,
            host,
            serving,
            retired,
            clock,
            vip_url,
            password_hash,
            sealer,
        });
        let pages = observed(pages, &metrics, "pages");
        if retired { pages } else { pages.merge(observed(rest::router(rest), &metrics, "api")) }
    })
}

/// The base URL of the pages at the virtual address.
fn vip_url(shared: &Shared) -> Option<String> {
    let state = shared.ledger.state();
    let address = state.settings().vip.first()?.parse::<std::net::IpAddr>().ok()?;
    Some(format!("https://{}", std::net::SocketAddr::new(address, shared.config.https.gui.port())))
}

/// Serves the admin port with mutual TLS, including pairing, while this node takes part in a cluster.
async fn serve_admin_port(shared: Arc<Shared>, control: Arc<Control>, parts: calls::Parts, stop: CancellationToken) {
    let mut running = control.watch();
    while !stop.is_cancelled() {
        let now = running.borrow_and_update().clone();
        if let Some(now) = now {
            let (cluster_id, tls) = (now.identity.file.cluster_id.clone(), now.node_tls.clone());
            let join_service = Arc::new(JoinService::new(&shared, now.identity.clone()));
            drop(now);
            let ended = stop.child_token();
            let served = admin_port(shared.clone(), parts.clone(), cluster_id, tls, join_service, ended.clone());
            let task = tokio::spawn(served);
            tokio::select! {
                _ = running.changed() => {}
                () = stop.cancelled() => {}
            }
            ended.cancel();
            if let Ok(Err(error)) = task.await {
                tracing::error!(%error, "the admin port does not work; other nodes cannot pass calls on to this one");
            }
        } else {
            tokio::select! {
                _ = running.changed() => {}
                () = stop.cancelled() => {}
            }
        }
    }
}

async fn admin_port(
    shared: Arc<Shared>,
    parts: calls::Parts,
    cluster_id: String,
    tls: NodeTls,
    join_service: Arc<JoinService>,
    stop: CancellationToken,
) -> Result<()> {
    let listen = shared.config.admin.listen;
    let listener = tokio::net::TcpListener::bind(listen).await.with_context(|| format!("listening on {listen}"))?;
    let source = Arc::new(move || tls.server());
    let identify = Arc::new(move |leaf: &[u8]| identify(&shared, &cluster_id, leaf));
    let incoming = grpc::tls(listener, source, identify, Some(join_service));
    grpc::serve(parts, incoming, stop.cancelled_owned()).await.context("serving the admin port")
}

/// Decides which node answers calls about licensing.
struct Forward {
    control: Arc<Control>,
}

impl calls::Forwarder for Forward {
    fn route(&self) -> Route {
        let Some(running) = self.control.current() else {
            // A retired node shows its last data, but cannot change it.
            return match self.control.shows_last_state() {
                true => Route::Here,
                false => Route::Nowhere(self.control.not_running()),
            };
        };
        if running.replica.guard().serving_until().is_some() {
            return Route::Here;
        }
        self.control.active_node(&running).map_or_else(|| Route::Nowhere(not_active(&running)), Route::To)
    }
}

/// The owner of the certificate of an admin connection: a node of this cluster, or an admin identity.
#[must_use]
pub fn identify(shared: &Shared, cluster_id: &str, leaf: &[u8]) -> Option<Peer> {
    let state = shared.ledger.state();
    if let Some(peer) = Peer::remote(leaf) {
        return peer.is_known(&state).then_some(peer);
    }
    let (node_id, cluster) = tls::node_of_certificate(leaf).ok()?;
    if cluster != cluster_id {
        return None;
    }
    if state.members().next().is_none() {
        return Some(Peer::Founder { node: node_id });
    }
    let keys = tls::keys_of_node(leaf).ok()?;
    let member = state.member(node_id).filter(|member| member.is_known_by(&keys))?;
    let role_fits = !member.witness || shared.config.role == NodeRole::Data;
    role_fits.then(|| Peer::Node { node: node_id, name: member.name.clone(), witness: member.witness, keys })
}
