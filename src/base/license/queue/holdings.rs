//! The index of the seats that do not come back when running work ends.

use crate::allocation::{Holders, Reserved, adjust};
use crate::basics::{InstanceId, LicenseId, PoolKey, VirtualAccountId};
use crate::pools::Pool;
use crate::products::Instance;
use crate::seats::Seat;
use imbl::OrdMap;

type Totals = OrdMap<(VirtualAccountId, LicenseId), u64>;

/// A subset of the seats in use, counted as the pools count them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    totals: Totals,
    counts: OrdMap<(VirtualAccountId, LicenseId, InstanceId), u64>,
    pub holders: Holders,
}

impl Tally {
    /// Sets how many seats of an instance are in the subset.
    pub fn set(&mut self, instance: &Instance, license: LicenseId, count: u64) {
        let before = self.count(instance, license);
        if before == count {
            return;
        }
        let key = (instance.va, license, instance.id);
        match count {
            0 => self.counts.remove(&key),
            _ => self.counts.insert(key, count),
        };
        self.holders.change(instance, license, before, count);
        let shared = self.holders.sharer(instance, license).map_or(0, |(shared, _)| shared);
        let counted = |count: u64| (count * instance.copies(license)).saturating_sub(shared);
        adjust(&mut self.totals, (instance.va, license), counted(before), counted(count));
    }

    pub fn count(&self, instance: &Instance, license: LicenseId) -> u64 {
        self.counts.get(&(instance.va, license, instance.id)).copied().unwrap_or(0)
    }

    pub fn total(&self, va: VirtualAccountId, license: LicenseId) -> u64 {
        self.totals.get(&(va, license)).copied().unwrap_or(0)
    }

    pub fn instances(&self, va: VirtualAccountId, license: LicenseId) -> impl Iterator<Item = InstanceId> {
        let pool = (va, license, InstanceId(0))..=(va, license, InstanceId(u64::MAX));
        self.counts.range(pool).map(|((.., instance), _)| *instance)
    }
}

/// The seats in use, by what must happen before they come back.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Holdings {
    /// No seats, but the reservations.
    pub(crate) none: Tally,
    /// The seats that stay in use until a date: borrowed or held back.
    pub(crate) borrowed: Tally,
    /// The borrowed seats, and all seats of waiters.
    pub(crate) stalled: Tally,
    /// The leased seats of the waiters that cannot go on without their whole request.
    pub(crate) blocking: Tally,
    /// All seats. The rest of a pool's use has no lease.
    seats: Totals,
    /// The waiters, and whether they wait for each license separately.
    waiters: OrdMap<InstanceId, bool>,
}

impl Holdings {
    pub fn add(&mut self, instance: &Instance) {
        for seat in instance.seats.iter() {
            let license = seat.license;
            let count = instance.count(license);
            let separately = self.waiters.get(&instance.id).copied();
            adjust(&mut self.seats, (instance.va, license), 0, count * instance.copies(license));
            if seat.until.is_some() {
                self.borrowed.set(instance, license, count);
            } else if separately == Some(false) {
                self.blocking.set(instance, license, count);
            }
            if seat.until.is_some() || separately.is_some() {
                self.stalled.set(instance, license, count);
            }
        }
    }

    pub fn remove(&mut self, instance: &Instance) {
        for &Seat { license, .. } in instance.seats.iter() {
            adjust(&mut self.seats, (instance.va, license), instance.count(license) * instance.copies(license), 0);
            for tally in [&mut self.borrowed, &mut self.stalled, &mut self.blocking] {
                tally.set(instance, license, 0);
            }
        }
    }

    pub const fn tallies(&mut self) -> [&mut Tally; 4] {
        [&mut self.none, &mut self.borrowed, &mut self.stalled, &mut self.blocking]
    }

    pub fn reserve(&mut self, pool: PoolKey, reserved: &Reserved) {
        for tally in self.tallies() {
            tally.holders.reserve(pool, reserved);
        }
    }

    /// Notes whether an instance waits separately, or not at all. `stored` is `None` for a removed instance.
    pub fn set_waiting(&mut self, id: InstanceId, stored: Option<&Instance>, separately: Option<bool>) {
        stored.inspect(|instance| self.remove(instance));
        match separately {
            Some(separately) => self.waiters.insert(id, separately),
            None => self.waiters.remove(&id),
        };
        stored.inspect(|instance| self.add(instance));
    }

    /// How many of a license would be borrowed if an instance, which is `stored` now, had borrowed `count`.
    pub fn borrowed_with(&self, stored: Option<&Instance>, instance: &Instance, license: LicenseId, count: u64) -> u64 {
        let mut borrowed = self.borrowed.clone();
        stored.inspect(|stored| borrowed.set(stored, license, 0));
        borrowed.set(instance, license, count);
        borrowed.total(instance.va, license)
    }

    /// How many licenses of a pool are in use without being seats.
    pub(crate) fn without_lease(&self, pool: &Pool) -> u64 {
        pool.in_use.saturating_sub(self.seats.get(&(pool.va, pool.license)).copied().unwrap_or(0))
    }
}
