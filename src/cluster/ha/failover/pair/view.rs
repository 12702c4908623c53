//! The input and the output of the rules of a pair.

use crate::judge::{PairReport, SelfReport};
use operations::PairMode;
use std::time::{Duration, Instant};

/// A link is bad after so many [`Heard::lost_requests`].
const BAD_LINK: u32 = 4;
/// It must lose so many times more than the peer's link. Otherwise the third party may be at fault.
const WORSE: u32 = 3;

/// What a node knows at one moment.
#[derive(Clone, Debug)]
pub(super) struct View {
    pub now: Instant,
    pub setting: PairMode,
    /// How much longer the lease is than with the default `failover-timing`.
    pub patience: Duration,
    pub has_fence: bool,
    /// Whether this node has won the last election.
    pub leads: bool,
    /// Whether the peer has won it.
    pub follows_peer: bool,
    /// Whether both nodes are known to have this release, or a later one.
    pub is_upgraded: bool,
    /// Whether this node has led ever since, without a restart.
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

impl View {
    pub fn peer(&self) -> Option<&SelfReport> {
        self.peer_report.as_ref()?.1.as_ref()
    }

    pub fn peer_pair(&self) -> Option<&PairReport> {
        self.peer()?.pair.as_ref()
    }

    /// Whether this node's link loses packets, unlike the peer's. On such a link, the peer's report is often old.
    pub fn has_worse_link(&self) -> bool {
        let own = self.heard.lost_requests;
        own >= BAD_LINK && self.peer_pair().is_some_and(|peer| own > WORSE * peer.lost_requests)
    }
}

/// When the last requests to the peer's product port began that had each result.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PeerPort {
    /// It was ready to run its fence command.
    pub fences: Option<Instant>,
    /// It claimed the virtual IP, or was alone.
    pub left: Option<Instant>,
    /// Its host refused the connection.
    pub refused: Option<Instant>,
}

/// What has arrived on the public link since the last view.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Heard {
    /// A reply of the tiebreaker.
    pub tiebreaker: bool,
    /// A reply of the peer's host, on a link that shows its claims.
    pub peer: bool,
    /// A reply of any other host. If none is known, whether the link has a carrier.
    pub any_host: bool,
    pub claim: bool,
    /// Another host has the virtual IP.
    pub holder: bool,
    /// The ARP packets that this node has sent in the last second, apart from its watch.
    pub other_packets: usize,
    /// The ARP budget has withheld the request of the last round, so no answer is missing.
    pub was_withheld: bool,
    /// See [`PairReport::lost_requests`].
    pub lost_requests: u32,
}

impl Heard {
    pub const fn answer_of(self, responder: Responder) -> bool {
        match responder {
            Responder::Tiebreaker => self.tiebreaker,
            Responder::Peer => self.peer,
            Responder::AnyHost => self.any_host,
        }
    }
}

/// The host that a node asks for a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Responder {
    Tiebreaker,
    Peer,
    AnyHost,
}

/// The packets that a watching node sends at one time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Round {
    pub responder: Responder,
    /// Whether a claim of the virtual IP precedes the request.
    pub claims: bool,
}

/// What the node must do now.
#[derive(Clone, Debug)]
pub(super) struct Orders {
    pub report: PairReport,
    /// Whether its fence command is in use.
    pub fences: bool,
    /// False while the nodes are in contact.
    pub watches: bool,
    pub round: Option<Round>,
    /// Whether this node may continue alone.
    pub has_won: bool,
    pub next_view: Instant,
}
