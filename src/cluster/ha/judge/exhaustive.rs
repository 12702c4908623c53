//! Tests the judge with every small cluster: up to three nodes, with or without a witness, with every state of each
//! node and every set of voters, also during a change of the voters. The tests calculate the right result in
//! another way and compare it.

use super::{Facts, Member, Step};
use raft::{Leaving, Outcome, Probe, Probing};
use std::collections::BTreeSet;
use std::time::Duration;

/// The state of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Is {
    Well,
    Away,
    /// Its disk, its interface or its clock has a problem.
    Troubled,
    /// Its disk hangs: it answers, but acknowledges nothing.
    Stuck,
    Behind,
    /// It will soon be offline, but still runs.
    Leaving,
    Stopped,
    /// It was removed permanently, but still runs.
    Removed,
    RemovedAway,
    /// It has joined, but is not yet a full member.
    Joined,
}

const ALL: [Is; 10] = [
    Is::Well,
    Is::Away,
    Is::Troubled,
    Is::Stuck,
    Is::Behind,
    Is::Leaving,
    Is::Stopped,
    Is::Removed,
    Is::RemovedAway,
    Is::Joined,
];

impl Is {
    /// Whether it can acknowledge anything.
    const fn alive(self) -> bool {
        !matches!(self, Self::Away | Self::Stuck | Self::Stopped | Self::RemovedAway)
    }

    fn member(self, id: u64, witness: bool) -> Member {
        let leaving = matches!(self, Self::Leaving | Self::Stopped);
        Member {
            id,
            name: format!("n{id}"),
            witness,
            replicates: self != Self::Joined,
            here: self.alive() || self == Self::Stuck,
            stuck: self == Self::Stuck,
            seen: true,
            behind: if self == Self::Behind { 1_000_000 } else { 0 },
            in_step: !matches!(self, Self::Behind | Self::Away | Self::Stopped | Self::RemovedAway),
            unconfirmed: false,
            trouble: matches!(self, Self::Troubled | Self::Stuck).then(|| "a disk".to_owned()),
            differs: false,
            leaving: if leaving { Leaving::Stops } else { Leaving::Stays },
            retired: matches!(self, Self::Removed | Self::RemovedAway),
            ..Member::default()
        }
    }
}

/// A cluster from the view of the node that serves. If none serves, from the view of the first data node.
#[derive(Clone, Debug)]
struct World {
    nodes: Vec<(u64, bool, Is)>,
    voters: Vec<BTreeSet<u64>>,
    active: Option<u64>,
}

type Ids = BTreeSet<u64>;

impl World {
    fn alive(&self) -> Ids {
        self.nodes.iter().filter(|(.., is)| is.alive()).map(|(id, ..)| *id).collect()
    }

    /// Counts the votes.
    fn agree(&self, alive: &Ids) -> bool {
        self.voters.iter().all(|set| 2 * set.iter().filter(|id| alive.contains(id)).count() > set.len())
    }

    /// A node that would serve if only these nodes were alive.
    fn server(&self, alive: &Ids) -> Option<u64> {
        let fit = |(id, witness, is): &(u64, bool, Is)| {
            !witness && *is == Is::Well && alive.contains(id) && self.voters.iter().all(|set| set.contains(id))
        };
        self.nodes.iter().find(|node| fit(node)).map(|(id, ..)| *id).filter(|_| self.agree(alive))
    }

    fn facts(&self) -> Facts {
        Facts {
            me: self.active.unwrap_or(1),
            members: self.nodes.iter().map(|(id, witness, is)| is.member(*id, *witness)).collect(),
            voters: self.voters.clone(),
            active: self.active,
            deployed: true,
            ..Facts::default()
        }
    }

    fn set(&mut self, id: u64, to: Is) {
        self.nodes.iter_mut().filter(|node| node.0 == id).for_each(|node| node.2 = to);
    }

    /// Takes the steps of the judge until there are no more, and checks the cluster after each step.
    fn settle(&mut self) {
        let begin = self.clone();
        for _ in 0..12 {
            let Some(step) = self.facts().step() else { return };
            match step {
                Step::Settle => drop(self.voters.remove(0)),
                Step::Add(id) => self.set(id, Is::Well),
                Step::Forget(id) => self.nodes.retain(|node| node.0 != id),
                Step::Vote(wanted) => {
                    self.voters.push(wanted.clone());
                    assert!(self.agree(&self.alive()), "{begin:?}\nhas no quorum on the way to {wanted:?}: {self:?}");
                    self.voters.remove(0);
                }
            }
            let active = self.active.unwrap();
            assert!(self.agree(&self.alive()), "{begin:?}\nends service: {self:?}");
            assert!(self.voters.iter().all(|set| set.contains(&active)), "{begin:?}\ntakes its own vote: {self:?}");
        }
        panic!("{begin:?}\nnever ends: {self:?}");
    }
}

/// All sets of voters with a data node, among the nodes that receive the log.
fn sets(nodes: &[(u64, bool, Is)]) -> Vec<Ids> {
    let may: Vec<_> = nodes.iter().filter(|(.., is)| *is != Is::Joined).collect();
    let subset = |mask: usize| may.iter().enumerate().filter(move |(n, _)| mask >> n & 1 == 1).map(|(_, node)| **node);
    let with_data = (0..1_usize << may.len()).filter(|mask| subset(*mask).any(|(_, witness, _)| !witness));
    with_data.map(|mask| subset(mask).map(|(id, ..)| id).collect()).collect()
}

/// Calls `look` for every cluster.
fn each(mut look: impl FnMut(World)) {
    let mut count = 0;
    for size in 1..=3_usize {
        for state in 0..ALL.len().pow(u32::try_from(size).unwrap()) {
            let is = |n: usize| ALL[state / ALL.len().pow(u32::try_from(n).unwrap()) % ALL.len()];
            for witness in [false, true] {
                let nodes: Vec<_> = (0..size).map(|n| (n as u64 + 1, witness && n == 2, is(n))).collect();
                let sets = sets(&nodes);
                let settled = sets.iter().map(|set| vec![set.clone()]);
                let joint =
                    sets.iter().flat_map(|a| sets.iter().filter(move |b| *b != a).map(|b| vec![a.clone(), b.clone()]));
                for voters in settled.chain(joint) {
                    let mut world = World { nodes: nodes.clone(), voters, active: None };
                    world.active = world.server(&world.alive());
                    count += 1;
                    look(world);
                }
            }
        }
    }
    assert!(count > 40_000, "only {count} clusters were tried");
}

/// Calls `look` for every cluster as each running node sees it, with each data node as the active one and with none.
/// Each well node in turn also gets a slow disk, or starves.
pub fn each_view(mut look: impl FnMut(&Facts)) {
    let why = "a slow disk".to_owned();
    let flaws: [&dyn Fn(&mut Member); 2] = [&|member| member.late = Some(Duration::from_secs(4)), &|member| {
        let probe = Probe { node: member.id, target: Probe::OWN_DISK, outcome: Outcome::Fails(why.clone()) };
        member.probing = Some(Probing { probes: vec![probe], ..Probing::default() });
    }];
    each(|world| {
        let is_removed = |id: u64| world.facts().member(id).is_some_and(|member| member.retired);
        // A node that knows of its own removal shows that instead, and the last data node cannot be removed.
        if is_removed(1) || is_removed(3) && world.nodes[2].1 {
            return;
        }
        // A change of the voters adds nothing to the words of a flaw, and would take ten times as long.
        let flawed = world.nodes.iter().filter(|(.., is)| *is == Is::Well && world.voters.len() == 1);
        let mut variants = vec![world.facts()];
        for ((id, ..), flaw) in flawed.flat_map(|node| flaws.map(|flaw| (node, flaw))) {
            let mut facts = world.facts();
            facts.members.iter_mut().filter(|member| member.id == *id).for_each(flaw);
            variants.push(facts);
        }
        for mut facts in variants {
            let here = facts.here();
            let may_lead = |m: &&Member| m.here && !m.witness && facts.votes(m.id) && world.agree(&here);
            let leaders: Vec<_> = facts.members.iter().filter(may_lead).map(|m| Some(m.id)).chain([None]).collect();
            // The data nodes differ only in their numbers, so one of them is enough.
            let viewers = world.nodes.iter().filter(|(id, witness, _)| (*id == 1 || *witness) && here.contains(id));
            for (me, ..) in viewers {
                for active in &leaders {
                    (facts.me, facts.active) = (*me, *active);
                    look(&facts);
                }
            }
        }
    });
}

fn without(alive: &Ids, failed: usize) -> Ids {
    alive.iter().enumerate().filter(|(n, _)| failed >> n & 1 == 0).map(|(_, id)| *id).collect()
}

#[test]
fn a_node_serves_after_the_tolerated_failures_but_perhaps_not_after_one_more() {
    each(|world| {
        let (alive, tolerated) = (world.alive(), world.facts().tolerated());
        let serves = |failed: usize| world.server(&without(&alive, failed)).is_some();
        let of = |count: u32| (0..1_usize << alive.len()).filter(move |failed| failed.count_ones() == count);
        if tolerated > 0 || world.active.is_some() {
            assert!(of(tolerated).all(serves), "{world:?}: {tolerated} failures are not tolerated");
            assert!(!of(tolerated + 1).all(serves), "{world:?}: more than {tolerated} failures are tolerated");
        }
    });
}

#[test]
fn with_a_voter_whose_disk_hangs_the_active_node_stays_active_but_commits_nothing() {
    each(|mut world| {
        let answers = |(.., is): &&(u64, bool, Is)| is.alive() || *is == Is::Stuck;
        world.active = world.server(&world.nodes.iter().filter(answers).map(|(id, ..)| *id).collect());
        assert_eq!(world.facts().stands_still(), !world.agree(&world.alive()), "{world:?}");
    });
}

#[test]
fn a_leader_whose_disk_begins_to_hang_keeps_its_vote() {
    each(|mut world| {
        let Some(active) = world.active else { return };
        world.set(active, Is::Stuck);
        if let Some(Step::Vote(voters)) = world.facts().step() {
            assert!(voters.contains(&active), "{world:?}");
        }
    });
}

#[test]
fn the_steps_of_the_leader_end_and_never_interrupt_service() {
    each(|mut world| {
        if world.active.is_none() {
            return;
        }
        let before = world.facts().tolerated();
        let nobody_leaves =
            !world.nodes.iter().any(|(.., is)| matches!(is, Is::Leaving | Is::Removed | Is::RemovedAway));
        world.settle();
        assert_eq!(world.voters.len(), 1, "{world:?} has not completed its change");
        let after = world.facts().tolerated();
        assert!(!nobody_leaves || after >= before, "{world:?} tolerates {after} failures, and did {before}");
        // Every healthy member with the log has its vote again. A witness votes only together with two data nodes.
        let voters = &world.voters[0];
        let data = world.nodes.iter().filter(|(id, witness, _)| !witness && voters.contains(id)).count();
        for (id, witness, is) in &world.nodes {
            assert!(*is != Is::Well || voters.contains(id) || (*witness && data < 2), "{world:?}: {id} has no vote");
            assert!(!matches!(is, Is::Removed | Is::RemovedAway) || !voters.contains(id), "{world:?}: {id} has a vote");
        }
    });
}

#[test]
fn all_members_are_well_only_when_the_voters_are_final() {
    each(|mut world| {
        if world.active.is_none() || world.nodes.iter().any(|(.., is)| *is != Is::Well) {
            return;
        }
        let mut facts = world.facts();
        world.settle();
        // An entry may be on its way to any member, and a follower sees no acknowledgements at all.
        for in_step in 0..1_u64 << facts.members.len() {
            facts.members.iter_mut().for_each(|m| m.in_step = in_step >> (m.id - 1) & 1 == 1);
            assert_eq!(facts.members.iter().all(|m| facts.is_well(m)), facts.voters == world.voters, "{facts:?}");
        }
    });
}

#[test]
fn licenses_are_served_after_a_node_was_allowed_to_leave() {
    each(|world| {
        if world.active.is_none() || world.voters.len() > 1 {
            return;
        }
        for id in world.alive() {
            let facts = world.facts();
            if facts.needed(id).is_some() {
                continue;
            }
            let mut world = world.clone();
            world.set(id, Is::Leaving);
            if world.active == Some(id) {
                // It hands over first.
                world.active = facts.successor().map(|successor| successor.id);
                assert_ne!(world.active, None, "{world:?}: {id} may leave, but no node takes over");
            }
            world.settle();
            world.set(id, Is::Stopped);
            assert!(world.agree(&world.alive()), "{world:?}: without {id} no node serves");
        }
    });
}

#[test]
fn only_a_node_that_could_serve_is_called_safe_to_promote() {
    each(|world| {
        for successor in world.facts().safe_to_promote() {
            let (_, witness, is) = world.nodes.iter().find(|node| node.0 == successor.id).unwrap();
            let votes = world.voters.iter().all(|set| set.contains(&successor.id));
            assert!(!witness && *is == Is::Well && votes && world.agree(&world.alive()), "{world:?}: {}", successor.id);
        }
    });
}

#[test]
fn a_node_in_trouble_never_fences_and_no_node_is_promoted_if_there_is_a_majority() {
    each(|world| {
        for (me, witness, is) in world.nodes.iter().filter(|(.., is)| is.alive()) {
            let facts = Facts { me: *me, ..world.facts() };
            if facts.may_fence() {
                assert!(*is == Is::Well || *is == Is::Behind, "{world:?}: {me} fences");
            }
            if facts.stakes().is_ok() {
                assert!(!witness && !world.agree(&world.alive()), "{world:?}: {me} may be promoted");
            }
        }
    });
}
