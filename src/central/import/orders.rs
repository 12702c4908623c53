//! Makes orders of the rows of one virtual account. Each order has a reference, so that none is imported twice.

use super::apply::{Place, Run, Sale};
use crate::day::Day;
use crate::fingerprint::fingerprint;
use crate::orders::{Book, Length, NewLine, OrderRecord, check_term, find_reference};
use crate::refusal::{Result, invalid};
use documents::{BillingKind, Digest};
use indexmap::IndexMap;
use license::Millis;
use std::collections::HashMap;

/// What a row without a reference is known by. The stem stays if its quantity or its end is edited. These references
/// are stored, so their making must never change.
fn made_reference(account: u64, line: &NewLine, seen: &mut HashMap<Digest, u64>) -> String {
    let stem = fingerprint(&(account, &line.tag, line.first_day));
    let content = fingerprint(&(stem, line.quantity, line.last_day, line.days));
    let equal_rows = seen.entry(content).and_modify(|n| *n += 1).or_insert(1);
    format!("import-{}-{}", hex::encode(&stem.0[..4]), hex::encode(&fingerprint(&(content, equal_rows)).0[..4]))
}

fn stem(reference: &str) -> Option<&str> {
    Some(reference.strip_prefix("import-")?.split_once('-')?.0)
}

/// The same in whichever order the rows are.
fn digest(account: u64, sales: &[Sale<'_>]) -> Digest {
    let billing = |line: &NewLine| line.billing.unwrap_or(BillingKind::Prepaid).as_str();
    let lines = sales.iter().map(|(_, l)| (&l.tag, l.quantity, l.first_day, l.last_day, l.days, billing(l)));
    let mut lines: Vec<_> = lines.collect();
    lines.sort_unstable();
    fingerprint(&(account, lines))
}

/// Whether the rows say what the order says today. A shop may have entered it, or somebody has changed both.
fn describe(sales: &[Sale<'_>], order: &OrderRecord, now: Millis) -> bool {
    let mut lines: Vec<_> = order.lines.iter().collect();
    sales.len() == lines.len()
        && sales.iter().all(|(_, new)| {
            let same = lines.iter().position(|line| {
                let first = Day::of(line.start);
                let after = new.days.map(|days| first.start().plus(days.saturating_mul(Millis::DAY)));
                (&line.tag, line.level(now), line.end) == (&new.tag, new.quantity, new.last_day.map(Day::end).or(after))
                    && new.first_day.is_none_or(|day| day == first)
                    && new.billing.is_none_or(|billing| billing == line.billing)
            });
            same.map(|index| lines.swap_remove(index)).is_some()
        })
}

impl<'a> Run<'a> {
    pub fn orders(&mut self, Place { book: before, sales }: &Place<'a>) -> Result<()> {
        let (mut orders, mut seen) = (IndexMap::<_, Vec<_>>::new(), HashMap::new());
        for &(row, line) in sales {
            let reference = row.reference.clone().unwrap_or_else(|| made_reference(before.account.id, line, &mut seen));
            orders.entry(reference).or_default().push((row, line));
        }
        for count in seen.into_values().filter(|count| *count > 1) {
            self.report.note(format!("{} has {count} equal rows. Each is an order of its own.", before.customer()));
        }
        let mut left_over = HashMap::<_, Vec<_>>::new();
        for order in &before.orders {
            if let Some(stem) = order.reference.as_deref().filter(|own| !orders.contains_key(*own)).and_then(stem) {
                left_over.entry(stem).or_default().push(order);
            }
        }
        let (mut book, mut last) = (before.clone(), None);
        for (reference, sales) in orders {
            let (first, digest) = (sales[0].0, digest(before.account.id, &sales));
            let similar = stem(&reference).and_then(|stem| left_over.get(stem)).map_or(&[][..], Vec::as_slice);
            let new = self.is_new(before, (&reference, digest), &sales, similar);
            if self.at(first, new)? == Some(true)
                && let Some(index) = self.sell(&mut book, &sales)?
            {
                book.refer(index, reference, digest, self.change);
                last = Some(first);
            }
        }
        let Some(row) = last else { return Ok(()) };
        let saved = book.save(before, self.change);
        self.at(row, saved).map(drop)
    }

    /// `similar` has the imported orders that this row may have been before it was edited.
    fn is_new(
        &mut self,
        book: &Book,
        (reference, digest): (&str, Digest),
        sales: &[Sale<'a>],
        similar: &[&OrderRecord],
    ) -> Result<bool> {
        let (row, now) = (sales[0].0, self.change.now);
        let refuse = |why: String| Err(invalid("reference", why));
        if let Some(other) = row.reference.as_deref().and_then(|given| self.references.insert(given, row.number)) {
            return refuse(format!("row {other} has this reference for another account; give each its own"));
        }
        let order = match find_reference(self.snapshot, reference)? {
            Some((_, used)) if used == digest => return Ok(false),
            Some((number, _)) => match book.orders.binary_search_by_key(&number, |order| order.number) {
                Ok(index) => Some(&book.orders[index]),
                Err(_) => return refuse("another account has an order with this reference; use a new one".into()),
            },
            None => similar.iter().find(|order| describe(sales, order, now)).or(similar.first()).copied(),
        };
        match order {
            None => Ok(true),
            Some(order) if describe(sales, order, now) => Ok(false),
            Some(order) => refuse(format!(
                "central has this as order {}, with other values, and an import changes no order; change it there, or \
                 give a further purchase a new reference",
                order.id()
            )),
        }
    }

    fn sell(&mut self, book: &mut Book, sales: &[Sale<'a>]) -> Result<Option<usize>> {
        let mut lines = Vec::new();
        // The book checks the terms too, but cannot name the row.
        for &(row, line) in sales {
            let start = line.first_day.map_or(self.change.now, Day::start);
            let checked = Length::of(line.last_day, line.days, None, None)
                .and_then(|length| length.end(start))
                .and_then(|end| check_term(line.quantity, start, end));
            if self.at(row, checked)?.is_some() {
                lines.push(NewLine { billing: line.billing.or(Some(BillingKind::Prepaid)), ..line.clone() });
                self.adds(row, Some(&book.account.name));
            }
        }
        if lines.len() < sales.len() {
            return Ok(None);
        }
        self.report.new.orders += 1;
        let sold = book.sell(&mut self.catalog, lines, self.change);
        self.at(sales[0].0, sold)
    }
}
