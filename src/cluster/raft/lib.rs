//! Replication with openraft. Only this crate and `store` use openraft.

mod agreement;
mod alone;
mod ballot;
mod branch;
mod call_stream;
mod changes;
mod clock;
mod config;
mod confirmation;
mod core;
mod crash_notice;
mod election;
mod fact;
mod failure;
mod grpc;
mod handover;
mod inbound;
mod lease;
mod losses;
mod membership;
mod network;
mod options;
mod pacing;
mod parts;
mod peer;
mod peers;
mod probing;
mod proposer;
mod removal;
mod replica;
mod report;
mod role;
mod server;
mod source;
mod status;
mod thread;
mod timing;
mod transport;
mod wire;
/// Generated from `proto/raft.proto`.
#[allow(clippy::all, clippy::pedantic, missing_docs)]
pub mod proto {
    tonic::include_proto!("licraft.raft");
}
mod witness;

pub use self::core::{Metrics, MetricsWatch, SnapshotBytes};
pub use agreement::{Agreement, Digest, Taken};
pub use ballot::Ballot;
pub use branch::{Backing, Branch, Meeting, Split};
pub use changes::{Changes, Pace};
pub use clock::CLOCK_TOLERANCE_MS;
pub use config::*;
pub use crash_notice::{CrashNotice, CrashNotifier};
pub use fact::{Fact, SealedFact};
pub use failure::Failure;
pub use grpc::GrpcConnect;
pub use handover::{DRAIN_TIMEOUT, TransferError};
pub use inbound::Inbound;
pub use lease::{DISK_STALL, LeaseGuard, StoreCheck};
pub use ledger::{Ledger, ProposeError};
pub use losses::Losses;
pub use membership::{Membership, MembershipError};
pub use options::{ReplicaError, ReplicaOptions, Transport};
pub use parts::{StoreParts, StoreView};
pub use peer::*;
pub use peers::{PeerView, Peers, REPORT_FRESH};
pub use probing::{MAX_NEIGHBOURS, Outcome, Probe, Probing, Target};
pub use proposer::{MAX_BATCH, MAX_IN_FLIGHT, MAX_WAITING, PROPOSE_TIMEOUT, Proposer, ProposerStats, StateSource};
pub use removal::Removal;
pub use replica::{Replica, start_with_store};
pub use role::{Role, RoleState};
pub use source::SnapshotSource;
pub use status::{LogPosition, PeerStatus, ReplicaStatus};
pub use timing::Timing;
