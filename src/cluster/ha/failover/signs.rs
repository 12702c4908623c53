//! Decides which heartbeats show that the leader serves.
//!
//! A leader that has lost its lease still sends heartbeats. When the network returns, some can arrive just before
//! another node wins the election. If they counted, the history would show that election instead of the whole outage.

use license::Millis;
use raft::Replica;
use std::time::Duration;
use tokio::time::Instant;

/// Heartbeats that go on for this long count without a report, because this node may be unable to call the leader.
const STEADY: Duration = Duration::from_secs(5);

/// What this node knows about the node that is active, or that was active last.
#[derive(Clone, Copy)]
pub(super) struct Evidence {
    now: Instant,
    lease: Duration,
    heartbeat: Option<Instant>,
    /// When its last report arrived, and whether it served then.
    report: Option<(Instant, bool)>,
    /// The time and the term of the newest entry in the history.
    last_takeover: Option<(Millis, u64)>,
}

impl Evidence {
    pub fn of(replica: &Replica, node: Option<u64>) -> Self {
        let report = node.and_then(|node| replica.peer_views().remove(&node)?.report);
        Self {
            now: Instant::now(),
            lease: replica.timing().lease(),
            heartbeat: node.and_then(|node| replica.inbound().heard(node)),
            report: report.map(|(report, arrived)| (Instant::from_std(arrived), report.serving)),
            last_takeover: replica.ledger().state().role_changes().last().map(|change| (change.at, change.term)),
        }
    }
}

/// The signs that another node serves.
#[derive(Default)]
pub(super) struct Signs {
    last: Option<Instant>,
    doubt: Option<Doubt>,
}

/// A possible interruption, during which heartbeats do not count.
struct Doubt {
    /// See [`Evidence::last_takeover`], at the start of the doubt.
    last_takeover: Option<(Millis, u64)>,
    /// When this node last noticed that the heartbeats were overdue.
    overdue_at: Instant,
    /// Since when they arrive again.
    back_since: Option<Instant>,
}

impl Doubt {
    const fn new(evidence: &Evidence) -> Self {
        Self { last_takeover: evidence.last_takeover, overdue_at: evidence.now, back_since: None }
    }

    fn is_over(&self, evidence: &Evidence) -> bool {
        // A node that begins to serve again records the interruption, which must not count twice.
        if evidence.last_takeover != self.last_takeover {
            return true;
        }
        match evidence.report {
            // The leader may have served all the time, while only this node was cut off.
            Some((arrived, serves)) if arrived > self.overdue_at => serves,
            _ => self.back_since.is_some_and(|since| evidence.heartbeat >= Some(since + STEADY)),
        }
    }
}

impl Signs {
    /// This node has stopped serving, so an interruption may have begun.
    pub const fn stop_serving(&mut self, evidence: &Evidence) {
        self.last = None;
        self.doubt = Some(Doubt::new(evidence));
    }

    /// The last heartbeat that counts. An interruption is noticed only if this is called during it.
    pub fn last(&mut self, evidence: &Evidence) -> Option<Instant> {
        self.doubt.take_if(|doubt| doubt.is_over(evidence));
        if self.doubt.is_none() {
            self.last = evidence.heartbeat;
        }
        let is_overdue = evidence.heartbeat.map(|at| at + evidence.lease < evidence.now);
        match (is_overdue, &mut self.doubt) {
            (Some(true) | None, None) => self.doubt = Some(Doubt::new(evidence)),
            (Some(true), Some(doubt)) => {
                doubt.overdue_at = evidence.now;
                doubt.back_since = None;
            }
            (Some(false), Some(doubt)) => doubt.back_since = doubt.back_since.or(evidence.heartbeat),
            (Some(false), None) | (None, Some(_)) => {}
        }
        self.last
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A standby whose leader served until second 1, and was silent until second 9.
    struct Standby {
        start: Instant,
        signs: Signs,
        evidence: Evidence,
    }

    impl Standby {
        fn after_outage() -> Self {
            let start = Instant::now();
            let report = Some((start + Duration::from_millis(1_050), true));
            let lease = Duration::from_millis(600);
            let evidence = Evidence { now: start, lease, heartbeat: None, report, last_takeover: Some((Millis(1), 1)) };
            let mut standby = Self { start, signs: Signs::default(), evidence };
            (1..=8).for_each(|now| assert_eq!(standby.sign(now, 1), Some(1)));
            standby
        }

        fn at(&self, second: u64) -> Instant {
            self.start + Duration::from_secs(second)
        }

        /// The second of the last sign.
        fn sign(&mut self, now: u64, heartbeat: u64) -> Option<u64> {
            self.evidence.now = self.at(now);
            self.evidence.heartbeat = Some(self.at(heartbeat));
            self.signs.last(&self.evidence).map(|at| (at - self.start).as_secs())
        }
    }

    #[test]
    fn the_heartbeats_of_a_leader_without_a_lease_do_not_end_an_interruption() {
        let mut standby = Standby::after_outage();
        assert_eq!(standby.sign(9, 9), Some(1));
        assert_eq!(standby.sign(10, 9), Some(1));
        standby.evidence.report = Some((standby.at(11), false));
        (11..30).for_each(|now| assert_eq!(standby.sign(now, now), Some(1)));
    }

    #[test]
    fn heartbeats_count_again_after_a_report_or_an_entry_in_the_history() {
        let mut standby = Standby::after_outage();
        standby.evidence.report = Some((standby.at(9), true));
        assert_eq!(standby.sign(10, 9), Some(9));

        let mut standby = Standby::after_outage();
        standby.evidence.last_takeover = Some((Millis(2), 1));
        assert_eq!(standby.sign(10, 9), Some(9));
    }

    #[test]
    fn steady_heartbeats_count_without_reports() {
        let mut standby = Standby::after_outage();
        (9..14).for_each(|now| assert_eq!(standby.sign(now, now), Some(1)));
        assert_eq!(standby.sign(14, 14), Some(14));
    }

    #[test]
    fn a_successor_that_never_serves_does_not_end_the_interruption() {
        let mut standby = Standby::after_outage();
        standby.signs.stop_serving(&standby.evidence);
        assert_eq!(standby.sign(9, 9), None);
    }
}
