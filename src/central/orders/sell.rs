//! Adds, changes and cancels orders.

use super::{Book, CancelOrder, ChangeOrder, Length, OrderLine, OrderRecord, Place, SaleLine, check_term};
use crate::catalog::{Catalog, Description, PolicyChange};
use crate::day::Day;
use crate::refusal::{CentralError, Result, invalid, refused};
use crate::store::Change;
use documents::{BillingKind, RefusalReason, TermTerms};
use license::Millis;

/// The verbs return the index of the order that they have made or changed.
impl Book {
    pub fn sell(
        &mut self,
        catalog: &mut Catalog,
        asked: Vec<impl Into<SaleLine>>,
        change: &mut Change,
    ) -> Result<usize> {
        if !(1..=OrderRecord::MAX_LINES).contains(&asked.len()) {
            return Err(invalid("lines", format!("an order has 1 to {} lines", OrderRecord::MAX_LINES)));
        }
        let mut lines = Vec::new();
        for SaleLine { line: mut new, months, years } in asked.into_iter().map(Into::into) {
            let (tag, quantity) = (&new.tag, new.quantity);
            let start = new.first_day.map_or(change.now, Day::start);
            let length = Length::of(new.last_day, new.days, months, years)?;
            let end = length.end(start)?;
            check_line(quantity, start, end)?;
            let (name, export_controlled, covered_by) = (new.name, new.export_controlled, new.covered_by);
            // The order that introduces a tag defines the license, so its rules also hold for later orders.
            let policy =
                if catalog.get(tag).is_none() { std::mem::take(&mut new.policy) } else { PolicyChange::default() };
            self.describe(catalog, tag, Description { name, export_controlled, covered_by, policy })?;
            let billing = new.billing.unwrap_or_else(|| self.last_billing(tag));
            let term = TermTerms { quantity, start: start.0, end: end.map(|end| end.0), billing, series: 0 };
            let line = OrderLine { anniversary: length.anniversary(start, None), ..OrderLine::new(tag, &term) };
            lines.push(OrderLine { rules: self.rules_for(&line, new.policy, change.now)?, ..line });
        }
        Ok(self.add(lines, "adds", change))
    }

    pub(super) fn last_billing(&self, tag: &str) -> BillingKind {
        self.orders
            .iter()
            .flat_map(|order| &order.lines)
            .rfind(|line| line.tag == tag)
            .map_or(BillingKind::Prepaid, |line| line.billing)
    }

    pub(super) fn change(&mut self, order: usize, asked: &ChangeOrder, change: &Change) -> Result<usize> {
        let [place] = self.chosen(order, asked.line)?[..] else { return Err(self.which_line(order)) };
        let from = moment(asked.from, change.now)?;
        if asked.quantity.is_none() && (asked.last_day.is_none() || asked.from.is_some()) {
            return Err(invalid("quantity", "give a new quantity, or only a new last day"));
        }
        if let Some(day) = asked.last_day {
            self.move_end(place, day, change)?;
        }
        if let Some(quantity) = asked.quantity {
            check_line(quantity, from, None)?;
            if self.line(place).is_over(from) {
                return Err(self.over(place));
            }
            let stays = self.renewal_stays(place);
            self.edit(place, change, |line| line.set_quantity(from, quantity) + &stays);
        }
        Ok(order)
    }

    /// A new last day also replaces a cancellation that has not yet taken effect.
    fn move_end(&mut self, place: Place, day: Day, change: &Change) -> Result<()> {
        let line = self.line(place);
        if line.is_over(change.now) {
            return Err(self.over(place));
        }
        if day.end() <= change.now {
            return Err(invalid("last day", format!("{day} is in the past; to end the line now, cancel it")));
        }
        check_line(line.quantity, line.start, Some(day.end()))?;
        let overlaps = |next: &OrderLine| next.start > line.start && next.start < day.end() && !next.is_void();
        if let Some(((order, _), next)) = self.series(line).find(|(_, next)| overlaps(next)) {
            let (id, first) = (self.orders[order].id(), next.start.day());
            return Err(invalid("last day", format!("its renewal {id} starts on {first}; change that order")));
        }
        self.edit(place, change, |line| {
            (line.end, line.cancelled) = (Some(day.end()), None);
            line.changes.retain(|(from, _)| *from < day.end());
            format!("last day {day}")
        });
        Ok(())
    }

    pub(super) fn cancel(&mut self, order: usize, asked: &CancelOrder, change: &Change) -> Result<usize> {
        let (places, from) = (self.chosen(order, asked.line)?, moment(asked.from, change.now)?);
        if places.iter().map(|place| self.line(*place)).all(|line| line.is_over(from) && line.cancelled.is_none())
            && let Some(first) = places.first()
        {
            return Err(self.over(*first));
        }
        for place in places {
            let stays = self.renewal_stays(place);
            self.edit(place, change, |line| line.cancel(from) + &stays);
        }
        Ok(order)
    }

    /// A reminder for the confirmation. Empty if the line has no renewal.
    fn renewal_stays(&self, place: Place) -> String {
        let newest = self.newest(place);
        match self.line(newest).start > self.line(place).start {
            true => format!(" (its renewal {} stays as it is)", self.orders[newest.0].id()),
            false => String::new(),
        }
    }

    /// The line with this number, or all.
    pub(super) fn chosen(&self, order: usize, line: Option<u64>) -> Result<Vec<Place>> {
        let indexes = (0..self.orders[order].lines.len()).filter(|n| line.is_none_or(|line| line == *n as u64 + 1));
        let places: Vec<_> = indexes.map(|index| (order, index)).collect();
        if places.is_empty() { Err(self.which_line(order)) } else { Ok(places) }
    }

    pub(super) fn which_line(&self, order: usize) -> CentralError {
        let order = &self.orders[order];
        let lines: Vec<_> = (1..).zip(&order.lines).map(|(n, line)| format!("{n} for {}", line.tag)).collect();
        invalid("line", format!("choose a line of order {}: {}", order.id(), lines.join(", ")))
    }

    fn over(&self, place: Place) -> CentralError {
        let (line, newest) = (self.line(place), self.newest(place));
        let why = match line.cancelled {
            Some(at) => format!("was {}", line.cancellation_in_words(at)),
            None => format!("has the last day {}", line.end.unwrap_or_default().last_day()),
        };
        let next = match self.line(newest).start > line.start {
            true => format!(
                "its last renewal is order {}. To act on the whole subscription, use `licraft central subscription` or \
                 /subscriptions",
                self.orders[newest.0].id()
            ),
            false => "nothing is ordered for the time after that".into(),
        };
        let id = self.orders[place.0].id();
        refused(RefusalReason::InUse, format!("line {} ({}) of order {id} {why}; {next}", place.1 + 1, line.tag))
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

pub fn check_line(quantity: u64, start: Millis, end: Option<Millis>) -> Result<()> {
    if quantity == 0 {
        return Err(invalid("quantity", "the quantity of a line is at least 1; to end a line, cancel it"));
    }
    check_term(quantity, start, end)
}
