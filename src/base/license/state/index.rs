//! Indexes, which find records.

use super::State;
use crate::access::Session;
use crate::accounts::{Account, VirtualAccount};
use crate::alerts::AlertKind;
use crate::allocation::{Domains, Holders, Memberships, PoolKey, PoolRules};
use crate::basics::{AccountId, Digest32, EventSeq, InstanceId, LicenseId, Millis, TokenId, VirtualAccountId};
use crate::demand::{Demands, Denials};
use crate::history::Topic;
use crate::pools::substitution_groups;
use crate::products::{Faults, Instance, Seat, Token, Udi, Unreturned};
use crate::queue::{Holdings, Queues};
use imbl::{OrdMap, OrdSet};
use std::sync::Arc;

/// The indexes. They follow from the records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Index {
    pub accounts: OrdMap<String, AccountId>,
    pub virtual_accounts: OrdMap<AccountId, OrdMap<String, VirtualAccountId>>,
    pub licenses: OrdMap<AccountId, OrdMap<String, LicenseId>>,
    pub tokens: OrdMap<Digest32, TokenId>,
    pub tokens_of: OrdSet<(VirtualAccountId, TokenId)>,
    pub udis: OrdMap<AccountId, OrdMap<Arc<Udi>, InstanceId>>,
    pub instances_of: OrdSet<(VirtualAccountId, InstanceId)>,
    /// Instances by the day of their release if they do not connect. With days, an entry moves only once a day.
    pub lapses: OrdSet<(u64, InstanceId)>,
    /// Instances by the day on which their ID certificate expires.
    pub certificate_ends: OrdSet<(u64, InstanceId)>,
    /// See [`State::seat_holders`].
    pub seat_holders: OrdMap<InstanceId, u64>,
    pub jobs: OrdSet<InstanceId>,
    pub queues: Queues,
    pub holdings: Holdings,
    /// See [`PastWait::expires`].
    pub past_wait_ends: OrdSet<(Millis, AccountId, Udi)>,
    /// Instances by the first end of a borrowed license.
    pub borrowers: OrdSet<(Millis, InstanceId)>,
    /// The seats with a lease in each pool, by the time since which they are held.
    pub seats: OrdSet<(VirtualAccountId, LicenseId, Millis, InstanceId)>,
    /// Instances by their first [`Claim::until`].
    pub claim_ends: OrdSet<(Millis, InstanceId)>,
    /// The keys of [`Unreturned`] licenses that are held back: by the key of the product, and by pool.
    pub held_back: OrdSet<(Digest32, (Millis, InstanceId, LicenseId))>,
    pub held_back_in: OrdSet<(VirtualAccountId, LicenseId, Millis, InstanceId)>,
    pub holders: Holders,
    pub rules: OrdMap<PoolKey, Arc<PoolRules>>,
    pub domains: Domains,
    pub memberships: OrdMap<VirtualAccountId, Memberships>,
    pub demands: Demands,
    pub denials: Denials,
    /// Instances that have failed to connect, and to renew, by the day on which they are lost.
    pub silent: OrdMap<VirtualAccountId, OrdSet<(u64, InstanceId)>>,
    pub unrenewed: OrdMap<VirtualAccountId, OrdSet<(u64, InstanceId)>>,
    /// Pools by the next time at which their terms have an effect ([`State::next_boundary`]).
    pub boundaries: OrdSet<(Millis, VirtualAccountId, LicenseId)>,
    /// Accounts by the time at which their synchronization becomes overdue, except those that already are.
    pub syncs_due: OrdSet<(Millis, AccountId)>,
    pub requests: OrdSet<(Millis, u128)>,
    /// For each license, the licenses that substitution rules connect with it.
    pub groups: OrdMap<LicenseId, Arc<[LicenseId]>>,
    pub sessions_of: OrdSet<(String, Digest32)>,
    /// Sessions by their latest end.
    pub session_ends: OrdSet<(Millis, Digest32)>,
    /// For each of [`Topic::EVENTS`], the kept events that have left the ring.
    pub old_events: [OrdSet<EventSeq>; Topic::EVENTS.len()],
    pub deleted: OrdSet<(Millis, u64)>,
    /// See [`Reporter::idle_key`].
    pub idle_reporters: OrdSet<(u64, AccountId, Udi)>,
}

impl Index {
    /// Creates the indexes for the records in `state`.
    pub fn of(state: &State) -> Self {
        let mut index = Self { domains: Domains::of(&state.settings), ..Self::default() };
        for account in state.accounts() {
            index.add_account(account);
        }
        for va in state.virtual_accounts.values() {
            index.add_virtual_account(va);
        }
        for license in state.licenses.values() {
            index.licenses.entry(license.account).or_default().insert(license.tag.clone(), license.id);
        }
        for account in state.accounts.keys() {
            let ids = index.licenses.get(account).into_iter().flat_map(|tags| tags.values());
            let licenses = ids.filter_map(|id| state.license(*id)).collect::<Vec<_>>();
            index.groups.extend(substitution_groups(licenses.into_iter()));
        }
        for pool in state.pools.values() {
            let boundary = state.next_boundary(pool);
            index.move_boundary(pool.va, pool.license, None, boundary);
        }
        for token in state.tokens.values() {
            index.add_token(token);
        }
        for pool in state.seat_rules.keys().copied().chain(state.allocation_rules.keys().map(|key| (key.0, key.1))) {
            if !index.rules.contains_key(&pool) {
                index.set_rules(pool, PoolRules::read(state, pool));
            }
        }
        index.memberships = Memberships::of(state, &index.domains);
        index.demands = Demands::of(state);
        state.denials.values().for_each(|record| index.denials.add(record));
        for instance in state.instances.values() {
            // Only damaged data has a record without its virtual account. `check()` reports it.
            if let Some(va) = state.virtual_account(instance.va) {
                index.add_instance(va.account, instance);
                index.note_faults(instance, state.meta.marks.faults(instance));
            }
        }
        for (id, waiter) in &state.waiters {
            index.queues.add(waiter, &state.wait_parts(*id));
            index.holdings.set_waiting(*id, state.instance(*id), Some(state.waits_separately(*id)));
        }
        index.past_wait_ends = state.past_waits.values().filter_map(|past| past.expiry_key()).collect();
        state.unreturned.values().for_each(|kept| index.add_unreturned(kept));
        for request in state.requests.values() {
            index.requests.insert((request.at, request.key));
        }
        for session in state.sessions.values() {
            index.add_session(session);
        }
        for event in state.old_events.values() {
            index.old_events[event.topic() as usize].insert(event.seq);
        }
        index.deleted = state.deleted.values().map(|deleted| (deleted.at, deleted.id)).collect();
        index.idle_reporters = state.reporters.values().filter_map(|reporter| reporter.idle_key()).collect();
        index
    }

    pub fn add_account(&mut self, account: &Account) {
        self.accounts.insert(account.name.clone(), account.id);
        self.syncs_due.extend(account.sync.watched().map(|due| (due, account.id)));
    }
    pub fn remove_account(&mut self, account: &Account) {
        self.accounts.remove(&account.name);
        self.virtual_accounts.remove(&account.id);
        self.licenses.remove(&account.id);
        self.udis.remove(&account.id);
        self.move_sync(account.id, account.sync.watched(), None);
    }
    /// The time at which an account's synchronization becomes overdue has changed.
    pub fn move_sync(&mut self, account: AccountId, old: Option<Millis>, new: Option<Millis>) {
        if old != new {
            old.map(|due| self.syncs_due.remove(&(due, account)));
            self.syncs_due.extend(new.map(|due| (due, account)));
        }
    }

    pub fn add_virtual_account(&mut self, va: &VirtualAccount) {
        self.virtual_accounts.entry(va.account).or_default().insert(va.name.clone(), va.id);
    }
    pub fn remove_virtual_account(&mut self, va: &VirtualAccount) {
        if let Some(names) = self.virtual_accounts.get_mut(&va.account) {
            names.remove(&va.name);
        }
    }

    /// The next time at which a pool's terms have an effect has changed.
    pub fn move_boundary(
        &mut self,
        va: VirtualAccountId,
        license: LicenseId,
        old: Option<Millis>,
        new: Option<Millis>,
    ) {
        if old != new {
            old.map(|at| self.boundaries.remove(&(at, va, license)));
            self.boundaries.extend(new.map(|at| (at, va, license)));
        }
    }

    pub fn set_rules(&mut self, pool: PoolKey, rules: Option<PoolRules>) {
        let reserved = rules.as_ref().map(PoolRules::reserved).unwrap_or_default();
        self.holders.reserve(pool, &reserved);
        self.holdings.reserve(pool, &reserved);
        match rules {
            Some(rules) => self.rules.insert(pool, Arc::new(rules)),
            None => self.rules.remove(&pool),
        };
    }

    pub fn add_session(&mut self, session: &Session) {
        self.sessions_of.insert((session.user.clone(), session.id));
        self.session_ends.insert((session.ends(), session.id));
    }
    pub fn remove_session(&mut self, session: &Session) {
        self.sessions_of.remove(&(session.user.clone(), session.id));
        self.session_ends.remove(&(session.ends(), session.id));
    }

    pub fn add_token(&mut self, token: &Token) {
        self.tokens.insert(token.hash, token.id);
        self.tokens_of.insert((token.va, token.id));
    }
    pub fn remove_token(&mut self, token: &Token) {
        self.tokens.remove(&token.hash);
        self.tokens_of.remove(&(token.va, token.id));
    }

    pub fn add_instance(&mut self, account: AccountId, instance: &Instance) {
        let udis = self.udis.entry(account).or_default();
        udis.extend(instance.udis().map(|udi| (udi.clone(), instance.id)));
        self.jobs.extend(instance.ephemeral.then_some(instance.id));
        self.instances_of.insert((instance.va, instance.id));
        self.lapses.insert((instance.lapse_day(), instance.id));
        self.certificate_ends.insert((instance.certificate_day(), instance.id));
        self.note_seats(instance);
        self.holders.add(instance);
        self.holdings.add(instance);
    }
    pub fn add_unreturned(&mut self, &Unreturned { until, instance, license, ref product, held_back }: &Unreturned) {
        self.holders.add(product);
        self.holdings.add(product);
        if held_back {
            self.held_back.insert((product.certificate.key_hash, (until, instance, license)));
            self.held_back_in.insert((product.va, license, until, instance));
        }
    }
    pub fn remove_unreturned(&mut self, &Unreturned { until, instance, license, ref product, .. }: &Unreturned) {
        self.holders.remove(product);
        self.holdings.remove(product);
        self.held_back.remove(&(product.certificate.key_hash, (until, instance, license)));
        self.held_back_in.remove(&(product.va, license, until, instance));
    }
    pub fn newest_seat(&self, va: VirtualAccountId, license: LicenseId) -> Option<InstanceId> {
        let last = self.seats.get_prev(&(va, license, Millis(u64::MAX), InstanceId(0)))?;
        ((last.0, last.1) == (va, license)).then_some(last.3)
    }
    fn note_seats(&mut self, instance: &Instance) {
        self.seats.extend(instance.leased().map(|seat| (instance.va, seat.license, seat.since, instance.id)));
        self.claim_ends.extend(instance.first_claim_end().map(|until| (until, instance.id)));
        self.borrowers.extend(instance.borrowed().min().map(|until| (until, instance.id)));
        self.seat_holders.extend(instance.leased().map(Seat::believed).min().map(|lease| (instance.id, lease)));
    }
    fn forget_seats(&mut self, instance: &Instance) {
        for seat in instance.leased() {
            self.seats.remove(&(instance.va, seat.license, seat.since, instance.id));
        }
        instance.first_claim_end().map(|until| self.claim_ends.remove(&(until, instance.id)));
        self.seat_holders.remove(&instance.id);
        instance.borrowed().min().map(|until| self.borrowers.remove(&(until, instance.id)));
    }

    /// An instance has changed, but is in the same virtual account.
    pub fn move_instance(&mut self, old: &Instance, new: &Instance) {
        if old.seats != new.seats || old.claims != new.claims {
            self.forget_seats(old);
            self.note_seats(new);
        }
        self.holders.replace(old, new);
        self.holdings.remove(old);
        self.holdings.add(new);
        let lapse = (old.lapse_day(), new.lapse_day(), &mut self.lapses);
        let certificate = (old.certificate_day(), new.certificate_day(), &mut self.certificate_ends);
        for (before, after, days) in [lapse, certificate] {
            if before != after {
                days.remove(&(before, old.id));
                days.insert((after, new.id));
            }
        }
    }
    pub fn remove_instance(&mut self, account: AccountId, instance: &Instance) {
        if let Some(udis) = self.udis.get_mut(&account) {
            for udi in instance.udis() {
                udis.remove(&**udi);
            }
            if udis.is_empty() {
                self.udis.remove(&account);
            }
        }
        self.forget_seats(instance);
        self.holders.remove(instance);
        self.holdings.remove(instance);
        self.jobs.remove(&instance.id);
        self.instances_of.remove(&(instance.va, instance.id));
        self.lapses.remove(&(instance.lapse_day(), instance.id));
        self.certificate_ends.remove(&(instance.certificate_day(), instance.id));
    }

    /// Records the failures of an instance.
    pub fn note_faults(&mut self, instance: &Instance, faults: Faults) {
        if faults.connect {
            self.silent.entry(instance.va).or_default().insert((instance.lapse_day(), instance.id));
        }
        if faults.renew {
            self.unrenewed.entry(instance.va).or_default().insert((instance.lost_day(), instance.id));
        }
    }
    pub fn forget_faults(&mut self, instance: &Instance) {
        let (released, lost) = (instance.lapse_day(), instance.lost_day());
        for (sets, day) in [(&mut self.silent, released), (&mut self.unrenewed, lost)] {
            let Some(set) = sets.get_mut(&instance.va) else { continue };
            set.remove(&(day, instance.id));
            if set.is_empty() {
                sets.remove(&instance.va);
            }
        }
    }
    /// The instances with this kind of failure, by virtual account.
    pub const fn failed(&self, kind: AlertKind) -> &OrdMap<VirtualAccountId, OrdSet<(u64, InstanceId)>> {
        match kind {
            AlertKind::FailedToConnect => &self.silent,
            _ => &self.unrenewed,
        }
    }
}
