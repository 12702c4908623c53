//! Starts a subscription, and its items.

use super::NewLine;
use crate::book::{Book, Context};
use crate::catalog::{Catalog, Description, PolicyChange, check_license};
use crate::day::Day;
use crate::length::Length;
use crate::line::{Expiry, OrderLine, TermKind};
use crate::order::OrderRecord;
use crate::refusal::{Result, invalid};
use crate::subscription::BillingPeriod;
use documents::{BillingKind, TermTerms};
use license::{MAX_COUNT, Millis};

impl Book {
    /// Adds a subscription with these items, and returns the index of its first order.
    pub fn sell(
        &mut self,
        catalog: &mut Catalog,
        request: Vec<NewLine>,
        billing_period: Option<BillingPeriod>,
        context: &mut Context,
    ) -> Result<usize> {
        if !(1..=OrderRecord::MAX_LINES).contains(&request.len()) {
            return Err(invalid("lines", format!("an order has 1 to {} lines", OrderRecord::MAX_LINES)));
        }
        let kind = TermKind::of(billing_period);
        let lines = request.into_iter().map(|new| self.first_term(catalog, new, (None, kind), context.now));
        let lines = lines.collect::<Result<_>>()?;
        let first = self.add(lines, "adds", context);
        if let Some(period) = billing_period {
            self.set_billing_period(first, period, context);
        }
        Ok(first)
    }

    /// The line that starts an item of the subscription with this `first` order, whose paid terms are of this `kind`.
    pub(crate) fn first_term(
        &mut self,
        catalog: &mut Catalog,
        mut new: NewLine,
        (first, kind): (Option<usize>, TermKind),
        now: Millis,
    ) -> Result<OrderLine> {
        let tag = &new.tag;
        let start = new.first_day.map_or_else(|| self.start_of_sale(tag, now), Day::start);
        let length = Length::of(new.last_day, new.days, new.months, new.years)?;
        let end = length.end(start)?;
        check_line(new.quantity, start, end)?;
        check_perpetual(tag, end, new.perpetual)?;
        if new.trial && new.perpetual {
            return Err(invalid("last day", "a trial cannot be perpetual; give its last day"));
        }
        new.policy = self.with_defaults(catalog, tag, new.policy, start);
        // The order that introduces a tag defines the license, so its rules also hold for later orders.
        let policy = if catalog.get(tag).is_none() { std::mem::take(&mut new.policy) } else { PolicyChange::default() };
        let NewLine { name, export_controlled, covered_by, .. } = new;
        self.describe(catalog, tag, Description { name, export_controlled, covered_by, policy })?;
        let billing = new.billing.unwrap_or_else(|| self.last_billing(tag));
        let term = TermTerms { quantity: new.quantity, start: start.0, end: None, billing, series: 0 };
        let kind = if new.trial { TermKind::Trial } else { kind };
        let anniversary = length.anniversary(start, None);
        let mut line = OrderLine::new(tag, &term).expiring(end.map(|at| Expiry { at, kind, anniversary }));
        line.rules = self.rules_for(&line, new.policy, first, now)?;
        Ok(line)
    }

    fn last_billing(&self, tag: &str) -> BillingKind {
        self.orders()
            .iter()
            .flat_map(|order| &order.lines)
            .rfind(|line| line.tag == tag)
            .map_or(BillingKind::Prepaid, |line| line.billing)
    }

    /// Lets the customer have a license of the catalog.
    pub(crate) fn describe_as_listed(&mut self, catalog: &mut Catalog, tag: &str) -> Result<()> {
        if catalog.get(tag).is_none() {
            let message = format!("the catalog has no license {tag:?}; add it with `licraft central catalog set`");
            return Err(invalid("license tag", message));
        }
        let as_listed =
            Description { name: None, export_controlled: None, covered_by: None, policy: PolicyChange::default() };
        self.describe(catalog, tag, as_listed)
    }
}

/// A forgotten end must not give licenses away for ever.
pub fn check_perpetual(tag: &str, end: Option<Millis>, is_perpetual: bool) -> Result<()> {
    match (end, is_perpetual) {
        (None, false) => Err(invalid(
            "last day",
            format!(
                "{tag} has no end; give its last day, or say that it is perpetual (--perpetual, or \"perpetual\": true)"
            ),
        )),
        (Some(_), true) => Err(invalid("last day", format!("give the end of {tag}, or choose perpetual, not both"))),
        _ => Ok(()),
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
