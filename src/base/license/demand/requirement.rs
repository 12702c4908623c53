//! How many licenses a pool needs. All purchase advice starts here; `docs/demand.md` has the method.

use super::limits::LONGEST_START;
use super::records::Sequel;
use super::workload::Workload;
use crate::basics::{LicenseId, Millis, VirtualAccountId};
use crate::pools::{Pool, UsageDay};
use crate::state::State;
use crate::terms::License;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The last week must be served as well as the whole period, or the quiet weeks before a rollout would hide it.
const RECENT_DAYS: u64 = 7;

/// What the products of a virtual account need of a license, whatever is purchased.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Requirement {
    pub quantity: u64,
    /// How many requests were replayed. 0 if the quantity does not come from a replay.
    pub requests: u64,
    /// The records cannot tell how many more are needed.
    pub is_lower_bound: bool,
    /// The count of a single huge request that was ignored.
    pub outlier: Option<u64>,
    /// For floating seats: the highest demand of each day since the Unix epoch that has a recorded request.
    pub daily_peaks: BTreeMap<u64, u64>,
}

impl Requirement {
    /// A pool of floating seats is large enough if it serves this share of the requests at once.
    pub const PERCENT: u64 = 99;
    /// The days that are replayed.
    pub const DAYS: u64 = 30;
}

impl State {
    /// The licenses of which a virtual account may need more than it has, or that rules have kept from somebody. This
    /// replays nothing.
    #[must_use]
    pub fn strained_licenses(&self, va: VirtualAccountId) -> BTreeSet<LicenseId> {
        let short = self.pools(va).filter(|pool| pool.shortages > 0 || pool.needed() > 0 || pool.expired().is_some());
        let awaited = self.awaited_pools().filter(|pool| pool.0 == va).map(|pool| pool.1);
        short
            .map(|pool| pool.license)
            .chain(awaited)
            .chain(self.demand_totals(va).map(|totals| totals.license))
            .collect()
    }

    /// For floating seats, this replays up to 20,000 requests many times.
    #[must_use]
    pub fn requirement(&self, va: VirtualAccountId, license: &License) -> Requirement {
        if license.policy.lease_seconds == 0 {
            let now = self.pool(va, license.id).map_or(0, |pool| pool.in_use + pool.unmet_by_shortage);
            return Requirement { quantity: now.max(self.recurring_peak(va, license.id)), ..Requirement::default() };
        }
        let mut licenses = self.lenders(license.id);
        licenses.retain(|id| self.license(*id).is_some_and(|lender| lender.policy.lease_seconds > 0));
        // A license and its substitutes seldom peak together, so it needs only what it adds to their joint pool.
        let of_lenders = if licenses.is_empty() { Requirement::default() } else { self.replayed(va, &licenses) };
        licenses.push(license.id);
        let mut requirement = self.replayed(va, &licenses);
        requirement.quantity = requirement.quantity.saturating_sub(of_lenders.quantity);
        for (day, peak) in &mut requirement.daily_peaks {
            *peak = peak.saturating_sub(of_lenders.daily_peaks.get(day).copied().unwrap_or(0));
        }
        requirement.is_lower_bound |=
            self.ambiguous_denials(va, license.id) * 100 > requirement.requests * (100 - Requirement::PERCENT);
        requirement
    }

    fn days_ago(&self, days: u64) -> Millis {
        Millis(self.now().0.saturating_sub(days * Millis::DAY))
    }

    /// The requirement of these floating licenses as one pool.
    fn replayed(&self, va: VirtualAccountId, licenses: &[LicenseId]) -> Requirement {
        let since = self.days_ago(Requirement::DAYS);
        let mut workload = Workload::of_licenses(self, va, licenses, since..Millis(u64::MAX));
        let requests = workload.delays().count() as u64;
        // Without any run, the run times are unknown.
        let is_lower_bound = requests > 0 && workload.delays().all(|delay| delay.is_none());
        let pools = || licenses.iter().filter_map(|id| self.pool(va, *id));
        let purchased: u64 = pools().map(|pool| pool.purchased).sum();
        let has_lacked = match purchased {
            0 => workload.delays().next_back() == Some(None),
            _ => workload.delays().any(|delay| delay != Some(0)),
        };
        let mut quantity = workload.smallest_pool(Requirement::PERCENT);
        workload.period.start = self.days_ago(RECENT_DAYS).0;
        quantity = quantity.max(workload.smallest_pool(Requirement::PERCENT));
        // The seats may have moved to another virtual account together with their users.
        if !has_lacked && !pools().any(|pool| self.was_short(pool, since)) {
            quantity = quantity.min(purchased);
        }
        // Such a request is in the log only once, however long its product keeps asking.
        let standing = self.unmet_demands(va).filter(|demand| {
            let is_old_shortage = demand.is_standing && demand.reason.is_shortage() && demand.since < since;
            is_old_shortage && demand.shared_by.is_none() && demand.license.is_some_and(|id| licenses.contains(&id))
        });
        let now = pools().map(|pool| pool.in_use).chain(standing.map(|demand| demand.missing)).sum();
        Requirement {
            quantity: quantity.max(now),
            requests,
            is_lower_bound,
            outlier: workload.outlier,
            daily_peaks: workload.daily_peaks(),
        }
    }

    fn was_short(&self, pool: &Pool, since: Millis) -> bool {
        let is_short = |day: &UsageDay| day.day >= since.0 / Millis::DAY && day.lowest < 0;
        pool.expired().is_some() || self.usage_days(pool.va, pool.license).iter().any(is_short)
    }

    /// The denials since the last purchase that were taken for retries, but may have been further jobs.
    fn ambiguous_denials(&self, va: VirtualAccountId, license: LicenseId) -> u64 {
        let terms = self.pool(va, license).into_iter().flat_map(|pool| &pool.terms);
        let starts = terms.filter(|term| term.in_force(self.now())).map(|term| term.start);
        let since = starts.fold(self.days_ago(Requirement::DAYS), Millis::max);
        let recent = self.pool_denials(va, license).filter(|record| record.last_attempt >= since);
        recent.filter(|record| record.is_ambiguous && record.reason.is_shortage()).map(|record| record.denials).sum()
    }

    /// Products that return a license without a lease each evening still need it. This is the highest such demand on
    /// two days of the last week, because a single peak can be the replacement of a device.
    fn recurring_peak(&self, va: VirtualAccountId, license: LicenseId) -> u64 {
        let since = self.days_ago(RECENT_DAYS);
        let Some(pool) = self.pool(va, license) else { return 0 };
        let mut peaks = BTreeMap::new();
        let mut at_midnight = 0;
        for day in self.usage_days(va, license) {
            if day.day >= since.0 / Millis::DAY && day.peak > day.in_use.max(at_midnight) {
                let was_covered = day.lowest >= 0 && pool.expired().is_none();
                peaks.insert(day.day, if was_covered { day.peak.min(pool.purchased) } else { day.peak });
            }
            at_midnight = day.in_use;
        }
        for record in self.pool_denials(va, license).rev().take_while(|record| record.at >= since) {
            let is_failed_start =
                matches!(record.sequel, Sequel::NextStart { after, .. } if after < record.at.plus(LONGEST_START));
            if is_failed_start && record.reason.is_shortage() {
                let peak = peaks.entry(record.at.0 / Millis::DAY).or_default();
                *peak = record.pool_demand.max(*peak);
            }
        }
        let mut peaks = Vec::from_iter(peaks.into_values());
        peaks.sort_by_key(|peak| Reverse(*peak));
        peaks.get(1).copied().unwrap_or(0)
    }

    /// The allocation rule in force that has denied or delayed the most requests in the last week, with their number.
    #[must_use]
    pub fn hindering_rule(&self, va: VirtualAccountId, license: LicenseId) -> Option<(u64, &str)> {
        let since = self.days_ago(RECENT_DAYS);
        let mut counts = BTreeMap::<&str, u64>::new();
        for record in self.pool_denials(va, license).filter(|record| record.lasted_until(self.now()) >= since) {
            if let Some(rule) = &record.rule {
                *counts.entry(rule).or_default() += 1;
            }
        }
        let mut rules = Vec::from_iter(counts.into_iter().map(|(rule, count)| (count, rule)));
        rules.sort_unstable();
        rules.into_iter().rfind(|(_, text)| {
            let layers =
                self.group(&license).iter().filter_map(|id| self.rules(va, *id)).flat_map(|rules| rules.layers());
            layers.flat_map(|layer| layer.all()).any(|rule| text.contains(&rule.to_string()))
        })
    }
}
