//! What the server may ask of the cluster: its operations and its status. `node` implements them, so the services for
//! administration depend on no replication.

mod advice;
mod pair;
mod status;
mod timing;
mod upgrade;
mod wire;

pub use advice::{Advice, Remedy};
pub use pair::{PairMode, Seconds, tiebreaker_assumption};
pub use status::*;
pub use timing::FailoverTiming;
pub use upgrade::Upgrade;

use async_trait::async_trait;
use backup::Backup;
use license::{Digest32, Role};
use net::AdminError;
use proto::admin::{
    CertifyNodeRequest, Check, DrillReport, FenceDrillReport, InitializeReply, PairingCode, PromoteRequest,
    PromotionStakes, ProvisionRequest, RestartRequest, SetAside, SwitchoverReport, SwitchoverRequest,
};
use std::net::{IpAddr, SocketAddr};
use tokio::sync::mpsc;
use tonic::Request;
use tonic::metadata::MetadataValue;

/// Metadata that only members of the cluster may send: the caller for whom they forward a call.
pub const ACTOR_KEY: &str = "licraft-actor-bin";
pub const ROLE_KEY: &str = "licraft-role";

/// A call that a member of the cluster makes for itself. `actor` names the cause.
#[must_use]
pub fn on_behalf<T>(message: T, actor: &str) -> Request<T> {
    let mut request = Request::new(message);
    let metadata = request.metadata_mut();
    metadata.insert_bin(ACTOR_KEY, MetadataValue::from_bytes(actor.as_bytes()));
    metadata.insert(ROLE_KEY, MetadataValue::from_static(Role::SystemAdministrator.as_str()));
    request
}

/// The event that says who has asked for an operation of the cluster.
#[must_use]
pub fn operation_event(actor: &str, what: &str) -> license::Command {
    let values = license::EventValues::OperationRequested {
        administrator: license::Text::new(actor),
        operation: license::Text::new(what),
    };
    values.command(license::Severity::Informational)
}

/// A stop, for [`operation_event`].
#[must_use]
pub fn a_stop_of(node: &str, all: bool) -> String {
    format!("a stop of {}", if all { "all nodes" } else { node })
}

/// The operations of the cluster. Each error contains the reason and the next step. Its [`net::Kind`] gives the exit
/// code.
#[async_trait]
pub trait ClusterControl: Send + Sync + 'static {
    /// Always works, also without a quorum, and on a stopped, retired or uninitialised node.
    async fn status(&self) -> ClusterStatus;

    /// Makes an uninitialised node a stand-alone server, with a sealing key, an identity and the first administrator.
    async fn initialize(&self, request: Initialize) -> Result<InitializeReply, AdminError>;

    /// Creates a pairing code for this many nodes, or for the missing ones of a normal cluster. Replaces an older code.
    async fn generate_keys(
        &self,
        nodes: Option<u32>,
        actor: &str,
        progress: Progress,
    ) -> Result<PairingCode, AdminError>;

    /// Joins this uninitialised node to the node that has created the code.
    async fn provision(&self, request: ProvisionRequest, progress: Progress) -> Result<(), AdminError>;

    /// First does all checks and reports them through `progress`. If one fails, it returns an error and changes
    /// nothing. Then it makes the joined nodes voters, and sets the virtual address.
    async fn deploy(&self, request: Deploy, progress: Progress) -> Result<(), AdminError>;

    /// Checks on all data nodes whether the cluster can use this tiebreaker.
    async fn check_tiebreaker(&self, address: IpAddr) -> Result<(), AdminError>;

    /// The MAC address that answers this node for a tiebreaker.
    async fn find_tiebreaker(&self, address: IpAddr) -> Result<String, AdminError>;

    /// A planned change of the active node. `dry_run` only reports the checks and returns `None`.
    async fn switchover(
        &self,
        request: SwitchoverRequest,
        progress: Progress,
    ) -> Result<Option<SwitchoverReport>, AdminError>;

    /// Hands over, then stops this node. With `force`, it stops even if no other node can take over. Reports `Stopping
    /// Cluster (vip)...` and `Stopping Cluster (raft)...`. The node stays stopped after a restart.
    async fn stop(&self, force: bool, progress: Progress) -> Result<(), AdminError>;

    /// Stops all nodes without a change of the voters, so that any majority can start the cluster again. With `force`,
    /// nodes that do not answer are left out.
    async fn stop_all(&self, force: bool, progress: Progress) -> Result<(), AdminError>;

    /// The part of this node in [`Self::stop_all`].
    async fn stop_as_voter(&self, progress: Progress) -> Result<(), AdminError>;

    /// Connects to a member at another cluster address, until the cluster has recorded its new addresses.
    async fn set_address(&self, node: String, address: String, progress: Progress) -> Result<(), AdminError>;

    /// Starts the node after [`Self::stop`]. Reports `Starting Cluster (raft)...` and `Starting Cluster (vip)...`.
    async fn start(&self, progress: Progress) -> Result<(), AdminError>;

    /// On the active node: makes a member do [`Self::restart_here`].
    async fn restart(&self, request: RestartRequest, progress: Progress) -> Result<(), AdminError>;

    /// If another program is installed: tries it, hands over, and restarts with it. `dry_run` only tries it.
    async fn restart_here(&self, dry_run: bool, progress: Progress) -> Result<(), AdminError>;

    /// On the active node: raises the version of the data, which closes the way back. `dry_run` only checks.
    async fn finish_upgrade(&self, dry_run: bool, actor: &str) -> Result<(), AdminError>;

    /// Removes a member on the active node. The member is retired, and a new node may have its name.
    async fn remove(&self, node: String, actor: &str, progress: Progress) -> Result<(), AdminError>;

    /// Removes this node from the cluster. An active node ends the cluster and serves alone. Other nodes are retired.
    async fn teardown(&self, actor: &str, progress: Progress) -> Result<(), AdminError>;

    /// Tests a failover: hands over to the best other data node and back.
    async fn drill(&self, progress: Progress) -> Result<DrillReport, AdminError>;

    /// Tests the fence command: turns off the other one of two nodes, and waits until it is back.
    ///
    /// # Errors
    /// When there is no fence command, or it does not turn off the other node.
    async fn drill_fence(&self, progress: Progress) -> Result<FenceDrillReport, AdminError>;

    /// Checks for `deploy` on the active node whether this node is ready.
    async fn preflight(&self, request: Preflight) -> Result<Vec<Check>, AdminError>;

    /// Replaces the keys of the data nodes. Only on the active node.
    async fn rotate_keys(&self, actor: &str, progress: Progress) -> Result<(), AdminError>;

    /// Stores the next sealing key, and replaces the key of this node. Returns the hash of the node's new key.
    async fn take_sealing_key(&self, key: &[u8]) -> Result<Digest32, AdminError>;

    /// Records the addresses of the member `name`, which has sent the request, and issues its certificate (DER).
    async fn certify_node(&self, name: &str, asked: &CertifyNodeRequest) -> Result<Vec<u8>, AdminError>;

    /// Continues without a quorum, in a new epoch, because the operator confirms that the other nodes are off.
    /// `only_look` only returns the risks.
    async fn promote(&self, request: PromoteRequest, progress: Progress) -> Result<PromotionStakes, AdminError>;

    /// Ends a conflict of two nodes that have both served alone. `keep` continues, and the other one gives up its data.
    async fn resolve(&self, keep: String, progress: Progress) -> Result<(), AdminError>;

    /// The set-aside data of this node, oldest first.
    async fn list_set_aside(&self) -> Result<Vec<SetAside>, AdminError>;

    /// Restores set-aside data, and sets the current data aside.
    async fn restore_set_aside(&self, name: String, progress: Progress) -> Result<(), AdminError>;

    /// Deletes set-aside data.
    async fn delete_set_aside(&self, name: String) -> Result<(), AdminError>;

    /// All data for a backup.
    async fn backup(&self) -> Result<Backup, AdminError>;

    /// Starts this node with the data of a backup. Existing data is an error, or is set aside with `replace`.
    async fn restore(&self, backup: Backup, replace: bool, progress: Progress) -> Result<(), AdminError>;

    /// Commits a digest mark, and collects the digests of all reachable replicas for `doctor`.
    async fn digests(&self) -> Result<Vec<NodeDigest>, AdminError>;

    /// Asks each name of the server from this node, as a product would, for `doctor`.
    async fn check_names(&self) -> Vec<Check>;
}

#[derive(Clone, Debug)]
pub struct Initialize {
    /// The name of the first administrator.
    pub administrator: String,
    /// Argon2id in PHC string format.
    pub password_hash: String,
    /// Whether the user must change the password, because someone else has chosen it.
    pub must_change: bool,
    /// The name for the node.
    pub node_name: Option<String>,
}

#[derive(Clone, Debug)]
pub struct Deploy {
    /// At most one IPv4 and one IPv6 address, with the preferred one first.
    pub vip: Vec<IpAddr>,
    /// `HOST` or `HOST:PORT`, as typed. If this and `vip` are empty, the current ones stay.
    pub names: Vec<String>,
    pub interface: Option<String>,
    /// For a pair. `None` keeps the current mode.
    pub tiebreaker: Option<IpAddr>,
    /// Whether only the checks are done.
    pub dry_run: bool,
}

/// What a node must check before `deploy`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Preflight {
    /// Addresses of the active node that it must be able to reach.
    pub reach: Vec<SocketAddr>,
    /// More of them as `HOST:PORT`, which it must resolve itself.
    pub reach_hosts: Vec<String>,
    /// Virtual addresses that it must be able to set, and that no other machine may use.
    pub vip: Vec<IpAddr>,
    /// Like `vip`, but the cluster already uses them.
    pub ours: Vec<IpAddr>,
    /// The interface that the operator has chosen.
    pub interface: Option<String>,
}

/// The digest of a replica's state at a certain index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeDigest {
    pub node: String,
    /// `None` if the node did not answer.
    pub digest: Option<String>,
}

/// Reports the progress of an operation to the caller. The operation continues even if the caller disconnects.
#[derive(Clone, Debug)]
pub struct Progress(mpsc::UnboundedSender<Told>, String);

/// A progress report.
#[derive(Clone, Debug)]
pub enum Told {
    Step(String),
    Check(Check),
}

impl Progress {
    /// Creates a sender and its receiver. It has no limit, because an operation sends only a few dozen lines.
    #[must_use]
    pub fn channel() -> (Self, mpsc::UnboundedReceiver<Told>) {
        let (tx, rx) = mpsc::unbounded_channel();
        (Self(tx, license::UPKEEP.to_owned()), rx)
    }

    /// Names the caller, for events.
    #[must_use]
    pub fn by(self, actor: impl Into<String>) -> Self {
        Self(self.0, actor.into())
    }

    #[must_use]
    pub fn actor(&self) -> &str {
        &self.1
    }

    /// Reports the next step, in words for people: `Starting Cluster (raft)...`.
    pub fn step(&self, text: impl Into<String>) {
        // The caller may have disconnected.
        let _ = self.0.send(Told::Step(text.into()));
    }

    /// Reports the result of one check.
    pub fn check(&self, check: Check) {
        let _ = self.0.send(Told::Check(check));
    }
}
