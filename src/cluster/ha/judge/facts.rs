//! The facts on which the judge decides.

use raft::{Leaving, Probing};
use std::collections::BTreeSet;
use std::time::Duration;

/// A data node that lacks more entries than this is catching up. At full load, some hundred entries are in progress.
pub const CATCH_UP_ENTRIES: u64 = 2_000;

/// The cluster as one node knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// The node that decides.
    pub me: u64,
    pub members: Vec<Member>,
    /// The sets of voters that must agree. There are two while the membership changes.
    pub voters: Vec<BTreeSet<u64>>,
    /// The data node that serves licenses now.
    pub active: Option<u64>,
    /// Whether the cluster has a virtual address or a name. After that, every node that joins becomes a full member.
    pub deployed: bool,
    /// Whether this node learns the log again. Then its data may be old.
    pub learning: bool,
    /// Whether this node has lacked an entry of another one for longer than an election takes.
    pub left_behind: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    pub id: u64,
    pub name: String,
    pub witness: bool,
    /// Receives the log, with or without a vote.
    pub replicates: bool,
    /// Answers now.
    pub here: bool,
    /// Answers, but acknowledges nothing, because its disk hangs.
    pub stuck: bool,
    /// Has answered since this node started.
    pub seen: bool,
    /// The number of entries that it lacks.
    pub behind: u64,
    /// For how long it has lacked an entry, if this is too long.
    pub late: Option<Duration>,
    /// Has acknowledged the log up to the present.
    pub in_step: bool,
    /// Has not acknowledged anything to this leader yet, because one of the two has just started.
    pub unconfirmed: bool,
    /// Its own report of a problem that prevents it from serving.
    pub trouble: Option<String>,
    /// Whether its data is known to differ from that of another node.
    pub differs: bool,
    /// Whether it will soon be offline, or is offline after it has reported this.
    pub leaving: Leaving,
    /// Has been removed permanently.
    pub retired: bool,
    /// The leader that it follows.
    pub leader: Option<u64>,
    pub probing: Option<Probing>,
}

impl Member {
    /// Whether the others must continue without it.
    #[must_use]
    pub fn leaves(&self) -> bool {
        self.retired || self.leaving != Leaving::Stays
    }

    #[must_use]
    pub const fn lags(&self) -> bool {
        self.unconfirmed || self.behind > CATCH_UP_ENTRIES || self.late.is_some()
    }

    /// Whether it can vote: it acknowledges entries now. Each count of a quorum uses this.
    #[must_use]
    pub const fn is_able(&self) -> bool {
        self.here && !self.stuck && self.late.is_none()
    }

    /// Whether a few changes do not arrive, although it answers and has no problem of its own.
    #[must_use]
    pub const fn starves(&self) -> bool {
        self.here && self.late.is_some() && self.behind <= CATCH_UP_ENTRIES && self.trouble.is_none()
    }

    /// Describes how far it is behind. The text follows its name.
    #[must_use]
    pub fn lag(&self) -> String {
        match self.late {
            Some(late) if self.starves() => format!("answers, but lacks changes that are {} s old", late.as_secs()),
            _ if self.unconfirmed => "is catching up".to_owned(),
            _ => format!("is catching up, {} entries behind", self.behind),
        }
    }
}

impl Facts {
    #[must_use]
    pub fn member(&self, id: u64) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id)
    }

    #[must_use]
    pub fn this(&self) -> Option<&Member> {
        self.member(self.me)
    }

    pub(crate) fn active_member(&self) -> Option<&Member> {
        self.member(self.active?)
    }

    /// The other members, without retired ones.
    pub fn others(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.id != self.me && !member.retired)
    }

    /// Whether a member's vote counts, also during a change of the voters.
    #[must_use]
    pub fn votes(&self, id: u64) -> bool {
        self.voters.iter().any(|voters| voters.contains(&id))
    }

    /// The members that can acknowledge entries now.
    #[must_use]
    pub fn able(&self) -> BTreeSet<u64> {
        self.members.iter().filter(|member| member.is_able()).map(|member| member.id).collect()
    }

    /// The members that answer now.
    #[must_use]
    pub fn here(&self) -> BTreeSet<u64> {
        self.members.iter().filter(|member| member.here).map(|member| member.id).collect()
    }
}

/// The names of some members, for a sentence.
pub fn names(members: &[&Member]) -> String {
    members.iter().map(|m| m.name.as_str()).collect::<Vec<_>>().join(" and ")
}
