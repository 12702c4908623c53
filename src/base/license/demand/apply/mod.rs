//! Records unmet demand, and what the vendor learns of it.

mod denials;
mod holds;
mod log;
mod summaries;

use super::denials::printable;
use super::limits::{LONGEST_START, MAX_UNMET_DEMANDS};
use super::{DemandKey, DemandKind, DemandTotals, Stage, UnmetDemand};
use crate::allocation::{SeatRule, differences};
use crate::basics::{
    AccountId, Cause, DENIAL_MEMORY, Denial, LOCKOUT_MEMORY, LicenseId, MAX_COUNT, Millis, PoolKey, RefusedLicense,
    VirtualAccountId,
};
use crate::products::Instance;
use crate::state::Apply;
use crate::terms::License;
use denials::Attempt;
use std::collections::BTreeSet;
use std::sync::Arc;

impl Apply<'_> {
    /// Updates the unmet demand of an instance after a request that names all that it wants. It had `before`.
    pub fn note_demand(
        &mut self,
        instance: &Instance,
        before: &[(LicenseId, u64)],
        refused: &[RefusedLicense],
        has_waited: bool,
    ) {
        let raised = differences(before, &instance.usage).filter(|(_, had, has)| has > had);
        let granted = raised.filter_map(|(id, ..)| self.state.license(id)).map(|license| printable(&license.tag));
        let named = granted.chain(refused.iter().map(|denied| printable(&denied.tag))).collect();
        let works = !instance.usage.is_empty();
        for demand in self.affected_demands(instance, named, works) {
            let denied = refused.iter().find(|denied| printable(&denied.tag) == demand.tag());
            let has_license = demand.license.is_some_and(|license| instance.count(license) > 0);
            if (has_license || denied.is_some()) && self.state.is_still_barred(&demand) {
                continue;
            }
            let has_got_more = self.demanded_license(&demand).is_some_and(|license| {
                let had = before.iter().find(|(id, _)| *id == license).map_or(0, |(_, count)| *count);
                instance.count(license) > had
            });
            match denied {
                Some(denied) if self.missing(instance, denied).is_some() => {}
                None if !has_got_more => self.withdraw_demand(&demand, works),
                _ => self.remove_demand(&demand.full_key()),
            }
        }
        if !self.state.denials.is_empty() {
            self.record_grants(instance, before, refused);
            self.end_denials(instance, refused);
        }
        refused.iter().for_each(|denied| self.note_denial(instance, denied, has_waited));
        let denied = self.state.open_denials(instance.id).find(|record| !record.reason.is_queued());
        if let Some(record) = denied
            && instance.ephemeral
        {
            let is_demand = record.reason.is_shortage() && record.denials == 1;
            self.log_about_taken(instance, before, DemandKind::Incomplete, record.series, is_demand);
        }
    }

    /// A tag that was unknown may have been purchased since.
    fn demanded_license(&self, demand: &UnmetDemand) -> Option<LicenseId> {
        if demand.license.is_some() {
            return demand.license;
        }
        Some(self.state.license_by_tag(self.state.virtual_account(demand.va)?.account, demand.tag())?.id)
    }

    /// The license of a denial, and how many are missing. `None` if the denial is no unmet demand.
    pub fn missing(&self, instance: &Instance, denied: &RefusedLicense) -> Option<(Option<&License>, u64)> {
        use Denial::{Queued, SeatFreed, SeatsRecovering, WaitCancelled};
        if matches!(denied.reason, Queued { .. } | SeatFreed | SeatsRecovering | WaitCancelled) {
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
        let earlier = self.state.demands_for(instance, &lost.tag).find(|demand| demand.is_standing);
        let count = earlier.map_or(0, |demand| demand.requested).max(lost.count);
        self.note_denial(instance, &RefusedLicense { count, ..lost }, false);
    }

    /// Records a denial. The demand log already has one that ends a wait.
    fn note_denial(&mut self, instance: &Instance, denied: &RefusedLicense, has_waited: bool) {
        let Some(Attempt { record, is_logged }) = self.record_attempt(instance, denied) else { return };
        // A lockout is remembered for days, in which each new series would add to it.
        let is_series = instance.ephemeral && !denied.reason.is_lockout();
        let key = if is_series { record.demand_key() } else { instance.demand_key(&denied.tag) };
        let Some((license, missing)) = self.store_demand(instance, denied, key) else { return };
        if record.denials == 1 {
            self.totals((instance.va, license)).denials += 1;
            if denied.reason.is_shortage()
                && let Some(summary) = self.todays_summary((instance.va, license))
            {
                summary.denials += 1;
            }
        }
        let kind = match denied.reason {
            _ if has_waited || is_logged => return,
            Denial::UserCapped { .. } => DemandKind::Capped,
            // These requests were willing to wait.
            Denial::Unavailable { cause: Cause::QueueFull | Cause::Deadlock | Cause::Overage, .. } => return,
            reason if reason.is_shortage() => DemandKind::Denied,
            _ => return,
        };
        self.log_denial(instance, license, kind, missing, Some(record.series));
    }

    /// Stores a denial as unmet demand, if it is one. Returns its license and how many are missing, if that is known.
    pub fn store_demand(
        &mut self,
        instance: &Instance,
        denied: &RefusedLicense,
        key: DemandKey,
    ) -> Option<(LicenseId, u64)> {
        let (license, missing) = self.missing(instance, denied)?;
        let lease = license.map_or(0, |license| license.policy.lease_seconds * 1_000);
        let license = license.map(|license| license.id);
        let earlier = self.state.unmet_demands.get(&key);
        let since = earlier.map(|earlier| earlier.since);
        let is_retry = |earlier: &&Arc<UnmetDemand>| {
            earlier.instance == instance.id && (earlier.is_standing || instance.ephemeral)
        };
        let attempted = earlier.filter(is_retry).map_or(self.now, |earlier| earlier.attempted);
        if since.is_none() && !self.make_room_for_demand() {
            return None;
        }
        let memory = if instance.ephemeral && denied.reason.is_lockout() { LOCKOUT_MEMORY } else { DENIAL_MEMORY };
        self.put_demand(UnmetDemand {
            va: instance.va,
            key: key.1,
            license,
            instance: instance.id,
            name: instance.name(),
            user: instance.name_for(SeatRule::Cap).to_owned(),
            requested: denied.count.min(MAX_COUNT),
            missing,
            shared_by: license.and_then(|id| self.state.sharing_group(instance, id)).map(|(.., name)| name),
            reason: denied.reason,
            rule: self.state.deciding_rule(instance, denied),
            since: since.unwrap_or(self.now),
            is_standing: !instance.ephemeral,
            expires: (instance.ephemeral || lease > 0).then(|| self.now.plus(memory.max(2 * lease))),
            attempted,
        });
        Some((license?, missing))
    }

    fn make_room_for_demand(&mut self) -> bool {
        if self.state.unmet_demands.len() >= MAX_UNMET_DEMANDS
            && let Some((_, key)) = self.state.index.demands.expiries.get_min().cloned()
        {
            self.remove_demand(&key);
        }
        self.state.unmet_demands.len() < MAX_UNMET_DEMANDS
    }

    /// The demands of an instance that have one of the `tags`, or that [`Self::withdraw_demand`] would change. A
    /// withdrawal only shortens the memory of a demand, so it leaves those alone that expire soon enough.
    fn affected_demands(&self, instance: &Instance, mut tags: BTreeSet<String>, works: bool) -> Vec<UnmetDemand> {
        if self.state.unmet_demands.is_empty() {
            return Vec::new();
        }
        let requester = (instance.va, instance.requester());
        for stage in [Stage::Standing, Stage::LockedOut, Stage::GivenUp] {
            let forgotten = self.forgotten_at(stage == Stage::LockedOut, works);
            tags.extend(self.state.index.demands.outlasting(&requester, stage, forgotten).map(str::to_owned));
        }
        let own = tags.iter().filter_map(|tag| self.state.unmet_demands.row(&instance.demand_key(tag)));
        own.chain(self.state.series_demands(instance)).cloned().collect()
    }

    /// When a demand that is withdrawn now expires at the latest.
    fn forgotten_at(&self, is_lockout: bool, works: bool) -> Millis {
        self.now.plus(if is_lockout && !works { LOCKOUT_MEMORY } else { DENIAL_MEMORY })
    }

    /// The requester no longer asks. A program that is denied usually cleans up and ends, but its user still needs the
    /// license. One that `works` with other licenses is not locked out.
    fn withdraw_demand(&mut self, demand: &UnmetDemand, works: bool) {
        let forgotten = self.forgotten_at(demand.reason.is_lockout(), works);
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
        for demand in self.affected_demands(removed, BTreeSet::new(), false) {
            self.withdraw_demand(&demand, false);
        }
        self.end_denials(removed, &[]);
    }

    pub fn transfer_demands(&mut self, instance: &Instance, to: VirtualAccountId) {
        let own = self.state.unmet_demands_of(instance).filter(|demand| demand.instance == instance.id);
        for demand in Vec::from_iter(own.cloned()) {
            self.remove_demand(&demand.full_key());
            self.put_demand(UnmetDemand { va: to, rule: None, ..demand });
        }
        self.end_denials(instance, &[]);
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
        self.state.unmet_demands.put(demand, self.changes);
    }

    pub fn remove_demand(&mut self, key: &DemandKey) {
        let Some(demand) = self.state.unmet_demands.remove(key, self.changes) else { return };
        let removed = self.state.index.demands.remove(&demand);
        self.change_unmet(&demand, removed, 0);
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

    pub fn totals(&mut self, (va, license): PoolKey) -> &mut DemandTotals {
        let new = || DemandTotals { va, license, ..DemandTotals::default() };
        self.state.demand_totals.edit_or((va, license), new, self.changes)
    }

    /// Removes the records about the demand of a virtual account, except its history.
    pub fn drop_demand(&mut self, va: VirtualAccountId) {
        for key in Vec::from_iter(self.state.unmet_demands(va).map(UnmetDemand::full_key)) {
            self.remove_demand(&key);
        }
        for license in Vec::from_iter(self.state.demand_totals(va).map(|totals| totals.license)) {
            self.state.demand_totals.remove(&(va, license), self.changes);
        }
    }
}
