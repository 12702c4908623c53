//! The snapshots of a witness come from data nodes. A witness has no key for a MAC, and data nodes accept only
//! snapshots with one. But if only the witness has the newest log, it must bring a data node up to date.

use super::config::SNAPSHOT_TIMEOUT;
use super::core::MetricsWatch;
use super::peer::{Connect, Lane, SnapshotReader};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use store::{LogId, SnapshotMeta};
use tokio_util::sync::CancellationToken;

/// The wait between two rounds of requests. The log grows in the meantime, but a snapshot is due only once a minute.
const ASK_AGAIN: Duration = Duration::from_millis(500);

/// The wait after a snapshot could not be stored. The disk may be full.
pub(super) const AFTER_DAMAGE: Duration = Duration::from_secs(10);

/// The data nodes in the newest membership.
pub struct SnapshotSource {
    pub(super) metrics: MetricsWatch,
    pub(super) connect: Arc<dyn Connect>,
    pub(super) stop: CancellationToken,
}

impl SnapshotSource {
    /// The snapshot of a data node that is newer than `known`. `None` if this node stops before there is one.
    pub(super) async fn newer(&self, known: Option<LogId>) -> Option<(SnapshotMeta, SnapshotReader)> {
        loop {
            let members = self.metrics.borrow().membership_config.clone();
            for (id, info) in members.nodes().filter(|(_, info)| !info.witness) {
                let peer = self.connect.peer(*id, info, Lane::Snapshot);
                let asked = async { peer.newest_snapshot(known).await.map_err(|error| error.to_string()) };
                match self.attempt(asked).await? {
                    Ok(found) => return Some(found),
                    Err(error) => tracing::debug!(node = info.name, error, "no snapshot yet"),
                }
            }
            self.until(tokio::time::sleep(ASK_AGAIN)).await?;
        }
    }

    /// One step of receiving a snapshot, with a timeout.
    pub(super) async fn attempt<T>(&self, step: impl Future<Output = Result<T, String>>) -> Option<Result<T, String>> {
        let limited = tokio::time::timeout(SNAPSHOT_TIMEOUT, step);
        let done = self.until(limited).await?;
        Some(done.unwrap_or_else(|_| Err(format!("it took longer than {SNAPSHOT_TIMEOUT:?}"))))
    }

    /// The result of `wait`. `None` if this node stops before that.
    pub(super) async fn until<T>(&self, wait: impl Future<Output = T>) -> Option<T> {
        self.stop.run_until_cancelled(wait).await
    }
}
