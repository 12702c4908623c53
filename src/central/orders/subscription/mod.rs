//! A subscription is an order together with all its renewals. Each line of the first order starts one item of it.
//!
//! Every request becomes a [`Wanted`] state for each item, and `decide.rs` alone turns that into edits of lines. A whole
//! state (`set.rs`) says everything about all items, and a verb (`verbs.rs`) says one thing.

mod days;
mod decide;
mod late;
mod request;
mod set;
mod state;
mod trim;
mod verbs;

pub(crate) use decide::{Ending, OneTerm, Paid, Span, Wanted, shares};
pub(crate) use late::ItemState;
pub use request::{CancelSubscription, ChangeSubscription, RenewSubscription, SubscriptionAction, SubscriptionEvent};
pub(crate) use state::StateRank;
pub use state::{BillingPeriod, PaidUntil, SubscriptionItem, SubscriptionState, SubscriptionStatus};

use crate::book::{Book, Context, LineId};
use crate::catalog::Catalog;
use crate::line::Edit;
use crate::refusal::Result;
use crate::sell::Booked;
use license::Millis;

/// One request while it is carried out. Its methods know an item by its line in the first order.
pub(crate) struct Update<'a, 'b> {
    book: &'a mut Book,
    catalog: &'a mut Catalog,
    context: &'a mut Context<'b>,
    /// The index of the first order.
    first: usize,
    /// `None`: now.
    event_time: Option<Millis>,
    /// The only term that the present decision may change.
    term: Option<LineId>,
    /// The index of the order with the terms that the request has added to existing items.
    renewal: Option<usize>,
    booked: Booked,
}

impl Book {
    /// Lets `request` change the subscription to which the order with this index belongs.
    pub(crate) fn update(
        &mut self,
        order: usize,
        catalog: &mut Catalog,
        context: &mut Context,
        request: impl FnOnce(&mut Update) -> Result<()>,
    ) -> Result<Booked> {
        let before = self.orders().to_vec();
        let first = self.first_order(order);
        let booked = Booked::of(order);
        let mut update =
            Update { book: self, catalog, context, first, event_time: None, term: None, renewal: None, booked };
        request(&mut update)?;
        let booked = update.booked;
        self.forget_undone_edits(&before);
        Ok(booked)
    }
}

impl Update<'_, '_> {
    fn edit(&mut self, id: LineId, edit: Edit) {
        self.book.edit(id, edit, self.context);
    }

    fn edit_silently(&mut self, id: LineId, edit: Edit) {
        self.book.edit_silently(id, edit, self.context.now);
    }

    fn warn(&mut self, warning: String) {
        self.booked.warnings.push(warning);
    }

    fn state(&mut self, item: LineId) -> &mut ItemState {
        self.book.item_state(item)
    }

    fn is_cancelled(&self, item: LineId) -> bool {
        self.book.last_term(item).cancelled_at().is_some()
    }

    /// The last term, and those that the present cancellation has ended before their start. Oldest first.
    fn last_terms(&self, item: LineId) -> Vec<LineId> {
        let voided = self.book.known(item).map_or(&[][..], |state| &state.voided);
        let newest = self.term.unwrap_or_else(|| self.book.newest(item));
        self.terms(item, |id| id == newest || voided.contains(&self.book.orders()[id.order].number))
    }

    /// The terms that matter from `from` on, even if only after a renewal or a withdrawn cancellation. Oldest first.
    fn remaining_terms(&self, item: LineId, from: Millis) -> Vec<LineId> {
        let last = self.last_terms(item);
        self.terms(item, |id| last.contains(&id) || !self.book.line(id).is_over(from))
    }

    fn terms(&self, item: LineId, wanted: impl Fn(LineId) -> bool) -> Vec<LineId> {
        let ids = self.book.series(self.book.line(item)).map(|(id, _)| id);
        let mut ids: Vec<_> = ids.filter(|id| self.term.is_none_or(|only| only == *id) && wanted(*id)).collect();
        ids.sort_by_key(|id| self.book.line(*id).start);
        ids
    }
}
