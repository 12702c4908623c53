//! The state of the cluster from the view of this node.

use calls::{ClusterStatus, NodeRole, NodeStatus};
use serde::Serialize;
use telemetry::{Labels, Readings};

/// The output of `ha status` in numbers. Each metric has one series per node, and a cluster has only a few nodes.
pub fn of_cluster(readings: &mut Readings, status: &ClusterStatus) {
    let state = vec![("state", word(status.cluster))];
    readings.gauges("licraft_cluster_state", "1 for the state that the cluster is in", [(state, 1.0)]);
    let tolerated = f64::from(status.failure_tolerance);
    readings.gauge("licraft_failures_tolerated", "Nodes that may still fail before service is lost", tolerated);
    let failed = status.failed_actions.len() as f64;
    readings.gauge("licraft_failed_actions", "Automatic actions of the cluster that failed", failed);

    let states = status.nodes.iter().map(|node| {
        let labels = vec![("node", node.name.clone()), ("role", word(node.role)), ("state", word(node.state))];
        (labels, 1.0)
    });
    readings.gauges("licraft_node_state", "1 for the role and the state that a node is in", states);
    let each = |value: fn(&NodeStatus) -> Option<u64>| {
        status.nodes.iter().filter_map(move |node| Some((named(node), value(node)? as f64 / 1e3)))
    };
    let silence = each(|node| node.last_contact_ms);
    readings.gauges("licraft_node_last_contact_seconds", "Time since the last contact with a node", silence);
    let lag = each(|node| node.replay_lag_ms);
    readings.gauges("licraft_node_lag_seconds", "Time until a change made here is applied on a node", lag);
    let Some(active) = status.nodes.iter().find(|node| node.role == NodeRole::Active) else { return };
    let behind = status.nodes.iter().map(|node| (named(node), active.log_index.saturating_sub(node.log_index) as f64));
    readings.gauges("licraft_node_lag_entries", "Changes that a node has not applied yet", behind);
}

fn named(node: &NodeStatus) -> Labels {
    vec![("node", node.name.clone())]
}

/// A state or a role as in the JSON of `ha status`.
fn word(value: impl Serialize) -> String {
    let value = serde_json::to_value(value).unwrap_or_default();
    value.as_str().unwrap_or_default().to_owned()
}
