//! The data of `licraft ha status`: the whole cluster as one node sees it. Its JSON is documented for users. Fields
//! that only the table needs are not part of it.

use super::advice::Advice;
use super::upgrade::Upgrade;
use license::Millis;
use machine::{Installed, Resources};
use proto::admin as pb;
pub use proto::admin::{Daemon, Replication};
use serde::{Serialize, Serializer};
use std::collections::BTreeMap;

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
    /// The preferred step comes first. After each step, the status must be read again.
    pub advice: Vec<Advice>,
    #[serde(serialize_with = "peer_errors")]
    pub peer_errors: Vec<pb::PeerError>,
    #[serde(serialize_with = "name_checks")]
    pub name_checks: Vec<pb::NameCheck>,
    /// `None` unless the cluster is two data nodes without a witness.
    #[serde(serialize_with = "pair", skip_serializing_if = "Option::is_none")]
    pub pair: Option<pb::Pair>,

    /// The parts of this node in this order: `raft`, `vip`, `https`, `sync`.
    #[serde(skip)]
    pub daemons: Vec<Daemon>,
    /// Since when there has been no active node, while the roles change.
    #[serde(skip)]
    pub changing_since: Option<Millis>,
    /// The names of the two nodes that have each served alone. Otherwise empty.
    #[serde(skip)]
    pub conflict: Vec<String>,
    /// Whether this node knows a node that serves licenses. `None` if it takes no part. It is not sent to clients.
    #[serde(skip)]
    pub is_served: Option<bool>,
    /// Whether the conflict is between a restored backup and its original. It is not sent to clients.
    #[serde(skip)]
    pub is_restore_conflict: bool,
    /// Whether this node cannot update the EndpointSlice of its Kubernetes Service.
    #[serde(skip)]
    pub is_endpoint_failing: bool,
}

impl ClusterStatus {
    /// The entry of the node that received the call.
    #[must_use]
    pub fn this(&self) -> Option<&NodeStatus> {
        self.nodes.iter().find(|n| n.name == self.this_node)
    }

    /// What the cluster survives now, as a sentence for every output. `None` for a single node.
    #[must_use]
    pub fn survives(&self) -> Option<&str> {
        let members = self.nodes.iter().filter(|node| node.state != NodeState::Joined).count();
        match &self.pair {
            Some(pair) => Some(&pair.survives),
            None if members < 3 => None,
            None if self.failure_tolerance > 0 => Some("The service continues when any one node fails."),
            None => Some("No further failure is tolerated until all nodes run and are in sync."),
        }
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

fn peer_errors<S: Serializer>(errors: &[pb::PeerError], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(errors.iter().map(|error| {
        let cause = kebab_case(error.cause().as_str_name(), "PEER_CAUSE_");
        BTreeMap::from([("node", error.node.clone()), ("cause", cause), ("detail", error.detail.clone())])
    }))
}

fn name_checks<S: Serializer>(checks: &[pb::NameCheck], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(checks.iter().map(|check| {
        let state = kebab_case(check.state().as_str_name(), "NAME_STATE_");
        BTreeMap::from([("name", check.name.clone()), ("state", state), ("detail", check.detail.clone())])
    }))
}

fn pair<S: Serializer>(pair: &Option<pb::Pair>, serializer: S) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct Json<'a> {
        mode: &'a str,
        tiebreaker: &'a str,
        fencing_nodes: &'a [String],
        last_fence_drill: Option<String>,
        survives: &'a str,
        assumption: &'a str,
        recommendation: &'a str,
    }
    let json = pair.as_ref().map(|pair| Json {
        mode: &pair.mode,
        tiebreaker: &pair.tiebreaker,
        fencing_nodes: &pair.fencing_nodes,
        last_fence_drill: pair.last_fence_drill_ms.map(|at| machine::rfc3339(license::Millis(at))),
        survives: &pair.survives,
        assumption: &pair.assumption,
        recommendation: &pair.recommendation,
    });
    json.serialize(serializer)
}

fn kebab_case(value: &str, prefix: &str) -> String {
    value.trim_start_matches(prefix).to_lowercase().replace('_', "-")
}
