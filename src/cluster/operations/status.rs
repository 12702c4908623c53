//! The data of `licraft ha status`: the whole cluster as one node sees it. Its JSON is documented for users. Fields
//! that only the table needs are not part of it.

use super::upgrade::Upgrade;
use license::Millis;
use machine::{Installed, Resources};
pub use proto::admin::{Daemon, Replication};
use serde::{Serialize, Serializer};

/// The sentence by which a verdict reports this kind of conflict.
pub const RESTORE_CONFLICT: &str = "A restored backup and its original run at the same time.";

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
    /// One line with the current state and the next step.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_json_is_as_documented() {
        let status = ClusterStatus {
            cluster: ClusterState::NoQuorum,
            this_node: "primary-node".into(),
            version: "0.1.0".into(),
            epoch: 1,
            names: Vec::new(),
            vip: VipStatus { addresses: vec!["10.0.0.12".into()], holder: None },
            heartbeat: Heartbeat::Disconnected,
            failure_tolerance: 0,
            verdict: "No quorum.".into(),
            failed_actions: vec![FailedAction {
                at: Millis(1_000),
                node: "primary-node".into(),
                what: "raise VIP".into(),
                why: "link down".into(),
            }],
            nodes: vec![NodeStatus {
                name: "primary-node".into(),
                public_address: "10.0.0.5".into(),
                cluster_address: "10.0.0.5:7441".into(),
                role: NodeRole::Standby,
                replication: Replication::None,
                state: NodeState::CatchingUp,
                trouble: None,
                version: "0.1.0".into(),
                commit: None,
                installed: None,
                last_contact_ms: Some(0),
                log_term: 2,
                log_index: 1234,
                write_lag_ms: None,
                flush_lag_ms: None,
                replay_lag_ms: Some(0),
                connected_since: Some(Millis(5)),
                resources: None,
            }],
            upgrade: None,
            daemons: vec![Daemon { name: "raft".into(), active: true, enabled: true }],
            changing_since: Some(Millis(7)),
            conflict: vec!["a".into()],
        };
        let expected = serde_json::json!({
            "cluster": "no-quorum", "this_node": "primary-node", "version": "0.1.0", "epoch": 1,
            "vip": {"addresses": ["10.0.0.12"], "holder": null}, "names": [],
            "heartbeat": "disconnected", "failure_tolerance": 0, "verdict": "No quorum.", "upgrade": null,
            "failed_actions": [
                {"at": "1970-01-01T00:00:01.000Z", "node": "primary-node", "what": "raise VIP", "why": "link down"}],
            "nodes": [{"name": "primary-node", "public_address": "10.0.0.5", "cluster_address": "10.0.0.5:7441",
                "role": "standby", "replication": "none", "state": "catching-up", "version": "0.1.0",
                "last_contact_ms": 0, "log_term": 2, "log_index": 1234, "commit": null, "installed": null,
                "write_lag_ms": null, "flush_lag_ms": null, "replay_lag_ms": 0}],
        });
        assert_eq!(serde_json::to_value(&status).unwrap(), expected);
    }
}
