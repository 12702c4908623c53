//! Writes the demand log, from which `workload` replays the requests of a pool.

use crate::allocation::differences;
use crate::basics::{LicenseId, PoolKey};
use crate::demand::limits::{DEMAND_BLOCK, MAX_DEMAND_BLOCKS, MAX_DEMAND_BLOCKS_PER_POOL};
use crate::demand::{DemandBlock, DemandEntry, DemandKind};
use crate::products::Instance;
use crate::queue::WaitPart;
use crate::state::{Apply, State};

impl Apply<'_> {
    /// Logs a change of what an instance adds to a pool of floating seats.
    pub fn log_use(&mut self, instance: &Instance, license: LicenseId, before: u64, after: u64, would_wait: bool) {
        if self.state.has_allocation()
            && self.state.license(license).is_some_and(|known| known.policy.lease_seconds > 0)
        {
            let taken = if would_wait { DemandKind::TakenOrWaiting } else { DemandKind::Taken };
            let kind = if after > before { taken } else { DemandKind::Released };
            let entry = self.state.demand_entry(instance, license, kind, None, self.address());
            self.log_demand((instance.va, license), DemandEntry { count: after.abs_diff(before), ..entry });
        }
    }

    pub fn log_wait(&mut self, instance: &Instance, part: &WaitPart, waited: u64) {
        if self.state.has_allocation() {
            let totals = self.totals((instance.va, part.license));
            totals.waits += 1;
            totals.waited = totals.waited.saturating_add(waited);
            let lacking = part.count.saturating_sub(instance.count(part.license));
            let kind = if lacking > 0 { DemandKind::GaveUp } else { DemandKind::Waited };
            let series = if lacking > 0 { self.record_giving_up(instance, part.license) } else { None };
            let entry = self.state.demand_entry(instance, part.license, kind, series, self.address());
            self.log_demand((instance.va, part.license), DemandEntry { count: lacking, waited, ..entry });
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
        self.log_demand((instance.va, license), DemandEntry { count, ..entry });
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
            self.log_demand((instance.va, license), DemandEntry { count, ..entry });
        }
    }

    fn log_demand(&mut self, pool: PoolKey, entry: DemandEntry) {
        let number = self.open_block(pool);
        if let Some(block) = self.state.demand_blocks.edit(&number, self.changes) {
            block.entries.reserve_exact(1);
            block.entries.push(DemandEntry { at: self.now, ..entry });
        }
    }

    /// The block of a pool's log that has room for an entry.
    fn open_block(&mut self, pool @ (va, license): PoolKey) -> u64 {
        let State { demand_blocks: blocks, index, .. } = &mut *self.state;
        let newest = index.demands.blocks.get(&pool).and_then(|numbers| blocks.get(numbers.get_max()?));
        if let Some(block) = newest.filter(|block| block.entries.len() < DEMAND_BLOCK) {
            return block.number;
        }
        let number = blocks.get_max().map_or(0, |(last, _)| last + 1);
        blocks.put(DemandBlock { number, va, license, entries: Vec::new() }, self.changes);
        let numbers = index.demands.blocks.entry(pool).or_default();
        numbers.insert(number);
        let own_oldest = numbers.get_min().filter(|_| numbers.len() > MAX_DEMAND_BLOCKS_PER_POOL);
        if let Some(&oldest) = own_oldest.or(blocks.keys().next().filter(|_| blocks.len() > MAX_DEMAND_BLOCKS)) {
            self.remove_block(oldest);
        }
        number
    }

    pub fn remove_block(&mut self, number: u64) {
        let Some(block) = self.state.demand_blocks.remove(&number, self.changes) else { return };
        let pool = (block.va, block.license);
        let index = &mut self.state.index.demands.blocks;
        let rest = index.remove(&pool).map(|numbers| numbers.without(&number));
        index.extend(rest.filter(|rest| !rest.is_empty()).map(|rest| (pool, rest)));
    }
}
