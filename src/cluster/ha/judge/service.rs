//! Decides which node serves, which nodes could serve, and how many may fail.

use super::facts::{Facts, Member};
use super::problem::Problem;
use super::reach::Reach;
use raft::{Outcome, Target};
use std::collections::BTreeSet;

/// Whether the nodes in `alive` are a majority of `voters`.
pub fn majority(voters: &BTreeSet<u64>, alive: &BTreeSet<u64>) -> bool {
    voters.intersection(alive).count() > voters.len() / 2
}

impl Facts {
    /// Whether the nodes in `alive` can commit entries without the others.
    #[must_use]
    pub fn quorum(&self, alive: &BTreeSet<u64>) -> bool {
        !self.voters.is_empty() && self.voters.iter().all(|voters| majority(voters, alive))
    }

    /// Whether the cluster can commit entries.
    ///
    /// An active node proves this while too few reports have arrived. It proves nothing if a majority answers but
    /// cannot vote: a node whose disk hangs still renews the lease of the active node, which then grants nothing.
    pub(crate) fn has_quorum(&self) -> bool {
        let lacks_reports = self.active.is_some() && !self.quorum(&self.here());
        self.quorum(&self.able()) || lacks_reports
    }

    /// Whether no entry can be committed.
    #[must_use]
    pub fn stands_still(&self) -> bool {
        !self.has_quorum()
    }

    /// Whether no node serves although one could. Then the roles will change soon.
    #[must_use]
    pub(crate) fn is_changing(&self) -> bool {
        self.active.is_none() && self.served_by(&self.able())
    }

    /// A leading data node that does not answer here, and a member that still follows and reaches it.
    pub(crate) fn leader_out_of_sight(&self) -> Option<(&Member, &Member)> {
        self.others().find_map(|follower| {
            let leader = self.member(follower.leader?)?;
            (!leader.here && !leader.witness && follower.reaches(leader.id)).then_some((leader, follower))
        })
    }

    /// Why a member could not serve. The text follows its name. `None` if it could serve.
    #[must_use]
    pub fn unfit(&self, member: &Member) -> Option<String> {
        let why = match member {
            _ if member.witness => "is a witness and never serves".to_owned(),
            _ if member.retired => "has been removed".to_owned(),
            _ if !member.here => "does not answer".to_owned(),
            _ if member.leaves() => "is about to stop".to_owned(),
            _ if !member.replicates && self.deployed => "has joined, and has no data yet".to_owned(),
            _ if !member.replicates => "has joined, and waits for `licraft ha deploy`".to_owned(),
            _ if member.differs => "has different data than another node; see `licraft doctor`".to_owned(),
            _ if member.lags() => member.lag(),
            _ if !self.voters.iter().all(|voters| voters.contains(&member.id)) => "has no vote yet".to_owned(),
            _ => format!("has a problem: {}", member.trouble.as_ref()?),
        };
        Some(why)
    }

    /// Whether licenses are served when only the nodes in `alive` run.
    #[must_use]
    pub fn served_by(&self, alive: &BTreeSet<u64>) -> bool {
        self.quorum(alive) && self.members.iter().any(|m| alive.contains(&m.id) && self.unfit(m).is_none())
    }

    /// How many of the running nodes may fail, in any combination, while licenses are still served.
    #[must_use]
    pub fn tolerated(&self) -> u32 {
        let can_vote = self.members.iter().filter(|m| m.is_able() && self.votes_in_time(m));
        let here: Vec<u64> = can_vote.map(|m| m.id).collect();
        // There are only a few members, so check every combination of failures.
        let sets = 0..1_u32 << here.len().min(16);
        let rest = |failed: u32| here.iter().enumerate().filter(move |(n, _)| failed >> n.min(&31) & 1 == 0);
        let sure: Vec<u64> = self.members.iter().filter(|m| self.is_sure(m)).map(|m| m.id).collect();
        let one_is_enough = self.tiebreaker_decides() || self.fencing_decides();
        let served =
            |alive: BTreeSet<u64>| (one_is_enough || self.quorum(&alive)) && sure.iter().any(|id| alive.contains(id));
        let fatal = sets.filter(|failed| !served(rest(*failed).map(|(_, id)| *id).collect()));
        fatal.map(u32::count_ones).min().unwrap_or_default().saturating_sub(1)
    }

    /// Whether a member could serve, and nothing says that products would not reach it.
    fn is_sure(&self, member: &Member) -> bool {
        let is_trusted = self.doubt(member).is_none() && self.failed_takeover(member).is_none();
        self.unfit(member).is_none() && is_trusted && self.votes_in_time(member)
    }

    fn votes_in_time(&self, member: &Member) -> bool {
        member.slow_disk().is_none() && self.distance(member).is_none()
    }

    /// The data nodes that can become active: they are in sync, have no problem, and have a vote. The
    /// active node is not included.
    fn standbys(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|m| Some(m.id) != self.active && self.cannot_take_over(m).is_none())
    }

    /// Why a member could not become active, even as the last one. The text follows its name.
    fn cannot_take_over(&self, member: &Member) -> Option<String> {
        self.unfit(member).or_else(|| self.stands_still().then(|| "cannot be elected without a quorum".to_owned()))
    }

    /// Why no switchover goes to a member. The text follows its name. A failed takeover is no objection, because only
    /// another one can show that its cause is gone.
    pub(crate) fn objection(&self, member: &Member) -> Option<String> {
        let problem =
            || self.problems(member).into_iter().find(|problem| !matches!(problem, Problem::FailedTakeover(_)));
        self.cannot_take_over(member).or_else(|| Some(problem()?.to_string()))
    }

    pub fn safe_to_promote(&self) -> impl Iterator<Item = &Member> {
        self.standbys().filter(|m| self.is_well(m))
    }

    /// The node that takes over from this one: one that products reach, and that lacks the fewest entries.
    #[must_use]
    pub fn successor(&self) -> Option<&Member> {
        let rank = |m: &&Member| {
            let has_failed = self.failed_takeover(m).is_some();
            (self.doubt(m).is_some(), has_failed, self.reach(m) != Reach::Reached, m.behind, m.id)
        };
        self.standbys().filter(|m| m.id != self.me).min_by_key(rank)
    }

    /// Why the followers must replace the active node, if it does not hand over by itself.
    #[must_use]
    pub fn reason_to_depose(&self) -> Option<String> {
        let active = self.active_member().filter(|active| active.id != self.me)?;
        // A leader whose disk hangs keeps its lease, but cannot vote for a successor.
        if active.stuck && self.tiebreaker_decides() && self.this().is_some_and(|this| self.unfit(this).is_none()) {
            return active.trouble.clone();
        }
        let is_silent = matches!(self.seen(active, Target::Product), Some(Outcome::Fails(_)));
        let has_successor = self.safe_to_promote().next().is_some();
        if !is_silent || !has_successor {
            return None;
        }
        active.trouble.clone().or_else(|| self.unreached(active))
    }

    /// Why no node would serve without the member `id`. `None` if another one would, or if no licenses are served now.
    #[must_use]
    pub fn needed(&self, id: u64) -> Option<String> {
        if self.active.is_none() || self.successor_of(id).is_some() {
            return None;
        }
        let others = self.members.iter().filter(|m| m.id != id && !m.witness && !m.retired);
        let why: Vec<String> =
            others.filter_map(|m| Some(format!("{} {}", m.name, self.cannot_take_over(m)?))).collect();
        Some(if why.is_empty() { "there is no other data node".to_owned() } else { why.join("; ") })
    }

    /// A data node that serves, or could serve, without the member `id`.
    fn successor_of(&self, id: u64) -> Option<&Member> {
        let fit = |m: &&Member| m.id != id && (Some(m.id) == self.active || self.cannot_take_over(m).is_none());
        self.members.iter().find(fit)
    }
}
