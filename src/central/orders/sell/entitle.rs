//! `entitle` says what the quantity of a term shall be. This finds the orders and changes that lead there.

use super::{SetLicense, check_term};
use crate::book::{Book, Context, LineId};
use crate::catalog::{Catalog, Description, PolicyChange};
use crate::day::Day;
use crate::line::{Cut, Edit, OrderLine, Replacement};
use crate::refusal::{Result, invalid, refused};
use documents::{BillingKind, RefusalReason, TermTerms};
use license::Millis;

/// The term that a request means.
struct Meant<'a> {
    tag: &'a str,
    start: Option<Millis>,
    end: Option<Millis>,
    billing: Option<BillingKind>,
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
        let SetLicense { tag, name, quantity, billing, export_controlled, covered_by, policy, .. } = request;
        let policy = self.with_seat_limit(catalog, &tag, policy, context.now);
        // As in release 0.1, a new tag is export-controlled only for this customer. So the catalog gets the name first.
        let named = Description { name, export_controlled: None, covered_by: None, policy: PolicyChange::default() };
        self.describe(catalog, &tag, named)?;
        let own = Description { name: None, export_controlled, covered_by, policy: PolicyChange::default() };
        self.describe(catalog, &tag, own)?;
        self.set_policy(catalog, &tag, policy, context)?;
        let meant = Meant { tag: &tag, start, end, billing };
        match quantity {
            Some(0) => self.remove_term(&meant, context)?,
            Some(quantity) => self.set_term(&meant, quantity, context),
            None if start.or(end).is_none() && billing.is_none() => {}
            None => return Err(invalid("quantity", "the days and the billing of a term need its quantity")),
        }
        Ok(())
    }

    /// The lines of a term, among those that `count`. Without a billing, prepaid ones are meant if there are any.
    fn lines_of(&self, meant: &Meant, count: impl Fn(&OrderLine) -> bool) -> Vec<LineId> {
        let lines: Vec<_> = self.lines(meant.tag).filter(|(_, line)| meant.is(line) && count(line)).collect();
        let prepaid = lines.iter().any(|(_, line)| line.billing == BillingKind::Prepaid);
        let lines = lines.into_iter().filter(|(_, line)| !prepaid || line.billing == BillingKind::Prepaid);
        lines.map(|(id, _)| id).collect()
    }

    fn remove_term(&mut self, meant: &Meant, context: &Context) -> Result<()> {
        let from = meant.moment(context.now);
        let open: Vec<_> = self.lines(meant.tag).filter(|(_, line)| !line.is_over(from)).collect();
        // Cancelled lines count, so that a repeat finds the same ones.
        let ids = match meant.end {
            Some(_) => self.lines_of(meant, |_| true),
            None => open.iter().map(|(id, _)| *id).collect(),
        };
        if ids.is_empty() && !open.is_empty() {
            let lines: Vec<_> = open.iter().map(|(_, line)| line.in_words(context.now)).collect();
            let (customer, lines) = (self.customer(), lines.join(", "));
            let message = format!("{customer} has no term with this last day and billing; it has ordered {lines}");
            return Err(refused(RefusalReason::NotFound, message));
        }
        for id in ids {
            self.edit(id, Edit::Cut(Cut::Cancel(from)), context);
        }
        Ok(())
    }

    fn set_term(&mut self, meant: &Meant, quantity: u64, context: &mut Context) {
        let (now, from) = (context.now, meant.moment(context.now));
        let mut ids = self.lines_of(meant, |line| !line.is_over(from));
        // A term that is sold again must not count twice for the time before its cancellation.
        let former = self.lines(meant.tag).filter(|(_, line)| meant.is(line) && line.is_over(from) && !line.is_void());
        let earliest = former.filter_map(|(_, line)| line.cancelled_at()).max().unwrap_or_default();
        let start = meant.start.unwrap_or_else(|| self.start_of_sale(meant.tag, now)).max(earliest);
        let Some(first) = ids.iter().copied().min_by_key(|id| self.line(*id).start) else {
            let (end, billing) = (meant.end.map(|end| end.0), meant.billing.unwrap_or(BillingKind::Prepaid));
            let mut line = OrderLine::new(meant.tag, &TermTerms { quantity, start: start.0, end, billing, series: 0 });
            if let Some(before) = self.line_before(&line) {
                line.series = before.series;
                line.first_tag.clone_from(&before.first_tag);
            }
            self.add(vec![line], "adds", context);
            return;
        };
        let line = self.line(first);
        // A renewal cannot start before the term that it renews has ended.
        let earlier = self.series(line).filter(|(_, other)| !other.is_void() && other.start < line.start);
        let start = earlier.filter_map(|(_, other)| other.ends()).fold(start, Millis::max);
        let postponed = line.start > now && line.changes().is_empty() && line.quantity == quantity;
        if meant.start.is_some() && (start < line.start || postponed) {
            self.edit(first, Edit::Replace(Replacement::Start(start)), context);
        }
        let from = from.max(self.line(first).start);
        ids.retain(|id| self.line(*id).start <= from);
        // The newest orders take the difference.
        let mut left = quantity;
        for id in &ids {
            let has = self.line(*id).level(from);
            let share = if Some(id) == ids.last() { left } else { has.min(left) };
            left -= share;
            if share == 0 {
                self.edit(*id, Edit::Cut(Cut::Cancel(from)), context);
            } else if share != has {
                let from = self.start_of_change(*id, from, share, now);
                self.edit(*id, Edit::Resize { from, quantity: share }, context);
            }
        }
    }
}
