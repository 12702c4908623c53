//! Whether a load balancer's health checks arrive at this node. Their interval is learned from the checks.

use raft::Outcome;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// The longest default interval of the common load balancers.
const LONGEST_INTERVAL: Duration = Duration::from_secs(30);
/// Checks within this time count as one, because a cloud sends each from several machines.
const BURST: Duration = Duration::from_secs(1);
/// This many checks make a series.
const SERIES: usize = 4;
const KEPT: usize = 16;
/// Covers the age of reports: when a load balancer stops, no node may miss checks while another still reports them.
const MARGIN: Duration = Duration::from_secs(3);

/// The times of the recent health checks.
pub(super) struct HealthChecks {
    expected_since: Instant,
    times: VecDeque<Instant>,
}

impl HealthChecks {
    pub const fn new(now: Instant) -> Self {
        Self { expected_since: now, times: VecDeque::new() }
    }

    pub fn note(&mut self, now: Instant) {
        if self.are_overdue(now) {
            self.times.clear();
        }
        if self.times.is_empty() || self.silence(now) >= BURST {
            self.times.push_front(now);
            self.times.truncate(KEPT);
        }
    }

    /// `problem` is a known reason for missing checks, which saves the wait for the first one.
    pub fn outcome(&self, now: Instant, problem: Option<String>) -> Outcome {
        if self.are_overdue(now) || self.times.is_empty() && problem.is_some() {
            return Outcome::Fails(problem.unwrap_or_else(|| "it gets no health checks from the load balancer".into()));
        }
        let is_regular = self.interval().is_some_and(|interval| self.silence(now) <= interval + BURST);
        if is_regular { Outcome::Answers } else { Outcome::Wavers }
    }

    fn are_overdue(&self, now: Instant) -> bool {
        self.silence(now) > self.interval().map_or(LONGEST_INTERVAL, |interval| interval * 3) + MARGIN
    }

    fn silence(&self, now: Instant) -> Duration {
        now - self.times.front().copied().unwrap_or(self.expected_since)
    }

    fn interval(&self) -> Option<Duration> {
        let gaps = self.times.iter().zip(self.times.iter().skip(1)).map(|(later, earlier)| *later - *earlier);
        gaps.max().filter(|_| self.times.len() >= SERIES)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_balancer_that_starts_or_stops_blames_no_node() {
        let start = Instant::now();
        for interval in [5, 10, 20, 50, 100, 300] {
            let mut nodes = [HealthChecks::new(start), HealthChecks::new(start)];
            for tenth in 0..6_000 {
                let now = start + Duration::from_millis(100) * tenth;
                for (node, offset) in nodes.iter_mut().zip([0, interval - 1]) {
                    if (900..3_901).contains(&tenth) && tenth % interval == offset {
                        node.note(now);
                    }
                }
                let outcomes = nodes.each_ref().map(|node| node.outcome(now, None));
                let regular = outcomes.iter().filter(|outcome| **outcome == Outcome::Answers).count();
                let missing = outcomes.iter().filter(|outcome| matches!(outcome, Outcome::Fails(_))).count();
                assert!(regular == 0 || missing == 0, "{interval} {tenth}");
                assert!(tenth != 3_900 || regular == 2, "{interval}");
                assert!(tenth != 5_999 || missing == 2, "{interval}");
            }
        }
    }
}
