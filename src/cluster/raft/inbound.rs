//! Checks the requests of other nodes and passes them to openraft.

use super::ballot::Ballot;
use super::branch::Branch;
use super::core::{Core, MetricsWatch};
use super::election::outwait_lease;
use super::fact::SealedFact;
use super::parts::StoreView;
use super::peer::{Append, Appended, BallotReply, Header, NodeReport, PeerError, Refusal, SnapshotReader};
use super::peer::{Transfer, TransferReply};
use super::removal::Removal;
use super::timing::Timing;
use license::BatchAuth;
use openraft::base::BoxStream;
use parking_lot::Mutex;
use std::sync::Arc;
use store::{LogId, SnapshotMeta, Vote};
use tokio::sync::mpsc;
use tokio::time::Instant;

/// The receiving side of a node.
pub struct Inbound {
    core: Arc<dyn Core>,
    state: Arc<dyn StoreView>,
    metrics: MetricsWatch,
    /// The identity of this node. `from` is its own id.
    identity: Header,
    /// This node takes part in no election until then. It may have promised a lease before its restart. openraft infers
    /// that promise from the stored vote, but a disk that was restored from a copy has an older vote.
    hold_until: Instant,
    timing: Arc<Timing>,
    /// Signals that this node has refused a ballot because the other log was shorter.
    shorter_log: mpsc::Sender<()>,
    /// Adds a MAC to reports for other nodes. `None` on a witness.
    auth: Option<Arc<dyn BatchAuth>>,
    branch: Arc<dyn Fn() -> Branch + Send + Sync>,
    report: Arc<dyn Fn() -> NodeReport + Send + Sync>,
    /// The last leadership that was transferred to this node.
    handed: Mutex<Option<Vote>>,
    /// When each node last sent something as the leader.
    heard: Mutex<std::collections::BTreeMap<u64, Instant>>,
    /// See [`Self::refuse_leader`].
    refused: Mutex<Option<(Vote, Instant)>>,
    /// See [`Self::last_report`].
    reported: Mutex<Option<Instant>>,
}

pub(super) struct InboundParts {
    pub core: Arc<dyn Core>,
    pub state: Arc<dyn StoreView>,
    pub identity: Header,
    pub hold_until: Instant,
    pub timing: Arc<Timing>,
    pub shorter_log: mpsc::Sender<()>,
    pub auth: Option<Arc<dyn BatchAuth>>,
    pub branch: Arc<dyn Fn() -> Branch + Send + Sync>,
    pub report: Arc<dyn Fn() -> NodeReport + Send + Sync>,
}

impl Inbound {
    pub(super) fn new(parts: InboundParts) -> Self {
        let InboundParts { core, state, identity, hold_until, timing, shorter_log, auth, branch, report } = parts;
        let metrics = core.metrics();
        Self {
            core,
            state,
            metrics,
            identity,
            hold_until,
            timing,
            shorter_log,
            auth,
            branch,
            report,
            handed: Mutex::default(),
            heard: Mutex::default(),
            refused: Mutex::default(),
            reported: Mutex::default(),
        }
    }

    /// Whether the sender of `header` may call this node.
    ///
    /// # Errors
    /// With the reason for the refusal.
    pub fn check(&self, header: &Header) -> Result<(), Refusal> {
        let me = &self.identity;
        if header.cluster != me.cluster {
            let (theirs, ours) = (header.cluster.to_string(), me.cluster.to_string());
            return Err(Refusal::Cluster { theirs, ours });
        }
        if header.to != me.from {
            return Err(Refusal::NotMe { to: header.to, me: me.from });
        }
        // Check this before the epoch, because the epoch of a removed node does not matter.
        self.check_member(header.from)?;
        if header.epoch != me.epoch {
            let seal = |body: &[u8]| self.auth.iter().filter_map(|auth| auth.seal(None, body)).collect();
            return Err(Refusal::Epoch(Box::new(SealedFact::new((self.branch)(), &me.cluster, seal))));
        }
        if header.timings != me.timings {
            return Err(Refusal::Timing { theirs: header.timings, ours: me.timings });
        }
        Ok(())
    }

    /// Accepts all nodes with a certificate of the cluster, except those that the records name as removed. The
    /// membership does not help: while a node learns the log, it has old members. A removed node is accepted until it
    /// has lost its vote, because it is still needed.
    fn check_member(&self, node: u64) -> Result<(), Refusal> {
        let state = self.state.state();
        let Some(end) = state.member(node).and_then(|member| member.retired.as_ref()) else { return Ok(()) };
        if self.metrics.borrow().membership_config.voter_ids().any(|id| id == node) {
            return Ok(());
        }
        Err(match &self.auth {
            Some(auth) => {
                let removal = Removal { node, at: end.at, by: end.by.clone() };
                // The removed node has only old keys.
                let seal = |body: &[u8]| auth.seal_for_all(body);
                Refusal::Removed(Box::new(SealedFact::new(removal, &self.identity.cluster, seal)))
            }
            None => Refusal::NotMember { node },
        })
    }

    /// # Errors
    /// A refusal, or an error because this node has stopped.
    pub async fn append(&self, from: u64, request: Append) -> Result<Appended, PeerError> {
        self.check_leader(from, &request.vote)?;
        self.hear(from, &request.vote)?;
        self.core.append(request).await
    }

    fn hear(&self, leader: u64, vote: &Vote) -> Result<(), Refusal> {
        if self.refused.lock().is_some_and(|(refused, until)| refused == *vote && Instant::now() < until) {
            return Err(Refusal::Remote("this node sees no service from the leader, and wants another one".into()));
        }
        self.heard.lock().insert(leader, Instant::now());
        Ok(())
    }

    /// Acknowledges nothing to the present leader for this long. If a majority does so, its lease ends.
    pub fn refuse_leader(&self, duration: std::time::Duration) {
        let vote = self.metrics.borrow().vote;
        *self.refused.lock() = Some((vote, Instant::now() + duration));
    }

    pub(super) fn refuses_leader(&self) -> bool {
        self.refused.lock().is_some_and(|(_, until)| Instant::now() < until)
    }

    /// Accepts appends until one is refused.
    pub fn append_stream(
        self: &Arc<Self>,
        from: u64,
        requests: BoxStream<'static, Result<Append, PeerError>>,
    ) -> BoxStream<'static, Result<Appended, PeerError>> {
        let inbound = self.clone();
        let checked = tokio_stream::StreamExt::map_while(requests, move |request| {
            let checked = request.and_then(|r| {
                inbound.check_member(from)?;
                inbound.check_leader(from, &r.vote)?;
                inbound.hear(from, &r.vote)?;
                Ok(r)
            });
            // The stream ends, so the caller sends a new request and receives the reason.
            checked.inspect_err(|error| tracing::warn!(from, %error, "ended an append stream")).ok()
        });
        self.core.append_stream(Box::pin(checked))
    }

    /// Only the leader itself may replicate. Otherwise a node could append entries in the name of another one.
    fn check_leader(&self, from: u64, vote: &Vote) -> Result<(), Refusal> {
        let claimed = vote.leader_id.node_id;
        if claimed == from { Ok(()) } else { Err(Refusal::NotYours { node: from, claimed }) }
    }

    /// # Errors
    /// A refusal, or an error because this node has stopped.
    pub async fn vote(&self, from: u64, ballot: Ballot) -> Result<BallotReply, PeerError> {
        self.check_leader(from, &ballot.vote)?;
        self.check_hold(&ballot)?;
        let last = ballot.last_log_id;
        let reply = self.core.vote(ballot).await?;
        self.note_shorter(last, &reply);
        Ok(reply)
    }

    /// # Errors
    /// A refusal, or an error because this node has stopped.
    pub async fn pre_vote(&self, from: u64, ballot: Ballot) -> Result<BallotReply, PeerError> {
        self.check_leader(from, &ballot.vote)?;
        self.check_hold(&ballot)?;
        let last = ballot.last_log_id;
        outwait_lease(&self.metrics, &self.timing).await;
        let reply = self.core.pre_vote(ballot).await?;
        self.note_shorter(last, &reply);
        Ok(reply)
    }

    /// A ballot that the leader has requested breaks no promise.
    fn check_hold(&self, ballot: &Ballot) -> Result<(), Refusal> {
        if ballot.leadership_transfer || Instant::now() >= self.hold_until { Ok(()) } else { Err(Refusal::JustStarted) }
    }

    fn note_shorter(&self, last: Option<LogId>, reply: &BallotReply) {
        if !reply.vote_granted && last < reply.last_log_id {
            // If the channel is full, the signal is already there.
            let _ = self.shorter_log.try_send(());
        }
    }

    /// # Errors
    /// A refusal, or an error because this node has stopped.
    pub async fn transfer(&self, from: u64, transfer: Transfer) -> Result<TransferReply, PeerError> {
        self.check_leader(from, transfer.from_leader())?;
        // A crash notice has no log id. It is not a hand-over.
        if transfer.last_log_id().is_some() {
            *self.handed.lock() = Some(*transfer.from_leader());
        }
        self.core.transfer(transfer).await
    }

    /// When this node last heard from `leader`.
    pub fn heard(&self, leader: u64) -> Option<Instant> {
        self.heard.lock().get(&leader).copied()
    }

    /// Until when a leader may count on this node, if a lease has this length.
    pub(super) fn bound_until(&self, lease: std::time::Duration) -> Instant {
        self.heard.lock().values().map(|at| *at + lease).fold(self.hold_until, Instant::max)
    }

    /// The node that has transferred its leadership to this node, if this node leads in `term`.
    #[must_use]
    pub fn handed_by(&self, term: u64) -> Option<u64> {
        let from = (*self.handed.lock())?.leader_id;
        (from.term + 1 == term).then_some(from.node_id)
    }

    /// # Errors
    /// A refusal, an error because the data is damaged, or because this node has stopped.
    pub async fn snapshot(
        &self,
        from: u64,
        vote: Vote,
        meta: SnapshotMeta,
        data: SnapshotReader,
    ) -> Result<Vote, PeerError> {
        self.check_leader(from, &vote)?;
        tracing::info!(from, "receiving a snapshot");
        self.core.snapshot(vote, meta, data).await
    }

    /// The newest snapshot, for a witness, which takes none itself. If none is newer than `known`, starts to take one.
    ///
    /// # Errors
    /// When there is none yet, or this node has stopped.
    pub async fn newest_snapshot(&self, known: Option<LogId>) -> Result<(SnapshotMeta, SnapshotReader), PeerError> {
        let newest = self.core.current_snapshot().await?;
        if let Some(newest) = newest.filter(|(meta, _)| meta.last_log_id > known) {
            return Ok(newest);
        }
        self.core.take_snapshot().await.map_err(Refusal::Stopped)?;
        Err(Refusal::NoSnapshot.into())
    }

    /// The status report of this node.
    #[must_use]
    pub fn report(&self) -> NodeReport {
        *self.reported.lock() = Some(Instant::now());
        self.own_report()
    }

    /// The same for this node's own use.
    pub(super) fn own_report(&self) -> NodeReport {
        (self.report)()
    }

    /// When another node last asked for a report.
    pub fn last_report(&self) -> Option<std::time::Instant> {
        self.reported.lock().map(Instant::into_std)
    }
}
