//! The time of the server, as the agent knows it. The agent never sets the clock of the product.

use license::Millis;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ServerTime {
    /// The clock of the server minus that of the product.
    offset: i64,
    /// The clock of the product when it was read last.
    pub read: Millis,
    /// The newest time that a server has signed.
    pub newest: Millis,
}

/// The clock of the product. If it is set back while this process runs, this one goes on.
pub(super) fn steady_clock() -> machine::Clock {
    let (start, booted) = (machine::now(), machine::since_boot());
    std::sync::Arc::new(move || machine::now().max(start.plus(machine::since_boot() - booted)))
}

impl ServerTime {
    /// The clock of the server, when that of the product shows `clock`.
    pub(super) fn estimate(&self, clock: Millis) -> Millis {
        let last = Millis(self.read.0.saturating_add_signed(self.offset));
        // A clock that was years behind was corrected. Those years have not passed.
        let corrected = last > self.read.plus(2 * 365 * Millis::DAY) && clock.plus(30 * Millis::DAY) >= last;
        if corrected { clock.max(last) } else { last.plus(clock.0.saturating_sub(self.read.0)) }
    }

    /// The time against which dates are checked.
    pub(super) fn now(&self, clock: Millis) -> Millis {
        self.estimate(clock).max(self.newest)
    }

    /// If the clock was set back, the time goes on from where it was.
    pub(super) fn tick(&mut self, clock: Millis) {
        self.set(self.estimate(clock), clock);
    }

    /// The server has signed `time` just now.
    pub(super) fn learn(&mut self, time: Millis, clock: Millis) {
        self.set(time, clock);
        self.newest = self.newest.max(time);
    }

    /// The server has signed `time` in the answer to a file, which was written when the clock showed `written`. If the
    /// estimate cannot be right, it takes the latest time that is possible.
    pub(super) fn learn_late(&mut self, time: Millis, written: Millis, clock: Millis) {
        let (now, latest) = (self.estimate(clock), time.plus(clock.0.saturating_sub(written.0)));
        // An answer that is imported again must not set the time back.
        if time > self.newest && !(time..=latest).contains(&now) {
            self.set(latest, clock);
        }
        self.newest = self.newest.max(time);
    }

    const fn set(&mut self, time: Millis, clock: Millis) {
        (self.offset, self.read) = (time.0.wrapping_sub(clock.0).cast_signed(), clock);
    }
}
