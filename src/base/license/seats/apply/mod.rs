//! Floating seats. The state knows who holds them. Only the active node knows when they were renewed
//! (`product/leases.rs`).

pub(super) mod borrow;
mod claims;
mod freed;
mod named;
mod sums;

use super::{LEASES_PER_COMMAND, Seat, Silent, Unreturned};
use crate::basics::{Denial, InstanceId, LicenseId, Millis, Reason, refuse};
use crate::demand::HoldEnding;
use crate::history::{Severity, Subject};
use crate::messages::{EventValues, SeatEnding, Text};
use crate::products::{Instance, RevocationReason, Sender};
use crate::state::{Apply, Done, Outcome};
use crate::terms::{License, OverUse, Policy};
use std::collections::BTreeSet;

/// How many seats of a license a product says that it holds.
pub(crate) fn still_held(license: &License, sender: &Sender) -> u64 {
    sender.seats.iter().flatten().find(|(tag, _)| *tag == license.tag).map_or(0, |(_, count)| *count)
}

/// The lease with which an instance holds a license. A run vanishes with its seats, so its other licenses have their
/// lease, too.
pub(crate) const fn lease_of(instance: &Instance, license: &License, sender: &Sender) -> u64 {
    match license.policy.lease_seconds {
        0 if instance.ephemeral => sender.run_lease,
        lease => lease,
    }
}

impl Apply<'_> {
    /// How many seats a product can have, even if more are free, and why.
    pub fn seat_limit(&self, license: &License, sender: &Sender) -> Option<(u64, Denial)> {
        let Policy { lease_seconds: 1.., .. } = license.policy else { return None };
        if sender.seats.is_none() {
            return Some((0, Denial::SeatsUnsupported));
        }
        self.state.recovers(license, self.now).then(|| (still_held(license, sender), Denial::SeatsRecovering))
    }

    /// Gives a date to each license that the instance borrows, and a lease to the others whose policy has one.
    pub fn lease_seats(&self, instance: &mut Instance, sender: &Sender) {
        if instance.seats.is_empty() && sender.seats.is_none() && sender.borrow_days.is_none() {
            return;
        }
        let seats = instance.usage.iter().filter_map(|(license, _)| {
            let license = self.state.license(*license)?;
            if let Some(borrowed) = self.borrowed(instance, license, sender) {
                return Some(borrowed);
            }
            let lease_seconds = Some(lease_of(instance, license, sender)).filter(|lease| *lease > 0)?;
            let known = instance.seat(license.id).copied();
            let Some(named) = &sender.seats else { return known };
            let unconfirmed = known.is_none() && self.state.instance(instance.id)?.count(license.id) > 0;
            let new = Seat {
                license: license.id,
                since: self.now,
                lease_seconds,
                unconfirmed,
                until: None,
                summed: Millis(0),
            };
            let mut seat = known.filter(|seat| seat.until.is_none()).unwrap_or(new);
            seat.lease_seconds = seat.lease_seconds.max(lease_seconds);
            Some(Seat { unconfirmed: seat.unconfirmed && named.iter().all(|(tag, _)| *tag != license.tag), ..seat })
        });
        instance.seats = seats.collect();
    }

    pub fn end_leases(&mut self, term: u64, silent: &[Silent]) -> Done {
        if silent.len() > LEASES_PER_COMMAND {
            return Err(refuse(Reason::Limit, format!("At most {LEASES_PER_COMMAND} leases end at once.")));
        }
        if term != self.state.meta.last_batch.0 {
            return Err(refuse(Reason::State, "Another node may have renewed these seats."));
        }
        for Silent { instance, number, for_ms } in silent {
            if let Some(instance) =
                self.state.instances.get(instance).filter(|known| known.number() == *number).cloned()
            {
                self.end_silent(&instance, |lease| Seat::patience(lease) <= *for_ms);
            }
        }
        Ok(Outcome::Done)
    }

    /// Ends the seats and the place whose lease is `over`, and a job that has nothing else.
    fn end_silent(&mut self, instance: &Instance, over: impl Fn(u64) -> bool) {
        let place = self.state.waiter(instance.id).map(|waiter| waiter.lease_seconds);
        let longest = instance.leased().map(Seat::believed).chain(place).max();
        if instance.ephemeral && over(longest.unwrap_or_else(|| self.state.seatless_lease(instance.id))) {
            instance.leased().for_each(|seat| self.expect_ending(instance.id, seat.license, HoldEnding::Expired));
            self.release_instance(instance.id, RevocationReason::CessationOfOperation);
            return;
        }
        if place.is_some_and(&over) {
            self.leave_queue(instance);
        }
        let freed =
            self.drop_seats(instance.id, HoldEnding::Expired, |seat| seat.until.is_none() && over(seat.believed()));
        if !instance.ephemeral {
            self.note_freed(instance.id, &freed, SeatEnding::LeaseExpired);
        }
    }

    pub fn free_seat(&mut self, id: InstanceId, license: LicenseId) -> Done {
        let held_back = self.state.held_back().find(|kept| (kept.instance, kept.license) == (id, license)).cloned();
        if let Some(Unreturned { until, product, .. }) = held_back {
            self.free_unreturned((until, id, license), HoldEnding::Freed);
            self.note_freed_early(&product, license);
            return Ok(Outcome::Done);
        }
        if self.state.instance(id).and_then(|instance| instance.seat(license)?.until).is_some() {
            let message = "This license is borrowed, so the product can use it without the server. It is free on its \
                           date, or when the product gives it back.";
            return Err(refuse(Reason::State, message));
        }
        let holder = self.state.instances.get(&id).cloned();
        let freed = self.drop_seats(id, HoldEnding::Freed, |seat| seat.license == license);
        if freed.is_empty() {
            return Err(refuse(Reason::NotFound, format!("Instance {id} holds no seat of this license.")));
        }
        self.mark_freed(id, license);
        self.note_freed(id, &freed, SeatEnding::FreedByAdministrator);
        holder.iter().for_each(|holder| self.note_freed_early(holder, license));
        Ok(Outcome::Done)
    }

    /// Records for the vendor that an administrator has overridden a limit.
    fn note_freed_early(&mut self, holder: &Instance, id: LicenseId) {
        let limited = |license: &&License| license.policy.over_use != OverUse::Allow;
        let Some(License { account, name, .. }) = self.state.license(id).filter(limited) else { return };
        let (account, count) = (*account, holder.count(id));
        let values = EventValues::LicenseFreedEarly { product: holder.into(), license: Text::new(name), count };
        let concerns = holder.subjects().into_iter().chain([Subject::License(id)]).collect();
        self.event_about(Severity::Minor, Some(account), values, concerns);
        self.change_license(id, |license| license.freed_early = license.freed_early.saturating_add(count));
    }

    /// Data was lost, so the known holders may not be the real ones. These take their seats again within one lease.
    pub fn forget_seats(&mut self) {
        self.alert_borrowed();
        // Also without seats: the lost data may have had the first license with a lease.
        self.state.meta.seats_forgotten = self.now;
        if self.state.licenses.values().all(|license| license.policy.lease_seconds == 0) {
            return;
        }
        let seats = self.state.instances(None).flat_map(|instance| instance.seats.iter());
        let longer = |seat: &&Seat| {
            self.state.license(seat.license).is_some_and(|l| l.policy.lease_seconds < seat.lease_seconds)
        };
        self.state.meta.forgotten_lease = seats.filter(longer).map(|seat| seat.lease_seconds).max().unwrap_or(0);
        // Nothing holds a license without a lease back for its holder, so a run keeps it until its own lease ends.
        let unleased = self.state.licenses.values().filter(|license| license.policy.lease_seconds == 0);
        let unleased = BTreeSet::from_iter(unleased.map(|license| license.id));
        for (id, _) in self.state.seat_holders().collect::<Vec<_>>() {
            let is_job = self.state.is_upgraded() && self.state.instance(id).is_some_and(|holder| holder.ephemeral);
            let is_kept = |seat: &Seat| seat.until.is_some() || (is_job && unleased.contains(&seat.license));
            self.drop_seats(id, HoldEnding::Lost, |seat| !is_kept(seat));
        }
        self.event(Severity::Major, None, EventValues::SeatsForgotten {});
    }

    /// Frees some seats of an instance, and returns their licenses.
    pub fn drop_seats(&mut self, id: InstanceId, ending: HoldEnding, ends: impl Fn(&Seat) -> bool) -> Vec<LicenseId> {
        let Some(old) = self.state.instances.get(&id).filter(|old| old.seats.iter().any(&ends)).cloned() else {
            return Vec::new();
        };
        let freed: Vec<LicenseId> = old.seats.iter().filter(|seat| ends(seat)).map(|seat| seat.license).collect();
        freed.iter().for_each(|license| self.expect_ending(id, *license, ending));
        let mut instance = (*old).clone();
        self.lower(&mut instance, &freed.iter().map(|license| (*license, 0)).collect::<Vec<_>>(), Denial::SeatFreed);
        self.put_instance(instance);
        freed
    }

    pub fn note_freed(&mut self, id: InstanceId, freed: &[LicenseId], ending: SeatEnding) {
        for license in freed {
            let (Some(instance), Some(license)) = (self.state.instance(id), self.state.license(*license)) else {
                continue;
            };
            let values = EventValues::SeatFreed { product: instance.into(), license: Text::new(&license.name), ending };
            let mut concerns = instance.subjects();
            concerns.push(Subject::License(license.id));
            self.inform_about(license.account, values, concerns);
        }
    }
}
