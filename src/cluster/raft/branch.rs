//! Describes the parts of a cluster that has split: the epoch of each part, where it left the other, and whether it
//! has changed data since then.
//!
//! A node refuses the calls of another epoch, and its refusal describes its own part.

use super::fact::Fact;
use license::Millis;
use serde::{Deserialize, Serialize};
use store::codec::Epoch;

/// The start of an epoch: a node was promoted without the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Split {
    /// The counter of the new epoch.
    pub counter: u64,
    /// The last log entry before the new epoch.
    pub index: u64,
    /// Later changes of the other part are a split-brain. `None` if an operator has chosen this part after a conflict.
    pub at: Option<Millis>,
}

/// The state of one part of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Branch {
    pub node: u64,
    pub epoch: Epoch,
    /// The starts of this epoch and of the earlier ones, oldest first.
    pub splits: Vec<Split>,
    /// The last entry that the node has applied.
    pub last: u64,
    /// The time of the last change by a user or a product.
    pub changed: Millis,
    pub backing: Backing,
}

impl Fact for Branch {
    const LABEL: &'static [u8] = b"licraft branch\0";
}

/// Who stands behind a part of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "u32", into = "u32")]
pub enum Backing {
    /// A pair, or a node that is the only voter. It can make changes although it is the part that was given up.
    OneNode = 1,
    /// Most of at least three members.
    Majority = 2,
    /// From a newer release. It is never sent.
    Newer,
}

impl From<u32> for Backing {
    fn from(number: u32) -> Self {
        [Self::OneNode, Self::Majority].into_iter().find(|known| *known as u32 == number).unwrap_or(Self::Newer)
    }
}

impl From<Backing> for u32 {
    fn from(backing: Backing) -> Self {
        backing as Self
    }
}

/// What happens when two parts meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Meeting {
    /// This part sets its data aside and joins the other one.
    GiveWay,
    /// The other part does this.
    GoOn,
    /// Each part has changes that the other does not know. An operator must decide. Until then, only one part serves;
    /// `yields` is true for the other one.
    Conflict { yields: bool },
}

impl Branch {
    /// Decides what this part does when it meets `other`. Both parts make the same decision.
    ///
    /// In a conflict, the part that was promoted last serves, unless the other one is a majority that has kept running.
    /// Products have used that part since, and the operator has chosen it.
    #[must_use]
    pub fn meets(&self, other: &Self) -> Meeting {
        let meeting = self.compare_epochs(other);
        // Both parts must decide alike.
        if [self, other].iter().any(|part| part.backing == Backing::Newer) {
            return meeting;
        }
        let (lower, higher) = if self.epoch.counter < other.epoch.counter { (self, other) } else { (other, self) };
        let is_conflict = matches!(meeting, Meeting::Conflict { .. }) || lower.is_beside(higher);
        let kept_running = lower.backing == Backing::Majority && lower.epoch.counter < higher.epoch.counter;
        if is_conflict && !kept_running { Meeting::Conflict { yields: self.rank() < other.rank() } } else { meeting }
    }

    /// Whether `higher` has counted past this epoch without knowing it, and no operator has chosen between them.
    fn is_beside(&self, higher: &Self) -> bool {
        let counter = self.epoch.counter;
        let start = |part: &Self| part.splits.iter().find(|split| split.counter == counter).copied();
        let is_decided = higher.splits.iter().any(|split| split.counter > counter && split.at.is_none());
        counter < higher.epoch.counter && !is_decided && start(self).zip(start(higher)).is_some_and(|(a, b)| a != b)
    }

    /// The time comes first, because a node that was away does not know how far the other one has counted.
    fn rank(&self) -> (Option<Millis>, u64, u128) {
        (self.splits.iter().filter_map(|split| split.at).max(), self.epoch.counter, self.epoch.id)
    }

    /// The decision by the epochs and their changes alone.
    fn compare_epochs(&self, other: &Self) -> Meeting {
        let (mine, theirs) = (self.epoch, other.epoch);
        if mine == theirs {
            return Meeting::GoOn;
        }
        match mine.counter.cmp(&theirs.counter) {
            std::cmp::Ordering::Equal => Meeting::Conflict { yields: mine.id > theirs.id },
            // Without the promoted node, only a majority of the voters from before the split can have made changes.
            std::cmp::Ordering::Less if self.went_on(other) => Meeting::Conflict { yields: false },
            std::cmp::Ordering::Less => Meeting::GiveWay,
            std::cmp::Ordering::Greater if other.went_on(self) => Meeting::Conflict { yields: true },
            std::cmp::Ordering::Greater => Meeting::GoOn,
        }
    }

    /// Whether this part has changed anything since `later` split off.
    fn went_on(&self, later: &Self) -> bool {
        let mut since = later.splits.iter().filter(|split| split.counter > self.epoch.counter);
        let decided = since.clone().any(|split| split.at.is_none());
        let beyond = |split: &Split| self.last > split.index && split.at.is_some_and(|at| self.changed > at);
        !decided && since.next().is_some_and(beyond)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SPLIT: Split = Split { counter: 2, index: 100, at: Some(Millis(5_000)) };

    fn branch(counter: u64, last: u64, changed: u64, splits: &[Split]) -> Branch {
        let epoch = Epoch { counter, id: u128::from(counter) };
        Branch { node: 1, epoch, splits: splits.to_vec(), last, changed: Millis(changed), backing: Backing::Newer }
    }

    /// Compares from both sides: if one gives way, the other continues, and in a conflict exactly one yields.
    fn meeting(one: &Branch, other: &Branch) -> Meeting {
        let (here, there) = (one.meets(other), other.meets(one));
        let fits = match here {
            Meeting::GiveWay => there == Meeting::GoOn,
            Meeting::GoOn => there == Meeting::GiveWay,
            Meeting::Conflict { yields } => there == Meeting::Conflict { yields: !yields },
        };
        assert!(fits, "{here:?} and {there:?}");
        here
    }

    #[test]
    fn a_part_without_changes_gives_way_and_a_part_with_changes_keeps_serving() {
        let promoted = branch(2, 120, 9_000, &[SPLIT]);
        assert_eq!(meeting(&branch(1, 100, 4_000, &[]), &promoted), Meeting::GiveWay);
        assert_eq!(meeting(&branch(1, 104, 4_900, &[]), &promoted), Meeting::GiveWay, "the loss was accepted");
        assert_eq!(meeting(&branch(1, 104, 5_100, &[]), &promoted), Meeting::Conflict { yields: false });
    }

    #[test]
    fn the_part_that_was_promoted_last_serves_unless_a_majority_has_kept_running() {
        use Backing::{Majority, Newer, OneNode};
        let promoted = branch(2, 120, 9_000, &[SPLIT]);
        let yields = |old: &Branch, backing, promoted_backing| {
            let old = Branch { backing, ..old.clone() };
            let promoted = Branch { backing: promoted_backing, ..promoted.clone() };
            let Meeting::Conflict { yields } = old.meets(&promoted) else { panic!("no conflict") };
            assert_eq!(promoted.meets(&old), Meeting::Conflict { yields: !yields });
            yields
        };
        let old = branch(1, 104, 5_100, &[]);
        assert!(yields(&old, OneNode, OneNode) && yields(&old, OneNode, Majority));
        assert!(!yields(&old, Majority, OneNode));
        assert!(!yields(&old, Newer, OneNode) && !yields(&old, OneNode, Newer), "the epochs alone decide");

        // The old node had taken over by itself before, once or twice.
        let takeover = |counter| Split { counter, index: 90, at: Some(Millis(1_000 * counter)) };
        for id in [1, 9] {
            let epoch = Epoch { counter: 2, id };
            assert!(yields(&Branch { epoch, ..branch(2, 104, 4_000, &[takeover(2)]) }, OneNode, OneNode));
        }
        let long_log = Split { index: 500, ..takeover(3) };
        assert!(yields(&branch(3, 600, 4_000, &[takeover(2), long_log]), OneNode, OneNode));
    }

    #[test]
    fn releases_read_each_others_branches() {
        use store::codec::{decode_known, encode};
        /// The fields, with the number of the backing.
        #[derive(Serialize)]
        struct Sent {
            node: u64,
            epoch: Epoch,
            splits: Vec<Split>,
            last: u64,
            changed: Millis,
            backing: u32,
        }

        let part = |backing| Branch { backing, ..branch(2, 120, 9_000, &[SPLIT]) };
        let epoch = part(Backing::Newer).epoch;
        let sent = |backing| {
            encode(&Sent { node: 1, epoch, splits: vec![SPLIT], last: 120, changed: Millis(9_000), backing }).unwrap()
        };
        for (number, backing) in [(1, Backing::OneNode), (2, Backing::Majority)] {
            assert_eq!(encode(&part(backing)).unwrap(), sent(number));
            assert_eq!(decode_known::<Branch>(&sent(number)).unwrap(), part(backing));
        }
        assert_eq!(decode_known::<Branch>(&sent(9)).unwrap(), part(Backing::Newer));
    }

    #[test]
    fn only_the_first_promotion_after_the_other_epoch_counts() {
        let second = Split { counter: 3, index: 150, at: Some(Millis(8_000)) };
        let promoted = branch(3, 160, 9_000, &[SPLIT, second]);
        assert_eq!(meeting(&branch(1, 110, 7_000, &[]), &promoted), Meeting::Conflict { yields: false });
        assert_eq!(meeting(&branch(2, 150, 7_000, &[SPLIT]), &promoted), Meeting::GiveWay);
    }

    #[test]
    fn a_decision_ends_a_conflict_and_two_promotions_are_a_conflict() {
        let decided = Split { counter: 3, index: 150, at: None };
        let kept = branch(3, 160, 9_000, &[SPLIT, decided]);
        assert_eq!(meeting(&branch(2, 200, 9_900, &[SPLIT]), &kept), Meeting::GiveWay);
        assert_eq!(meeting(&branch(1, 200, 9_900, &[]), &kept), Meeting::GiveWay);
        let one = branch(2, 120, 9_000, &[SPLIT]);
        let other = Branch { epoch: Epoch { counter: 2, id: 1 }, ..one.clone() };
        assert_eq!(meeting(&one, &other), Meeting::Conflict { yields: true });
        assert_eq!(one.meets(&one), Meeting::GoOn);
    }
}
