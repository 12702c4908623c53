//! This node's part in the cluster: how it starts and ends. The commands of administrators are in `verbs`.

mod verbs;

use super::facts::look;
use super::halt::HALTED;
use super::identity::{self, CLUSTER_CA_DAYS, ClusterCa, NodeFile, NodeIdentity};
use super::pairing::{PairingError, node_certificate, node_hosts, node_life};
use super::promote::in_conflict;
use super::running::{Running, active_name};
use super::shared::Shared;
use super::status::Mode;
use super::upgrade::Waiting;
use super::upstream::UpstreamKeeper;
use super::{epoch, retired, set_aside};
use arc_swap::ArcSwap;
use calls::{Initialize, Progress};
use config::{Config, NodeRole, is_label};
use license::{Command, Member, Outcome, RESTORED_IDS, Role, Settings, User};
use net::{AdminError, Kind};
use parking_lot::Mutex;
use pki::ca::Authority;
use pki::jws::{Algorithm, SigningKey};
use pki::seal::Sealer;
use pki::tls::Identity as TlsIdentity;
use pki::{ca, passwords, random};
use raft::{Leaving, Ledger, Timings};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// A new sole voter elects itself within one election timeout, which is much shorter.
const FIRST_ELECTION: Duration = Duration::from_secs(10);
/// How long the end of the process waits for a command in progress.
const VERB_AT_END: Duration = Duration::from_secs(2);

/// This file in the data directory exists after `ha stop`.
pub(super) const STOPPED: &str = "stopped";

pub struct Control {
    pub(super) shared: Arc<Shared>,
    running: watch::Sender<Option<Arc<Running>>>,
    pub(super) retired_pages: Mutex<Option<retired::Pages>>,
    /// Set while the node waits with the data of an older version.
    pub(super) older: Mutex<Option<Waiting>>,
    /// Only one command at a time may change the mode of the node.
    pub(super) verb: tokio::sync::Mutex<()>,
}

impl Control {
    #[must_use]
    pub fn new(shared: Arc<Shared>) -> Arc<Self> {
        Arc::new(Self {
            shared,
            running: watch::channel(None).0,
            retired_pages: Mutex::default(),
            older: Mutex::default(),
            verb: tokio::sync::Mutex::new(()),
        })
    }

    /// Starts the node as the data directory says. An uninitialised or stopped node starts nothing. Commands that
    /// arrive in the meantime wait.
    ///
    /// # Errors
    /// When an initialised node cannot start.
    pub async fn begin(&self) -> anyhow::Result<()> {
        let _verb = self.verb.lock().await;
        self.resume().await
    }

    /// As [`Self::begin`], for a command that already holds the lock.
    pub(super) async fn resume(&self) -> anyhow::Result<()> {
        *self.older.lock() = None;
        if let Some(name) = set_aside::finish_restore(self.data_dir(), (self.shared.clock)())? {
            tracing::warn!(name, "set-aside data was restored");
            // A backup and converted data have their own new life already.
            if name != set_aside::BACKUP && name != set_aside::UPGRADE && identity::exists(self.data_dir()) {
                epoch::begin_life(self.data_dir(), &format!("data set aside as {name} was restored"), RESTORED_IDS)?;
            }
        }
        if !identity::exists(self.data_dir()) {
            return Ok(());
        }
        let (config, file) = (&self.shared.config, NodeFile::load(self.data_dir())?);
        config.follow(config.set_up(&file.name, file.role())?);
        if legacy::folder::is_older(self.data_dir()) && !self.upgrade_at_start().await? {
            return Ok(());
        }
        if self.retired_file().exists() {
            return self.stay_retired().await;
        }
        if let Some(why) = self.halted() {
            self.shared.ledger.off(&why);
            return Ok(());
        }
        if self.stopped_file().exists() {
            self.shared.ledger.off("the cluster is stopped on this node; run `licraft ha start`");
            return Ok(());
        }
        self.start_running().await
    }

    /// Stops in order, for the end of the process.
    pub async fn shutdown(&self) {
        let (progress, _) = Progress::channel();
        if self.current().is_some()
            && let Err(error) = self.step_aside(Leaving::Ends, &progress).await
        {
            tracing::warn!(%error, why = error.why, "ending, although no node takes over");
        }
        // A command that continues must not prevent the process from ending.
        let _verb = tokio::time::timeout(VERB_AT_END, self.verb.lock()).await;
        self.stop_running("this node is ending").await;
    }

    /// Runs work that waits for the cluster and may take long, in parallel to other commands. It ends when this node's
    /// part in the cluster ends, because the node is stopped, promoted or retired.
    async fn interruptible<T>(&self, work: impl Future<Output = Result<T, AdminError>>) -> Result<T, AdminError> {
        let mut running = self.watch();
        tokio::select! {
            done = work => done,
            _ = running.changed() => Err(AdminError::new(Kind::State, "another command changed this node's role")
                .because("so this command was stopped")
                .hint("check `licraft ha status`, and repeat the command if you still need it")),
        }
    }

    pub(super) async fn stop_running(&self, why: &str) {
        self.shared.ledger.off(why);
        if let Some(running) = self.running.send_replace(None) {
            end(running).await;
        }
        let pages = self.retired_pages.lock().take();
        if let Some(pages) = pages {
            pages.close().await;
        }
    }

    /// The running part, if there is one. Drop it soon, because `ha stop` waits for it.
    #[must_use]
    pub fn current(&self) -> Option<Arc<Running>> {
        self.running.borrow().clone()
    }

    /// Changes whenever the running part starts or ends.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<Option<Arc<Running>>> {
        self.running.subscribe()
    }

    pub(super) fn need_running(&self) -> Result<Arc<Running>, AdminError> {
        self.current().ok_or_else(|| self.not_running())
    }

    /// Why nothing runs on this node, and what to do.
    #[must_use]
    pub fn not_running(&self) -> AdminError {
        if let Some(waiting) = self.waiting() {
            return waiting.error();
        }
        if let Some(why) = self.halted() {
            return AdminError::new(Kind::State, "this node has stopped").because(why).hint(HALTED);
        }
        match self.mode_without_running() {
            Mode::Uninitialised => AdminError::new(Kind::Uninitialised, "this node has no data yet").hint(
                "run `licraft init` for a new server, `licraft ha provision-standby` to join a cluster, or `licraft \
                 backup restore`",
            ),
            Mode::Retired => AdminError::new(Kind::State, "this node is retired")
                .hint("provision this node again with `licraft ha provision-standby --replace`"),
            _ => AdminError::new(Kind::NotRunning, "cluster is not currently running on this node")
                .hint("run `licraft ha start`"),
        }
    }

    pub(super) fn data_dir(&self) -> &std::path::Path {
        &self.shared.config.data_dir
    }

    fn stopped_file(&self) -> PathBuf {
        self.data_dir().join(STOPPED)
    }

    /// The connection to central. A witness has none.
    fn upstream(&self) -> Result<Arc<UpstreamKeeper>, AdminError> {
        let running = self.need_running()?;
        running.upstream.clone().ok_or_else(|| not_active(&running))
    }

    fn need_kept(&self, name: &str) -> Result<(), AdminError> {
        match set_aside::is_kept(self.data_dir(), name) {
            true => Ok(()),
            false => Err(AdminError::new(Kind::NotFound, format!("there is no set-aside data {name} on this node"))
                .hint("run `licraft ha set-aside list`")),
        }
    }

    pub(super) fn mode_without_running(&self) -> Mode {
        match identity::exists(self.data_dir()) {
            false => Mode::Uninitialised,
            true if self.retired_file().exists() => Mode::Retired,
            true => Mode::Stopped,
        }
    }

    pub(super) async fn start_running(&self) -> anyhow::Result<()> {
        *self.older.lock() = None;
        self.shared.leaving.send_replace(Leaving::Stays);
        epoch::finish(self.data_dir()).await?;
        let identity = Arc::new(NodeIdentity::load(self.data_dir())?);
        epoch::note_epoch(self.data_dir(), &identity.file)?;
        let running = Running::start(&self.shared, identity).await?;
        self.running.send_replace(Some(Arc::new(running)));
        Ok(())
    }

    pub(super) fn uninitialised(&self) -> Result<(), AdminError> {
        match identity::exists(self.data_dir()) {
            false => Ok(()),
            true => Err(AdminError::new(Kind::State, "this node already has the data of a server")
                .because(format!("{} is in use", self.data_dir().display()))
                .hint(
                    "to set this data aside, add --replace to `licraft ha provision-standby`, `ha provision-witness` \
                     or `backup restore`",
                )),
        }
    }

    /// Creates the identity of the first node in a new cluster with the CA `ca`.
    pub(super) fn founder(&self, node_id: u64, ca: Arc<Authority>, sealer: Sealer) -> anyhow::Result<NodeIdentity> {
        let Timings { heartbeat_ms, election_min_ms, election_max_ms } = Timings::default();
        let (now, config) = ((self.shared.clock)(), &self.shared.config);
        let (name, key) = (&config.name, SigningKey::generate(Algorithm::Es256)?);
        let cluster_id = hex::encode(random::bytes::<16>());
        let hosts = node_hosts(config.address, config.raft.listen.ip(), name);
        let cert = node_certificate(node_id, &cluster_id, name, hosts, node_life(now, now));
        let cert = ca.issue_leaf(&ca::csr(&key, name)?, &cert)?;
        Ok(NodeIdentity {
            file: NodeFile {
                node_id,
                name: name.clone(),
                witness: false,
                cluster_id,
                epoch_counter: 1,
                epoch_id: hex::encode(random::bytes::<16>()),
                heartbeat_ms,
                election_min_ms,
                election_max_ms,
            },
            ca: ArcSwap::from_pointee(ClusterCa {
                certificate: ca.cert_der().to_vec(),
                bridges: Vec::new(),
                authority: Some(ca),
            }),
            sealer: Some(sealer),
            tls: ArcSwap::from_pointee(TlsIdentity { chain: vec![cert], key_pkcs8: key.to_pkcs8_der()? }),
        })
    }

    fn fresh_identity(&self) -> anyhow::Result<NodeIdentity> {
        let subject = format!("{} cluster CA", self.shared.config.name);
        let ca = Authority::self_signed(&subject, CLUSTER_CA_DAYS, (self.shared.clock)())?;
        self.founder(1, Arc::new(ca), Sealer::generate())
    }

    /// Forms a cluster of one node, and commits the first commands.
    async fn first_commands(&self, request: Initialize) -> Result<String, AdminError> {
        let running = self.need_running()?;
        let sealer = running.identity.sealer.as_ref().ok_or_else(|| internal("a data node has no sealing key"))?;
        let password_hash = passwords::seal(sealer, &request.password_hash);
        let administrator =
            User::new(request.administrator, Role::SystemAdministrator, password_hash, request.must_change);
        let config = &self.shared.config;
        let info = running.replica.options().info.clone();
        running.replica.membership().initialize(info.clone()).await.map_err(internal)?;
        wait_serving(running.clone()).await?;
        let server_uid = hex::encode(random::bytes::<16>());
        let member = Member {
            node_id: running.replica.options().node_id,
            name: info.name,
            public_address: info.public_address,
            cluster_address: info.cluster_address,
            witness: false,
            key_hash: running.identity.key_hash().map_err(internal)?,
            joined: (self.shared.clock)(),
            retired: None,
        };
        let settings = Settings { host_common_name: config.address.to_string(), ..Settings::default() };
        for command in [
            Command::Initialize { server_uid: server_uid.clone(), administrator },
            Command::UseDataVersion { version: license::DATA_VERSION },
            Command::PutMember { member },
            Command::SetSettings { settings },
        ] {
            commit(&*running.ledger(), "init", command).await?;
        }
        Ok(server_uid)
    }
}

/// Waits until this node serves.
pub(super) async fn wait_serving(running: Arc<Running>) -> Result<(), AdminError> {
    let mut active = running.active.clone();
    // Do not hold it while waiting, because another command may end it.
    drop(running);
    match tokio::time::timeout(FIRST_ELECTION, active.wait_for(|a| *a)).await {
        Ok(Ok(_)) => Ok(()),
        _ => Err(AdminError::new(Kind::Internal, "this node did not become active in time").hint("check its log")),
    }
}

/// Commits `command` for `actor`. A refusal is an error.
pub(super) async fn commit(ledger: &dyn Ledger, actor: &str, command: Command) -> Result<(), AdminError> {
    match ledger.propose(random::u128(), actor, command).await? {
        Outcome::Refused(refusal) => Err(refusal.into()),
        _ => Ok(()),
    }
}

/// Why this node cannot change anything, and which node can.
#[must_use]
pub fn not_active(running: &Running) -> AdminError {
    if let Some(conflict) = running.conflict.borrow().as_ref() {
        return AdminError { kind: Kind::NoQuorum, ..in_conflict(&running.identity.file.name, conflict) };
    }
    let judged = look(&running.replica);
    match active_name(&running.replica) {
        Some(active) => {
            AdminError::new(Kind::NotActive, format!("this node is not active; the active node is {active}"))
                .hint(format!("run this command on {active}"))
        }
        None if judged.stands_still() => {
            AdminError::new(Kind::NoQuorum, "there is no quorum, so nothing can be changed")
                .hint("`licraft ha status` shows which node is missing")
        }
        None => AdminError::new(Kind::NoActiveNode, "no node is active now").hint("check `licraft ha status`"),
    }
}

pub(super) fn internal(error: impl std::fmt::Display) -> AdminError {
    AdminError::new(Kind::Internal, "this node could not complete the command").because(format!("{error:#}"))
}

pub(super) fn sync_folder(path: &std::path::Path) -> std::io::Result<()> {
    std::fs::File::open(path)?.sync_all()
}

/// Ends the running part after the last reader (status, metrics) has dropped it. Readers hold it only for moments.
async fn end(mut running: Arc<Running>) {
    loop {
        match Arc::try_unwrap(running) {
            Ok(running) => return running.shutdown().await,
            Err(shared) => running = shared,
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// The configuration of this node after it was set up with `name`.
fn set_up(config: &Config, name: &str, role: NodeRole) -> Result<Config, AdminError> {
    if !is_label(name) {
        return Err(AdminError::new(Kind::Invalid, format!("`{name}` is not a valid node name"))
            .hint("use lower-case letters, digits and hyphens, as in `primary-node`"));
    }
    config.set_up(name, role).map_err(|contradiction| {
        AdminError::new(Kind::State, contradiction.to_string())
            .hint("correct `name` and `role` in the node file, or leave them out, and restart the node")
    })
}

fn not_let_in(error: PairingError) -> AdminError {
    AdminError::new(Kind::Unreachable, "the cluster refused this node; nothing was changed")
        .because(error.to_string())
        .hint("check the address and the code that `licraft ha generate-keys` printed, or run it again for a new code")
}
