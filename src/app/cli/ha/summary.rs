//! The summary on top of `licraft ha status`.

use calls::{ClusterState, ClusterStatus, NodeRole};

/// Health, active node and address. Empty if this node serves nothing: scripts expect the error line first.
pub fn render_summary(status: &ClusterStatus) -> String {
    let Some(health) = health(status) else { return String::new() };
    let active = status.nodes.iter().filter(|node| node.role == NodeRole::Active).map(|node| node.name.as_str());
    let is_standalone = status.cluster == ClusterState::Standalone;
    let own_address = status.this().filter(|_| is_standalone).map(|node| &node.public_address);
    let addresses = status.names.iter().chain(&status.vip.addresses).chain(own_address).map(String::as_str);
    format!("Health:       {health}\nActive node:  {}\nAddress:      {}\n\n", list(active), list(addresses))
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
