//! Counts the leases of seats. They start when a request was sent, so they end earlier than on the server.

use crate::Now;
use crate::message::{LicenseAnswer, LicenseCount};
use crate::record::Record;

/// Seats are renewed this often in each lease, so that there is time for a failover.
const RENEWALS_PER_LEASE: u64 = 3;

impl Record {
    fn left_of(&self, length: u64, now: Now) -> u64 {
        now.since(self.lease_start).map_or(0, |passed| length.saturating_sub(passed))
    }

    /// How long a seat is still valid. `None` for other licenses.
    pub(super) fn lease_left(&self, license: &LicenseAnswer<'_>, now: Now) -> Option<u64> {
        Some(self.left_of(license.lease_seconds?.saturating_mul(1_000), now))
    }

    /// The seats whose lease has not ended.
    pub(super) fn seats(&self, now: Now) -> Vec<LicenseCount> {
        self.licenses()
            .iter()
            .filter(|license| self.lease_left(license, now) > Some(0))
            .map(LicenseAnswer::counted)
            .collect()
    }

    /// The time between two renewals. `None` without seats.
    pub(super) fn renew_every(&self) -> Option<u64> {
        let shortest = self.licenses().iter().filter_map(|license| license.lease_seconds).min()?;
        Some(shortest.max(1).saturating_mul(1_000) / RENEWALS_PER_LEASE)
    }

    pub(super) fn until_renewal(&self, now: Now) -> Option<u64> {
        Some(self.left_of(self.renew_every()?, now))
    }

    /// The time until the next lease ends.
    pub(super) fn until_lease_ends(&self, now: Now) -> u64 {
        let left = self.licenses().iter().filter_map(|license| self.lease_left(license, now));
        left.filter(|left| *left > 0).min().unwrap_or(u64::MAX)
    }

    /// Stops using the licenses that a request gives back, if they are seats, borrowed, or have a hard limit. Another
    /// product can have them before the response arrives.
    pub(super) fn keep_only(&mut self, kept: &[LicenseCount]) {
        let tags = self.licenses().iter().map(|license| license.tag.to_string());
        let limited: Vec<String> =
            tags.filter(|tag| self.proof(tag).is_some_and(|proof| proof.policy.tolerance().is_some())).collect();
        self.reduce(kept, |license| is_seat(license) || limited.iter().any(|tag| *tag == license.tag));
    }

    /// As [`Self::keep_only`], only for seats and borrowed licenses.
    pub(super) fn keep_seats(&mut self, kept: &[LicenseCount]) {
        self.reduce(kept, is_seat);
    }

    fn reduce(&mut self, kept: &[LicenseCount], applies: impl Fn(&LicenseAnswer<'_>) -> bool) {
        let Some(authorization) = &mut self.authorization else { return };
        for license in authorization.licenses.iter_mut().filter(|license| applies(license)) {
            license.count =
                kept.iter().find(|kept| kept.tag == license.tag).map_or(0, |kept| kept.count.min(license.count));
        }
        authorization.licenses.retain(|license| license.count > 0);
    }
}

pub(super) const fn is_seat(license: &LicenseAnswer<'_>) -> bool {
    license.lease_seconds.is_some() || license.borrowed_until.is_some()
}
