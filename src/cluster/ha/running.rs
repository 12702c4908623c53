//! The parts that run while a node takes part in its cluster: the replica, and on a data node also the HTTPS ports, the
//! virtual address and synchronization. `ha stop` or the end of the process ends all of them.

use super::address::{self, Address};
use super::digests::{self, Compare};
use super::epoch::{self, Conflict};
use super::facts::is_fresh;
use super::failed::Failed;
use super::finding::Teller;
use super::follow_settings::FollowSettings;
use super::gray::{self, SelfProbe, Trouble};
use super::identity::NodeIdentity;
use super::keeper::{self, Excused};
use super::ports::{Ports, own_address};
use super::sealing::{self, Keeper};
use super::shared::Shared;
use super::upstream::UpstreamKeeper;
use super::{alerts, certificates, fence, leave, node_certificate, supervisor};

use anyhow::{Context, Result};
use config::{Config, NodeRole};
use license::{BatchAuth, Command, State, UPKEEP};
use pki::random;
use pki::seal::Sealer;
use pki::tls::{Expected, NodeTls};
use product::{ProductContext, Serving, ServingGuard};
use raft::{LeaseGuard, Ledger, Replica, ReplicaOptions, StoreParts, Transport};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};
use store::{NodeInfo, Store, StoreHandle, StoreOptions};
use telemetry::Metrics;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::transport::Channel;
use vip::{Guard, Holding, Stage};

/// How often the tasks check the state. They notice within this time that the node has become active.
const LOOK: Duration = Duration::from_millis(5);
/// The wait before a take-over that could not be recorded is tried again.
const RECORD_AGAIN: Duration = Duration::from_secs(1);
/// How long all parts may take to end before they are cut off.
const SHUTDOWN: Duration = Duration::from_secs(10);

pub struct Running {
    pub identity: Arc<NodeIdentity>,
    pub node_tls: NodeTls,
    pub replica: Arc<Replica>,
    pub store: StoreHandle,
    pub holding: watch::Receiver<Holding>,
    pub active: watch::Receiver<bool>,
    /// The actions that fail now.
    pub(super) failed: Arc<Failed>,
    /// `None` on a witness.
    pub upstream: Option<Arc<UpstreamKeeper>>,
    pub(super) excused: Arc<Excused>,
    /// The other node of a conflict.
    pub(super) conflict: watch::Receiver<Option<Conflict>>,
    /// The node of a later epoch that this node cannot join again.
    pub(super) stranded: watch::Sender<Option<String>>,
    stop: CancellationToken,
    tasks: TaskTracker,
}

/// Tells the virtual address and the product handlers whether this node serves.
#[derive(Clone)]
pub struct Served {
    guard: LeaseGuard,
    replica: Arc<Replica>,
    /// False until a new life of this server has started; see [`epoch::conclude`].
    ready: watch::Receiver<bool>,
}

impl Guard for Served {
    fn serving_until(&self) -> Option<Instant> {
        self.guard.serving_until().filter(|_| *self.ready.borrow())
    }
}

impl ServingGuard for Served {
    fn serving(&self) -> Serving {
        match self.serving_until() {
            Some(_) => Serving::Active,
            None => Serving::Standby { active: active_name(&self.replica) },
        }
    }
}

/// The name of the data node that leads, if it is not this one.
#[must_use]
pub fn active_name(replica: &Replica) -> Option<String> {
    // Raft still names a dead leader until there is a new one.
    let active = active_node(replica, false, replica.roles().borrow().leader)?;
    replica.status().peers.into_iter().find(|peer| peer.node_id == active && is_fresh(peer)).map(|peer| peer.info.name)
}

/// The connection to the admin service of the member with this name.
pub(super) fn member_channel(config: &Config, replica: &Replica, tls: &NodeTls, name: &str) -> Option<Channel> {
    let (id, info) = replica.membership().members().into_iter().find(|(_, info)| info.name == name)?;
    let known = replica.ledger().state().members().find(|m| m.name == name && !m.is_retired()).map(|m| m.node_id);
    let address: IpAddr = info.public_address.parse().ok()?;
    // Every node uses the same admin port.
    let address = SocketAddr::new(address, config.admin.listen.port());
    let name = rustls_pki_types::ServerName::from(address.ip());
    Some(grpc::channel(address.to_string(), name, tls.client_to(known.unwrap_or(id))))
}

/// The key by which `node` is known. The records of this node contain all members that joined before it. For nodes that
/// joined while it was offline, it asks the members that it knows.
fn expected(state: &State, me: u64, node: u64, others: &OnceLock<Weak<Replica>>) -> Expected {
    let known = |id| state.member(id).filter(|member| !member.is_retired()).is_some();
    match state.member(node) {
        Some(member) => Expected::Key(member.key_hash),
        None if state.member(me).is_none() => Expected::Any,
        None => {
            let peers = others.get().and_then(Weak::upgrade).map(|replica| replica.peer_reports()).unwrap_or_default();
            let keys = peers.into_iter().filter(|report| known(report.node_id)).flat_map(|report| report.keys);
            keys.into_iter().find(|(id, _)| *id == node).map_or(Expected::Nobody, |(_, key)| Expected::Key(key))
        }
    }
}

impl Running {
    /// Starts all parts for an initialised node.
    ///
    /// # Errors
    /// When the store cannot be opened, a port is in use, or the identity cannot be used.
    pub async fn start(shared: &Arc<Shared>, identity: Arc<NodeIdentity>) -> Result<Self> {
        let config = &shared.config;
        node_certificate::renew_own(shared, &identity).context("renewing this node's certificate")?;
        let (ledger, me, others) =
            (shared.ledger.clone(), identity.file.node_id, Arc::<OnceLock<Weak<Replica>>>::default());
        let told = others.clone();
        let keys = Arc::new(move |node| expected(&ledger.state(), me, node, &told));
        let node_tls = NodeTls::among(&identity.ca.load().certificate, &identity.shown(), keys)?;
        let (active_tx, active) = watch::channel(false);
        let (report, holding) = watch::channel(Holding::default());
        let (silent, heard) = watch::channel(None);
        let failed = Arc::<Failed>::default();
        let trouble = Trouble::new(holding.clone(), heard);
        let (store, replica) = start_replica(shared, &identity, node_tls.clone(), trouble).await?;
        // It is set only here.
        let _ = others.set(Arc::downgrade(&replica));
        let (stop, tasks) = (CancellationToken::new(), TaskTracker::new());
        let known = Conflict::load(&config.data_dir)?;
        if known.as_ref().is_some_and(|conflict| conflict.yields) {
            replica.guard().bar();
        }
        let (conflict_tx, conflict) = watch::channel(known);
        shared.ledger.on(replica.ledger());
        let mut running = Self {
            identity,
            node_tls,
            replica,
            store,
            holding,
            active,
            failed,
            upstream: None,
            excused: Arc::default(),
            conflict,
            stranded: watch::channel(None).0,
            stop,
            tasks,
        };
        if config.role == NodeRole::Data {
            running.serve(shared, active_tx, report)?;
            running.probe_self(shared, silent);
        }
        let (replica, holding, stop) = (running.replica.clone(), running.holding.clone(), running.stop.child_token());
        running.tasks.spawn(gray::watch_trouble(shared.clone(), replica, holding, running.failed.clone(), stop));
        let teller = Teller::new(running.identity.clone(), shared.findings.clone());
        running.compare(shared, teller.clone());
        let (replica, stop) = (running.replica.clone(), running.stop.child_token());
        running.tasks.spawn(leave::watch_retirement(replica, teller.clone(), stop));
        let (identity, node_tls) = (running.identity.clone(), running.node_tls.clone());
        let (replica, stop) = (running.replica.clone(), running.stop.child_token());
        running.tasks.spawn(node_certificate::keep(shared.clone(), identity, node_tls, replica, stop));
        if running.replica.options().rejoining {
            let (data_dir, replica) = (config.data_dir.clone(), running.replica.clone());
            running.tasks.spawn(epoch::rejoined(data_dir, replica, running.stop.child_token()));
        }
        let (data_dir, replica) = (config.data_dir.clone(), running.replica.clone());
        running.tasks.spawn(epoch::watch(data_dir, replica, conflict_tx, teller, running.stop.child_token()));
        shared.measure(&running);
        running.watch_store(shared);
        Ok(running)
    }

    #[must_use]
    pub fn ledger(&self) -> Arc<dyn Ledger> {
        self.replica.ledger()
    }

    fn probe_self(&self, shared: &Shared, silent: watch::Sender<Option<String>>) {
        let probe = SelfProbe {
            identity: self.identity.clone(),
            ledger: self.ledger(),
            port: shared.config.https.product.port(),
            own: own_address(shared.config.https.product.ip(), shared.config.address),
            holding: self.holding.clone(),
            silent,
        };
        self.tasks.spawn(probe.run(self.stop.child_token()));
    }

    fn compare(&self, shared: &Shared, teller: Teller) {
        let compare = Compare {
            name: shared.config.name.clone(),
            replica: self.replica.clone(),
            holding: self.holding.clone(),
            failed: self.failed.clone(),
            teller,
            clock: shared.clock.clone(),
        };
        self.tasks.spawn(compare.run(self.stop.child_token()));
    }

    fn serve(
        &mut self,
        shared: &Arc<Shared>,
        active: watch::Sender<bool>,
        report: watch::Sender<Holding>,
    ) -> Result<()> {
        let config = &shared.config;
        let sealer = self.identity.sealer.clone().context("a data node without its sealing key")?;
        let keeper = Keeper {
            shared: shared.clone(),
            ledger: self.ledger(),
            identity: self.identity.clone(),
            node_tls: self.node_tls.clone(),
            active: self.active.clone(),
            obstacle: sealing::obstacle(&self.replica),
            give: sealing::give(shared.clone(), &self.replica, self.node_tls.clone()),
            store: Some(self.store.clone()),
        };
        self.tasks.spawn(keeper.run(self.stop.child_token()));
        let (ready_tx, ready) = watch::channel(false);
        let served = Served { guard: self.replica.guard(), replica: self.replica.clone(), ready };
        let upstream = Arc::new(UpstreamKeeper::new(self.ledger(), sealer.clone(), shared.clock.clone()));
        self.upstream = Some(upstream.clone());
        let ports = Arc::new(self.ports(shared, sealer, &served)?);
        let own = own_address(config.https.product.ip(), config.address);
        ports.open(&[own], self.stop.child_token()).context("opening the HTTPS ports")?;

        let (vip_tx, wanted) = watch::channel(Vec::new());
        if let Some(socket) = shared.supervisor.clone() {
            let (replica, stop) = (self.replica.clone(), self.stop.child_token());
            self.tasks.spawn(supervisor::inform(socket, replica, wanted.clone(), stop));
        }
        let address = Address { wanted, report, stop: self.stop.child_token() };
        let (off, findings) = address::hold(config, served, ports.clone(), address)?;
        self.tasks.spawn(async move {
            // An error means that the thread has ended, and this is what we wait for.
            let _ = off.await;
        });
        let (seen, stranger) = watch::channel(None);
        self.tasks.spawn(address::note(config.name.clone(), self.ledger(), findings, seen));
        self.tasks.spawn(upstream.run(self.active.clone(), self.stop.child_token()));
        let (ledger, clock, stop) = (self.ledger(), shared.clock.clone(), self.stop.child_token());
        self.tasks.spawn(certificates::keep(ledger, clock, self.active.clone(), stop));
        self.tasks.spawn(keeper::keep(self.replica.clone(), self.excused.clone(), self.stop.child_token()));
        let watch = alerts::Watch::new(shared.clone(), self.replica.clone(), self.conflict.clone(), stranger);
        self.tasks.spawn(watch.run(self.stop.child_token()));
        self.tasks.spawn(digests::mark(self.replica.clone(), self.store.clone(), self.stop.child_token()));
        let raised = epoch::life_to_begin(&config.data_dir);
        let (replica, metrics) = (self.replica.clone(), shared.metrics.clone());
        self.tasks.spawn(follow_role(replica, metrics, active, raised, self.stop.child_token()));
        self.tasks.spawn(crate::news::tell(self.store.clone(), self.stop.child_token()));
        let (data_dir, stop) = (config.data_dir.clone(), self.stop.child_token());
        self.tasks.spawn(epoch::conclude(data_dir, self.ledger(), self.active.clone(), ready_tx, stop));
        if let Some(fence) = config.fence.clone() {
            let teller = Teller::new(self.identity.clone(), shared.findings.clone());
            let watch = fence::Watch {
                fence,
                replica: self.replica.clone(),
                failed: self.failed.clone(),
                teller,
                clock: shared.clock.clone(),
                own: config.raft.listen.ip(),
            };
            self.tasks.spawn(watch.run(self.stop.child_token()));
        }
        let follow = FollowSettings { shared: shared.clone(), identity: self.identity.clone(), ports, vip: vip_tx };
        self.tasks.spawn(follow.run(self.ledger(), self.stop.child_token()));
        Ok(())
    }

    fn ports(&self, shared: &Arc<Shared>, sealer: Sealer, served: &Served) -> Result<Ports> {
        let config = &shared.config;
        let state = self.ledger().state();
        let now = state.time((shared.clock)());
        let products = certificates::for_products(&self.identity, config.address, &state, now)?;
        let pages = certificates::for_browsers(&self.identity, config.address, &state, now)?;
        let context = ProductContext {
            ledger: shared.ledger.clone(),
            serving: Arc::new(served.clone()),
            sealer,
            metrics: shared.metrics.clone(),
            clock: shared.clock.clone(),
        };
        let routers = product::routers(context);
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(routers.leases.watch()));
        Ok(Ports {
            crl: config.https.crl.map(|listen| listen.port()),
            crl_router: routers.crl,
            product: config.https.product.port(),
            gui: config.https.gui.port(),
            product_router: routers.product,
            gui_router: shared.pages(Some(served.clone())),
            product_tls: Ports::tls(&products)?,
            gui_tls: Ports::tls(&pages)?,
        })
    }

    /// If the store fails or Raft ends, the process ends. Then the address is removed at once, the peers take over, and
    /// a restart may solve the problem.
    fn watch_store(&self, shared: &Arc<Shared>) {
        let (mut failed, replica) = (self.store.failed(), self.replica.clone());
        let (stop, fatal) = (self.stop.clone(), shared.fatal.clone());
        self.tasks.spawn(async move {
            let why = tokio::select! {
                biased;
                () = stop.cancelled() => return,
                why = failed.wait_for(Option::is_some) => match why.ok().and_then(|w| w.clone()) {
                    Some(why) => format!("the store failed: {why}"),
                    None => return,
                },
                why = replica.until_ended() => format!("Raft has ended: {why}"),
            };
            tracing::error!(why, "this node stops serving, and its process ends");
            stop.cancel();
            fatal.send_replace(Some(why));
        });
    }

    /// Ends all parts, starting with the address, and waits for them.
    pub async fn shutdown(self) {
        self.stop.cancel();
        self.tasks.close();
        let ended = async {
            self.tasks.wait().await;
            self.replica.shutdown().await;
            // This blocks until the last write of the image.
            let store = self.store.clone();
            if tokio::task::spawn_blocking(move || store.close()).await.is_err() {
                tracing::error!("the store did not close cleanly");
            }
        };
        if tokio::time::timeout(SHUTDOWN, ended).await.is_err() {
            tracing::error!("the running part did not end within {SHUTDOWN:?}");
        }
    }
}

async fn start_replica(
    shared: &Shared,
    identity: &NodeIdentity,
    tls: NodeTls,
    trouble: Trouble,
) -> Result<(StoreHandle, Arc<Replica>)> {
    let (config, file) = (&shared.config, &identity.file);
    let auth = identity.sealer.clone().map(|s| Arc::new(s) as Arc<dyn BatchAuth>);
    let info = NodeInfo {
        name: file.name.clone(),
        public_address: config.address.to_string(),
        cluster_address: config.raft.listen.to_string(),
        witness: file.witness,
    };
    let epoch = file.epoch().context("the epoch in node.json is not hexadecimal")?;
    let mut options = ReplicaOptions::new(file.node_id, file.cluster_id.clone(), epoch, info);
    options.timings = file.timings();
    options.auth.clone_from(&auth);
    options.rejoining = epoch::rejoining(&config.data_dir);
    options.splits = epoch::splits(&config.data_dir)?;
    let displaced = shared.displaced.clone();
    options.trouble = Arc::new(move || displaced.lock().clone().or_else(|| trouble.here()));
    let leaving = shared.leaving.clone();
    options.leaving = Arc::new(move || *leaving.borrow());
    let host = shared.host.clone();
    options.resources = Arc::new(move || Some(host.load().resources));
    let listener = tokio::net::TcpListener::bind(config.raft.listen).await;
    let listener = listener.with_context(|| format!("listening for the other nodes on {}", config.raft.listen))?;
    NodeIdentity::check_store(&config.data_dir, &config.data_dir.join("raft"))?;
    let (dir, store_options) = (config.data_dir.join("raft"), StoreOptions { auth, ..StoreOptions::default() });
    // This blocks while the end of the log is applied.
    let opened = tokio::task::spawn_blocking(move || Store::open(&dir, store_options)).await?;
    let (log, machine, store) = opened.context("opening the store")?;
    NodeIdentity::note_store(&config.data_dir)?;
    let transport = Transport::Grpc { listener, tls, local: Some(config.raft.listen.ip()) };
    let parts = StoreParts::new(log, machine, store.clone());
    Ok((store, Replica::start_apart(options, parts, transport).await.context("starting the replica")?))
}

/// Publishes whether this node serves, and records each take-over. `why` is the reason for the
/// first one, if it is known.
async fn follow_role(
    replica: Arc<Replica>,
    metrics: Arc<Metrics>,
    active: watch::Sender<bool>,
    mut why: Option<String>,
    stop: CancellationToken,
) {
    let guard = replica.guard();
    let mut led_term = None;
    let mut served = None;
    let mut before = None;
    // Why this node no longer serves.
    let mut lost = None;
    while !stop.is_cancelled() {
        let serving = guard.serving_until().is_some();
        if *active.borrow() != serving {
            active.send_replace(serving);
            if !serving {
                let why = if replica.status().draining { "hand-over" } else { "lease-lost" };
                metrics.lost_address(why);
                lost = Some(why);
            }
        }
        let role = replica.roles().borrow().clone();
        let term = role.term;
        if serving && (led_term != Some(term) || lost.is_some()) {
            let same = lost.take().filter(|_| led_term == Some(term));
            led_term = Some(term);
            tracing::info!(term, "this node is active");
            // The reason at the start does not matter any more after another node was active.
            let cause = why.take().filter(|_| before.is_none()).map(|why| Cause {
                word: "promotion",
                text: why,
                planned: true,
            });
            let Cause { word, text: cause, planned } =
                cause.unwrap_or_else(|| Cause::seen(&replica, before, term, same));
            metrics.became_active(word);
            let gap_ms = gap_ms(&replica, before.and_then(|node| replica.inbound().heard(node)).max(served));
            let command = Command::Resume { node_id: replica.options().node_id, term, cause, planned, gap_ms };
            tokio::spawn(record(replica.clone(), command, term, stop.clone()));
        }
        served = serving.then(tokio::time::Instant::now).or(served);
        before = active_node(&replica, serving, role.leader).or(before);
        tokio::select! {
            () = tokio::time::sleep(LOOK) => {}
            () = stop.cancelled() => {}
        }
    }
    if active.send_replace(false) {
        metrics.lost_address("stop");
    }
}

/// How long no node has served: since the `last` sign of an active node, or after a start, since the last change.
fn gap_ms(replica: &Replica, last: Option<tokio::time::Instant>) -> u64 {
    let state = replica.ledger().state();
    if state.data_version() < 2 || state.role_changes().next().is_none() {
        return 0;
    }
    last.map_or(state.time(machine::now()).0 - state.now().0, |last| super::facts::whole_ms(last.elapsed()))
}

/// Records the take-over in `term`. Nothing expires before this is done, so it is repeated until it
/// succeeds or the term ends.
async fn record(replica: Arc<Replica>, command: Command, term: u64, stop: CancellationToken) {
    let (ledger, id) = (replica.ledger(), random::u128());
    while replica.roles().borrow().term == term && !stop.is_cancelled() {
        match ledger.propose(id, UPKEEP, command.clone()).await {
            Ok(_) => return,
            Err(error) => tracing::warn!(%error, "the change of roles could not be recorded yet"),
        }
        tokio::select! {
            () = tokio::time::sleep(RECORD_AGAIN) => {}
            () = stop.cancelled() => {}
        }
    }
}

/// The active data node. A leader is active only when it serves, and a witness never is.
fn active_node(replica: &Replica, serving: bool, leader: Option<u64>) -> Option<u64> {
    let (leader, me) = (leader?, replica.options().node_id);
    let witness = || replica.membership().members().get(&leader).is_some_and(|info| info.witness);
    (if leader == me { serving } else { !witness() }).then_some(leader)
}

/// Why this node is active now.
struct Cause {
    /// For metrics.
    word: &'static str,
    /// For people.
    text: String,
    planned: bool,
}

impl Cause {
    /// The reason, as far as this node can see it. `before` is the node that was active before. `lost` says why this
    /// node did not serve for a moment in the same `term`.
    fn seen(replica: &Replica, before: Option<u64>, term: u64, lost: Option<&str>) -> Self {
        let name =
            |id| replica.membership().members().remove(&id).map_or_else(|| format!("node {id}"), |info| info.name);
        let (word, text, planned) = match before.filter(|other| *other != replica.options().node_id) {
            _ if lost == Some("hand-over") => ("hand-over", "no other node took over".into(), true),
            _ if lost.is_some() => ("lost-contact", "it had lost contact with the other nodes".into(), false),
            Some(other) if replica.inbound().handed_by(term) == Some(other) => {
                ("hand-over", format!("took over from {} in a switchover", name(other)), true)
            }
            Some(other) => ("take-over", format!("took over from {}", name(other)), false),
            None if before.is_some() => ("election", "elected again".into(), false),
            None => ("start", "start".into(), true),
        };
        Self { word, text, planned }
    }
}
