//! The back-off of automatic changes of the active node. A fault that follows the role would otherwise move it for ever.

use crate::judge::Facts;
use std::time::{Duration, Instant};

/// So many changes in a row are made at once.
const FREE_CHANGES: u32 = 2;
const FIRST_WAIT: Duration = Duration::from_secs(5);
/// The same for a change to a node whose last takeover has failed.
const FIRST_WAIT_AFTER_FAILURE: Duration = Duration::from_mins(1);
const LONGEST_WAIT: Duration = Duration::from_mins(15);
/// After this time with a healthy active node, the changes before it are forgotten.
const CALM: Duration = Duration::from_secs(20);

/// Counts the changes that this node has caused since the cluster was last calm.
#[derive(Default)]
pub(super) struct Brake {
    changes: u32,
    calm_since: Option<Instant>,
}

impl Brake {
    /// `time_to_move` is how long a fault of the virtual IP may stay unseen.
    pub fn observe(&mut self, facts: &Facts, time_to_move: Duration, now: Instant) {
        let is_calm = facts.active_member().is_some_and(|active| facts.is_well(active));
        self.calm_since = is_calm.then(|| self.calm_since.unwrap_or(now));
        if self.calm_since.is_some_and(|since| now - since >= CALM + time_to_move) {
            self.changes = 0;
        }
    }

    pub fn note_change(&mut self) {
        self.changes += 1;
        self.calm_since = None;
    }

    pub const fn changes(&self) -> u32 {
        self.changes
    }

    /// How long the active node keeps its role before the next change.
    pub fn wait(&self, successor_has_failed: bool) -> Duration {
        let doubled = |first: Duration, times: u32| first.saturating_mul(2_u32.saturating_pow(times)).min(LONGEST_WAIT);
        if successor_has_failed {
            return doubled(FIRST_WAIT_AFTER_FAILURE, self.changes);
        }
        self.changes.checked_sub(FREE_CHANGES).map_or(Duration::ZERO, |times| doubled(FIRST_WAIT, times))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_doubles_up_to_a_limit() {
        let waits = |changes| [false, true].map(|failed| Brake { changes, calm_since: None }.wait(failed).as_secs());
        assert_eq!([0, 1, 2, 3, 99].map(waits), [[0, 60], [0, 120], [5, 240], [10, 480], [900, 900]]);
    }
}
