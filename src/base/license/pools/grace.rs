//! What a pool still offers after terms have ended.
//!
//! The grace period belongs to the pool, not to its holders: a product that releases its license at every exit must get
//! it again at the next start.

use super::Pool;
use crate::basics::{AccountId, Cause, Denial, LicenseId, Millis, VirtualAccountId};
use crate::state::State;
use crate::terms::License;
use smallvec::SmallVec;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The ends of the terms whose grace period runs at `now`.
fn ends_in_grace(pool: &Pool, grace: u64, now: Millis) -> impl Iterator<Item = Millis> {
    pool.terms.iter().filter_map(|term| term.end).filter(move |end| *end <= now && now < end.plus(grace))
}

/// How long an ended term is usable for two licenses that compete for it.
fn shared_grace(one: &License, other: &License) -> u64 {
    one.policy.grace().max(other.policy.grace())
}

/// The highest quantity within the last `grace`.
fn peak(pool: &Pool, grace: u64, now: Millis) -> u64 {
    let mut steps = SmallVec::<[(Millis, i64); 8]>::new();
    for term in pool.terms.iter().filter(|term| term.start <= now && term.end.is_none_or(|end| now < end.plus(grace))) {
        steps.push((term.start, term.quantity.cast_signed()));
        steps.extend(term.end.map(|end| (end, -term.quantity.cast_signed())));
    }
    // At the same moment, an end sorts before a start.
    steps.sort_unstable();
    let quantities = steps.into_iter().scan(0, |quantity: &mut i64, (_, change)| {
        *quantity += change;
        Some(*quantity)
    });
    quantities.max().unwrap_or(0).max(0).unsigned_abs()
}

impl State {
    /// How many licenses a pool offers beyond the purchased ones, because their term has ended within `grace`.
    fn graced(&self, pool: &Pool, grace: u64) -> u64 {
        let now = self.meta.expiry;
        if !self.has_pool_grace() || ends_in_grace(pool, grace, now).next().is_none() {
            return 0;
        }
        let lapsed = peak(pool, grace, now).saturating_sub(pool.purchased);
        let Some(license) = self.license(pool.license).filter(|_| lapsed > 0) else { return 0 };
        let pools: Vec<_> = self.pools_with_terms(license.account, license.id).collect();
        if pools.len() == 1 {
            return lapsed;
        }
        let shares = pools.iter().zip(share_grace(&pools, grace, now));
        shares.filter(|(other, _)| other.va == pool.va).map(|(_, usable)| usable - pool.purchased).sum()
    }

    fn pools_with_terms(&self, account: AccountId, license: LicenseId) -> impl Iterator<Item = &Pool> {
        let pools = self.virtual_accounts(account).filter_map(move |va| self.pool(va.id, license));
        pools.filter(|pool| !pool.terms.is_empty())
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

    /// The pool of a license, and those of its substitutes.
    fn serving_pools(&self, va: VirtualAccountId, license: LicenseId) -> impl Iterator<Item = &Pool> {
        let lenders = if self.connected(license).is_empty() { Vec::new() } else { self.lenders(license) };
        lenders.into_iter().chain([license]).filter_map(move |id| self.pool(va, id))
    }

    /// How many of a license and its substitutes are in their grace period.
    pub(crate) fn in_grace_period(&self, va: VirtualAccountId, license: &License) -> u64 {
        self.serving_pools(va, license.id).map(|pool| self.graced(pool, license.policy.grace())).sum()
    }

    /// When the grace period of the present use began. `None` if the use is paid for, or has no grace period.
    pub(crate) fn grace_began(&self, va: VirtualAccountId, license: &License) -> Option<Millis> {
        if self.in_grace_period(va, license) == 0 {
            return None;
        }
        self.unpaid_since(va, license, license.policy.grace(), self.serving_pools(va, license.id))
    }

    /// The same for a license that has lost a substitute to a grant of `taken`. Its grace period lasts no longer than
    /// the one that made room for the grant.
    pub(crate) fn grace_began_by(&self, va: VirtualAccountId, license: &License, taken: &License) -> Option<Millis> {
        let (own, grace) = (license.policy.grace(), shared_grace(license, taken));
        let pools = || self.connected(license.id).iter().filter_map(|id| self.pool(va, *id));
        if pools().all(|pool| self.graced(pool, grace) == 0) {
            return None;
        }
        Some(self.unpaid_since(va, license, grace, pools())?.plus(grace - own))
    }

    /// When, within `grace`, the terms stopped being enough for the present use. For overage: the last end.
    fn unpaid_since<'a>(
        &self,
        va: VirtualAccountId,
        license: &License,
        grace: u64,
        pools: impl Iterator<Item = &'a Pool>,
    ) -> Option<Millis> {
        let now = self.meta.expiry;
        let coverage = self.present_coverage(va, license.id);
        if coverage.is_enough {
            return None;
        }
        coverage.lost.filter(|lost| now < lost.plus(grace)).or_else(|| {
            // The grace periods of substitutes add up, even if their terms have never been in force together.
            let ends: BTreeSet<_> = pools.flat_map(|pool| ends_in_grace(pool, grace, now)).collect();
            let fits = |grace| self.fits_grace(va, license, grace);
            let needed = || ends.iter().find(|end| !fits(now.0 - end.0));
            (self.has_exact_grace() && fits(grace)).then(needed).flatten().or(ends.last()).copied()
        })
    }

    /// Whether the present use is within the limit, with the terms that have ended within `grace`.
    fn fits_grace(&self, va: VirtualAccountId, license: &License, grace: u64) -> bool {
        let usable = |id| self.pool(va, id).map_or(0, |pool| pool.purchased + self.graced(pool, grace));
        let own = |id| usable(id).cast_signed() - self.in_use(va, id).cast_signed();
        let balance = self.substituted(self.group(&license.id), own).1[&license.id];
        balance.saturating_add_unsigned(license.policy.over_use.beyond(usable(license.id)).unwrap_or(0)) >= 0
    }

    /// The next end of a running grace period at which a product can lose its substitutes ([`Self::grace_began_by`]).
    pub(crate) fn substitutes_due(&self, va: VirtualAccountId, license: &License, at: Millis) -> Option<Millis> {
        if !self.has_exact_grace() || !license.policy.ends() || self.pool(va, license.id)?.substitution <= 0 {
            return None;
        }
        let group = self.connected(license.id);
        let graces = group.iter().filter_map(|id| Some(shared_grace(license, self.license(*id)?)));
        let ends = graces.collect::<BTreeSet<_>>().into_iter().flat_map(|grace| {
            let pools = group.iter().filter_map(move |id| self.pool(va, *id));
            pools.flat_map(move |pool| ends_in_grace(pool, grace, at)).map(move |end| end.plus(grace))
        });
        ends.min()
    }

    /// The end of the unbroken time for which the account has any term of a license or a substitute: the present one, or
    /// else the last one. `Some(Millis(0))` if no term has started, and `None` if the time has no end.
    fn account_paid_until(&self, license: &License) -> Option<Millis> {
        let ids = self.lenders(license.id).into_iter().chain([license.id]);
        let pools = ids.flat_map(|id| self.pools_with_terms(license.account, id));
        let mut terms: Vec<_> = pools.flat_map(|pool| &pool.terms).map(|term| (term.start, term.end)).collect();
        terms.sort_unstable();
        let mut until = Millis(0);
        for (start, end) in terms {
            if start <= until.max(self.meta.expiry) {
                until = until.max(end?);
            }
        }
        Some(until)
    }

    /// When a product that enforces its term stops, under a policy that takes no license away. Overage is granted in any
    /// virtual account, so the terms of the whole account count. `None`: never, or the policy sets the date itself.
    pub(crate) fn enforced_until(&self, license: &License) -> Option<Millis> {
        if license.policy.ends() || !self.has_orders() {
            return None;
        }
        Some(self.account_paid_until(license)?.plus(license.policy.grace()))
    }

    /// The denial for such a product after that date.
    pub(crate) fn denial_by_term(&self, va: VirtualAccountId, license: &License) -> Option<Denial> {
        let now = self.meta.expiry;
        let end = Millis(self.enforced_until(license).filter(|stop| *stop <= now)?.0 - license.policy.grace());
        let starts = self.serving_pools(va, license.id).flat_map(|pool| &pool.terms).map(|term| term.start);
        let next = starts.filter(|start| *start > now).min().map(Cause::NotStarted);
        let cause = next.or((end > Millis(0)).then_some(Cause::Ended(end)));
        Some(cause.map_or(Denial::NotEnough { free: 0 }, |cause| Denial::Unavailable { free: 0, cause }))
    }

    /// Whether a checkout of this license is denied even while nothing is in use.
    pub(crate) fn offers_nothing(&self, va: VirtualAccountId, license: &License) -> bool {
        if self.serving_pools(va, license.id).any(|pool| self.usable(pool, license) > 0) {
            return false;
        }
        // Only the default policy grants overage from the terms of another virtual account, and not to a waiter.
        license.policy.ends() || license.policy.lease_seconds > 0 || self.denial_by_term(va, license).is_some()
    }
}

/// The usable quantity of each pool of one license. A transfer leaves ended terms behind in its source, so the pools'
/// own terms could count a license twice. Together, they get what the account had: first as the last terms were placed.
fn share_grace(pools: &[&Pool], grace: u64, now: Millis) -> Vec<u64> {
    let running = pools.iter().flat_map(|pool| pool.terms.iter().map(|term| (pool.va, term)));
    let running: Vec<_> = running.filter(|(_, term)| term.in_force(now)).collect();
    let ends: BTreeSet<_> = pools.iter().flat_map(|pool| ends_in_grace(pool, grace, now)).map(Reverse).collect();
    let mut usable: Vec<_> = pools.iter().map(|pool| pool.purchased).collect();
    for Reverse(end) in ends {
        let before: Vec<_> = pools.iter().map(|pool| pool.purchased_before(end)).collect();
        let mut left = before.iter().sum::<u64>().saturating_sub(usable.iter().sum());
        if left == 0 {
            continue;
        }
        let is_renewed_elsewhere = |pool: &Pool| {
            let mut ended = pool.terms.iter().filter(|term| term.end == Some(end));
            ended.any(|old| running.iter().any(|(va, new)| *va != pool.va && new.series == old.series))
        };
        let mut order: Vec<_> = (0..pools.len()).collect();
        order.sort_by_cached_key(|n| is_renewed_elsewhere(pools[*n]));
        for n in order {
            let more = before[n].saturating_sub(usable[n]).min(left);
            usable[n] += more;
            left -= more;
        }
    }
    usable
}
