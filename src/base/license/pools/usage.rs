//! Usage over time, also for days without changes, and for several pools together.

use super::UsageDay;
use super::usage_days::Departure;
use crate::basics::{LicenseId, VirtualAccountId};
use crate::state::State;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// The quantity and usage of several pools on one day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UsageTotal {
    /// Days since the Unix epoch (UTC).
    pub day: u64,
    /// At the end of the day. For today, the current value.
    pub purchased: u64,
    pub in_use: u64,
    pub substitution: i64,
    /// The sum of the highest usage of each pool on this day. These can be at different times.
    pub peak: u64,
    /// The lowest balance of a single pool on this day. 0 without pools.
    pub lowest: i64,
    /// The number of pools, and how many of them were out of compliance at any time of the day.
    pub pools: u64,
    pub short: u64,
}

impl UsageTotal {
    fn add(&mut self, day: &UsageDay) {
        self.purchased += day.purchased;
        self.in_use += day.in_use;
        self.substitution += day.substitution;
        self.peak += day.peak;
        self.lowest = if self.pools == 0 { day.lowest } else { self.lowest.min(day.lowest) };
        self.pools += 1;
        self.short += u64::from(day.lowest < 0);
    }
}

impl State {
    /// The licenses that a virtual account has, or that its usage history contains.
    #[must_use]
    pub fn licenses_with_usage(&self, va: VirtualAccountId) -> BTreeSet<LicenseId> {
        let pools = (va, LicenseId(0))..=(va, LicenseId(u64::MAX));
        let known = self.usage.range(pools.clone()).map(|((_, license), _)| *license);
        known.chain(self.pools.range(pools).map(|((_, license), _)| *license)).collect()
    }

    /// Whether a virtual account has this license, or has it in its usage history.
    #[must_use]
    pub fn has_had(&self, va: VirtualAccountId, license: LicenseId) -> bool {
        self.pools.contains_key(&(va, license)) || self.usage.contains_key(&(va, license))
    }

    /// The days on which a pool changed, oldest first. The last one can be today, which is not over.
    #[must_use]
    pub fn usage_days(&self, va: VirtualAccountId, license: LicenseId) -> Vec<UsageDay> {
        let mut days = self.usage.get(&(va, license)).map(|known| known.days().collect()).unwrap_or_default();
        if let Some(last) = self.pool(va, license).and_then(|pool| pool.last_day) {
            last.append_to(&mut days);
        }
        days
    }

    /// The use that has left a pool with removed or transferred products, oldest first.
    pub(crate) fn departures(&self, va: VirtualAccountId, license: LicenseId) -> &[Departure] {
        self.usage.get(&(va, license)).map(|history| history.departures.as_slice()).unwrap_or_default()
    }

    fn first_usage_day(&self, va: VirtualAccountId, license: LicenseId) -> Option<u64> {
        let over = self.usage.get(&(va, license)).and_then(|known| known.days().next());
        over.or_else(|| self.pool(va, license)?.last_day).map(|first| first.day)
    }

    /// The quantity and usage of these pools on each of these days. Starts with the first known day.
    pub fn usage(
        &self,
        pools: impl IntoIterator<Item = (VirtualAccountId, LicenseId)>,
        days: RangeInclusive<u64>,
    ) -> Vec<UsageTotal> {
        let pools: Vec<_> = pools.into_iter().collect();
        let known = pools.iter().filter_map(|(va, license)| self.first_usage_day(*va, *license)).min();
        let Some(known) = known else { return Vec::new() };
        let (from, to) = days.into_inner();
        let from = from.max(known);
        let mut totals: Vec<_> = (from..=to).map(|day| UsageTotal { day, ..UsageTotal::default() }).collect();
        // One pool at a time, so that not all days of all pools are in memory.
        for (va, license) in pools {
            let mut days = self.usage_days(va, license).into_iter().peekable();
            let mut last = UsageDay::default();
            for total in &mut totals {
                while let Some(day) = days.next_if(|day| day.day <= total.day) {
                    last = day;
                }
                // The pool did not exist yet, or no longer.
                if last.day == total.day {
                    total.add(&last);
                } else if last.counts() != Default::default() {
                    total.add(&last.quiet(total.day));
                }
            }
        }
        totals
    }
}
