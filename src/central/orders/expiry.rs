//! Terms that end without a renewal.

use super::{Book, OrderLine, OrderRecord, book_with};
use crate::refusal::Result;
use crate::store::{CentralEvent, Change, Index, SEPARATOR, Snapshot, ascending};
use license::Millis;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{ControlFlow, RangeInclusive};

/// Many terms end with the year. Their events come in steps, so that other changes do not wait for all of them.
const ENDS_AT_ONCE: usize = 100;

impl Book {
    /// The lines that end in `period` without a successor, each with its order, number and end. A billing system may
    /// sell the next term as a new order, which counts if it is large enough.
    pub fn unrenewed(
        &self,
        period: RangeInclusive<Millis>,
        now: Millis,
    ) -> Vec<(&OrderRecord, u64, &OrderLine, Millis)> {
        let lines = self.orders.iter().flat_map(|order| (1..).zip(&order.lines).map(move |(n, line)| (order, n, line)));
        let lines: Vec<_> = lines.filter(|(.., line)| !line.is_void()).collect();
        let starts: BTreeSet<_> = lines.iter().map(|(.., line)| (line.item(), line.start)).collect();
        let mut new_sales = BTreeMap::<_, u64>::new();
        for (.., line) in &lines {
            if starts.range((line.item(), Millis(0))..(line.item(), line.start)).next().is_none() {
                *new_sales.entry((&line.tag, line.start)).or_default() += line.quantity;
            }
        }
        let mut found = Vec::new();
        for &(order, number, line) in &lines {
            let Some(end) = line.ends().filter(|end| period.contains(end)) else { continue };
            // A gap that is already closed needs no call.
            let latest = end.max(now);
            if starts.range((line.item(), end)..=(line.item(), latest)).next().is_some() {
                continue;
            }
            let needed = line.level(end);
            match new_sales.range_mut((&line.tag, end)..=(&line.tag, latest)).find(|(_, left)| **left >= needed) {
                Some((_, left)) => *left -= needed,
                None => found.push((order, number, line, end)),
            }
        }
        found
    }
}

/// The next entries of [`Index::OrdersByEnd`] whose time has come, each with the key of its order.
pub fn due_ends(snapshot: &Snapshot) -> Result<Vec<(String, String)>> {
    let future = ascending(snapshot.now.0 + 1);
    let mut due = Vec::new();
    snapshot.walk(Index::OrdersByEnd, &[], &(snapshot.meta()?.announced_ends + SEPARATOR), |entry, key| {
        if *entry >= *future || due.len() >= ENDS_AT_ONCE {
            return Ok(ControlFlow::Break(()));
        }
        due.push((entry.to_owned(), key.to_owned()));
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(due)
}

/// Adds the event `term-ended` for the [`due_ends`].
pub fn announce_ends(snapshot: &Snapshot, change: &mut Change) -> Result<()> {
    for (entry, key) in due_ends(snapshot)? {
        let order: OrderRecord = snapshot.require(&key)?;
        let end = order.lines.iter().filter_map(OrderLine::ends).find(|end| entry.starts_with(&ascending(end.0)));
        change.meta.announced_ends = entry;
        // An order that was entered after its end, or cancelled at once, has had its event.
        let Some(end) = end.filter(|end| order.history.last().is_some_and(|event| event.at < *end)) else { continue };
        let Some((book, _)) = book_with(snapshot, &order)? else { continue };
        let ended = book.unrenewed(end..=end, end).into_iter().filter(|(other, ..)| other.number == order.number);
        let ended: Vec<_> = ended.map(|(_, _, line, _)| format!("{} of {}", line.level(end), line.tag)).collect();
        if !ended.is_empty() {
            change.announce(CentralEvent {
                message: format!(
                    "Order {}: {} expired on {} without a renewal.",
                    order.id(),
                    ended.join(", "),
                    end.last_day()
                ),
                order: Some(order.id()),
                reference: order.reference.clone(),
                ..CentralEvent::about("term-ended", &order.smart_account, Some(&order.virtual_account))
            });
        }
    }
    Ok(())
}
