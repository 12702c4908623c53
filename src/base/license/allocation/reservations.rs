//! How much of the reservations of a pool is unused.
//!
//! A product can match several reservations. Each of its licenses then fills only one, chosen so that the fewest
//! reserved licenses stay idle: a maximum matching. So the order of requests and rules does not matter.

use super::{RuleTarget, Targets, adjust};
use crate::basics::{LicenseId, VirtualAccountId};
use crate::products::Instance;
use crate::state::{State, overridable};
use crate::terms::License;
use imbl::OrdMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What the rules of a pool reserve.
pub(crate) type Reserved = Arc<BTreeMap<RuleTarget, u64>>;

/// The reservations of a pool, and their use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reservations {
    pub reserved: Reserved,
    total: u64,
    /// The use by products that match one reservation, and how much of all reservations it fills.
    single: OrdMap<RuleTarget, u64>,
    filled: u64,
    /// The use by products that match several.
    overlapping: OrdMap<Arc<[RuleTarget]>, u64>,
    /// The same use, for each reservation that it matches.
    overlapping_by_target: OrdMap<RuleTarget, u64>,
}

/// The unused reservations as one product sees them.
#[derive(Clone, Copy, Default)]
pub(crate) struct Unused {
    pub own: u64,
    pub others: u64,
}

impl Reservations {
    pub fn new(reserved: Reserved) -> Self {
        Self {
            total: reserved.values().sum(),
            reserved,
            single: OrdMap::new(),
            filled: 0,
            overlapping: OrdMap::new(),
            overlapping_by_target: OrdMap::new(),
        }
    }

    /// Changes the use by products with these targets.
    pub fn adjust(&mut self, targets: impl IntoIterator<Item = RuleTarget>, before: u64, after: u64) {
        match &self.matched(targets)[..] {
            [] => {}
            [target] => {
                let reserved = self.reserved[target];
                let used = adjust(&mut self.single, target.clone(), before, after);
                self.filled = self.filled + used.min(reserved) - (used + before - after).min(reserved);
            }
            several => {
                adjust(&mut self.overlapping, several.into(), before, after);
                for target in several {
                    adjust(&mut self.overlapping_by_target, target.clone(), before, after);
                }
            }
        }
    }

    /// How many licenses the products of a reservation's target have in use.
    pub fn used_by(&self, target: &RuleTarget) -> u64 {
        [&self.single, &self.overlapping_by_target].into_iter().filter_map(|sums| sums.get(target)).sum()
    }

    pub fn unused(&self, instance: &Instance) -> Unused {
        let targets = self.matched(instance.targets());
        let mut matching = Matching { reservations: self, slots: BTreeMap::new(), exhausted: BTreeSet::new() };
        let filled: u64 = self.overlapping.iter().map(|(targets, used)| matching.place(targets, *used)).sum();
        let unused = self.total - self.filled - filled;
        let own = matching.place(&targets, unused);
        Unused { own, others: unused - own }
    }

    fn matched(&self, targets: impl IntoIterator<Item = RuleTarget>) -> Targets {
        targets.into_iter().filter(|target| self.reserved.contains_key(target)).collect()
    }
}

/// The assignment of overlapping use to reservations, by augmenting paths.
struct Matching<'a> {
    reservations: &'a Reservations,
    slots: BTreeMap<&'a RuleTarget, Slot<'a>>,
    /// The reservations in which no move can make room.
    exhausted: BTreeSet<&'a RuleTarget>,
}

/// One reservation in a [`Matching`].
struct Slot<'a> {
    room: u64,
    /// What is placed here, each with the reservations to which it could move.
    placed: Vec<(&'a [RuleTarget], u64)>,
}

impl<'a> Matching<'a> {
    /// Places up to `count` licenses in any of these reservations, and returns how many fit.
    fn place(&mut self, targets: &'a [RuleTarget], count: u64) -> u64 {
        let mut placed = 0;
        while placed < count {
            let mut visited = BTreeSet::new();
            let Some(more) = self.augment(targets, count - placed, &mut visited) else {
                self.exhausted.extend(visited);
                break;
            };
            placed += more;
        }
        placed
    }

    fn augment(
        &mut self,
        targets: &'a [RuleTarget],
        count: u64,
        visited: &mut BTreeSet<&'a RuleTarget>,
    ) -> Option<u64> {
        for target in targets {
            let slot = self.slot(target);
            let fitting = slot.room.min(count);
            if fitting > 0 {
                slot.room -= fitting;
                slot.placed.push((targets, fitting));
                return Some(fitting);
            }
        }
        for target in targets {
            if self.exhausted.contains(target) || !visited.insert(target) {
                continue;
            }
            for (n, (others, held)) in self.slot(target).placed.clone().into_iter().enumerate() {
                if let Some(moved) = self.augment(others, count.min(held), visited) {
                    let placed = &mut self.slot(target).placed;
                    placed[n].1 -= moved;
                    placed.retain(|(_, held)| *held > 0);
                    placed.push((targets, moved));
                    return Some(moved);
                }
            }
        }
        None
    }

    fn slot(&mut self, target: &'a RuleTarget) -> &mut Slot<'a> {
        let Reservations { reserved, single, .. } = self.reservations;
        let room = || reserved[target].saturating_sub(single.get(target).copied().unwrap_or(0));
        self.slots.entry(target).or_insert_with(|| Slot { room: room(), placed: Vec::new() })
    }
}

impl State {
    /// How many of the `free` licenses the reservations leave for an instance. If more are reserved than there are,
    /// their targets take them as they come.
    pub(crate) fn unreserved(&self, instance: &Instance, license: &License, free: u64) -> u64 {
        overridable!(self, unreserved(self, instance, license, free));
        // The reservations of a substitute must not take away the instance's own.
        let (left, own) = self.beside_reservations(instance, license, free);
        left.max(own)
    }

    /// What the reservations of others leave of `free`, and the largest unused reservation of the instance.
    pub(crate) fn beside_reservations(&self, instance: &Instance, license: &License, free: u64) -> (u64, u64) {
        let blocked = |id: LicenseId| {
            let reservations = self.reservations_with(instance, id)?;
            let pool = self.pool(instance.va, id)?;
            let Unused { own, others } = reservations.unused(instance);
            let taken = reservations.total - own - others;
            let there = match id == license.id {
                true => self.usable(pool, license).saturating_sub(taken),
                false => self.usable_spare(pool, license),
            };
            let there = there.min(free);
            Some((others.min(there.saturating_sub(own)), own.min(there)))
        };
        let pools = self.lenders(license.id).into_iter().chain([license.id]);
        let add = |(left, most): (u64, u64), (blocked, own): (u64, u64)| (left.saturating_sub(blocked), own.max(most));
        pools.filter_map(blocked).fold((free, 0), add)
    }

    /// How many reserved licenses of a pool are not in use.
    #[must_use]
    pub fn reserved_unused(&self, va: VirtualAccountId, license: LicenseId) -> u64 {
        self.index.holders.reservations((va, license)).map_or(0, |all| all.unused(&Instance::default()).others)
    }

    /// An upper bound of what [`Self::unreserved`] takes away. It needs no matching.
    pub(crate) fn most_reserved(&self, instance: &Instance, license: LicenseId) -> u64 {
        let all = self.group(&license).iter().filter_map(|id| self.reservations_with(instance, *id));
        all.map(|reservations| reservations.total - reservations.filled).sum()
    }

    /// The reservations of a pool with an instance as it is during its request, not as it is stored.
    pub(crate) fn reservations_with(&self, instance: &Instance, license: LicenseId) -> Option<Reservations> {
        overridable!(self, reservations_with(self, instance, license));
        let mut reservations = self.index.holders.reservations((instance.va, license))?.clone();
        let has_changed = |stored: &&Instance| stored.holder != instance.holder || stored.usage != instance.usage;
        let Some(stored) = self.instance(instance.id).filter(has_changed) else { return Some(reservations) };
        if self.sharing_group(stored, license).is_some() || self.sharing_group(instance, license).is_some() {
            // What it adds depends on the instances that share the license.
            let mut holders = self.index.holders.clone();
            holders.change(stored, license, stored.count(license), 0);
            holders.change(instance, license, 0, instance.count(license));
            return holders.reservations((instance.va, license)).cloned();
        }
        reservations.adjust(stored.targets(), stored.count(license), 0);
        reservations.adjust(instance.targets(), 0, instance.count(license));
        Some(reservations)
    }
}
