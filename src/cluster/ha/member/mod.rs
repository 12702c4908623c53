//! This node as a member of its cluster, from the start of its replica until its end.

pub mod audit;
mod excused;
mod start_check;
pub mod upgrade_period;

pub use excused::Excused;

use crate::addresses::redirects::Redirects;
use crate::epoch::{self, Conflict};
use crate::identity::own_certificate::OwnCertificate;
use crate::identity::{NodeIdentity, read_whole, set_aside};
use crate::judge::SelfReport;
use crate::observation::closed_ports::{self, ClosedPort};
use crate::observation::facts::{active_name, look};
use crate::observation::failed::Failed;
use crate::observation::health::Health;
use crate::observation::own_report::OwnReport;
use crate::observation::sightings::Sightings;
use crate::probing::holder::Search;
use crate::probing::ingress::Ingress;
use crate::probing::probe::peer_connector;
use crate::twins::{Side, Twins};
use anyhow::{Context, Result};
use config::{Config, VipDriver};
use ledger::Ledger;
use license::{BatchAuth, Millis, State};
use machine::{Clock, Host};
use net::{AdminError, HostCache, Kind};
use operations::Seconds;
use parking_lot::Mutex;
use pki::tls::{Expected, NodeTls};
use raft::{NodeReport, Pace, Replica, ReplicaOptions, Role, StoreParts, Transport};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use store::{NodeInfo, OpenImage, Store, StoreHandle, StoreOptions};
use tokio_rustls::TlsConnector;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tonic::transport::Channel;

/// A new sole voter elects itself within one election timeout, which is much shorter.
const FIRST_ELECTION: Duration = Duration::from_secs(10);
/// This file in the data directory has the last answers of DNS.
const HOST_CACHE: &str = "hosts.json";
/// This file says why the last takeover of this node has failed, or has `null`.
pub(crate) const FAILED_TAKEOVER: &str = "failed-takeover.json";

/// `ha stop` waits until nobody holds it. So wait only with [`Self::unless_ended`] or [`Self::wait_for`].
pub struct LocalMember {
    pub config: Arc<Config>,
    pub clock: Clock,
    pub identity: Arc<NodeIdentity>,
    pub certificate: OwnCertificate,
    pub node_tls: NodeTls,
    pub replica: Arc<Replica>,
    pub store: StoreHandle,
    pub health: Arc<Health>,
    /// The actions that fail now.
    pub failed: Failed,
    pub excused: Excused,
    pub sightings: Sightings,
    /// The other node of a conflict.
    pub conflict: Mutex<Option<Conflict>>,
    /// The node of a later epoch that this node cannot join again.
    pub stranded: Mutex<Option<String>>,
    /// Cancelled when the member ends.
    pub ended: CancellationToken,
    pub ingress: Arc<Ingress>,
    pub twins: Arc<Twins>,
    pub redirects: Redirects,
    pub(crate) own_report: Arc<OwnReport>,
    /// The time of the last change before this member could propose one.
    pub(crate) last_change_at_start: Millis,
    /// For probes of other nodes.
    connector: TlsConnector,
    /// The name of the data that this node has set aside before it began to copy that of the others.
    pub(crate) set_aside: Option<String>,
    _host_cache: Arc<HostCache>,
    _held: TaskTrackerToken,
}

impl LocalMember {
    /// Opens the store and starts the replica. `records` name the keys of the other members. `holders` is not empty
    /// while the member exists.
    ///
    /// # Errors
    /// When the store cannot be opened, the port for Raft is in use, or the identity cannot be used.
    pub async fn start(
        config: Arc<Config>,
        clock: Clock,
        host: Arc<Host>,
        records: Arc<dyn Ledger>,
        holders: &TaskTracker,
        mut image: OpenImage,
    ) -> Result<Self> {
        epoch::finish(&config.data_dir, &mut image).await?;
        let identity = Arc::new(NodeIdentity::load(&config.data_dir)?);
        optional(crate::identity::join_key::forget(&config.data_dir, &identity));
        epoch::note_epoch(&config.data_dir, &identity.file)?;
        let conflict = Conflict::load(&config.data_dir)?;
        let certificate = OwnCertificate::new(config.clone(), clock.clone(), identity.clone());
        certificate.renew().context("renewing this node's certificate")?;
        let me = identity.file.node_id;
        let started = Arc::<OnceLock<Weak<Replica>>>::default();
        let others = started.clone();
        let rejoining = epoch::rejoining(&config.data_dir);
        let keys = Arc::new(move |node| {
            let replica = others.get().and_then(Weak::upgrade);
            let learning = replica.as_ref().map_or(rejoining, |replica| replica.learning());
            expected(&records.state(), me, learning, node, || replica.map(|r| r.peer_reports()).unwrap_or_default())
        });
        let node_tls = NodeTls::among(&identity.ca.load().certificate, &identity.shown(), keys)?;
        let health = Arc::default();
        let ingress = Arc::<Ingress>::default();
        let host_cache = HostCache::open(config.data_dir.join(HOST_CACHE));
        let own_report = Arc::new(OwnReport::new(SelfReport {
            has_fence: config.fence.is_some(),
            failed_takeover: optional(read_whole(&config.data_dir.join(FAILED_TAKEOVER))).flatten(),
            ..SelfReport::default()
        }));
        let connector = peer_connector()?;
        let set_aside = if rejoining { optional(set_aside::list(&config.data_dir)).pop() } else { None };
        let set_aside = set_aside.map(|aside| aside.name);
        let sources = ReportSources { health: &health, ingress: ingress.clone(), own_report: &own_report, host };
        let (store, replica) = start_replica(&config, &identity, node_tls.clone(), sources, image).await?;
        let last_change_at_start = store.state().now();
        let redirects = Redirects::load(&config.data_dir, &replica);
        started.get_or_init(|| Arc::downgrade(&replica));
        if conflict.as_ref().is_some_and(|conflict| conflict.yields) {
            replica.guard().bar();
        }
        let member = Self {
            config,
            clock,
            identity,
            certificate,
            node_tls,
            replica,
            store,
            health,
            failed: Failed::default(),
            excused: Excused::default(),
            sightings: Sightings::default(),
            conflict: Mutex::new(conflict),
            stranded: Mutex::default(),
            ended: CancellationToken::new(),
            ingress,
            twins: Arc::default(),
            redirects,
            own_report,
            last_change_at_start,
            connector,
            set_aside,
            _host_cache: host_cache,
            _held: holders.token(),
        };
        member.spawn_start_check(holders);
        Ok(member)
    }

    fn spawn_start_check(&self, tasks: &TaskTracker) {
        let (config, replica) = (self.config.clone(), self.replica.clone());
        let (own_report, connector) = (self.own_report.clone(), self.connector.clone());
        tasks.spawn(self.ended.clone().run_until_cancelled_owned(async move {
            start_check::run(Search {
                config: &config,
                replica: &replica,
                own_report: &own_report,
                connector: &connector,
            })
            .await;
        }));
    }

    pub(crate) fn holder_search(&self) -> Search<'_> {
        let Self { config, replica, own_report, connector, .. } = self;
        Search { config, replica, own_report, connector }
    }

    /// Looks for another host at the address of the products whenever this node knows no active node.
    pub async fn watch_address(&self) {
        self.holder_search().watch().await;
    }

    /// Tells all nodes which optional ports this node cannot open.
    pub fn report_closed_ports(&self, ports: Vec<ClosedPort>) {
        let before = std::mem::replace(&mut *self.own_report.closed_ports.lock(), ports.clone());
        if before != ports {
            self.replica.announce_change();
        }
    }

    #[must_use]
    pub fn ledger(&self) -> Arc<dyn Ledger> {
        self.replica.ledger()
    }

    #[must_use]
    pub fn state(&self) -> Arc<State> {
        self.store.state()
    }

    #[must_use]
    pub fn twin_side(&self) -> Side<'_> {
        let Self { twins, config, clock, identity, replica, ingress, health, .. } = self;
        Side { twins, config, clock, identity, replica, ingress, health }
    }

    /// How long the commands of the driver `hook` may need to add or to remove the virtual IPs. Zero for other drivers.
    pub(crate) fn hook_time(&self) -> Duration {
        if !matches!(self.config.vip.driver, VipDriver::Hook { .. }) {
            return Duration::ZERO;
        }
        let state = self.state();
        let addresses = if state.settings().vip.len() > 1 { 2 } else { 1 };
        Seconds::HOOK_TIMEOUT.of(state.settings()) * addresses
    }

    /// Runs work that waits for the cluster. It is dropped when this node is stopped, promoted or retired.
    pub async fn unless_ended<T>(&self, work: impl Future<Output = Result<T, AdminError>>) -> Result<T, AdminError> {
        self.ended.run_until_cancelled(work).await.unwrap_or_else(|| {
            Err(AdminError::new(Kind::State, "another command changed this node's role")
                .because("so this command was stopped")
                .hint("check ")
                .command("ha status")
                .then(", and repeat the command if you still need it"))
        })
    }

    /// Waits until `found` returns a value. `None` after `patience`, or when the member ends.
    pub async fn wait_for<T>(&self, patience: Duration, mut found: impl FnMut() -> Option<T>) -> Option<T> {
        let mut changes = self.replica.changes(Pace::Prompt);
        let waiting = async {
            loop {
                match found() {
                    Some(value) => return value,
                    None => changes.next().await,
                }
            }
        };
        self.ended.run_until_cancelled(tokio::time::timeout(patience, waiting)).await?.ok()
    }

    /// Waits until this node serves.
    pub async fn until_active(&self) -> Result<(), AdminError> {
        let active = || (self.replica.roles().borrow().role == Role::Active).then_some(());
        self.wait_for(FIRST_ELECTION, active).await.ok_or_else(|| {
            AdminError::new(Kind::Internal, "this node did not become active in time").hint("check its log")
        })
    }

    /// # Errors
    /// When this node does not serve.
    pub fn need_active(&self) -> Result<(), AdminError> {
        if self.replica.serves() { Ok(()) } else { Err(self.not_active()) }
    }

    /// # Errors
    /// In a conflict, which must be resolved before other commands.
    pub(crate) fn need_no_conflict(&self) -> Result<(), AdminError> {
        let Some(Conflict { name: other, .. }) = &*self.conflict.lock() else { return Ok(()) };
        Err(AdminError::new(Kind::State, format!("{} and {other} were promoted separately", self.identity.file.name))
            .hint("choose whose data to keep")
            .with("ha resolve --keep NODE"))
    }

    /// Why this node cannot change anything, and which node can.
    #[must_use]
    pub fn not_active(&self) -> AdminError {
        if let Err(conflict) = self.need_no_conflict() {
            return conflict.with_kind(Kind::NoQuorum);
        }
        match active_name(&self.replica) {
            Some(active) => {
                AdminError::new(Kind::NotActive, format!("this node is not active; the active node is {active}"))
                    .hint(format!("run this command on {active}"))
            }
            None if look(&self.replica).stands_still() => {
                AdminError::new(Kind::NoQuorum, "there is no quorum, so nothing can be changed")
                    .because(self.peer_errors())
                    .command("ha status")
                    .then(" shows which node is missing")
            }
            None => AdminError::new(Kind::NoActiveNode, "no node is active now").hint("check ").command("ha status"),
        }
    }

    fn peer_errors(&self) -> String {
        let all = crate::observation::peer_errors::of(&self.replica, &look(&self.replica)).into_values();
        Vec::from_iter(all.map(|diagnosis| format!("{}: {}", diagnosis.error.node, diagnosis.error.detail))).join("; ")
    }

    /// The connection to the admin service of the active node, if it is another one.
    #[must_use]
    pub fn active_node(&self) -> Option<Channel> {
        let name = active_name(&self.replica)?;
        // Use the records to find out which nodes are witnesses. A witness could change the membership, and secrets
        // that administrators type must go only to data nodes.
        let witness = self.state().members().any(|m| m.name == name && m.witness && !m.is_retired());
        if witness { None } else { self.admin_of(&name) }
    }

    /// The connection to the admin service of the member with this name.
    pub(crate) fn admin_of(&self, name: &str) -> Option<Channel> {
        member_channel(&self.config, &self.replica, &self.node_tls, name)
    }
}

/// The result of a step of the start that licenses do not need.
fn optional<T: Default>(result: Result<T, impl Into<anyhow::Error>>) -> T {
    result.unwrap_or_else(|error| {
        let error = format!("{:#}", error.into());
        tracing::warn!(error, "this node starts without a file that it does not need to serve licenses");
        T::default()
    })
}

/// The connection to the admin service of the member with this name.
pub(crate) fn member_channel(config: &Config, replica: &Replica, tls: &NodeTls, name: &str) -> Option<Channel> {
    let (id, info) = replica.membership().members().into_iter().find(|(_, info)| info.name == name)?;
    let known = replica.ledger().state().members().find(|m| m.name == name && !m.is_retired()).map(|m| m.node_id);
    admin_channel(config, tls, known.unwrap_or(id), &info.public_address)
}

/// The same for the node with this id at `host`. Every node uses the same admin port.
pub(crate) fn admin_channel(config: &Config, tls: &NodeTls, id: u64, host: &str) -> Option<Channel> {
    let name = host.to_owned().try_into().ok()?;
    Some(net::channel(config::with_port(host, config.admin.listen.port()), name, tls.client_to(id)))
}

/// The key by which `node` is known. The records of this node contain all members that joined before it. For nodes that
/// joined while it was offline, it asks the members that it knows. While it is `learning` the log again, its records
/// are those of any earlier day, and the members of that day may all be gone. Then the cluster CA decides.
fn expected(state: &State, me: u64, learning: bool, node: u64, reports: impl FnOnce() -> Vec<NodeReport>) -> Expected {
    let known = |id| state.member(id).filter(|member| !member.is_retired()).is_some();
    match state.member(node) {
        Some(member) => Expected::Key(member.key_hash),
        None if learning || state.member(me).is_none() => Expected::Any,
        None => {
            let keys = reports().into_iter().filter(|report| known(report.node_id)).flat_map(|report| report.keys);
            keys.into_iter().find(|(id, _)| *id == node).map_or(Expected::Nobody, |(_, key)| Expected::Key(key))
        }
    }
}

/// The sources of what a replica reports about its node.
struct ReportSources<'a> {
    health: &'a Arc<Health>,
    ingress: Arc<Ingress>,
    own_report: &'a Arc<OwnReport>,
    host: Arc<Host>,
}

async fn start_replica(
    config: &Config,
    identity: &NodeIdentity,
    tls: NodeTls,
    ReportSources { health, ingress, own_report, host }: ReportSources<'_>,
    image: OpenImage,
) -> Result<(StoreHandle, Arc<Replica>)> {
    let file = &identity.file;
    let auth = identity.sealer.clone().map(|s| Arc::new(s) as Arc<dyn BatchAuth>);
    let info = NodeInfo {
        name: file.name.clone(),
        public_address: config.public_address(),
        cluster_address: config.cluster_address(),
        witness: file.witness,
    };
    let epoch = file.epoch().context("the epoch in node.json is not hexadecimal")?;
    let mut options = ReplicaOptions::new(file.node_id, file.cluster_id.clone(), epoch, info);
    options.timings = file.timings();
    options.stretch = crate::timing::saved(&config.data_dir)?;
    options.auth.clone_from(&auth);
    options.rejoining = epoch::rejoining(&config.data_dir);
    options.splits = epoch::splits(&config.data_dir)?;
    let (troubled, stuck) = (health.clone(), own_report.clone());
    options.trouble = Arc::new(move || stuck.trouble().or_else(|| troubled.trouble()));
    let leaver = health.clone();
    options.leaving = Arc::new(move || *leaver.leaving.lock());
    health.probing.lock().public_address = Some(config.public_address());
    health.probing.lock().cluster_address = Some(config.cluster_address());
    health.probing.lock().advertised =
        config.advertised().map(|(host, port)| license::Settings::address_of(host, port));
    let prober = health.clone();
    let me = file.node_id;
    let own_report = own_report.clone();
    let is_witness = file.witness;
    options.probing = Arc::new(move || {
        let mut probing = ingress.add_to(prober.probing.lock().clone(), me);
        probing.probes.extend(closed_ports::to_probe(&own_report.closed_ports.lock()));
        if is_witness {
            return Some(probing);
        }
        let holds_vip = !prober.holding.borrow().held.is_empty();
        Some(own_report.add_to(probing, holds_vip))
    });
    let (measured, installed) = (host.clone(), host.clone());
    options.resources = Arc::new(move || Some(measured.resources()));
    options.program = Arc::new(move || installed.program());
    let listener = tokio::net::TcpListener::bind(config.raft.listen).await;
    let listener = listener.with_context(|| format!("listening for the other nodes on {}", config.raft.listen))?;
    NodeIdentity::check_store(&config.data_dir, &config.data_dir.join("raft"))?;
    let (dir, store_options) = (config.data_dir.join("raft"), StoreOptions { auth, ..StoreOptions::default() });
    // This blocks while the end of the log is applied.
    let opened = tokio::task::spawn_blocking(move || Store::reopen(&dir, store_options, image)).await?;
    let (mut log, mut machine, store) = opened.context("opening the store")?;
    Store::commit_own_entries(&mut log, &mut machine, me).await.context("reading the end of the log")?;
    NodeIdentity::note_store(&config.data_dir)?;
    let upgraded = upgrade_period::saved(&config.data_dir, store.state().now());
    host.change_program(|program| program.upgraded = upgraded);
    let transport = Transport::Grpc { listener, tls, local: Some(config.raft.listen.ip()) };
    let parts = StoreParts::new(log, machine, store.clone());
    // A node that copies the log again has no data that could be old.
    let is_held = !file.witness && !options.rejoining;
    let replica = raft::start_with_store(options, parts, transport, is_held).await.context("starting the replica")?;
    // The state is complete only now, when Raft has applied the end of the log.
    let is_peer = |member: &license::Member| member.node_id != me && !member.witness && !member.is_retired();
    if !store.state().members().any(is_peer) {
        replica.guard().release();
    }
    Ok((store, replica))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::own_certificate::tests::{member, records};

    #[test]
    fn a_node_that_learns_the_log_again_accepts_a_leader_that_joined_after_it() {
        // Its copy has stopped after its own record, and before that of node 4.
        let state = records([member(2, "b", [2; 32]), member(3, "c", [3; 32])]);
        assert!(expected(&state, 2, true, 4, Vec::new) == Expected::Any);
        assert!(expected(&state, 2, true, 3, Vec::new) == Expected::Key([3; 32]));
        assert!(expected(&state, 2, false, 4, Vec::new) == Expected::Nobody);
    }
}
