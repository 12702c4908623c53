//! What several product instances have in common: a device or user that is counted once, the cap of a user, and the
//! reservation for a label. Each applies within one virtual account.

use super::*;
use imbl::{OrdMap, OrdSet};
use std::sync::Arc;

/// A license in a virtual account, and a kind of name with the name.
type Group<Kind> = (VirtualAccountId, LicenseId, Kind, String);

/// The index of instances with a [`Holder`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Holders {
    /// The instances that share a license, by their counts.
    shares: OrdSet<(Group<CountedBy>, u64, InstanceId)>,
    /// The sums of the counts for each user and label.
    sums: OrdMap<Group<SeatRule>, u64>,
}

impl Holders {
    pub fn add(&mut self, instance: &Instance) {
        instance.usage.iter().for_each(|&(license, count)| self.add_license(instance, license, count));
    }

    pub fn remove(&mut self, instance: &Instance) {
        instance.usage.iter().for_each(|&(license, count)| self.remove_license(instance, license, count));
    }

    pub fn add_license(&mut self, instance: &Instance, license: LicenseId, count: u64) {
        self.shares.extend(instance.share(license, count));
        for group in instance.summed_in(license) {
            *self.sums.entry(group).or_default() += count;
        }
    }

    pub fn remove_license(&mut self, instance: &Instance, license: LicenseId, count: u64) {
        if let Some(share) = instance.share(license, count) {
            self.shares.remove(&share);
        }
        for group in instance.summed_in(license) {
            if let Some(sum) = self.sums.remove(&group).filter(|sum| *sum > count) {
                self.sums.insert(group, sum - count);
            }
        }
    }

    pub fn sum(&self, va: VirtualAccountId, license: LicenseId, rule: SeatRule, name: &str) -> u64 {
        self.sums.get(&(va, license, rule, name.to_owned())).copied().unwrap_or(0)
    }

    /// See [`State::sharer`].
    pub fn sharer(&self, instance: &Instance, license: LicenseId) -> Option<(u64, InstanceId)> {
        let group = instance.group(license)?;
        let shares = self.shares.range((group.clone(), 0, InstanceId(0))..(group, u64::MAX, InstanceId(0)));
        shares.rev().find(|(.., other)| *other != instance.id).map(|(_, count, other)| (*count, *other))
    }
}

impl Instance {
    /// Its user or its label. Can be empty.
    #[must_use]
    pub fn name_for(&self, rule: SeatRule) -> &str {
        self.holder.as_ref().map_or("", |holder| if rule == SeatRule::Cap { &holder.user } else { &holder.label })
    }

    pub(super) fn group(&self, license: LicenseId) -> Option<Group<CountedBy>> {
        let holder = self.holder.as_ref()?;
        let (_, by) = holder.shared.iter().find(|(shared, _)| *shared == license)?;
        let name = if *by == CountedBy::User { holder.user.as_str() } else { &self.udi.sn };
        (!name.is_empty()).then(|| (self.va, license, *by, name.to_owned()))
    }

    fn share(&self, license: LicenseId, count: u64) -> Option<(Group<CountedBy>, u64, InstanceId)> {
        Some((self.group(license)?, count * self.copies(license), self.id))
    }

    fn summed_in(&self, license: LicenseId) -> impl Iterator<Item = Group<SeatRule>> {
        let rules = [SeatRule::Reservation, SeatRule::Cap].into_iter().filter(|rule| !self.name_for(*rule).is_empty());
        rules.map(move |rule| (self.va, license, rule, self.name_for(rule).to_owned()))
    }
}

impl SeatRules {
    pub(super) fn reservations(&self) -> impl Iterator<Item = (&str, u64)> {
        let reserved = self.counts.iter().filter(|((rule, _), _)| *rule == SeatRule::Reservation);
        reserved.map(|((_, label), count)| (label.as_str(), *count))
    }
}

impl State {
    /// The reservations and caps of a virtual account.
    pub fn seat_rules(&self, va: VirtualAccountId) -> impl Iterator<Item = &SeatRules> {
        self.seat_rules.range((va, LicenseId(0))..=(va, LicenseId(u64::MAX))).map(|(_, rules)| &**rules)
    }

    /// How many the products with this user or label have together.
    #[must_use]
    pub fn held(&self, va: VirtualAccountId, license: LicenseId, rule: SeatRule, name: &str) -> u64 {
        self.index.holders.sum(va, license, rule, name)
    }

    fn held_by_others(&self, instance: &Instance, license: LicenseId, rule: SeatRule, name: &str) -> u64 {
        let stored = self.instance(instance.id).filter(|stored| stored.name_for(rule) == name);
        self.held(instance.va, license, rule, name) - stored.map_or(0, |stored| stored.count(license))
    }

    /// How many of a license are already in use for the device or user of an instance, without the instance.
    pub(super) fn shared_with(&self, instance: &Instance, license: LicenseId) -> u64 {
        self.sharer(instance, license).map_or(0, |(count, _)| count)
    }

    /// That count, and the other instance that has it.
    pub(super) fn sharer(&self, instance: &Instance, license: LicenseId) -> Option<(u64, InstanceId)> {
        self.index.holders.sharer(instance, license)
    }

    /// What this count of an instance adds to the pool.
    pub(super) fn adds(&self, instance: &Instance, license: LicenseId, count: u64) -> u64 {
        (count * instance.copies(license)).saturating_sub(self.shared_with(instance, license))
    }

    /// The same for all its licenses.
    pub(super) fn counted(&self, instance: &Instance) -> Arc<[(LicenseId, u64)]> {
        if instance.duplicate.is_none() && instance.holder.is_none() {
            return instance.usage.clone();
        }
        instance.usage.iter().map(|(license, count)| (*license, self.adds(instance, *license, *count))).collect()
    }

    /// The cap of the instance's user.
    pub(super) fn cap(&self, instance: &Instance, license: LicenseId) -> Option<u64> {
        let rules = self.seat_rules.get(&(instance.va, license))?;
        [instance.name_for(SeatRule::Cap), "*"]
            .into_iter()
            .find_map(|name| rules.counts.get(&(SeatRule::Cap, name.to_owned())))
            .copied()
    }

    /// The same, if this count would exceed it.
    pub(super) fn exceeded_cap(&self, instance: &Instance, license: LicenseId, count: u64) -> Option<u64> {
        let user = Some(instance.name_for(SeatRule::Cap)).filter(|user| !user.is_empty())?;
        let cap = self.cap(instance, license)?;
        (self.held_by_others(instance, license, SeatRule::Cap, user) + count > cap).then_some(cap)
    }

    /// How many of the `free` licenses the reservations leave for an instance. If more are reserved than there are, the
    /// labels take them as they come.
    pub(super) fn unreserved(&self, instance: &Instance, license: &License, free: u64) -> u64 {
        if !self.has_orders() {
            let covering = license.covered_by.iter().filter_map(|tag| self.license_by_tag(license.account, tag));
            return free
                .saturating_sub(covering.chain([license]).map(|l| self.reserved_for_others(instance, l.id)).sum());
        }
        let (va, label) = (instance.va, instance.name_for(SeatRule::Reservation));
        let blocked = |id: LicenseId| {
            let (rules, pool) = (self.seat_rules.get(&(va, id))?, self.pool(va, id)?);
            let held = |name| {
                self.held_by_others(instance, id, SeatRule::Reservation, name)
                    + u64::from(name == label) * instance.count(id)
            };
            let taken: u64 = rules.reservations().map(|(name, count)| count.min(held(name))).sum();
            let own = rules.reservations().find(|(name, _)| *name == label);
            let own = own.map_or(0, |(name, count)| count.saturating_sub(held(name)));
            let there = if id == license.id { pool.purchased.saturating_sub(taken) } else { pool.spare() };
            Some(self.reserved_for_others(instance, id).min(there.min(free).saturating_sub(own)))
        };
        self.lenders(license.id).into_iter().chain([license.id]).filter_map(blocked).fold(free, u64::saturating_sub)
    }

    /// How many free licenses are reserved for other labels than that of the instance.
    fn reserved_for_others(&self, instance: &Instance, license: LicenseId) -> u64 {
        let Some(rules) = self.seat_rules.get(&(instance.va, license)) else { return 0 };
        let others = rules.reservations().filter(|(label, _)| *label != instance.name_for(SeatRule::Reservation));
        others
            .map(|(label, count)| {
                count.saturating_sub(self.held_by_others(instance, license, SeatRule::Reservation, label))
            })
            .sum()
    }
}
