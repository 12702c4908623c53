//! Stretches the timing of Raft while the cluster runs.
//!
//! A longer lease is safe only if the voters that have acknowledged it wait as long. So each report of a node is a
//! promise: it keeps at least this factor for two of its leases, also through a restart. A leader counts on a factor
//! only for acknowledgements within such a promise. The nodes can therefore change in any order, or not at all.

use super::config::Timings;
use super::peers::REPORT_TIMEOUT;
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};
use store::Stretch;

/// The largest factor. It limits what the reports of another node can make this one store.
const MAX_FACTOR: u32 = 20;
/// A promise must outlast the lease of the acknowledgements until the next report.
const PROMISED_LEASES: u32 = 2;

/// The present timing of a replica.
pub struct Timing {
    base: Timings,
    pub(super) stretch: Arc<Stretch>,
    /// Never more than the factor in force.
    promised: AtomicU32,
    /// The promises of the other nodes, by node and factor.
    promises: RwLock<BTreeMap<(u64, u32), Range<Instant>>>,
}

impl Timing {
    pub(super) fn new(base: Timings, factor: u32) -> Arc<Self> {
        let factor = factor.clamp(1, MAX_FACTOR);
        let stretch = Stretch::new(factor, Duration::from_millis(base.election_min_ms));
        Arc::new(Self { base, stretch, promised: factor.into(), promises: RwLock::default() })
    }

    /// How long this node helps no other one to win, after it has heard from a leader.
    pub fn lease(&self) -> Duration {
        self.base.lease() * self.stretch.factor()
    }

    /// `limit` plus what the lease has gained, for other timeouts that could move the service.
    pub fn extended(&self, limit: Duration) -> Duration {
        limit + (self.lease() - self.base.lease())
    }

    /// The longest round trip with which a node votes in time. A vote must arrive within half a lease, and needs a disk
    /// sync too. The timeouts of reports and connections do not grow with the lease.
    pub fn longest_round_trip(&self) -> Duration {
        (self.lease() * 2 / 5).min(REPORT_TIMEOUT)
    }

    /// The factor in the reports of this node.
    pub fn promised(&self) -> u32 {
        self.promised.load(Ordering::SeqCst)
    }

    /// Changes the factor. `save` must store it durably, for [`super::ReplicaOptions::stretch`]. A lower factor takes
    /// effect when the last promise has ended. Only one change may run at a time.
    ///
    /// # Errors
    /// That of `save`. The change can be repeated.
    pub async fn change<E>(&self, factor: u32, save: impl Future<Output = Result<(), E>>) -> Result<(), E> {
        let factor = factor.clamp(1, MAX_FACTOR);
        if factor < self.stretch.factor() {
            self.promised.store(factor, Ordering::SeqCst);
            tokio::time::sleep(self.lease() * PROMISED_LEASES).await;
            self.stretch.set(factor);
            return save.await;
        }
        save.await?;
        self.stretch.set(factor);
        self.promised.store(factor, Ordering::SeqCst);
        Ok(())
    }

    /// Records the factor in a report of `node`, which it has made at some time within `made`.
    pub(super) fn note_promise(&self, node: u64, factor: u32, made: Range<Instant>) {
        let factor = factor.clamp(1, MAX_FACTOR);
        let end = made.start + self.base.lease() * factor * PROMISED_LEASES;
        let mut promises = self.promises.write();
        promises.retain(|_, promise| promise.end > made.end);
        promises.entry((node, factor)).or_insert(made.end..end).end = end;
    }

    /// The end of the lease after a quorum has acknowledged what was sent at `acked`. `voters` are all other voters,
    /// with the time of what each has acknowledged last.
    pub(super) fn lease_end(&self, acked: Instant, voters: impl Iterator<Item = (u64, Instant)>) -> Instant {
        let (lease, own) = (self.base.lease(), self.promised());
        if own == 1 {
            return acked + lease;
        }
        let promises = self.promises.read();
        let waits_until = |(node, at): (u64, Instant)| {
            let kept = promises.range((node, 1)..=(node, MAX_FACTOR)).filter(|(_, promise)| promise.start <= at);
            kept.map(|((_, factor), promise)| promise.end.min(at + lease * *factor)).fold(at + lease, Instant::max)
        };
        let quorum = voters.filter(|(_, at)| *at >= acked);
        quorum.map(waits_until).min().map_or(acked + lease, |end| end.min(acked + lease * own))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn a_lease_is_long_only_within_the_promises_of_its_quorum() {
        let (timing, start) = (Timing::new(Timings::default(), 4), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        let end = |acked, [two, three]: [u64; 2]| {
            (timing.lease_end(at(acked), [(2, at(two)), (3, at(three))].into_iter()) - start).as_millis()
        };
        assert_eq!(end(100, [100, 0]), 700, "no promise");
        timing.note_promise(2, 10, at(200)..at(300));
        assert_eq!(end(100, [100, 0]), 700, "it may have voted before its promise");
        assert_eq!(end(400, [400, 0]), 2_800, "the own factor is the limit");
        assert_eq!(end(500, [400, 500]), 1_100, "the newest quorum has a node without a promise");
        assert_eq!(end(11_000, [11_000, 0]), 12_200, "the promise ends");
        timing.note_promise(2, 10, at(13_000)..at(13_100));
        assert_eq!(end(12_000, [12_000, 0]), 12_600, "there was a gap between the promises");
    }

    #[tokio::test]
    async fn a_node_promises_only_what_it_has_saved_and_keeps_what_it_has_promised() {
        let timing = Timing::new(Timings::default(), 1);
        timing.change(4, async { Err("disk full") }).await.unwrap_err();
        assert_eq!(timing.promised(), 1);
        timing.change(4, async { Ok::<_, ()>(()) }).await.unwrap();
        assert_eq!(timing.promised(), 4);
        assert_eq!(timing.change(1, async { Err("saved too early") }).now_or_never(), None);
        assert_eq!((timing.promised(), timing.lease().as_millis()), (1, 2_400));
    }
}
