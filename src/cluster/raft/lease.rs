//! Decides until when this node may serve. This depends on the acknowledgements of a quorum, not
//! only on the role of leader.

use super::alone::StandIn;
use super::core::MetricsWatch;
use super::probing::{Outcome, Probe, Probing};
use super::timing::Timing;
use openraft::vote::RaftLeaderId as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use store::LeaderId;
use tokio::sync::{Notify, watch};

/// If the disk of a sole voter completes no sync in this time, the voter does not work.
pub const DISK_STALL: Duration = Duration::from_secs(2);

/// What the lease needs to know about the store.
pub trait StoreCheck: Send + Sync + 'static {
    /// A permanent error. `None` while the store works.
    fn failed(&self) -> Option<String>;
    /// Why new work must wait, for example because the disk is nearly full.
    fn refuses(&self) -> Option<String>;
    /// How long the disk has not completed a sync that was needed.
    fn stalled_for(&self) -> Duration;

    /// How long syncs take at present.
    fn sync_time(&self) -> Duration {
        Duration::ZERO
    }
}

/// The leadership with which this node serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Leading {
    pub leader: LeaderId,
    pub until: Instant,
}

/// Reports until when this node may serve. It is cheap to clone and to call.
#[derive(Clone)]
pub struct LeaseGuard {
    metrics: MetricsWatch,
    store: Arc<dyn StoreCheck>,
    draining: Arc<AtomicBool>,
    barred: Arc<AtomicBool>,
    /// The last term whose leadership this node has offered to another one.
    offered_term: Arc<AtomicU64>,
    held: watch::Sender<bool>,
    /// Wakes the role when one of these three has changed.
    pub(super) switched: Arc<Notify>,
    pub(super) timing: Arc<Timing>,
    pub(super) stand_in: Arc<StandIn>,
    me: u64,
    witness: bool,
}

impl LeaseGuard {
    pub(super) fn new(
        metrics: MetricsWatch,
        store: Arc<dyn StoreCheck>,
        timing: Arc<Timing>,
        stand_in: Arc<StandIn>,
        me: u64,
        witness: bool,
    ) -> Self {
        Self {
            metrics,
            store,
            draining: Arc::default(),
            barred: Arc::default(),
            offered_term: Arc::default(),
            held: watch::Sender::default(),
            switched: Arc::default(),
            timing,
            stand_in,
            me,
            witness,
        }
    }

    /// The end of the leader lease. `None` if this node does not lead, has not applied the first entry of its term, or
    /// the lease is over. A sole voter needs no acknowledgement, only a disk that works.
    #[must_use]
    pub fn valid_until(&self) -> Option<Instant> {
        self.leading().map(|l| l.until)
    }

    /// The end of the lease for serving. As [`Self::valid_until`], but `None` on a witness, during a
    /// hand-over, before [`Self::release`], and after [`Self::bar`].
    #[must_use]
    pub fn serving_until(&self) -> Option<Instant> {
        self.serving().map(|l| l.until)
    }

    pub(super) fn serving(&self) -> Option<Leading> {
        let quiet = self.witness || self.draining() || self.barred() || self.is_held();
        if quiet {
            return None;
        }
        self.leading().filter(|leading| leading.leader.term != self.offered_term.load(Ordering::Acquire))
    }

    pub(super) fn leading(&self) -> Option<Leading> {
        let now = tokio::time::Instant::now().into_std();
        let metrics = self.metrics.borrow();
        let leader = metrics.vote.leader_id;
        let mine = metrics.vote.committed && leader.node_id == self.me && metrics.running_state.is_ok();
        // After a start, this node finds its old vote as a leader, but it does not lead.
        if !mine
            || !metrics.state.is_leader()
            || metrics.last_applied.map(|id| id.leader_id) != Some(leader.to_committed())
        {
            return None;
        }
        let configs = metrics.membership_config.membership().get_joint_config();
        // A remaining sole voter elects itself without waiting for any lease.
        if !configs.iter().any(|voters| voters.contains(&self.me)) {
            return None;
        }
        if configs.iter().all(|voters| voters.len() == 1 && voters.contains(&self.me)) {
            let alive = self.store.failed().is_none() && self.stalled().is_none();
            return alive.then_some(Leading { leader, until: now + self.timing.lease() });
        }
        let others = configs.iter().flatten().filter(|id| **id != self.me);
        let others = others.filter_map(|id| Some((*id, metrics.heartbeat.as_ref()?.get(id)?.as_ref()?.0)));
        let acked = metrics.last_quorum_acked?.0;
        if !self.stand_in.is_real(acked) {
            return None;
        }
        let until = self.timing.lease_end(acked, others);
        debug_assert!(metrics.last_applied.map(|id| id.index) <= metrics.last_log_index, "applied beyond the log");
        (until > now).then_some(Leading { leader, until })
    }

    /// How long the disk has not completed a sync, if this is too long.
    pub(super) fn stalled(&self) -> Option<Duration> {
        Some(self.store.stalled_for()).filter(|waited| *waited >= self.timing.extended(DISK_STALL))
    }

    /// Adds a probe of this node's own disk, if a vote would time out while it is synced.
    pub(super) fn with_slow_disk(&self, mut probing: Probing) -> Probing {
        let vote_timeout = self.timing.lease() / 2;
        if self.store.sync_time() > vote_timeout {
            let why = format!(
                "its disk needs over {} ms for a sync, which is too slow for an election",
                vote_timeout.as_millis()
            );
            probing.probes.push(Probe { node: self.me, target: Probe::OWN_DISK, outcome: Outcome::Fails(why) });
        }
        probing
    }

    /// Stops or resumes serving, without a change of the leadership.
    pub(super) fn drain(&self, on: bool) {
        self.draining.store(on, Ordering::Release);
        self.switched.notify_one();
    }

    /// Stops serving in `term`. openraft accepts no command after a transfer of the leadership, even if that has failed,
    /// and the offer may still arrive.
    pub(super) fn give_up_term(&self, term: u64) {
        self.offered_term.store(term, Ordering::Release);
    }

    /// Stops serving permanently for this replica, because another epoch of the cluster has priority.
    pub fn bar(&self) {
        self.barred.store(true, Ordering::Release);
        self.switched.notify_one();
    }

    /// Whether [`Self::bar`] was called. The node may still be the leader.
    #[must_use]
    pub fn barred(&self) -> bool {
        self.barred.load(Ordering::Acquire)
    }

    pub(super) fn hold(&self) {
        self.held.send_replace(true);
    }

    /// Lets a replica that was started as held take part in full.
    pub fn release(&self) {
        self.held.send_replace(false);
        self.switched.notify_one();
    }

    #[must_use]
    pub fn is_held(&self) -> bool {
        *self.held.borrow()
    }

    pub(super) async fn until_released(&self) {
        // The sender lives as long as `self`.
        let _ = self.held.subscribe().wait_for(|is_held| !is_held).await;
    }

    pub(super) fn draining(&self) -> bool {
        self.draining.load(Ordering::Acquire)
    }

    pub(super) fn store(&self) -> &Arc<dyn StoreCheck> {
        &self.store
    }
}
