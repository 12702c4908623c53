//! The input and the output of the rules of a pair.

use crate::judge::{PairReport, SelfReport};
use operations::PairMode;
use std::time::Instant;

/// What a node knows at one moment.
#[derive(Clone, Debug)]
pub(super) struct View {
    pub now: Instant,
    pub setting: PairMode,
    pub has_fence: bool,
    /// Whether this node has won the last election.
    pub leads: bool,
    /// Whether it has led ever since, without a restart.
    pub is_leader: bool,
    pub has_lower_id: bool,
    /// Whether, by its own log, nothing is committed without this node.
    pub is_needed: bool,
    pub needs_peer: bool,
    /// Whether the peer has every committed entry. A peer that is getting its vote back may not.
    pub peer_has_all: bool,
    /// Whether it neither serves with a quorum nor follows a leader.
    pub is_stalled: bool,
    /// Whether the interface of its cluster address has no carrier. Known only if it has a fence command.
    pub is_unplugged: bool,
    pub has_trouble: bool,
    /// Whether it could store changes, and is not about to stop.
    pub is_able: bool,
    pub peer_name: String,
    pub peer_is_able: bool,
    /// When this node has asked for the peer's last report, and what that said. An older version says nothing.
    pub peer_report: Option<(Instant, Option<SelfReport>)>,
    /// When the peer has last asked for this node's report.
    pub reported: Option<Instant>,
    pub heard: Heard,
    pub peer_port: PeerPort,
}

/// When the last requests to the peer's product port began that had each result.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PeerPort {
    /// It was ready to run its fence command.
    pub fences: Option<Instant>,
    /// It claimed the virtual IP, or was alone.
    pub left: Option<Instant>,
}

/// What has arrived on the public link since the last view.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Heard {
    /// An answer of the tiebreaker, or without one, of any other host. Also true if no host is known.
    pub answer: bool,
    pub claim: bool,
    /// Another host has the virtual IP.
    pub holder: bool,
}

/// What the node must do now.
#[derive(Clone, Debug)]
pub(super) struct Orders {
    pub report: PairReport,
    /// Whether to probe for the virtual IP and for other hosts. Otherwise the nodes are in contact.
    pub watches: bool,
    pub claims: bool,
    /// Whether this node may continue alone, after its fence command if it has one.
    pub has_won: bool,
    pub next_view: Instant,
}
