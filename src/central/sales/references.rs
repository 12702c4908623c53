//! A request with a reference is carried out once.

use super::{find_order, numbered_order, order_reply};
use crate::refusal::{Refusal, Result, check_text, invalid};
use crate::store::{Change, Snapshot, VirtualAccount, key};
use documents::{Digest, RefusalReason};
use orders::{Book, OrderAction, OrderRecord, OrderReply, fingerprint};
use serde::{Deserialize, Serialize};

/// The request that has used a reference.
#[derive(Serialize, Deserialize)]
pub struct Reference {
    pub order: u64,
    pub request: Digest,
    /// For a sale: the digest of its lines, which stays the same when the buyer is renamed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lines: Option<Digest>,
}

impl Reference {
    pub const TABLE: &str = "order-reference";

    pub fn key(reference: &str) -> String {
        key(&[Self::TABLE, reference])
    }
}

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
pub(super) fn repeat(snapshot: &Snapshot, reference: &str, action: &OrderAction) -> Result<Option<Box<OrderReply>>> {
    let Some((number, used)) = find_reference(snapshot, reference)? else { return Ok(None) };
    let Some(order) = numbered_order(snapshot, number)? else { return Ok(None) };
    let id = order.id();
    // A stored digest can include the option `final`.
    let is_same = [fingerprint(action), fingerprint(&(action, "final"))].contains(&used);
    if !is_same && !is_same_sale(snapshot, reference, action, &order)? {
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

/// The warning about a `new` reference that looks like a `known` one.
pub(super) fn reference_warning(new: &str, mut known: impl Iterator<Item = impl AsRef<str>>) -> Option<String> {
    let looks = input::name::look(new);
    known.find(|known| input::name::look(known.as_ref()) == looks).map(|known| similar_reference(new, known.as_ref()))
}

/// Lets `reference` lead to an order that has it as its name.
pub fn reserve_reference(reference: &str, order: &OrderRecord, request: Digest, change: &mut Change) {
    change.batch.put(&Reference::key(reference), &Reference { order: order.number, request, lines: None });
}

/// Records the reference of `action`, if it has one. `index` is the order of its reply.
pub(super) fn record_reference(
    book: &mut Book,
    before: &Book,
    index: usize,
    action: &OrderAction,
    change: &mut Change,
) {
    let Some(reference) = action.reference() else { return };
    let order = book.record_reference(before, index, reference, &change.context()).number;
    let lines = if let OrderAction::Add(sale) = action { Some(fingerprint(&sale.lines)) } else { None };
    change.batch.put(&Reference::key(reference), &Reference { order, request: fingerprint(action), lines });
}
