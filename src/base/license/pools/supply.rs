//! What a pool has at a time, and until when. No later subject compares the dates of terms: each asks here.
//!
//! The answer has three layers. [`Pool::purchased_at`] adds up the terms in force. [`State::usable`] adds those in
//! their grace period ([`Extended`]). [`State::lasts_until`] follows the terms of a license and of its substitutes through time.

use super::{LICENSES_EXPIRED_SHOWN, OUTLOOK, Pool};
use crate::basics::{Cause, Denial, LicenseId, Millis, VirtualAccountId};
use crate::state::{State, overridable};
use crate::terms::{License, OverUse, Term, TermEnd, next_change, quantity_at};
use smallvec::SmallVec;
use std::collections::BTreeSet;
use std::ops::Range;

/// Whether the terms of a pool are enough for a rank, and the last and the next time at which they stop being enough.
pub(crate) struct Coverage {
    pub is_enough: bool,
    pub lost: Option<Millis>,
    pub will_lose: Option<Millis>,
}

/// The end of a term, and the time at which products stop using it. Sorted by that time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Lapse {
    pub stop: Millis,
    pub end: Millis,
}

/// The terms of a pool that have started, each extended by its own grace period.
#[derive(Clone, Copy)]
pub(crate) struct Extended<'a> {
    pub pool: &'a Pool,
    ends: &'a [TermEnd],
    /// What the policy gives.
    grace: u64,
    started_by: Millis,
}

impl<'a> Extended<'a> {
    /// The terms that products can still use after `time`.
    fn usable_after(self, time: Millis) -> impl Iterator<Item = &'a Term> {
        let is_usable = move |term: &&Term| term.stop(self.ends, self.grace).is_none_or(|stop| time < stop);
        self.pool.terms.iter().filter(move |term| term.start <= self.started_by).filter(is_usable)
    }

    pub fn lapses_after(self, time: Millis) -> impl Iterator<Item = Lapse> {
        let lapse = move |term: &Term| Some(Lapse { stop: term.stop(self.ends, self.grace)?, end: term.end? });
        self.usable_after(time).filter_map(lapse)
    }

    /// The ends that have passed, of the terms that are usable after `time`.
    pub fn past_ends(self, time: Millis) -> impl Iterator<Item = Millis> {
        self.lapses_after(time).map(|lapse| lapse.end).filter(move |end| *end <= self.started_by)
    }

    /// The most that the terms which are usable after `time` have given together. A renewal does not add to that.
    pub fn peak(self, time: Millis) -> u64 {
        peak(self.usable_after(time))
    }

    /// What these terms gave just before `end`.
    pub fn quantity_before(self, end: Millis, time: Millis) -> u64 {
        let before = Millis(end.0.saturating_sub(1));
        self.usable_after(time).filter(|term| term.in_force(before)).map(|term| term.quantity).sum()
    }
}

impl Pool {
    /// The sum of the valid terms at `at`. A term is valid from its start, and no longer valid at its end.
    #[must_use]
    pub fn purchased_at(&self, at: Millis) -> u64 {
        quantity_at(&self.terms, at)
    }

    pub(crate) fn purchased_before(&self, at: Millis) -> u64 {
        self.purchased_at(Millis(at.0.saturating_sub(1)))
    }

    pub(crate) fn ends(&self) -> impl Iterator<Item = Millis> {
        self.terms.iter().filter_map(|term| term.end)
    }

    /// The ends within `period` before `now`.
    pub(crate) fn recent_ends(&self, period: u64, now: Millis) -> impl Iterator<Item = Millis> {
        self.ends().filter(move |end| *end <= now && now < end.plus(period))
    }

    pub(crate) fn ending_at(&self, end: Millis) -> impl Iterator<Item = &Term> {
        self.terms.iter().filter(move |term| term.end == Some(end))
    }

    pub(crate) fn next_start(&self, after: Millis) -> Option<Millis> {
        self.terms.iter().map(|term| term.start).filter(|start| *start > after).min()
    }

    /// Whether a term is in force at `at`, or starts later.
    pub(crate) fn outlasts(&self, at: Millis) -> bool {
        self.terms.iter().any(|term| term.end.is_none_or(|end| end > at))
    }

    /// Whether a term of this series is in force at `at`.
    pub(crate) fn continues(&self, series: u64, at: Millis) -> bool {
        self.terms.iter().any(|term| term.series == series && term.in_force(at))
    }

    /// Whether a term follows an earlier one of its series.
    pub(crate) fn is_renewal(&self, later: &Term) -> bool {
        self.terms.iter().any(|term| term.series == later.series && term.end.is_some_and(|end| end <= later.start))
    }

    /// The ends at most `lead` after the last evaluation that leave fewer licenses, and how many fewer.
    pub(crate) fn coming_losses(&self, lead: u64) -> impl Iterator<Item = (Millis, u64)> {
        let soon = self.ends().filter(move |end| *end > self.evaluated && *end <= self.evaluated.plus(lead));
        let losses = soon.map(|end| (end, self.purchased_before(end).saturating_sub(self.purchased_at(end))));
        losses.filter(|(_, fewer)| *fewer > 0)
    }

    /// The ends within `period` before the last evaluation, and how many fewer licenses there are since each.
    pub(crate) fn past_losses(&self, period: u64) -> impl Iterator<Item = (Millis, u64)> {
        let ends = self.recent_ends(period, self.evaluated);
        ends.map(|end| (end, self.purchased_before(end).saturating_sub(self.purchased))).filter(|(_, fewer)| *fewer > 0)
    }

    /// The next end of a term that leaves fewer licenses, at most `lead` after the last evaluation, and how many fewer.
    #[must_use]
    pub fn expiring(&self, lead: u64) -> Option<(Millis, u64)> {
        self.coming_losses(lead).min()
    }

    /// Whether licenses have passed to license files at `end`. Central sends those as a term of one millisecond.
    pub(crate) fn is_handover(&self, end: Millis) -> bool {
        self.ending_at(end).map(|term| term.start).min().is_some_and(|start| start.plus(1) == end)
    }

    /// The ends of terms that are still news. What a license file has taken has not expired.
    fn expiries(&self) -> impl Iterator<Item = (Millis, u64)> {
        self.past_losses(LICENSES_EXPIRED_SHOWN).filter(move |(end, _)| !self.is_handover(*end))
    }

    /// The last end of a term that is still news, and how many fewer licenses there are since.
    #[must_use]
    pub fn expired(&self) -> Option<(Millis, u64)> {
        self.expiries().max()
    }

    /// The purchased quantity, with the licenses that have [`Self::expired`] and may still be renewed.
    #[must_use]
    pub fn held(&self) -> u64 {
        self.purchased + self.expiries().map(|(_, fewer)| fewer).max().unwrap_or(0)
    }

    /// The ends up to `now` that the pool learns of when `terms` replace its own.
    pub(crate) fn learned_ends(&self, terms: &[Term], now: Millis) -> impl Iterator<Item = Millis> {
        let is_cut = |end| self.ending_at(end).next().is_none() && quantity_at(terms, end) < self.purchased_at(end);
        terms
            .iter()
            .filter_map(|term| term.end)
            .filter(move |end| *end <= now && (*end > self.evaluated || is_cut(*end)))
    }

    /// The first start after `since` and up to `now` that `terms` lack: its term was cancelled before it began.
    pub(crate) fn cancelled_start(&self, terms: &[Term], since: Millis, now: Millis) -> Option<Millis> {
        let starts = self.terms.iter().map(|term| term.start).filter(|start| since < *start && *start <= now);
        starts.filter(|start| quantity_at(terms, *start) < self.purchased_at(*start)).min()
    }
}

/// When a term changes the quantity, and by how much.
fn steps(term: &Term) -> impl Iterator<Item = (Millis, i64)> {
    let quantity = term.quantity.cast_signed();
    [(term.start, quantity)].into_iter().chain(term.end.map(|end| (end, -quantity)))
}

/// The most that these terms give together.
fn peak<'a>(terms: impl Iterator<Item = &'a Term>) -> u64 {
    let mut all = SmallVec::<_, 8>::from_iter(terms.flat_map(steps));
    // At the same moment, an end sorts before a start.
    all.sort_unstable();
    let quantities = all.into_iter().scan(0, |quantity: &mut i64, (_, change)| {
        *quantity += change;
        Some(*quantity)
    });
    quantities.max().unwrap_or(0).max(0).unsigned_abs()
}

impl State {
    /// The terms of a pool that have started by `started_by`, for products whose policy gives `grace`.
    pub(crate) fn extended<'a>(&'a self, pool: &'a Pool, grace: u64, started_by: Millis) -> Extended<'a> {
        let ends = self.license(pool.license).map(|license| &*license.ends).unwrap_or_default();
        Extended { pool, ends, grace, started_by }
    }

    /// Calls `each` at every start and end of a term, in order, with what is then purchased of each license in `group`.
    fn follow_terms(&self, va: VirtualAccountId, group: &[LicenseId], mut each: impl FnMut(Millis, &[i64])) {
        let mut all = SmallVec::<(Millis, usize, i64), 8>::new();
        for (n, license) in group.iter().enumerate() {
            let terms = self.pool(va, *license).into_iter().flat_map(|pool| &pool.terms);
            all.extend(terms.flat_map(steps).map(|(time, change)| (time, n, change)));
        }
        all.sort_unstable();
        let mut purchased = SmallVec::<i64, 4>::from_iter(std::iter::repeat_n(0, group.len()));
        for together in all.chunk_by(|a, b| a.0 == b.0) {
            together.iter().for_each(|(_, n, change)| purchased[*n] += change);
            each(together[0].0, &purchased);
        }
    }

    /// The same with the purchased quantity of one license and its balance, if each license is used `in_use` times.
    fn follow_balance(
        &self,
        (va, license): (VirtualAccountId, LicenseId),
        in_use: impl Fn(LicenseId) -> u64,
        mut each: impl FnMut(Millis, u64, i64),
    ) {
        let group = self.group(&license);
        self.follow_terms(va, group, |time, purchased| {
            let purchased = |id| group.binary_search(&id).map_or(0, |n| purchased[n]);
            let own = |id| purchased(id) - in_use(id).cast_signed();
            let balance = if group.len() == 1 { own(license) } else { self.substituted(group, own).1[&license] };
            each(time, purchased(license).unsigned_abs(), balance);
        });
    }

    /// The lowest balance in the next [`OUTLOOK`] with today's use, and when it is reached.
    #[must_use]
    pub fn lowest_balance(&self, va: VirtualAccountId, license: LicenseId) -> (i64, Millis) {
        let now = self.meta.expiry;
        let mut lowest = (self.pool(va, license).map_or(0, Pool::balance), now);
        let note = |time, _, balance| {
            if now < time && time <= now.plus(OUTLOOK) {
                lowest = lowest.min((balance, time));
            }
        };
        self.follow_balance((va, license), |id| self.in_use(va, id), note);
        lowest
    }

    /// When a pool stops having enough for `rank`, or has stopped. `None`: never. With [`OverUse::Allow`], any term is
    /// enough.
    pub(crate) fn lasts_until(
        &self,
        va: VirtualAccountId,
        license: LicenseId,
        rank: u64,
        rule: OverUse,
    ) -> Option<Millis> {
        let now = self.meta.expiry;
        let Coverage { is_enough, lost, will_lose } = self.coverage(va, license, rank, rule);
        // A transfer leaves no ended term behind.
        let short = || self.pool(va, license).and_then(|pool| pool.out_of_compliance_since);
        if is_enough { will_lose } else { Some(lost.max(short()).unwrap_or(now).min(now)) }
    }

    pub(crate) fn coverage(&self, va: VirtualAccountId, license: LicenseId, rank: u64, rule: OverUse) -> Coverage {
        let now = self.meta.expiry;
        let in_use = |id| match (rule, id == license) {
            (OverUse::Allow, own) => u64::from(own),
            (_, true) => rank,
            (_, false) => self.in_use(va, id),
        };
        let (mut has, mut lost, mut will_lose) = (false, None, None);
        self.follow_balance((va, license), in_use, |time, purchased, balance| {
            let enough = balance.saturating_add_unsigned(rule.beyond(purchased).unwrap_or(0)) >= 0;
            if time > now {
                will_lose = will_lose.or((!enough).then_some(time));
            } else if std::mem::replace(&mut has, enough) && !enough {
                lost = Some(time);
            }
        });
        Coverage { is_enough: has, lost, will_lose }
    }

    /// The coverage of all that is in use.
    pub(crate) fn present_coverage(&self, va: VirtualAccountId, license: LicenseId) -> Coverage {
        self.coverage(va, license, self.in_use(va, license), OverUse::Refuse)
    }

    /// When the terms stop being enough for a holder with this rank, under a policy that then takes licenses away.
    pub(crate) fn allowed_until(&self, va: VirtualAccountId, license: &License, rank: u64) -> Option<Millis> {
        overridable!(self, allowed_until());
        if !license.policy.ends() {
            return None;
        }
        self.lasts_until(va, license.id, rank, license.policy.over_use)
    }

    /// The purchased licenses of a pool and those in their grace period, for products that request `requested`. Its
    /// grace period also applies to its substitutes, as it does in the vendor's proof.
    pub(crate) fn usable(&self, pool: &Pool, requested: &License) -> u64 {
        pool.purchased + self.graced(pool, requested.policy.grace())
    }

    /// The same for products that request any license that this pool can cover.
    pub(crate) fn most_usable(&self, pool: &Pool) -> u64 {
        let graces = self.group(&pool.license).iter().filter_map(|id| Some(self.license(*id)?.policy.grace()));
        pool.purchased + self.graced(pool, graces.max().unwrap_or(0))
    }

    /// As [`Pool::spare`], with the licenses in their grace period.
    #[must_use]
    pub fn usable_spare(&self, pool: &Pool, requested: &License) -> u64 {
        let usable = self.usable(pool, requested);
        pool.balance().saturating_add_unsigned(usable - pool.purchased).max(0).unsigned_abs().min(usable)
    }

    /// The pools of a whole account that have terms of a license or a substitute.
    pub(crate) fn account_pools(&self, license: &License) -> impl Iterator<Item = &Pool> {
        let (account, ids) = (license.account, self.lenders(license.id).into_iter().chain([license.id]));
        ids.flat_map(move |id| self.pools_with_terms(account, id))
    }

    /// The end of the unbroken time for which the account has any term of a license or a substitute: the present one,
    /// or else the last one. It ends at 0 if no term has started. `None` if the time has no end.
    pub(crate) fn account_lapse(&self, license: &License) -> Option<Lapse> {
        let grace = license.policy.grace();
        let mut terms = Vec::new();
        for pool in self.account_pools(license) {
            let ends = &self.license(pool.license)?.ends;
            terms.extend(pool.terms.iter().map(|term| (term.start, term.end, term.stop(ends, grace))));
        }
        terms.sort_unstable();
        let mut last = Lapse { stop: Millis(grace), end: Millis(0) };
        for (start, end, stop) in terms {
            if start <= last.end.max(self.meta.expiry) {
                last = Lapse { stop: last.stop.max(stop?), end: last.end.max(end?) };
            }
        }
        Some(last)
    }

    /// When the extended terms of the whole account stop covering `count` within `period`, or have stopped. `None` also if
    /// no end of a term explains a lack, as after central has lost an order.
    pub(crate) fn account_runs_out(&self, license: &License, count: u64, period: Range<Millis>) -> Option<Millis> {
        let rule = license.policy.over_use;
        if rule == OverUse::Allow {
            return None;
        }
        let pools = Vec::from_iter(self.account_pools(license));
        let terms = |time| pools.iter().map(move |pool| self.extended(pool, license.policy.grace(), time));
        let is_covered = |time| {
            let usable = peak(terms(time).flat_map(|terms| terms.usable_after(time)));
            usable.saturating_add(rule.beyond(usable).unwrap_or(0)) >= count
        };
        let now = self.meta.expiry;
        let lapses = terms(period.end).flat_map(|terms| terms.lapses_after(period.start));
        let stops = BTreeSet::from_iter(lapses.map(|lapse| lapse.stop).filter(|stop| *stop < period.end));
        if is_covered(now) {
            return stops.range(now..).copied().find(|stop| !is_covered(*stop));
        }
        stops.range(..=now).copied().rfind(|stop| is_covered(Millis(stop.0 - 1)))
    }

    /// When products stop under a policy that allows overage and sets no grace period. Overage is granted in any virtual
    /// account, so the terms of the whole account count. `None`: never, or the policy sets the date itself.
    pub(crate) fn enforced_until(&self, va: VirtualAccountId, license: &License) -> Option<Millis> {
        if license.policy.ends() {
            return None;
        }
        // Each request asks this, and a perpetual license need not read the other virtual accounts.
        let is_perpetual = |term: &Term| term.end.is_none() && term.start <= self.meta.expiry;
        if self.pool(va, license.id).is_some_and(|pool| pool.terms.iter().any(is_perpetual)) {
            return None;
        }
        Some(self.account_lapse(license)?.stop)
    }

    /// Whether [`Self::enforced_until`] also binds the products that do not ask for it. A license that the vendor has
    /// given to the account without ever selling a term has no end, and they can use it as overage.
    pub(crate) fn stops_every_product(&self, license: &License) -> bool {
        self.is_upgraded() && self.account_pools(license).next().is_some()
    }

    /// The denial after [`Self::enforced_until`].
    pub(crate) fn denial_by_term(&self, va: VirtualAccountId, license: &License) -> Option<Denial> {
        let now = self.meta.expiry;
        if self.pool(va, license.id).is_some_and(|pool| pool.purchased_at(now) > 0) {
            return None;
        }
        self.enforced_until(va, license).filter(|stop| *stop <= now)?;
        let end = self.account_lapse(license)?.end;
        let next =
            self.serving_pools(va, license.id).filter_map(|pool| pool.next_start(now)).min().map(Cause::NotStarted);
        let cause = next.or((end > Millis(0)).then(|| self.unless_suspended(license, Cause::Ended(end))));
        Some(cause.map_or(Denial::NotEnough { free: 0 }, |cause| Denial::Unavailable { free: 0, cause }))
    }

    /// `ended`, unless the vendor has suspended a subscription of the license or of a substitute.
    pub(crate) fn unless_suspended(&self, license: &License, ended: Cause) -> Cause {
        let serving = self.lenders(license.id).into_iter().filter_map(|id| self.license(id)).chain([license]);
        let is_suspended = serving.flat_map(|license| &license.ends).any(|end| end.is_suspended);
        if is_suspended { Cause::Suspended } else { ended }
    }

    /// The start or end of a term that explains why a license and its substitutes lack `missing`.
    pub(crate) fn cause_by_term(&self, va: VirtualAccountId, license: &License, missing: u64) -> Option<Cause> {
        if self.in_grace_period(va, license) > 0 {
            return None;
        }
        let now = self.meta.expiry;
        let pools = || self.serving_pools(va, license.id);
        let terms = Vec::from_iter(pools().flat_map(|pool| &pool.terms).cloned());
        if quantity_at(&terms, now) > 0 {
            let expired = |pool: &Pool| {
                if self.is_upgraded() { pool.expired() } else { pool.past_losses(LICENSES_EXPIRED_SHOWN).max() }
            };
            let ended = pools().filter_map(expired).filter(|(_, fewer)| *fewer >= missing);
            return ended.max().map(|(end, _)| self.unless_suspended(license, Cause::Ended(end)));
        }
        let next = next_change(&terms, now).map(|(start, _)| Cause::NotStarted(start));
        next.or_else(|| pools().flat_map(Pool::ends).max().map(|end| self.unless_suspended(license, Cause::Ended(end))))
    }
}
