//! The timing and the size limits of Raft.

use openraft::{Config, SnapshotPolicy};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

/// The largest gRPC message from a peer. An append of [`MAX_APPEND_ENTRIES`] full batches can be larger than tonic's
/// default of 4 MiB. A single entry has at most 4 MiB (`store::codec::MAX_BODY_BYTES`).
pub const MAX_MESSAGE_BYTES: usize = 64 << 20;

/// The highest number of entries in one append. With batches of a few KiB, an append has about a megabyte.
pub const MAX_APPEND_ENTRIES: u64 = 300;

/// The data in one part of a snapshot stream.
pub const SNAPSHOT_PART_BYTES: usize = 256 << 10;

/// A snapshot is taken after this number of entries. An entry is a batch, so this is a minute of full load or weeks of
/// little load. It limits the size of the log and the work after a restart.
pub const SNAPSHOT_EVERY: u64 = 20_000;

/// How many entries before a snapshot are kept, so that a follower can catch up from the log after a short outage.
pub const KEEP_BEHIND_SNAPSHOT: u64 = 10_000;

/// A learner has caught up when it lacks at most this many entries.
pub const CAUGHT_UP_WITHIN: u64 = 100;

/// How long a follower may wait until it learns that an entry is committed.
pub const COMMIT_DELAY: Duration = Duration::from_millis(10);

/// The shortest time between two appends to a witness while a data node acknowledges all entries. Each append costs a
/// disk sync and a tenth of the processor time of a batch, and the witness needs them only if the data node is lost.
pub const WITNESS_PACE: Duration = Duration::from_millis(10);

/// After this time without an acknowledgement, a data node no longer counts as the one that makes entries commit.
pub const STANDBY_FRESH: Duration = Duration::from_millis(30);

/// If a peer does not answer an append in this time, its stream is closed and opened again. This is much longer than a
/// sync of a slow disk, because a new stream sends all unacknowledged entries again.
pub const APPEND_STALL: Duration = Duration::from_secs(2);

/// The wait after another node has refused a call.
pub const AFTER_REFUSAL: Duration = Duration::from_millis(50);

/// The timeout for sending and installing a whole snapshot. A slower peer starts again.
pub const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(120);

/// The shortest timing of Raft, which [`super::Timing`] can stretch. A node with another one is refused: a lease is
/// safe only if no voter has a shorter election timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timings {
    pub heartbeat_ms: u64,
    pub election_min_ms: u64,
    /// This is also the length of the leader lease.
    pub election_max_ms: u64,
}

impl Default for Timings {
    fn default() -> Self {
        // A machine that shares its processors sometimes stops for some hundred milliseconds.
        // This must not end the lease.
        Self { heartbeat_ms: 50, election_min_ms: 300, election_max_ms: 600 }
    }
}

impl Timings {
    /// How long a leader may act after a quorum has acknowledged it. The time starts when the leader sent its request.
    #[must_use]
    pub const fn lease(self) -> Duration {
        Duration::from_millis(self.election_max_ms)
    }

    #[must_use]
    pub const fn heartbeat(self) -> Duration {
        Duration::from_millis(self.heartbeat_ms)
    }

    /// The time between two heartbeats. Six for each lease are enough, so it can be longer than [`Self::heartbeat`],
    /// which must stay the same as on older nodes.
    #[must_use]
    pub fn heartbeat_interval(self) -> Duration {
        self.heartbeat().max(Duration::from_millis(self.election_min_ms / 3))
    }
}

impl fmt::Display for Timings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.heartbeat_ms, self.election_min_ms, self.election_max_ms)
    }
}

impl FromStr for Timings {
    type Err = String;

    /// A newer version may have further numbers, which are ignored.
    fn from_str(text: &str) -> Result<Self, String> {
        let parts: Vec<u64> = text.split('/').map_while(|p| p.parse().ok()).collect();
        match parts[..] {
            [heartbeat_ms, election_min_ms, election_max_ms, ..] => {
                Ok(Self { heartbeat_ms, election_min_ms, election_max_ms })
            }
            _ => Err(format!("'{text}' is not heartbeat/minimum/maximum in milliseconds")),
        }
    }
}

/// The configuration of openraft. Elections are off until the first lease after the start is over, see `hold`.
///
/// # Errors
/// When the timings contradict each other.
pub(super) fn openraft_config(cluster: &str, timings: Timings) -> Result<Arc<Config>, openraft::ConfigError> {
    let config = Config {
        cluster_name: cluster.to_owned(),
        heartbeat_interval: u64::try_from(timings.heartbeat_interval().as_millis()).unwrap_or(u64::MAX),
        election_timeout_min: timings.election_min_ms,
        election_timeout_max: timings.election_max_ms,
        install_snapshot_timeout: u64::try_from(SNAPSHOT_TIMEOUT.as_millis()).unwrap_or(u64::MAX),
        max_payload_entries: machine::limit(MAX_APPEND_ENTRIES, 4),
        replication_lag_threshold: SNAPSHOT_EVERY,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(machine::limit(SNAPSHOT_EVERY, 20)),
        max_in_snapshot_log_to_keep: machine::limit(KEEP_BEHIND_SNAPSHOT, 3),
        purge_batch_size: machine::limit(1_000, 1),
        // A peer that comes back is found after one heartbeat.
        backoff: Some("100ms".to_owned()),
        enable_pre_vote: Some(true),
        // A leader that restarts must not start an election at once, because another node may have the lease.
        enable_leader_restore: Some(false),
        // A node may come back with a shorter log, if it was restored from a copy. The leader then sends
        // the missing entries again.
        allow_log_reversion: Some(true),
        enable_elect: false,
        ..Config::default()
    };
    Ok(Arc::new(config.validate()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timings_are_the_same_after_transfer() {
        let timings = Timings::default();
        assert_eq!(timings.to_string().parse(), Ok(timings));
        assert!("50/150".parse::<Timings>().is_err());
        assert_eq!(format!("{timings}/1").parse(), Ok(timings), "from a newer version");
        assert!("50/x/300".parse::<Timings>().is_err());
    }

    #[test]
    fn contradicting_timings_are_refused() {
        assert!(openraft_config("c", Timings::default()).is_ok());
        let wrong = Timings { election_min_ms: 300, election_max_ms: 150, ..Timings::default() };
        assert!(openraft_config("c", wrong).is_err());
    }
}
