//! The use of a license in the last 90 days, and a straight line into the future.

use license::{Millis, Pool, State, UsageTotal};

/// Fewer days say nothing about growth.
const LEAST_DAYS: usize = 7;
/// How far the day is searched on which a license runs out.
const HORIZON: u64 = 365;

pub struct Trend<'a> {
    pool: &'a Pool,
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

    #[must_use]
    pub fn of(state: &State, pool: &'a Pool) -> Self {
        let (now, today) = (state.now(), state.now().0 / Millis::DAY);
        let days = state.usage([(pool.va, pool.license)], (today + 1).saturating_sub(Self::DAYS)..=today);
        let from_middle = |n: usize| n as f64 - (days.len() as f64 - 1.0) / 2.0;
        let rise: f64 = days.iter().enumerate().map(|(n, day)| from_middle(n) * day.peak as f64).sum();
        let per_day =
            (days.len() >= LEAST_DAYS).then(|| rise / (0..days.len()).map(|n| from_middle(n).powi(2)).sum::<f64>());
        let start = days.iter().rev().take(LEAST_DAYS).map(|day| day.peak).fold(pool.in_use, u64::max);
        Self { pool, now, days, per_day, start }
    }

    /// The expected use after `days`.
    #[must_use]
    pub fn use_in(&self, days: u64) -> u64 {
        self.start.saturating_add_signed((self.per_day.unwrap_or(0.0) * days as f64).round() as i64)
    }

    #[must_use]
    pub fn purchased_in(&self, days: u64) -> u64 {
        self.pool.purchased_at(self.now.plus(days * Millis::DAY))
    }

    #[must_use]
    pub fn missing_in(&self, days: u64) -> u64 {
        self.use_in(days).saturating_sub(self.purchased_in(days).saturating_add_signed(self.pool.substitution))
    }

    /// The first day on which licenses are expected to be missing. `None` also if they are missing now.
    #[must_use]
    pub fn runs_out(&self) -> Option<Millis> {
        let days = (1..=HORIZON).take_while(|_| self.pool.balance() >= 0).find(|days| self.missing_in(*days) > 0)?;
        Some(self.now.plus(days * Millis::DAY))
    }
}
