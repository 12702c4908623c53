//! Carries out a [`Booking`]: the steps that all actions share.

use super::buyer::subscriber;
use super::references::{record_reference, reference_warning, repeat, reserve_reference};
use super::{
    Reference, StoredBook, announce_sales, book_of, book_with, find_order, find_subscription, load_catalog,
    save_catalog, sharing_warnings,
};
use crate::refusal::{Refusal, Result, refused};
use crate::store::{Change, FormerName, SmartAccount, Snapshot, VirtualAccount};
use documents::RefusalReason;
use orders::{AddOrder, Booked, Booking, Context, OrderAction, OrderReply, Quote, Shown, fingerprint};

pub fn apply_order(snapshot: &Snapshot, mut booking: Booking, change: &mut Change) -> Result<Box<OrderReply>> {
    let change = if booking.options.dry_run { &mut change.clone() } else { change };
    let identity = identify(snapshot, &mut booking.action)?;
    if let Some(reference) = identity.reference()
        && let Some(repeat) = repeat(snapshot, reference, &identity)?
    {
        return Ok(repeat);
    }
    let mut warnings = Vec::new();
    let (before, named) = find_book(snapshot, &booking.action, change, &mut warnings)?;
    check_shown(booking.options.shown, &before, named)?;
    let mut book = before.clone();
    let mut catalog = load_catalog(snapshot)?;
    let now = change.now;
    let as_of = booking.effective_time(&before, named, change.meta.lost, now)?;
    if let OrderAction::Subscription(_, action) = &booking.action {
        action.event().check(now)?;
    }
    let mut context = Context { now: as_of, ..change.context() };
    let Booked { order: index, warnings: own_warnings, ends_paid_licenses } =
        book.book(&booking.action, named, &mut catalog, &mut context)?;
    let mut new_reference = identity.reference();
    if let (OrderAction::Set(id, _), None) = (&identity, named) {
        reserve_reference(id, &book.orders()[index], fingerprint(id), change);
        new_reference = Some(id.as_str());
    }
    save_catalog(&catalog, change);
    warnings.extend(own_warnings);
    warnings.extend(sharing_warnings(snapshot, &before, &book)?);
    if let Some(new) = new_reference {
        // Only a person mistypes often enough to compare with the references of all customers.
        warnings.extend(match booking.options.shown {
            Some(_) => reference_warning(new, snapshot.names(&[Reference::TABLE])?.iter()),
            None => reference_warning(new, before.orders().iter().filter_map(|order| order.reference.as_ref())),
        });
    }
    let quote = Quote { ends_paid_licenses, ..book.quote(&before, &snapshot.usage(&book.account)?, warnings, now) };
    if booking.options.quote.is_some_and(|confirmed| confirmed != quote.id) {
        let message = "the result is no longer the one that you confirmed. Nothing was booked; check it again";
        return Err(refused(RefusalReason::Changed, message));
    }
    let news = book.news(&before).join(" ");
    record_reference(&mut book, &before, index, &identity, change);
    book.save(&before, change)?;
    let has_news = !news.is_empty();
    let done = if news.is_empty() {
        format!("Order {}: nothing to change.", book.orders()[index].id())
    } else {
        change.audit(identity.name(), &format!("{}: {news}", book.customer()));
        announce_sales(&before, &book, Some(index), change);
        news
    };
    let mut reply = book.reply(index, &done, now);
    let has_warnings = !quote.warnings.is_empty();
    reply.quote = Some(quote);
    if matches!(identity, OrderAction::Add(_)) {
        let lines = &book.orders()[index].lines;
        let mut holdings = reply.holdings.clone();
        let starts = |tag: &str| lines.iter().find(|line| line.tag == tag).map_or(now, |line| line.start.max(now));
        book.spell_out_rules(&mut holdings, starts);
        reply.done = book.confirmation(&done, &holdings);
    }
    if matches!(identity, OrderAction::Set(..)) {
        reply.repeated = !has_news && !has_warnings;
        let mut holdings = reply.holdings.clone();
        holdings
            .iter_mut()
            .filter(|holding| holding.today > 0)
            .for_each(|holding| book.spell_out_overage(holding, now));
        reply.done = book.confirmation(&done, &holdings);
        if snapshot.bytes(&SmartAccount::key(&book.account.smart_account))?.is_none() {
            reply.done += &format!("\n{} is a new customer.", book.account.smart_account);
        }
    }
    for stop in reply.stops_in_words(now) {
        reply.done.extend(["\n", &stop]);
    }
    Ok(reply)
}

/// A form must neither replace a subscription that it took for new, nor undo a change that it has not shown.
fn check_shown(shown: Option<Shown>, book: &StoredBook, first: Option<usize>) -> Result<()> {
    match shown.zip(first) {
        Some((Shown::New, first)) => {
            let name = book.orders()[first].name();
            let owner = book.customer();
            let message = format!("subscription {name} of {owner} already has this ID; edit it, or use a new ID");
            Err(Refusal { reason: RefusalReason::Exists, message, field: "reference" }.into())
        }
        Some((Shown::History(length), first)) if length != book.history_of(first) => {
            let message = "the subscription has changed since you opened this form. Nothing was saved; the form now \
                           shows its present state";
            Err(refused(RefusalReason::Changed, message))
        }
        _ => Ok(()),
    }
}

/// Names the order of `action` by its id. Returns the form of the action by which a repeat is recognized.
fn identify(snapshot: &Snapshot, action: &mut OrderAction) -> Result<OrderAction> {
    use OrderAction as A;
    match action {
        A::Renew(name, _) | A::Change(name, _) | A::Cancel(name, _) => *name = find_order(snapshot, name)?.id(),
        A::Subscription(name, _) => *name = find_subscription(snapshot, name)?.id(),
        _ => {}
    }
    let mut identity = action.clone();
    if let A::Add(AddOrder { smart_account, virtual_account, virtual_account_id: Some(_), .. }) = &mut identity {
        // The names may change between two attempts.
        smart_account.clear();
        virtual_account.clear();
    }
    if let A::Add(sale) = &mut identity {
        // Stored digests are of lines that were perpetual without saying so.
        sale.lines.iter_mut().for_each(|line| line.perpetual = false);
    }
    Ok(identity)
}

/// The book that `action` changes, and the index of the order that it names, if that exists.
fn find_book(
    snapshot: &Snapshot,
    action: &OrderAction,
    change: &mut Change,
    warnings: &mut Vec<String>,
) -> Result<(StoredBook, Option<usize>)> {
    use OrderAction as A;
    match action {
        A::Add(sale) => Ok((book_of(snapshot, buyer_of(snapshot, sale)?)?, None)),
        A::Set(id, state) => {
            state.check(change.now)?;
            subscriber(snapshot, id, state, change, warnings)
        }
        _ => {
            let id = action.subject().unwrap_or_default();
            let deleted = || refused(RefusalReason::InUse, format!("the account of order {id} was deleted"));
            let (book, index) = book_with(snapshot, &find_order(snapshot, id)?)?.ok_or_else(deleted)?;
            Ok((book, Some(index)))
        }
    }
}

pub fn preview_order(snapshot: &Snapshot, booking: Booking) -> Result<Box<OrderReply>> {
    apply_order(snapshot, booking, &mut Change::new(snapshot.meta()?, snapshot.now, ""))
}

pub fn buyer_of(snapshot: &Snapshot, sale: &AddOrder) -> Result<VirtualAccount> {
    let Some(id) = sale.virtual_account_id else {
        refuse_former_name(snapshot, &sale.smart_account)?;
        refuse_moved_site(snapshot, sale)?;
        return snapshot.virtual_account(&sale.smart_account, &sale.virtual_account);
    };
    let unknown = || refused(RefusalReason::NotFound, format!("no virtual account has the id {id}; see GET /accounts"));
    snapshot.virtual_account_by_id(id)?.ok_or_else(unknown)
}

/// Otherwise the error would advise creating the customer a second time.
pub(super) fn refuse_former_name(snapshot: &Snapshot, name: &str) -> Result<()> {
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

fn refuse_moved_site(snapshot: &Snapshot, sale: &AddOrder) -> Result<()> {
    let Some(site) = snapshot.moved_site(&sale.smart_account, &sale.virtual_account)? else { return Ok(()) };
    let message = format!(
        "{}/{} has moved to {}/{}; order with the new names",
        sale.smart_account, sale.virtual_account, site.smart_account, site.name
    );
    Err(refused(RefusalReason::NotFound, message))
}
