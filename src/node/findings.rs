//! Ends or replaces the running part when one of its tasks reports that this is needed.

use super::lifecycle::{HALTED, Node};
use super::{promote, retired};
use ha::identity::{NodeIdentity, write_whole};
use ha::observation::finding::{Finding, Found};
use std::sync::Arc;
use tokio::sync::mpsc::UnboundedReceiver;

/// Runs until the process ends.
pub async fn follow(node: Arc<Node>, mut found: UnboundedReceiver<Found>) {
    while let Some((identity, finding)) = found.recv().await {
        carry_out(&node, &identity, finding).await;
    }
}

pub async fn carry_out(node: &Node, identity: &Arc<NodeIdentity>, finding: Finding) {
    let _changing = node.changing.lock().await;
    // Each start loads a new identity. So the same pointer means the same running part.
    if !node.member().is_some_and(|member| Arc::ptr_eq(&member.identity, identity)) {
        return;
    }
    match finding {
        Finding::Retired(end) => {
            if let Err(error) = retired::retire(node, identity, &end).await {
                tracing::error!(%error, "this node is retired, but could not delete its keys");
            }
        }
        Finding::Outvoted { index } => halt(node, index).await,
        Finding::Above(name, branch) => {
            if let Err(error) = promote::give_way(node, &name, &branch).await {
                tracing::error!(error = format!("{error:#}"), "this node could not start the new epoch");
            }
        }
        Finding::Fenced(peer) => {
            if let Err(error) = promote::take_over(node, &peer).await {
                tracing::error!(%error, "the other node is lost, but this one cannot continue alone");
            }
        }
    }
}

/// Stops this node, because its data differs from that of the majority after entry `index`. The data is kept, so that
/// the cause can be found.
async fn halt(node: &Node, index: u64) {
    let why = format!("its data differs from that of the other nodes after entry {index:X}");
    if let Err(error) = write_whole(node.data_dir(), HALTED, &why) {
        tracing::error!(%error, "after the next start, this node will first run and then stop again");
    }
    node.stop_running(&why).await;
}
