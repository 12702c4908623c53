//! The copies of its data that each data node keeps in its data directory.

use super::restore::make_backup;
use crate::member::LocalMember;
use backup::{Backup, BackupError, Daily, LocalCopies};
use license::DATA_VERSION;
use net::{AdminError, Kind};
use operations::FailedAction;
use raft::Pace;
use std::sync::Arc;

const WATCHER: &str = "local copies";

/// Saves a copy each day. A failure is a failed action of this node until a later attempt succeeds.
pub async fn keep_daily(member: &Arc<LocalMember>) {
    let mut changes = member.replica.changes(Pace::Slow);
    // A node that still copies the log has the data of an earlier day, or none.
    while member.replica.learning() || !has_data(member) {
        changes.next().await;
    }
    drop(changes);
    loop {
        let now = member.state().time((member.clock)());
        let failure = save_daily(member, machine::date(now)).await.err().map(|error| {
            tracing::warn!(%error, why = error.why, "this node tries again");
            let node = member.identity.file.name.clone();
            FailedAction { at: now, node, what: "saving the local copy".into(), why: error.why }
        });
        member.failed.set(WATCHER, failure.into_iter().collect());
        tokio::time::sleep(Daily::AGAIN).await;
    }
}

fn has_data(member: &LocalMember) -> bool {
    let state = member.state();
    state.is_initialized() && state.member(member.identity.file.node_id).is_some()
}

async fn save_daily(member: &Arc<LocalMember>, day: String) -> Result<(), AdminError> {
    save(member, move |copies, backup| {
        if copies.has_daily(&day) {
            return Ok(());
        }
        copies.save_daily(&day, &|out| backup.write_local_copy(out))
    })
    .await
}

/// Saves the data in its present version, which the previous release can restore.
pub(crate) async fn save_before_upgrade(member: &Arc<LocalMember>) -> Result<(), AdminError> {
    save(member, |copies, backup| {
        // The operator and the period can finish an upgrade at the same time.
        if backup.state.data_version() == DATA_VERSION {
            return Ok(());
        }
        copies.save_before_upgrade(&|out| backup.write_local_copy(out))
    })
    .await
}

async fn save(
    member: &Arc<LocalMember>,
    write: impl FnOnce(&LocalCopies, &Backup) -> Result<(), BackupError> + Send + 'static,
) -> Result<(), AdminError> {
    let not_saved = |why: String| {
        let directory = member.config.data_dir.join(LocalCopies::DIRECTORY);
        AdminError::new(Kind::State, format!("no local copy can be saved in {}", directory.display()))
            .because(why)
            .hint("check the free space and the permissions of the data directory")
    };
    let backup = make_backup(member).map_err(|error| not_saved(error.message))?;
    // The node does not move its data or delete its keys while somebody holds the member.
    let held = member.clone();
    let written = tokio::task::spawn_blocking(move || write(&LocalCopies::of(&held.config.data_dir), &backup)).await;
    written.map_err(|error| not_saved(error.to_string()))?.map_err(|error| not_saved(error.to_string()))
}
