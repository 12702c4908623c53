//! How near each waiter is to its turn. This only paces the waiters, and never decides who is served.
//!
//! Suppose 200 jobs of a team wait at its cap, and behind them one of Bob. Bob's queue position is 201, but his rank is
//! 1, because no earlier waiter could take a seat that another user frees. The team's jobs have the ranks 1 to 200.
//!
//! A rank that is too low only costs polls, and one that is too high leaves a seat idle. So an earlier waiter counts
//! only if it lacks the same thing and would get it first.

use super::plan::Plan;
use super::{Demand, Spot};
use crate::allocation::{RuleKind, RuleTarget};
use crate::basics::{InstanceId, LicenseId, VirtualAccountId};
use crate::products::Instance;
use crate::state::State;
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// A set of demands that are served in their order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Contest {
    /// They lack seats of a pool.
    Pool(LicenseId),
    /// The part of `Pool` that could use the seats of one reservation.
    Reservation(LicenseId, RuleTarget),
    /// The part of `Pool` that holds seats, and passes the others in a jam.
    Holders(LicenseId),
    /// They wait for room under a cap.
    Cap(LicenseId, RuleTarget),
    /// They want the same counts under the same rules. This also ranks those for which nothing is kept.
    Alike(Vec<(LicenseId, u64)>, Vec<RuleTarget>),
}

/// One pass over the queues of a virtual account.
struct Ranking<'a> {
    state: &'a State,
    plan: Plan<'a>,
    /// How many demands each contest has so far.
    contenders: BTreeMap<Contest, u64>,
    /// How many are ahead of the first demand of each user or device that shares its seats.
    ahead_of_sharer: BTreeMap<(LicenseId, String), u64>,
}

impl State {
    /// The rank of each waiter of a virtual account: 1, plus the earlier waiters that could take the seats that it
    /// lacks. This reads all queues once, so keep the result for many polls.
    #[must_use]
    pub fn queue_ranks(&self, va: VirtualAccountId) -> BTreeMap<InstanceId, u64> {
        let plan = Plan::new(self, va);
        let mut ranking = Ranking { state: self, plan, contenders: BTreeMap::new(), ahead_of_sharer: BTreeMap::new() };
        let mut ranks = BTreeMap::new();
        for demand in self.demands(va, self.index.queues.licenses(va).collect(), Spot::END) {
            let rank = ranking.add(&demand) + 1;
            // A product that waits separately must hear of its first turn.
            let lowest = ranks.entry(demand.instance.id).or_insert(rank);
            *lowest = rank.min(*lowest);
        }
        ranks
    }
}

impl<'a> Ranking<'a> {
    /// Adds the next demand of the queue, and returns how many are ahead of it.
    fn add(&mut self, demand: &Demand<'a>) -> u64 {
        let instance = demand.instance;
        let mut ahead = 0;
        let mut scarce = SmallVec::<_, 2>::new();
        let mut full_caps = SmallVec::<_, 2>::new();
        for &(license, count) in &demand.counts {
            if self.plan.now.lacks_seats(instance, license, count) {
                scarce.push(license);
            }
            ahead = ahead.max(self.ahead_for_seats(instance, license, count, scarce.contains(&license)));
            for cap in self.plan.now.full_caps(instance, license, count) {
                let contest = Contest::Cap(license, cap.target);
                ahead = ahead.max(self.count(&contest));
                full_caps.push((cap.rank, contest));
            }
        }
        if demand.is_plain() {
            ahead = ahead.max(self.join(self.alike(demand)));
        }
        if self.state.excluded(demand).next().is_some() || !self.plan.collects(demand) {
            return ahead;
        }
        // A demand leaves its other caps to later ones.
        if let Some((_, first_cap)) = full_caps.into_iter().min() {
            self.join(first_cap);
        }
        for license in self.plan.keep(demand) {
            if scarce.contains(&license) && !self.is_limited_by_substitute(instance, license) {
                self.join(Contest::Pool(license));
                for contest in self.parts_of_pool(instance, license) {
                    self.join(contest);
                }
            }
        }
        ahead
    }

    fn count(&self, contest: &Contest) -> u64 {
        self.contenders.get(contest).copied().unwrap_or(0)
    }

    /// Adds a demand to a contest, and returns how many were there before.
    fn join(&mut self, contest: Contest) -> u64 {
        let contenders = self.contenders.entry(contest).or_default();
        *contenders += 1;
        *contenders - 1
    }

    /// How many are ahead on the shortest way to the seats of one license.
    fn ahead_for_seats(&mut self, instance: &Instance, license: LicenseId, count: u64, is_scarce: bool) -> u64 {
        let mut ahead = 0;
        if is_scarce {
            let parts = self.parts_of_pool(instance, license);
            ahead = parts.iter().map(|part| self.count(part)).fold(self.count(&Contest::Pool(license)), u64::min);
        }
        let Some((.., name)) = self.state.sharing_group(instance, license) else { return ahead };
        if self.state.lacking(instance, license, count) == 0 {
            return ahead;
        }
        // The seat that is kept for an earlier job of the same user is not scarce for this one, but comes no sooner.
        let ahead_of_first = *self.ahead_of_sharer.entry((license, name)).or_insert(ahead);
        if is_scarce { ahead } else { ahead_of_first }
    }

    /// The contests through which an instance can pass others that lack the same license.
    fn parts_of_pool(&self, instance: &Instance, license: LicenseId) -> SmallVec<Contest, 2> {
        let is_reserved = |target: &RuleTarget| self.has_rule(instance.va, license, RuleKind::Reserve, target);
        let reservations = instance.targets().filter(is_reserved).map(|target| Contest::Reservation(license, target));
        let may_pass_jam = self.plan.is_jammed && instance.leased().next().is_some();
        reservations.chain(may_pass_jam.then_some(Contest::Holders(license))).collect()
    }

    fn alike(&self, Demand { instance, counts, .. }: &Demand<'_>) -> Contest {
        let kinds = [RuleKind::Cap, RuleKind::Reserve, RuleKind::Allow, RuleKind::Deny];
        let has_rule = |target: &RuleTarget| {
            let has_kind = |kind| counts.iter().any(|(license, _)| self.has_rule(instance.va, *license, kind, target));
            kinds.into_iter().any(has_kind)
        };
        Contest::Alike(counts.to_vec(), instance.targets().filter(has_rule).collect())
    }

    /// Whether a rule of this kind applies to a target, for a license or one that substitution connects with it.
    fn has_rule(&self, va: VirtualAccountId, license: LicenseId, kind: RuleKind, target: &RuleTarget) -> bool {
        let mut all_rules = self.state.group(&license).iter().filter_map(|id| self.state.rules(va, *id));
        all_rules.any(|rules| if kind == RuleKind::Cap { rules.cap(target) } else { rules.get(kind, target) }.is_some())
    }

    /// Whether a rule could keep an instance from a freed seat of a substitute.
    fn is_limited_by_substitute(&self, instance: &Instance, license: LicenseId) -> bool {
        let mut others = self.state.connected(license).iter().filter(|other| **other != license);
        others.any(|other| self.state.is_excluded(instance, *other) || self.state.caps(instance, *other).count() > 0)
    }
}
