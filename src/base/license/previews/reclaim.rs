//! Chooses the idle seats that go to waiters and to denied users. The product releases them itself, so no work runs
//! without its seat.

mod denied;

use crate::basics::{Denial, InstanceId, LicenseId, Millis, VirtualAccountId};
use crate::queue::{Demand, Spot, Turn};
use crate::state::{Apply, Changes, State, UPKEEP};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// For how many waiters of a virtual account seats are chosen at once. The others follow when these are served.
const WAITERS_AT_ONCE: usize = 128;

/// Seats that a product has reported as idle, and would release together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IdleSeat {
    pub instance: InstanceId,
    pub license: LicenseId,
    pub count: u64,
    pub seconds: u64,
}

impl State {
    /// Whether the idle timeout of these seats has passed, and somebody waits for their license or was denied it.
    #[must_use]
    pub fn may_reclaim(&self, seat: &IdleSeat) -> bool {
        self.instance(seat.instance).is_some_and(|instance| {
            (self.is_awaited(instance.va, seat.license) || self.has_denied_users(instance.va, seat.license))
                && instance.leases(seat.license)
                && self.idle_timeout(instance, seat.license).is_some_and(|rule| rule.count <= seat.seconds)
        })
    }

    /// The seats that waiters and denied users need in order to start now, those with the longest idle time first.
    #[must_use]
    pub fn seats_to_reclaim(&self, mut idle: Vec<IdleSeat>, now: Millis) -> Vec<IdleSeat> {
        idle.sort_by_key(|seat| Reverse(seat.seconds));
        let mut by_place = BTreeMap::<_, Vec<_>>::new();
        for seat in idle.into_iter().filter(|seat| self.may_reclaim(seat)) {
            if let Some(holder) = self.instance(seat.instance) {
                by_place.entry(holder.va).or_default().push(seat);
            }
        }
        by_place.into_iter().flat_map(|(va, seats)| self.reclaim_in(va, seats, now)).collect()
    }

    /// Tries releases on copies of the state, so that caps, reservations and shared seats count as in the queue.
    fn reclaim_in(&self, va: VirtualAccountId, mut candidates: Vec<IdleSeat>, now: Millis) -> Vec<IdleSeat> {
        let mut all_released = self.clone();
        candidates.iter().for_each(|seat| all_released.release(seat));
        let licenses: BTreeSet<_> = candidates.iter().flat_map(|seat| self.group(&seat.license)).copied().collect();
        let demands =
            all_released.demands(va, licenses.clone(), Spot::END).filter(|demand| all_released.is_free(demand));
        let mut released = self.clone();
        let mut chosen = Vec::new();
        for demand in demands.take(WAITERS_AT_ONCE).filter(|demand| all_released.serves(demand, now)) {
            let is_related =
                |seat: &IdleSeat| demand.counts.iter().any(|(id, _)| self.group(id).contains(&seat.license));
            chosen.extend(released.release_until(&mut candidates, is_related, |state| state.serves(&demand, now)));
        }
        // A denied user comes after the queue. Each takes its seats in the copies, so that the next one needs others.
        for denied in self.denied_requests(va, &licenses, now) {
            let Some(served) = all_released.after_retry(&denied, now) else { continue };
            all_released = served;
            let is_related = |seat: &IdleSeat| self.group(&denied.license.id).contains(&seat.license);
            let is_enough = |state: &Self| state.after_retry(&denied, now).is_some();
            chosen.extend(released.release_until(&mut candidates, is_related, is_enough));
            released = released.after_retry(&denied, now).unwrap_or(released);
        }
        chosen
    }

    /// Releases the candidates that are necessary for `is_enough`, and returns them. Only for a copy.
    fn release_until(
        &mut self,
        candidates: &mut Vec<IdleSeat>,
        is_related: impl Fn(&IdleSeat) -> bool,
        is_enough: impl Fn(&Self) -> bool,
    ) -> Vec<IdleSeat> {
        let mut chosen = Vec::new();
        while !is_enough(self) {
            // The seat that completes a sufficient run is necessary. The next round tests those before it.
            let mut trial = self.clone();
            let mut completes = |seat: &IdleSeat| {
                trial.release(seat);
                is_enough(&trial)
            };
            let Some(last) = candidates.iter().position(|seat| is_related(seat) && completes(seat)) else { break };
            let seat = candidates.remove(last);
            self.release(&seat);
            chosen.push(seat);
        }
        chosen
    }

    /// Whether it is the turn of a demand from another copy of the state.
    fn serves(&self, demand: &Demand<'_>, now: Millis) -> bool {
        let demands = self.demands_of(demand.instance.id);
        demands.iter().any(|own| own.order() == demand.order() && self.turn(own, now) == Turn::Now)
    }

    /// Only for a copy.
    fn release(&mut self, seat: &IdleSeat) {
        let Some(mut holder) = self.instance(seat.instance).cloned() else { return };
        let left = holder.count(seat.license).saturating_sub(seat.count);
        let now = self.now();
        let mut changes = Changes::new();
        let mut apply = Apply::new(self, &mut changes, UPKEEP, now);
        // Another process of the product may wait. Its count includes the released seats.
        let mut parts = apply.state.wait_parts(holder.id);
        for part in parts.iter_mut().filter(|part| part.license == seat.license) {
            part.count = part.count.saturating_sub(holder.count(seat.license) - left);
        }
        apply.put_waiter(&holder, &parts, apply.state.waits_separately(holder.id));
        apply.lower(&mut holder, &[(seat.license, left)], Denial::SeatFreed);
        apply.put_instance(holder);
    }
}
