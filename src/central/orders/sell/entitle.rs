//! `entitle` says what the quantity of a term shall be. This finds the terms that it means.

use super::{SetLicense, check_perpetual, check_term};
use crate::book::{Book, Context, LineId};
use crate::catalog::{Catalog, Description, PolicyChange};
use crate::day::Day;
use crate::line::OrderLine;
use crate::refusal::{Result, invalid, refused};
use crate::subscription::{Ending, OneTerm, Paid, Span, Wanted, shares};
use documents::{BillingKind, RefusalReason, TermTerms};
use license::Millis;

/// The term that a request means.
struct Meant<'a> {
    tag: &'a str,
    start: Option<Millis>,
    end: Option<Millis>,
    billing: Option<BillingKind>,
    is_perpetual: bool,
}

impl Meant<'_> {
    fn is(&self, line: &OrderLine) -> bool {
        // A program may have given a moment of the last day, where a person gives the day.
        let same = |end: Option<Millis>| match (end, self.end) {
            (Some(a), Some(b)) => a == b || Day::before(a.min(b)).end() == a.max(b),
            (a, b) => a == b,
        };
        (same(line.ordered_end()) || same(line.ends())) && self.billing.is_none_or(|billing| billing == line.billing)
    }

    /// When the request takes effect. Only a term that is wholly past is changed in the past.
    fn moment(&self, now: Millis) -> Millis {
        let start = self.start.unwrap_or(now);
        if self.end.is_some_and(|end| end <= now) { start } else { start.max(now) }
    }
}

impl SetLicense {
    /// The first moment of the term, and the first one after it, as far as the request gives them.
    fn term(&self, now: Millis) -> Result<(Option<Millis>, Option<Millis>)> {
        if self.first_day.and(self.term_start).or(self.last_day.and(self.term_end)).is_some() {
            return Err(invalid("", "give first_day or term_start, and last_day or term_end, not both"));
        }
        let start = self.first_day.map(Day::start).or(self.term_start);
        let end = self.last_day.map(Day::end).or(self.term_end);
        check_term(self.quantity.unwrap_or_default(), start.unwrap_or(now), end)?;
        Ok((start, end))
    }
}

impl Book {
    pub fn entitle(&mut self, request: SetLicense, catalog: &mut Catalog, context: &mut Context) -> Result<()> {
        let (start, end) = request.term(context.now)?;
        let SetLicense { tag, name, quantity, billing, export_controlled, covered_by, policy, perpetual, .. } = request;
        let policy = self.with_defaults(catalog, &tag, policy, context.now);
        // As in release 0.1, a new tag is export-controlled only for this customer. So the catalog gets the name first.
        let named = Description { name, export_controlled: None, covered_by: None, policy: PolicyChange::default() };
        self.describe(catalog, &tag, named)?;
        let own = Description { name: None, export_controlled, covered_by, policy: PolicyChange::default() };
        self.describe(catalog, &tag, own)?;
        self.set_policy(catalog, &tag, policy, context)?;
        let meant = Meant { tag: &tag, start, end, billing, is_perpetual: perpetual };
        match quantity {
            Some(0) => self.remove_term(&meant, catalog, context),
            Some(quantity) => self.set_term(&meant, quantity, catalog, context),
            None if start.or(end).is_none() && billing.is_none() && !perpetual => Ok(()),
            None => Err(invalid("quantity", "the days and the billing of a term need its quantity")),
        }
    }

    /// The lines of a term, among those that `count`. Without a billing, prepaid ones are meant if there are any.
    fn lines_of(&self, meant: &Meant, count: impl Fn(&OrderLine) -> bool) -> Vec<LineId> {
        let lines: Vec<_> = self.lines(meant.tag).filter(|(_, line)| meant.is(line) && count(line)).collect();
        let prepaid = lines.iter().any(|(_, line)| line.billing == BillingKind::Prepaid);
        let lines = lines.into_iter().filter(|(_, line)| !prepaid || line.billing == BillingKind::Prepaid);
        lines.map(|(id, _)| id).collect()
    }

    fn remove_term(&mut self, meant: &Meant, catalog: &mut Catalog, context: &mut Context) -> Result<()> {
        let from = meant.moment(context.now);
        let open: Vec<_> = self.lines(meant.tag).filter(|(_, line)| !line.is_over(from)).collect();
        // Cancelled lines count, so that a repeat finds the same ones.
        let ids = match meant.end {
            None if !meant.is_perpetual => open.iter().map(|(id, _)| *id).collect(),
            _ => self.lines_of(meant, |_| true),
        };
        if ids.is_empty() && !open.is_empty() {
            let lines: Vec<_> = open.iter().map(|(_, line)| line.in_words(context.now)).collect();
            let (customer, lines) = (self.customer(), lines.join(", "));
            let message = format!("{customer} has no term with this last day and billing; it has ordered {lines}");
            return Err(refused(RefusalReason::NotFound, message));
        }
        let cancelled = |id: LineId| Wanted { term: Some(id.into()), ..Wanted::share(from, 0) };
        ids.into_iter().try_for_each(|id| self.want(id, cancelled(id), catalog, context))
    }

    fn set_term(&mut self, meant: &Meant, quantity: u64, catalog: &mut Catalog, context: &mut Context) -> Result<()> {
        let now = context.now;
        let from = meant.moment(now);
        let mut ids = self.lines_of(meant, |line| !line.is_over(from));
        // A term that is sold again must not count twice for the time before its cancellation.
        let former = self.lines(meant.tag).filter(|(_, line)| meant.is(line) && line.is_over(from) && !line.is_void());
        let start = meant.start.unwrap_or_else(|| self.start_of_sale(meant.tag, now));
        let start = former.filter_map(|(_, line)| line.cancelled_at()).fold(start, Millis::max);
        let Some(first) = ids.iter().copied().min_by_key(|id| self.line(*id).start) else {
            return self.add_term(meant, (start, quantity), catalog, context);
        };
        let line = self.line(first);
        // A renewal cannot start before the term that it renews has ended.
        let earlier = self.series(line).filter(|(_, other)| !other.is_void() && other.start < line.start);
        let start = earlier.filter_map(|(_, other)| other.ends()).fold(start, Millis::max);
        let postponed = line.start > now && line.changes().is_empty() && line.quantity == quantity;
        if meant.start.is_some() && (start < line.start || postponed) {
            let term = Some(OneTerm { start: Some(start), ..first.into() });
            self.want(first, Wanted { term, ..Wanted::default() }, catalog, context)?;
        }
        let from = from.max(self.line(first).start);
        ids.retain(|id| self.line(*id).start <= from);
        let held: Vec<_> = ids.iter().map(|id| self.line(*id).level(from)).collect();
        for ((id, has), share) in ids.into_iter().zip(&held).zip(shares(&held, quantity)) {
            if share != *has {
                self.want(id, Wanted { term: Some(id.into()), ..Wanted::share(from, share) }, catalog, context)?;
            }
        }
        Ok(())
    }

    /// A term that starts when another one expires is its renewal. Any other starts a subscription.
    fn add_term(
        &mut self,
        meant: &Meant,
        (start, quantity): (Millis, u64),
        catalog: &mut Catalog,
        context: &mut Context,
    ) -> Result<()> {
        check_perpetual(meant.tag, meant.end, meant.is_perpetual)?;
        let billing = meant.billing.unwrap_or(BillingKind::Prepaid);
        let term = TermTerms { quantity, start: start.0, end: meant.end.map(|end| end.0), billing, series: 0 };
        let line = OrderLine::new(meant.tag, &term);
        let Some((before, _)) = self.line_before(&line).filter(|(_, before)| before.ordered_end() == Some(start))
        else {
            self.add(vec![line], "adds", context);
            return Ok(());
        };
        let span = meant.end.map_or(Span::Perpetual, Span::Until);
        let paid =
            Paid { start: Some(start), span, quantity: Some(quantity), billing: Some(billing), ..Paid::default() };
        let license = Some((start, meant.tag));
        self.want(
            before,
            Wanted { paid: Some(paid), license, ending: Some(Ending::GoesOn), ..Wanted::default() },
            catalog,
            context,
        )
    }

    /// Decides about the item that has this line.
    fn want(&mut self, id: LineId, wanted: Wanted, catalog: &mut Catalog, context: &mut Context) -> Result<()> {
        let item = self.item_of(id);
        self.update(id.order, catalog, context, |update| update.decide(item, wanted)).map(drop)
    }
}
