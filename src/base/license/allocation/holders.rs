//! What several product instances have in common: a device, user or installation that is counted once, and the targets of
//! allocation rules. Each applies within one virtual account.

use super::{Reservations, Reserved, RuleTarget, SeatRule, Targets};
use crate::basics::{InstanceId, LicenseId, PoolKey, VirtualAccountId};
use crate::products::{Holder, Instance};
use crate::state::State;
use crate::terms::CountedBy;
use imbl::{OrdMap, OrdSet};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A license in a virtual account, and a kind of name with the name.
type Group = (VirtualAccountId, LicenseId, CountedBy, String);

/// How many instances of one [`Group`] have each count and set of targets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sharers(pub OrdMap<(u64, Arc<[RuleTarget]>), u64>);

impl Sharers {
    fn change(&mut self, targets: &[RuleTarget], before: u64, after: u64) {
        if before > 0 {
            adjust(&mut self.0, (before, targets.into()), 1, 0);
        }
        if after > 0 {
            adjust(&mut self.0, (after, targets.into()), 0, 1);
        }
    }

    /// The licenses that the pool counts for them. Each can fill a reservation of any instance that uses it.
    ///
    /// Suppose Ann uses 3 licenses on a device and Bob uses 1. Then 2 are Ann's, and 1 is Ann's or Bob's.
    fn licenses(&self) -> Vec<(BTreeSet<RuleTarget>, u64)> {
        let mut licenses = Vec::new();
        let mut users = BTreeSet::new();
        let mut highest_first = self.0.keys().rev().peekable();
        while let Some((count, targets)) = highest_first.next() {
            users.extend(targets.iter().cloned());
            let next = highest_first.peek().map_or(0, |(next, _)| *next);
            if *count > next {
                licenses.push((users.clone(), count - next));
            }
        }
        licenses
    }

    fn add_to(&self, reservations: &mut Reservations) {
        self.licenses().into_iter().for_each(|(targets, count)| reservations.adjust(targets, 0, count));
    }

    pub fn remove_from(&self, reservations: &mut Reservations) {
        self.licenses().into_iter().for_each(|(targets, count)| reservations.adjust(targets, count, 0));
    }
}

/// The index of instances with a [`Holder`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Holders {
    /// The instances that share a license, by their counts.
    shares: OrdSet<(Group, u64, InstanceId)>,
    /// The same instances as reservations see them.
    sharers: OrdMap<Group, Sharers>,
    /// The sums of the counts for each user, label and group.
    sums: OrdMap<(PoolKey, RuleTarget), u64>,
    /// The part of these sums that named users have, beside their products.
    assigned: OrdMap<(PoolKey, RuleTarget), u64>,
    /// The sums for each combination of several, from which a new reservation learns its overlaps.
    combinations: OrdMap<(PoolKey, Arc<[RuleTarget]>), u64>,
    reservations: OrdMap<PoolKey, Reservations>,
    /// See [`super::InstanceMachine`].
    machines: OrdMap<InstanceId, Arc<str>>,
}

/// Replaces a part of a sum, and returns the sum. Sums of 0 have no entry.
pub(crate) fn adjust<K: Ord + Clone>(sums: &mut OrdMap<K, u64>, key: K, before: u64, after: u64) -> u64 {
    let Some(entry) = sums.get_mut(&key) else {
        sums.extend((after > 0).then_some((key, after)));
        return after;
    };
    let sum = *entry + after - before;
    *entry = sum;
    if sum == 0 {
        sums.remove(&key);
    }
    sum
}

impl Holders {
    pub fn set_machine(&mut self, instance: InstanceId, machine: Option<&str>) {
        match machine {
            Some(machine) => self.machines.insert(instance, machine.into()),
            None => self.machines.remove(&instance),
        };
    }

    fn group(&self, instance: &Instance, license: LicenseId) -> Option<Group> {
        let holder = instance.holder.as_ref()?;
        let (_, by) = holder.shared.iter().find(|(shared, _)| *shared == license)?;
        let device = || self.machines.get(&instance.id).map_or(&*instance.udi.sn, |machine| machine);
        let name = match by {
            CountedBy::Instance => format!("installation {}", holder.installation),
            CountedBy::Device => device().to_owned(),
            CountedBy::User => holder.user_key().to_owned(),
        };
        (!name.is_empty()).then_some((instance.va, license, *by, name))
    }

    fn share(&self, instance: &Instance, license: LicenseId, count: u64) -> Option<(Group, u64, InstanceId)> {
        Some((self.group(instance, license).filter(|_| count > 0)?, count * instance.copies(license), instance.id))
    }

    pub fn add(&mut self, instance: &Instance) {
        instance.usage.iter().for_each(|&(license, count)| self.change(instance, license, 0, count));
    }

    pub fn remove(&mut self, instance: &Instance) {
        instance.usage.iter().for_each(|&(license, count)| self.change(instance, license, count, 0));
    }

    pub fn replace(&mut self, old: &Instance, new: &Instance) {
        if old.holder != new.holder || old.duplicate != new.duplicate {
            self.remove(old);
            self.add(new);
        } else if new.holder.is_some() {
            differences(&old.usage, &new.usage)
                .for_each(|(license, before, after)| self.change(new, license, before, after));
        }
    }

    pub fn change(&mut self, instance: &Instance, license: LicenseId, before: u64, after: u64) {
        if let Some(share) = self.share(instance, license, before) {
            self.shares.remove(&share);
        }
        self.shares.extend(self.share(instance, license, after));
        let pool = (instance.va, license);
        let targets: Targets = instance.targets().collect();
        for target in &targets {
            adjust(&mut self.sums, (pool, target.clone()), before, after);
        }
        if targets.len() > 1 {
            adjust(&mut self.combinations, (pool, targets[..].into()), before, after);
        }
        let group = self.group(instance, license);
        let mut reservations = self.reservations.get_mut(&pool);
        if let Some(group) = group {
            let old = self.sharers.remove(&group).unwrap_or_default();
            let mut new = old.clone();
            new.change(&targets, before, after);
            if let Some(reservations) = reservations.take() {
                old.remove_from(reservations);
                new.add_to(reservations);
            }
            if !new.0.is_empty() {
                self.sharers.insert(group, new);
            }
        }
        if let Some(reservations) = reservations {
            reservations.adjust(targets, before, after);
        }
    }

    /// As [`Self::change`], for the stand-in of a named user.
    pub fn assign(&mut self, stand_in: &Instance, license: LicenseId, before: u64, after: u64) {
        self.change(stand_in, license, before, after);
        for target in stand_in.targets() {
            adjust(&mut self.assigned, ((stand_in.va, license), target), before, after);
        }
    }

    /// How many licenses the products of a target have.
    pub fn sum(&self, pool: PoolKey, target: &RuleTarget) -> u64 {
        self.sum_with_names(pool, target) - self.assigned(pool, target)
    }

    /// How many licenses the named users of a target have.
    pub fn assigned(&self, pool: PoolKey, target: &RuleTarget) -> u64 {
        self.assigned.get(&(pool, target.clone())).copied().unwrap_or(0)
    }

    fn sum_with_names(&self, pool: PoolKey, target: &RuleTarget) -> u64 {
        self.sums.get(&(pool, target.clone())).copied().unwrap_or(0)
    }

    pub fn reservations(&self, pool: PoolKey) -> Option<&Reservations> {
        self.reservations.get(&pool)
    }

    pub fn reserve(&mut self, pool: PoolKey, reserved: &Reserved) {
        if reserved.is_empty() {
            self.reservations.remove(&pool);
            return;
        }
        if self.reservations(pool).is_some_and(|known| known.reserved == *reserved) {
            return;
        }
        let mut reservations = Reservations::new(reserved.clone());
        for target in reserved.keys() {
            reservations.adjust([target.clone()], 0, self.sum_with_names(pool, target));
        }
        // That has counted a product once for each of its reservations.
        let combinations = self.combinations.range((pool, Arc::default())..);
        for ((_, targets), count) in combinations.take_while(|((own, _), _)| *own == pool) {
            targets.iter().for_each(|target| reservations.adjust([target.clone()], *count, 0));
            reservations.adjust(targets.iter().cloned(), 0, *count);
        }
        // A license that several instances share counts once, as in the pool.
        for sharers in self.sharers_in(pool) {
            for ((count, targets), instances) in &sharers.0 {
                reservations.adjust(targets.iter().cloned(), count * instances, 0);
            }
            sharers.add_to(&mut reservations);
        }
        self.reservations.insert(pool, reservations);
    }

    pub fn sharers_in(&self, (va, license): PoolKey) -> impl Iterator<Item = &Sharers> {
        let groups = self.sharers.range((va, license, CountedBy::Instance, String::new())..);
        groups.take_while(move |(group, _)| (group.0, group.1) == (va, license)).map(|(_, sharers)| sharers)
    }

    /// The instances that use a license per device on a machine, by their counts and then by their ids.
    pub fn on_machine(
        &self,
        (va, license): PoolKey,
        machine: &str,
    ) -> impl DoubleEndedIterator<Item = (u64, InstanceId)> {
        let group = (va, license, CountedBy::Device, machine.to_owned());
        let shares = self.shares.range((group.clone(), 0, InstanceId(0))..(group, u64::MAX, InstanceId(0)));
        shares.map(|(_, count, instance)| (*count, *instance))
    }

    /// See [`State::sharer`].
    pub fn sharer(&self, instance: &Instance, license: LicenseId) -> Option<(u64, InstanceId)> {
        self.sharers(instance, license).next_back()
    }

    /// The other instances that share a license with this one, by their counts and then by their ids.
    pub fn sharers(
        &self,
        instance: &Instance,
        license: LicenseId,
    ) -> impl DoubleEndedIterator<Item = (u64, InstanceId)> {
        let of_group =
            |group: Group| self.shares.range((group.clone(), 0, InstanceId(0))..(group, u64::MAX, InstanceId(0)));
        let shares = self.group(instance, license).into_iter().flat_map(of_group);
        shares.filter(|(.., other)| *other != instance.id).map(|(_, count, other)| (*count, *other))
    }
}

impl Holder {
    pub(crate) fn user_key(&self) -> &str {
        self.folded_user.as_ref().unwrap_or(&self.user)
    }
}

impl Instance {
    /// Its user or its label. Can be empty.
    #[must_use]
    pub fn name_for(&self, rule: SeatRule) -> &str {
        self.holder.as_ref().map_or("", |holder| if rule == SeatRule::Cap { &holder.user } else { &holder.label })
    }

    /// Its user as rules and sums know it.
    pub(crate) fn user_key(&self) -> &str {
        self.holder.as_deref().map_or("", Holder::user_key)
    }

    /// Its user, label and groups, sorted.
    pub(crate) fn targets(&self) -> impl Iterator<Item = RuleTarget> {
        let mut targets = Targets::new();
        if let Some(holder) = &self.holder {
            targets.extend((!holder.user_key().is_empty()).then(|| RuleTarget::User(holder.user_key().into())));
            targets.extend((!holder.label.is_empty()).then(|| RuleTarget::Label(holder.label.as_str().into())));
            targets.extend(holder.groups.iter().copied().map(RuleTarget::Group));
        }
        targets.into_iter()
    }
}

impl State {
    /// The entry of [`Holder::shared`] for a license that the runs of an installation share.
    pub(crate) fn shared_by_installation(&self, license: LicenseId) -> Option<(LicenseId, CountedBy)> {
        let policy = &self.license(license)?.policy;
        (policy.counted_by == CountedBy::Instance && !policy.is_counted_by_run())
            .then_some((license, CountedBy::Instance))
    }

    /// The device or user with whose other instances this one shares a license.
    pub(crate) fn sharing_group(&self, instance: &Instance, license: LicenseId) -> Option<Group> {
        self.index.holders.group(instance, license)
    }

    /// How many of a license are already in use for the device or user of an instance, without the instance.
    pub(crate) fn shared_with(&self, instance: &Instance, license: LicenseId) -> u64 {
        self.sharer(instance, license).map_or(0, |(count, _)| count)
    }

    /// That count, and the other instance that has it.
    pub(crate) fn sharer(&self, instance: &Instance, license: LicenseId) -> Option<(u64, InstanceId)> {
        self.index.holders.sharer(instance, license)
    }

    /// What this count of an instance adds to the pool.
    pub(crate) fn adds(&self, instance: &Instance, license: LicenseId, count: u64) -> u64 {
        (count * instance.copies(license)).saturating_sub(self.shared_with(instance, license))
    }

    /// The same for all its licenses.
    pub(crate) fn counted(&self, instance: &Instance) -> Arc<[(LicenseId, u64)]> {
        if instance.duplicate.is_none() && instance.holder.is_none() {
            return instance.usage.clone();
        }
        instance.usage.iter().map(|(license, count)| (*license, self.adds(instance, *license, *count))).collect()
    }

    pub(crate) fn lacking(&self, instance: &Instance, license: LicenseId, count: u64) -> u64 {
        self.adds(instance, license, count).saturating_sub(self.adds(instance, license, instance.count(license)))
    }
}

/// The licenses with different counts, and both counts. Both lists are sorted by license.
pub fn differences<'a>(
    old: &'a [(LicenseId, u64)],
    new: &'a [(LicenseId, u64)],
) -> impl Iterator<Item = (LicenseId, u64, u64)> + 'a {
    let (mut old, mut new) = (old.iter().peekable(), new.iter().peekable());
    std::iter::from_fn(move || {
        loop {
            let license = match (old.peek(), new.peek()) {
                (None, None) => return None,
                (Some(o), None) => o.0,
                (None, Some(n)) => n.0,
                (Some(o), Some(n)) => o.0.min(n.0),
            };
            let before = old.next_if(|o| o.0 == license).map_or(0, |o| o.1);
            let after = new.next_if(|n| n.0 == license).map_or(0, |n| n.1);
            if before != after {
                return Some((license, before, after));
            }
        }
    })
}
