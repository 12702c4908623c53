//! What a pool still offers after terms have ended.
//!
//! The grace period belongs to the pool, not to its holders: a product that releases its license at every exit must get
//! it again at the next start.

use super::Pool;
use crate::basics::{AccountId, LicenseId, Millis, VirtualAccountId};
use crate::frozen::version_8;
use crate::state::State;
use crate::terms::{ENFORCE_AFTER, License, Policy};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// How long an ended term is usable for two licenses that compete for it.
fn shared_grace(one: &License, other: &License) -> u64 {
    one.policy.grace().max(other.policy.grace())
}

impl State {
    /// How many licenses a pool offers beyond the purchased ones, because their term has ended within `grace`.
    pub(crate) fn graced(&self, pool: &Pool, grace: u64) -> u64 {
        let now = self.meta.expiry;
        if !self.has_pool_grace() || pool.recent_ends(grace, now).next().is_none() {
            return 0;
        }
        let lapsed = pool.peak(grace, now).saturating_sub(pool.purchased);
        let Some(license) = self.license(pool.license).filter(|_| lapsed > 0) else { return 0 };
        let pools: Vec<_> = self.pools_with_terms(license.account, license.id).collect();
        if pools.len() == 1 {
            return lapsed;
        }
        let shares = pools.iter().zip(share_grace(&pools, grace, now));
        shares.filter(|(other, _)| other.va == pool.va).map(|(_, usable)| usable - pool.purchased).sum()
    }

    pub(crate) fn pools_with_terms(&self, account: AccountId, license: LicenseId) -> impl Iterator<Item = &Pool> {
        let pools = self.virtual_accounts(account).filter_map(move |va| self.pool(va.id, license));
        pools.filter(|pool| !pool.terms.is_empty())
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
        if !self.has_exact_grace() {
            return version_8::unpaid_since(self, va, license, grace, pools);
        }
        let now = self.meta.expiry;
        let coverage = self.present_coverage(va, license.id);
        if coverage.is_enough {
            return None;
        }
        coverage.lost.filter(|lost| now < lost.plus(grace)).or_else(|| {
            // The grace periods of substitutes add up, even if their terms have never been in force together.
            let ends: BTreeSet<_> = pools.flat_map(|pool| pool.recent_ends(grace, now)).collect();
            let fits = |grace| self.fits_grace(va, license, grace);
            let needed = || ends.iter().find(|end| !fits(now.0 - end.0));
            fits(grace).then(needed).flatten().or(ends.last()).copied()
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
            pools.flat_map(move |pool| pool.recent_ends(grace, at)).map(move |end| end.plus(grace))
        });
        ends.min()
    }

    /// When the first products of a pool with too few licenses may restrict their functions.
    #[must_use]
    pub fn enforced_from(&self, pool: &Pool) -> Option<Millis> {
        let policy = self.license(pool.license).map(|license| &license.policy).filter(|_| pool.over_used == 0);
        Some(pool.out_of_compliance_since?.plus(policy.map_or(ENFORCE_AFTER, Policy::grace)))
    }
}

/// The usable quantity of each pool of one license. A transfer leaves ended terms behind in its source, so the pools'
/// own terms could count a license twice. Together, they get what the account had: first as the last terms were placed.
fn share_grace(pools: &[&Pool], grace: u64, now: Millis) -> Vec<u64> {
    let ends: BTreeSet<_> = pools.iter().flat_map(|pool| pool.recent_ends(grace, now)).map(Reverse).collect();
    let mut usable: Vec<_> = pools.iter().map(|pool| pool.purchased).collect();
    for Reverse(end) in ends {
        let before: Vec<_> = pools.iter().map(|pool| pool.purchased_before(end)).collect();
        let mut left = before.iter().sum::<u64>().saturating_sub(usable.iter().sum());
        if left == 0 {
            continue;
        }
        let is_renewed_elsewhere = |pool: &Pool| {
            let others = || pools.iter().filter(|other| other.va != pool.va);
            pool.ending_at(end).any(|old| others().any(|other| other.continues(old.series, now)))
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
