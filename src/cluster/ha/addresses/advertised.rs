//! Records the addresses at which products reach the data nodes from the other side of a NAT.

use super::moved::reported;
use license::{Command, Outcome, Settings, State};
use pki::random;
use raft::Replica;

/// Brings the state up to the configuration files of the nodes that answer.
pub(super) async fn record(replica: &Replica) {
    let state = replica.ledger().state();
    if !state.is_upgraded() {
        return;
    }
    for node in state.data_nodes() {
        let Some(probing) = reported(replica, node) else { continue };
        // An address that two nodes claim leads to only one of them, so the status must warn about the other.
        let latest = replica.ledger().state();
        let is_taken = |address: &String| {
            latest
                .data_nodes()
                .any(|other| other.node_id != node.node_id && latest.advertised(other.node_id) == Some(address))
        };
        let address = probing.advertised.filter(|address| !is_taken(address));
        if address.as_ref() != state.advertised(node.node_id) {
            propose(replica, &node.name, Command::Advertise { node_id: node.node_id, address }).await;
        }
    }
    if let Some(settings) = without_names_of_nodes(&replica.ledger().state()) {
        propose(replica, &replica.options().info.name, Command::SetSettings { settings }).await;
    }
}

/// A name must lead to whichever node is active, so the address of one node cannot be one.
fn without_names_of_nodes(state: &State) -> Option<Settings> {
    let names = state.settings().names();
    let is_advertised = |name: &String| state.advertised_addresses().any(|address| address == name);
    if names.is_empty() || !names.iter().all(is_advertised) || !state.settings().vip.is_empty() {
        return None;
    }
    let mut settings = state.settings().clone();
    settings.named.remove(Settings::NAMES);
    settings.named.insert(Settings::DIRECT.to_owned(), "on".to_owned());
    Some(settings)
}

async fn propose(replica: &Replica, node: &str, command: Command) {
    match replica.ledger().propose(random::u128(), &format!("node {node}"), command).await {
        Ok(Outcome::Refused(refusal)) => {
            tracing::warn!(node, why = refusal.message, "an advertised address was refused")
        }
        Ok(_) => {}
        Err(error) => tracing::info!(node, %error, "an advertised address could not be recorded; it is tried again"),
    }
}
