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
    /// It answers, but a few changes do not arrive.
    Starves(String),
    /// Products do not reach it.
    Unreached(String),
    BrokenLink(String),
    Lags(String),
    /// The leader has yet to give or take its vote.
    VoteChanges,
    /// The first probe has no result yet.
    Unchecked,
    Leaves,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Joined => f.write_str("has joined"),
            Self::Stopped => f.write_str("is stopped"),
            Self::Offline => f.write_str("is offline"),
            Self::Trouble(why) | Self::SlowDisk(why) | Self::Unreached(why) | Self::BrokenLink(why) => {
                write!(f, "has a problem: {why}")
            }
            Self::Differs => f.write_str("has different data than another node"),
            Self::Starves(lag) | Self::Lags(lag) => f.write_str(lag),
            Self::VoteChanges => f.write_str("is catching up"),
            Self::Unchecked => f.write_str("is being checked"),
            Self::Leaves => f.write_str("is about to stop"),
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
        let found = [
            member.trouble.clone().map(Problem::Trouble),
            member.differs.then_some(Problem::Differs),
            member.slow_disk().map(|why| Problem::SlowDisk(why.to_owned())),
            member.starves().then(|| Problem::Starves(member.lag())),
            self.unreached(member).map(Problem::Unreached),
            self.broken_link(member).map(Problem::BrokenLink),
            member.lags().then(|| Problem::Lags(member.lag())),
            (!self.votes_as_wanted(member.id)).then_some(Problem::VoteChanges),
            (self.reach(member) == Reach::Pending).then_some(Problem::Unchecked),
            member.leaves().then_some(Problem::Leaves),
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
