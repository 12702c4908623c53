//! Takes over the books of central's format 6, for the conversion of its store. No other code calls this.

use crate::book::{Book, LineId};
use crate::holdings::{LONGEST_MONTH, losses_of_item};
use crate::line::TermKind;
use crate::order::OrderRecord;
use crate::subscription::BillingPeriod;
use license::Millis;
use std::collections::BTreeMap;

impl Book {
    /// The orders with what format 6 has left unsaid. There, a grace period followed each loss of a line unless it
    /// `was_final`, and the length of a term decided whether its subscription was monthly.
    #[must_use]
    pub fn from_format_6(&self, was_final: impl Fn(LineId, Millis) -> bool) -> Vec<OrderRecord> {
        let mut orders = self.orders().to_vec();
        let mut items = BTreeMap::<_, Vec<_>>::new();
        for (id, line) in self.all_lines() {
            items.entry(line.item()).or_default().push((id, line));
        }
        for lines in items.into_values() {
            let first = lines[0].0.order;
            let is_driven_by_events = orders[first].newest_state.is_none() && !orders[first].subscription.is_empty();
            let lines = losses_of_item(lines);
            for (id, line, losses) in &lines {
                let moments = losses.iter().map(|(_, at)| *at).chain(line.next_steps().map(|(at, _)| at));
                orders[id.order].lines[id.line].with_grace.extend(moments.filter(|at| !was_final(*id, *at)));
            }
            let Some((id, last, _)) = lines.iter().rfind(|(_, line, _)| !line.is_void()) else { continue };
            let is_short = last.ordered_end().is_some_and(|end| end <= last.start.plus(LONGEST_MONTH));
            let is_monthly = match last.kind() {
                TermKind::Monthly => true,
                TermKind::Trial => false,
                TermKind::Regular => is_driven_by_events && id.order != first && is_short,
            };
            // An item that was dropped long ago says nothing about the others.
            if is_monthly && !self.is_dropped(self.item_of(*id)) {
                orders[first].billing_period = Some(BillingPeriod::Monthly);
            }
        }
        orders
    }
}
