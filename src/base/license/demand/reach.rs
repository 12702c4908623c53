//! How far back the record of a floating pool reaches.

use crate::basics::{LicenseId, Millis, VirtualAccountId};
use crate::history::HISTORY_DAYS;
use crate::pools::Pool;
use crate::state::State;
use serde::{Deserialize, Serialize};

/// When an upgrade began the seat history of a server whose floating seats were already in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryStart {
    pub at: Millis,
}

/// The term that expires next or has just expired, and how much of it is recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordedTerm {
    pub start: Millis,
    pub end: Millis,
    /// Its length, or as many days as the server keeps.
    pub days: u64,
    /// From the first use to its end or today, at most `days`.
    pub recorded_days: u64,
}

impl RecordedTerm {
    /// Whether the record is too short to advise fewer seats: it may be that of a vacation.
    #[must_use]
    pub const fn is_short(&self) -> bool {
        self.recorded_days * 2 <= self.days
    }
}

impl State {
    /// When the seat history of a pool began, if the pool was used before. `None` also while there is no seat history.
    #[must_use]
    pub fn history_start(&self, va: VirtualAccountId, license: LicenseId) -> Option<Millis> {
        let first_use = self.first_use(va, license)?;
        if let Some(start) = self.history_start.as_deref() {
            return (first_use <= start.at.0 / Millis::DAY).then_some(start.at);
        }
        // An upgrade to data version 10 has left no date, so the first summary tells it.
        let mut summaries = self.pool_days(va, license, 0..=self.today());
        let first = summaries.find(|summary| !summary.peaks.is_empty())?.day;
        let has_only_expired = first_use + HISTORY_DAYS < self.today();
        (first_use < first && !has_only_expired).then_some(Millis(first * Millis::DAY))
    }

    /// The first day on which a pool is known to have been in use.
    pub(crate) fn first_use(&self, va: VirtualAccountId, license: LicenseId) -> Option<u64> {
        let by_usage = self.usage_days(va, license).into_iter().find(|day| day.peak > 0).map(|day| day.day);
        // A pool that changes daily has older summaries than usage days.
        let by_summary = self.pool_days(va, license, 0..=self.today()).find(|summary| summary.grants > 0);
        by_usage.into_iter().chain(by_summary.map(|summary| summary.day)).min()
    }

    pub(super) fn recorded_term(&self, pool: &Pool) -> Option<RecordedTerm> {
        let next_end = || pool.ends().filter(|end| *end > self.now()).min();
        let end = pool.expired().map(|(end, _)| end).or_else(next_end)?;
        let start = pool.ending_at(end).map(|term| term.start).min()?;
        let days = end.0.saturating_sub(start.0).div_ceil(Millis::DAY).min(HISTORY_DAYS);
        // The days before the first use may be those before the site had moved its products to this server.
        let uses = self.group(&pool.license).iter().filter_map(|id| self.first_use(pool.va, *id));
        let first_day = uses.min().or_else(|| Some(self.usage_days(pool.va, pool.license).first()?.day));
        let end_day = end.0.div_ceil(Millis::DAY).min(self.today() + 1);
        let recorded_days = first_day.map_or(0, |first| end_day.saturating_sub(first)).min(days);
        Some(RecordedTerm { start, end, days, recorded_days })
    }
}
