//! Finds the need of each day while the demand log still has its requests. The active node does this outside `apply`,
//! which it would stall, and stores the result in the summaries.

use super::workload::Workload;
use super::{DayNeed, Need};
use crate::basics::{LicenseId, Millis, PoolKey, VirtualAccountId};
use crate::state::State;
use std::collections::BTreeSet;

/// The need of a day can change for this many more days, while its jobs wait, run and are retried.
const OPEN_DAYS: u64 = 1;

/// While this value of a pool stays the same, [`State::new_needs`] finds nothing new.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NeedInputs {
    day: u64,
    /// The number and the length of the newest block, for the license and each substitute.
    logs: Vec<Option<(u64, usize)>>,
    idle_reserved: u64,
}

impl State {
    /// The floating pools that can have a need.
    pub fn need_inputs(&self) -> impl Iterator<Item = (PoolKey, NeedInputs)> {
        let pools: BTreeSet<_> = self.logged_pools().chain(self.index.rules.keys().copied()).collect();
        pools.into_iter().filter_map(|pool @ (va, license)| {
            self.virtual_account(va)?;
            if self.license(license)?.policy.lease_seconds == 0 {
                return None;
            }
            let newest = |id| self.pool_blocks(va, id).next_back().map(|block| (block.number, block.entries.len()));
            let logs = self.floating_lenders(license).into_iter().chain([license]).map(newest).collect();
            Some((pool, NeedInputs { day: self.today(), logs, idle_reserved: self.reserved_unused(va, license) }))
        })
    }

    /// The needs that the summaries of a pool lack, oldest first.
    #[must_use]
    pub fn new_needs(&self, va: VirtualAccountId, license: LicenseId) -> Vec<DayNeed> {
        let today = self.today();
        let first = self.first_open_day(va, license);
        let period = Millis(first * Millis::DAY)..Millis(u64::MAX);
        let lenders = self.floating_lenders(license);
        let all = [&lenders[..], &[license]].concat();
        let [joint, of_lenders] = [&all, &lenders].map(|licenses| {
            let workload = Workload::of_licenses(self, va, licenses, period.clone());
            let usage = self.usage(licenses.iter().map(|id| (va, *id)), first..=today);
            let of_day = |day| {
                let peak = usage.iter().find(|total| total.day == day).map_or(0, |total| total.peak);
                (self.need_on(va, licenses, &workload, day, peak), peak)
            };
            Vec::from_iter((first..=today).map(of_day))
        });

        let mut needs = Vec::new();
        for ((day, (seats, peak)), (of_substitutes, lenders_peak)) in (first..).zip(joint).zip(of_lenders) {
            let summary = self.pool_days.row(&(va, license, day));
            let stored = summary.and_then(|summary| summary.need);
            let known = stored.unwrap_or(Need { seats: peak, of_substitutes: lenders_peak, ..Need::default() });
            let is_final = day + OPEN_DAYS < today;
            let mut need = Need { seats, of_substitutes, is_final, is_proven: true };
            // Only the stored need remembers what the log has lost, and the reservations of a day without requests.
            let is_cut = self.holds_missing_until(va, license) >= Some(Millis(day * Millis::DAY));
            let is_quiet = summary.is_some_and(|summary| summary.requests() == 0) && stored.is_some();
            if is_cut || is_quiet {
                need.is_proven &= known.seats <= seats || stored.is_none_or(|stored| stored.is_proven);
                need.seats = need.seats.max(known.seats);
                need.of_substitutes = need.of_substitutes.max(known.of_substitutes);
            }
            // Today counts with its highest use at least, so most requests cause no command.
            let floor = if day == today && lenders.is_empty() { peak } else { 0 };
            let differs =
                (need.seats.max(floor), need.of_substitutes) != (known.seats.max(floor), known.of_substitutes);
            if differs || need.is_final && (summary.is_some() || need.seats > 0) {
                needs.push(DayNeed { va, license, day, need });
            }
        }
        needs
    }

    /// The day after the last final need, or the first day of the demand log.
    fn first_open_day(&self, va: VirtualAccountId, license: LicenseId) -> u64 {
        let summaries = || self.pool_days(va, license, 0..=self.today());
        if let Some(last) = summaries().rfind(|summary| summary.need.is_some_and(|need| need.is_final)) {
            return last.day + 1;
        }
        let first_entry = self.demand_log(va, license).next().map(|entry| entry.at.0 / Millis::DAY);
        summaries().next().map(|summary| summary.day).into_iter().chain(first_entry).min().unwrap_or(self.today())
    }

    /// The need of these licenses as one pool, whose highest use on that day was `peak`.
    fn need_on(&self, va: VirtualAccountId, licenses: &[LicenseId], workload: &Workload, day: u64, peak: u64) -> u64 {
        let need = workload.need(day * Millis::DAY..(day + 1) * Millis::DAY);
        // The peaks of several pools can be at different times.
        let need = if licenses.len() == 1 { need.max(peak) } else { need };
        if day < self.today() {
            return need;
        }
        need.max(licenses.iter().map(|id| self.in_use(va, *id) + self.reserved_unused(va, *id)).sum())
    }
}
