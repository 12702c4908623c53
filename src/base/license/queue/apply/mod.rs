//! Products join and leave the queue (see `../queue.rs`), and the sums of their waiting and holding.

pub(super) mod idle;
mod past_waits;
mod waiting;

use super::{SeatUse, SeparateWait, WaitPart, Waiter};
use crate::basics::{LicenseId, MAX_SEAT_SUMS, MAX_USAGE_DAYS, Millis, PLACE_SECONDS, SEAT_USERS_PER_DAY};
use crate::dispatch::Apply;
use crate::pools::SeatRule;
use crate::products::{Instance, Seat};
use crate::state::RecordKey;
use std::sync::Arc;

impl Apply<'_> {
    /// Ends the wait of an instance, with or without the seats.
    pub fn leave_queue(&mut self, instance: &Instance) {
        for part in self.state.wait_parts(instance.id) {
            self.sum_wait(instance, &part);
        }
        self.put_waiter(instance, &[], false);
    }

    /// Sets what an instance waits for. Without `parts`, it does not wait.
    pub fn put_waiter(&mut self, instance: &Instance, parts: &[WaitPart], separately: bool) {
        let id = instance.id;
        let state = &mut *self.state;
        let before = state.wait_parts(id);
        if before == parts && (parts.is_empty() || state.waits_separately(id) == separately) {
            return;
        }
        self.changes.insert(RecordKey::Waiter(id));
        if let Some(waiter) = state.waiters.remove(&id) {
            state.index.queues.remove(&waiter, &before);
        }
        if state.separate_waits.remove(&id).is_some() || separately {
            self.changes.insert(RecordKey::SeparateWait(id));
        }
        let first = parts.iter().min_by_key(|part| part.ticket);
        state.index.holdings.set_waiting(id, state.instances.get(&id).map(Arc::as_ref), first.map(|_| separately));
        let Some(&WaitPart { ticket, since, .. }) = first else { return };

        let highest = parts.chunk_by(|a, b| a.license == b.license).filter_map(<[_]>::last);
        let counts = highest.map(|part| (part.license, part.count)).collect();
        let leases = parts.iter().filter_map(|part| Some(state.license(part.license)?.policy.lease_seconds));
        let lease_seconds = leases.fold(*PLACE_SECONDS.end(), u64::min).max(*PLACE_SECONDS.start());
        let waiter = Waiter { instance: id, va: instance.va, ticket, since, counts, lease_seconds };
        state.index.queues.add(&waiter, parts);
        state.waiters.insert(id, Arc::new(waiter));
        if separately {
            state.separate_waits.insert(id, Arc::new(SeparateWait { instance: id, parts: parts.to_vec() }));
        }
    }

    /// Adds a wait that has ended to the sums.
    pub fn sum_wait(&mut self, instance: &Instance, part: &WaitPart) {
        let waited = self.now.0.saturating_sub(part.since.0);
        self.log_wait(instance, part, waited);
        let given_up = u64::from(instance.count(part.license) < part.count);
        let none = instance.no_use(part.license, self.now.0 / Millis::DAY);
        self.add_use(SeatUse { waits: 1, given_up, waited, longest_wait: waited, ..none });
    }

    /// Adds the time of the seats of `old` to the sums, if `new` does not have them in the same way.
    pub fn sum_seats(&mut self, old: &Instance, new: &mut Instance) {
        let same = |rule| old.name_for(rule) == new.name_for(rule);
        let unchanged = (old.va, &old.usage, &old.seats) == (new.va, &new.usage, &new.seats);
        if !self.state.has_orders() || unchanged && same(SeatRule::Cap) && same(SeatRule::Reservation) {
            return;
        }
        let today = self.now.0 / Millis::DAY;
        for seat in old.leased() {
            let first = (seat.since.max(seat.summed).0 / Millis::DAY).max(today.saturating_sub(MAX_USAGE_DAYS as u64));
            for start in (first..=today).map(|day| Millis(day * Millis::DAY)) {
                self.add_use(old.unsummed(seat, start..start.plus(Millis::DAY).min(self.now)));
            }
        }
        new.seats = new.seats.iter().map(|seat| Seat { summed: self.now, ..*seat }).collect();
    }

    fn add_use(&mut self, mut more: SeatUse) {
        let SeatUse { day, va, license, .. } = more;
        let sums = &mut self.state.seat_use;
        let of_pool = (day, va, license, Default::default())..(day, va, LicenseId(license.0 + 1), Default::default());
        if !sums.contains_key(&(day, va, license, more.names.clone()))
            && sums.range(of_pool).count() >= SEAT_USERS_PER_DAY
        {
            more.names = ("*".into(), "*".into());
        }
        self.changes.insert(RecordKey::SeatUse(day, va, license, more.names.clone()));
        sums.entry((day, va, license, more.names.clone()))
            .and_modify(|sum| Arc::make_mut(sum).add(&more))
            .or_insert_with(|| Arc::new(more));
        self.forget_seat_use();
    }

    /// Removes the oldest sum if it is too old, or there are too many. Returns whether it did.
    pub fn forget_seat_use(&mut self) -> bool {
        let first_day = (self.state.meta.expiry.0 / Millis::DAY).saturating_sub(MAX_USAGE_DAYS as u64);
        let sums = &mut self.state.seat_use;
        let oldest = sums.get_min().filter(|(_, sum)| sum.day < first_day || sums.len() > MAX_SEAT_SUMS);
        let Some((key, _)) = oldest.cloned() else { return false };
        sums.remove(&key);
        self.changes.insert(RecordKey::SeatUse(key.0, key.1, key.2, key.3));
        true
    }
}
