//! Adds, changes and cancels orders.

use super::{CancelOrder, ChangeOrder, NewLine};
use crate::book::{Book, Context, LineId};
use crate::catalog::{Catalog, Description, PolicyChange, check_license};
use crate::day::Day;
use crate::length::Length;
use crate::line::{Cut, Edit, Expiry, OrderLine, Replacement, TermKind};
use crate::order::OrderRecord;
use crate::refusal::{Refusal, Result, invalid, refused};
use documents::{BillingKind, RefusalReason, TermTerms};
use license::{MAX_COUNT, Millis};

/// The verbs return the index of the order that they have made or changed.
impl Book {
    pub fn sell(&mut self, catalog: &mut Catalog, request: Vec<NewLine>, context: &mut Context) -> Result<usize> {
        if !(1..=OrderRecord::MAX_LINES).contains(&request.len()) {
            return Err(invalid("lines", format!("an order has 1 to {} lines", OrderRecord::MAX_LINES)));
        }
        let mut lines = Vec::new();
        for mut new in request {
            let (tag, quantity) = (&new.tag, new.quantity);
            let start = new.first_day.map_or_else(|| self.start_of_sale(tag, context.now), Day::start);
            let length = Length::of(new.last_day, new.days, new.months, new.years)?;
            let end = length.end(start)?;
            check_line(quantity, start, end)?;
            let (name, export_controlled, covered_by) = (new.name, new.export_controlled, new.covered_by);
            new.policy = self.with_seat_limit(catalog, tag, new.policy, start);
            // The order that introduces a tag defines the license, so its rules also hold for later orders.
            let policy =
                if catalog.get(tag).is_none() { std::mem::take(&mut new.policy) } else { PolicyChange::default() };
            self.describe(catalog, tag, Description { name, export_controlled, covered_by, policy })?;
            let billing = new.billing.unwrap_or_else(|| self.last_billing(tag));
            let term = TermTerms { quantity, start: start.0, end: None, billing, series: 0 };
            let anniversary = length.anniversary(start, None);
            let expiry = end.map(|at| Expiry { at, kind: TermKind::Regular, anniversary });
            let mut line = OrderLine::new(tag, &term).expiring(expiry);
            line.rules = self.rules_for(&line, new.policy, context.now)?;
            lines.push(line);
        }
        Ok(self.add(lines, "adds", context))
    }

    pub(crate) fn last_billing(&self, tag: &str) -> BillingKind {
        self.orders()
            .iter()
            .flat_map(|order| &order.lines)
            .rfind(|line| line.tag == tag)
            .map_or(BillingKind::Prepaid, |line| line.billing)
    }

    pub(super) fn change(&mut self, order: usize, request: &ChangeOrder, context: &Context) -> Result<usize> {
        let [id] = self.chosen(order, request.line)?[..] else { return Err(self.which_line(order)) };
        let from = moment(request.from, context.now)?;
        if request.quantity.is_none() && (request.last_day.is_none() || request.from.is_some()) {
            return Err(invalid("quantity", "give a new quantity, or only a new last day"));
        }
        if let Some(day) = request.last_day {
            self.move_end(id, day, context)?;
        }
        if let Some(quantity) = request.quantity {
            check_line(quantity, from, None)?;
            if self.line(id).is_over(from) {
                return Err(self.over(id));
            }
            let stays = self.renewal_stays(id);
            let from = self.start_of_change(id, from, quantity, context.now);
            self.edit_with_remark(id, Edit::Resize { from, quantity }, &stays, context);
        }
        Ok(order)
    }

    /// A new last day also replaces a cancellation that has not yet taken effect.
    fn move_end(&mut self, id: LineId, day: Day, context: &Context) -> Result<()> {
        let line = self.line(id);
        if line.is_over(context.now) {
            return Err(self.over(id));
        }
        if day.end() <= context.now {
            return Err(invalid("last day", format!("{day} is in the past; to end the line now, cancel it")));
        }
        check_line(line.quantity, line.start, Some(day.end()))?;
        let overlaps = |next: &OrderLine| next.start > line.start && next.start < day.end() && !next.is_void();
        if let Some((renewal, next)) = self.series(line).find(|(_, next)| overlaps(next)) {
            let order = self.orders()[renewal.order].id();
            let message = format!("its renewal {order} starts on {}; change that order", next.start.day());
            return Err(invalid("last day", message));
        }
        self.edit(id, Edit::Replace(Replacement::LastDay(day)), context);
        Ok(())
    }

    pub(super) fn cancel(&mut self, order: usize, request: &CancelOrder, context: &Context) -> Result<usize> {
        let (ids, from) = (self.chosen(order, request.line)?, moment(request.from, context.now)?);
        if ids.iter().map(|id| self.line(*id)).all(|line| line.is_over(from) && line.cancelled_at().is_none())
            && let Some(first) = ids.first()
        {
            return Err(self.over(*first));
        }
        for id in ids {
            let stays = self.renewal_stays(id);
            self.edit_with_remark(id, Edit::Cut(Cut::Cancel(from)), &stays, context);
        }
        Ok(order)
    }

    /// A reminder for the confirmation. Empty if the line has no renewal.
    fn renewal_stays(&self, id: LineId) -> String {
        let newest = self.newest(id);
        match self.line(newest).start > self.line(id).start {
            true => format!(" (its renewal {} stays as it is)", self.orders()[newest.order].id()),
            false => String::new(),
        }
    }

    /// The line with this number, or all.
    pub(crate) fn chosen(&self, order: usize, line: Option<u64>) -> Result<Vec<LineId>> {
        let all = (0..self.orders()[order].lines.len()).map(|line| LineId { order, line });
        let ids: Vec<_> = all.filter(|id| line.is_none_or(|number| number == id.number())).collect();
        if ids.is_empty() { Err(self.which_line(order)) } else { Ok(ids) }
    }

    pub(crate) fn which_line(&self, order: usize) -> Refusal {
        let order = &self.orders()[order];
        let lines: Vec<_> = (1..).zip(&order.lines).map(|(n, line)| format!("{n} for {}", line.tag)).collect();
        invalid("line", format!("choose a line of order {}: {}", order.id(), lines.join(", ")))
    }

    fn over(&self, id: LineId) -> Refusal {
        let (line, newest) = (self.line(id), self.newest(id));
        let why = match line.cancelled_at() {
            Some(at) => format!("was {}", line.cancellation_in_words(at)),
            None => format!("has the last day {}", line.ordered_end().unwrap_or_default().last_day()),
        };
        let next = match self.line(newest).start > line.start {
            true => format!(
                "its last renewal is order {}. To act on the whole subscription, use `licraft central subscription` or \
                 /subscriptions",
                self.orders()[newest.order].id()
            ),
            false => "nothing is ordered for the time after that".into(),
        };
        let order = self.orders()[id.order].id();
        refused(RefusalReason::InUse, format!("line {} ({}) of order {order} {why}; {next}", id.number(), line.tag))
    }
}

/// When a change takes effect. What a customer has had stays true, and a grace counts from the real end.
fn moment(from: Option<Day>, now: Millis) -> Result<Millis> {
    match from {
        Some(day) if day < Day::of(now) => {
            Err(invalid("from", format!("{day} is in the past; the earliest day is today, {}", now.day())))
        }
        _ => Ok(from.map_or(now, Day::start).max(now)),
    }
}

pub(crate) fn check_line(quantity: u64, start: Millis, end: Option<Millis>) -> Result<()> {
    if quantity == 0 {
        return Err(invalid("quantity", "the quantity of a line is at least 1; to end a line, cancel it"));
    }
    check_term(quantity, start, end)
}

pub fn check_term(quantity: u64, start: Millis, end: Option<Millis>) -> Result<()> {
    if quantity > MAX_COUNT {
        return Err(invalid("quantity", format!("the quantity is at most {MAX_COUNT}")));
    }
    if end.is_some_and(|end| end <= start) {
        return Err(invalid("last day", format!("the term must end after it starts on {}", start.day())));
    }
    Ok(())
}

pub fn check_purchase((tag, name): (&str, &str), quantity: u64, start: Millis, end: Option<Millis>) -> Result<()> {
    check_license(tag, name)?;
    check_term(quantity, start, end)
}
