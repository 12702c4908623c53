//! Decides what is wrong with a member. The verdict, the advice, the alerts and the node list all word this result.

use super::facts::{Facts, Member};
use super::reach::Reach;
use raft::Leaving;
use std::fmt;

/// One thing that is wrong with a member. Its text follows the member's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Problem {
    /// It has joined, but does not receive the log yet.
    Joined,
    Stopped,
    Offline,
    /// Its own report of why it cannot serve.
    Trouble(String),
    Differs,
    SlowDisk(String),
    LossyLink(String),
    /// It answers, but a few changes do not arrive.
    Starves(String),
    /// Products do not reach it.
    Unreached(String),
    BrokenLink(String),
    Lags(String),
    /// It was lost, and votes again after this many seconds of steady contact.
    Probation(u64),
    /// The leader has yet to give or take its vote.
    VoteChanges,
    /// The first probe has no result yet.
    Unchecked,
    Leaves,
    /// Its vote would come too late.
    Distant(String),
    /// A witness beside only one data node.
    IdleWitness,
    FailedTakeover(String),
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Joined => f.write_str("has joined"),
            Self::Stopped => f.write_str("is stopped"),
            Self::Offline => f.write_str("is offline"),
            Self::Trouble(why)
            | Self::SlowDisk(why)
            | Self::LossyLink(why)
            | Self::Unreached(why)
            | Self::BrokenLink(why)
            | Self::Distant(why) => {
                write!(f, "has a problem: {why}")
            }
            Self::Differs => f.write_str("has different data than another node"),
            Self::Starves(lag) | Self::Lags(lag) => f.write_str(lag),
            Self::Probation(seconds) => write!(f, "votes again when its contact has been steady for {seconds} s"),
            Self::VoteChanges => f.write_str("is catching up"),
            Self::Unchecked => f.write_str("is being checked"),
            Self::Leaves => f.write_str("is about to stop"),
            Self::IdleWitness => f.write_str("has no vote, because there is only one data node"),
            Self::FailedTakeover(why) => write!(f, "has failed in its last takeover: {why}"),
        }
    }
}

impl Facts {
    /// All problems of a member. Those that need an administrator come before those that pass.
    pub(crate) fn problems(&self, member: &Member) -> Vec<Problem> {
        if !member.replicates {
            return vec![Problem::Joined];
        }
        if !member.here {
            return vec![if member.leaving == Leaving::Stops { Problem::Stopped } else { Problem::Offline }];
        }
        let is_unchecked =
            self.reach(member) == Reach::Pending || self.active != Some(member.id) && self.pair_is_pending();
        let data_nodes = self.members.iter().filter(|m| !m.witness && !m.retired).count();
        let is_idle_witness = member.witness && data_nodes == 1 && self.active.is_some();
        let found = [
            member.trouble.clone().map(Problem::Trouble),
            member.differs.then_some(Problem::Differs),
            member.slow_disk().map(|why| Problem::SlowDisk(why.to_owned())),
            self.lossy_link(member).map(Problem::LossyLink),
            self.distance(member).map(Problem::Distant),
            member.starves().then(|| Problem::Starves(member.lag())),
            self.unreached(member).map(Problem::Unreached),
            self.broken_link(member).map(Problem::BrokenLink),
            member.lags().then(|| Problem::Lags(member.lag())),
            self.probation(member).map(Problem::Probation),
            (!self.votes_as_wanted(member.id)).then_some(Problem::VoteChanges),
            is_unchecked.then_some(Problem::Unchecked),
            member.leaves().then_some(Problem::Leaves),
            is_idle_witness.then_some(Problem::IdleWitness),
            // Last, because its remedy is a switchover, which any other problem prevents.
            self.failed_takeover(member).map(Problem::FailedTakeover),
        ];
        found.into_iter().flatten().collect()
    }

    /// Whether a member needs no action: it answers, has the log, and has the right vote.
    #[must_use]
    pub fn is_well(&self, member: &Member) -> bool {
        self.problems(member).is_empty()
    }

    /// Each member that is not well, with its first problem.
    pub(crate) fn unwell(&self) -> impl Iterator<Item = (&Member, Problem)> {
        let members = self.members.iter().filter(|member| !member.retired);
        members.filter_map(|member| Some((member, self.problems(member).into_iter().next()?)))
    }
}
