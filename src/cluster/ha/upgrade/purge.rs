//! Removes the log entries of earlier data format versions, so that no joining node or rebuilt image replays them.

use crate::identity::set_aside::STORE;
use crate::member::LocalMember;
use anyhow::Result;
use raft::Pace;
use std::time::Duration;
use store::Store;

/// The wait after a failure.
const AGAIN: Duration = Duration::from_secs(60);

/// Purges the log after the first start with the store of an older release, and after each finished upgrade.
pub async fn keep_log_current(local: &LocalMember) {
    loop {
        let Err(error) = follow_version(local).await;
        tracing::warn!(%error, "the log still has entries of an older data format; this node tries again");
        tokio::time::sleep(AGAIN).await;
    }
}

async fn follow_version(local: &LocalMember) -> Result<std::convert::Infallible> {
    let dir = local.config.data_dir.join(STORE);
    let mut base = Store::base_version(&dir)?;
    let mut changes = local.replica.changes(Pace::Slow);
    loop {
        let (state, applied) = local.store.state_at();
        let version = state.data_version();
        // A node that still copies the log has the data of an earlier day.
        let is_current = !local.replica.learning() && state.member(local.identity.file.node_id).is_some();
        drop(state);
        if let Some(applied) = applied
            && is_current
            && base != Some(version)
        {
            local.replica.purge_log(applied.index).await?;
            local.store.keep_purged().await?;
            let dir = dir.clone();
            tokio::task::spawn_blocking(move || Store::set_base_version(&dir, version)).await??;
            base = Some(version);
        }
        changes.next().await;
    }
}
