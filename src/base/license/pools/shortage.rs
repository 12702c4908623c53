//! Since when a pool has too few licenses, and when its products must stop.
//!
//! Both follow from the terms: products stop at the first time at which the terms, each extended by its own grace
//! period, no longer cover the use. The shortage dates from the end of the term that runs out then. Only the use that no
//! term explains has a stored date ([`Excess`]).

use super::supply::Lapse;
use super::{Excess, Pool};
use crate::basics::{Millis, VirtualAccountId};
use crate::frozen::version_11;
use crate::state::{State, overridable};
use crate::terms::{ENFORCE_AFTER, License, OverUse};
use smallvec::SmallVec;

/// For how long the extended terms cover a use. A longer time sorts later.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cover {
    Never,
    Until(Lapse),
    Always,
}

/// A use of one license, and the grace period with which the terms count for it.
#[derive(Clone, Copy)]
struct Use<'a> {
    va: VirtualAccountId,
    license: &'a License,
    count: u64,
    rule: OverUse,
    grace: u64,
    /// Whether the use of connected licenses counts too.
    beside_others: bool,
}

impl State {
    /// The uses that must all be covered. Products of a connected license with a longer grace period live on the ended
    /// terms for that long, and displace nobody. For the license itself, only its own grace period counts, as it does in
    /// the vendor's proof.
    fn uses<'a>(
        &self,
        va: VirtualAccountId,
        license: &'a License,
        count: u64,
        rule: OverUse,
    ) -> impl Iterator<Item = Use<'a>> {
        let own = license.policy.grace();
        // With `Allow`, any term is enough.
        let (count, beside_others) = if rule == OverUse::Allow { (1, false) } else { (count, true) };
        let others = self.connected(license.id).iter().filter(|id| beside_others && self.in_use(va, **id) > 0);
        let longest = others.filter_map(|id| Some(self.license(*id)?.policy.grace())).fold(own, u64::max);
        let together = Use { va, license, count, rule, grace: longest, beside_others };
        let alone = (longest > own).then_some(Use { grace: own, beside_others: false, ..together });
        alone.into_iter().chain([together])
    }

    /// How many licenses a use lacks if each pool of its group has `supply`.
    fn missing(&self, wanted: Use<'_>, supply: impl Fn(&Pool) -> u64) -> u64 {
        let Use { va, license, count, rule, beside_others, .. } = wanted;
        let supply = |id| self.pool(va, id).map_or(0, &supply);
        let others = |id| if beside_others { self.in_use(va, id) } else { 0 };
        let own = |id| supply(id).cast_signed() - if id == license.id { count } else { others(id) }.cast_signed();
        let group = self.group(&license.id);
        let balance = if group.len() == 1 { own(license.id) } else { self.substituted(group, own).1[&license.id] };
        let tolerated = if rule == OverUse::Refuse { 0 } else { rule.beyond(supply(license.id)).unwrap_or(0) };
        balance.min(0).unsigned_abs().saturating_sub(tolerated)
    }

    /// For how long the terms cover `count` of a license. A renewal after a gap counts only once it has started.
    fn cover(&self, va: VirtualAccountId, license: &License, count: u64, rule: OverUse) -> Cover {
        let coverage = self.coverage(va, license.id, count, rule);
        let (unpaid_from, earliest) = match coverage.will_lose {
            _ if !coverage.is_enough => (self.meta.expiry, Millis(0)),
            Some(end) => (end, Millis(end.0 - 1)),
            None => return Cover::Always,
        };
        let covers = self.uses(va, license, count, rule).map(|wanted| {
            let terms = |pool| self.extended(pool, wanted.grace, unpaid_from);
            let is_covered_after =
                |time| self.missing(wanted, |pool| self.extended(pool, wanted.grace, unpaid_from).peak(time)) == 0;
            if !is_covered_after(earliest) {
                return Cover::Never;
            }
            let pools = self.group(&license.id).iter().filter_map(|id| self.pool(va, *id));
            let mut lapses = SmallVec::<_, 8>::from_iter(pools.flat_map(|pool| terms(pool).lapses_after(earliest)));
            // Of the terms that stop together, the last one to end has caused the shortage.
            lapses.sort_unstable_by_key(|lapse| (lapse.stop, std::cmp::Reverse(lapse.end)));
            let first_uncovered = lapses.partition_point(|lapse| is_covered_after(lapse.stop));
            lapses.get(first_uncovered).map_or(Cover::Always, |lapse| Cover::Until(*lapse))
        });
        covers.min().unwrap_or(Cover::Never)
    }

    /// The end of the term that has caused the part of a shortage which is no [`Excess`].
    fn shortage_lapse(&self, pool: &Pool) -> Option<Lapse> {
        let excess = pool.excess.map_or(0, |excess| excess.quantity);
        if excess >= pool.shortage() {
            return None;
        }
        let license = self.license(pool.license)?;
        match self.cover(pool.va, license, pool.in_use.saturating_sub(excess), OverUse::Refuse) {
            Cover::Until(lapse) => Some(lapse),
            Cover::Never | Cover::Always => None,
        }
    }

    /// Since when a pool with a shortage has it. `None`: neither a term nor an excess explains it.
    pub(super) fn shortage_date(&self, pool: &Pool) -> Option<Millis> {
        // A running term can have a final end before the grace period of an ended one is over.
        let by_term = self.shortage_lapse(pool).map(|lapse| lapse.end).filter(|end| *end <= self.meta.expiry);
        by_term.into_iter().chain(pool.excess.map(|excess| excess.since)).min()
    }

    /// How much of a pool's shortage remains with the ended terms whose grace period has outlasted `time`.
    pub(super) fn unexplained(&self, pool: &Pool, time: Millis) -> u64 {
        let Some(license) = self.license(pool.license) else { return pool.shortage() };
        let missing =
            |wanted: Use<'_>| self.missing(wanted, |pool| pool.purchased + self.graced_after(pool, wanted.grace, time));
        self.uses(pool.va, license, pool.in_use, OverUse::Refuse).map(missing).max().unwrap_or(0)
    }

    /// The part of a shortage that the end of a term has caused, and no transfer of it or of its renewal.
    pub(crate) fn shortage_by_term(&self, pool: &Pool) -> u64 {
        overridable!(self, shortage_by_term(self, pool));
        pool.shortage().saturating_sub(pool.excess.map_or(0, |excess| excess.quantity))
    }

    /// The end of a grace period that has begun at `since` without the end of a term. It does not outlast that of the
    /// account's last term.
    fn stop_after(&self, license: &License, since: Millis) -> Millis {
        if !self.is_upgraded() {
            return version_11::stop_after(self, license, since);
        }
        let stop = since.plus(license.policy.grace());
        let last_term = self.account_lapse(license).filter(|last| last.end > Millis(0));
        last_term.map_or(stop, |last| last.stop.min(stop))
    }

    /// The same for a holder with this rank in a pool with an excess. A transfer must not carry licenses past their refund.
    /// Overage was never purchased, so a refund does not concern it.
    fn stop_of_excess(&self, pool: &Pool, license: &License, rank: u64, since: Millis) -> Millis {
        let stop = self.stop_after(license, since);
        if !self.is_upgraded() || pool.excess.is_none() {
            return stop;
        }
        // The server may learn of a refund only after the transfer.
        let period = Millis(since.0.saturating_sub(license.policy.grace()))..stop;
        let runs_out = self.account_runs_out(license, rank.saturating_sub(pool.over_used), period);
        runs_out.map_or(stop, |end| end.max(since).min(stop))
    }

    /// When the grace of a holder with this rank is over. `None`: never.
    pub(crate) fn grace_ends(&self, va: VirtualAccountId, license: &License, rank: u64) -> Option<Millis> {
        overridable!(self, grace_ends(self, va, license, rank));
        let policy = &license.policy;
        if !policy.ends() {
            let stop = self.enforced_until(va, license)?;
            return self.stops_every_product(license).then_some(stop);
        }
        let by_terms = match self.cover(va, license, rank, policy.over_use) {
            Cover::Always => return None,
            Cover::Until(lapse) => Some(lapse.stop),
            Cover::Never => None,
        };
        let pool = self.pool(va, license.id);
        let by_excess = pool.and_then(|pool| self.excess_stop(pool, license, rank));
        let since = || pool.and_then(|pool| pool.out_of_compliance_since).unwrap_or(self.meta.expiry);
        Some(by_terms.max(by_excess).unwrap_or_else(|| self.stop_after(license, since())))
    }

    /// Until when a holder with this rank is covered by the terms together with the excess.
    fn excess_stop(&self, pool: &Pool, license: &License, rank: u64) -> Option<Millis> {
        let Excess { quantity, since } = pool.excess?;
        let stop = self.stop_of_excess(pool, license, rank, since);
        if rank <= quantity || license.policy.over_use == OverUse::Allow {
            return Some(stop);
        }
        match self.cover(pool.va, license, rank - quantity, OverUse::Refuse) {
            Cover::Always => Some(stop),
            Cover::Until(lapse) => Some(lapse.stop.min(stop)),
            Cover::Never => None,
        }
    }

    /// Whether [`Self::grace_ends`] has come at `now`. Each renewal of a seat asks this, so a paid one costs little.
    pub(crate) fn grace_is_over(&self, va: VirtualAccountId, license: &License, rank: u64, now: Millis) -> bool {
        self.allowed_until(va, license, rank).is_some_and(|end| end <= now)
            && self.grace_ends(va, license, rank).is_some_and(|stop| stop <= now)
    }

    /// The latest date until which a holder with this rank can borrow. `None`: any.
    pub(crate) fn borrowable_until(&self, va: VirtualAccountId, license: &License, rank: u64) -> Option<Millis> {
        overridable!(self, borrowable_until(self, va, license, rank));
        self.grace_ends(va, license, rank)
    }

    /// When the grace period of a pool's shortage is over. For an excess, it begins at `since`.
    pub(crate) fn shortage_stop(&self, pool: &Pool, since: Millis) -> Millis {
        let Some(license) = self.license(pool.license) else { return since.plus(ENFORCE_AFTER) };
        let by_terms = self.shortage_lapse(pool).map(|lapse| lapse.stop);
        // Products that have over-used the license have their own date.
        let is_transferred = pool.excess.is_some_and(|excess| excess.quantity > pool.over_used);
        let by_date = || self.stop_of_excess(pool, license, pool.in_use, since);
        by_terms.map_or_else(by_date, |stop| if is_transferred { stop.min(by_date()) } else { stop })
    }

    /// When the first products of a pool with too few licenses may restrict their functions.
    #[must_use]
    pub fn enforced_from(&self, pool: &Pool) -> Option<Millis> {
        let since = pool.out_of_compliance_since?;
        Some(if pool.over_used == 0 { self.shortage_stop(pool, since) } else { since.plus(ENFORCE_AFTER) })
    }
}
