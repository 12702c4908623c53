//! Renews a subscription. A renewal is a payment, so even a late one sells the days that are not yet ordered.

use super::{RenewSubscription, Update, in_seconds};
use crate::book::LineId;
use crate::day::Day;
use crate::length::Length;
use crate::line::{Edit, Extension, OrderLine, Replacement};
use crate::refusal::{Result, refused};
use crate::sell::{RenewOrder, check_line};
use documents::RefusalReason;
use license::Millis;

impl RenewSubscription {
    /// The end of its term, if that does not depend on the terms before it.
    fn fixed_end(&self) -> Result<Option<Millis>> {
        let length = Length::of(self.last_day, self.days, self.months, self.years)?;
        self.first_day.map_or(Ok(self.last_day.map(Day::end)), |day| length.end(day.start()))
    }

    fn as_renewal(&self) -> RenewOrder {
        let Self { first_day, last_day, days, months, years, quantity, rules, .. } = *self;
        RenewOrder { first_day, last_day, days, months, years, quantity, rules, ..RenewOrder::default() }
    }

    /// The part of its term that lies between these moments.
    fn between(&self, start: Millis, end: Millis) -> RenewOrder {
        RenewOrder {
            first_day: self.first_day.max(Some(Day::of(start))),
            last_day: Some(Day::before(end)),
            quantity: self.quantity,
            rules: self.rules,
            ..RenewOrder::default()
        }
    }

    /// The part of its term after `paid_until`.
    fn after(&self, paid_until: Millis) -> Result<RenewOrder> {
        let overlaps = self.first_day.is_none_or(|day| day < Day::of(paid_until));
        Ok(self
            .fixed_end()?
            .filter(|_| overlaps)
            .map_or_else(|| self.as_renewal(), |end| self.between(paid_until, end)))
    }
}

impl Update<'_, '_> {
    pub(super) fn renew(&mut self, items: &[LineId], request: &RenewSubscription) -> Result<()> {
        let first = items[0].order;
        let name = self.book.orders()[first].id();
        let items = self.renewable(items);
        if items.is_empty() {
            let message = format!("order {name} is perpetual, so it cannot be renewed; add a new order");
            return Err(refused(RefusalReason::InUse, message));
        }
        if request.quantity.is_some() && items.len() > 1 {
            return Err(self.book.which_line(first));
        }
        request.quantity.map_or(Ok(()), |quantity| check_line(quantity, self.context.now, None))?;
        let mut lines = Vec::new();
        for item in items {
            let Some(mut line) = self.renew_item(item, request)? else { continue };
            if let Some(quantity) = request.quantity {
                let renewal_end = if request.first_day.is_none() { line.ordered_end() } else { None };
                for newer in self.record_quantity(item, line.start, quantity, renewal_end) {
                    line.apply(Edit::Resize { from: newer.from, quantity: newer.quantity }, self.context.now);
                }
                // A term that fills a gap is followed by one that has these changes already.
                if line.start < self.book.last_term(item).start {
                    line.apply(Edit::Replace(Replacement::PlansByRenewal), self.context.now);
                }
            }
            lines.push(line);
        }
        if !lines.is_empty() {
            self.book.add(lines, &format!("renews {name} with"), self.context);
        }
        Ok(())
    }

    /// The items with a term that go on. If all are cancelled, those that were cancelled last come back.
    fn renewable(&mut self, items: &[LineId]) -> Vec<LineId> {
        let mut items = items.to_vec();
        items.retain(|item| self.book.last_term(*item).ordered_end().is_some());
        if items.iter().any(|item| !self.is_cancelled(*item)) {
            items.retain(|item| !self.is_cancelled(*item));
        } else if self.event.line.is_none() {
            items.retain(|item| !self.state(*item).is_dropped);
        }
        items
    }

    /// `None` if the days are already ordered.
    fn renew_item(&mut self, item: LineId, request: &RenewSubscription) -> Result<Option<OrderLine>> {
        let now = self.context.now;
        let newest = self.book.newest(item);
        let cancelled = self.book.line(newest).cancelled_at();
        let cancellation_time = self.state(item).cancellation_time;
        let is_late = self.is_older_than(cancellation_time);
        // After a cancellation has taken effect, the subscription starts anew.
        let ended = cancelled.filter(|at| *at <= now && !is_late);
        let last = self.last_terms(item).pop().filter(|_| ended.is_none()).unwrap_or(newest);
        let paid_until = ended.or(self.book.line(last).ordered_end()).unwrap_or_default();
        let fixed_end = request.fixed_end()?;
        if let Some(end) = fixed_end.filter(|end| *end <= paid_until) {
            return self.fill_gap(item, request, end);
        }
        if fixed_end.is_none()
            && cancelled.is_none()
            && let Some(line) = self.book.fill_gap(item, &request.as_renewal(), now)?
        {
            return Ok(Some(line));
        }
        let mut renewal = request.after(paid_until)?;
        if ended.is_some() && request.first_day.is_none() && fixed_end.is_none_or(|end| end > now) {
            renewal.first_day = Some(Day::of(now));
        }
        let mut line = self.book.take_next_term(last, paid_until, &renewal, now)?;
        match cancelled.filter(|_| is_late) {
            Some(at) => line = self.keep_cancellation(item, at, line),
            None if is_late => {}
            None => self.go_on(item, ended.is_some()),
        }
        Ok(Some(line))
    }

    /// A term that a later one has overtaken.
    fn fill_gap(&mut self, item: LineId, request: &RenewSubscription, end: Millis) -> Result<Option<OrderLine>> {
        let now = self.context.now;
        let start = request.first_day.map_or(Millis(end.0.saturating_sub(1)), Day::start);
        let gaps = self.book.gaps(self.book.line(item), now);
        let gap = gaps.iter().find(|gap| gap.start < end && start < gap.end);
        let renewal = gap.map(|gap| request.between(gap.start, gap.end.min(end)));
        let line = renewal.map_or(Ok(None), |renewal| self.book.fill_gap(item, &renewal, now))?;
        if line.is_none() {
            let tag = &self.book.last_term(item).tag;
            self.warnings.push(format!("{tag} is already ordered until {} or later.", end.last_day()));
            self.correct_quantity(item, request, end);
        }
        Ok(line)
    }

    /// A newer renewal has sold the days of this one, which ends at `end`. They get the quantity that was paid for.
    fn correct_quantity(&mut self, item: LineId, request: &RenewSubscription, end: Millis) {
        let Some(time) = self.event.event_time else { return };
        let contains_end = |id| self.book.line(id).start < end && Some(end) <= self.book.line(id).ordered_end();
        let Some(&id) = self.terms(item, contains_end).last() else { return };
        let term_start = self.book.line(id).start;
        let previous = self.terms(item, |other| self.book.line(other).start < term_start).pop();
        let mut quantity = previous.map(|previous| self.book.line(previous).level(term_start));
        let now = self.context.now;
        let state = self.state(item);
        let earlier_ends = state.absorbed_ends.iter().copied().filter(|earlier| *earlier < end);
        let start = earlier_ends.fold(request.first_day.map_or(term_start, Day::start).max(now), Millis::max);
        state.absorbed_ends.push(end);
        state.absorbed_ends.retain(|end| *end > now);
        let (mut newer, mut was_overtaken) = (Vec::new(), false);
        for event in &mut state.quantities {
            if event.time <= time {
                if event.from < end {
                    quantity = Some(event.quantity);
                }
                continue;
            }
            if event.from < end && event.renewal_end > Some(end) {
                (event.from, was_overtaken) = (end, true);
            }
            newer.push(*event);
        }
        if let Some(quantity) = request.quantity {
            self.record_quantity(item, start, quantity, request.first_day.is_none().then_some(end));
        }
        if let Some(quantity) = request.quantity.or(quantity.filter(|_| was_overtaken)) {
            self.change_quantity(item, start, quantity, &newer);
        }
    }

    /// A payment overrides an earlier cancellation. What that has already ended stays ended.
    fn go_on(&mut self, item: LineId, has_ended: bool) {
        self.is_newest(item, |state| &mut state.cancellation_time);
        if !has_ended {
            self.withdraw_cancellation(item, true);
        }
        let state = self.state(item);
        state.voided.clear();
        state.is_dropped = false;
    }

    /// The cancellation at `at` was made after the payment for `line`, so it applies to that term too.
    fn keep_cancellation(&mut self, item: LineId, at: Millis, line: OrderLine) -> OrderLine {
        let cancellation_time = self.state(item).cancellation_time;
        self.warnings.push(format!("The newer cancellation, of {}, stays.", in_seconds(cancellation_time)));
        let newest = self.book.newest(item);
        let lets_all_terms_run = self.book.line(newest).ordered_end() == Some(at) && self.state(item).voided.is_empty();
        if lets_all_terms_run && let Some(end) = line.ordered_end() {
            self.edit_silently(newest, Edit::Extend(Extension::Reinstate));
            return line.inheriting_cancellation(end);
        }
        // The caller adds the line as the next order.
        let number = *self.context.last_order_number + 1;
        self.state(item).voided.push(number);
        line.inheriting_cancellation(at)
    }
}
