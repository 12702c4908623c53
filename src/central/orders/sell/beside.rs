//! Warnings about a single order that concerns what a subscription sells.

use super::OrderAction;
use crate::book::Book;
use input::shell::word;
use license::Millis;

fn set_instead(subscription: &str) -> String {
    format!("To change the subscription itself, use `licraft central subscription set {}`.", word(subscription))
}

impl Book {
    /// The warning about licenses that are sold outside the subscription that has their tag.
    fn warning_beside_subscription(&self, tag: &str, now: Millis) -> Option<String> {
        let subscription = self.subscription_with(tag, now)?;
        let name = subscription.name();
        let quantity: u64 = subscription.items.iter().filter(|item| item.tag == tag).map(|item| item.quantity).sum();
        Some(format!(
            "Subscription {name} has {quantity} of {tag}. This order is not part of it, so the customer gets both. {}",
            set_instead(name)
        ))
    }

    /// The warning about an edit of the order with this index, if the next whole state would undo it.
    fn warning_inside_subscription(&self, order: usize) -> Option<String> {
        let name = self.subscription_of(order).filter(|first| first.newest_state.is_some())?.name();
        let id = self.orders()[order].id();
        Some(format!(
            "Order {id} belongs to subscription {name}, whose next state replaces this. {}",
            set_instead(&name)
        ))
    }

    /// `self` is the book before the action, and `order` the index of the order that the action names.
    pub(super) fn subscription_warnings(&self, action: &OrderAction, order: Option<usize>, now: Millis) -> Vec<String> {
        match action {
            OrderAction::Add(sale) => {
                sale.lines.iter().filter_map(|new| self.warning_beside_subscription(&new.tag, now)).collect()
            }
            OrderAction::Renew(..) | OrderAction::Change(..) | OrderAction::Cancel(..) => {
                order.and_then(|order| self.warning_inside_subscription(order)).into_iter().collect()
            }
            OrderAction::Subscription(..) | OrderAction::Set(..) => Vec::new(),
        }
    }

    /// The same for `entitle`, which has turned this book into `after`.
    #[must_use]
    pub fn entitle_warnings(&self, after: &Self, tag: &str, now: Millis) -> Vec<String> {
        let edited = self.lines(tag).filter(|(id, line)| after.line(*id).terms() != line.terms());
        let mut warnings: Vec<_> = edited.filter_map(|(id, _)| self.warning_inside_subscription(id.order)).collect();
        let order = self.orders().len();
        if order < after.orders().len() {
            // A term that starts when that of a subscription ends is its renewal.
            warnings.extend(after.warning_inside_subscription(order).or(self.warning_beside_subscription(tag, now)));
        }
        warnings
    }
}
