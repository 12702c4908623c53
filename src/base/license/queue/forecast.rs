//! Whether a request fits into the purchased seats, now or after some holders have finished.

use super::holdings::Tally;
use crate::allocation::{Holders, Reservations, RuleTarget, Substitution, Unused};
use crate::basics::{InstanceId, LicenseId, VirtualAccountId};
use crate::products::Instance;
use crate::state::State;
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// The pools of a virtual account with some of their holders, and with the seats that are kept for waiters.
pub(crate) struct Forecast<'a> {
    state: &'a State,
    va: VirtualAccountId,
    /// The seats that are in use. `None`: all that are in use now.
    held: Option<Tally>,
    /// Whether the use without a lease counts, and what another virtual account still holds after a transfer.
    counts_other_use: bool,
    stocks: BTreeMap<LicenseId, Stock>,
}

/// The order in which a waiter collects its caps: its user's (`None`), then the others from the lowest.
pub(crate) type CapRank = Option<(u64, RuleTarget)>;

/// What a cap still allows.
pub(crate) struct CapLeft {
    pub target: RuleTarget,
    pub rank: CapRank,
    pub left: u64,
}

/// One pool of a forecast.
#[derive(Default)]
struct Stock {
    /// Purchased or in their grace period, and not in use. Negative with overage or substitution.
    free: i64,
    /// What is kept counts as their use.
    reservations: Option<Reservations>,
    /// What waiters need, and the part of it that their reservations cover.
    kept: u64,
    kept_reserved: u64,
    /// What they need by user, label and group, if a substitute has rules.
    kept_for: BTreeMap<RuleTarget, u64>,
    /// What waiters leave of the cap of each user, label and group.
    below_cap: BTreeMap<RuleTarget, u64>,
    /// The counts that waiters will have: by instance, and by the user or device that shares them.
    counts: BTreeMap<InstanceId, u64>,
    shares: BTreeMap<String, u64>,
}

impl Stock {
    fn unused(&self, instance: &Instance) -> Unused {
        self.reservations.as_ref().map(|reservations| reservations.unused(instance)).unwrap_or_default()
    }

    /// What is left for a product. If more is reserved than is free, the targets take seats as they come.
    fn balance(&self, instance: &Instance) -> i64 {
        let Unused { own, others } = self.unused(instance);
        let reservable = self.free.saturating_sub_unsigned(self.kept_reserved).max(0).unsigned_abs();
        let for_others = others.min(reservable);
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

    /// The seats of a license that are in use. Those of named users never come back, so that is all of them.
    fn held_of(&self, license: LicenseId) -> Option<&Tally> {
        if self.state.has_named_users(license) { None } else { self.held.as_ref() }
    }

    /// The holders that the pool counts. Caps count only the products.
    fn counted_holders(&self, license: LicenseId) -> &Holders {
        self.held_of(license).map_or(&self.state.index.holders, |held| &held.holders)
    }

    fn stock(&mut self, license: LicenseId) -> &mut Stock {
        if !self.stocks.contains_key(&license) {
            self.stocks.insert(license, self.read_stock(license));
        }
        self.stocks.entry(license).or_default()
    }

    fn read_stock(&self, license: LicenseId) -> Stock {
        let state = self.state;
        let Some(pool) = state.pool(self.va, license) else { return Stock::default() };
        let held = self.held_of(license);
        let mut in_use = held.map_or(pool.in_use, |held| held.total(self.va, license));
        if self.counts_other_use || state.has_named_users(license) {
            in_use += state.missing_elsewhere(self.va, license).unwrap_or(0);
            in_use += held.map_or(0, |_| state.index.holdings.without_lease(pool));
        }
        let reservations = self.counted_holders(license).reservations((self.va, license)).cloned();
        let free = state.most_usable(pool).cast_signed().saturating_sub_unsigned(in_use);
        Stock { free, reservations, ..Stock::default() }
    }

    /// How many more seats an instance can take, after it has `taken` some of other licenses.
    pub fn room(&mut self, instance: &Instance, license: LicenseId, taken: &[(LicenseId, u64)]) -> u64 {
        let state = self.state;
        let group = state.connected(license);
        if group.is_empty() {
            return self.stock(license).balance(instance).max(0).unsigned_abs();
        }
        let balances = self.balances(instance, license, taken);
        // With substitution, the room is the part of the largest possible request that adds no shortage anywhere.
        let largest: i64 = balances.values().map(|balance| *balance.max(&0)).sum();
        let shortage = |more: i64| -> i64 {
            let after = state.substituted(group, |id| balances[&id] - if id == license { more } else { 0 }).1;
            after.into_values().map(|balance| -balance.min(0)).sum()
        };
        (largest + shortage(0) - shortage(largest)).max(0).unsigned_abs()
    }

    /// What each pool that is connected with `license` has left for an instance, without substitution.
    pub fn balances(
        &mut self,
        instance: &Instance,
        license: LicenseId,
        taken: &[(LicenseId, u64)],
    ) -> BTreeMap<LicenseId, i64> {
        let group = self.state.connected(license);
        let mut balances: BTreeMap<_, _> = group.iter().map(|id| (*id, self.stock(*id).balance(instance))).collect();
        for (id, count) in taken {
            balances.entry(*id).and_modify(|balance| *balance -= count.cast_signed());
        }
        balances
    }

    /// Asks the rules of the substitutes. `None` if there are none.
    pub fn substitution<T>(
        &mut self,
        instance: &Instance,
        license: LicenseId,
        taken: &[(LicenseId, u64)],
        ask: impl FnOnce(Substitution<'_>) -> T,
    ) -> Option<T> {
        if !self.state.has_substitute_rules(self.va, license) {
            return None;
        }
        let balances = &self.balances(instance, license, taken);
        let held = &|id: LicenseId, target: &RuleTarget| {
            let taken = taken.iter().find(|(other, _)| *other == id).map_or(0, |(_, count)| *count);
            let kept = self.stocks.get(&id).and_then(|stock| stock.kept_for.get(target)).copied().unwrap_or(0);
            self.holders().sum((self.va, id), target) + taken + kept
        };
        Some(ask(Substitution { state: self.state, instance, license, balances, held }))
    }

    pub fn caps(&mut self, instance: &Instance, license: LicenseId) -> SmallVec<CapLeft, 2> {
        let caps = self.state.caps(instance, license).map(|(target, rule)| {
            let known = self.stock(license).below_cap.get(&target).copied();
            let left =
                known.unwrap_or_else(|| rule.count.saturating_sub(self.holders().sum((self.va, license), &target)));
            let rank = (!matches!(target, RuleTarget::User(_))).then(|| (rule.count, target.clone()));
            CapLeft { target, rank, left }
        });
        caps.collect()
    }

    /// How many more seats the caps of an instance allow.
    pub fn below_cap(&mut self, instance: &Instance, license: LicenseId) -> Option<u64> {
        self.caps(instance, license).iter().map(|cap| cap.left).min()
    }

    /// The first cap that a count would exceed.
    pub fn blocking_cap(&mut self, instance: &Instance, license: LicenseId, count: u64) -> Option<CapRank> {
        self.full_caps(instance, license, count).into_iter().map(|cap| cap.rank).min()
    }

    /// All caps that a count would exceed.
    pub fn full_caps(&mut self, instance: &Instance, license: LicenseId, count: u64) -> SmallVec<CapLeft, 2> {
        let increase = self.increase(instance, license, count);
        self.caps(instance, license).into_iter().filter(|cap| cap.left < increase).collect()
    }

    /// Whether the pool is too small for a count, whatever the caps allow.
    pub fn lacks_seats(&mut self, instance: &Instance, license: LicenseId, count: u64) -> bool {
        self.needed(instance, license, count) > self.room(instance, license, &[])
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
        let Some((.., name)) = self.state.sharing_group(instance, license) else { return alone };
        let kept = self.stock(license).shares.get(&name).copied().unwrap_or(0);
        let shared = self.counted_holders(license).sharer(instance, license).map_or(0, |(shared, _)| shared);
        alone.min((count * copies).saturating_sub(shared.max(kept)))
    }

    fn over_cap(&mut self, instance: &'a Instance, license: LicenseId, count: u64) -> u64 {
        let left = self.below_cap(instance, license);
        left.map_or(0, |left| self.increase(instance, license, count).saturating_sub(left))
    }

    /// The licenses whose pool or cap is too small for these counts, and by how much.
    pub fn missing(&mut self, instance: &'a Instance, counts: &[(LicenseId, u64)]) -> SmallVec<(LicenseId, u64), 2> {
        let mut taken = SmallVec::<_, 4>::new();
        let mut missing = SmallVec::new();
        for &(license, count) in counts {
            let needed = self.needed(instance, license, count);
            let room = self.room(instance, license, &taken).min(needed);
            let over_pool =
                needed - self.substitution(instance, license, &taken, |rules| rules.room(room)).unwrap_or(room);
            let excess = over_pool + self.over_cap(instance, license, count);
            missing.extend((excess > 0).then_some((license, excess)));
            taken.push((license, needed));
        }
        missing
    }

    /// Whether the rules of a substitute forbid these counts.
    pub fn forbids_substitute(&mut self, instance: &Instance, counts: &[(LicenseId, u64)]) -> bool {
        let mut taken = SmallVec::<_, 4>::new();
        counts.iter().any(|&(license, count)| {
            let needed = self.needed(instance, license, count);
            let denial = self.substitution(instance, license, &taken, |rules| rules.denial(needed)).flatten();
            taken.push((license, needed));
            denial.is_some()
        })
    }

    pub fn fits(&mut self, instance: &'a Instance, counts: &[(LicenseId, u64)]) -> bool {
        self.missing(instance, counts).is_empty()
    }

    /// Keeps a waiter's part of its caps, but no seats. It leaves those after the `blocking` one to others, so that
    /// the jobs of a capped team do not use up the cap of its department.
    pub fn keep_caps(&mut self, instance: &Instance, license: LicenseId, count: u64, blocking: Option<&CapRank>) {
        let increase = self.increase(instance, license, count);
        for CapLeft { target, rank, left } in self.caps(instance, license) {
            if blocking.is_none_or(|blocking| rank <= *blocking) {
                self.stock(license).below_cap.insert(target, left.saturating_sub(increase));
            }
        }
    }

    /// Keeps seats for a waiter, first from its reservations.
    pub fn keep(&mut self, instance: &'a Instance, license: LicenseId, count: u64) {
        self.keep_caps(instance, license, count, None);
        let needed = self.needed(instance, license, count);
        if self.state.has_substitute_rules(self.va, license) {
            instance.targets().for_each(|target| *self.stock(license).kept_for.entry(target).or_default() += needed);
        }
        let group = self.state.sharing_group(instance, license);
        let stock = self.stock(license);
        stock.kept += needed;
        stock.counts.insert(instance.id, count);
        stock.kept_reserved += needed.min(stock.unused(instance).own);
        if let Some(reservations) = &mut stock.reservations {
            reservations.adjust(instance.targets(), 0, needed);
        }
        if let Some((.., name)) = group {
            let shared = stock.shares.entry(name).or_default();
            *shared = (count * instance.copies(license)).max(*shared);
        }
    }
}
