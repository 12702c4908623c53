//! Hides the type of the state machine behind one object type, so that the rest of this crate does not need it.

use super::ballot::Ballot;
use super::peer::{Append, Appended, BallotReply, PeerError, Refusal, SnapshotReader, Transfer, TransferReply};
use futures::{FutureExt, StreamExt};
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::base::BoxStream;
use openraft::errors::{ClientWriteError, Fatal, RaftError};
use openraft::membership::RaftMembershipEdit;
use openraft::raft::{ClientWriteResult, VoteRequest};
use openraft::storage::RaftStateMachine;
use openraft::type_config::alias::WatchReceiverOf;
use openraft::{ChangeMembers, EntryPayload, Membership, Precondition, Raft, RaftMetrics, ReadPolicy, Snapshot};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use store::{Callback, Envelope, LeaderId, LogId, NodeInfo, SnapshotMeta, Stretch, TypeConfig, Vote};

/// The metrics of openraft for one node.
pub type Metrics = RaftMetrics<TypeConfig>;
pub(super) type Written = ClientWriteResult<TypeConfig>;
pub(super) type Members = ChangeMembers<u64, NodeInfo>;

/// The newest metrics of a node, and their changes.
#[derive(Clone)]
pub struct MetricsWatch(WatchReceiverOf<TypeConfig, Metrics>);

impl MetricsWatch {
    /// The newest metrics. Drop the guard soon, because it blocks Raft.
    pub fn borrow(&self) -> impl std::ops::Deref<Target = Metrics> + '_ {
        self.0.borrow_watched()
    }

    /// The same, and [`Self::changed`] then waits for newer ones than these.
    pub(super) fn borrow_and_update(&mut self) -> impl std::ops::Deref<Target = Metrics> + '_ {
        self.0.borrow_and_update()
    }

    /// Waits for newer metrics.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn changed(&mut self) -> Result<(), String> {
        self.0.changed().await.map_err(|e| e.to_string())
    }

    /// Waits until `test` returns true.
    ///
    /// # Errors
    /// When the node stops before that.
    pub async fn wait_for(&mut self, test: impl Fn(&Metrics) -> bool + Send) -> Result<Metrics, String> {
        loop {
            {
                let metrics = self.0.borrow_and_update();
                if test(&metrics) {
                    return Ok(metrics.clone());
                }
            }
            self.changed().await?;
        }
    }
}

/// Converts the snapshots of a state machine to bytes and back.
#[async_trait::async_trait]
pub trait SnapshotBytes<S>: Send + Sync + 'static {
    /// # Errors
    /// When the snapshot cannot be read.
    async fn read(&self, snapshot: S) -> io::Result<SnapshotReader>;
    /// Receives a snapshot from `bytes`. If reading them fails, they are incomplete or damaged and must not be used.
    ///
    /// # Errors
    /// When the bytes are not valid, or cannot be stored.
    async fn receive(&self, meta: &SnapshotMeta, bytes: SnapshotReader) -> io::Result<S>;
}

/// The Raft node, as the rest of this crate uses it.
#[async_trait::async_trait]
pub(super) trait Core: Send + Sync + 'static {
    fn metrics(&self) -> MetricsWatch;
    fn last_log(&self) -> Option<LogId>;
    /// Passes a batch to Raft, which appends it only while `leader` leads. Never waits.
    fn write(&self, batch: Envelope, leader: LeaderId, done: Callback<Written>) -> Result<(), String>;
    /// Asks a quorum whether this node leads, and waits until all committed entries are applied (ReadIndex).
    async fn confirm(&self) -> Result<(), String>;
    /// One append. Without entries it is a heartbeat, and does not wait for the disk.
    async fn append(&self, request: Append) -> Result<Appended, PeerError>;
    fn append_stream(&self, requests: BoxStream<'static, Append>) -> BoxStream<'static, Result<Appended, PeerError>>;
    async fn vote(&self, ballot: Ballot) -> Result<BallotReply, PeerError>;
    async fn pre_vote(&self, ballot: Ballot) -> Result<BallotReply, PeerError>;
    async fn transfer(&self, transfer: Transfer) -> Result<TransferReply, PeerError>;
    async fn snapshot(&self, vote: Vote, meta: SnapshotMeta, data: SnapshotReader) -> Result<Vote, PeerError>;
    async fn initialize(&self, members: BTreeMap<u64, NodeInfo>) -> Result<(), String>;
    async fn change(&self, members: Members, retain: bool) -> Result<LogId, String>;
    /// Makes `me` the only one of two voters, in a single step.
    async fn shrink_to(&self, me: u64) -> Result<(), String>;
    /// Starts an election. With `pre_vote`, only asks whether this node could win.
    async fn elect(&self, pre_vote: bool) -> Result<(), String>;
    async fn transfer_to(&self, node_id: u64) -> Result<(), String>;
    async fn take_snapshot(&self) -> Result<(), String>;
    /// Removes the entries up to `index` soon, as far as a snapshot has them.
    async fn purge_log(&self, index: u64) -> Result<(), String>;
    /// The newest snapshot.
    async fn current_snapshot(&self) -> Result<Option<(SnapshotMeta, SnapshotReader)>, PeerError>;
    /// Whether the node starts an election when it has no contact with a leader.
    fn enable_elections(&self, on: bool);
    async fn shutdown(&self) -> Result<(), String>;
}

/// A Raft node and its state machine.
pub(super) struct Engine<M: RaftStateMachine<TypeConfig>> {
    pub raft: Raft<TypeConfig, M>,
    pub snapshots: Arc<dyn SnapshotBytes<M::SnapshotData>>,
    pub stretch: Arc<Stretch>,
}

impl<M: RaftStateMachine<TypeConfig>> Engine<M> {
    /// Commits the joint membership of the present voters and those after `change`, if they differ.
    ///
    /// openraft skips this step for a single voter. One of two nodes could then continue alone without the other one
    /// knowing, which would still believe that it has all changes and can be promoted without a loss.
    async fn begin_joint(&self, change: &Members, retain: bool) -> Result<(), String> {
        let present = self.raft.server_metrics().borrow_watched().membership_config.clone();
        let goal =
            RaftMembershipEdit::apply(change.clone(), present.membership(), retain).map_err(|e| e.to_string())?;
        let ([before], [after]) = (present.get_joint_config().as_slice(), goal.get_joint_config().as_slice()) else {
            return Ok(());
        };
        if before == after {
            return Ok(());
        }
        let nodes: BTreeMap<_, _> = present.nodes().chain(goal.nodes()).map(|(id, info)| (*id, info.clone())).collect();
        let joint = Membership::new(vec![before.clone(), after.clone()], nodes).map_err(|e| e.to_string())?;
        let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: *present.log_id() };
        self.raft.append_membership(joint, EntryPayload::Blank, [unchanged]).await.map(drop).map_err(|e| e.to_string())
    }
}

fn stopped(error: &Fatal<TypeConfig>) -> PeerError {
    Refusal::Stopped(error.to_string()).into()
}

fn fatal(error: RaftError<TypeConfig>) -> PeerError {
    Refusal::Stopped(error.to_string()).into()
}

#[async_trait::async_trait]
impl<M: RaftStateMachine<TypeConfig>> Core for Engine<M> {
    fn metrics(&self) -> MetricsWatch {
        MetricsWatch(self.raft.metrics())
    }

    fn last_log(&self) -> Option<LogId> {
        self.raft.data_metrics().borrow_watched().last_log
    }

    fn write(&self, batch: Envelope, leader: LeaderId, done: Callback<Written>) -> Result<(), String> {
        let write = self.raft.write(batch).responder(done).with_leader(leader);
        // The channel has space for 65,536 messages, and the proposer uses only a few. So this never waits.
        match write.into_future().now_or_never() {
            Some(sent) => sent.map_err(|e| e.to_string()),
            None => Err("the Raft node accepts no more messages".to_owned()),
        }
    }

    async fn confirm(&self) -> Result<(), String> {
        self.raft.ensure_linearizable(ReadPolicy::ReadIndex).await.map(drop).map_err(|e| e.to_string())
    }

    async fn append(&self, request: Append) -> Result<Appended, PeerError> {
        Ok(self.raft.append_entries(request).await.map_err(fatal)?.map_err(Into::into))
    }

    fn append_stream(&self, requests: BoxStream<'static, Append>) -> BoxStream<'static, Result<Appended, PeerError>> {
        Box::pin(
            self.raft.stream_append(requests).map(|result| Ok(result.map_err(|e| stopped(&e))?.map_err(Into::into))),
        )
    }

    async fn vote(&self, ballot: Ballot) -> Result<BallotReply, PeerError> {
        // An outdated vote here is harmless, because openraft compares it with the present one.
        let own = self.raft.server_metrics().borrow_watched().vote;
        self.raft.vote(ballot.for_voter(own)).await.map_err(fatal)
    }

    async fn pre_vote(&self, ballot: Ballot) -> Result<BallotReply, PeerError> {
        self.raft.pre_vote(VoteRequest::new(ballot.vote, ballot.last_log_id)).await.map_err(fatal)
    }

    async fn transfer(&self, transfer: Transfer) -> Result<TransferReply, PeerError> {
        self.stretch.scope(self.raft.handle_transfer_leader(transfer)).await.map_err(|e| stopped(&e))
    }

    async fn snapshot(&self, vote: Vote, meta: SnapshotMeta, data: SnapshotReader) -> Result<Vote, PeerError> {
        let snapshot =
            self.snapshots.receive(&meta, data).await.map_err(|e| PeerError::Broken(format!("snapshot: {e}")))?;
        let reply =
            self.raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await.map_err(|e| stopped(&e))?;
        Ok(reply.vote)
    }

    async fn initialize(&self, members: BTreeMap<u64, NodeInfo>) -> Result<(), String> {
        self.raft.initialize(members).await.map_err(|e| e.to_string())
    }

    async fn change(&self, members: Members, retain: bool) -> Result<LogId, String> {
        self.begin_joint(&members, retain).await?;
        let written: Result<_, RaftError<TypeConfig, ClientWriteError<TypeConfig>>> =
            self.raft.change_membership(members, retain).await;
        written.map(|w| w.log_id).map_err(|e| e.to_string())
    }

    async fn shrink_to(&self, me: u64) -> Result<(), String> {
        let present = self.raft.server_metrics().borrow_watched().membership_config.clone();
        let nodes: BTreeMap<_, _> = present.nodes().map(|(id, info)| (*id, info.clone())).collect();
        let alone = Membership::new(vec![[me].into()], nodes).map_err(|e| e.to_string())?;
        let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: *present.log_id() };
        self.raft.append_membership(alone, EntryPayload::Blank, [unchanged]).await.map(drop).map_err(|e| e.to_string())
    }

    async fn elect(&self, pre_vote: bool) -> Result<(), String> {
        self.raft.trigger().elect(pre_vote).await.map_err(|e| e.to_string())
    }

    async fn transfer_to(&self, node_id: u64) -> Result<(), String> {
        self.raft.trigger().transfer_leader(node_id).await.map_err(|e| e.to_string())
    }

    async fn take_snapshot(&self) -> Result<(), String> {
        self.raft.trigger().snapshot().await.map_err(|e| e.to_string())
    }

    async fn purge_log(&self, index: u64) -> Result<(), String> {
        self.raft.trigger().purge_log(index).await.map_err(|e| e.to_string())
    }

    async fn current_snapshot(&self) -> Result<Option<(SnapshotMeta, SnapshotReader)>, PeerError> {
        let Some(Snapshot { meta, snapshot }) = self.raft.get_snapshot().await.map_err(fatal)? else { return Ok(None) };
        let data = self.snapshots.read(snapshot).await.map_err(|e| PeerError::Broken(format!("snapshot: {e}")))?;
        Ok(Some((meta, data)))
    }

    fn enable_elections(&self, on: bool) {
        self.raft.runtime_config().elect(on);
    }

    async fn shutdown(&self) -> Result<(), String> {
        self.raft.shutdown().await.map_err(|e| e.to_string())
    }
}
