//! One summary for each floating pool and day. It outlives the demand log, and names no user.

use crate::basics::{LicenseId, Millis, VirtualAccountId};
use crate::state::State;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use std::ops::RangeInclusive;

/// The hours of a day.
pub const HOURS: usize = 24;

/// What happened in a floating pool on one day (UTC). [`crate::SeatUse`] has the seat-hours of each user and label.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolDay {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    /// Since the Unix epoch.
    pub day: u64,
    /// The highest use in each hour up to the last change, and the use after that. Empty for a day without a change.
    pub(crate) peaks: Vec<u32>,
    pub(crate) closing: u32,
    /// How often a product took seats.
    pub grants: u64,
    /// The requests that were denied because too few seats were free. Retries count once.
    pub denials: u64,
    /// The waits that ended, and their sum in milliseconds.
    pub waits: u64,
    pub waited: u64,
    /// Seats times milliseconds for each group, sorted by name. The empty name stands for products in no group.
    pub by_group: Vec<(SmolStr, u64)>,
    /// `None`: the highest use is the need, as far as is known.
    pub need: Option<Need>,
    /// The last change of the use, and for how long the pool was full until then, in milliseconds of this day. `None`
    /// without a change, and before data version 11.
    pub(crate) changed: Option<u32>,
    pub(crate) full: u32,
}

/// The most seats that were in use or denied at one time of a day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Need {
    /// For the license together with its substitutes, and for the substitutes alone.
    pub seats: u64,
    pub of_substitutes: u64,
    /// The requests of the day have run their course, so it is not calculated again.
    pub is_final: bool,
    /// It includes no waits, and no request that was larger than the pool. Before data version 11, it may.
    pub(crate) is_proven: bool,
}

/// An entry of [`crate::Command::NoteNeeds`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DayNeed {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    pub day: u64,
    pub need: Need,
}

impl PoolDay {
    pub(crate) const fn requests(&self) -> u64 {
        self.grants + self.denials
    }

    /// The highest use of the day. `None` if the use did not change.
    pub(crate) fn peak(&self) -> Option<u64> {
        self.peaks.iter().max().copied().map(u64::from)
    }
}

impl State {
    /// The stored summaries of a pool, oldest first. A day on which nothing happened may have none.
    pub fn pool_days(
        &self,
        va: VirtualAccountId,
        license: LicenseId,
        days: RangeInclusive<u64>,
    ) -> impl DoubleEndedIterator<Item = &PoolDay> {
        let (first, last) = days.into_inner();
        let stored = self.pool_days.range((va, license, first)..=(va, license, last.max(first)));
        stored.map(|(_, summary)| &**summary).filter(move |summary| summary.day <= last)
    }

    /// The licenses for which a virtual account has summaries. Both may have been deleted.
    pub fn summarized_licenses(&self, va: VirtualAccountId) -> impl Iterator<Item = LicenseId> {
        let next = move |after: u64| {
            let ((own, license, _), _) = self.pool_days.get_next(&(va, LicenseId(after), 0))?;
            (*own == va).then_some(*license)
        };
        std::iter::successors(next(0), move |license| next(license.0 + 1))
    }

    /// The highest use of a pool in each hour of these days, from its first recorded day on. The hours that are still
    /// to come have the present use.
    #[must_use]
    pub fn hourly_peaks(
        &self,
        va: VirtualAccountId,
        license: LicenseId,
        days: RangeInclusive<u64>,
    ) -> Vec<(u64, [u64; HOURS])> {
        let changed = |days| self.pool_days(va, license, days).filter(|summary| !summary.peaks.is_empty());
        let mut closing = changed(0..=days.start().saturating_sub(1)).next_back().map(|summary| summary.closing);
        let mut summaries = changed(days.clone()).peekable();
        let mut all = Vec::new();
        for day in *days.start()..=self.today().min(*days.end()) {
            let summary = summaries.next_if(|summary| summary.day == day);
            closing = summary.map(|summary| summary.closing).or(closing);
            let Some(closing) = closing else { continue };
            let peak = |hour: usize| summary.and_then(|summary| summary.peaks.get(hour).copied()).unwrap_or(closing);
            all.push((day, std::array::from_fn(|hour| peak(hour).into())));
        }
        all
    }

    /// The day of the state time, since the Unix epoch (UTC).
    #[must_use]
    pub fn today(&self) -> u64 {
        self.now().0 / Millis::DAY
    }
}
