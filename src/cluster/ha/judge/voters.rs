//! Decides which members must vote, and the next step to get there.

use super::facts::{Facts, Member};
use super::service::majority;
use raft::Leaving;
use std::collections::BTreeSet;

/// The next step of the leader. Every step can be repeated, also by a later leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Complete a change of the voters that was interrupted.
    Settle,
    /// Send the log to a member that has joined.
    Add(u64),
    /// Make these members the voters.
    Vote(BTreeSet<u64>),
    /// Remove a retired member from the membership.
    Forget(u64),
}

impl Facts {
    /// The next step towards the membership that results from the records and the reports of the nodes.
    #[must_use]
    pub fn step(&self) -> Option<Step> {
        // A leader that leaves, or whose disk hangs, hands over first. The next leader does the rest.
        if self.this().is_none_or(|this| this.leaves() || !this.is_able()) {
            return None;
        }
        let [voters] = self.voters.as_slice() else { return (!self.voters.is_empty()).then_some(Step::Settle) };
        let wanted = self.wanted_voters(voters, &|m| m.in_step && self.could_lose(m));
        if wanted != *voters {
            return Some(Step::Vote(wanted));
        }
        let newcomer = |m: &&Member| self.deployed && !m.retired && !m.replicates;
        let gone = |m: &&Member| m.retired && m.replicates && !m.here && m.id != self.me;
        let add = self.members.iter().find(newcomer).map(|m| Step::Add(m.id));
        add.or_else(|| self.members.iter().find(gone).map(|m| Step::Forget(m.id)))
    }

    /// The members that must vote instead of `voters`. A member that was offline receives its vote again as soon as it
    /// `has_log`. A removed member loses its vote. A member that leaves keeps its vote if the others have a
    /// majority without it. If not, offline members lose their votes first, and then the one that leaves. All keep
    /// their votes while the cluster [shuts down](Self::shuts_down).
    fn wanted_voters(&self, voters: &BTreeSet<u64>, has_log: &dyn Fn(&Member) -> bool) -> BTreeSet<u64> {
        let here = self.able();
        let ids = |is: &dyn Fn(&Member) -> bool| -> BTreeSet<u64> {
            self.members.iter().filter(|m| is(m)).map(|m| m.id).collect()
        };
        let (removed, leaving) = (ids(&|m| m.retired), ids(&Member::leaves));
        let ready = ids(&|m| m.replicates && m.here && !m.stuck && has_log(m) && !m.leaves());
        let mut wanted: BTreeSet<u64> = voters.union(&ready).copied().filter(|id| !removed.contains(id)).collect();
        // With two data nodes, a witness helps to form a majority. With only one, it would be
        // another node that must not fail.
        let data = wanted.iter().filter(|id| self.member(**id).is_some_and(|m| !m.witness)).count();
        if data < 2 {
            wanted.retain(|id| self.member(*id).is_some_and(|m| !m.witness));
        }
        let stay: BTreeSet<u64> = here.difference(&leaving).copied().collect();
        let somebody_leaves = !self.shuts_down() && leaving.iter().any(|id| voters.contains(id) && here.contains(id));
        if somebody_leaves && !majority(&wanted, &stay) {
            wanted.retain(|id| here.contains(id));
        }
        if somebody_leaves && !majority(&wanted, &stay) {
            wanted.retain(|id| stay.contains(id));
        }
        // Without a data node, no node could serve. Then change nothing.
        let serves = |id: &u64| self.member(*id).is_some_and(|m| !m.witness && m.here);
        if wanted.iter().any(serves) { wanted } else { voters.clone() }
    }

    /// Whether signals have ended several voters, and the others are no majority. The rest is then likely to follow. If
    /// it went on alone, no other node could start the cluster again.
    #[must_use]
    pub fn shuts_down(&self) -> bool {
        let signalled = self.members.iter().filter(|m| m.leaving == Leaving::Ends && self.votes(m.id));
        let others = self.members.iter().filter(|m| m.leaving != Leaving::Ends).map(|m| m.id).collect();
        signalled.count() > 1 && !self.quorum(&others)
    }

    /// Whether a member has the vote that it should have. A vote is due even while an entry is on its way to the
    /// member, although the leader waits for the acknowledgement before it grants the vote.
    #[must_use]
    pub fn votes_as_wanted(&self, id: u64) -> bool {
        let [voters] = self.voters.as_slice() else { return false };
        voters.contains(&id) == self.wanted_voters(voters, &|m| m.in_step || !m.lags()).contains(&id)
    }
}
