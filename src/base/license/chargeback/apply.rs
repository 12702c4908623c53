//! Keeps the running charges equal to what products hold, and adds their time to the daily charges.

use super::limits::{LASTING_USERS_PER_DAY, MAX_DAILY_CHARGES, MAX_RUNNING_CHARGES};
use super::{ChargingStart, DailyCharge, Payer, RunningCharge, Share};
use crate::basics::{InstanceId, LicenseId, Millis, PoolKey};
use crate::pools::MAX_USAGE_DAYS;
use crate::products::Instance;
use crate::seats::{NamedUser, SEAT_USERS_PER_DAY};
use crate::state::Apply;
use std::collections::BTreeMap;
use std::sync::Arc;

impl Apply<'_> {
    /// Charges what `new` holds instead of what `old` held. Call it whenever an instance is stored or removed, and
    /// before and after anything else that changes with whom it shares.
    pub fn recharge(&mut self, old: Option<&Instance>, new: Option<&Instance>) {
        // Most requests only renew.
        if !self.state.is_upgraded() || old.zip(new).is_some_and(|(old, new)| is_charged_alike(old, new)) {
            return;
        }
        let mut changes = BTreeMap::<(PoolKey, Payer), i64>::new();
        let mut add = |holder: &Instance, license: LicenseId, count: i64| {
            if self.state.is_taken_in(holder.id) {
                *changes.entry(((holder.va, license), Payer::of(holder, license))).or_default() += count;
            }
        };
        for (instance, sign) in [(old, -1), (new, 1)] {
            let Some(instance) = instance else { continue };
            for Share { license, count, next } in self.state.paid_shares(instance) {
                add(instance, license, sign * count.cast_signed());
                if let Some((other, shared)) = next {
                    add(other, license, -sign * shared.cast_signed());
                }
            }
        }
        for (instance, sign) in [(old, 1), (new, -1)] {
            for (name, count) in instance.into_iter().flat_map(|instance| self.state.relieved_names(instance)) {
                *changes.entry(((name.va, name.license), Payer::of_name(name))).or_default() +=
                    sign * count.cast_signed();
            }
        }
        for ((pool, payer), change) in changes {
            match change {
                ..0 => self.lower_charge(pool, Arc::new(payer), change.unsigned_abs()),
                0 => {}
                1.. => self.raise_charge(pool, &Arc::new(payer), change.unsigned_abs()),
            }
        }
    }

    /// Charges a name that is being stored.
    pub fn charge_name(&mut self, name: &NamedUser) {
        let unused = self.state.unused_by(name);
        if unused > 0 {
            self.raise_charge((name.va, name.license), &Arc::new(Payer::of_name(name)), unused);
        }
    }

    /// Ends the charge of a name that is being removed.
    pub fn discharge_name(&mut self, name: &NamedUser) {
        let unused = self.state.unused_by(name);
        if unused > 0 {
            self.lower_charge((name.va, name.license), Arc::new(Payer::of_name(name)), unused);
        }
    }

    /// Moves the running charge of a name to its erased form. Ending it as usual would store the name in new sums.
    pub fn rename_charge(&mut self, old: &NamedUser, erased: &NamedUser) {
        let key = (old.va, old.license, Arc::new(Payer::of_name(old)));
        let Some(charge) = self.state.running_charges.remove(&key, self.changes) else { return };
        let charge = RunningCharge { payer: Arc::new(Payer::of_name(erased)), ..Arc::unwrap_or_clone(charge) };
        self.sum_charge(&charge);
        self.raise_charge((old.va, old.license), &charge.payer, charge.count);
    }

    fn raise_charge(&mut self, (va, license): PoolKey, payer: &Arc<Payer>, count: u64) {
        let running = &self.state.running_charges;
        let payer = payer.fitted(MAX_RUNNING_CHARGES, |payer, limit| {
            running.len() < limit || running.contains_key(&(va, license, payer.clone()))
        });
        let charge = self.end_charge((va, license), &payer).unwrap_or_else(|| {
            let groups = payer.unknown_groups().unwrap_or_else(|| self.state.names_of_groups(&payer.groups));
            RunningCharge { va, license, payer, groups, count: 0, since: self.now }
        });
        self.state.running_charges.put(RunningCharge { count: charge.count + count, ..charge }, self.changes);
    }

    /// What a payer's own charge lacks was taken while the table was full, so its stand-ins have it.
    fn lower_charge(&mut self, pool: PoolKey, payer: Arc<Payer>, mut count: u64) {
        let mut next = Some(payer);
        while let Some(payer) = next {
            if let Some(charge) = self.end_charge(pool, &payer) {
                if charge.count > count {
                    self.state
                        .running_charges
                        .put(RunningCharge { count: charge.count - count, ..charge }, self.changes);
                    return;
                }
                count -= charge.count;
            }
            next = if count > 0 { payer.stand_in() } else { None };
        }
    }

    /// Removes a running charge and sums its time. Returns it as it would continue from now.
    fn end_charge(&mut self, (va, license): PoolKey, payer: &Arc<Payer>) -> Option<RunningCharge> {
        let charge = self.state.running_charges.remove(&(va, license, payer.clone()), self.changes)?;
        self.sum_charge(&charge);
        Some(RunningCharge { since: self.now, ..Arc::unwrap_or_clone(charge) })
    }

    fn sum_charge(&mut self, charge: &RunningCharge) {
        if charge.since >= self.now || !self.state.is_charged(charge) {
            return;
        }
        let sum_of = |day: u64, end: Millis| DailyCharge {
            day,
            va: charge.va,
            license: charge.license,
            payer: charge.payer.clone(),
            groups: charge.groups.clone(),
            held: (end.0 - charge.since.0.max(day * Millis::DAY)).saturating_mul(charge.count),
            whole_days: Vec::new(),
        };
        let second_day = charge.since.0 / Millis::DAY + 1;
        let mut last = sum_of(self.now.0 / Millis::DAY, self.now);
        if second_day <= last.day {
            self.add_charge(sum_of(second_day - 1, Millis(second_day * Millis::DAY)));
        }
        if second_day < last.day {
            last.whole_days = vec![(second_day, charge.count)];
        }
        self.add_charge(last);
    }

    fn add_charge(&mut self, more: DailyCharge) {
        let DailyCharge { day, va, license, .. } = more;
        let sums = &self.state.daily_charges;
        let first_key = |license: LicenseId| (day, va, license, Arc::<Payer>::default());
        let limit = if more.whole_days.is_empty() { SEAT_USERS_PER_DAY } else { LASTING_USERS_PER_DAY };
        let payer = more.payer.fitted(limit, |payer, limit| {
            sums.contains_key(&(day, va, license, payer.clone()))
                || sums.range(first_key(license)..first_key(LicenseId(license.0 + 1))).nth(limit - 1).is_none()
        });
        let groups = payer.unknown_groups().unwrap_or(more.groups);
        self.merge_charge(DailyCharge { payer, groups, ..more });
        self.forget_charge();
    }

    /// Adds a sum to the one with its key, whatever the limits.
    pub fn merge_charge(&mut self, more: DailyCharge) {
        let sums = &mut self.state.daily_charges;
        match sums.edit(&(more.day, more.va, more.license, more.payer.clone()), self.changes) {
            Some(sum) => sum.add(&more),
            None => drop(sums.put(more, self.changes)),
        }
    }

    /// Removes the oldest daily charge if it is too old, or there are too many. Returns whether it did.
    pub fn forget_charge(&mut self) -> bool {
        let first_day = (self.state.meta.confirmed().0 / Millis::DAY).saturating_sub(MAX_USAGE_DAYS as u64);
        let sums = &mut self.state.daily_charges;
        let is_due = sums.get_min().is_some_and(|(_, sum)| sum.day < first_day || sums.len() > MAX_DAILY_CHARGES);
        is_due && sums.remove_first(self.changes).is_some()
    }

    /// The upgrade is finished. The products that are already here are too many for one command.
    pub fn begin_charging(&mut self) {
        if let Some(&(last, _)) = self.state.instances.get_max() {
            let start = ChargingStart { at: self.now, pending: Some((InstanceId(0), last)) };
            *self.state.charging_start.edit(self.changes) = Some(Arc::new(start));
        }
    }

    /// Takes in the products from before the upgrade, a few at a time.
    pub fn charge_older_instances(&mut self, at_most: usize) {
        let Some((first, last)) = self.state.charging_start.as_deref().and_then(|start| start.pending) else { return };
        let older = || self.state.instances.range(first..=last).map(|(_, instance)| instance);
        let pending = older().nth(at_most).map(|next| (next.id, last));
        let mut counts = BTreeMap::<(PoolKey, Payer), u64>::new();
        for instance in older().take(at_most) {
            for Share { license, count, .. } in self.state.paid_shares(instance) {
                *counts.entry(((instance.va, license), Payer::of(instance, license))).or_default() += count;
            }
        }
        for ((pool, payer), count) in counts {
            self.raise_charge(pool, &Arc::new(payer), count);
        }
        *self.state.charging_start.edit(self.changes) = Some(Arc::new(ChargingStart { at: self.now, pending }));
    }

    /// The time was set back. The sums of days that have not come yet keep only their part that has passed.
    pub fn rewind_charges(&mut self) {
        let now = self.now;
        self.state.running_charges.revise(self.changes, |charge| charge.since = charge.since.min(now));
        if let Some(start) = self.state.charging_start.edit(self.changes) {
            let start = Arc::make_mut(start);
            start.at = start.at.min(now);
        }
        let is_future = |sum: &DailyCharge| sum.day > now.0 / Millis::DAY;
        let future = Vec::from_iter(self.state.daily_charges.rows().rev().take_while(|sum| is_future(sum)).cloned());
        self.state.daily_charges.retain(self.changes, |sum| !is_future(sum));
        for DailyCharge { va, license, payer, groups, whole_days, .. } in future {
            for (first, count) in whole_days {
                let since = Millis(first * Millis::DAY);
                self.sum_charge(&RunningCharge {
                    va,
                    license,
                    payer: payer.clone(),
                    groups: groups.clone(),
                    count,
                    since,
                });
            }
        }
    }
}

fn is_charged_alike(old: &Instance, new: &Instance) -> bool {
    old.va == new.va
        && old.usage == new.usage
        && old.seats == new.seats
        && old.holder == new.holder
        && old.duplicate == new.duplicate
        && old.is_same_product(new)
}
