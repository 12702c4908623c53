//! Until when a license is paid for one holder, and until when the holder may use it.
//!
//! The terms of a pool can end on different days. So each holder has a rank ([`crate::Claim`]), and is paid for as long
//! as the pool has that many licenses.

use crate::basics::{LicenseId, Millis, VirtualAccountId};
use crate::pools::highest;
use crate::products::Instance;
use crate::state::State;
use crate::terms::{License, OverUse};

impl State {
    /// How many of its `count` a holder with this rank may keep now.
    pub(crate) fn keeps(&self, va: VirtualAccountId, license: &License, count: u64, rank: u64) -> u64 {
        let fits = |kept: u64| !self.grace_is_over(va, license, rank.saturating_sub(count - kept), self.meta.expiry);
        if fits(count) { count } else { highest(count, fits) }
    }

    pub(crate) fn rank(&self, instance: &Instance, license: LicenseId) -> u64 {
        let Some(pool) = self.pool(instance.va, license) else { return 0 };
        if let Some(rank) = self.rank_by_name(instance, license, instance.count(license)) {
            return rank;
        }
        match instance.claim(license) {
            Some(claim) => claim.rank.min(pool.in_use),
            None if pool.is_short_for(instance.over_used_in(license)) => pool.in_use,
            None => pool.in_use - pool.shortage(),
        }
    }

    pub(crate) fn paid_until(&self, instance: &Instance, license: LicenseId) -> Option<Millis> {
        self.lasts_until(instance.va, license, self.rank(instance, license), OverUse::Refuse)
    }

    /// When a product must stop using a license by itself. Which of several seats ends, the server says at a renewal.
    pub(crate) fn valid_until(&self, instance: &Instance, license: &License) -> Option<Millis> {
        let id = license.id;
        self.grace_ends(
            instance.va,
            license,
            if instance.leases(id) { instance.count(id) } else { self.rank(instance, id) },
        )
    }

    /// Whether more seats are held of a license of this instance than the grace allows at `now`.
    #[must_use]
    pub fn seats_must_end(&self, instance: &Instance, now: Millis) -> bool {
        let mut licenses = instance.leased().filter_map(|seat| self.license(seat.license));
        licenses.any(|license| self.grace_is_over(instance.va, license, self.seat_rank(instance, license.id), now))
    }

    /// The rank by which a seat ends. Without a name, any holder can be the one too many.
    pub(crate) fn seat_rank(&self, instance: &Instance, license: LicenseId) -> u64 {
        let by_name = self.rank_by_name(instance, license, instance.count(license));
        by_name.unwrap_or_else(|| self.in_use(instance.va, license))
    }
}
