//! What the queue allows a request: one that waits, one that does not, and one that borrows.

use super::add_ons::{Jam, Unwinding};
use super::forecast::Forecast;
use super::plan::Plan;
use super::{Demand, Spot};
use crate::allocation::{RuleTarget, Substitution};
use crate::basics::{Cause, Denial, LicenseId, Millis, VirtualAccountId};
use crate::products::Instance;
use crate::state::{State, overridable};
use crate::terms::{License, OverUse};

/// When a demand is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Turn {
    Now,
    Later,
    /// Waiting for this license cannot help.
    Never(LicenseId, Cause),
}

/// What a request must leave of one license to the waiters.
#[derive(Clone, Copy, Default)]
pub(crate) struct Kept {
    seats: u64,
    /// The rest of its caps, if waiters have the same ones.
    below_cap: Option<u64>,
}

impl Kept {
    pub fn leaves(self, free: u64) -> u64 {
        free.saturating_sub(self.seats).min(self.below_cap.unwrap_or(u64::MAX))
    }
}

impl State {
    pub(crate) fn turn(&self, demand: &Demand<'_>, now: Millis) -> Turn {
        let mut licenses = demand.counts.iter().filter_map(|(license, _)| self.license(*license));
        let lost_its_lease = licenses.clone().any(|license| license.policy.lease_seconds == 0);
        let recovers = licenses.any(|license| self.has_unknown_holders(license, now));
        let mut excluded = self.excluded(demand).peekable();
        let is_excluded = excluded.peek().is_some();
        if is_excluded && excluded.all(|license| self.may_soon_be_allowed(demand.instance, license, now)) {
            return Turn::Later;
        }
        // Its next request learns of the new rule.
        if lost_its_lease || is_excluded || (!recovers && self.is_free(demand) && self.is_next(demand)) {
            return Turn::Now;
        }
        self.hopeless(demand).map_or(Turn::Later, |(license, cause)| Turn::Never(license, cause))
    }

    /// The licenses of a demand that a rule has denied since it began to wait.
    pub(crate) fn excluded(&self, demand: &Demand<'_>) -> impl Iterator<Item = LicenseId> {
        demand.counts.iter().map(|(license, _)| *license).filter(|license| self.is_excluded(demand.instance, *license))
    }

    /// Whether a demand could be served if nobody else waited.
    pub(crate) fn is_free(&self, demand: &Demand<'_>) -> bool {
        let instance = demand.instance;
        let within_limit = |&(id, count): &(LicenseId, u64)| {
            let limit = self.license(id).zip(self.free(instance.va, id));
            limit.is_none_or(|(license, free)| {
                self.lacking(instance, id, count) <= self.unreserved(instance, license, free)
            })
        };
        demand.counts.iter().all(within_limit) && Forecast::now(self, instance.va).fits(instance, &demand.counts)
    }

    fn is_next<'a>(&'a self, demand: &Demand<'a>) -> bool {
        let instance = demand.instance;
        let fits = |forecast: &mut Forecast<'a>| forecast.fits(instance, &demand.counts);
        let mut plan = Plan::new(self, instance.va);
        if plan.keep_before(demand, self.with_substitutes(&demand.counts).collect(), fits) {
            return true;
        }
        if !plan.is_jammed || !instance.leased().any(|seat| self.is_awaited(instance.va, seat.license)) {
            return false;
        }
        // A holder passes those who wait for its seats, or they would wait for each other.
        let mut plan = Plan::new(self, instance.va);
        plan.jam = Some(Jam::default());
        plan.keep_before(demand, self.index.queues.licenses(instance.va).collect(), fits)
            && plan.jam.is_some_and(|jam| jam.needs(instance))
    }

    fn hopeless(&self, demand: &Demand<'_>) -> Option<(LicenseId, Cause)> {
        let instance = demand.instance;
        let va = instance.va;
        let mut empty = Forecast::only(self, va, &self.index.holdings.none);
        if let Some(&(license, _)) = empty.missing(instance, &demand.counts).first() {
            return Some((license, Cause::NeverEnough));
        }
        // The forecast misses a reservation once names have filled its pool, and only substitutes are left.
        let is_kept = |&&(license, count): &&(LicenseId, u64)| self.is_assigned_or_reserved(instance, license, count);
        if let Some(&(license, _)) = demand.counts.iter().find(is_kept) {
            return Some((license, Cause::NeverEnough));
        }
        let is_full = |license: &LicenseId| self.index.queues.is_full(va, *license, demand.spot);
        if let Some(license) = demand.counts.iter().map(|(license, _)| *license).find(is_full) {
            return Some((license, Cause::QueueFull));
        }
        let blocks_others = instance.leased().any(|seat| self.is_awaited(va, seat.license));
        if !blocks_others || self.waits_separately(instance.id) {
            return None;
        }
        let mut unwinding = Unwinding::new(self, Forecast::only(self, va, &self.index.holdings.blocking));
        unwinding.obstacle(demand).map(|license| (license, Cause::Deadlock))
    }

    pub(crate) fn is_awaited(&self, va: VirtualAccountId, license: LicenseId) -> bool {
        self.group(&license).iter().any(|license| !self.index.queues.line(va, *license).is_empty())
    }

    /// How many more seats an instance can take without overage.
    pub(crate) fn purchased_room(&self, instance: &Instance, license: LicenseId) -> u64 {
        Forecast::now(self, instance.va).room(instance, license, &[])
    }

    /// The denial of a higher count by the rules of a substitute. The pools already have the `granted` counts of the
    /// same request, and the instance does not.
    pub(crate) fn denial_by_substitute(
        &self,
        instance: &Instance,
        license: LicenseId,
        count: u64,
        granted: &[(LicenseId, u64)],
    ) -> Option<Denial> {
        if !self.has_substitute_rules(instance.va, license) {
            return None;
        }
        let balances = &Forecast::now(self, instance.va).balances(instance, license, &[]);
        let held = &|id: LicenseId, target: &RuleTarget| {
            let own = granted.iter().find(|(other, _)| *other == id).map_or(instance.count(id), |(_, count)| *count);
            self.held_by_others(instance, id, target) + own
        };
        let rules = Substitution { state: self, instance, license, balances, held };
        let needed = self.lacking(instance, license, count);
        match rules.denial(needed)? {
            Denial::Unavailable { cause, .. } => Some(Denial::Unavailable { free: rules.room(needed), cause }),
            other => Some(other),
        }
    }

    /// The same if nothing were in use.
    pub(crate) fn lasting_denial_by_substitute(
        &self,
        instance: &Instance,
        license: LicenseId,
        count: u64,
    ) -> Option<Denial> {
        let mut empty = Forecast::only(self, instance.va, &self.index.holdings.none);
        empty.substitution(instance, license, &[], |rules| rules.denial(count))?
    }

    /// What the waiters keep from a request that does not wait, for each count that it raises.
    pub(crate) fn kept_from(&self, instance: &Instance, counts: &[(LicenseId, u64)]) -> Vec<(LicenseId, Kept)> {
        let mut taken = Vec::new();
        let mut kept = Vec::new();
        for (license, count) in self.contested(instance, counts) {
            let last = Demand { instance, spot: Spot::END, counts: Default::default() };
            let room = |forecast: &mut Forecast<'_>| forecast.room(instance, license, &taken);
            let mut plan = Plan::new(self, instance.va);
            let room_before = room(&mut plan.now);
            let cap_before = plan.now.below_cap(instance, license);
            if room_before > 0 {
                plan.keep_before(&last, self.group(&license).iter().copied().collect(), |forecast| room(forecast) > 0);
            }
            let room_after = room(&mut plan.now);
            let below_cap = plan.now.below_cap(instance, license).filter(|after| Some(*after) < cap_before);
            kept.push((license, Kept { seats: room_before.saturating_sub(room_after), below_cap }));
            let needed = self.lacking(instance, license, count);
            taken.extend((needed <= room_after).then_some((license, needed)));
        }
        kept
    }

    /// The counts that a request raises although somebody waits for their license.
    pub(crate) fn contested(
        &self,
        instance: &Instance,
        counts: &[(LicenseId, u64)],
    ) -> impl Iterator<Item = (LicenseId, u64)> {
        let raised = counts.iter().copied().filter(|(license, count)| *count > instance.count(*license));
        raised.filter(|(license, _)| self.is_awaited(instance.va, *license))
    }

    /// Whether a waiter would have to wait for the return of these seats. Overlapping borrowers could starve it.
    pub(crate) fn borrowing_delays_queue(&self, instance: &Instance, license: &License, count: u64) -> bool {
        overridable!(self, borrowing_delays_queue());
        let va = instance.va;
        let is_limited_seat = license.policy.lease_seconds > 0 && license.over_use() != OverUse::Allow;
        if !is_limited_seat || !self.is_awaited(va, license.id) {
            return false;
        }
        let mut before = Forecast::only(self, va, &self.index.holdings.borrowed);
        if count <= before.held(instance, license.id) {
            return false;
        }
        let mut after = Forecast::only(self, va, &self.index.holdings.borrowed);
        // The stored instance can have another user or label.
        self.instance(instance.id).inspect(|stored| after.assume(stored, license.id, 0));
        after.assume(instance, license.id, count);
        let mut demands = self.demands(va, self.group(&license.id).iter().copied().collect(), Spot::END);
        demands.any(|Demand { instance, counts, .. }| {
            let missing = after.missing(instance, &counts);
            !missing.is_empty() && missing != before.missing(instance, &counts)
        })
    }

    /// How many of the `free` licenses the waiters leave for a request.
    pub(crate) fn left_by_queue(
        &self,
        instance: &Instance,
        license: LicenseId,
        free: u64,
        admission: &Admission,
    ) -> u64 {
        overridable!(self, left_by_queue(self, instance, license, free));
        admission.kept.iter().find(|(id, _)| *id == license).map_or(free, |(_, kept)| kept.leaves(free))
    }
}

/// What the queue has decided about the licenses of a request, before any of them was taken.
#[derive(Default)]
pub(crate) struct Admission {
    /// These must not cause overage.
    pub awaited: Vec<LicenseId>,
    pub kept: Vec<(LicenseId, Kept)>,
}
