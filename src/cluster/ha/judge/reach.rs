//! Decides whether products reach a data node, from the probes of the other nodes.
//!
//! A failed probe may also be the fault of the node that has sent it, or of a firewall between the nodes that lets
//! products through. So it counts only beside a probe that works.

use super::facts::{Facts, Member};
use raft::{Outcome, Probe, Target};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reach {
    /// A witness, a node that is offline, or one whose peers have a version without probes.
    Unprobed,
    /// The first probe has no result yet.
    Pending,
    Reached,
    /// The probes prove nothing, for this reason.
    Unknown(String),
    Unreached(String),
}

impl Member {
    pub(super) fn probe(&self, node: u64, target: Target) -> Option<&Outcome> {
        let mut probes = self.probing.as_ref()?.probes.iter();
        probes.find(|probe| probe.node == node && probe.target == target).map(|probe| &probe.outcome)
    }

    /// Why its vote would come too late, although it acknowledges entries.
    #[must_use]
    pub fn slow_disk(&self) -> Option<&str> {
        self.failure(self.id, Probe::OWN_DISK)
    }

    /// Whether this member reports that it can call `node`.
    #[must_use]
    pub fn reaches(&self, node: u64) -> bool {
        // A member that lags may not know the node at all.
        let is_informed = self.here && self.probing.is_some() && self.behind == 0 && self.leader.is_some();
        is_informed && self.failure(node, Target::Raft).is_none()
    }

    pub(super) fn failure(&self, node: u64, target: Target) -> Option<&str> {
        if let Outcome::Fails(why) = self.probe(node, target)? { Some(why) } else { None }
    }
}

impl Facts {
    #[must_use]
    pub fn reach(&self, member: &Member) -> Reach {
        let Some(own) = member.probing.as_ref().filter(|_| member.here && !member.witness) else {
            return Reach::Unprobed;
        };
        if let Some(why) = self.lacks_route(member).or_else(|| self.unbalanced(member)) {
            return Reach::Unreached(why);
        }
        let held = self.seen(member, Target::VirtualAddress).filter(|_| self.active == Some(member.id));
        let reach = match (held, &own.misplaced, self.seen(member, Target::Product)) {
            (Some(Outcome::Answers | Outcome::Wavers), ..) => Reach::Reached,
            (_, Some(why), _) => return Reach::Unreached(why.clone()),
            (Some(Outcome::Fails(why)), _, Some(Outcome::Answers)) => Reach::Unreached(why),
            (.., Some(Outcome::Answers | Outcome::Wavers)) => Reach::Reached,
            (.., Some(Outcome::Fails(why))) => self.behind_a_silent_port(member, why),
            (.., None) => {
                let probes = |other: &Member| other.here && other.probing.is_some() && other.trouble.is_none();
                let probed = self.members.iter().any(|other| other.id != member.id && !other.retired && probes(other));
                if probed && own.product.is_some() { Reach::Pending } else { Reach::Unprobed }
            }
        };
        match reach {
            // A hand-over would only move the load to the next node.
            Reach::Unreached(_) if own.busy => Reach::Unknown("it does not even answer its own probes in time".into()),
            reach => reach,
        }
    }

    /// A site may have no router, so this counts only beside a data node that has one.
    fn lacks_route(&self, member: &Member) -> Option<String> {
        let why = member.failure(member.id, Target::Route)?;
        let is_routed = |m: &&Member| m.here && !m.witness && m.probe(m.id, Target::Route) == Some(&Outcome::Answers);
        Some(format!("{why}, unlike {}", self.members.iter().find(is_routed)?.name))
    }

    /// Why a data node and another voter, which both answer here, could not elect one of them.
    #[must_use]
    pub fn broken_link(&self, member: &Member) -> Option<String> {
        let counts = |m: &&Member| m.here && !m.leaves() && self.votes(m.id);
        let member = Some(member).filter(|m| counts(m) && !m.witness)?;
        let fails = |from: &Member, to: &Member| {
            Some(format!("{} does not reach {} at {}", from.name, to.name, from.failure(to.id, Target::Raft)?))
        };
        // Between two data nodes, only the caller is blamed.
        let either = |other: &Member| fails(member, other).or_else(|| fails(other, member).filter(|_| other.witness));
        self.members.iter().filter(counts).find_map(either)
    }

    /// Why a voter is too far away from all others to vote in time. In a pair, the standby is blamed.
    #[must_use]
    pub fn distance(&self, member: &Member) -> Option<String> {
        if self.active == Some(member.id) {
            return None;
        }
        let measured = |from: &Member, to: &Member| from.report()?.distant.get(&to.id).copied();
        let others = self.members.iter().filter(|other| other.id != member.id && other.here && self.votes(other.id));
        let round_trips: Option<Vec<u64>> =
            others.map(|other| measured(other, member).or_else(|| measured(member, other))).collect();
        let shortest = round_trips?.into_iter().min()?;
        Some(format!("it is too far away to vote in time: a round trip takes over {shortest} ms"))
    }

    /// Why the last takeover of a standby has failed. Such a fault may show only while the node is active.
    #[must_use]
    pub fn failed_takeover(&self, member: &Member) -> Option<String> {
        if self.active == Some(member.id) {
            return None;
        }
        member.report()?.failed_takeover
    }

    /// Whether this node follows, but a data node that answers it cannot call it, as while DNS has its old address.
    /// In an idle cluster it lacks no entry, so only the other's report shows this.
    #[must_use]
    pub fn is_unheard(&self) -> bool {
        let misses = |other: &Member| other.here && !other.witness && other.failure(self.me, Target::Raft).is_some();
        self.active.is_some_and(|active| active != self.me) && self.others().any(misses)
    }

    /// No other node gets an answer from the product port of `member`.
    fn behind_a_silent_port(&self, member: &Member, why: String) -> Reach {
        let others = || self.members.iter().filter(|m| m.id != member.id && m.here && !m.witness && !m.retired);
        if others().any(|other| self.seen(other, Target::Product) == Some(Outcome::Answers)) {
            return Reach::Unreached(why);
        }
        if !matches!(self.seen(member, Target::Admin), Some(Outcome::Fails(_))) {
            return Reach::Unknown(why);
        }
        // The nodes have lost each other on the public network. Other hosts there tell which one is cut off.
        let hears = |m: &Member| matches!(self.seen(m, Target::Neighbours), Some(Outcome::Answers | Outcome::Wavers));
        let deaf = |m: &Member| matches!(self.seen(m, Target::Neighbours), Some(Outcome::Fails(_)));
        match hears(member) {
            true if others().any(deaf) => Reach::Reached,
            true => Reach::Unknown(why),
            false => Reach::Unreached(format!("{why}, and its public network seems to be down")),
        }
    }

    /// The outcome of all probes of one target. One answer is enough.
    #[must_use]
    pub fn seen(&self, member: &Member, target: Target) -> Option<Outcome> {
        let mut wavers = false;
        let mut failure = None;
        let mut by = Vec::new();
        let may_tell = |m: &&Member| m.here && !m.retired && (m.id == member.id) == (target == Target::Neighbours);
        for observer in self.members.iter().filter(may_tell) {
            match observer.probe(member.id, target) {
                Some(Outcome::Answers) => return Some(Outcome::Answers),
                Some(Outcome::Wavers) => wavers = true,
                Some(Outcome::Fails(_)) if observer.has_worse_link() => wavers = true,
                // Its own problem may be the cause.
                Some(Outcome::Fails(why)) if observer.trouble.is_none() => {
                    failure.get_or_insert(why);
                    by.push(observer.name.as_str());
                }
                Some(Outcome::Fails(_)) | None => {}
            }
        }
        let fails = failure.map(|why| Outcome::Fails(format!("{why}, as seen from {}", by.join(" and "))));
        fails.or(wavers.then_some(Outcome::Wavers))
    }

    /// Why products do not reach a member.
    #[must_use]
    pub fn unreached(&self, member: &Member) -> Option<String> {
        let Reach::Unreached(why) = self.reach(member) else { return None };
        Some(format!("products cannot reach it: {why}"))
    }

    /// Why nothing may be promised about a member. The text follows its name. It still takes over if no other node
    /// can, because the probes may be wrong.
    #[must_use]
    pub fn doubt(&self, member: &Member) -> Option<String> {
        let pending = || (self.reach(member) == Reach::Pending).then(|| "is being checked".to_owned());
        let problem = self.lossy_link(member).or_else(|| self.unreached(member)).or_else(|| self.broken_link(member));
        problem.map(|why| format!("has a problem: {why}")).or_else(pending)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Target::*;
    use raft::{Probe, Probing};

    /// The data nodes 1 (active) and 2, and the witness 3 if it sends probes. A probe is (by, of, target, answers).
    fn cluster(probes: &[(u64, u64, Target, bool)]) -> Facts {
        let member = |id: u64| {
            let probe = |&(_, node, target, answers): &(u64, u64, Target, bool)| Probe {
                node,
                target,
                outcome: if answers { Outcome::Answers } else { Outcome::Fails("silent".into()) },
            };
            let probes = probes.iter().filter(|(by, ..)| *by == id).map(probe).collect();
            let probing = Some(Probing { product: Some(([10, 0, 0, 1], 443).into()), probes, ..Probing::default() });
            Member {
                id,
                name: format!("n{id}"),
                witness: id == 3,
                replicates: true,
                here: true,
                probing,
                ..Member::default()
            }
        };
        let ids = 1..=probes.iter().fold(2, |most, (by, ..)| most.max(*by));
        let (members, voters) = (ids.clone().map(member).collect(), vec![ids.collect()]);
        Facts { me: 1, members, voters, active: Some(1), deployed: true, ..Facts::default() }
    }

    fn words(facts: &Facts) -> [String; 2] {
        [0, 1].map(|n| format!("{:?}", facts.reach(&facts.members[n])).split('(').next().unwrap().to_owned())
    }

    #[test]
    fn a_failed_probe_counts_only_beside_one_that_works() {
        assert_eq!(words(&cluster(&[])), ["Pending", "Pending"]);
        assert_eq!(words(&cluster(&[(1, 2, Product, false), (2, 1, Product, true)])), ["Reached", "Unreached"]);
        let apart = [(1, 2, Product, false), (2, 1, Product, false)];
        let with = |more: &[_]| words(&cluster(&[&apart[..], more].concat()));
        assert_eq!(with(&[(1, 2, Admin, true), (2, 1, Admin, true)]), ["Unknown", "Unknown"]);
        assert_eq!(with(&[(3, 1, Product, false), (3, 2, Product, true)]), ["Unreached", "Reached"]);
        assert_eq!(with(&[(3, 1, Product, true), (3, 2, Product, true)]), ["Reached", "Reached"]);
        let cut = [(1, 2, Admin, false), (2, 1, Admin, false)];
        assert_eq!(with(&cut), ["Unreached", "Unreached"]);
        let hear = |one, two| with(&[&cut[..], &[(1, 1, Neighbours, one), (2, 2, Neighbours, two)]].concat());
        assert_eq!(hear(false, true), ["Unreached", "Reached"]);
        assert_eq!(hear(true, true), ["Unknown", "Unknown"]);
    }

    #[test]
    fn a_busy_node_is_not_blamed_and_a_doubtful_one_still_takes_over() {
        let mut facts = cluster(&[(2, 1, VirtualAddress, false), (2, 1, Product, true), (1, 2, Product, false)]);
        assert_eq!(words(&facts), ["Unreached", "Unreached"]);
        assert_eq!((facts.safe_to_promote().count(), facts.successor().map(|m| m.id)), (0, Some(2)));
        facts.members[0].probing.as_mut().unwrap().busy = true;
        assert_eq!(words(&facts)[0], "Unknown");
    }
}
