//! The data of `licraft ha status`: the whole cluster as one node sees it. Its JSON is documented for users. Fields
//! that only the table needs are not part of it.

use super::upgrade::Upgrade;
use license::Millis;
use machine::{Installed, Resources};
pub use proto::admin::{Daemon, Replication};
use serde::{Serialize, Serializer};

/// The description of this kind of conflict, in the verdict and in the web UI.
pub const RESTORE_CONFLICT: &str = "A restored backup and its original run at the same time.";
/// Causes in the history, for a node that has kept its role.
pub const CAUSE_PAUSED: &str = "it was paused or overloaded";
pub const CAUSE_UNREACHED: &str = "products could not reach it";

/// The cluster as this node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClusterStatus {
    pub cluster: ClusterState,
    pub this_node: String,
    pub version: String,
    /// The counter of the epoch.
    pub epoch: u64,
    pub vip: VipStatus,
    /// The names in the URL of the products, from `ha deploy --name`.
    pub names: Vec<String>,
    /// Between the data nodes.
    pub heartbeat: Heartbeat,
    /// How many more nodes can fail without a service outage.
    pub failure_tolerance: u32,
    /// The current state and the next step. It has three lines in an outage, and otherwise one.
    pub verdict: String,
    /// Oldest first.
    pub failed_actions: Vec<FailedAction>,
    /// Always contains this node, also in stand-alone mode. Empty before initialisation.
    pub nodes: Vec<NodeStatus>,
    pub upgrade: Option<Upgrade>,

    /// The parts of this node in this order: `raft`, `vip`, `https`, `sync`.
    #[serde(skip)]
    pub daemons: Vec<Daemon>,
    /// Since when there has been no active node, while the roles change.
    #[serde(skip)]
    pub changing_since: Option<Millis>,
    /// The names of the two nodes that have each served alone. Otherwise empty.
    #[serde(skip)]
    pub conflict: Vec<String>,
}

impl ClusterStatus {
    /// The entry of the node that received the call.
    #[must_use]
    pub fn this(&self) -> Option<&NodeStatus> {
        self.nodes.iter().find(|n| n.name == self.this_node)
    }
}

/// `Degraded` also while the roles change and in a conflict. The verdict has the details.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClusterState {
    Normal,
    Degraded,
    NoQuorum,
    Stopped,
    Standalone,
    Retired,
    Uninitialised,
    /// The node opens its data, or changes to other data.
    Starting,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct VipStatus {
    /// The preferred address first.
    pub addresses: Vec<String>,
    /// The name of the node that has them now.
    pub holder: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Heartbeat {
    Connected,
    Disconnected,
}

/// An automatic action of the cluster that has failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FailedAction {
    #[serde(serialize_with = "as_rfc3339")]
    pub at: Millis,
    pub node: String,
    pub what: String,
    pub why: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodeStatus {
    pub name: String,
    pub public_address: String,
    /// The host:port of the Raft listener.
    pub cluster_address: String,
    pub role: NodeRole,
    pub replication: Replication,
    pub state: NodeState,
    /// Why it does not serve, although it can be reached.
    #[serde(skip)]
    pub trouble: Option<String>,
    /// Empty if it is not known.
    pub version: String,
    /// Of the running program. Both are `None` for release 0.1, and while the node does not answer.
    pub commit: Option<String>,
    pub installed: Option<Installed>,
    /// `None`: never, or not known on this node. 0 for the node itself.
    pub last_contact_ms: Option<u64>,
    /// The last applied entry.
    pub log_term: u64,
    pub log_index: u64,
    /// How far it is behind the active node: received, durable, applied. `None` if it is not known.
    pub write_lag_ms: Option<u64>,
    pub flush_lag_ms: Option<u64>,
    pub replay_lag_ms: Option<u64>,
    /// Since when this node has replicated to it without interruption.
    #[serde(skip)]
    pub connected_since: Option<Millis>,
    /// The load of its machine. `None` if it is not known.
    #[serde(skip)]
    pub resources: Option<Resources>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeRole {
    Active,
    Standby,
    Witness,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeState {
    Online,
    Offline,
    Stopped,
    CatchingUp,
    Retired,
    /// It has joined, but is not part of the cluster yet.
    Joined,
}

fn as_rfc3339<S: Serializer>(at: &Millis, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&machine::rfc3339(*at))
}
