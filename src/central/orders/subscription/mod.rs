//! A subscription is an order together with all its renewals. Each line of the first order starts one item of it.
//!
//! A billing system sends the whole state (`set.rs`), or one of six events, and delivers them in any order. So an item
//! remembers the time of the newest event about its quantity, its license, its cancellation and its suspension, and an
//! older event leaves that part alone.

mod buyer;
mod cancel;
mod change;
mod renew;
mod request;
mod set;
mod state;
mod status;
mod suspend;

pub use buyer::subscriber;
pub use request::*;
pub use state::*;
pub use status::*;

use super::{Book, OrderRecord, Place};
use crate::catalog::Catalog;
use crate::refusal::{CentralError, Result, invalid};
use crate::store::Change;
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
    license_time: Millis,
    /// Of the last cancellation, or of the event that has withdrawn it.
    cancellation_time: Millis,
    suspension_time: Millis,
    /// The numbers of the orders that the present cancellation has ended before their start.
    voided: Vec<u64>,
    /// It was cancelled before the other items, so it does not come back with them.
    is_dropped: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct QuantityEvent {
    time: Millis,
    from: Millis,
    quantity: u64,
    /// For a renewal without a first day: its end. It starts later if an older renewal arrives after it.
    renewal_end: Option<Millis>,
}

/// One request while it is carried out. Its methods know an item by the place of its line in the first order.
struct Update<'a> {
    book: &'a mut Book,
    change: &'a mut Change,
    event: &'a SubscriptionEvent,
    warnings: Vec<String>,
}

impl Book {
    /// Acts on the subscription whose first order is at `first`. Returns warnings.
    pub(super) fn update_subscription(
        &mut self,
        first: usize,
        action: &SubscriptionAction,
        catalog: &mut Catalog,
        change: &mut Change,
    ) -> Result<Vec<String>> {
        let before = self.orders.clone();
        let items = self.chosen(first, action.event().line)?;
        let mut update = Update { book: self, change, event: action.event(), warnings: Vec::new() };
        match action {
            SubscriptionAction::Renew(request) => update.renew(&items, request)?,
            SubscriptionAction::Change(request) => update.change(&items, request, catalog)?,
            SubscriptionAction::Cancel(request) => update.cancel(&items, request)?,
            SubscriptionAction::Reactivate(_) => update.reactivate(&items),
            SubscriptionAction::Suspend(_) => update.suspend(&items),
            SubscriptionAction::Resume(_) => update.resume(&items),
        }
        let warnings = update.warnings;
        self.forget_undone_steps(before);
        Ok(warnings)
    }

    /// Steps that have undone each other are no news.
    fn forget_undone_steps(&mut self, before: Vec<OrderRecord>) {
        for (order, old) in self.orders.iter_mut().zip(before).filter(|(order, old)| order.lines == old.lines) {
            order.history = old.history;
        }
    }
}

impl Update<'_> {
    fn state(&mut self, (order, line): Place) -> &mut ItemState {
        self.book.orders[order].subscription.entry(line).or_default()
    }

    fn is_older_than(&self, newest: Millis) -> bool {
        self.event.event_time.is_some_and(|time| time < newest)
    }

    fn warn_outdated(&mut self, newest: Millis) {
        self.warnings.push(format!("A newer event, of {}, overrides this one.", machine::seconds(newest)));
    }

    /// Whether the event is the newest about one part of the item. If so, its time is recorded.
    fn is_newest(&mut self, item: Place, part: fn(&mut ItemState) -> &mut Millis) -> bool {
        let newest = *part(self.state(item));
        if self.is_older_than(newest) {
            self.warn_outdated(newest);
            return false;
        }
        *part(self.state(item)) = self.event.event_time.unwrap_or(self.change.now).max(newest);
        true
    }

    fn is_cancelled(&self, item: Place) -> bool {
        self.book.line(self.book.newest(item)).cancelled.is_some()
    }

    /// The last term, and those that the present cancellation has ended before their start. Oldest first.
    fn last_terms(&mut self, item: Place) -> Vec<Place> {
        let voided = self.state(item).voided.clone();
        let newest = self.book.newest(item);
        self.terms(item, |place| place == newest || voided.contains(&self.book.orders[place.0].number))
    }

    /// The terms that matter from `from` on, even if only after a renewal or a withdrawn cancellation. Oldest first.
    fn remaining_terms(&mut self, item: Place, from: Millis) -> Vec<Place> {
        let last = self.last_terms(item);
        self.terms(item, |place| last.contains(&place) || !self.book.line(place).is_over(from))
    }

    fn terms(&self, item: Place, wanted: impl Fn(Place) -> bool) -> Vec<Place> {
        let places = self.book.series(self.book.line(item)).map(|(place, _)| place);
        let mut places: Vec<_> = places.filter(|place| wanted(*place)).collect();
        places.sort_by_key(|place| self.book.line(*place).start);
        places
    }

    /// When a request takes effect. `None`: at the end of a term. The past stays as it was, even for a late event.
    fn moment(&self, from: Option<Millis>, at_term_end: bool) -> Result<Option<Millis>> {
        match (from, at_term_end) {
            (Some(_), true) => Err(invalid("from", "give a first day, or choose the end of the term, not both")),
            (None, true) => Ok(None),
            (from, false) => Ok(Some(from.unwrap_or_default().max(self.change.now))),
        }
    }
}

fn perpetual(tag: &str) -> CentralError {
    invalid("from", format!("{tag} is perpetual, so its term has no end; give a first day instead"))
}
