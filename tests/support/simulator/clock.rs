//! The clocks of a host, as functions of the true time.

use std::time::Duration;

/// 2027-01-01 00:00 UTC.
const WALL_START: Duration = Duration::from_secs(1_798_761_600);
/// Lets programs subtract from the monotonic clock.
const UPTIME_START: Duration = Duration::from_secs(1_000_000);
/// No run lasts this long.
const LONGEST_TIMEOUT: Duration = Duration::from_secs(1_000_000);

pub struct Clock {
    pub resolution: Duration,
    rate: f64,
    /// The true time of the last adjustment, and the readings then.
    adjusted: Duration,
    monotonic: Duration,
    wall: Duration,
}

impl Default for Clock {
    fn default() -> Self {
        Self {
            resolution: Duration::from_nanos(1),
            rate: 1.0,
            adjusted: Duration::ZERO,
            monotonic: UPTIME_START,
            wall: WALL_START,
        }
    }
}

impl Clock {
    /// The monotonic clock and the wall clock.
    pub fn read(&self, now: Duration) -> (Duration, Duration) {
        let passed = (now - self.adjusted).mul_f64(self.rate);
        (self.monotonic + passed, self.wall + passed)
    }

    /// The true length of a timeout that starts `now`. A length of zero only yields.
    pub fn true_length(&self, now: Duration, timeout: Duration) -> Duration {
        if timeout.is_zero() {
            return timeout;
        }
        let exact = timeout.min(LONGEST_TIMEOUT).div_f64(self.rate);
        let end = (now + exact).as_nanos().next_multiple_of(self.resolution.as_nanos());
        Duration::from_nanos(end as u64) - now
    }

    pub fn set_drift(&mut self, now: Duration, ppm: i32) {
        self.rebase(now);
        self.rate = 1.0 + f64::from(ppm) / 1e6;
    }

    pub fn set_offset(&mut self, now: Duration, seconds: i64) {
        self.rebase(now);
        self.wall = Duration::from_secs(WALL_START.as_secs().saturating_add_signed(seconds)) + now;
    }

    fn rebase(&mut self, now: Duration) {
        (self.monotonic, self.wall) = self.read(now);
        self.adjusted = now;
    }
}
