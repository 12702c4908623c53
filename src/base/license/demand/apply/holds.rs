//! Writes the seat history.

use crate::basics::{InstanceId, LicenseId, Millis};
use crate::demand::{Hold, HoldEnding, HoldNote, LastHold};
use crate::products::Instance;
use crate::seats::{BORROW_MARGIN, Seat};
use crate::state::Apply;
use smol_str::SmolStr;
use std::sync::Arc;

/// Hold numbers follow the clock, so that those after a restore are higher than the lost ones. This many fit into a
/// millisecond, and a number stays exact in JSON.
const NUMBERS_PER_MILLISECOND: u64 = 1_000;

impl Apply<'_> {
    /// Says why a hold ends, if it does in this command. The first cause counts.
    pub fn expect_ending(&mut self, instance: InstanceId, license: LicenseId, ending: HoldEnding) {
        self.hold_endings.entry((instance, license)).or_insert(ending);
    }

    /// Adds a hold to the history, and its time to the sums. It has this `ending` unless another one was expected.
    pub fn end_hold(&mut self, holder: &Instance, seat: &Seat, is_borrowed: bool, ending: HoldEnding) {
        let expected = self.hold_endings.remove(&(holder.id, seat.license));
        if !self.state.is_floating(seat) {
            return;
        }
        // The server may have been down when such a seat became free.
        let margin = if is_borrowed { BORROW_MARGIN } else { 0 };
        let end = seat.until.map_or(self.now, |until| until.plus(margin).clamp(seat.counted_from(), self.now));
        self.sum_seat(holder, seat, end);
        let mut hold = self.state.hold(holder, seat, is_borrowed);
        if !self.state.is_upgraded() {
            hold.product = SmolStr::default();
            hold.version = SmolStr::default();
        }
        let note = self.state.hold_notes.remove(&(holder.id, seat.license, hold.start), self.changes);
        // A product that is told to release its seats does so within a lease, unless it has begun to work again.
        let told = note.and_then(|note| note.reclaimed);
        let is_reclaimed = told.is_some_and(|at| self.now <= at.plus(Seat::patience(seat.lease_seconds)));
        let ending = expected.unwrap_or(if is_reclaimed { HoldEnding::Reclaimed } else { ending });
        let last = self.state.last_hold.edit(self.changes);
        let number = last.as_ref().map_or(0, |last| last.number + 1).max(self.now.0 * NUMBERS_PER_MILLISECOND);
        *last = Some(Arc::new(LastHold { number }));
        self.log_hold((holder.va, seat.license), Hold { number, end, ending: Some(ending), ..hold });
    }

    /// An instance has just received seats, `waited` milliseconds after its first attempt.
    pub fn note_hold_wait(&mut self, instance: InstanceId, license: LicenseId, waited: u64) {
        if let Some(note) = self.hold_note(instance, license, self.now) {
            note.waited = note.waited.max(waited);
        }
    }

    /// An instance was told to release its idle seats.
    pub fn note_hold_reclaim(&mut self, id: InstanceId, license: LicenseId) {
        let Some(seat) = self.state.instance(id).and_then(|holder| holder.seat(license)) else { return };
        let (start, now) = (seat.counted_from(), self.now);
        if let Some(note) = self.hold_note(id, license, start) {
            note.reclaimed = Some(now);
        }
    }

    fn hold_note(&mut self, instance: InstanceId, license: LicenseId, start: Millis) -> Option<&mut HoldNote> {
        if self.state.license(license)?.policy.lease_seconds == 0 {
            return None;
        }
        let new = || HoldNote { instance, license, start, waited: 0, reclaimed: None };
        Some(self.state.hold_notes.edit_or((instance, license, start), new, self.changes))
    }

    /// A wait that has changed no count leaves a note without a hold. Those of borrowed seats are still needed.
    pub fn forget_hold_notes(&mut self, removed: &Instance) {
        let own = (removed.id, LicenseId(0), Millis(0))..=(removed.id, LicenseId(u64::MAX), Millis(u64::MAX));
        let is_borrowed = |license, start| {
            removed.seat(license).is_some_and(|seat| seat.until.is_some() && seat.counted_from() == start)
        };
        let keys = self.state.hold_notes.range(own).map(|(key, _)| *key);
        for key in Vec::from_iter(keys.filter(|(_, license, start)| !is_borrowed(*license, *start))) {
            self.state.hold_notes.remove(&key, self.changes);
        }
    }
}
