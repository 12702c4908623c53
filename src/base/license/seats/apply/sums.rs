//! Ends holds, and adds their time to the daily sums.

use crate::allocation::SeatRule;
use crate::basics::{LicenseId, Millis};
use crate::demand::HoldEnding;
use crate::pools::MAX_USAGE_DAYS;
use crate::products::Instance;
use crate::seats::{MAX_SEAT_SUMS, ProductUse, SEAT_USERS_PER_DAY, Seat, SeatUse};
use crate::state::Apply;

impl Apply<'_> {
    /// Ends the holds of `old` that `new` does not have in the same way.
    pub fn sum_seats(&mut self, old: &Instance, new: &mut Instance) {
        let has_same_name = |rule| old.name_for(rule) == new.name_for(rule);
        let is_same_product = old.is_same_product(new) || !self.state.is_upgraded();
        let is_same_holder =
            old.va == new.va && is_same_product && has_same_name(SeatRule::Cap) && has_same_name(SeatRule::Reservation);
        for seat in old.seats.iter() {
            let is_borrowed = seat.until.is_some();
            let Some(next) = new.seat(seat.license) else {
                self.end_hold(old, seat, is_borrowed, HoldEnding::Released);
                continue;
            };
            let is_same_seat = next.since == seat.since && next.until.is_some() == is_borrowed;
            let goes_on = is_same_holder && is_same_seat && old.count(seat.license) == new.count(seat.license);
            if !goes_on {
                self.end_hold(old, seat, is_borrowed, HoldEnding::Changed);
            }
            let summed = if goes_on { seat.summed } else { self.now };
            if next.summed != summed {
                let dated = |own: &Seat| if own.license == seat.license { Seat { summed, ..*own } } else { *own };
                new.seats = new.seats.iter().map(dated).collect();
            }
        }
    }

    /// Ends the holds of a removed instance. Borrowed seats stay in use.
    pub fn sum_last_seats(&mut self, removed: &Instance, ending: HoldEnding) {
        removed.leased().for_each(|seat| self.end_hold(removed, seat, false, ending));
        self.forget_hold_notes(removed);
    }

    /// Adds the time of a seat until `end` to the sums of each day.
    pub fn sum_seat(&mut self, holder: &Instance, seat: &Seat, end: Millis) {
        let today = self.now.0 / Millis::DAY;
        let first = (seat.counted_from().0 / Millis::DAY).max(today.saturating_sub(MAX_USAGE_DAYS as u64));
        for day in first..=end.0 / Millis::DAY {
            let start = Millis(day * Millis::DAY);
            let period = start..start.plus(Millis::DAY).min(end);
            // The hold that ends last pays for the time that several share.
            let mut more = self.state.unshared_use(holder, seat, period, |_| true);
            if more.held > 0 && self.state.is_upgraded() {
                let product = (*holder.product_type).into();
                let version = (*holder.software_version).into();
                more.by_product = vec![ProductUse { product, version, held: more.held }];
            }
            self.sum_groups((holder.va, seat.license), day, &self.state.group_names(holder), more.held);
            self.add_use(more);
        }
    }

    pub fn add_use(&mut self, mut more: SeatUse) {
        let SeatUse { day, va, license, .. } = more;
        let sums = &mut self.state.seat_use;
        let of_pool = (day, va, license, Default::default())..(day, va, LicenseId(license.0 + 1), Default::default());
        if !sums.contains_key(&(day, va, license, more.names.clone()))
            && sums.range(of_pool).count() >= SEAT_USERS_PER_DAY
        {
            more.names = ("*".into(), "*".into());
        }
        let none = || SeatUse { day, va, license, names: more.names.clone(), ..SeatUse::default() };
        sums.edit_or((day, va, license, more.names.clone()), none, self.changes).add(&more);
        self.forget_seat_use();
    }

    /// Removes the oldest sum if it is too old, or there are too many. Returns whether it did.
    pub fn forget_seat_use(&mut self) -> bool {
        let first_day = (self.state.meta.confirmed().0 / Millis::DAY).saturating_sub(MAX_USAGE_DAYS as u64);
        let sums = &mut self.state.seat_use;
        let is_due = sums.get_min().is_some_and(|(_, sum)| sum.day < first_day || sums.len() > MAX_SEAT_SUMS);
        is_due && sums.remove_first(self.changes).is_some()
    }
}
