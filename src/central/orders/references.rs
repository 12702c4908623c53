//! A request with a reference is carried out once.

use super::{
    Book, OrderAction, OrderRecord, OrderReply, Reference, find_order, numbered_order, order_event, order_reply,
};
use crate::fingerprint::fingerprint;
use crate::refusal::{Refusal, Result, check_text, invalid};
use crate::store::{Change, Snapshot, VirtualAccount};
use documents::{Digest, RefusalReason};

/// Checks a reference. If it was used, returns the number of the order and the digest of the request.
pub fn find_reference(snapshot: &Snapshot, reference: &str) -> Result<Option<(u64, Digest)>> {
    check_text("reference", reference)?;
    if OrderRecord::number_of(reference).is_some() {
        return Err(invalid("reference", format!("{reference} looks like an order's id; use another reference")));
    }
    Ok(snapshot.get::<Reference>(&Reference::key(reference))?.map(|used| (used.order, used.request)))
}

/// The warning about a new reference that looks like an `existing` one.
pub fn similar_reference(new: &str, existing: &str) -> String {
    format!("The reference {new} is another order than {existing}, although they look the same. Check its spelling.")
}

/// Whether `action` is the sale that made `order`, with the buyer's current names or its id.
fn is_same_sale(snapshot: &Snapshot, reference: &str, action: &OrderAction, order: &OrderRecord) -> Result<bool> {
    let OrderAction::Add(sale) = action else { return Ok(false) };
    let named = snapshot.get::<VirtualAccount>(&VirtualAccount::key(&sale.smart_account, &sale.virtual_account))?;
    let buyer = sale.virtual_account_id.or(named.map(|account| account.id));
    let used: Reference = snapshot.require(&Reference::key(reference))?;
    Ok(buyer == Some(order.virtual_account_id) && used.lines == Some(fingerprint(&sale.lines)))
}

/// The reply to a request whose reference was used before.
pub(super) fn repeat(
    snapshot: &Snapshot,
    reference: &str,
    action: &OrderAction,
    request: Digest,
) -> Result<Option<Box<OrderReply>>> {
    let Some((number, used)) = find_reference(snapshot, reference)? else { return Ok(None) };
    let Some(order) = numbered_order(snapshot, number)? else { return Ok(None) };
    let id = order.id();
    if used != request && !is_same_sale(snapshot, reference, action, &order)? {
        let first = order.history.iter().find(|event| event.reference.as_deref() == Some(reference));
        let message = format!(
            "the reference {reference} was used for another request, in order {id} of {}/{}: {}. Nothing was \
             changed; use a new reference, or change that order",
            order.smart_account,
            order.virtual_account,
            first.map_or("", |event| &event.what),
        );
        return Err(Refusal { reason: RefusalReason::Exists, message, field: "reference" }.into());
    }
    let done = format!("{reference} was already carried out, in order {id}. Nothing was changed.");
    let order = match action {
        OrderAction::Subscription(first, _) => find_order(snapshot, first)?,
        _ => order,
    };
    let mut reply = order_reply(snapshot, &order, &done, snapshot.now)?;
    reply.repeated = true;
    Ok(Some(reply))
}

impl Book {
    pub(super) fn reference_warning(&self, new: &str) -> Option<String> {
        let looks = input::name::look(new);
        let mut known = self.orders.iter().filter_map(|order| order.reference.as_deref());
        known.find(|known| input::name::look(known) == looks).map(|known| similar_reference(new, known))
    }

    /// Gives a new order the reference of its `request`.
    pub fn refer(&mut self, index: usize, reference: String, request: Digest, change: &mut Change) {
        let order = &mut self.orders[index];
        order.history.iter_mut().for_each(|event| event.reference = Some(reference.clone()));
        change.batch.put(&Reference::key(&reference), &Reference { order: order.number, request, lines: None });
        order.reference = Some(reference);
    }

    /// Records the reference of `action` in all that has happened since `before`. `index` is the order of its reply.
    pub(super) fn record_reference(
        &mut self,
        before: &Self,
        index: usize,
        (action, request): (&OrderAction, Digest),
        change: &mut Change,
    ) {
        let Some(reference) = action.reference() else { return };
        if self.news(before).is_empty() {
            self.orders[index].history.push(order_event(change, "nothing to change".into()));
        }
        for (n, order) in self.orders.iter_mut().enumerate() {
            let known = before.orders.get(n).map_or(0, |old| old.history.len());
            order.history[known..].iter_mut().for_each(|event| event.reference = Some(reference.to_owned()));
        }
        let is_new = self.orders.len() > before.orders.len();
        let order = &mut self.orders[if is_new { before.orders.len() } else { index }];
        if is_new {
            order.reference = Some(reference.to_owned());
        }
        let lines = if let OrderAction::Add(sale) = action { Some(fingerprint(&sale.lines)) } else { None };
        let used = Reference { order: order.number, request, lines };
        change.batch.put(&Reference::key(reference), &used);
    }
}
