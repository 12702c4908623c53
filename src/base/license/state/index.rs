//! Indexes, which find records.

use super::State;
use crate::allocation::{Domains, Holders, Memberships, PoolRules};
use crate::basics::{AccountId, Digest32, EventSeq, InstanceId, LicenseId, Millis, PoolKey, TokenId, VirtualAccountId};
use crate::demand::{Demands, Denials};
use crate::history::Topic;
use crate::pools::substitution_groups;
use crate::products::Udi;
use crate::queue::{Holdings, Queues};
use crate::seats::Names;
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
    /// See [`crate::PastWait::expires`].
    pub past_wait_ends: OrdSet<(Millis, AccountId, Udi)>,
    /// Instances by the first end of a borrowed license.
    pub borrowers: OrdSet<(Millis, InstanceId)>,
    /// The seats with a lease in each pool, by the time since which they are held.
    pub seats: OrdSet<(VirtualAccountId, LicenseId, Millis, InstanceId)>,
    /// Instances by their first [`crate::Claim::until`].
    pub claim_ends: OrdSet<(Millis, InstanceId)>,
    /// The keys of [`crate::Unreturned`] licenses that are held back: by the key of the product, and by pool.
    pub held_back: OrdSet<(Digest32, (Millis, InstanceId, LicenseId))>,
    pub held_back_in: OrdSet<(VirtualAccountId, LicenseId, Millis, InstanceId)>,
    pub holders: Holders,
    /// The instances by each [`crate::InstanceMachine::former`].
    pub former_machines: OrdSet<(VirtualAccountId, String, InstanceId)>,
    pub names: Names,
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
    /// See [`crate::Reporter::idle_key`].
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
        for pool in state.allocation_rules.keys().map(|key| (key.0, key.1)) {
            if !index.rules.contains_key(&pool) {
                index.set_rules(pool, PoolRules::read(state, pool));
            }
        }
        index.memberships = Memberships::of(state, &index.domains);
        index.demands = Demands::of(state);
        state.denials.values().for_each(|record| index.denials.add(record));
        for known in state.machines.rows() {
            index.add_machine(known);
        }
        for instance in state.instances.values() {
            // Only damaged data has a record without its virtual account. `check()` reports it.
            if let Some(va) = state.virtual_account(instance.va) {
                index.add_instance(va.account, instance);
                index.note_faults(instance, state.meta.marks.faults(instance));
            }
        }
        for (id, waiter) in state.waiters.iter() {
            index.queues.add(waiter, &state.wait_parts(*id));
            index.holdings.set_waiting(*id, state.instance(*id), Some(state.waits_separately(*id)));
        }
        index.past_wait_ends = state.past_waits.values().filter_map(|past| past.expiry_key()).collect();
        state.unreturned.values().for_each(|kept| index.add_unreturned(kept));
        state.named_users.values().for_each(|name| index.add_name(name));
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
}
