//! The time of a license file. No server tells it, and the user can set the clock.
//!
//! Two things must hold: a clock that is turned back prolongs no term, and a clock that was ahead by mistake shortens
//! none. So the record follows the uptime, and takes a reading of the wall clock only when a later one has confirmed it.
//! A clock that has passed the end of a license looks the same in both cases, and counts as right.

use super::Block;
use crate::Now;
use crate::time::DAY;
use serde::{Deserialize, Serialize};

/// A clock that is further ahead is probably wrong, as after a dead battery. Five years.
const LONGEST_JUMP: u64 = 1_826 * DAY;

/// What is known about the time since a block was issued.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockRecord {
    /// It is at least this late.
    time: u64,
    /// A reading of the wall clock that waits for its confirmation.
    reading: u64,
    /// The clocks at `time`.
    uptime: u64,
    boot: u64,
}

impl ClockRecord {
    #[must_use]
    pub const fn new(block: &Block, now: Now) -> Self {
        Self { time: block.issued, reading: 0, uptime: now.uptime, boot: now.boot }
    }

    /// Looks at the clocks, and returns whether the record has learned something that it must not lose.
    pub fn advance(&mut self, block: &Block, now: Now) -> bool {
        let has_rebooted = self.boot != now.boot && self.boot != 0 && now.boot != 0;
        let passed = if has_rebooted { now.uptime } else { now.uptime.saturating_sub(self.uptime) };
        self.time = self.time.saturating_add(passed).max(block.issued);
        self.uptime = now.uptime;
        self.boot = now.boot;
        if now.wall > self.time.saturating_add(LONGEST_JUMP) {
            return false;
        }
        let before = *self;
        let is_confirmed = now.wall >= self.reading.saturating_add(DAY);
        if is_confirmed {
            self.time = self.time.max(self.reading);
        }
        if is_confirmed || now.wall < self.reading {
            self.reading = now.wall;
        }
        let stops = block.licenses.iter().flat_map(|license| license.proof.last_stops());
        self.time = stops.filter(|stop| *stop <= now.wall).fold(self.time, u64::max);
        *self != before
    }

    /// The time at which the block is judged.
    pub(super) fn time(&self, now: Now) -> u64 {
        self.time.max(now.wall)
    }
}
