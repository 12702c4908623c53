//! Terms that end without a renewal.

use super::LONGEST_MONTH;
use crate::book::{Book, LineId};
use crate::line::{End, OrderLine, TermKind};
use crate::order::OrderRecord;
use license::Millis;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// A line after which nothing is ordered.
pub struct Unrenewed<'a> {
    pub id: LineId,
    pub order: &'a OrderRecord,
    pub line: &'a OrderLine,
    pub end: Millis,
}

impl Book {
    /// Whether a line is a month of a subscription that is expected to renew. Its next end is always near, so that end
    /// is no news.
    #[must_use]
    pub fn renews_monthly(&self, id: LineId) -> bool {
        let line = self.line(id);
        let End::Expires(expiry) = line.end() else { return false };
        let is_monthly = match expiry.kind {
            TermKind::Monthly => true,
            TermKind::Trial => false,
            // An event does not say what a term is, so only a short renewal shows it.
            TermKind::Regular => {
                let is_renewal = self.first_order(id.order) != id.order;
                let is_driven_by_events =
                    self.subscription_of(id.order).is_some_and(|first| first.newest_state.is_none());
                is_renewal && is_driven_by_events && expiry.at <= line.start.plus(LONGEST_MONTH)
            }
        };
        is_monthly && !line.is_suspended()
    }

    /// The lines that end in `period` without a successor. A billing system may sell the next term as a new order, which
    /// counts if it is large enough.
    #[must_use]
    pub fn unrenewed(&self, period: RangeInclusive<Millis>, now: Millis) -> Vec<Unrenewed<'_>> {
        let lines: Vec<_> = self.all_lines().filter(|(_, line)| !line.is_void()).collect();
        let starts: BTreeSet<_> = lines.iter().map(|(_, line)| (line.item(), line.start)).collect();
        let mut new_sales = BTreeMap::<_, u64>::new();
        for (_, line) in &lines {
            let starts_item = starts.range((line.item(), Millis(0))..(line.item(), line.start)).next().is_none();
            if starts_item {
                *new_sales.entry((&line.tag, line.start)).or_default() += line.quantity;
            }
        }
        let mut found = Vec::new();
        for &(id, line) in &lines {
            let Some(end) = line.ends().filter(|end| period.contains(end)) else { continue };
            // A gap that is already closed needs no call.
            let latest = end.max(now);
            if starts.range((line.item(), end)..=(line.item(), latest)).next().is_some() {
                continue;
            }
            let needed = line.level(end);
            match new_sales.range_mut((&line.tag, end)..=(&line.tag, latest)).find(|(_, left)| **left >= needed) {
                Some((_, left)) => *left -= needed,
                None => found.push(Unrenewed { id, order: &self.orders()[id.order], line, end }),
            }
        }
        found
    }
}
