//! Records unmet demand and the demand log (see `../demand.rs`).

use super::*;
use crate::allocation::PoolKey;
use crate::demand::DemandKey;
use sha2::{Digest, Sha256};

impl Instance {
    /// See [`UnmetDemand::key`]. No part can contain a line break.
    pub(crate) fn requester(&self) -> String {
        match self.ephemeral {
            true => [&self.udi.pid, self.user_key(), self.host_name.as_deref().unwrap_or_default()].join("\n"),
            false => [self.udi.pid.as_str(), &self.udi.sn].join("\n"),
        }
    }
}

/// An unknown tag can be any text.
fn printable(tag: &str) -> String {
    tag.replace(char::is_control, "?")
}

impl Apply<'_> {
    /// Updates the unmet demand of an instance after a request that names all that it wants. It had `before`.
    pub fn note_demand(
        &mut self,
        instance: &Instance,
        before: &[(LicenseId, u64)],
        refused: &[RefusedLicense],
        has_waited: bool,
    ) {
        for demand in self.demands_by(instance) {
            let denied = refused.iter().find(|denied| printable(&denied.tag) == demand.tag());
            let has_got_more = demand.license.is_some_and(|license| {
                let had = before.iter().find(|(id, _)| *id == license).map_or(0, |(_, count)| *count);
                instance.count(license) > had
            });
            match denied {
                Some(denied) if self.missing(instance, denied).is_some() => {}
                None if !has_got_more => self.withdraw_demand(&demand, !instance.usage.is_empty()),
                _ => self.remove_demand(&demand.full_key()),
            }
        }
        refused.iter().for_each(|denied| self.note_denial(instance, denied, has_waited));
    }

    /// The license of a denial, and how many are missing. `None` if the denial is no unmet demand.
    fn missing(&self, instance: &Instance, denied: &RefusedLicense) -> Option<(Option<&License>, u64)> {
        use Denial::{Queued, SeatFreed, SeatsRecovering, WaitCancelled};
        if !self.state.has_allocation()
            || matches!(denied.reason, Queued { .. } | SeatFreed | SeatsRecovering | WaitCancelled)
        {
            return None;
        }
        let license = self.state.license_by_tag(self.state.virtual_account(instance.va)?.account, &denied.tag);
        let count = denied.count.min(MAX_COUNT);
        match license {
            Some(known) => {
                (count > instance.count(known.id)).then(|| (license, self.state.lacking(instance, known.id, count)))
            }
            None => (count > 0).then_some((None, count)),
        }
    }

    /// Records that licenses were taken away. The product may have been lacking some before.
    pub fn note_loss(&mut self, instance: &Instance, lost: RefusedLicense) {
        let earlier =
            self.state.unmet_demands_of(instance).find(|demand| demand.is_standing && demand.tag() == lost.tag);
        let count = earlier.map_or(0, |demand| demand.requested).max(lost.count);
        self.note_denial(instance, &RefusedLicense { count, ..lost }, false);
    }

    /// Records a denial. The demand log already has one that ends a wait.
    fn note_denial(&mut self, instance: &Instance, denied: &RefusedLicense, has_waited: bool) {
        let Some((license, missing)) = self.missing(instance, denied) else { return };
        let lease = license.map_or(0, |license| license.policy.lease_seconds * 1_000);
        let license = license.map(|license| license.id);
        let key = (instance.va, (instance.requester(), printable(&denied.tag)));
        let earlier = self.state.unmet_demands.get(&key);
        let since = earlier.map(|earlier| earlier.since);
        let is_retry = |earlier: &&Arc<UnmetDemand>| {
            earlier.instance == instance.id && (earlier.is_standing || instance.ephemeral)
        };
        let attempted = earlier.filter(is_retry).map_or(self.now, |earlier| earlier.attempted);
        if since.is_none() && !self.make_room_for_demand() {
            return;
        }
        let memory = if instance.ephemeral { self.denial_memory(denied.reason) } else { DENIAL_MEMORY };
        self.put_demand(UnmetDemand {
            va: instance.va,
            key: key.1,
            license,
            instance: instance.id,
            name: instance.name(),
            user: instance.name_for(SeatRule::Cap).to_owned(),
            requested: denied.count.min(MAX_COUNT),
            missing,
            shared_by: license.and_then(|id| instance.group(id)).map(|(.., name)| name),
            reason: denied.reason,
            rule: self.state.deciding_rule(instance, denied),
            since: since.unwrap_or(self.now),
            is_standing: !instance.ephemeral,
            expires: (instance.ephemeral || lease > 0).then(|| self.now.plus(memory.max(2 * lease))),
            attempted: if self.state.has_pool_grace() { attempted } else { Millis(0) },
        });
        if let Some(license) = license.filter(|_| since.is_none()) {
            self.totals((instance.va, license)).denials += 1;
            if denied.reason.is_shortage() && !has_waited {
                self.log_demand(instance, license, DemandKind::Denied, missing, 0);
            }
        }
    }

    fn make_room_for_demand(&mut self) -> bool {
        if self.state.unmet_demands.len() >= MAX_UNMET_DEMANDS
            && let Some((_, key)) = self.state.index.demands.expiries.get_min().cloned()
        {
            self.remove_demand(&key);
        }
        self.state.unmet_demands.len() < MAX_UNMET_DEMANDS
    }

    fn demands_by(&self, instance: &Instance) -> Vec<UnmetDemand> {
        self.state.unmet_demands_of(instance).cloned().collect()
    }

    fn denial_memory(&self, reason: Denial) -> u64 {
        if reason.is_lockout() && self.state.has_pool_grace() { LOCKOUT_MEMORY } else { DENIAL_MEMORY }
    }

    /// The requester no longer asks. A program that is denied usually cleans up and ends, but its user still needs the
    /// license. One that `works` with other licenses is not locked out.
    fn withdraw_demand(&mut self, demand: &UnmetDemand, works: bool) {
        let forgotten = self.now.plus(if works { DENIAL_MEMORY } else { self.denial_memory(demand.reason) });
        let is_failed_start = demand.is_standing && self.now < demand.attempted.plus(LONGEST_START);
        let expires = match demand.expires {
            _ if is_failed_start => forgotten,
            Some(at) => at.min(forgotten),
            None => return self.remove_demand(&demand.full_key()),
        };
        self.put_demand(UnmetDemand { is_standing: false, expires: Some(expires), ..demand.clone() });
    }

    /// Forgets the denials of products that have given up, if the vendor has changed one of these licenses since.
    pub fn forget_denials(&mut self, account: AccountId, changed: &[String]) {
        let demands = self.state.virtual_accounts(account).flat_map(|va| self.state.unmet_demands(va.id));
        let outdated = demands.filter(|demand| !demand.is_standing && changed.iter().any(|tag| tag == demand.tag()));
        for key in Vec::from_iter(outdated.map(UnmetDemand::full_key)) {
            self.remove_demand(&key);
        }
    }

    pub fn withdraw_demands(&mut self, removed: &Instance) {
        self.demands_by(removed).iter().for_each(|demand| self.withdraw_demand(demand, false));
    }

    pub fn transfer_demands(&mut self, instance: &Instance, to: VirtualAccountId) {
        for demand in self.demands_by(instance).into_iter().filter(|demand| demand.instance == instance.id) {
            self.remove_demand(&demand.full_key());
            self.put_demand(UnmetDemand { va: to, rule: None, ..demand });
        }
    }

    /// Removes the demands that have expired, a few at a time.
    pub fn expire_demands(&mut self, at_most: usize) {
        for _ in 0..at_most {
            let first = self.state.index.demands.expiries.get_min();
            let Some((_, key)) = first.filter(|(at, _)| *at <= self.now).cloned() else { break };
            self.remove_demand(&key);
        }
    }

    fn put_demand(&mut self, demand: UnmetDemand) {
        let key = demand.full_key();
        if self.state.unmet_demands.get(&key).is_some_and(|stored| **stored == demand) {
            return;
        }
        self.remove_demand(&key);
        let added = self.state.index.demands.add(&demand);
        self.change_unmet(&demand, 0, added);
        self.changes.insert(RecordKey::UnmetDemand(demand.va, demand.key.clone()));
        self.state.unmet_demands.insert(key, Arc::new(demand));
    }

    fn remove_demand(&mut self, key: &DemandKey) {
        let Some(demand) = self.state.unmet_demands.remove(key) else { return };
        let removed = self.state.index.demands.remove(&demand);
        self.change_unmet(&demand, removed, 0);
        self.changes.insert(RecordKey::UnmetDemand(demand.va, demand.key.clone()));
    }

    fn change_unmet(&mut self, demand: &UnmetDemand, before: u64, after: u64) {
        let Some(license) = demand.license else { return };
        self.change_pool(demand.va, license, |pool| {
            pool.unmet = pool.unmet + after - before;
            if demand.reason.is_shortage() {
                pool.unmet_by_shortage = pool.unmet_by_shortage + after - before;
            }
        });
    }

    fn totals(&mut self, (va, license): PoolKey) -> &mut DemandTotals {
        self.changes.insert(RecordKey::DemandTotals(va, license));
        let new = || Arc::new(DemandTotals { va, license, ..DemandTotals::default() });
        Arc::make_mut(self.state.demand_totals.entry((va, license)).or_insert_with(new))
    }

    /// Logs a change of what an instance adds to a pool of floating seats.
    pub fn log_use(&mut self, instance: &Instance, license: LicenseId, before: u64, after: u64, would_wait: bool) {
        if self.state.has_allocation()
            && self.state.license(license).is_some_and(|known| known.policy.lease_seconds > 0)
        {
            let taken = if would_wait { DemandKind::TakenOrWaiting } else { DemandKind::Taken };
            let kind = if after > before { taken } else { DemandKind::Released };
            self.log_demand(instance, license, kind, after.abs_diff(before), 0);
        }
    }

    pub fn log_wait(&mut self, instance: &Instance, part: &WaitPart, waited: u64) {
        if self.state.has_allocation() {
            let totals = self.totals((instance.va, part.license));
            totals.waits += 1;
            totals.waited = totals.waited.saturating_add(waited);
            let lacking = part.count.saturating_sub(instance.count(part.license));
            let kind = if lacking > 0 { DemandKind::GaveUp } else { DemandKind::Waited };
            self.log_demand(instance, part.license, kind, lacking, waited);
        }
    }

    fn log_demand(&mut self, instance: &Instance, license: LicenseId, kind: DemandKind, count: u64, waited: u64) {
        let hash =
            |name: String| Sha256::digest(name).iter().take(8).fold(0, |hash: u64, byte| hash << 8 | u64::from(*byte));
        let holder = instance.group(license).map_or(instance.id.0, |(.., name)| hash(name));
        let number = self.open_block((instance.va, license));
        if let Some(block) = self.state.demand_blocks.get_mut(&number) {
            let entries = &mut Arc::make_mut(block).entries;
            entries.reserve_exact(1);
            entries.push(DemandEntry { at: self.now, kind, holder, count, waited });
            self.changes.insert(RecordKey::DemandBlock(number));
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
        blocks.insert(number, Arc::new(DemandBlock { number, va, license, entries: Vec::new() }));
        let numbers = index.demands.blocks.entry(pool).or_default();
        numbers.insert(number);
        let own_oldest = numbers.get_min().filter(|_| numbers.len() > MAX_DEMAND_BLOCKS_PER_POOL);
        if let Some(&oldest) = own_oldest.or(blocks.keys().next().filter(|_| blocks.len() > MAX_DEMAND_BLOCKS)) {
            self.remove_block(oldest);
        }
        number
    }

    fn remove_block(&mut self, number: u64) {
        let Some(block) = self.state.demand_blocks.remove(&number) else { return };
        let pool = (block.va, block.license);
        let index = &mut self.state.index.demands.blocks;
        let rest = index.remove(&pool).map(|numbers| numbers.without(&number));
        index.extend(rest.filter(|rest| !rest.is_empty()).map(|rest| (pool, rest)));
        self.changes.insert(RecordKey::DemandBlock(number));
    }

    /// Removes all records about the demand of a virtual account.
    pub fn drop_demand(&mut self, va: VirtualAccountId) {
        for key in Vec::from_iter(self.state.unmet_demands(va).map(UnmetDemand::full_key)) {
            self.remove_demand(&key);
        }
        for license in Vec::from_iter(self.state.demand_totals(va).map(|totals| totals.license)) {
            self.state.demand_totals.remove(&(va, license));
            self.changes.insert(RecordKey::DemandTotals(va, license));
        }
        let logs = self.state.index.demands.blocks.range((va, LicenseId(0))..=(va, LicenseId(u64::MAX)));
        for number in Vec::from_iter(logs.flat_map(|(_, numbers)| numbers).copied()) {
            self.remove_block(number);
        }
    }

    /// Stores what the next synchronization tells the vendor, so that every leader sends the same bytes.
    pub fn freeze_shortfalls(&mut self, account: AccountId) {
        let all = self.state.licenses(account).map(|license| (license, self.state.shortfall(license)));
        let changed = all.filter(|(license, shortfall)| license.shortfall_sent != *shortfall);
        for (id, shortfall) in Vec::from_iter(changed.map(|(license, shortfall)| (license.id, shortfall))) {
            self.change_license(id, |license| license.shortfall_sent = shortfall);
        }
    }
}
