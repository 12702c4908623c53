//! When a failed delivery is tried again, for the notifications of a server and the webhooks of central.

use std::time::Duration;

/// A failure after which the receiver must be left alone.
#[derive(Debug, thiserror::Error)]
#[error("{why}")]
pub struct Pause {
    pub time: Duration,
    pub scope: PauseScope,
    pub(super) why: String,
}

/// What waits during a [`Pause`], beside retries, reports and the ends of alerts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PauseScope {
    /// Nothing else, because only this message has a problem.
    Message,
    /// If the message was a raised alert, also the alerts that waited with it. A newer alert is attempted.
    Backlog,
    /// All alerts, because an attempt cannot succeed, and may lock the account.
    Channel,
}

impl Pause {
    /// The pause after `410 Gone`.
    pub const FOREVER: Duration = Duration::MAX;

    /// The pause that the receiver has requested with this failure.
    #[must_use]
    pub fn requested(error: &anyhow::Error) -> Option<Duration> {
        error.downcast_ref::<Self>().map(|pause| pause.time)
    }
}

/// The delay between attempts. It starts at one second, and doubles with each failure.
#[derive(Clone, Default)]
pub struct Backoff {
    failures: u32,
}

impl Backoff {
    /// Counts a failure, and returns the delay before the next attempt.
    pub fn failed(&mut self, longest: Duration) -> Duration {
        let delay = Duration::from_secs(2_u64.saturating_pow(self.failures));
        self.failures = self.failures.saturating_add(1);
        delay.min(longest)
    }

    pub const fn succeeded(&mut self) {
        self.failures = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_doubles_up_to_its_limit_until_a_success() {
        let mut backoff = Backoff::default();
        let longest = Duration::from_secs(5);
        let delays: Vec<_> = (0..100).map(|_| backoff.failed(longest).as_secs()).collect();
        assert_eq!((&delays[..4], delays[99]), (&[1, 2, 4, 5][..], 5));
        backoff.succeeded();
        assert_eq!(backoff.failed(longest).as_secs(), 1);
    }
}
