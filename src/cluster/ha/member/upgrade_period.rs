//! Since when this node has run the new program.
//!
//! Each node keeps this in a file of its own. In the replicated data, the time would outlive a return to an older
//! program, which does not remove it, and the next attempt would be finished at once.

use crate::identity::{IdentityError, read_whole, remove_leftover, write_whole};
use license::{DATA_VERSION, Millis};
use machine::Host;
use raft::{Pace, Replica};
use serde::{Deserialize, Serialize};
use std::path::Path;

const FILE: &str = "upgraded";
/// How often the file is written during an upgrade, in milliseconds.
const SAVE_EVERY: u64 = 10_000;
/// Data that is so much newer than the file was written by another program.
const NOT_OURS: u64 = 6 * SAVE_EVERY;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Run {
    data_version: u64,
    since: Millis,
    until: Millis,
}

/// The time from before the restart, if it still counts. `stored` is the time of the data before the node catches up.
pub(crate) fn saved(data_dir: &Path, stored: Millis) -> Option<Millis> {
    let run: Run = read_whole(&data_dir.join(FILE))
        .inspect_err(|error| tracing::warn!(%error, "the rollback period starts again"))
        .ok()??;
    (run.data_version == DATA_VERSION && stored <= run.until.plus(NOT_OURS)).then_some(run.since)
}

/// Saves and reports the time, until the upgrade is finished.
pub async fn keep(data_dir: &Path, replica: &Replica, host: &Host) {
    let ledger = replica.ledger();
    let mut changes = replica.changes(Pace::Slow);
    let mut written = Millis(0);
    while ledger.state().data_version() < DATA_VERSION {
        let now = (replica.options().clock)().max(ledger.state().now());
        if ledger.state().is_initialized() && now.0.abs_diff(written.0) >= SAVE_EVERY {
            let since = host.program().upgraded.map_or(now, |since| since.min(now));
            let run = Run { data_version: DATA_VERSION, since, until: now };
            on_disk(data_dir, move |dir| write_whole(dir, FILE, &run)).await;
            host.change_program(|program| program.upgraded = Some(since));
            written = now;
        }
        changes.next().await;
    }
    host.change_program(|program| program.upgraded = None);
    on_disk(data_dir, |dir| remove_leftover(&dir.join(FILE))).await;
}

async fn on_disk(data_dir: &Path, change: impl FnOnce(&Path) -> Result<(), IdentityError> + Send + 'static) {
    let dir = data_dir.to_owned();
    let changed = async { anyhow::Ok(tokio::task::spawn_blocking(move || change(&dir)).await??) };
    if let Err(error) = changed.await {
        tracing::warn!(%error, "the rollback period was not saved; it may start again after a restart");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_counts_only_if_no_other_program_has_had_the_data() {
        let dir = tempfile::tempdir().unwrap();
        let read = |version: u64, stored| {
            let text = format!(r#"{{"data_version": {version}, "since": 5, "until": 1000}}"#);
            std::fs::write(dir.path().join(FILE), text).unwrap();
            saved(dir.path(), Millis(stored))
        };
        assert_eq!(read(DATA_VERSION, 1_000 + SAVE_EVERY), Some(Millis(5)));
        assert_eq!(read(DATA_VERSION, Millis::HOUR), None);
        assert_eq!(read(DATA_VERSION - 1, 1_000), None);
    }
}
