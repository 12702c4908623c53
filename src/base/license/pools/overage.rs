//! What happens when products ask for more licenses than there are: the rules of the vendor, and who is out of
//! compliance.
//!
//! A product that takes more than there is over-uses the license. Only such products are out of compliance, until there
//! are enough licenses again. If there are too few even without them, because licenses ended or were transferred, all
//! products are.

use crate::basics::{LicenseId, VirtualAccountId};
use crate::state::{State, overridable};
use crate::terms::{License, OverUse};
use std::collections::BTreeMap;

impl State {
    /// How many more of a license the products of a virtual account can take. `None`: no limit.
    #[must_use]
    pub fn free(&self, va: VirtualAccountId, license: LicenseId) -> Option<u64> {
        overridable!(self, free(self, va, license));
        let here = self.free_in(va, license)?;
        let missing_elsewhere = |id: &LicenseId| self.missing_elsewhere(va, *id);
        let group = self.group(&license);
        let free = group.iter().filter_map(missing_elsewhere).fold(here, u64::saturating_sub);
        if free == here {
            return Some(free);
        }
        // Its own licenses are needed only for what they can cover.
        let covered = group.iter().filter(|id| **id == license || self.lenders(**id).contains(&license));
        let pool = self.pool(va, license).zip(self.license(license));
        let own = pool.map_or(0, |(pool, license)| self.usable_spare(pool, license)).min(here);
        Some(covered.filter_map(missing_elsewhere).fold(own, u64::saturating_sub).max(free))
    }

    /// After a transfer, holders keep licenses that their virtual account no longer has. These are not free in `va`.
    pub(crate) fn missing_elsewhere(&self, va: VirtualAccountId, id: LicenseId) -> Option<u64> {
        let license @ License { account, .. } = self.license(id)?;
        let others = self.virtual_accounts(*account).filter(|other| other.id != va);
        let room = others.filter_map(|other| self.pool(other.id, id)).try_fold(0, |room: i64, pool| {
            let in_grace = self.in_grace_period(pool.va, license).min(pool.shortage());
            Some(
                room.saturating_add(pool.balance())
                    .saturating_add_unsigned(self.shortage_by_term(pool).max(in_grace))
                    .saturating_add_unsigned(license.over_use().beyond(self.usable(pool, license))?),
            )
        });
        Some(room?.min(0).unsigned_abs())
    }

    pub(crate) fn free_in(&self, va: VirtualAccountId, license: LicenseId) -> Option<u64> {
        let requested = self.license(license).filter(|license| license.over_use() != OverUse::Allow)?;
        let usable = |id: LicenseId| self.pool(va, id).map_or(0, |pool| self.usable(pool, requested));
        let Some(group) = self.index.groups.get(&license) else {
            let usable = usable(license);
            return Some((usable + requested.over_use().beyond(usable)?).saturating_sub(self.in_use(va, license)));
        };
        let usable: BTreeMap<_, _> = group.iter().map(|id| (*id, usable(*id))).collect();
        let beyond = |id: LicenseId| self.license(id)?.over_use().beyond(usable[&id]);
        let limit = beyond(license)?;
        // Other licenses may cover this one. Nothing that is taken may be missing elsewhere.
        let missing = |more: u64| {
            let taken = |id| self.in_use(va, id) + if id == license { more } else { 0 };
            let (_, left) = self.substituted(group, |id| usable[&id].cast_signed() - taken(id).cast_signed());
            group.iter().map(|id| left[id].min(0).unsigned_abs()).collect::<Vec<_>>()
        };
        let before = missing(0);
        let fits = |more: u64| {
            let limited = group.iter().zip(&before).zip(missing(more));
            limited.into_iter().all(|((id, before), after)| {
                beyond(*id).is_none_or(|beyond| after <= beyond.max(*before)) && (*id != license || after <= limit)
            })
        };
        let covered: u64 = usable.values().sum();
        Some(highest(covered + limit + 1, fits))
    }
}

/// The highest count below `too_many` that `fits`, or 0.
pub(crate) fn highest(mut too_many: u64, fits: impl Fn(u64) -> bool) -> u64 {
    let mut fit = 0;
    while fit + 1 < too_many {
        let middle = fit.midpoint(too_many);
        if fits(middle) { fit = middle } else { too_many = middle }
    }
    fit
}
