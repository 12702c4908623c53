//! `entitle` says what the quantity of a term shall be. This finds the orders and changes that lead there.

use super::{Book, OrderLine, Place, SetLicense, SetPolicy, check_term, load_book};
use crate::catalog::{Description, PolicyChange, load_catalog};
use crate::day::Day;
use crate::refusal::{Result, invalid, refused};
use crate::store::{Change, Snapshot};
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
        (same(line.end) || same(line.ends())) && self.billing.is_none_or(|billing| billing == line.billing)
    }

    /// When the request takes effect. Only a term that is wholly past is changed in the past.
    fn moment(&self, now: Millis) -> Millis {
        let start = self.start.unwrap_or(now);
        if self.end.is_some_and(|end| end <= now) { start } else { start.max(now) }
    }
}

pub fn entitle(snapshot: &Snapshot, asked: SetLicense, change: &mut Change) -> Result<String> {
    let SetLicense { tag, name, quantity, billing, export_controlled, covered_by, policy, .. } = asked;
    if asked.first_day.and(asked.term_start).or(asked.last_day.and(asked.term_end)).is_some() {
        return Err(invalid("", "give first_day or term_start, and last_day or term_end, not both"));
    }
    let start = asked.first_day.map(Day::start).or(asked.term_start);
    let end = asked.last_day.map(Day::end).or(asked.term_end);
    check_term(quantity.unwrap_or_default(), start.unwrap_or(change.now), end)?;
    let before = load_book(snapshot, &asked.smart_account, &asked.virtual_account)?;
    let mut book = before.clone();
    let mut catalog = load_catalog(snapshot)?;
    // As in release 0.1, a new tag is export-controlled only for this customer. So the catalog gets the name first.
    let named = Description { name, export_controlled: None, covered_by: None, policy: Default::default() };
    book.describe(&mut catalog, &tag, named)?;
    book.describe(
        &mut catalog,
        &tag,
        Description { name: None, export_controlled, covered_by, policy: PolicyChange::default() },
    )?;
    book.set_policy(&catalog, &tag, policy, change)?;
    catalog.save(change);
    let meant = Meant { tag: &tag, start, end, billing };
    match quantity {
        Some(0) => book.remove_term(&meant, change)?,
        Some(quantity) => book.set_term(&meant, quantity, change),
        None if start.or(end).is_none() && billing.is_none() => {}
        None => return Err(invalid("quantity", "the days and the billing of a term need its quantity")),
    }
    book.save(&before, change)?;
    let what = quantity.map_or_else(|| tag.clone(), |quantity| format!("{quantity} of {tag}"));
    change.audit("entitle", &format!("{}: {what}", book.customer()));
    let mut holdings = book.holdings(&[&tag], change.now);
    book.spell_out_rules(&mut holdings, |_| change.now);
    let confirmation = book.confirmation(&book.news(&before).join("\n"), &holdings);
    Ok([vec![confirmation], book.new_exceptions(&before), book.reduced_conversions(&before)].concat().join("\n"))
}

pub fn set_policy(snapshot: &Snapshot, asked: SetPolicy, change: &mut Change) -> Result<String> {
    let SetPolicy { smart_account: smart, virtual_account: va, tag, policy } = asked;
    let before = load_book(snapshot, &smart, &va)?;
    if !before.held.contains_key(&tag) {
        let message = format!("{smart}/{va} has no license {tag}; entitle it first");
        return Err(refused(RefusalReason::NotFound, message));
    }
    let mut book = before.clone();
    book.set_policy(&load_catalog(snapshot)?, &tag, policy, change)?;
    book.save(&before, change)?;
    Ok(format!("The policy of {tag} is saved. {smart}/{va} receives it with the next synchronization."))
}

impl Book {
    /// The lines of a term, among those that `count`. Without a billing, prepaid ones are meant if there are any.
    fn lines_of(&self, meant: &Meant, count: impl Fn(&OrderLine) -> bool) -> Vec<Place> {
        let lines: Vec<_> = self.lines(meant.tag).filter(|(_, line)| meant.is(line) && count(line)).collect();
        let prepaid = lines.iter().any(|(_, line)| line.billing == BillingKind::Prepaid);
        let lines = lines.into_iter().filter(|(_, line)| !prepaid || line.billing == BillingKind::Prepaid);
        lines.map(|(place, _)| place).collect()
    }

    fn remove_term(&mut self, meant: &Meant, change: &Change) -> Result<()> {
        let from = meant.moment(change.now);
        let open: Vec<_> = self.lines(meant.tag).filter(|(_, line)| !line.is_over(from)).collect();
        // Cancelled lines count, so that a repeat finds the same ones.
        let places = match meant.end {
            Some(_) => self.lines_of(meant, |_| true),
            None => open.iter().map(|(place, _)| *place).collect(),
        };
        if places.is_empty() && !open.is_empty() {
            let lines: Vec<_> = open.iter().map(|(_, line)| line.in_words(change.now)).collect();
            let (customer, lines) = (self.customer(), lines.join(", "));
            let message = format!("{customer} has no term with this last day and billing; it has ordered {lines}");
            return Err(refused(RefusalReason::NotFound, message));
        }
        places.into_iter().for_each(|place| self.edit(place, change, |line| line.cancel(from)));
        Ok(())
    }

    fn set_term(&mut self, meant: &Meant, quantity: u64, change: &mut Change) {
        let (now, from) = (change.now, meant.moment(change.now));
        let mut places = self.lines_of(meant, |line| !line.is_over(from));
        // A term that is sold again must not count twice for the time before its cancellation.
        let former = self.lines(meant.tag).filter(|(_, line)| meant.is(line) && line.is_over(from) && !line.is_void());
        let earliest = former.filter_map(|(_, line)| line.cancelled).max().unwrap_or_default();
        let start = meant.start.unwrap_or(now).max(earliest);
        let Some(first) = places.iter().copied().min_by_key(|place| self.line(*place).start) else {
            let (end, billing) = (meant.end.map(|end| end.0), meant.billing.unwrap_or(BillingKind::Prepaid));
            let mut line = OrderLine::new(meant.tag, &TermTerms { quantity, start: start.0, end, billing, series: 0 });
            if let Some(before) = self.line_before(&line) {
                line.series = before.series;
                line.first_tag.clone_from(&before.first_tag);
            }
            self.add(vec![line], "adds", change);
            return;
        };
        let line = self.line(first);
        let postponed = line.start > now && line.changes.is_empty() && line.quantity == quantity;
        if meant.start.is_some() && (start < line.start || postponed) {
            self.edit(first, change, |line| {
                line.start = start;
                format!("first day {}", start.day())
            });
        }
        let from = from.max(self.line(first).start);
        places.retain(|place| self.line(*place).start <= from);
        // The newest orders take the difference.
        let mut left = quantity;
        for place in &places {
            let has = self.line(*place).level(from);
            let share = if Some(place) == places.last() { left } else { has.min(left) };
            left -= share;
            if share == 0 {
                self.edit(*place, change, |line| line.cancel(from));
            } else if share != has {
                self.edit(*place, change, |line| line.set_quantity(from, share));
            }
        }
    }
}
