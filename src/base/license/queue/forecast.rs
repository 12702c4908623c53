//! Whether a request fits into the purchased seats, now or after some holders have finished.

use super::holdings::Tally;
use crate::holders::Holders;
use crate::*;
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// The pools of a virtual account with some of their holders, and with the seats that are kept for waiters.
pub(super) struct Forecast<'a> {
    state: &'a State,
    va: VirtualAccountId,
    /// The seats that are in use. `None`: all that are in use now.
    held: Option<Tally>,
    /// Whether the use without a lease counts, and what another virtual account still holds after a transfer.
    counts_other_use: bool,
    stocks: BTreeMap<LicenseId, Stock<'a>>,
}

/// One pool of a forecast.
#[derive(Default)]
struct Stock<'a> {
    /// Purchased and not in use. Negative with overage or substitution.
    free: i64,
    /// What is neither used nor kept of each reservation, and the sum.
    reserved: BTreeMap<&'a str, u64>,
    all_reserved: u64,
    /// What waiters need, and the part of it that their reservations cover.
    kept: u64,
    kept_reserved: u64,
    /// What waiters leave of each user's cap.
    below_cap: BTreeMap<&'a str, Option<u64>>,
    /// The counts that waiters will have: by instance, and by the user or device that shares them.
    counts: BTreeMap<InstanceId, u64>,
    shares: BTreeMap<String, u64>,
}

impl Stock<'_> {
    /// What is left for a product with this label. If more is reserved than is free, labels take seats as they come.
    fn balance(&self, label: &str) -> i64 {
        let own = self.reserved.get(label).copied().unwrap_or(0);
        let reservable = self.free.saturating_sub_unsigned(self.kept_reserved).max(0).unsigned_abs();
        let for_others = (self.all_reserved - own).min(reservable);
        let balance = self.free.saturating_sub_unsigned(self.kept + for_others);
        match own.min(reservable) {
            0 => balance,
            own => balance.max(own.cast_signed()),
        }
    }
}

impl<'a> Forecast<'a> {
    pub fn now(state: &'a State, va: VirtualAccountId) -> Self {
        Self { state, va, held: None, counts_other_use: true, stocks: BTreeMap::new() }
    }

    /// After all seats have come back, except those in `held`.
    pub fn keeping(state: &'a State, va: VirtualAccountId, held: &Tally) -> Self {
        Self { held: Some(held.clone()), ..Self::now(state, va) }
    }

    /// With no use at all beside `held`.
    pub fn only(state: &'a State, va: VirtualAccountId, held: &Tally) -> Self {
        Self { counts_other_use: false, ..Self::keeping(state, va, held) }
    }

    /// Changes what an instance holds in a forecast that keeps nothing for waiters.
    pub fn assume(&mut self, instance: &Instance, license: LicenseId, count: u64) {
        if let Some(held) = &mut self.held {
            held.set(instance, license, count);
            self.stocks.remove(&license);
        }
    }

    pub fn held(&self, instance: &Instance, license: LicenseId) -> u64 {
        self.held.as_ref().map_or_else(|| instance.count(license), |held| held.count(instance, license))
    }

    fn holders(&self) -> &Holders {
        self.held.as_ref().map_or(&self.state.index.holders, |held| &held.holders)
    }

    fn stock(&mut self, license: LicenseId) -> &mut Stock<'a> {
        if !self.stocks.contains_key(&license) {
            self.stocks.insert(license, self.read_stock(license));
        }
        self.stocks.entry(license).or_default()
    }

    fn read_stock(&self, license: LicenseId) -> Stock<'a> {
        let state = self.state;
        let Some(pool) = state.pool(self.va, license) else { return Stock::default() };
        let mut in_use = self.held.as_ref().map_or(pool.in_use, |held| held.total(self.va, license));
        if self.counts_other_use {
            in_use += state.missing_elsewhere(self.va, license).unwrap_or(0);
            in_use += self.held.as_ref().map_or(0, |_| state.index.holdings.without_lease(pool));
        }
        let used = |label| self.holders().sum(self.va, license, SeatRule::Reservation, label);
        let reservations = state.reservations(self.va, license);
        let reserved: BTreeMap<_, _> =
            reservations.map(|(label, count)| (label, count.saturating_sub(used(label)))).collect();
        let free = pool.purchased.cast_signed().saturating_sub_unsigned(in_use);
        Stock { free, all_reserved: reserved.values().sum(), reserved, ..Stock::default() }
    }

    /// How many more seats an instance can take, after it has `taken` some of other licenses.
    pub fn room(&mut self, instance: &Instance, license: LicenseId, taken: &[(LicenseId, u64)]) -> u64 {
        let state = self.state;
        let label = instance.name_for(SeatRule::Reservation);
        let group = state.connected(license);
        if group.is_empty() {
            return self.stock(license).balance(label).max(0).unsigned_abs();
        }
        let mut balances: BTreeMap<_, _> = group.iter().map(|id| (*id, self.stock(*id).balance(label))).collect();
        for (id, count) in taken {
            balances.entry(*id).and_modify(|balance| *balance -= count.cast_signed());
        }
        // With substitution, the room is the part of the largest possible request that adds no shortage anywhere.
        let largest: i64 = balances.values().map(|balance| *balance.max(&0)).sum();
        let shortage = |more: i64| -> i64 {
            let after = state.substituted(group, |id| balances[&id] - if id == license { more } else { 0 }).1;
            after.into_values().map(|balance| -balance.min(0)).sum()
        };
        (largest + shortage(0) - shortage(largest)).max(0).unsigned_abs()
    }

    /// How many more seats the cap of an instance's user allows.
    pub fn below_cap(&mut self, instance: &'a Instance, license: LicenseId) -> Option<u64> {
        let user = Some(instance.name_for(SeatRule::Cap)).filter(|user| !user.is_empty())?;
        if let Some(known) = self.stock(license).below_cap.get(user) {
            return *known;
        }
        let cap = self.state.cap(instance, license);
        let left = cap.map(|cap| cap.saturating_sub(self.holders().sum(self.va, license, SeatRule::Cap, user)));
        self.stock(license).below_cap.insert(user, left);
        left
    }

    /// By how much `count` exceeds what an instance holds or is kept for it.
    fn increase(&mut self, instance: &Instance, license: LicenseId, count: u64) -> u64 {
        let kept = self.stock(license).counts.get(&instance.id).copied().unwrap_or(0);
        count.saturating_sub(self.held(instance, license).max(kept))
    }

    /// What that increase takes from the pool.
    fn needed(&mut self, instance: &Instance, license: LicenseId, count: u64) -> u64 {
        let copies = instance.copies(license);
        let alone = self.increase(instance, license, count) * copies;
        let Some((.., name)) = instance.group(license) else { return alone };
        let kept = self.stock(license).shares.get(&name).copied().unwrap_or(0);
        let shared = self.holders().sharer(instance, license).map_or(0, |(shared, _)| shared);
        alone.min((count * copies).saturating_sub(shared.max(kept)))
    }

    pub fn over_cap(&mut self, instance: &'a Instance, license: LicenseId, count: u64) -> u64 {
        let left = self.below_cap(instance, license);
        left.map_or(0, |left| self.increase(instance, license, count).saturating_sub(left))
    }

    /// The licenses whose pool or cap is too small for these counts, and by how much.
    pub fn missing(&mut self, instance: &'a Instance, counts: &[(LicenseId, u64)]) -> SmallVec<[(LicenseId, u64); 2]> {
        let mut taken = SmallVec::<[_; 4]>::new();
        let mut missing = SmallVec::new();
        for &(license, count) in counts {
            let needed = self.needed(instance, license, count);
            let over_pool = needed.saturating_sub(self.room(instance, license, &taken));
            let excess = over_pool + self.over_cap(instance, license, count);
            missing.extend((excess > 0).then_some((license, excess)));
            taken.push((license, needed));
        }
        missing
    }

    pub fn fits(&mut self, instance: &'a Instance, counts: &[(LicenseId, u64)]) -> bool {
        self.missing(instance, counts).is_empty()
    }

    /// Keeps a waiter's part of its user's cap, but no seats.
    pub fn keep_cap(&mut self, instance: &'a Instance, license: LicenseId, count: u64) {
        if let Some(left) = self.below_cap(instance, license) {
            let left = left.saturating_sub(self.increase(instance, license, count));
            self.stock(license).below_cap.insert(instance.name_for(SeatRule::Cap), Some(left));
        }
    }

    /// Keeps seats for a waiter, first from the reservation of its label.
    pub fn keep(&mut self, instance: &'a Instance, license: LicenseId, count: u64) {
        self.keep_cap(instance, license, count);
        let needed = self.needed(instance, license, count);
        let stock = self.stock(license);
        stock.kept += needed;
        stock.counts.insert(instance.id, count);
        if let Some(reserved) = stock.reserved.get_mut(instance.name_for(SeatRule::Reservation)) {
            let covered = needed.min(*reserved);
            *reserved -= covered;
            stock.all_reserved -= covered;
            stock.kept_reserved += covered;
        }
        if let Some((.., name)) = instance.group(license) {
            let shared = stock.shares.entry(name).or_default();
            *shared = (count * instance.copies(license)).max(*shared);
        }
    }
}
