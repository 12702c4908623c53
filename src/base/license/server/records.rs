//! The counters of the server, and the members of its cluster.

use super::{CLOCK_JUMP, RESUME_GRACE};
use crate::basics::{Digest32, InstanceId, Millis};
use serde::{Deserialize, Serialize};

/// Counters and facts about the whole cluster, in one record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meta {
    /// The newest applied stamp. This is the state time.
    pub now: Millis,
    /// The highest used id. All kinds of ids share one counter.
    pub last_id: u64,
    /// The oldest and newest events in their ring.
    pub first_event: u64,
    pub last_event: u64,
    /// The incarnation of this server, which increases at teardown, promote and restore. Requests to central contain
    /// it. Its bits from [`crate::RESTORE_MARK_SHIFT`] are the random mark of the last restore, or 0. Central does not
    /// automatically accept another mark.
    pub incarnation: u64,
    /// The state time at which this incarnation started. It distinguishes two servers with the same incarnation.
    pub incarnation_since: Millis,
    /// The random 128-bit id of the server, as hex. All nodes have the same id, also after a failover.
    pub server_uid: String,
    /// Term, node and number of the last batch of commands. The next one must be higher.
    pub last_batch: (u64, u64, u64),
    /// When licenses were available again after an outage. Nothing expires within 24 hours.
    pub resumed_at: Millis,
    /// The oldest and newest audit entries in their ring, and the hash of the newest one.
    pub first_audit: u64,
    pub last_audit: u64,
    pub audit_head: Digest32,
    /// For each restore, the range of ids that the original server may have used after the backup: above the first
    /// number, up to the second one. Only the newest [`crate::MAX_RESTORES_KEPT`].
    pub lost_ids: Vec<(u64, u64)>,
    /// While the clock is in doubt: how far the leader's wall clock is ahead of the state time. Otherwise 0.
    pub clock_ahead: u64,
    /// The time for everything that expires. It is the state time, but stands still while the clock is in doubt.
    pub expiry: Millis,
    /// There is a new leader that has not resumed service yet.
    pub resuming: bool,
    /// The last time before the outage that ended with the newest resumption.
    pub left_at: Millis,
    /// How far instances were marked as failed.
    pub marks: Marks,
    /// The number of the newest cleared alert.
    pub last_past_alert: u64,
    /// The last change by a product or a user.
    pub changed: Millis,
    /// The keys of the data nodes are not safe any more, and must be replaced.
    pub new_keys: bool,
    /// See [`crate::State::data_version`].
    pub data_version: u64,
    /// When data was lost, so that the holders of seats were no longer known.
    pub seats_forgotten: Millis,
    /// The longest lease of these seats, in seconds, that was longer than their policy says.
    pub forgotten_lease: u64,
    /// Until when events were lost before data version 4, without a [`crate::HistoryGap`].
    pub events_lost: Option<Millis>,
    /// When data version 4 began. Older answers did not follow the terms.
    pub orders_since: Millis,
    /// The time that was skipped at starts, and that neither central nor an administrator has confirmed.
    pub unconfirmed: u64,
    /// How far the leader's wall clock is behind the state time, if by more than [`crate::CLOCK_JUMP`]. Otherwise 0.
    pub clock_behind: u64,
    /// How far central has found the leader's clock to be ahead. 0 once the clock is no longer in doubt.
    pub refuted: u64,
}

/// How far instances were marked as failed to connect or to renew, in the order of their days.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    /// By the day of the release, for instances that did not connect and whose authorization has expired.
    pub silent: (u64, InstanceId),
    pub lapsed: (u64, InstanceId),
    /// By the day on which the ID certificate expires.
    pub certificates: (u64, InstanceId),
}

/// A member of the cluster: a node that may connect, and the node id in its certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The Raft node id, which is never used again.
    pub node_id: u64,
    pub name: String,
    pub public_address: String,
    /// The host:port of the Raft listener.
    pub cluster_address: String,
    pub witness: bool,
    /// The hash of its key, which identifies the member: every data node, also a removed one, can make certificates.
    /// The key of a data node is replaced with all others.
    pub key_hash: Digest32,
    pub joined: Millis,
    /// `None` while it is a member.
    pub retired: Option<Retirement>,
}

/// The final removal of a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retirement {
    pub at: Millis,
    /// Who removed it; see [`crate::Event::actor`].
    pub by: String,
}

impl Member {
    #[must_use]
    pub const fn is_retired(&self) -> bool {
        self.retired.is_some()
    }

    /// Whether one of these keys belongs to the member.
    #[must_use]
    pub fn is_known_by(&self, keys: &[Digest32]) -> bool {
        !self.is_retired() && keys.contains(&self.key_hash)
    }
}

/// A change of the active node, for `ha history`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleChange {
    pub at: Millis,
    pub term: u64,
    pub node_id: u64,
    pub cause: String,
    /// Whether it was planned: an operator handed over or started the node.
    pub planned: bool,
    /// How long no node served before.
    pub gap_ms: u64,
}

impl Meta {
    /// Records a server outage that started at `since`. If the last one ended only recently, both count as one.
    pub(crate) fn note_absence(&mut self, since: Millis) {
        if since >= self.resumed_at.plus(RESUME_GRACE) {
            self.left_at = since;
        }
    }

    /// Notes that the state time is about to skip to `time`, on the word of a wall clock alone.
    pub(crate) const fn skip_to(&mut self, time: Millis) {
        if time.0 > self.now.plus(CLOCK_JUMP).0 {
            self.unconfirmed += time.0 - self.now.0;
        }
    }

    /// The time that has certainly come. Whatever cannot be undone, such as a deletion, waits for it.
    #[must_use]
    pub const fn confirmed(&self) -> Millis {
        Millis(self.expiry.0.saturating_sub(self.unconfirmed))
    }

    /// The time of the leader's wall clock at the last command, if it is far from the state time.
    #[must_use]
    pub const fn deviating_clock(&self) -> Option<Millis> {
        if self.clock_ahead == 0 && self.clock_behind == 0 {
            return None;
        }
        Some(Millis(self.now.plus(self.clock_ahead).0 - self.clock_behind))
    }

    /// Whether nothing expires now: the clock is in doubt, or service has resumed within a day or will resume now.
    pub(crate) fn spares(&self) -> bool {
        self.clock_ahead > 0 || self.resuming || self.now < self.resumed_at.plus(RESUME_GRACE)
    }
}
