//! The events of sales. They follow from what has changed, so every way to sell raises the same ones.

use crate::store::{CentralEvent, Change};
use orders::{Book, Changes};

/// An event names the order with the index `named`, if the request was about one, and else the subscription's first.
pub fn announce_sales(before: &Book, after: &Book, named: Option<usize>, change: &mut Change) {
    for Changes { orders, happenings, news } in after.changes(before) {
        let own = named.filter(|named| orders.contains(named)).unwrap_or(orders[0]);
        let of_orders = happenings.into_iter().map(|happening| (happening.kind(), own));
        for (kind, order) in of_orders.chain([("subscription-changed", orders[0])]) {
            let order = &after.orders()[order];
            change.announce(CentralEvent {
                message: news.clone(),
                order: Some(order.id()),
                reference: order.reference.clone(),
                ..CentralEvent::about(kind, &order.smart_account, Some(&order.virtual_account))
            });
        }
    }
}
