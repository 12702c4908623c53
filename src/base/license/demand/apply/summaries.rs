//! Writes the summaries of pools and days.

use crate::basics::{Millis, PoolKey, Reason, refuse};
use crate::demand::limits::{MAX_GROUPS_PER_DAY, MAX_NEEDS, MAX_POOL_DAYS};
use crate::demand::pressure::is_full;
use crate::demand::{DayNeed, PoolDay};
use crate::state::{Apply, Done, Outcome};
use smol_str::SmolStr;

impl Apply<'_> {
    /// Today's summary of a pool. `None` unless its license is floating.
    pub fn todays_summary(&mut self, pool: PoolKey) -> Option<&mut PoolDay> {
        if self.state.license(pool.1)?.policy.lease_seconds == 0 {
            return None;
        }
        Some(self.summary(pool, self.now.0 / Millis::DAY))
    }

    fn summary(&mut self, (va, license): PoolKey, day: u64) -> &mut PoolDay {
        if !self.state.pool_days.contains_key(&(va, license, day)) {
            if self.state.pool_days.len() >= MAX_POOL_DAYS {
                self.forget_oldest_summary();
            }
            self.state.index.demands.days.insert((day, va, license));
        }
        let new = || PoolDay { va, license, day, ..PoolDay::default() };
        self.state.pool_days.edit_or((va, license, day), new, self.changes)
    }

    /// An instance has just changed what it adds to a pool.
    pub(super) fn sum_use(&mut self, pool: PoolKey, before: u64, after: u64) {
        let in_use = self.state.in_use(pool.0, pool.1);
        let [earlier, present] = [in_use + before - after, in_use].map(|use_| u32::try_from(use_).unwrap_or(u32::MAX));
        let hour = (self.now.0 % Millis::DAY / Millis::HOUR) as usize;
        let purchased = self.state.pool(pool.0, pool.1).map_or(0, |pool| pool.purchased);
        let was_full = is_full(earlier.into(), self.state.reserved_unused(pool.0, pool.1), purchased);
        let time = (self.now.0 % Millis::DAY) as u32;
        let Some(summary) = self.todays_summary(pool) else { return };
        let last_change = summary.changed.replace(time).unwrap_or(0);
        summary.full += if was_full { time.saturating_sub(last_change) } else { 0 };
        // This removes only hours from which the state time was set back.
        summary.peaks.resize(hour + 1, earlier);
        summary.peaks[hour] = summary.peaks[hour].max(present);
        summary.closing = present;
        summary.grants += u64::from(after > before);
    }

    /// Adds seats times milliseconds to each of these groups.
    pub fn sum_groups(&mut self, pool: PoolKey, day: u64, groups: &[SmolStr], held: u64) {
        let sums = &mut self.summary(pool, day).by_group;
        for group in groups {
            let find = |sums: &[(SmolStr, u64)], name: &str| sums.binary_search_by(|(own, _)| own.as_str().cmp(name));
            let is_crowded = sums.len() >= MAX_GROUPS_PER_DAY && find(sums, group).is_err();
            let name = if is_crowded { "*" } else { group };
            match find(sums, name) {
                Ok(index) => sums[index].1 = sums[index].1.saturating_add(held),
                Err(index) => sums.insert(index, (name.into(), held)),
            }
        }
    }

    pub fn note_needs(&mut self, needs: &[DayNeed]) -> Done {
        if needs.len() > MAX_NEEDS || needs.iter().any(|noted| noted.day > self.state.today()) {
            return Err(refuse(Reason::Invalid, format!("A command has at most {MAX_NEEDS} needs, of days so far.")));
        }
        for &DayNeed { va, license, day, need } in needs {
            // A former leader's command can arrive late.
            let stored = self.state.pool_days.row(&(va, license, day)).and_then(|summary| summary.need);
            let is_open = stored.is_none_or(|stored| !stored.is_final);
            if is_open && self.state.virtual_account(va).is_some() && self.state.license(license).is_some() {
                self.summary((va, license), day).need = Some(need);
            }
        }
        Ok(Outcome::Done)
    }

    /// Removes the oldest summary and block of the demand log if they are before `first_day`. Returns whether it did.
    pub fn forget_old_demand(&mut self, first_day: u64) -> bool {
        let has_old_summary = self.state.index.demands.days.get_min().is_some_and(|(day, ..)| *day < first_day);
        if has_old_summary {
            self.forget_oldest_summary();
        }
        let oldest = self.state.demand_blocks.get_min();
        let Some(&(number, _)) = oldest.filter(|(_, block)| block.last_time().0 / Millis::DAY < first_day) else {
            return has_old_summary;
        };
        self.remove_block(number);
        true
    }

    fn forget_oldest_summary(&mut self) {
        if let Some((day, va, license)) = self.state.index.demands.days.remove_min() {
            self.state.pool_days.remove(&(va, license, day), self.changes);
        }
    }
}
