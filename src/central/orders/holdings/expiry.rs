//! Terms and maintenance that end without a renewal.

use crate::book::{Book, LineId};
use crate::day::Day;
use crate::line::{End, OrderLine};
use crate::order::OrderRecord;
use crate::subscription::BillingPeriod;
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
        let goes_on = matches!(line.end(), End::Expires(_)) && !line.is_trial() && !line.is_suspended();
        goes_on && self.orders()[self.first_order(id.order)].billing_period == Some(BillingPeriod::Monthly)
    }

    /// The last terms that outlast their maintenance, with the end of the maintenance.
    #[must_use]
    pub fn outlasting_maintenance(&self, now: Millis) -> Vec<Unrenewed<'_>> {
        let found = self.all_lines().filter_map(|(id, line)| {
            let policy = line.rules.iter().fold(self.base_policy(&line.tag), |policy, rules| rules.applied_to(policy));
            let end = policy.maintenance_until?.parse::<Day>().ok()?.end();
            let outlasts = !line.is_over(end.max(now)) && self.newest(id) == id;
            outlasts.then(|| Unrenewed { id, order: &self.orders()[id.order], line, end })
        });
        found.collect()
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
