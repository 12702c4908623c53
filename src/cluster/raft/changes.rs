//! Wakes the tasks that follow the cluster: its log, its state, its members and their reports.

use super::core::{Metrics, MetricsWatch};
use super::parts::StoreView;
use super::peers::{Peers, REPORT_FRESH};
use openraft::Instant as _;
use std::sync::Arc;
use std::time::Duration;
use store::{LogId, Vote};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

/// The shortest time between two turns of a task. Under load, something changes thousands of times a second.
#[derive(Clone, Copy, Debug)]
pub enum Pace {
    /// Someone waits for the result.
    Prompt,
    Normal,
    /// For tasks that read much, or that repeat a failed command in their next turn.
    Slow,
}

impl Pace {
    const fn pause(self) -> Duration {
        Duration::from_millis(match self {
            Self::Prompt => 20,
            Self::Normal => 100,
            Self::Slow => 1_000,
        })
    }
}

/// The changes that one task has not seen yet. Each round of reports is one, also without peers: clocks and disks
/// change without a sign.
pub struct Changes {
    receiver: watch::Receiver<()>,
    pace: Pace,
    next_turn: Instant,
}

impl Changes {
    pub(super) fn new(sender: &watch::Sender<()>, pace: Pace) -> Self {
        Self { receiver: sender.subscribe(), pace, next_turn: Instant::now() + pace.pause() }
    }

    /// Waits until something has changed since the last call.
    pub async fn next(&mut self) {
        if self.receiver.changed().await.is_err() {
            return std::future::pending().await;
        }
        sleep_until(self.next_turn).await;
        self.receiver.mark_unchanged();
        self.next_turn = Instant::now() + self.pace.pause();
    }

    /// The same, but not beyond `deadline`.
    pub async fn next_or(&mut self, deadline: Option<std::time::Instant>) {
        match deadline {
            Some(deadline) => timeout_at(deadline.into(), self.next()).await.unwrap_or_default(),
            None => self.next().await,
        }
    }
}

/// What a task may act on. A heartbeat alone does not change it.
#[derive(PartialEq)]
struct Summary {
    vote: Vote,
    last_log: Option<u64>,
    last_applied: Option<LogId>,
    /// For each peer of a leader.
    matched: Vec<Option<LogId>>,
    acknowledges: Vec<bool>,
    fresh_reports: usize,
    stalled_secs: u64,
    newest_digest: Option<u64>,
}

impl Summary {
    fn of(metrics: &Metrics, peers: &Peers, store: &dyn StoreView) -> Self {
        let heartbeats = metrics.heartbeat.iter().flat_map(|all| all.values());
        Self {
            vote: metrics.vote,
            last_log: metrics.last_log_index,
            last_applied: metrics.last_applied,
            matched: metrics.replication.iter().flat_map(|all| all.values().copied()).collect(),
            acknowledges: heartbeats.map(|at| at.is_some_and(|at| at.elapsed() < REPORT_FRESH)).collect(),
            fresh_reports: peers.fresh_reports(),
            stalled_secs: store.stalled_for().as_secs(),
            newest_digest: store.digests().last().map(|(index, _)| *index),
        }
    }
}

/// Announces each new [`Summary`]. Without a leader there are no new metrics, but the rounds of reports go on.
pub(super) async fn announce(
    mut metrics: MetricsWatch,
    peers: Arc<Peers>,
    store: Arc<dyn StoreView>,
    changes: watch::Sender<()>,
) {
    let mut announced = None;
    while metrics.changed().await.is_ok() {
        let summary = Some(Summary::of(&metrics.borrow(), &peers, &*store));
        if summary != announced {
            announced = summary;
            changes.send_replace(());
            sleep(Pace::Prompt.pause()).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[tokio::test]
    async fn a_burst_of_changes_is_one_turn_and_none_is_lost() {
        let sender = watch::channel(()).0;
        let mut changes = Changes::new(&sender, Pace::Prompt);
        (0..100).for_each(|_| sender.send_replace(()));
        changes.next().await;
        let earliest = changes.next_turn;
        assert!(changes.next().now_or_never().is_none(), "nothing has changed since");
        sender.send_replace(());
        changes.next().await;
        assert!(Instant::now() >= earliest);
        changes.next_or(Some(std::time::Instant::now())).await;
    }
}
