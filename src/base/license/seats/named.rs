//! Named users: a license that is counted by user and has a holding time stays with its user.
//!
//! Like the license of a removed product, a name stays in the index of holders. It shares the license with its user's
//! products and has their highest count, so their starts and exits do not change the pool.
//!
//! Names outlast a reduction, so the use of the pool cannot tell who is still paid for. Their order does: if 10 names
//! have one license each and 6 licenses remain, the 6 oldest names keep working.

use crate::allocation::{AllocationRule, RuleKind, adjust};
use crate::basics::{InstanceId, LicenseId, Millis, PoolKey, Rare, Reason, Refusal, VirtualAccountId, refuse};
use crate::products::{Holder, Instance, OverUsed};
use crate::state::{Index, State};
use crate::terms::{CountedBy, License};
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The licenses of one pool that are assigned to a user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedUser {
    pub va: VirtualAccountId,
    /// No instance has the same one.
    pub id: InstanceId,
    pub license: LicenseId,
    /// The highest count that a product of the user has had.
    pub count: u64,
    pub since: Millis,
    /// Its position in the order of names. A higher count moves it to the end, so that it displaces nobody.
    pub(crate) order: u64,
    /// The user, with the label, host and groups of the first product. They decide which reservations it fills.
    pub(crate) holder: Arc<Holder>,
    /// The overage that the user has taken, while no product of the user has the license.
    pub(crate) over_used: Rare<OverUsed>,
}

impl NamedUser {
    /// As the first product has spelled it. Empty after an erasure.
    #[must_use]
    pub fn user(&self) -> &str {
        &self.holder.user
    }

    /// The holder that stands in for the user's products.
    pub(crate) fn stand_in(&self) -> Instance {
        Instance {
            id: self.id,
            va: self.va,
            usage: [(self.license, self.count)].into(),
            holder: Some(self.holder.clone()),
            over_used: self.over_used.clone(),
            ..Instance::default()
        }
    }

    const fn pool(&self) -> PoolKey {
        (self.va, self.license)
    }
}

/// The index of the named users.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Names {
    by_user: OrdSet<(PoolKey, String, InstanceId)>,
    /// How many names each pool has.
    totals: OrdMap<PoolKey, u64>,
    /// The sums of the counts in each of the [`blocks`], so that a rank does not read all earlier names.
    sums: OrdMap<(PoolKey, u32, u64), u64>,
}

/// A block contains 64 blocks of the level below.
const BLOCK_BITS: u32 = 6;

/// The level and the number of each block that contains an [`NamedUser::order`], from the smallest.
fn blocks(order: u64) -> impl Iterator<Item = (u32, u64)> {
    (0..u64::BITS.div_ceil(BLOCK_BITS)).map(move |level| (level, order >> (level * BLOCK_BITS)))
}

impl Names {
    /// How many licenses the earlier names of its pool have.
    fn ahead_of(&self, name: &NamedUser) -> u64 {
        let mut ahead = 0;
        for (level, block) in blocks(name.order) {
            let first = block >> BLOCK_BITS << BLOCK_BITS;
            if first < block {
                let earlier = self.sums.range((name.pool(), level, first)..(name.pool(), level, block));
                ahead += earlier.map(|(_, sum)| *sum).sum::<u64>();
            }
        }
        ahead
    }
}

impl Index {
    pub fn add_name(&mut self, name: &NamedUser) {
        self.names.by_user.insert((name.pool(), name.holder.user_key().to_owned(), name.id));
        adjust(&mut self.names.totals, name.pool(), 0, 1);
        self.count_name(name, 0, name.count);
    }

    pub fn remove_name(&mut self, name: &NamedUser) {
        self.names.by_user.remove(&(name.pool(), name.holder.user_key().to_owned(), name.id));
        adjust(&mut self.names.totals, name.pool(), 1, 0);
        self.count_name(name, name.count, 0);
    }

    fn count_name(&mut self, name: &NamedUser, before: u64, after: u64) {
        self.holders.assign(&name.stand_in(), name.license, before, after);
        for (level, block) in blocks(name.order) {
            adjust(&mut self.names.sums, (name.pool(), level, block), before, after);
        }
    }
}

impl State {
    /// Whether a license is assigned to the users who take it.
    #[must_use]
    pub fn has_named_users(&self, license: LicenseId) -> bool {
        self.license(license).is_some_and(|license| license.policy.holding_time().is_some()) && self.is_upgraded()
    }

    #[must_use]
    pub fn named_user(&self, va: VirtualAccountId, id: InstanceId) -> Option<&NamedUser> {
        self.named_users.row(&(va, id))
    }

    /// The names of a pool, sorted by user. Erased ones are first.
    pub fn named_users(&self, va: VirtualAccountId, license: LicenseId) -> impl Iterator<Item = &NamedUser> {
        let keys = self.index.names.by_user.range(((va, license), String::new(), InstanceId(0))..);
        keys.take_while(move |key| key.0 == (va, license)).filter_map(move |key| self.named_user(va, key.2))
    }

    /// How many names a pool has.
    #[must_use]
    pub fn named_user_count(&self, va: VirtualAccountId, license: LicenseId) -> u64 {
        self.index.names.totals.get(&(va, license)).copied().unwrap_or(0)
    }

    /// The name of a user, in any spelling.
    #[must_use]
    pub fn named_user_called(&self, va: VirtualAccountId, license: LicenseId, user: &str) -> Option<&NamedUser> {
        self.names_with_key((va, license), self.user_key(user).into_owned()).next()
    }

    /// There is more than one only while a change of the site's domains merges them.
    pub(crate) fn names_with_key(&self, pool: PoolKey, key: String) -> impl Iterator<Item = &NamedUser> {
        // Erased names have nothing in common.
        let range = (!key.is_empty()).then(|| (pool, key.clone(), InstanceId(0))..(pool, key, InstanceId(u64::MAX)));
        let keys = range.into_iter().flat_map(move |range| self.index.names.by_user.range(range));
        keys.filter_map(move |key| self.named_user(pool.0, key.2))
    }

    /// The names of a virtual account, sorted by id. Starts after `after`.
    pub(crate) fn names_in(&self, va: VirtualAccountId, after: Option<InstanceId>) -> impl Iterator<Item = &NamedUser> {
        let first = after.map_or(0, |id| id.0.saturating_add(1));
        self.named_users.range((va, InstanceId(first))..=(va, InstanceId(u64::MAX))).map(|(_, name)| &**name)
    }

    /// The name with which an instance shares a license.
    pub(crate) fn name_of(&self, instance: &Instance, license: LicenseId) -> Option<&NamedUser> {
        if self.named_user_count(instance.va, license) == 0 {
            return None;
        }
        let (.., CountedBy::User, key) = self.sharing_group(instance, license)? else { return None };
        self.names_with_key((instance.va, license), key).next()
    }

    /// Whether a product of the user has the license. It may have been removed since it borrowed the license.
    #[must_use]
    pub fn is_name_in_use(&self, name: &NamedUser) -> bool {
        self.sharer(&name.stand_in(), name.license).is_some()
    }

    /// The end of its holding time, by the present policy.
    #[must_use]
    pub fn name_held_until(&self, name: &NamedUser) -> Millis {
        name.since.plus(self.license(name.license).and_then(|license| license.policy.holding_time()).unwrap_or(0))
    }

    /// Whether its holding time has not ended, but does not apply because more are assigned than purchased.
    #[must_use]
    pub fn is_holding_time_waived(&self, name: &NamedUser) -> bool {
        self.meta.expiry < self.name_held_until(name) && self.beyond_purchase(name.pool()) > 0
    }

    /// Whether an administrator can free a name at `now`.
    ///
    /// # Errors
    /// With the reason, if not.
    pub fn check_name_can_be_freed(&self, name: &NamedUser, now: Millis) -> Result<(), Refusal> {
        let until = self.name_held_until(name);
        if now < until && self.beyond_purchase(name.pool()) == 0 {
            let message = format!("This name is in its holding time; it can be freed from {}.", minute_text(until));
            return Err(refuse(Reason::State, message));
        }
        if self.is_name_in_use(name) {
            let message = "A product of this user still has the license; stop or remove the product, or wait for the \
                           end of its borrowing (`licraft license show`).";
            return Err(refuse(Reason::State, message));
        }
        Ok(())
    }

    /// How many licenses of a pool are in use, but no longer purchased by its account. Overage and transfers do not
    /// count, or they would be a way around the holding time.
    pub(crate) fn beyond_purchase(&self, (va, license): PoolKey) -> u64 {
        let missing = self.pool(va, license).map_or(0, |pool| pool.shortage().saturating_sub(pool.over_used));
        if missing == 0 {
            return 0;
        }
        let Some(account) = self.license(license).map(|license| license.account) else { return 0 };
        let pools = self.virtual_accounts(account).filter_map(|other| self.pool(other.id, license));
        let balances = pools.map(|pool| pool.balance().saturating_add_unsigned(pool.over_used.min(pool.shortage())));
        missing.min(balances.sum::<i64>().min(0).unsigned_abs())
    }

    /// The rank of an instance with `count` licenses, if they are assigned to its user. See [`crate::Claim`].
    pub(crate) fn rank_by_name(&self, instance: &Instance, license: LicenseId, count: u64) -> Option<u64> {
        let name = self.name_of(instance, license)?;
        (count <= name.count).then(|| self.index.names.ahead_of(name) + count)
    }

    /// The lowest cap that the names of a group or label would exceed if an instance had `count`.
    pub(crate) fn cap_on_names(&self, instance: &Instance, license: LicenseId, count: u64) -> Option<&AllocationRule> {
        let more = count.saturating_sub(self.name_of(instance, license).map_or(0, |name| name.count));
        if more == 0 || !self.has_named_users(license) {
            return None;
        }
        let caps = self.caps(instance, license);
        let exceeded = caps
            .filter(|(target, rule)| self.index.holders.assigned((instance.va, license), target) + more > rule.count);
        exceeded.map(|(_, rule)| rule).min_by_key(|rule| rule.count)
    }

    /// As [`Self::rule_warning`], for a reservation whose licenses are assigned to names.
    #[must_use]
    pub fn name_warning(&self, rule: &AllocationRule) -> Option<String> {
        if rule.kind != RuleKind::Reserve {
            return None;
        }
        let unfilled = rule.count.saturating_sub(self.held_under(rule));
        self.is_blocked_by_names(rule.va, self.license(rule.license)?, unfilled)
            .then(|| "It cannot be filled until you free a name, because named users have the licenses.".to_owned())
    }

    /// Whether `needed` more are purchased, but would still be missing after all products had stopped.
    pub(crate) fn is_blocked_by_names(&self, va: VirtualAccountId, license: &License, needed: u64) -> bool {
        self.group(&license.id).iter().any(|id| self.has_named_users(*id))
            && self.room_without_products(va, license, true) < needed
            && needed <= self.room_without_products(va, license, false)
    }

    /// Whether names and the reservations of others would keep `count` from an instance after all products had stopped.
    pub(crate) fn is_assigned_or_reserved(&self, instance: &Instance, license: LicenseId, count: u64) -> bool {
        let is_limited = self.has_named_users(license) && self.free(instance.va, license).is_some();
        is_limited
            && self.license(license).is_some_and(|license| {
                let room = self.room_without_products(instance.va, license, true);
                self.unreserved(instance, license, room) < self.lacking(instance, license.id, count)
            })
    }

    /// How many a license and its substitutes could give if no product ran.
    fn room_without_products(&self, va: VirtualAccountId, license: &License, with_names: bool) -> u64 {
        let group = self.group(&license.id);
        let balance = |id: LicenseId| {
            let usable = self.pool(va, id).map_or(0, |pool| self.usable(pool, license));
            let assigned = if with_names && self.has_named_users(id) { self.in_use(va, id) } else { 0 };
            usable.cast_signed().saturating_sub_unsigned(assigned)
        };
        let shortage = |more: u64| -> u64 {
            let taken = |id: LicenseId| if id == license.id { more } else { 0 };
            let (_, left) = self.substituted(group, |id| balance(id).saturating_sub_unsigned(taken(id)));
            left.into_values().map(|left| left.min(0).unsigned_abs()).sum()
        };
        // It is the part of the largest possible request that adds no shortage anywhere.
        let largest: u64 = group.iter().map(|id| balance(*id).max(0).unsigned_abs()).sum();
        (largest + shortage(0)).saturating_sub(shortage(largest))
    }

    /// The names that do not follow from the site's domains, for [`State::check`].
    pub(crate) fn name_faults(&self) -> impl Iterator<Item = String> {
        let is_faulty = |name: &&NamedUser| {
            let found = self.named_user_called(name.va, name.license, name.user());
            name.count == 0 || (!name.user().is_empty() && found.is_none_or(|found| found.id != name.id))
        };
        let faulty = self.named_users.rows().filter(is_faulty);
        faulty.map(|name| format!("Named user {} has no license, or is not the one name of its user.", name.id))
    }
}

/// The first whole minute from `time` on, as in `2030-12-31 14:05 UTC`.
pub(crate) fn minute_text(time: Millis) -> String {
    let time = Millis(time.0.next_multiple_of(Millis::MINUTE));
    let minutes = time.0 % Millis::DAY / Millis::MINUTE;
    format!("{} {:02}:{:02} UTC", time.day(), minutes / 60, minutes % 60)
}
