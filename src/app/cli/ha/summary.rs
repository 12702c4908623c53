//! The summary on top of `licraft ha status`.

use calls::{ClusterState, ClusterStatus, NodeRole};
use license::Millis;
use proto::admin::Pair;

/// Health, active node and address. Empty if this node serves nothing: scripts expect the error line first.
pub fn render_summary(status: &ClusterStatus) -> String {
    let Some(health) = health(status) else { return String::new() };
    let active = status.nodes.iter().filter(|node| node.role == NodeRole::Active).map(|node| node.name.as_str());
    let mut addresses: Vec<&String> = status.names.iter().chain(&status.vip.addresses).collect();
    if addresses.is_empty() || status.cluster == ClusterState::Standalone {
        let data_nodes = status.nodes.iter().filter(|node| node.role != NodeRole::Witness);
        addresses.extend(data_nodes.map(|node| &node.public_address));
    }
    let addresses = addresses.into_iter().map(String::as_str);
    format!("Health:       {health}\nActive node:  {}\nAddress:      {}\n\n", list(active), list(addresses))
}

/// What a pair survives. Empty for other clusters.
pub(super) fn render_pair(pair: Option<&Pair>) -> String {
    let Some(pair) = pair else { return String::new() };
    let drill = pair.last_fence_drill_ms.map_or_else(|| "none".to_owned(), |at| machine::rfc3339(Millis(at)));
    let fencing = match pair.fencing_nodes.as_slice() {
        [] => "not configured".to_owned(),
        nodes => format!("configured on {}; last drill: {drill}", nodes.join(" and ")),
    };
    let lines = [
        ("Pair mode:", format!("{} {}", pair.mode, pair.tiebreaker)),
        ("Fencing:", fencing),
        ("Survives:", pair.survives.clone()),
        ("Assumes:", pair.assumption.clone()),
        ("Recommended:", pair.recommendation.clone()),
    ];
    let lines = lines.iter().filter(|(_, text)| !text.is_empty());
    lines.map(|(label, text)| format!("{label:14}{}\n", text.trim_end())).collect::<String>() + "\n"
}

/// The same words as on the High Availability page.
fn health(status: &ClusterStatus) -> Option<&'static str> {
    match status.cluster {
        ClusterState::Starting | ClusterState::Stopped | ClusterState::Retired | ClusterState::Uninitialised => None,
        ClusterState::Standalone => Some("Standalone (serving, without high availability)"),
        _ if !status.conflict.is_empty() => Some("Conflict (split-brain)"),
        ClusterState::NoQuorum => Some("No quorum"),
        _ if status.changing_since.is_some() => Some("Changing over"),
        ClusterState::Degraded => Some("Degraded"),
        ClusterState::Normal => Some("Normal"),
    }
}

fn list<'a>(items: impl Iterator<Item = &'a str>) -> String {
    let items: Vec<_> = items.collect();
    if items.is_empty() { "none".to_owned() } else { items.join(", ") }
}
