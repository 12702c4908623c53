//! Brings the orders of a subscription in line with its whole state.
//!
//! Each step compares the orders with the state, and does nothing if they agree. So the result does not depend on the
//! states that came before, or on whether one of them was lost.

use super::{QuantityEvent, SubscriptionState, SubscriptionStatus, Update};
use crate::catalog::Catalog;
use crate::day::Day;
use crate::orders::{Book, LONGEST_MONTH, Loss, OrderLine, OrderRecord, Place, TermKind, order_event};
use crate::refusal::{Result, invalid};
use crate::store::Change;
use documents::TermTerms;
use license::Millis;

const NEVER: Millis = Millis(u64::MAX);

impl Book {
    /// Sets the state of the subscription whose first order is at `first`. Returns warnings.
    pub(in crate::orders) fn set_subscription(
        &mut self,
        first: usize,
        state: &SubscriptionState,
        catalog: &mut Catalog,
        change: &mut Change,
    ) -> Result<Vec<String>> {
        let before = self.orders.clone();
        let mut update = Update { book: self, change, event: &state.event(), warnings: Vec::new() };
        if update.takes(first, state) {
            update.set(first, state, catalog)?;
        }
        let warnings = update.warnings;
        self.forget_undone_steps(before);
        Ok(warnings)
    }
}

impl Update<'_> {
    /// Whether the state is newer than all earlier states and events. If so, it is recorded.
    fn takes(&mut self, first: usize, state: &SubscriptionState) -> bool {
        let order = &self.book.orders[first];
        let of_items = order.subscription.values().flat_map(|item| {
            let of_quantities = item.quantities.iter().map(|event| event.time);
            of_quantities.chain([item.license_time, item.cancellation_time, item.suspension_time])
        });
        let newest = of_items.chain(order.newest_state.as_ref().map(|rank| rank.time)).max().unwrap_or_default();
        let rank = state.rank(state.event_time.unwrap_or(self.change.now.max(newest)));
        let is_outranked = state.event_time.is_some() && order.newest_state.as_ref().is_some_and(|known| rank < *known);
        if rank.time < newest {
            self.warn_outdated(newest);
            return false;
        }
        if is_outranked {
            self.warnings.push("Another state with the same event time overrides this one.".into());
            return false;
        }
        self.book.orders[first].newest_state = Some(rank);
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
        let (now, quantities) = (self.change.now, state.quantities());
        let time = self.book.orders[first].newest_state.as_ref().map_or(now, |rank| rank.time);
        for item in self.items(first) {
            self.book.make_final(item, &[Loss::Cancellation, Loss::Suspension, Loss::Reduction], self.change);
            // An older event of the other calls must not undo this state.
            let quantity = quantities.get(self.book.line(self.book.newest(item)).tag.as_str()).copied();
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

    /// The items that go on come first.
    fn items(&self, first: usize) -> Vec<Place> {
        let mut items: Vec<_> = (0..self.book.orders[first].lines.len()).map(|line| (first, line)).collect();
        items.sort_by_key(|item| self.is_cancelled(*item));
        items
    }

    fn warn_of_paid_days(&mut self, first: usize, state: &SubscriptionState) {
        let now = self.change.now;
        let runs = self.items(first).into_iter().any(|item| !self.book.line(self.book.newest(item)).is_over(now));
        if let Some(day) = state.paid_until.filter(|day| runs && *day > Day::of(now)) {
            self.warnings.push(format!(
                "The licenses end now. To let them run until {day}, set the status active, and that it ends then."
            ));
        }
    }

    /// A state says what the customer has now, even if it also pays for the next term.
    fn warn_of_early_renewal(&mut self, item: Place, state: &SubscriptionState, quantity: u64) {
        let now = self.change.now;
        let line = self.book.line(self.book.newest(item));
        let is_renewed = |end: &Millis| *end > Day::of(now).end() && *end < state.end().unwrap_or(NEVER);
        let paid = line.granted(now);
        if let Some(end) = line.ends().filter(is_renewed).filter(|_| quantity < paid && !self.is_trial(line)) {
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
        let (mut kept, mut renewals) = (Vec::new(), Vec::new());
        for item in self.items(first) {
            let quantity = wanted.remove(self.book.line(self.book.newest(item)).tag.as_str());
            self.state(item).is_dropped = quantity.is_none();
            self.warn_of_early_renewal(item, state, quantity.unwrap_or(0));
            let Some(quantity) = quantity else {
                self.end_now(item);
                continue;
            };
            self.reopen(item, state.end().unwrap_or(NEVER));
            self.cut_to(item, state);
            let renewal = self.next_line(item, state, quantity);
            self.set_quantity(item, quantity, renewal.is_none());
            renewals.extend(renewal);
            kept.push(item);
        }
        if !renewals.is_empty() {
            let how = format!("renews {} with", self.book.orders[first].id());
            self.book.add(renewals, &how, self.change);
        }
        for (tag, quantity) in wanted {
            self.book.describe_as_listed(catalog, tag)?;
            kept.push(self.add_item(first, state, tag, quantity)?);
        }
        for item in kept.into_iter().filter(|_| state.ends) {
            self.end_item(item, None);
        }
        Ok(())
    }

    fn end_now(&mut self, item: Place) {
        let now = self.change.now;
        if self.book.line(self.book.newest(item)).cancelled.is_none_or(|at| at > now) {
            self.end_item(item, Some(now));
        }
    }

    /// Ends a suspension, and withdraws a cancellation. One that has taken effect stays if a payment until `end` starts
    /// the subscription anew, or if it has cut a term short.
    fn reopen(&mut self, item: Place, end: Millis) {
        let now = self.change.now;
        self.unpause(item);
        for place in self.terms(item, |place| !self.book.line(place).is_void()) {
            self.book.edit(place, self.change, |line| {
                if let Some(at) = line.cancelled.take_if(|at| *at > now || line.end == Some(*at) && end <= *at) {
                    line.final_ends.remove(&at);
                }
                "the cancellation is withdrawn".into()
            });
        }
        for place in self.terms(item, |place| self.book.line(place).is_void()) {
            self.book.line_mut(place).kind = Some(TermKind::Withdrawn);
        }
        self.state(item).voided.clear();
    }

    fn is_trial(&self, line: &OrderLine) -> bool {
        line.is_trial() || self.book.is_trial(line, &self.book.base_policy(&line.tag))
    }

    /// Whether a paid time until `end` is a first payment after a trial. A billing system that has failed to collect it
    /// names the day on which the trial gave way.
    fn pays_after(&self, trial: &OrderLine, end: Millis) -> bool {
        let last_moment = trial.ends().map_or(self.change.now, |end| Millis(end.0 - 1).min(self.change.now));
        end > Day::of(last_moment).end()
    }

    /// Takes away the days that the state does not have. A trial and a paid term replace each other at once.
    fn cut_to(&mut self, item: Place, state: &SubscriptionState) {
        let (now, end) = (self.change.now, state.end().unwrap_or(NEVER));
        let is_trial = state.status == SubscriptionStatus::Trial;
        let terms = self.terms(item, |place| !self.book.line(place).is_void());
        for (n, &place) in terms.iter().enumerate().rev() {
            let line = self.book.line(place);
            let previous = n.checked_sub(1).map(|n| self.book.line(terms[n]));
            let is_replaced = match self.is_trial(line) {
                true => !is_trial && self.pays_after(line, end),
                false => is_trial,
            };
            let cut = if is_replaced { now.min(end) } else { end };
            if line.ends().unwrap_or(NEVER) <= cut {
                break;
            }
            let is_unpaid =
                !self.is_trial(line) && previous.is_some_and(|old| self.is_trial(old) && !self.pays_after(old, end));
            if is_unpaid {
                // The trial gets back the rest of the day on which it gave way.
                let trial = self.book.line_mut(terms[n - 1]);
                trial.end = trial.end.max(Some(end).filter(|_| trial.cancelled.is_none()));
            }
            let line = self.book.line(place);
            let is_void = is_unpaid || cut <= line.start && (n > 0 || is_replaced);
            // A paid time that still lies ahead is a new billing period. One that ends today is a failed payment.
            let is_new_period = !is_replaced && !self.is_trial(line) && end > Day::of(now).end();
            let kind = if is_new_period { self.kind(state, now) } else { line.kind };
            self.book.edit(place, self.change, |line| {
                if is_void {
                    (line.cancelled, line.kind) = (Some(line.start), Some(TermKind::Withdrawn));
                    return "withdrawn".into();
                }
                line.start = line.start.min(Millis(cut.0 - 1));
                (line.end, line.cancelled, line.anniversary, line.kind) = (Some(cut), None, None, kind);
                line.hand_over();
                if is_replaced {
                    format!("replaced from {}", cut.day())
                } else {
                    format!("last day {}", cut.last_day())
                }
            });
        }
    }

    /// Sets the quantity from now on. If no renewal follows the last term, a lower one also holds for its grace period.
    fn set_quantity(&mut self, item: Place, quantity: u64, is_last: bool) {
        let (now, newest) = (self.change.now, self.book.newest(item));
        let is_open =
            |line: &OrderLine, place| !line.is_over(now) || is_last && place == newest && line.cancelled.is_none();
        for place in self.terms(item, |place| is_open(self.book.line(place), place)) {
            self.book.edit(place, self.change, |line| {
                line.next_tag = None;
                line.set_quantity(now, quantity)
            });
        }
    }

    /// The term for the days of the state that are not ordered yet.
    fn next_line(&mut self, item: Place, state: &SubscriptionState, quantity: u64) -> Option<OrderLine> {
        let (now, end) = (self.change.now, state.end().unwrap_or(NEVER));
        let place = self.book.newest(item);
        let last = self.book.line(place);
        let ordered_until = if last.is_void() { Millis(0) } else { last.ends()? };
        let was_trial = self.is_trial(last);
        let is_paid = state.status != SubscriptionStatus::Trial;
        if end <= ordered_until || was_trial && is_paid && !last.is_void() && !self.pays_after(last, end) {
            return None;
        }
        // A late payment also pays for the days that the grace period has covered.
        let is_late = is_paid && !was_trial && last.cancelled.is_none();
        let is_in_grace = is_late && now < ordered_until.plus(last.grace(&self.book.policy(&last.tag, now)));
        let start = if is_in_grace { ordered_until } else { first_moment(now, end).max(ordered_until) };
        let line = OrderLine {
            first_tag: last.first_tag.clone(),
            rules: last.rules.clone().filter(|_| !(was_trial && is_paid)),
            ..self.new_line(state, (&last.tag, last.series), quantity, start)
        };
        self.book.line_mut(place).hand_over();
        Some(line)
    }

    /// A new item is a new line of the first order, because the other calls know an item by that line.
    fn add_item(&mut self, first: usize, state: &SubscriptionState, tag: &str, quantity: u64) -> Result<Place> {
        let (now, order) = (self.change.now, &self.book.orders[first]);
        let index = order.lines.len();
        if index == OrderRecord::MAX_LINES {
            return Err(invalid("items", format!("a subscription can have had at most {index} different licenses")));
        }
        let series = order.number * OrderRecord::MAX_LINES as u64 + index as u64;
        let mut line = self.new_line(state, (tag, series), quantity, first_moment(now, state.end().unwrap_or(NEVER)));
        // An add-on in the last month of a year is not monthly.
        let others = (0..index).map(|other| self.book.line(self.book.newest((first, other))));
        if let Some(other) =
            others.into_iter().find(|other| other.end == line.end && other.is_trial() == line.is_trial())
        {
            line.kind = other.kind;
        }
        let event = order_event(self.change, format!("adds {}", line.in_words(now)));
        let order = &mut self.book.orders[first];
        order.lines.push(line);
        order.history.push(event);
        Ok((first, index))
    }

    fn new_line(
        &self,
        state: &SubscriptionState,
        (tag, series): (&str, u64),
        quantity: u64,
        start: Millis,
    ) -> OrderLine {
        let billing = self.book.last_billing(tag);
        let term = TermTerms { quantity, start: start.0, end: state.end().map(|end| end.0), billing, series };
        OrderLine { kind: self.kind(state, start), ..OrderLine::new(tag, &term) }
    }

    /// A payment is monthly if it reaches at most a month beyond the event, or beyond the term that it continues.
    fn kind(&self, state: &SubscriptionState, start: Millis) -> Option<TermKind> {
        let now = self.change.now;
        let from = if start > now { start } else { state.event_time.unwrap_or(now) };
        match state.status {
            SubscriptionStatus::Trial => Some(TermKind::Trial),
            _ => state.end().filter(|end| *end <= from.plus(LONGEST_MONTH)).map(|_| TermKind::Monthly),
        }
    }
}

/// The start of a term that continues no other one. If its end has passed, it has only its last day.
fn first_moment(now: Millis, end: Millis) -> Millis {
    if now < end { now } else { Day::before(end).start() }
}
