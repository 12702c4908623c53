//! Users take turns, by self-clocked fair queueing (Golestani, 1994). It decides only where a request enters the queue.
//!
//! A request's turn is its number of seats, added to the turn of its user's last waiting request, or to the pool's
//! clock if that is later. The clock is the latest turn that was served. Suppose the clock is 2, and Pat's jobs have
//! the turns 3 to 22. Kim's job for one seat gets turn 3, and follows Pat's first. Ann's job for four gets turn 6.
//!
//! Nobody starves, because each request that passes Ann moves the clock towards her turn when it is served.

use crate::allocation::fold;
use crate::basics::{LicenseId, PoolKey};
use crate::demand::fingerprint;
use crate::products::Instance;
use crate::queue::lines::Entry;
use crate::queue::{QueueClock, WaitPart};
use crate::state::{Apply, State, overridable};
use std::collections::BTreeSet;

impl Apply<'_> {
    /// The turn and the owner of a new request for these numbers of further `seats`. Unless the instance waits
    /// `separately`, the request replaces its present one.
    pub(super) fn deal_turn(
        &mut self,
        instance: &Instance,
        seats: &[(LicenseId, u64)],
        separately: bool,
    ) -> (u64, u64) {
        overridable!(self.state, deal_turn());
        let state = &*self.state;
        let owner = owner_of(instance, self.address());
        let line = |license: &LicenseId| {
            let entries = state.index.queues.line(instance.va, *license).iter();
            entries.filter(|entry| separately || entry.instance != instance.id)
        };
        // The queues of substitutes compete for the same seats, and those of one request need one order.
        let licenses = BTreeSet::from_iter(state.with_substitutes(seats));
        let clocks =
            licenses.iter().map(|license| held_back(state.queue_clock((instance.va, *license)), line(license)));
        let clock = clocks.max().unwrap_or(0);

        let is_own = |entry: &&Entry| entry.owner == owner || entry.instance == instance.id;
        let turn_for = |(license, count): &(LicenseId, u64)| {
            let own_last = state.group(license).iter().filter_map(|license| line(license).rfind(is_own));
            own_last.map(|entry| entry.spot.turn).fold(clock, u64::max).saturating_add(*count)
        };
        let turn = seats.iter().map(turn_for).max().unwrap_or(clock);
        for license in licenses {
            let is_joined = seats.iter().any(|(joined, _)| *joined == license);
            if is_joined || !self.state.index.queues.line(instance.va, license).is_empty() {
                self.set_queue_clock((instance.va, license), clock);
            }
        }
        (turn, owner)
    }

    /// Moves the clocks on to the turn of a part that has left the queue with its seats.
    pub(super) fn note_served_turn(&mut self, instance: &Instance, part: &WaitPart) {
        for license in self.state.group(&part.license).to_vec() {
            let pool = (instance.va, license);
            if part.turn > self.state.queue_clock(pool) && !self.state.index.queues.line(pool.0, license).is_empty() {
                self.set_queue_clock(pool, part.turn);
            }
        }
    }

    /// A pool has a clock only while it has waiters.
    pub(super) fn stop_idle_clock(&mut self, pool: PoolKey) {
        if self.state.index.queues.line(pool.0, pool.1).is_empty() {
            self.set_queue_clock(pool, 0);
        }
    }

    fn set_queue_clock(&mut self, pool @ (va, license): PoolKey, turn: u64) {
        if turn == 0 {
            self.state.queue_clocks.remove(&pool, self.changes);
        } else if turn != self.state.queue_clock(pool) {
            self.state.queue_clocks.put(QueueClock { va, license, turn }, self.changes);
        }
    }
}

impl State {
    fn queue_clock(&self, pool: PoolKey) -> u64 {
        self.queue_clocks.row(&pool).map_or(0, |clock| clock.turn)
    }
}

/// Backfill serves later turns while an array waits for a cap or another license. If the clock followed them, a
/// newcomer would be behind that whole array. So it goes no further than the next request of every user.
fn held_back<'a>(clock: u64, line: impl Iterator<Item = &'a Entry>) -> u64 {
    let mut owners = BTreeSet::new();
    let mut latest_next = 0;
    for entry in line.filter(|entry| owners.insert(entry.owner)) {
        if entry.spot.turn >= clock {
            return clock;
        }
        latest_next = entry.spot.turn;
    }
    latest_next
}

/// Whose turns a request takes: those of its user, or else of its host.
fn owner_of(instance: &Instance, address: &str) -> u64 {
    match (instance.user_key(), instance.host(), address) {
        ("", None, "") => fingerprint(&["instance", &instance.id.to_string()]),
        ("", None, address) => fingerprint(&["address", address]),
        ("", Some(host), _) => fingerprint(&["host", &fold(host)]),
        (user, ..) => fingerprint(&["user", user]),
    }
}
