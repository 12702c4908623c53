//! What a pool still offers after terms have ended.
//!
//! The grace period belongs to the pool, not to its holders: a product that releases its license at every exit must get
//! it again at the next start.

use super::Pool;
use super::supply::Extended;
use crate::basics::{AccountId, LicenseId, Millis, VirtualAccountId};
use crate::state::{State, overridable};
use crate::terms::License;
use std::cmp::Reverse;
use std::collections::BTreeSet;

impl State {
    /// How many licenses a pool offers beyond the purchased ones, to products whose policy gives `grace`.
    pub(crate) fn graced(&self, pool: &Pool, grace: u64) -> u64 {
        self.graced_after(pool, grace, self.meta.expiry)
    }

    /// The same with each ended term whose grace period has outlasted `time`.
    pub(super) fn graced_after(&self, pool: &Pool, grace: u64, time: Millis) -> u64 {
        overridable!(self, graced_after());
        let now = self.meta.expiry;
        if pool.ends().all(|end| end > now) {
            return 0;
        }
        let own = self.extended(pool, grace, now);
        if own.past_ends(time).next().is_none() {
            return 0;
        }
        let lapsed = own.peak(time).saturating_sub(pool.purchased);
        let Some(license) = self.license(pool.license).filter(|_| lapsed > 0) else { return 0 };
        let pools = self.pools_with_terms(license.account, license.id);
        let pools: Vec<_> = pools.map(|pool| self.extended(pool, grace, now)).collect();
        if pools.len() == 1 {
            return lapsed;
        }
        let shares = pools.iter().zip(self.share_grace(&pools, time));
        shares.filter(|(other, _)| other.pool.va == pool.va).map(|(_, usable)| usable - pool.purchased).sum()
    }

    pub(crate) fn pools_with_terms(&self, account: AccountId, license: LicenseId) -> impl Iterator<Item = &Pool> {
        let pools = self.virtual_accounts(account).filter_map(move |va| self.pool(va.id, license));
        pools.filter(|pool| !pool.terms.is_empty())
    }

    /// How many of a license and its substitutes are in their grace period.
    pub(crate) fn in_grace_period(&self, va: VirtualAccountId, license: &License) -> u64 {
        self.serving_pools(va, license.id).map(|pool| self.graced(pool, license.policy.grace())).sum()
    }

    /// The next end of a running grace period at which a product can lose its substitutes, to a product that starts
    /// before then.
    pub(crate) fn substitutes_due(&self, va: VirtualAccountId, license: &License, at: Millis) -> Option<Millis> {
        if !license.policy.ends() || self.pool(va, license.id)?.substitution <= 0 {
            return None;
        }
        let group = self.connected(license.id);
        let graces = group.iter().filter_map(|id| Some(self.license(*id)?.policy.grace().max(license.policy.grace())));
        let lapses = graces.collect::<BTreeSet<_>>().into_iter().flat_map(|grace| {
            let pools = group.iter().filter_map(move |id| self.pool(va, *id));
            pools.flat_map(move |pool| self.extended(pool, grace, at).lapses_after(at))
        });
        lapses.filter(|lapse| lapse.end <= at).map(|lapse| lapse.stop).min()
    }

    /// The usable quantity of each pool of one license. A transfer leaves ended terms behind in its source, so the pools'
    /// own terms could count a license twice. Together, they get what the account had: first as the last terms were placed.
    fn share_grace(&self, pools: &[Extended<'_>], time: Millis) -> Vec<u64> {
        let now = self.meta.expiry;
        let ends: BTreeSet<_> = pools.iter().flat_map(|terms| terms.past_ends(time)).map(Reverse).collect();
        let mut usable: Vec<_> = pools.iter().map(|terms| terms.pool.purchased).collect();
        for Reverse(end) in ends {
            let before: Vec<_> = pools.iter().map(|terms| terms.quantity_before(end, time)).collect();
            let mut left = before.iter().sum::<u64>().saturating_sub(usable.iter().sum());
            if left == 0 {
                continue;
            }
            let is_renewed_elsewhere = |pool: &Pool| {
                let others = || pools.iter().map(|terms| terms.pool).filter(|other| other.va != pool.va);
                pool.ending_at(end).any(|old| others().any(|other| other.continues(old.series, now)))
            };
            let (renewed, expired): (Vec<_>, Vec<_>) =
                (0..pools.len()).partition(|n| is_renewed_elsewhere(pools[*n].pool));
            // What has expired at this end comes before what a pool has passed on since.
            let lost = |n: &usize| (*n, before[*n].saturating_sub(pools[*n].quantity_before(end.plus(1), time)));
            let first = expired.iter().filter(|_| self.is_upgraded()).map(lost);
            for (n, most) in first.chain(expired.iter().chain(&renewed).map(|n| (*n, u64::MAX))) {
                let more = before[n].saturating_sub(usable[n]).min(most).min(left);
                usable[n] += more;
                left -= more;
            }
        }
        usable
    }
}
