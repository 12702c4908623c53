//! The use of a license in the last 90 days, and a straight line into the future.

use license::{LicenseId, Millis, Pool, State, UsageTotal, VirtualAccountId};

/// Fewer days say nothing about growth.
const LEAST_DAYS: usize = 7;
/// How far the day is searched on which a license runs out.
const HORIZON: u64 = 365;

pub struct Trend<'a> {
    pub pools: Vec<&'a Pool>,
    now: Millis,
    /// Oldest first, until today.
    pub days: Vec<UsageTotal>,
    /// The growth of the daily peak, by least squares. `None` with too few days.
    pub per_day: Option<f64>,
    /// Where the line starts: the highest use of the last week, so that a weekend does not lower it.
    start: u64,
}

impl<'a> Trend<'a> {
    pub const DAYS: u64 = 90;

    /// The sum over these virtual accounts.
    #[must_use]
    pub fn of(state: &'a State, license: LicenseId, vas: &[VirtualAccountId]) -> Self {
        let pools: Vec<_> = vas.iter().filter_map(|va| state.pool(*va, license)).collect();
        let (now, today) = (state.now(), state.now().0 / Millis::DAY);
        let days = state.usage(vas.iter().map(|va| (*va, license)), (today + 1).saturating_sub(Self::DAYS)..=today);
        let from_middle = |n: usize| n as f64 - (days.len() as f64 - 1.0) / 2.0;
        let rise: f64 = days.iter().enumerate().map(|(n, day)| from_middle(n) * day.peak as f64).sum();
        let per_day =
            (days.len() >= LEAST_DAYS).then(|| rise / (0..days.len()).map(|n| from_middle(n).powi(2)).sum::<f64>());
        let mut week: Vec<_> = days.iter().rev().take(LEAST_DAYS).collect();
        week.sort_by_key(|day| day.peak);
        // On the day of its transfer, a product is in the peaks of two virtual accounts.
        week.pop_if(|day| day.pools > 1);
        let start = week.last().map_or(0, |day| day.peak).max(pools.iter().map(|pool| pool.in_use).sum());
        Self { pools, now, days, per_day, start }
    }

    /// The expected use after `days`.
    #[must_use]
    pub fn use_in(&self, days: u64) -> u64 {
        self.start.saturating_add_signed((self.per_day.unwrap_or(0.0) * days as f64).round() as i64)
    }

    #[must_use]
    pub fn purchased_in(&self, days: u64) -> u64 {
        self.pools.iter().map(|pool| pool.purchased_at(self.now.plus(days * Millis::DAY))).sum()
    }

    #[must_use]
    pub fn missing_in(&self, days: u64) -> u64 {
        let substitution = self.pools.iter().map(|pool| pool.substitution).sum();
        self.use_in(days).saturating_sub(self.purchased_in(days).saturating_add_signed(substitution))
    }

    #[must_use]
    pub fn is_short(&self) -> bool {
        self.pools.iter().map(|pool| pool.balance()).sum::<i64>() < 0
    }

    /// The first day on which licenses are expected to be missing. `None` also if they are missing now.
    #[must_use]
    pub fn runs_out(&self) -> Option<Millis> {
        let days = (1..=HORIZON).take_while(|_| !self.is_short()).find(|days| self.missing_in(*days) > 0)?;
        Some(self.now.plus(days * Millis::DAY))
    }
}
