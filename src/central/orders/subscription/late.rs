//! Billing systems deliver requests in any order, and an older one must not undo a newer one. So a subscription
//! remembers the time of its newest whole state, and an item the time of the newest event about each of its parts.

use super::{Paid, SubscriptionState, Update, Wanted};
use crate::book::LineId;
use license::Millis;
use serde::{Deserialize, Serialize};

/// What one item of a subscription remembers of its events.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ItemState {
    /// Those that still decide some time, oldest event first.
    quantities: Vec<QuantityEvent>,
    /// The coming ends of late renewals, whose days were already ordered.
    absorbed_ends: Vec<Millis>,
    license_time: Option<Millis>,
    /// Of the last cancellation, or of the event that has withdrawn it.
    pub(super) cancellation_time: Option<Millis>,
    suspension_time: Option<Millis>,
    /// The numbers of the orders that the present cancellation has ended before their start.
    pub(super) voided: Vec<u64>,
    /// It was cancelled before the other items, so it does not come back with them.
    pub(crate) is_dropped: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct QuantityEvent {
    pub time: Millis,
    pub from: Millis,
    pub quantity: u64,
    /// For a renewal without a first day: its end. It starts later if an older renewal arrives after it.
    renewal_end: Option<Millis>,
}

impl Update<'_, '_> {
    /// The time of the newest state or event of the subscription.
    pub(super) fn newest_time(&self) -> Option<Millis> {
        let order = &self.book.orders()[self.first];
        let of_items = order.subscription.values().flat_map(|item| {
            let of_parts = [item.license_time, item.cancellation_time, item.suspension_time];
            item.quantities.iter().map(|event| event.time).chain(of_parts.into_iter().flatten())
        });
        of_items.chain(order.newest_state.as_ref().map(|rank| rank.time)).max()
    }

    /// Whether the state is newer than all earlier states and events. If so, it is recorded.
    pub(super) fn takes(&mut self, state: &SubscriptionState) -> bool {
        let newest = self.newest_time();
        self.event_time = state.event_time;
        let rank = state.rank(self.time_after(newest));
        if let Some(newest) = self.newer(newest) {
            self.warn_outdated(newest);
            return false;
        }
        let known = self.book.orders()[self.first].newest_state.as_ref();
        if state.event_time.is_some() && known.is_some_and(|known| rank < *known) {
            self.warn("Another state with the same event time overrides this one.".into());
            return false;
        }
        self.event_time = Some(rank.time);
        self.book.set_newest_state(self.first, rank);
        true
    }

    /// Removes the parts that a newer event has decided, and records the time of the others. Paid days always stay.
    /// Returns the newer events that set a quantity.
    pub(super) fn leave_out_outdated(&mut self, item: LineId, wanted: &mut Wanted) -> Vec<QuantityEvent> {
        // A change of an earlier term says nothing about how the item goes on.
        if wanted.term.is_some_and(|term| term.id != self.book.newest(item)) {
            return Vec::new();
        }
        let newer = [
            self.take_if_outdated(item, &mut wanted.license, |state| &mut state.license_time),
            self.take_if_outdated(item, &mut wanted.ending, |state| &mut state.cancellation_time),
            self.take_if_outdated(item, &mut wanted.is_suspended, |state| &mut state.suspension_time),
        ];
        if let Some(newest) = newer.into_iter().flatten().max()
            && wanted.paid.is_none()
        {
            self.warn_outdated(newest);
        }
        let start = wanted.term.map(|term| self.book.line(term.id).start);
        let quantity = wanted.quantity.map(|(from, quantity)| (start.map_or(from, |start| start.max(from)), quantity));
        quantity.map(|(from, quantity)| self.record_quantity(item, from, quantity, None)).unwrap_or_default()
    }

    /// Returns the time of the newer event.
    fn take_if_outdated<T>(
        &mut self,
        item: LineId,
        part: &mut Option<T>,
        time: fn(&mut ItemState) -> &mut Option<Millis>,
    ) -> Option<Millis> {
        part.as_ref()?;
        let of_state = self.book.orders()[self.first].newest_state.as_ref().map(|rank| rank.time);
        let newest = of_state.max(*time(self.state(item)));
        let newer = self.newer(newest);
        match newer {
            Some(_) => *part = None,
            None => *time(self.state(item)) = Some(self.time_after(newest)),
        }
        newer
    }

    /// `time`, if this event is older.
    pub(super) fn newer(&self, time: Option<Millis>) -> Option<Millis> {
        time.filter(|time| self.event_time.is_some_and(|own| own < *time))
    }

    /// The time of this event. One without a time is the newest, even after an event from a clock that is ahead.
    fn time_after(&self, newest: Option<Millis>) -> Millis {
        self.event_time.unwrap_or_else(|| newest.into_iter().fold(self.context.now, Millis::max))
    }

    pub(super) fn warn_outdated(&mut self, newest: Millis) {
        self.warn(format!("A newer event, of {}, overrides this one.", in_seconds(newest)));
    }

    /// Remembers that this event sets a quantity. Returns the newer events that do, oldest first.
    pub(super) fn record_quantity(
        &mut self,
        item: LineId,
        from: Millis,
        quantity: u64,
        renewal_end: Option<Millis>,
    ) -> Vec<QuantityEvent> {
        let now = self.context.now;
        let known = std::mem::take(&mut self.state(item).quantities);
        let (newer, mut all): (Vec<_>, Vec<_>) =
            known.into_iter().partition(|event| self.newer(Some(event.time)).is_some());
        let time = self.time_after(all.iter().map(|event| event.time).max());
        all.push(QuantityEvent { time, from, quantity, renewal_end });
        all.extend(&newer);
        let is_replaced = |n: usize| all[n + 1..].iter().any(|later| later.from <= all[n].from.max(now));
        self.state(item).quantities = (0..all.len()).filter(|n| !is_replaced(*n)).map(|n| all[n]).collect();
        newer
    }

    /// A newer renewal has sold the days of this one, which ends at `end`. They get the quantity that was paid for.
    pub(super) fn correct_quantity(&mut self, item: LineId, paid: Paid, end: Millis) {
        let Some(time) = self.event_time else { return };
        let contains_end = |id| self.book.line(id).start < end && Some(end) <= self.book.line(id).ordered_end();
        let Some(&id) = self.terms(item, contains_end).last() else { return };
        let term_start = self.book.line(id).start;
        let previous = self.terms(item, |other| self.book.line(other).start < term_start).pop();
        let mut quantity = previous.map(|previous| self.book.line(previous).level(term_start));
        let now = self.context.now;
        let state = self.state(item);
        let earlier_ends = state.absorbed_ends.iter().copied().filter(|earlier| *earlier < end);
        let start = earlier_ends.fold(paid.start.unwrap_or(term_start).max(now), Millis::max);
        state.absorbed_ends.push(end);
        state.absorbed_ends.retain(|end| *end > now);
        let mut newer = Vec::new();
        let mut was_overtaken = false;
        for event in &mut state.quantities {
            if event.time <= time {
                if event.from < end {
                    quantity = Some(event.quantity);
                }
                continue;
            }
            if event.from < end && event.renewal_end > Some(end) {
                event.from = end;
                was_overtaken = true;
            }
            newer.push(*event);
        }
        if let Some(quantity) = paid.quantity {
            self.record_quantity(item, start, quantity, paid.start.is_none().then_some(end));
        }
        if let Some(quantity) = paid.quantity.or(if was_overtaken { quantity } else { None }) {
            self.change_quantity(item, start, quantity, &newer);
        }
    }
}

/// A time as in RFC 3339.
pub(super) fn in_seconds(time: Millis) -> String {
    let seconds = time.0 % Millis::DAY / 1_000;
    format!("{}T{:02}:{:02}:{:02}Z", time.day(), seconds / 3_600, seconds / 60 % 60, seconds % 60)
}
