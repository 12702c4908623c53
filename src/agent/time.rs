//! The time of the server, as the agent knows it. All times are milliseconds.

use serde::{Deserialize, Serialize};

pub(super) const MINUTE: u64 = 60_000;
pub(super) const HOUR: u64 = 60 * MINUTE;
pub(super) const DAY: u64 = 24 * HOUR;

/// The clocks of the product.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Now {
    /// Since the Unix epoch. It can be wrong.
    pub wall: u64,
    /// From a clock that nobody can set, and that runs on in sleep.
    pub uptime: u64,
    /// Differs after each start of the machine. 0: unknown.
    pub boot: u64,
}

impl Now {
    /// The time since `earlier`. It is unknown after a reboot.
    pub(super) fn since(self, earlier: Option<Self>) -> Option<u64> {
        self.uptime.checked_sub(earlier.filter(|earlier| earlier.boot == self.boot)?.uptime)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct ServerTime {
    /// The clock of the server minus that of the product.
    offset: i64,
    /// The clocks of the product when they were read last.
    read: u64,
    pub ticked: Option<Now>,
    /// The time that had passed by then. Corrections do not change it.
    age: u64,
    /// The newest time that a server has signed as confirmed.
    pub newest: u64,
}

impl ServerTime {
    /// The time of the last tick.
    pub(super) const fn last(&self) -> u64 {
        self.read.saturating_add_signed(self.offset)
    }

    /// The time since the last tick. If the clock was set back, the time goes on from where it was.
    pub(super) fn passed(&self, now: Now) -> u64 {
        // A clock that was years behind was corrected. Those years have not passed.
        let corrected = self.offset > (2 * 365 * DAY).cast_signed() && now.wall >= self.last().saturating_sub(30 * DAY);
        let by_wall = now.wall.saturating_sub(if corrected { self.last() } else { self.read });
        // The uptime shows each correction. Only a jump beyond the offset counts: a virtual machine may have been paused.
        let beyond_offset = now.wall.saturating_sub(self.last().max(self.read));
        now.since(self.ticked).map_or(by_wall, |passed| passed.max(beyond_offset))
    }

    pub(super) fn age(&self, now: Now) -> u64 {
        self.age.saturating_add(self.passed(now))
    }

    /// The clock of the server.
    pub(super) fn estimate(&self, now: Now) -> u64 {
        self.last().saturating_add(self.passed(now))
    }

    /// The time against which dates are checked.
    pub(super) fn at(&self, now: Now) -> u64 {
        self.estimate(now).max(self.newest)
    }

    pub(super) fn tick(&mut self, now: Now) {
        self.set(self.estimate(now), now);
    }

    /// The server has signed `time` just now.
    pub(super) fn learn(&mut self, time: u64, confirmed: Option<u64>, now: Now) {
        self.set(time, now);
        self.newest = self.newest.max(confirmed.unwrap_or(time));
    }

    /// The server has signed `time` in the answer to a file, which was written at the age `written`. If the estimate
    /// cannot be right, it takes the latest time that is possible.
    pub(super) fn learn_late(&mut self, time: u64, confirmed: Option<u64>, written: u64, now: Now) {
        let confirmed = confirmed.unwrap_or(time);
        let latest = time.saturating_add(self.age(now).saturating_sub(written));
        // An answer that is imported again must not set the time back.
        if confirmed > self.newest && !(time..=latest).contains(&self.estimate(now)) {
            self.set(latest, now);
        }
        self.newest = self.newest.max(confirmed);
    }

    fn set(&mut self, time: u64, now: Now) {
        self.age = self.age(now);
        (self.offset, self.read, self.ticked) = (time.wrapping_sub(now.wall).cast_signed(), now.wall, Some(now));
    }
}
