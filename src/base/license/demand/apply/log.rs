//! Writes the demand log, from which `workload` replays the requests of a pool.

use crate::allocation::differences;
use crate::basics::{LicenseId, PoolKey};
use crate::demand::limits::{DEMAND_BLOCK, LONGEST_BLOCK, MAX_DEMAND_BLOCKS, MAX_DEMAND_BLOCKS_PER_POOL};
use crate::demand::{DemandBlock, DemandEntry, DemandKind, Hold};
use crate::products::Instance;
use crate::queue::WaitPart;
use crate::state::{Apply, State};

impl Apply<'_> {
    /// Logs a change of what an instance adds to a pool of floating seats.
    pub fn log_use(&mut self, instance: &Instance, license: LicenseId, before: u64, after: u64, would_wait: bool) {
        if self.state.license(license).is_some_and(|known| known.policy.lease_seconds > 0) {
            let taken = if would_wait { DemandKind::TakenOrWaiting } else { DemandKind::Taken };
            let kind = if after > before { taken } else { DemandKind::Released };
            let entry = self.state.demand_entry(instance, license, kind, None, self.address());
            self.log_demand(instance, license, DemandEntry { count: after.abs_diff(before), ..entry });
            self.sum_use((instance.va, license), before, after);
        }
    }

    pub fn log_wait(&mut self, instance: &Instance, part: &WaitPart, waited: u64) {
        let totals = self.totals((instance.va, part.license));
        totals.waits += 1;
        totals.waited = totals.waited.saturating_add(waited);
        let lacking = part.count.saturating_sub(instance.count(part.license));
        let kind = if lacking > 0 { DemandKind::GaveUp } else { DemandKind::Waited };
        let series = if lacking > 0 { self.record_giving_up(instance, part.license) } else { None };
        let entry = self.state.demand_entry(instance, part.license, kind, series, self.address());
        self.log_demand(instance, part.license, DemandEntry { count: lacking, waited, ..entry });
        if let Some(summary) = self.todays_summary((instance.va, part.license)) {
            summary.waits += 1;
            summary.waited = summary.waited.saturating_add(waited);
        }
        if lacking == 0 {
            self.note_hold_wait(instance.id, part.license, waited);
        }
    }

    pub fn log_denial(
        &mut self,
        instance: &Instance,
        license: LicenseId,
        kind: DemandKind,
        count: u64,
        series: Option<u64>,
    ) {
        let entry = self.state.demand_entry(instance, license, kind, series, self.address());
        self.log_demand(instance, license, DemandEntry { count, ..entry });
    }

    /// Links each license of which an instance has more than `before` to a series of denials.
    pub fn log_about_taken(
        &mut self,
        instance: &Instance,
        before: &[(LicenseId, u64)],
        kind: DemandKind,
        series: u64,
        is_demand: bool,
    ) {
        for (license, had, has) in differences(before, &instance.usage).filter(|(_, had, has)| has > had) {
            let entry = self.state.demand_entry(instance, license, kind, Some(series), self.address());
            let count = if is_demand { has - had } else { 0 };
            self.log_demand(instance, license, DemandEntry { count, ..entry });
        }
    }

    fn log_demand(&mut self, instance: &Instance, license: LicenseId, mut entry: DemandEntry) {
        entry.at = self.now;
        if entry.count > 0 && entry.kind != DemandKind::Released {
            entry.idle_reserved = self.state.idle_reserved(instance, license, entry.count);
        }
        let number = self.open_block((instance.va, license));
        if let Some(block) = self.state.demand_blocks.edit(&number, self.changes) {
            block.entries.reserve_exact(1);
            block.entries.push(entry);
        }
    }

    pub(super) fn log_hold(&mut self, pool: PoolKey, hold: Hold) {
        let number = self.open_block(pool);
        if let Some(block) = self.state.demand_blocks.edit(&number, self.changes) {
            block.holds.reserve_exact(1);
            block.holds.push(hold);
        }
    }

    /// The block of a pool's log that has room for an entry or a hold.
    fn open_block(&mut self, pool @ (va, license): PoolKey) -> u64 {
        if let Some(block) = self.state.pool_blocks(va, license).next_back() {
            let is_old = block.first_time().plus(LONGEST_BLOCK) < self.now;
            if block.entries.len().max(block.holds.len()) < DEMAND_BLOCK && !is_old {
                return block.number;
            }
        }
        let State { demand_blocks: blocks, index, .. } = &mut *self.state;
        let number = blocks.get_max().map_or(0, |(last, _)| last + 1);
        blocks.put(DemandBlock { number, va, license, entries: Vec::new(), holds: Vec::new() }, self.changes);
        index.demands.blocks.entry(pool).or_default().insert(number);
        if let Some(oldest) = self.surplus_block(pool) {
            self.remove_block(oldest);
        }
        number
    }

    /// The block that makes room for a new one of this pool.
    fn surplus_block(&self, pool: PoolKey) -> Option<u64> {
        let logs = &self.state.index.demands.blocks;
        let own = logs.get(&pool)?;
        let is_full = self.state.demand_blocks.len() > MAX_DEMAND_BLOCKS;
        // A busy pool must not push out the history of the quiet ones.
        let limit = if is_full { (MAX_DEMAND_BLOCKS / logs.len()).max(1) } else { MAX_DEMAND_BLOCKS_PER_POOL };
        if own.len() > limit.min(MAX_DEMAND_BLOCKS_PER_POOL) {
            own.get_min().copied()
        } else if is_full {
            let others = logs.iter().filter(|(other, _)| **other != pool).map(|(_, numbers)| numbers);
            others.max_by_key(|numbers| numbers.len())?.get_min().copied()
        } else {
            None
        }
    }

    pub fn remove_block(&mut self, number: u64) {
        let Some(block) = self.state.demand_blocks.remove(&number, self.changes) else { return };
        let pool = (block.va, block.license);
        if self.state.virtual_account(block.va).is_some() {
            self.totals(pool).holds_missing_until = Some(block.last_time());
        }
        let index = &mut self.state.index.demands.blocks;
        let rest = index.remove(&pool).map(|numbers| numbers.without(&number));
        index.extend(rest.filter(|rest| !rest.is_empty()).map(|rest| (pool, rest)));
    }
}
