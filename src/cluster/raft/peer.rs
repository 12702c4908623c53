//! The calls between nodes, independent of the transport: gRPC in production, a simulated network in tests.

use super::ballot::Ballot;
use super::branch::Branch;
use super::config::Timings;
use super::fact::SealedFact;
use super::failure::Failure;
use super::probing::Probing;
use super::removal::Removal;
use license::Millis;
use machine::{Program, Resources};
use openraft::base::BoxStream;
use openraft::raft::VoteResponse;
use openraft::raft::{AppendEntriesRequest, StreamAppendResult, TransferLeaderRequest, TransferLeaderResponse};
use std::pin::Pin;
use std::sync::Arc;
use store::codec::Epoch;
use store::{LogId, NodeInfo, SnapshotMeta, TypeConfig, Vote};
use tokio::io::AsyncRead;

pub type Append = AppendEntriesRequest<TypeConfig>;
pub type Appended = StreamAppendResult<TypeConfig>;
pub type BallotReply = VoteResponse<TypeConfig>;
pub type Transfer = TransferLeaderRequest<TypeConfig>;
pub type TransferReply = TransferLeaderResponse<TypeConfig>;
/// The bytes of a snapshot in transfer.
pub type SnapshotReader = Pin<Box<dyn AsyncRead + Send>>;

/// The data that every call contains; see `proto/raft.proto`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Header {
    pub from: u64,
    pub to: u64,
    pub cluster: Arc<str>,
    pub epoch: Epoch,
    pub timings: Timings,
}

/// Why a call has no result.
#[derive(Clone, Debug, thiserror::Error)]
pub enum PeerError {
    /// No connection.
    #[error("cannot be reached: {0}")]
    Unreachable(String),
    /// The other node refuses. A retry does not help until something changes.
    #[error("refused: {0}")]
    Refused(#[from] Refusal),
    /// The connection broke, or the answer was not valid.
    #[error("broken off: {0}")]
    Broken(String),
    #[error("no answer in time")]
    Timeout,
}

/// Why a node refuses the calls of another one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("the caller is of cluster {theirs}, this node of cluster {ours}")]
    Cluster { theirs: String, ours: String },
    #[error("the call is for node {to}, this is node {me}; check the cluster addresses")]
    NotMe { to: u64, me: u64 },
    #[error("the certificate is of node {certified}, the call says node {named}")]
    Impostor { certified: u64, named: u64 },
    #[error("node {node} is not a member of this cluster any more; provision it again")]
    NotMember { node: u64 },
    #[error("{}", _0.fact)]
    Removed(Box<SealedFact<Removal>>),
    #[error("this node is in epoch {} of the cluster, and the caller in another one", _0.fact.epoch.counter)]
    Epoch(Box<SealedFact<Branch>>),
    #[error("the caller has Raft timing {theirs}, this node {ours}; all nodes need the same")]
    Timing { theirs: Timings, ours: Timings },
    #[error("node {node} speaks for node {claimed}")]
    NotYours { node: u64, claimed: u64 },
    /// A node takes part in no election for one lease after its start.
    #[error("this node has just started and takes part in no election for a moment")]
    JustStarted,
    #[error("the snapshot is being made")]
    NoSnapshot,
    #[error("malformed call: {0}")]
    Malformed(String),
    #[error("this node has stopped: {0}")]
    Stopped(String),
    /// The reason for a refusal, as the other node has sent it.
    #[error("{0}")]
    Remote(String),
    /// The other node has also sent a [`SealedFact`], which this node cannot read.
    #[error("{message}; this node cannot read the details: {why}")]
    Unreadable { message: String, why: String },
}

/// Whether a node will soon be offline. The others continue without it, and it waits until they can.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Leaving {
    #[default]
    Stays,
    /// Offline until `licraft ha start`.
    Stops,
    /// The process ends.
    Ends,
}

/// The status of a node, as it reports it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeReport {
    pub node_id: u64,
    pub version: String,
    /// The newest version of the data that it supports.
    pub data_version: u64,
    pub program: Program,
    /// Its wall clock.
    pub wall: Millis,
    /// Whether its wall clock has made no jump.
    pub steady: bool,
    /// The free bytes on its disk, if there are only few.
    pub disk_low: Option<u64>,
    /// The resources of its machine. `None` if it does not report them.
    pub resources: Option<Resources>,
    pub term: u64,
    pub leader: Option<u64>,
    pub last_log: Option<LogId>,
    pub last_applied: Option<LogId>,
    pub voter: bool,
    pub serving: bool,
    pub leaving: Leaving,
    /// It acknowledges nothing, because its disk completes no sync.
    pub stuck: bool,
    /// Its problem, or `None`.
    pub trouble: Option<String>,
    /// The digests of its state, by log index.
    pub digests: Vec<(u64, [u8; 32])>,
    /// The keys with which the members have joined, from its records.
    pub keys: Vec<(u64, [u8; 32])>,
    /// `None` from a version without probes.
    pub probing: Option<Probing>,
    /// See [`super::Timing::promised`].
    pub stretch: u32,
}

#[async_trait::async_trait]
pub trait Peer: Send + Sync + 'static {
    async fn append(&self, request: Append) -> Result<Appended, PeerError>;
    /// The acknowledgements, in the order of the requests. The stream ends with the requests, or after a refusal.
    async fn append_stream(
        &self,
        requests: BoxStream<'static, Append>,
    ) -> Result<BoxStream<'static, Result<Appended, PeerError>>, PeerError>;
    async fn vote(&self, ballot: Ballot) -> Result<BallotReply, PeerError>;
    async fn pre_vote(&self, ballot: Ballot) -> Result<BallotReply, PeerError>;
    /// `Ok` does not prove that the leader changes.
    async fn transfer(&self, transfer: Transfer) -> Result<TransferReply, PeerError>;
    /// Returns the vote of the receiver after the call.
    async fn snapshot(&self, vote: Vote, meta: SnapshotMeta, data: SnapshotReader) -> Result<Vote, PeerError>;
    async fn report(&self) -> Result<NodeReport, PeerError>;
    /// Its newest snapshot, if it is newer than `known`.
    async fn newest_snapshot(&self, known: Option<LogId>) -> Result<(SnapshotMeta, SnapshotReader), PeerError>;
}

/// The purpose of a connection. Snapshots have their own connection, so that heartbeats never wait for them.
/// That connection has longer timeouts, so it also carries the reports of a node that is too far away.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Lane {
    Main,
    Snapshot,
}

/// Creates peers. Calls never block. If a peer does not exist, its calls return errors.
pub trait Connect: Send + Sync + 'static {
    fn peer(&self, id: u64, node: &NodeInfo, lane: Lane) -> Arc<dyn Peer>;
    /// Connects to `to` instead, for as long as the membership has `node`. `None` ends this.
    fn redirect(&self, _id: u64, _node: &NodeInfo, _to: Option<&str>) {}
    /// Why the last attempt to connect has failed.
    fn dial_failure(&self, _id: u64) -> Option<Failure> {
        None
    }

    /// The address that replaces the one of `node`.
    fn redirected(&self, _id: u64, _node: &NodeInfo) -> Option<String> {
        None
    }
}
