//! Decides whether the cluster's names work, and whether the load balancer can use a node.

use super::facts::{Facts, Member};
use raft::{Outcome, Probe, Target};

/// With the nodes and the virtual addresses, so many fit into [`license::MAX_SERVER_HOSTS`].
pub const MAX_NAMES: usize = 12;

/// Stands for a name of the cluster where a probe has a node id. Older versions ignore such probes.
pub fn name_subject(index: usize) -> u64 {
    u64::MAX - index as u64
}

impl Facts {
    /// The outcome of all probes of a name. One answer is enough. `None` if the name is unverified.
    #[must_use]
    pub fn name_outcome(&self, index: usize) -> Option<&Outcome> {
        let observers = self.members.iter().filter(|m| m.here && !m.witness && !m.retired);
        let outcomes = observers.filter_map(|m| m.probe(name_subject(index), Target::VirtualAddress));
        outcomes.min_by_key(|outcome| match outcome {
            Outcome::Answers => 0,
            Outcome::Fails(_) => 1,
            Outcome::Wavers => 2,
        })
    }

    /// The index and the error of each name that has stopped working.
    pub fn failing_names(&self) -> impl Iterator<Item = (usize, &String)> {
        (0..MAX_NAMES).filter_map(|index| match self.name_outcome(index)? {
            Outcome::Fails(why) => Some((index, why)),
            _ => None,
        })
    }

    /// Why the load balancer cannot use a member. A site may have none, so missing health checks count only beside a
    /// node that gets them. Anyone can send such checks, so they cost the active node its role only if a name fails too.
    #[must_use]
    pub fn unbalanced(&self, member: &Member) -> Option<String> {
        let why = member.failure(member.id, Probe::OWN_HEALTH_CHECKS)?;
        let is_checked =
            |m: &&Member| m.here && !m.witness && m.probe(m.id, Probe::OWN_HEALTH_CHECKS) == Some(&Outcome::Answers);
        let checked = self.members.iter().find(is_checked)?;
        let counts = self.active != Some(member.id) || self.failing_names().next().is_some();
        counts.then(|| format!("{why}, while health checks reach {}", checked.name))
    }
}
