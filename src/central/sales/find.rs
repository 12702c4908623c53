//! Finds orders in the store.

use super::books::number_key;
use super::{Reference, StoredBook, book_of};
use crate::caller::Caller;
use crate::refusal::{CentralError, Result, invalid, refused};
use crate::store::{Index, Page, SEPARATOR, SmartAccount, Snapshot, VirtualAccount, Window, ascending, descending};
use documents::RefusalReason;
use license::Millis;
use orders::{FindOrders, OrderRecord, OrderReply, OrderRow};

fn unknown_order(name: &str) -> CentralError {
    let message = format!("no order has the id or reference {name:?}; see `licraft central order book`");
    refused(RefusalReason::NotFound, message)
}

pub fn numbered_order(snapshot: &Snapshot, number: u64) -> Result<Option<OrderRecord>> {
    let Some(key) = snapshot.get::<String>(&number_key(number))? else { return Ok(None) };
    Ok(snapshot.get(&key)?)
}

/// The reference of a change names no order: who cancels it does not mean the whole order.
pub fn find_order(snapshot: &Snapshot, name: &str) -> Result<OrderRecord> {
    let found = match (OrderRecord::number_of(name), snapshot.get::<Reference>(&Reference::key(name))?) {
        (Some(number), _) => numbered_order(snapshot, number)?,
        (None, Some(used)) => numbered_order(snapshot, used.order)?.filter(|o| o.reference.as_deref() == Some(name)),
        (None, None) => None,
    };
    found.ok_or_else(|| unknown_order(name))
}

/// The book of an order, and its index there. `None` if its account was deleted.
pub fn book_with(snapshot: &Snapshot, order: &OrderRecord) -> Result<Option<(StoredBook, usize)>> {
    let key = VirtualAccount::key(&order.smart_account, &order.virtual_account);
    let Some(account) = snapshot.get(&key)? else { return Ok(None) };
    let book = book_of(snapshot, account)?;
    let index = book.orders().iter().position(|known| known.number == order.number);
    Ok(index.map(|index| (book, index)))
}

pub fn order_reply(snapshot: &Snapshot, order: &OrderRecord, done: &str, now: Millis) -> Result<Box<OrderReply>> {
    let Some((book, index)) = book_with(snapshot, order)? else {
        let done = format!("{done}\nThe account of this order was deleted.").trim_start().to_owned();
        return Ok(Box::new(OrderReply {
            order: order.row(now),
            holdings: Vec::new(),
            repeated: false,
            done,
            renewals: Vec::new(),
            quote: None,
        }));
    };
    Ok(book.reply(index, done, now))
}

/// The first order of the subscription to which the named order belongs.
pub fn find_subscription(snapshot: &Snapshot, name: &str) -> Result<OrderRecord> {
    let order = find_order(snapshot, name)?;
    let Some((book, index)) = book_with(snapshot, &order)? else { return Ok(order) };
    Ok(book.orders()[book.first_order(index)].clone())
}

/// The book of the subscription to which the named order belongs, and the index of its first order.
pub fn subscription_book(snapshot: &Snapshot, name: &str) -> Result<(StoredBook, usize)> {
    let deleted = || refused(RefusalReason::InUse, format!("the account of subscription {name} was deleted"));
    let (book, index) = book_with(snapshot, &find_order(snapshot, name)?)?.ok_or_else(deleted)?;
    let first = book.first_order(index);
    Ok((book, first))
}

pub fn show_order(snapshot: &Snapshot, caller: &Caller, name: &str, now: Millis) -> Result<Box<OrderReply>> {
    show(snapshot, caller, name, find_order(snapshot, name)?, now)
}

pub fn show_subscription(snapshot: &Snapshot, caller: &Caller, name: &str) -> Result<Box<OrderReply>> {
    show(snapshot, caller, name, find_subscription(snapshot, name)?, snapshot.now)
}

fn show(snapshot: &Snapshot, caller: &Caller, name: &str, order: OrderRecord, now: Millis) -> Result<Box<OrderReply>> {
    if snapshot.own_account(caller)?.is_some_and(|own| own.id != order.smart_account_id) {
        return Err(unknown_order(name));
    }
    order_reply(snapshot, &order, "", now)
}

/// Newest first.
pub fn order_book(snapshot: &Snapshot, caller: &Caller, wanted: &FindOrders, now: Millis) -> Result<Vec<OrderRow>> {
    let scope = Scope::of(snapshot, caller, wanted.smart_account.as_deref(), wanted.virtual_account.as_deref())?;
    let before = wanted.before.as_deref().map_or(Some(u64::MAX), OrderRecord::number_of);
    let before = before.ok_or_else(|| invalid("before", "before takes the id of an order, such as ord_17"))?;
    let (index, value) = match (scope.customer.as_deref(), wanted.license.as_deref()) {
        (None, None) => (Index::Orders, None),
        (None, tag) => (Index::OrdersByLicense, tag),
        (id, _) => (Index::OrdersByCustomer, id),
    };
    let matches = |order: &OrderRecord| {
        scope.has(&order.smart_account, &order.virtual_account, Some(order.virtual_account_id))
            && wanted.license.as_ref().is_none_or(|tag| order.lines.iter().any(|line| line.tag == *tag))
    };
    let from = descending(before.saturating_sub(1));
    let orders = snapshot.find(index, value.as_slice(), &from, wanted.limit.unwrap_or(u64::MAX), matches)?;
    Ok(orders.iter().map(|order| order.row(now)).collect())
}

/// The accounts whose orders a caller wants and may see. Ids decide, and names only for deleted accounts.
pub struct Scope<'a> {
    /// The id, as in an index.
    pub customer: Option<String>,
    deleted_customer: Option<&'a str>,
    virtual_account: Option<&'a str>,
    virtual_account_id: Option<u64>,
}

impl<'a> Scope<'a> {
    pub fn of(
        snapshot: &Snapshot,
        caller: &Caller,
        smart: Option<&'a str>,
        virtual_account: Option<&'a str>,
    ) -> Result<Self> {
        let name = smart.unwrap_or_default();
        let named = snapshot.get::<SmartAccount>(&SmartAccount::key(name))?.filter(|_| caller.sees(name));
        let account =
            snapshot.get::<VirtualAccount>(&VirtualAccount::key(name, virtual_account.unwrap_or_default()))?;
        Ok(Self {
            deleted_customer: smart.filter(|_| named.is_none()),
            customer: snapshot.own_account(caller)?.or(named).map(|customer| ascending(customer.id)),
            virtual_account,
            virtual_account_id: account.map(|account| account.id),
        })
    }

    /// For a record that the index has under [`Self::customer`].
    pub fn has(&self, smart: &str, va: &str, va_id: Option<u64>) -> bool {
        let renamed = va_id.is_some() && va_id == self.virtual_account_id;
        self.deleted_customer.is_none_or(|name| name == smart)
            && (renamed || self.virtual_account.is_none_or(|name| name == va))
    }
}

/// The lines of all orders, newest order first. Each row is an order with only that line.
pub fn list_order_lines(snapshot: &Snapshot, window: Window) -> Result<Page<OrderRow>> {
    let page = snapshot.entries(Index::OrderLines, &[], window)?;
    let mut rows = Vec::new();
    for entries in page.rows.chunk_by(|a, b| a.1 == b.1) {
        let (entry, key) = &entries[0];
        let first = entry.rsplit(SEPARATOR).next().and_then(|line| line.parse().ok()).unwrap_or(0);
        rows.extend(snapshot.require::<OrderRecord>(key)?.row(snapshot.now).split().skip(first).take(entries.len()));
    }
    Ok(Page { rows, total: page.total })
}
