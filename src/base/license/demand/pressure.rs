//! Signs that a floating pool may be too small, which prove no quantity. The advice states them as facts.

use super::{DenialOutcome, DenialRecord, Requirement};
use crate::basics::{LicenseId, Millis, VirtualAccountId};
use crate::pools::{Pool, UsageTotal};
use crate::state::State;

/// A pool that was full for this share of a day counts as always full. Seats are free for a moment between two jobs.
const ALWAYS_FULL_PERCENT: u64 = 90;

/// The facts of the last [`Requirement::DAYS`], or since the pool last grew.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pressure {
    /// The days on which a wait ended or still lasts, and the longest wait in milliseconds.
    pub days_with_waits: usize,
    pub longest_wait: u64,
    /// For how many milliseconds no seat was free, and of how many since the first use. Both are 0 if that is unknown.
    pub full: u64,
    pub observed: u64,
    /// The days on which it was always full. A scheduler that counts seats itself makes its jobs wait unseen.
    pub full_days: usize,
    /// How many denied requests were larger than the whole pool, and the last of them.
    pub oversized: usize,
    pub last_oversized: Option<DenialRecord>,
}

impl State {
    pub(super) fn pressure(&self, va: VirtualAccountId, license: LicenseId) -> Pressure {
        let today = self.today();
        let usage = self.usage([(va, license)], (today + 1).saturating_sub(Requirement::DAYS)..=today);
        let purchased = self.pool(va, license).map_or(0, |pool| pool.purchased);
        let first = usage.iter().rposition(|total| total.purchased < purchased).map_or(0, |smaller| smaller + 1);
        let usage = &usage[first..];
        let first_day = usage.first().map_or((today + 1).saturating_sub(Requirement::DAYS), |total| total.day);

        let mut pressure = Pressure::default();
        for wait in (first_day..=today).filter_map(|day| self.longest_wait(va, license, day)) {
            pressure.days_with_waits += 1;
            pressure.longest_wait = pressure.longest_wait.max(wait);
        }
        // With substitutes, one pool's use does not tell whether a seat was free.
        if self.floating_lenders(license).is_empty() {
            self.add_full_times(&mut pressure, va, license, usage);
        }
        if self.pool_days(va, license, first_day..=today).any(|summary| summary.denials > 0) {
            let is_recent = |record: &&DenialRecord| record.last_attempt.0 / Millis::DAY >= first_day;
            let recent = Vec::from_iter(self.oversized_denials(va, license).filter(is_recent));
            pressure.oversized = recent.len();
            pressure.last_oversized = recent.last().copied().cloned();
        }
        pressure
    }

    /// Whether a floating pool may have [`Pressure::full_days`]. This is cheaper than counting them.
    pub(super) fn has_been_full(&self, pool: &Pool) -> bool {
        let Pool { va, license, in_use, purchased, .. } = *pool;
        if self.license(license).is_none_or(|license| license.policy.lease_seconds == 0) {
            return false;
        }
        let mut recent = self.pool_days(va, license, self.today().saturating_sub(Requirement::DAYS)..=self.today());
        is_full(in_use, self.reserved_unused(va, license), purchased) || recent.any(|summary| summary.full > 0)
    }

    /// The most seats that one request can need in order to count. `None` if none were ever purchased.
    pub(crate) fn largest_request(&self, va: VirtualAccountId, license: LicenseId) -> Option<u64> {
        let held: u64 = self.serving_pools(va, license).map(Pool::held).sum();
        (held > 0).then_some(held)
    }

    /// The denials of requests that even an empty pool could not have served, oldest first.
    pub(super) fn oversized_denials(
        &self,
        va: VirtualAccountId,
        license: LicenseId,
    ) -> impl Iterator<Item = &DenialRecord> {
        let largest = self.largest_request(va, license).unwrap_or(u64::MAX);
        self.pool_denials(va, license).filter(move |record| {
            record.count > largest && record.reason.is_shortage() && record.outcome != DenialOutcome::Granted
        })
    }

    /// `None` if no wait ended on this day, and none goes on today.
    fn longest_wait(&self, va: VirtualAccountId, license: LicenseId, day: u64) -> Option<u64> {
        let mut longest = None;
        if self.pool_days.row(&(va, license, day)).is_some_and(|summary| summary.waits > 0) {
            let sums = self.seat_use.range((day, va, license, Default::default())..).map(|(_, sum)| sum);
            let of_pool = sums.take_while(|sum| (sum.day, sum.va, sum.license) == (day, va, license));
            longest = of_pool.map(|sum| sum.longest_wait).max();
        }
        if day == self.today() {
            let waiters = self.queue(va, license).map(|(.., since)| self.now().0.saturating_sub(since.0));
            longest = longest.max(waiters.max());
        }
        longest
    }

    fn add_full_times(&self, pressure: &mut Pressure, va: VirtualAccountId, license: LicenseId, usage: &[UsageTotal]) {
        let idle_reserved = self.reserved_unused(va, license);
        let first_use = self.first_use(va, license).unwrap_or(u64::MAX);
        for total in usage.iter().filter(|total| total.day >= first_use) {
            let (full, last_change) = match self.pool_days.row(&(va, license, total.day)) {
                Some(summary) if !summary.peaks.is_empty() => {
                    // The day is from before data version 11.
                    let Some(changed) = summary.changed else { continue };
                    (u64::from(summary.full), u64::from(changed))
                }
                _ => (0, 0),
            };
            let length = self.now().0.saturating_sub(total.day * Millis::DAY).min(Millis::DAY);
            let stays_full = is_full(total.in_use, idle_reserved, total.purchased);
            let full = full + if stays_full { length.saturating_sub(last_change) } else { 0 };
            pressure.full += full;
            pressure.observed += length;
            pressure.full_days += usize::from(full * 100 >= Millis::DAY * ALWAYS_FULL_PERCENT);
        }
    }
}

/// Whether products are at work, and have left no seat for a further one.
pub(super) const fn is_full(in_use: u64, idle_reserved: u64, purchased: u64) -> bool {
    in_use > 0 && purchased > 0 && in_use + idle_reserved >= purchased
}
