//! Decides whose link loses packets. Both ends of a path see the same losses, so only a third party can tell.

use super::facts::{Facts, Member};
use raft::{Outcome, Target};

/// A path is bad after so many signs of lost packets. A loss of a fifth gives them within about 20 seconds.
const BAD: u32 = 6;
/// The path that it is compared with may have so many.
const GOOD: u32 = 1;

impl Member {
    /// The signs of lost packets that this member has seen on its way to `other`.
    fn losses(&self, other: &Self, target: Target) -> u32 {
        self.probing.as_ref().and_then(|probing| probing.losses.get(&(other.id, target))).copied().unwrap_or_default()
    }

    /// Whether it is the node of a pair whose link is bad.
    pub(super) fn has_worse_link(&self) -> bool {
        self.pair().is_some_and(|pair| pair.has_worse_link)
    }
}

impl Facts {
    /// Why the link of a member is bad, while the others have good ones.
    #[must_use]
    pub fn lossy_link(&self, member: &Member) -> Option<String> {
        let network = if member.has_worse_link() || self.loses_probes(member) {
            "public"
        } else if self.loses_reports(member) {
            "cluster"
        } else {
            return None;
        };
        Some(format!("its link loses packets on the {network} network"))
    }

    /// The other members that report what they see.
    fn observers(&self, member: &Member) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|other| other.id != member.id && !other.retired && other.probing.is_some())
    }

    /// Each path between two observers, in each direction.
    fn other_paths(&self, member: &Member) -> impl Iterator<Item = (&Member, &Member)> {
        let paths = self.observers(member).flat_map(|from| self.observers(member).map(move |to| (from, to)));
        paths.filter(|(from, to)| from.id != to.id)
    }

    fn loses_probes(&self, member: &Member) -> bool {
        let is_good = |(from, to): (&Member, &Member)| {
            from.probe(to.id, Target::Product) == Some(&Outcome::Answers) && from.losses(to, Target::Product) <= GOOD
        };
        self.observers(member).all(|other| other.losses(member, Target::Product) >= BAD)
            && self.other_paths(member).any(is_good)
    }

    fn loses_reports(&self, member: &Member) -> bool {
        let signs = |one: &Member, other: &Member| one.losses(other, Target::Raft).max(other.losses(one, Target::Raft));
        let is_good =
            |(from, to): (&Member, &Member)| from.failure(to.id, Target::Raft).is_none() && signs(from, to) <= GOOD;
        self.observers(member).all(|other| signs(member, other) >= BAD) && self.other_paths(member).any(is_good)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft::Probing;

    /// The members that are blamed if these paths of the cluster network are bad.
    fn blamed(nodes: u64, bad: &[(u64, u64)]) -> Vec<u64> {
        let member = |id| {
            let losses = bad.iter().filter(|(from, _)| *from == id).map(|(_, to)| ((*to, Target::Raft), BAD)).collect();
            Member { id, here: true, probing: Some(Probing { losses, ..Probing::default() }), ..Member::default() }
        };
        let facts = Facts { members: (1..=nodes).map(member).collect(), ..Facts::default() };
        facts.members.iter().filter(|member| facts.lossy_link(member).is_some()).map(|member| member.id).collect()
    }

    #[test]
    fn a_node_is_blamed_only_if_all_its_paths_are_bad_beside_a_good_one() {
        assert_eq!(blamed(3, &[(1, 2), (3, 1)]), [1]);
        assert_eq!(blamed(3, &[(1, 2), (2, 1)]), [0; 0]);
        assert_eq!(blamed(3, &[(1, 2), (1, 3), (2, 3)]), [0; 0]);
        assert_eq!(blamed(2, &[(1, 2)]), [0; 0]);
    }
}
