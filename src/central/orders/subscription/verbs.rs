//! What each verb wants for the items of a subscription, or for the terms of one order.

use super::{
    CancelSubscription, ChangeSubscription, Ending, OneTerm, Paid, RenewSubscription, Span, SubscriptionAction,
    SubscriptionEvent, Update, Wanted,
};
use crate::book::{Book, LineId};
use crate::day::Day;
use crate::length::Length;
use crate::line::OrderLine;
use crate::refusal::{Refusal, Result, invalid, refused};
use crate::sell::{CancelOrder, ChangeOrder, RenewOrder, check_line};
use documents::RefusalReason;
use license::Millis;

impl Update<'_, '_> {
    pub(crate) fn act(&mut self, action: &SubscriptionAction) -> Result<()> {
        let SubscriptionEvent { event_time, line, .. } = *action.event();
        self.event_time = event_time;
        let items = self.book.chosen(self.first, line)?;
        let suspension = |is_suspended| Wanted { is_suspended: Some(is_suspended), ..Wanted::default() };
        match action {
            SubscriptionAction::Renew(request) => self.renew(items, request),
            SubscriptionAction::Change(request) => self.change(items, request),
            SubscriptionAction::Cancel(request) => self.cancel(items, request),
            SubscriptionAction::Reactivate(_) => self.reactivate(items, line),
            SubscriptionAction::Suspend(_) => {
                items.into_iter().try_for_each(|item| self.decide(item, suspension(true)))
            }
            SubscriptionAction::Resume(_) => {
                items.into_iter().try_for_each(|item| self.decide(item, suspension(false)))
            }
        }
    }

    /// The items with a term that go on. If all are cancelled, those that were cancelled last come back.
    fn renew(&mut self, mut items: Vec<LineId>, request: &RenewSubscription) -> Result<()> {
        items.retain(|item| self.book.last_term(*item).ordered_end().is_some());
        if items.iter().any(|item| !self.is_cancelled(*item)) {
            items.retain(|item| !self.is_cancelled(*item));
        } else if request.event.line.is_none() {
            items.retain(|item| !self.book.is_dropped(*item));
        }
        if items.is_empty() {
            let name = self.book.orders()[self.first].name();
            return Err(refused(
                RefusalReason::InUse,
                format!("{name} is perpetual, so it cannot be renewed; to renew its maintenance, set its state"),
            ));
        }
        if request.quantity.is_some() && items.len() > 1 {
            return Err(self.book.which_line(self.booked.order));
        }
        request.quantity.map_or(Ok(()), |quantity| check_line(quantity, self.context.now, None))?;
        let span = match Length::of(request.last_day, request.days, request.months, request.years)? {
            Length::Perpetual => {
                return Err(invalid("last day", "a renewal needs its last day, or a number of days, months or years"));
            }
            Length::Until(day) => Span::Until(day.end()),
            length => Span::Lasting(length),
        };
        let start = request.first_day.map(Day::start);
        let paid = Paid { start, span, quantity: request.quantity, rules: request.rules, ..Paid::default() };
        let end = match (span, start) {
            (Span::Lasting(length), Some(start)) => length.end(start)?,
            _ => paid.end(),
        };
        self.billed(request.billing_period, &items, |update| {
            items.iter().try_for_each(|&item| {
                // Only a payment for later days overrides a cancellation.
                let is_known = end.is_some() && end <= update.paid_until(item);
                let ending = (!is_known).then_some(Ending::GoesOn);
                update.decide(item, Wanted { paid: Some(paid), ending, ..Wanted::default() })
            })
        })
    }

    /// The end of the ordered days, unless a cancellation has already ended them.
    fn paid_until(&self, item: LineId) -> Option<Millis> {
        let ended = self.book.last_term(item).cancelled_at().filter(|at| *at <= self.context.now);
        ended.or_else(|| self.book.line(self.last_terms(item).pop()?).ordered_end())
    }

    fn change(&mut self, mut items: Vec<LineId>, request: &ChangeSubscription) -> Result<()> {
        if items.len() > 1 {
            items.retain(|item| !self.book.is_dropped(*item));
        }
        let [item] = items[..] else { return Err(self.book.which_line(self.first)) };
        if request.quantity.is_none() && request.tag.is_none() {
            return Err(invalid("quantity", "give a new quantity, another license, or both"));
        }
        let from = self.moment(request.from, request.at_term_end)?.map_or_else(|| self.next_term_start(item), Ok)?;
        request.quantity.map_or(Ok(()), |quantity| check_line(quantity, from, None))?;
        let ordered_end = self.last_terms(item).pop().and_then(|id| self.book.line(id).ordered_end());
        if let Some(end) = ordered_end.filter(|end| request.tag.is_some() && from > (*end).max(self.context.now)) {
            let message =
                format!("nothing is ordered after {}; change the license at the end of the term", end.last_day());
            return Err(invalid("from", message));
        }
        let license = request.tag.as_deref().map(|tag| (from, tag));
        self.decide(
            item,
            Wanted { license, quantity: request.quantity.map(|count| (from, count)), ..Wanted::default() },
        )
    }

    /// The end of the term in which the event happened. If the event is late, the next term may have begun.
    fn next_term_start(&self, item: LineId) -> Result<Millis> {
        let now = self.context.now;
        let terms = self.remaining_terms(item, self.event_time.unwrap_or(now).min(now));
        let line = self.book.line(terms.first().copied().unwrap_or(item));
        let end = line.ordered_end().ok_or_else(|| perpetual(&line.tag))?;
        // A term that is not ordered yet has no past to keep.
        Ok(if terms.len() > 1 { end.max(now) } else { end })
    }

    fn cancel(&mut self, mut items: Vec<LineId>, request: &CancelSubscription) -> Result<()> {
        let from = self.moment(request.from, request.at_term_end)?;
        let without_end = perpetual(&self.book.line(items[0]).tag);
        items.retain(|item| from.is_some() || self.book.last_term(*item).ordered_end().is_some());
        if items.is_empty() {
            return Err(without_end);
        }
        let others_go_on = items.iter().any(|item| !self.is_cancelled(*item));
        for item in items {
            self.state(item).is_dropped |= others_go_on && self.is_cancelled(item);
            let ending = from.map_or(Ending::AfterLastTerm, Ending::At);
            self.decide(item, Wanted { ending: Some(ending), ..Wanted::default() })?;
        }
        Ok(())
    }

    fn reactivate(&mut self, mut items: Vec<LineId>, line: Option<u64>) -> Result<()> {
        items.retain(|item| line.is_some() || !self.book.is_dropped(*item));
        for item in items {
            self.decide(item, Wanted { ending: Some(Ending::GoesOn), ..Wanted::default() })?;
            let last = self.book.last_term(item);
            if let Some(end) = last.ordered_end().filter(|end| *end <= self.context.now && !self.is_cancelled(item)) {
                let tag = &last.tag;
                let day = end.last_day();
                self.warn(format!("The last term of {tag} expired on {day}. Renew the subscription."));
            }
        }
        Ok(())
    }

    /// When a request takes effect. `None`: at the end of a term. The past stays as it was, even for a late event.
    fn moment(&self, from: Option<Millis>, at_term_end: bool) -> Result<Option<Millis>> {
        match (from, at_term_end) {
            (Some(_), true) => Err(invalid("from", "give a first day, or choose the end of the term, not both")),
            (None, true) => Ok(None),
            (from, false) => Ok(Some(from.into_iter().fold(self.context.now, Millis::max))),
        }
    }

    /// Renews the items that have a line in this order.
    pub(crate) fn renew_order(&mut self, order: usize, request: &RenewOrder) -> Result<()> {
        let RenewOrder { line, last_day, days, quantity, first_day, months, years, rules, billing_period, .. } =
            *request;
        let event = SubscriptionEvent { line, ..SubscriptionEvent::default() };
        let mut items: Vec<_> = self.book.chosen(order, line)?.into_iter().map(|id| self.book.item_of(id)).collect();
        items.dedup();
        let request =
            RenewSubscription { event, first_day, last_day, days, months, years, quantity, rules, billing_period };
        self.renew(items, &request)?;
        self.booked.order = self.renewal.unwrap_or(order);
        Ok(())
    }

    pub(crate) fn change_order(&mut self, order: usize, request: &ChangeOrder) -> Result<()> {
        let [id] = self.book.chosen(order, request.line)?[..] else { return Err(self.book.which_line(order)) };
        let now = self.context.now;
        let from = first_moment(request.from, now)?;
        if request.quantity.is_none() && (request.last_day.is_none() || request.from.is_some()) {
            return Err(invalid("quantity", "give a new quantity, or only a new last day"));
        }
        request.quantity.map_or(Ok(()), |quantity| check_line(quantity, from, request.last_day.map(Day::end)))?;
        if self.book.line(id).is_over(if request.last_day.is_some() { now } else { from }) {
            return Err(self.book.over(id));
        }
        request.last_day.map_or(Ok(()), |day| self.book.check_last_day(id, day, now))?;
        let term = OneTerm { id, start: None, last_day: request.last_day };
        self.decide_term(term, Wanted { quantity: request.quantity.map(|count| (from, count)), ..Wanted::default() })
    }

    pub(crate) fn cancel_order(&mut self, order: usize, request: &CancelOrder) -> Result<()> {
        let ids = self.book.chosen(order, request.line)?;
        let from = first_moment(request.from, self.context.now)?;
        if ids.iter().map(|id| self.book.line(*id)).all(|line| line.is_over(from) && line.cancelled_at().is_none()) {
            return Err(self.book.over(ids[0]));
        }
        ids.into_iter().try_for_each(|id| self.decide_term(id.into(), Wanted::share(from, 0)))
    }

    /// Reminds the user that a later term is not affected.
    fn decide_term(&mut self, term: OneTerm, wanted: Wanted) -> Result<()> {
        if let Some(renewal) = self.book.later_renewal(term.id) {
            self.warn(format!("Its renewal {renewal} stays as it is."));
        }
        self.decide(self.book.item_of(term.id), Wanted { term: Some(term), ..wanted })
    }
}

impl Book {
    /// The line with this number, or all.
    pub(crate) fn chosen(&self, order: usize, line: Option<u64>) -> Result<Vec<LineId>> {
        let mut ids = self.items(order);
        ids.retain(|id| line.is_none_or(|number| number == id.number()));
        if ids.is_empty() { Err(self.which_line(order)) } else { Ok(ids) }
    }

    fn which_line(&self, order: usize) -> Refusal {
        let order = &self.orders()[order];
        let lines: Vec<_> = (1..).zip(&order.lines).map(|(n, line)| format!("{n} for {}", line.tag)).collect();
        invalid("line", format!("choose a line of order {}: {}", order.id(), lines.join(", ")))
    }

    /// The ID of the order with the last term of the item, if that comes after this line.
    fn later_renewal(&self, id: LineId) -> Option<String> {
        let newest = self.newest(id);
        (self.line(newest).start > self.line(id).start).then(|| self.orders()[newest.order].id())
    }

    fn check_last_day(&self, id: LineId, day: Day, now: Millis) -> Result<()> {
        let line = self.line(id);
        if day.end() <= now {
            return Err(invalid("last day", format!("{day} is in the past; to end the line now, cancel it")));
        }
        let overlaps = |next: &OrderLine| next.start > line.start && next.start < day.end() && !next.is_void();
        if let Some((renewal, next)) = self.series(line).find(|(_, next)| overlaps(next)) {
            let order = self.orders()[renewal.order].id();
            let message = format!("its renewal {order} starts on {}; change that order", next.start.day());
            return Err(invalid("last day", message));
        }
        check_line(line.quantity, line.start, Some(day.end()))
    }

    fn over(&self, id: LineId) -> Refusal {
        let line = self.line(id);
        let why = match (line.cancelled_at(), line.ordered_end()) {
            (Some(at), _) => format!("was {}", line.cancellation_in_words(at)),
            (None, end) => format!("has the last day {}", end.map(Millis::last_day).unwrap_or_default()),
        };
        let next = match self.later_renewal(id) {
            Some(renewal) => format!(
                "its last renewal is order {renewal}. To act on the whole subscription, use `licraft central \
                 subscription` or /subscriptions"
            ),
            None => "nothing is ordered for the time after that".into(),
        };
        let order = self.orders()[id.order].id();
        refused(RefusalReason::InUse, format!("line {} ({}) of order {order} {why}; {next}", id.number(), line.tag))
    }
}

/// When a change of an order takes effect. What a customer has had stays true.
fn first_moment(from: Option<Day>, now: Millis) -> Result<Millis> {
    match from {
        Some(day) if day < Day::of(now) => {
            Err(invalid("from", format!("{day} is in the past; the earliest day is today, {}", now.day())))
        }
        _ => Ok(from.map_or(now, Day::start).max(now)),
    }
}

fn perpetual(tag: &str) -> Refusal {
    invalid("from", format!("{tag} is perpetual, so its term has no end; say from which day it applies"))
}
