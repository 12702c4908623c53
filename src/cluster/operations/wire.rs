//! Converts the status of the cluster to messages and back.

use super::upgrade::{installed_from_pb, installed_to_pb};
use super::*;
use license::Millis;
use proto::admin as pb;

impl From<ClusterStatus> for pb::ClusterStatus {
    fn from(s: ClusterStatus) -> Self {
        Self {
            cluster: match s.cluster {
                ClusterState::Normal => pb::ClusterState::Normal,
                ClusterState::Degraded => pb::ClusterState::Degraded,
                ClusterState::NoQuorum => pb::ClusterState::NoQuorum,
                ClusterState::Starting => pb::ClusterState::Starting,
                ClusterState::Stopped => pb::ClusterState::Stopped,
                ClusterState::Standalone => pb::ClusterState::Standalone,
                ClusterState::Retired => pb::ClusterState::Retired,
                ClusterState::Uninitialised => pb::ClusterState::Uninitialised,
            }
            .into(),
            this_node: s.this_node,
            version: s.version,
            epoch: s.epoch,
            vip_addresses: s.vip.addresses,
            vip_holder: s.vip.holder,
            names: s.names,
            heartbeat_connected: s.heartbeat == Heartbeat::Connected,
            failure_tolerance: s.failure_tolerance,
            verdict: s.verdict,
            failed_actions: s
                .failed_actions
                .into_iter()
                .map(|a| pb::FailedAction { at_ms: a.at.0, node: a.node, what: a.what, why: a.why })
                .collect(),
            nodes: s.nodes.into_iter().map(Into::into).collect(),
            daemons: s.daemons,
            upgrade: s.upgrade.map(Into::into),
            changing_since_ms: some_ms(s.changing_since),
            advice: s.advice.into_iter().map(Into::into).collect(),
            peer_errors: s.peer_errors,
            name_checks: s.name_checks,
            pair: s.pair,
            endpoint_failing: Some(s.is_endpoint_failing),
            conflict: s.conflict,
        }
    }
}

impl From<pb::ClusterStatus> for ClusterStatus {
    fn from(s: pb::ClusterStatus) -> Self {
        let is_endpoint_failing = s.endpoint_failing();
        Self {
            cluster: match s.cluster() {
                pb::ClusterState::Normal => ClusterState::Normal,
                // An unknown state from a newer node counts as degraded.
                pb::ClusterState::Degraded | pb::ClusterState::Unspecified => ClusterState::Degraded,
                pb::ClusterState::NoQuorum => ClusterState::NoQuorum,
                pb::ClusterState::Starting => ClusterState::Starting,
                pb::ClusterState::Stopped => ClusterState::Stopped,
                pb::ClusterState::Standalone => ClusterState::Standalone,
                pb::ClusterState::Retired => ClusterState::Retired,
                pb::ClusterState::Uninitialised => ClusterState::Uninitialised,
            },
            this_node: s.this_node,
            version: s.version,
            epoch: s.epoch,
            vip: VipStatus { addresses: s.vip_addresses, holder: s.vip_holder },
            names: s.names,
            heartbeat: if s.heartbeat_connected { Heartbeat::Connected } else { Heartbeat::Disconnected },
            failure_tolerance: s.failure_tolerance,
            verdict: s.verdict,
            failed_actions: s
                .failed_actions
                .into_iter()
                .map(|a| FailedAction { at: Millis(a.at_ms), node: a.node, what: a.what, why: a.why })
                .collect(),
            nodes: s.nodes.into_iter().map(Into::into).collect(),
            daemons: s.daemons,
            upgrade: s.upgrade.map(Into::into),
            changing_since: ms_some(s.changing_since_ms),
            advice: s.advice.into_iter().map(Into::into).collect(),
            peer_errors: s.peer_errors,
            name_checks: s.name_checks,
            pair: s.pair,
            conflict: s.conflict,
            is_served: None,
            is_restore_conflict: false,
            is_endpoint_failing,
        }
    }
}

impl From<NodeStatus> for pb::Node {
    fn from(n: NodeStatus) -> Self {
        Self {
            name: n.name,
            public_address: n.public_address,
            cluster_address: n.cluster_address,
            role: match n.role {
                NodeRole::Active => pb::NodeRole::Active,
                NodeRole::Standby => pb::NodeRole::Standby,
                NodeRole::Witness => pb::NodeRole::Witness,
            }
            .into(),
            replication: n.replication.into(),
            state: match n.state {
                NodeState::Online => pb::NodeState::Online,
                NodeState::Offline => pb::NodeState::Offline,
                NodeState::Stopped => pb::NodeState::Stopped,
                NodeState::CatchingUp => pb::NodeState::CatchingUp,
                NodeState::Retired => pb::NodeState::Retired,
                NodeState::Joined => pb::NodeState::Joined,
            }
            .into(),
            version: n.version,
            last_contact_ms: n.last_contact_ms,
            log_term: n.log_term,
            log_index: n.log_index,
            write_lag_ms: n.write_lag_ms,
            flush_lag_ms: n.flush_lag_ms,
            replay_lag_ms: n.replay_lag_ms,
            commit: n.commit,
            installed: n.installed.map(installed_to_pb),
            connected_since_ms: some_ms(n.connected_since),
        }
    }
}

impl From<pb::Node> for NodeStatus {
    fn from(n: pb::Node) -> Self {
        Self {
            role: match n.role() {
                pb::NodeRole::Active => NodeRole::Active,
                pb::NodeRole::Standby | pb::NodeRole::Unspecified => NodeRole::Standby,
                pb::NodeRole::Witness => NodeRole::Witness,
            },
            replication: n.replication(),
            state: match n.state() {
                pb::NodeState::Online => NodeState::Online,
                pb::NodeState::Offline | pb::NodeState::Unspecified => NodeState::Offline,
                pb::NodeState::Stopped => NodeState::Stopped,
                pb::NodeState::CatchingUp => NodeState::CatchingUp,
                pb::NodeState::Retired => NodeState::Retired,
                pb::NodeState::Joined => NodeState::Joined,
            },
            trouble: None,
            name: n.name,
            public_address: n.public_address,
            cluster_address: n.cluster_address,
            version: n.version,
            last_contact_ms: n.last_contact_ms,
            log_term: n.log_term,
            log_index: n.log_index,
            write_lag_ms: n.write_lag_ms,
            flush_lag_ms: n.flush_lag_ms,
            replay_lag_ms: n.replay_lag_ms,
            commit: n.commit,
            installed: n.installed.map(installed_from_pb),
            connected_since: ms_some(n.connected_since_ms),
            // Only the pages show them, and they run on the node that knows them.
            resources: None,
        }
    }
}

/// 0 stands for `None`.
fn some_ms(at: Option<Millis>) -> u64 {
    at.map_or(0, |at| at.0)
}

fn ms_some(ms: u64) -> Option<Millis> {
    (ms > 0).then_some(Millis(ms))
}
