//! Gives the replica the failover timing of the settings.

use crate::identity::{IdentityError, read_whole, write_in_background};
use operations::FailoverTiming;
use raft::{Pace, Replica};
use std::path::Path;
use std::time::Duration;

/// This file in the data directory has the factor, which a node needs before it has read its log.
const STRETCH: &str = "stretch";
/// The wait after the file could not be written.
const RETRY: Duration = Duration::from_secs(10);

pub(crate) fn saved(data_dir: &Path) -> Result<u32, IdentityError> {
    Ok(read_whole(&data_dir.join(STRETCH))?.unwrap_or(1))
}

pub async fn follow(data_dir: &Path, replica: &Replica) {
    let mut saved = Some(replica.options().stretch);
    let mut changes = replica.changes(Pace::Normal);
    loop {
        if let Some(factor) = wanted(replica).filter(|factor| Some(*factor) != saved) {
            let save = write_in_background(data_dir, STRETCH, factor);
            let changed = replica.timing().change(factor, save).await;
            saved = changed.is_ok().then_some(factor);
            match changed {
                Ok(()) => tracing::info!(lease = ?replica.timing().lease(), "the failover timing has changed"),
                Err(error) => {
                    tracing::error!(%error, "the failover timing cannot be saved; this node tries again");
                    tokio::time::sleep(RETRY).await;
                }
            }
        }
        changes.next().await;
    }
}

/// A witness cannot read the settings, and a node that copies the log has old ones. They follow the leader.
fn wanted(replica: &Replica) -> Option<u32> {
    if replica.options().info.witness || replica.learning() {
        let leader = replica.roles().borrow().leader?;
        return replica.peer_reports().iter().find(|report| report.node_id == leader).map(|report| report.stretch);
    }
    Some(FailoverTiming::of(replica.ledger().state().settings()).factor())
}
