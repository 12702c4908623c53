//! The demand for a license in the last 90 days, and what its growth adds to the advice.

use super::buying::{Balances, Counts, Stock, buy, missing};
use super::{Advice, Scope};
use license::{License, LicenseId, Millis, Place, Pool, UsageTotal};
use std::collections::BTreeMap;

const WEEK: usize = 7;
/// Fewer weeks since the first use say nothing about growth.
const LEAST_WEEKS: usize = 4;
/// The level of a week is the mean of this many of its busiest days, so weekends and holidays do not count.
const BUSY_DAYS: usize = 3;
/// A slope counts if it is this many times its standard error.
const SIGNIFICANCE: f64 = 4.0;
/// How far a full history is extrapolated, in days. A shorter one reaches less far.
pub(crate) const HORIZON: u64 = 365;

/// The past and the expected demand for one license.
pub struct Trend<'a> {
    pools: Vec<&'a Pool>,
    pub(crate) now: Millis,
    /// Oldest first, until today.
    pub days: Vec<UsageTotal>,
    /// Since the first use in these days.
    pub(crate) days_of_use: usize,
    /// The growth of the daily peak. `None` with too little history.
    pub per_day: Option<f64>,
    /// Where the line starts.
    required: u64,
}

impl<'a> Trend<'a> {
    pub const DAYS: u64 = 90;

    fn of(scope: &Scope<'a>, advice: &Advice<'a>, place: Place) -> Self {
        let License { id, account, .. } = *advice.license;
        let now = scope.state.now();
        let today = now.0 / Millis::DAY;
        let vas = match place {
            Place::VirtualAccount(va) => vec![va],
            _ => scope.places_with_history().filter(|(of, _)| *of == account).map(|(_, va)| va).collect(),
        };
        let days =
            scope.state.usage(vas.into_iter().map(|va| (va, id)), (today + 1).saturating_sub(Self::DAYS)..=today);
        // A full pool hides growth, and a purchase would look like it.
        let demand = |day: &UsageTotal| match advice.license.policy.lease_seconds {
            0 => day.peak,
            _ => advice.sum(|one| one.required.need_on(day.day)),
        };
        let peaks = Vec::from_iter(days.iter().map(demand).skip_while(|peak| *peak == 0));
        let pools = advice.here.iter().map(|one| one.holding.pool).collect();
        Self { pools, now, days, days_of_use: peaks.len(), per_day: growth(&peaks), required: advice.required() }
    }

    /// For how many days the growth is continued.
    pub(crate) const fn reach(&self) -> u64 {
        HORIZON * self.days_of_use as u64 / Self::DAYS
    }

    fn growth_in(&self, days: u64) -> u64 {
        (self.per_day.unwrap_or(0.0) * days.min(self.reach()) as f64).round() as u64
    }

    /// The expected requirement after `days`.
    #[must_use]
    pub fn use_in(&self, days: u64) -> u64 {
        self.required + self.growth_in(days)
    }

    #[must_use]
    pub fn purchased_in(&self, days: u64) -> u64 {
        self.pools.iter().map(|pool| pool.purchased_at(self.now.plus(days * Millis::DAY))).sum()
    }
}

/// The growth of daily peaks per day. Noise, a single step and a finished rollout are none.
fn growth(peaks: &[u64]) -> Option<f64> {
    let level = |week: &[u64]| {
        let mut days = week.to_vec();
        days.sort_unstable();
        days.iter().rev().take(BUSY_DAYS).sum::<u64>() as f64 / BUSY_DAYS as f64
    };
    let levels = Vec::from_iter(peaks.rchunks_exact(WEEK).rev().map(level));
    if levels.len() < LEAST_WEEKS {
        return None;
    }
    let (overall, error) = slope(&levels);
    let (earlier, later) = levels.split_at(levels.len() / 2);
    let is_sustained = [earlier, later].into_iter().all(|half| slope(half).0 > overall / 3.0);
    Some(if is_sustained && overall > SIGNIFICANCE * error { overall / WEEK as f64 } else { 0.0 })
}

/// The slope by least squares, and its standard error.
fn slope(values: &[f64]) -> (f64, f64) {
    let count = values.len() as f64;
    let mean = values.iter().sum::<f64>() / count;
    let points = || values.iter().enumerate().map(|(n, value)| (n as f64 - (count - 1.0) / 2.0, value - mean));
    let spread: f64 = points().map(|(x, _)| x * x).sum();
    let slope = points().map(|(x, y)| x * y).sum::<f64>() / spread;
    let residue: f64 = points().map(|(x, y)| (y - slope * x).powi(2)).sum();
    (slope, (residue / (count - 2.0) / spread).sqrt())
}

/// The advice for one license, with what growth adds.
pub struct Forecast<'a> {
    pub advice: Advice<'a>,
    pub trend: Trend<'a>,
    /// What to buy and renew so that nothing is missing for [`Trend::DAYS`], and for a year.
    pub(crate) to_buy: [u64; 2],
    /// The first time at which licenses are expected to be missing. `None` also if they are missing now.
    pub runs_out: Option<Millis>,
}

impl<'a> Forecast<'a> {
    /// For all licenses that substitution connects with this one, because what one of them lacks depends on all.
    #[must_use]
    pub fn of_group(scope: &Scope<'a>, license: &'a License, place: Place) -> Vec<Self> {
        let state = scope.state;
        let stock = Stock::of(scope, license.account, state.group(&license.id), place);
        let forecast =
            |advice| Self { trend: Trend::of(scope, &advice, place), advice, to_buy: [0; 2], runs_out: None };
        let mut all = Vec::from_iter(Advice::of_group(&stock).into_iter().map(forecast));
        let expected = expected_balances(&stock, &all);
        let today: Counts = all.iter().map(|one| (one.advice.license.id, one.advice.to_order_now())).collect();
        let bought = [Trend::DAYS, HORIZON].map(|days| {
            let within = expected.range(..=state.now().plus(days * Millis::DAY));
            buy(state, within.map(|(_, balances)| balances).collect(), today.clone())
        });
        let mut first_missing = BTreeMap::<LicenseId, Millis>::new();
        for (at, then) in expected.iter().filter(|(_, then)| then.values().any(|left| *left < 0)) {
            for (id, _) in missing(state, then, &Counts::new()).into_iter().filter(|(_, count)| *count > 0) {
                first_missing.entry(id).or_insert(*at);
            }
            if first_missing.len() == all.len() {
                break;
            }
        }
        for one in &mut all {
            let id = one.advice.license.id;
            one.to_buy = bought.each_ref().map(|counts| counts[&id]);
            one.runs_out = if one.advice.to_order_now() > 0 { None } else { first_missing.get(&id).copied() };
        }
        all
    }
}

/// The balances from each time on at which a term starts or ends, or demand has grown.
fn expected_balances(stock: &Stock<'_>, forecasts: &[Forecast<'_>]) -> BTreeMap<Millis, Balances> {
    let now = stock.state.now();
    let boundaries = stock.boundaries(HORIZON);
    let mut times = boundaries.clone();
    for Forecast { trend, .. } in forecasts.iter().filter(|one| one.trend.growth_in(HORIZON) > 0) {
        let days = (1..=HORIZON).filter(|day| trend.growth_in(*day) != trend.growth_in(day - 1));
        times.extend(days.map(|day| now.plus(day * Millis::DAY)));
    }
    let mut without_growth = stock.at(now);
    let mut expected = BTreeMap::new();
    for at in times {
        if boundaries.contains(&at) {
            without_growth = stock.at(at);
        }
        let days = at.0.saturating_sub(now.0) / Millis::DAY;
        let growths = forecasts.iter().map(|one| (one.advice.license.id, one.trend.growth_in(days)));
        expected
            .insert(at, growths.map(|(id, more)| (id, without_growth[&id].saturating_sub_unsigned(more))).collect());
    }
    expected
}
