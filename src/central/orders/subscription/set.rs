//! Brings the orders of a subscription in line with its whole state.
//!
//! Each step compares the orders with the state, and does nothing if they agree. So the result does not depend on the
//! states that came before, or on whether one of them was lost.

use super::state::NEVER;
use super::{QuantityEvent, SubscriptionState, SubscriptionStatus, Update};
use crate::book::{Book, Context, LineId};
use crate::catalog::Catalog;
use crate::day::Day;
use crate::holdings::{LONGEST_MONTH, Loss};
use crate::line::{Cut, Edit, End, Expiry, Extension, OrderLine, Replacement, TermKind};
use crate::order::OrderRecord;
use crate::refusal::{Result, invalid};
use documents::TermTerms;
use license::Millis;
use std::cmp::Reverse;
use std::collections::VecDeque;

impl Book {
    /// Adds the first order of a subscription, still without lines, and returns its index.
    pub(crate) fn open_subscription(&mut self, id: &str, context: &mut Context) -> usize {
        let first = self.add_empty(format!("starts the subscription {id}"), context);
        self.name_order(first, id);
        first
    }

    /// Sets the state of the subscription whose first order is at `first`. Returns warnings.
    pub(crate) fn set_subscription(
        &mut self,
        first: usize,
        state: &SubscriptionState,
        catalog: &mut Catalog,
        context: &mut Context,
    ) -> Result<Vec<String>> {
        let before = self.orders().to_vec();
        let mut update = Update { book: self, context, event: &state.event(), warnings: Vec::new() };
        if update.takes(first, state) {
            update.set(first, state, catalog)?;
        }
        let warnings = update.warnings;
        self.forget_undone_edits(&before);
        Ok(warnings)
    }
}

impl Update<'_, '_> {
    /// Whether the state is newer than all earlier states and events. If so, it is recorded.
    fn takes(&mut self, first: usize, state: &SubscriptionState) -> bool {
        let order = &self.book.orders()[first];
        let of_items = order.subscription.values().flat_map(|item| {
            let of_quantities = item.quantities.iter().map(|event| event.time);
            of_quantities.chain([item.license_time, item.cancellation_time, item.suspension_time])
        });
        let newest = of_items.chain(order.newest_state.as_ref().map(|rank| rank.time)).max().unwrap_or_default();
        let rank = state.rank(state.event_time.unwrap_or(self.context.now.max(newest)));
        let is_outranked = state.event_time.is_some() && order.newest_state.as_ref().is_some_and(|known| rank < *known);
        if rank.time < newest {
            self.warn_outdated(newest);
            return false;
        }
        if is_outranked {
            self.warnings.push("Another state with the same event time overrides this one.".into());
            return false;
        }
        self.book.set_newest_state(first, rank);
        true
    }

    fn set(&mut self, first: usize, state: &SubscriptionState, catalog: &mut Catalog) -> Result<()> {
        let is_new = self.items(first).is_empty();
        match state.status {
            SubscriptionStatus::Trial | SubscriptionStatus::Active => self.give(first, state, catalog)?,
            SubscriptionStatus::Suspended => {
                // Without lines, the subscription could not show that it is suspended.
                if is_new && state.paid_until.is_some() {
                    self.give(first, state, catalog)?;
                }
                self.items(first).into_iter().for_each(|item| _ = self.pause(item));
            }
            SubscriptionStatus::Cancelled => {
                self.warn_of_paid_days(first, state);
                self.items(first).into_iter().for_each(|item| self.end_now(item));
            }
        }
        let now = self.context.now;
        let quantities = state.quantities();
        let time = self.book.orders()[first].newest_state.as_ref().map_or(now, |rank| rank.time);
        for item in self.items(first) {
            self.book.make_final(item, &[Loss::Cancellation, Loss::Suspension, Loss::Reduction], self.context);
            // An older event of the other calls must not undo this state.
            let quantity = quantities.get(self.book.last_term(item).tag.as_str()).copied();
            let known = self.state(item);
            (known.license_time, known.cancellation_time, known.suspension_time) = (time, time, time);
            if let Some(quantity) = quantity
                && state.gives_licenses()
            {
                known.quantities = vec![QuantityEvent { time, from: now, quantity, renewal_end: None }];
            }
        }
        Ok(())
    }

    /// The items that go on come first, and then those that were cancelled, from the latest end.
    fn items(&self, first: usize) -> Vec<LineId> {
        let mut items: Vec<_> =
            (0..self.book.orders()[first].lines.len()).map(|line| LineId { order: first, line }).collect();
        items.sort_by_key(|item| self.book.last_term(*item).cancelled_at().map(Reverse));
        items
    }

    fn warn_of_paid_days(&mut self, first: usize, state: &SubscriptionState) {
        let now = self.context.now;
        let runs = self.items(first).into_iter().any(|item| !self.book.last_term(item).is_over(now));
        if let Some(day) = state.paid_until.filter(|day| runs && *day > Day::of(now)) {
            self.warnings.push(format!(
                "The licenses end now. To let them run until {day}, set the status active, and that it ends then."
            ));
        }
    }

    /// A state says what the customer has now, even if it also pays for the next term.
    fn warn_of_early_renewal(&mut self, item: LineId, state: &SubscriptionState, quantity: u64) {
        let now = self.context.now;
        let line = self.book.last_term(item);
        let is_renewed = |end: &Millis| *end > Day::of(now).end() && *end < state.end().unwrap_or(NEVER);
        let paid = line.granted(now);
        if quantity < paid
            && !self.is_trial(line)
            && let Some(end) = line.ends().filter(is_renewed)
        {
            let (tag, last_day) = (&line.tag, end.last_day());
            self.warnings.push(format!(
                "{paid} of {tag} are paid until {last_day}, but the customer has {quantity} from now on. To keep them, \
                 set the present items now, and the new ones on {}.",
                end.day()
            ));
        }
    }

    /// Gives the customer exactly the items of the state.
    fn give(&mut self, first: usize, state: &SubscriptionState, catalog: &mut Catalog) -> Result<()> {
        let mut wanted = state.quantities();
        let mut kept = Vec::new();
        let mut renewals = Vec::new();
        let mut items = VecDeque::from(self.items(first));
        while let Some(item) = items.pop_front() {
            // A state has the same licenses from now on, so an item whose license is yet to change does not fit it.
            let listed = self.only_license(item).and_then(|tag| wanted.remove_entry(tag));
            self.state(item).is_dropped = listed.is_none();
            self.warn_of_early_renewal(item, state, listed.map_or(0, |(_, quantity)| quantity));
            let Some((tag, quantity)) = listed else {
                self.end_now(item);
                continue;
            };
            self.reopen(item, state.end().unwrap_or(NEVER));
            self.trim(item, state);
            // The item may now end with a license that it had before a change, so it must be matched again.
            if self.book.last_term(item).tag != tag {
                wanted.insert(tag, quantity);
                items.push_front(item);
                continue;
            }
            let renewal = self.next_line(item, state, quantity);
            self.set_quantity(item, quantity, renewal.is_none());
            renewals.extend(renewal);
            kept.push(item);
        }
        if !renewals.is_empty() {
            let how = format!("renews {} with", self.book.orders()[first].id());
            self.book.add(renewals, &how, self.context);
        }
        for (tag, quantity) in wanted {
            self.book.describe_as_listed(catalog, tag)?;
            kept.push(self.add_item(first, state, tag, quantity)?);
        }
        if state.ends {
            kept.into_iter().for_each(|item| self.end_item(item, None));
        }
        Ok(())
    }

    /// The license of the last term, unless an earlier term that is not over has another one.
    fn only_license(&self, item: LineId) -> Option<&str> {
        let last = self.book.last_term(item);
        let mut remaining = self.book.series(last).filter(|(_, line)| !line.is_over(self.context.now));
        remaining.all(|(_, line)| line.tag == last.tag).then_some(&last.tag)
    }

    fn end_now(&mut self, item: LineId) {
        let now = self.context.now;
        if self.book.last_term(item).cancelled_at().is_none_or(|at| at > now) {
            self.end_item(item, Some(now));
        }
    }

    /// Ends a suspension, and withdraws a cancellation. One that has taken effect stays if a payment until `end` starts
    /// the subscription anew, or if it has cut a term short.
    fn reopen(&mut self, item: LineId, end: Millis) {
        let now = self.context.now;
        self.unpause(item);
        for id in self.terms(item, |id| !self.book.line(id).is_void()) {
            let line = self.book.line(id);
            let Some(cancelled) = line.cancelled_at() else { continue };
            let only_declined_renewal = line.ordered_end() == Some(cancelled) && end <= cancelled;
            if cancelled > now || only_declined_renewal {
                self.edit(id, Edit::Extend(Extension::Reopen));
            }
        }
        // The customer is back, so a refunded renewal must no longer take the grace period from the term before it.
        for id in self.terms(item, |id| self.book.line(id).is_void()) {
            self.edit_silently(id, Edit::Cut(Cut::Withdraw));
        }
        self.state(item).voided.clear();
    }

    /// Sets the quantity from now on. If no renewal follows the last term, a lower one also holds for its grace period.
    fn set_quantity(&mut self, item: LineId, quantity: u64, is_last: bool) {
        let now = self.context.now;
        let newest = self.book.newest(item);
        let awaits_renewal = |id| is_last && id == newest && self.book.line(id).cancelled_at().is_none();
        for id in self.terms(item, |id| !self.book.line(id).is_over(now) || awaits_renewal(id)) {
            let from = self.book.start_of_change(id, now, quantity, now);
            self.edit(id, Edit::Replace(Replacement::Plans { from, quantity }));
        }
    }

    /// The term for the days of the state that are not ordered yet.
    fn next_line(&mut self, item: LineId, state: &SubscriptionState, quantity: u64) -> Option<OrderLine> {
        let now = self.context.now;
        let end = state.end().unwrap_or(NEVER);
        let newest = self.book.newest(item);
        let last = self.book.line(newest);
        let ordered_until = if last.is_void() { Millis(0) } else { last.ends()? };
        let is_paid = state.status != SubscriptionStatus::Trial;
        let ends_trial = is_paid && self.is_trial(last);
        // A trial that was cancelled today cannot cover the rest of the day.
        let lacks_today = now < end && last.is_over(now);
        let first_payment_failed = ends_trial && !last.is_void() && !lacks_today && !self.pays_after(last, end);
        if end <= ordered_until || first_payment_failed {
            return None;
        }

        // A late payment also pays for the days that the grace period has covered.
        let is_renewal = is_paid && !ends_trial && matches!(last.end(), End::Expires(_));
        let is_in_grace = is_renewal && now < ordered_until.plus(last.grace(&self.book.policy(&last.tag, now)));
        let start = if is_in_grace { ordered_until } else { self.first_moment(&last.tag, end).max(ordered_until) };

        let mut line = self.new_line(state, &last.tag, quantity, start);
        line.series = last.series;
        line.first_tag.clone_from(&last.first_tag);
        if !ends_trial {
            line.rules.clone_from(&last.rules);
        }
        self.edit_silently(newest, Edit::Replace(Replacement::PlansByRenewal));
        Some(line)
    }

    /// A new item is a new line of the first order, because the other calls know an item by that line.
    fn add_item(&mut self, first: usize, state: &SubscriptionState, tag: &str, quantity: u64) -> Result<LineId> {
        let count = self.book.orders()[first].lines.len();
        if count == OrderRecord::MAX_LINES {
            return Err(invalid("items", format!("a subscription can have had at most {count} different licenses")));
        }
        let start = self.first_moment(tag, state.end().unwrap_or(NEVER));
        let mut line = self.new_line(state, tag, quantity, start);
        // An add-on in the last month of a year is not monthly, so it takes the kind of an item that ends with it.
        let mut others = (0..count).map(|line| self.book.last_term(LineId { order: first, line }));
        let companion = others.find(|other| other.ordered_end() == state.end() && other.is_trial() == line.is_trial());
        if let Some(companion) = companion {
            line = line.expiring(state.end().map(|at| Expiry::new(at, companion.kind())));
        }
        Ok(self.book.add_line(first, line, self.context))
    }

    fn new_line(&self, state: &SubscriptionState, tag: &str, quantity: u64, start: Millis) -> OrderLine {
        let term = TermTerms { quantity, start: start.0, end: None, billing: self.book.last_billing(tag), series: 0 };
        OrderLine::new(tag, &term).expiring(state.end().map(|at| Expiry::new(at, self.kind(state, start))))
    }

    /// A payment is monthly if it reaches at most a month beyond the event, or beyond the term that it continues.
    pub(super) fn kind(&self, state: &SubscriptionState, start: Millis) -> TermKind {
        let now = self.context.now;
        let from = if start > now { start } else { state.event_time.unwrap_or(now) };
        if state.status == SubscriptionStatus::Trial {
            TermKind::Trial
        } else if state.end().is_some_and(|end| end <= from.plus(LONGEST_MONTH)) {
            TermKind::Monthly
        } else {
            TermKind::Regular
        }
    }

    /// The start of a term that continues no other one. If its end has passed, it has only its last day.
    fn first_moment(&self, tag: &str, end: Millis) -> Millis {
        let now = self.context.now;
        if now < end { self.book.start_of_sale(tag, now) } else { Day::before(end).start() }
    }
}
