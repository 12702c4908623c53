//! Carries out a [`Booking`]: the steps that all actions share.

use super::references::repeat;
use super::{Book, Booking, OrderAction, OrderReply, Sale, book_of, book_with, find_order, find_subscription};
use crate::catalog::{Catalog, load_catalog};
use crate::fingerprint::fingerprint;
use crate::refusal::{Result, refused};
use crate::store::{Change, FormerName, SmartAccount, Snapshot, VirtualAccount};
use documents::RefusalReason;
use license::Millis;

pub fn apply_order(snapshot: &Snapshot, mut booking: Booking, change: &mut Change) -> Result<Box<OrderReply>> {
    let change = if booking.options.dry_run { &mut change.clone() } else { change };
    let identity = identify(snapshot, &mut booking.action)?;
    if let Some(reference) = identity.reference()
        && let Some(repeat) = repeat(snapshot, reference, &booking.action, fingerprint(&identity))?
    {
        return Ok(repeat);
    }
    let (before, named) = find_book(snapshot, &booking.action)?;
    let mut book = before.clone();
    let mut catalog = load_catalog(snapshot)?;
    let now = change.now;
    change.now = booking.effective_time(&before, named, change)?;
    let (index, mut warnings) = book.act(named, booking.action, &mut catalog, change, now)?;
    change.now = now;
    catalog.save(change);
    warnings.extend(book.rule_warnings(&before, &catalog));
    warnings.extend(identity.reference().and_then(|reference| before.reference_warning(reference)));
    let quote = book.quote(&before, &snapshot.usage(&book.account)?, warnings, now);
    if booking.options.quote.is_some_and(|confirmed| confirmed != quote.id) {
        let message = "the result is no longer the one that you confirmed. Nothing was booked; check it again";
        return Err(refused(RefusalReason::Changed, message));
    }
    let news = book.news(&before).join(" ");
    book.record_reference(&before, index, &identity, change);
    book.save(&before, change)?;
    let done = if news.is_empty() {
        format!("Order {}: nothing to change.", book.orders[index].id())
    } else {
        change.audit(identity.names().0, &format!("{}: {news}", book.customer()));
        news
    };
    let mut reply = book.reply(index, &done, now);
    if matches!(identity, OrderAction::Add(_)) {
        let lines = &book.orders[index].lines;
        let mut holdings = reply.holdings.clone();
        let starts = |tag: &str| lines.iter().find(|line| line.tag == tag).map_or(now, |line| line.start.max(now));
        book.spell_out_rules(&mut holdings, starts);
        reply.done = book.confirmation(&done, &holdings);
    }
    reply.quote = Some(quote);
    Ok(reply)
}

/// Names the order of `action` by its id. Returns the form of the action by which a repeat is recognized.
fn identify(snapshot: &Snapshot, action: &mut OrderAction) -> Result<OrderAction> {
    use OrderAction as A;
    match action {
        A::Renew(name, _) | A::Change(name, _) | A::Cancel(name, _) => *name = find_order(snapshot, name)?.id(),
        A::Subscription(name, _) => *name = find_subscription(snapshot, name)?.id(),
        A::Add(_) => {}
    }
    let mut identity = action.clone();
    if let A::Add(Sale { smart_account, virtual_account, virtual_account_id: Some(_), .. }) = &mut identity {
        // The names may change between two attempts.
        smart_account.clear();
        virtual_account.clear();
    }
    Ok(identity)
}

/// The book that `action` changes, and the index of the order that it names.
fn find_book(snapshot: &Snapshot, action: &OrderAction) -> Result<(Book, usize)> {
    use OrderAction as A;
    match action {
        A::Add(sale) => Ok((book_of(snapshot, buyer_of(snapshot, sale)?)?, 0)),
        A::Renew(id, _) | A::Change(id, _) | A::Cancel(id, _) | A::Subscription(id, _) => {
            let deleted = || refused(RefusalReason::InUse, format!("the account of order {id} was deleted"));
            book_with(snapshot, &find_order(snapshot, id)?)?.ok_or_else(deleted)
        }
    }
}

impl Book {
    /// Returns the index of the order for the reply, and warnings. In a replay, `real_time` is after `change.now`.
    fn act(
        &mut self,
        named: usize,
        action: OrderAction,
        catalog: &mut Catalog,
        change: &mut Change,
        real_time: Millis,
    ) -> Result<(usize, Vec<String>)> {
        let index = match action {
            OrderAction::Add(sale) => self.sell(catalog, sale.lines, change)?,
            OrderAction::Renew(_, asked) => self.renew(named, &asked, change)?,
            OrderAction::Change(_, asked) => self.change(named, &asked, change)?,
            OrderAction::Cancel(_, asked) => self.cancel(named, &asked, change)?,
            OrderAction::Subscription(_, asked) => {
                asked.event().check(real_time)?;
                return Ok((named, self.update_subscription(named, &asked, catalog, change)?));
            }
        };
        Ok((index, Vec::new()))
    }
}

pub fn preview_order(snapshot: &Snapshot, booking: Booking) -> Result<Box<OrderReply>> {
    apply_order(snapshot, booking, &mut Change::new(snapshot.meta()?, snapshot.now, ""))
}

pub fn buyer_of(snapshot: &Snapshot, sale: &Sale) -> Result<VirtualAccount> {
    let Some(id) = sale.virtual_account_id else {
        refuse_former_name(snapshot, &sale.smart_account)?;
        refuse_moved_site(snapshot, sale)?;
        return snapshot.virtual_account(&sale.smart_account, &sale.virtual_account);
    };
    let unknown = || refused(RefusalReason::NotFound, format!("no virtual account has the id {id}; see GET /accounts"));
    snapshot.virtual_account_by_id(id)?.ok_or_else(unknown)
}

/// Otherwise the error would advise creating the customer a second time.
fn refuse_former_name(snapshot: &Snapshot, name: &str) -> Result<()> {
    if snapshot.bytes(&SmartAccount::key(name))?.is_some() {
        return Ok(());
    }
    for id in FormerName::Customer(name).holders(snapshot)? {
        if let Some(customer) = snapshot.smart_account_by_id(id)? {
            let message = format!("the customer {name} was renamed to {}; order with the new name", customer.name);
            return Err(refused(RefusalReason::NotFound, message));
        }
    }
    Ok(())
}

fn refuse_moved_site(snapshot: &Snapshot, sale: &Sale) -> Result<()> {
    let Some(site) = snapshot.moved_site(&sale.smart_account, &sale.virtual_account)? else { return Ok(()) };
    let message = format!(
        "{}/{} has moved to {}/{}; order with the new names",
        sale.smart_account, sale.virtual_account, site.smart_account, site.name
    );
    Err(refused(RefusalReason::NotFound, message))
}
