//! What has happened to each subscription, whichever request has caused it.

use crate::book::{Book, LineId};
use crate::line::{End, OrderLine};
use license::Millis;
use std::collections::BTreeSet;

/// One kind of change of a subscription, in the order in which they are announced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Happening {
    Added,
    Reactivated,
    Resumed,
    Renewed,
    Changed,
    Cancelled,
    Suspended,
}

/// The changes of one subscription.
pub struct Changes {
    /// The indexes of its orders, oldest first.
    pub orders: Vec<usize>,
    pub happenings: BTreeSet<Happening>,
    /// In words.
    pub news: String,
}

impl Happening {
    /// The kind of its event.
    #[must_use]
    pub const fn kind(self) -> &'static str {
        match self {
            Self::Added => "order-added",
            Self::Reactivated => "order-reactivated",
            Self::Resumed => "order-resumed",
            Self::Renewed => "order-renewed",
            Self::Changed => "order-changed",
            Self::Cancelled => "order-cancelled",
            Self::Suspended => "order-suspended",
        }
    }
}

fn cancellation(line: &OrderLine) -> Option<Millis> {
    if let End::Cancelled { at, .. } = line.end() { Some(at) } else { None }
}

impl Book {
    /// The subscriptions to which something has happened since `before`.
    #[must_use]
    pub fn changes(&self, before: &Self) -> Vec<Changes> {
        let changes = self.subscription_orders().into_iter().filter_map(|orders| {
            let news: Vec<_> = orders.iter().filter_map(|order| self.news_of(*order, before)).collect();
            let mut happenings = BTreeSet::new();
            if before.orders().get(orders[0]).is_none_or(|first| first.lines.is_empty()) {
                happenings.extend((!self.orders()[orders[0]].lines.is_empty()).then_some(Happening::Added));
            } else if !news.is_empty() {
                let lines = orders.iter().flat_map(|order| self.items(*order));
                happenings.extend(lines.flat_map(|id| self.happenings(id, before)));
            }
            (!news.is_empty()).then(|| Changes { orders, happenings, news: news.join(" ") })
        });
        changes.collect()
    }

    fn happenings(&self, id: LineId, before: &Self) -> Vec<Happening> {
        let new = self.line(id);
        let Some(old) = before.find_line(id) else {
            // An add-on and the rest of a term with another license are no renewals.
            let is_rest =
                |(_, old): (LineId, &OrderLine)| old.runs(new.start) && old.ordered_end() == new.ordered_end();
            let is_renewal = id.order >= before.orders().len() && !before.series(new).any(is_rest);
            return vec![if is_renewal { Happening::Renewed } else { Happening::Changed }];
        };
        let has_new_plans = new.next_steps().any(|step| !old.changes().contains(&step))
            || new.next_tag().is_some() && new.next_tag() != old.next_tag();
        let is_withdrawn = |line: &OrderLine| line.is_void() && cancellation(line).is_none();
        let is_changed = has_new_plans
            || (&old.tag, old.start, old.quantity, &old.rules) != (&new.tag, new.start, new.quantity, &new.rules)
            || old.ordered_end() != new.ordered_end()
            || !old.is_void() && is_withdrawn(new)
            || old.changes().iter().filter(|(at, _)| !new.is_over(*at)).copied().ne(new.steps());
        let all = [
            (Happening::Reactivated, cancellation(old).is_some() && new.cancelled_at().is_none()),
            (Happening::Resumed, old.is_suspended() && !new.is_suspended()),
            (Happening::Changed, is_changed),
            (Happening::Cancelled, cancellation(new).is_some() && cancellation(old) != cancellation(new)),
            (Happening::Suspended, !old.is_suspended() && new.is_suspended()),
        ];
        all.into_iter().filter_map(|(happening, is_true)| is_true.then_some(happening)).collect()
    }
}
