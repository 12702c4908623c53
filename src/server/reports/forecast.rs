//! The use of a license in the last 90 days, and a straight line into the future.

use super::buying::{Balances, Counts, boundaries, buy, missing};
use license::{LicenseId, Millis, Pool, State, UsageTotal, VirtualAccountId};
use std::collections::{BTreeMap, BTreeSet};

/// Fewer days say nothing about growth.
const LEAST_DAYS: usize = 7;
/// How far the day is searched on which a license runs out.
const HORIZON: u64 = 365;

pub struct Trend<'a> {
    pub pools: Vec<&'a Pool>,
    pub(crate) now: Millis,
    /// Oldest first, until today.
    pub days: Vec<UsageTotal>,
    /// The growth of the daily peak, by least squares. `None` with too few days.
    pub per_day: Option<f64>,
    /// Where the line starts: the highest use of the last week, so that a weekend does not lower it. It is at
    /// least today's use plus the unmet demand.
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
        let unmet: u64 = pools.iter().map(|pool| pool.unmet_by_shortage).sum();
        let start =
            week.last().map_or(0, |day| day.peak).max(unmet + pools.iter().map(|pool| pool.in_use).sum::<u64>());
        // Use that falls because products are denied is no falling demand.
        let per_day = per_day.map(|growth| if unmet > 0 { growth.max(0.0) } else { growth });
        Self { pools, now, days, per_day, start }
    }

    /// The expected use after `days`.
    #[must_use]
    pub fn use_in(&self, days: u64) -> u64 {
        self.start.saturating_add_signed((self.per_day.unwrap_or(0.0) * days as f64).round() as i64)
    }

    /// The days ahead on which the expected use differs from the day before.
    fn days_of_change(&self) -> impl Iterator<Item = u64> {
        let is_flat = self.use_in(0) == self.use_in(HORIZON);
        let last = if is_flat { 0 } else { HORIZON };
        (1..=last).filter(|day| self.use_in(*day) != self.use_in(day - 1))
    }

    #[must_use]
    pub fn purchased_in(&self, days: u64) -> u64 {
        self.purchased_at(self.now.plus(days * Millis::DAY))
    }

    fn purchased_at(&self, at: Millis) -> u64 {
        self.pools.iter().map(|pool| pool.purchased_at(at)).sum()
    }
}

/// The trends of the licenses that substitution connects, because what one of them lacks depends on all.
pub struct Forecast<'a> {
    state: &'a State,
    pub trends: BTreeMap<LicenseId, Trend<'a>>,
    /// The expected balances from each time on. They can change each day, and when a term starts or ends.
    balances: Vec<(Millis, Balances)>,
    missing_now: Counts,
    first_missing: BTreeMap<LicenseId, Millis>,
}

impl<'a> Forecast<'a> {
    /// For the group of this license, in these virtual accounts together.
    #[must_use]
    pub fn of(state: &'a State, license: LicenseId, vas: &[VirtualAccountId]) -> Self {
        let trends: BTreeMap<_, _> = state.group(&license).iter().map(|id| (*id, Trend::of(state, *id, vas))).collect();
        let each = |balance: &dyn Fn(&Trend<'_>) -> i64| -> Balances {
            trends.iter().map(|(id, trend)| (*id, balance(trend))).collect()
        };
        let now = state.now();
        let terms = trends.values().flat_map(|trend| &trend.pools).flat_map(|pool| boundaries(pool));
        // Tomorrow is the first day on which a license can run out.
        let days = [0, 1].into_iter().chain(trends.values().flat_map(Trend::days_of_change));
        let times: BTreeSet<_> = days.map(|day| now.plus(day * Millis::DAY)).chain(terms).collect();
        let expected = times.range(now..=now.plus(HORIZON * Millis::DAY)).map(|at| {
            let days = (at.0 - now.0) / Millis::DAY;
            (*at, each(&|trend| trend.purchased_at(*at).cast_signed().saturating_sub_unsigned(trend.use_in(days))))
        });
        let mut balances: Vec<_> = expected.collect();
        balances.dedup_by(|later, earlier| earlier.0 > now && later.1 == earlier.1);
        let mut first_missing = BTreeMap::new();
        for (at, then) in balances.iter().filter(|(at, then)| *at > now && then.values().any(|left| *left < 0)) {
            for (id, _) in missing(state, then, &Counts::new()).into_iter().filter(|(_, count)| *count > 0) {
                first_missing.entry(id).or_insert(*at);
            }
            if first_missing.len() == trends.len() {
                break;
            }
        }
        let today = each(&|trend| trend.pools.iter().map(|pool| pool.demand_balance() - pool.substitution).sum());
        Self { state, balances, missing_now: missing(state, &today, &Counts::new()), first_missing, trends }
    }

    /// What to buy so that nothing is missing in the next `days`. Licenses that need nothing are left out.
    pub(crate) fn to_buy(&self, days: u64) -> Counts {
        let within = self.balances.iter().take_while(|(at, _)| *at <= self.state.now().plus(days * Millis::DAY));
        buy(self.state, within.map(|(_, balances)| balances).collect(), Counts::new())
    }

    #[must_use]
    pub fn is_short(&self, license: LicenseId) -> bool {
        self.missing_now.get(&license).is_some_and(|count| *count > 0)
    }

    /// The first time at which licenses are expected to be missing. `None` also if they are missing now.
    #[must_use]
    pub fn runs_out(&self, license: LicenseId) -> Option<Millis> {
        self.first_missing.get(&license).copied().filter(|_| !self.is_short(license))
    }
}
