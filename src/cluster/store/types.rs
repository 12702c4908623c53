//! Types that openraft, the store and the network share.

use bytes::Bytes;
use license::Outcome;
use openraft::type_config::alias;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The types that licraft uses with openraft.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct TypeConfig;

// Written by hand, because the macro of openraft does not support our own responder.
impl openraft::RaftTypeConfig for TypeConfig {
    type D = Envelope;
    type R = Outcomes;
    type NodeId = u64;
    type Node = NodeInfo;
    type Term = u64;
    type LeaderId = openraft::impls::leader_id_adv::LeaderId<u64, u64>;
    type Vote = openraft::impls::Vote<Self::LeaderId>;
    type Membership = openraft::Membership<u64, NodeInfo>;
    type MembershipEdit = openraft::ChangeMembers<u64, NodeInfo>;
    type Payload = openraft::EntryPayload<Envelope, Self::Membership>;
    type Entry = openraft::Entry<Self::LeaderId, Self::Payload>;
    type AsyncRuntime = super::RaftRuntime;
    type Responder<T>
        = Callback<T>
    where
        T: openraft::OptionalSend + 'static;
    type Batch<T>
        = openraft::impls::InlineBatch<T>
    where
        T: openraft::OptionalSend + 'static;
    type ErrorSource = openraft::impls::BoxedErrorSource;
}

/// Runs when a proposed entry was applied or rejected. It must be short, because the applying task calls it. If the
/// node stops, it is dropped without a call.
pub struct Callback<T>(Box<dyn FnOnce(T) + Send>);

impl<T> Callback<T> {
    pub fn new(run: impl FnOnce(T) + Send + 'static) -> Self {
        Self(Box::new(run))
    }
}

impl<T: openraft::OptionalSend + 'static> openraft::raft::responder::Responder<TypeConfig, T> for Callback<T> {
    fn on_complete(self, result: T) {
        (self.0)(result);
    }
}

/// The term, node and index of a log entry.
pub type LogId = alias::LogIdOf<TypeConfig>;
/// The term and node of a leader.
pub type LeaderId = alias::LeaderIdOf<TypeConfig>;
/// A log entry.
pub type Entry = alias::EntryOf<TypeConfig>;
/// A vote, granted or committed.
pub type Vote = alias::VoteOf<TypeConfig>;
/// A membership, with the log id of its entry.
pub type StoredMembership = alias::StoredMembershipOf<TypeConfig>;
/// The position and membership of a snapshot.
pub type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;

/// A sealed batch of commands in a log entry: seal, format number and body (see `store::codec`). `apply` decodes the
/// body only after it has checked the MAC.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope(pub Bytes);

impl fmt::Display for Envelope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "batch of {} bytes", self.0.len())
    }
}

/// The outcomes of one batch, in the order of its commands. Empty for blank and membership entries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcomes(pub Vec<Outcome>);

impl fmt::Display for Outcomes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} outcomes", self.0.len())
    }
}

/// A cluster member in the Raft membership.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeInfo {
    pub name: String,
    /// The address of pages, products and administration.
    pub public_address: String,
    /// host:port of the Raft listener.
    pub cluster_address: String,
    /// A voter that never serves, and never has the virtual address.
    pub witness: bool,
}
