//! Carries out a [`Booking`]: the steps that all actions share.

use super::references::repeat;
use super::{
    Book, Booking, Loss, OrderAction, OrderReply, Place, Sale, SubscriptionAction, book_of, book_with, find_order,
    find_subscription, subscriber,
};
use crate::catalog::{Catalog, load_catalog};
use crate::fingerprint::fingerprint;
use crate::refusal::{Result, invalid, refused};
use crate::store::{Change, FormerName, SmartAccount, Snapshot, VirtualAccount};
use documents::RefusalReason;
use license::Millis;

pub fn apply_order(snapshot: &Snapshot, mut booking: Booking, change: &mut Change) -> Result<Box<OrderReply>> {
    let change = if booking.options.dry_run { &mut change.clone() } else { change };
    let identity = identify(snapshot, &mut booking.action)?;
    let is_final = booking.options.is_final;
    let digest = if is_final { fingerprint(&(&identity, "final")) } else { fingerprint(&identity) };
    if let Some(reference) = identity.reference()
        && let Some(repeat) = repeat(snapshot, reference, &booking.action, digest)?
    {
        return Ok(repeat);
    }
    let mut warnings = Vec::new();
    let (before, named) = find_book(snapshot, &booking.action, change, &mut warnings)?;
    let mut book = before.clone();
    let mut catalog = load_catalog(snapshot)?;
    let now = change.now;
    change.now = booking.effective_time(&before, named.unwrap_or_default(), change)?;
    let (index, own_warnings) = book.act(named, booking.action, &mut catalog, change, now)?;
    warnings.extend(own_warnings);
    let about_grace = book.settle_grace(&before, (&identity, index), is_final, change)?;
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
    book.record_reference(&before, index, (&identity, digest), change);
    book.save(&before, change)?;
    let has_news = !news.is_empty();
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
    if matches!(identity, OrderAction::Set(..)) {
        reply.repeated = !has_news && quote.warnings.is_empty();
        let mut holdings = reply.holdings.clone();
        holdings
            .iter_mut()
            .filter(|holding| holding.today > 0)
            .for_each(|holding| book.spell_out_overage(holding, now));
        reply.done = book.confirmation(&done, &holdings);
        for stop in holdings.iter().filter_map(|holding| holding.stop_in_words(now)) {
            reply.done.extend(["\n", &stop]);
        }
    }
    reply.done.extend(about_grace.map(|text| format!("\n{text}")));
    reply.quote = Some(quote);
    Ok(reply)
}

/// Names the order of `action` by its id. Returns the form of the action by which a repeat is recognized.
fn identify(snapshot: &Snapshot, action: &mut OrderAction) -> Result<OrderAction> {
    use OrderAction as A;
    match action {
        A::Renew(name, _) | A::Change(name, _) | A::Cancel(name, _) => *name = find_order(snapshot, name)?.id(),
        A::Subscription(name, _) => *name = find_subscription(snapshot, name)?.id(),
        A::Add(_) | A::Set(..) => {}
    }
    let mut identity = action.clone();
    if let A::Add(Sale { smart_account, virtual_account, virtual_account_id: Some(_), .. }) = &mut identity {
        // The names may change between two attempts.
        smart_account.clear();
        virtual_account.clear();
    }
    Ok(identity)
}

/// The book that `action` changes, and the index of the order that it names, if that exists.
fn find_book(
    snapshot: &Snapshot,
    action: &OrderAction,
    change: &mut Change,
    warnings: &mut Vec<String>,
) -> Result<(Book, Option<usize>)> {
    use OrderAction as A;
    match action {
        A::Add(sale) => Ok((book_of(snapshot, buyer_of(snapshot, sale)?)?, None)),
        A::Renew(id, _) | A::Change(id, _) | A::Cancel(id, _) | A::Subscription(id, _) => {
            let deleted = || refused(RefusalReason::InUse, format!("the account of order {id} was deleted"));
            let (book, index) = book_with(snapshot, &find_order(snapshot, id)?)?.ok_or_else(deleted)?;
            Ok((book, Some(index)))
        }
        A::Set(id, state) => {
            state.check(change.now)?;
            subscriber(snapshot, id, state, change, warnings)
        }
    }
}

impl Book {
    /// Returns the index of the order for the reply, and warnings. In a replay, `real_time` is after `change.now`.
    fn act(
        &mut self,
        existing: Option<usize>,
        action: OrderAction,
        catalog: &mut Catalog,
        change: &mut Change,
        real_time: Millis,
    ) -> Result<(usize, Vec<String>)> {
        let named = existing.unwrap_or_default();
        let index = match action {
            OrderAction::Set(id, state) => {
                let first = existing.unwrap_or_else(|| self.open_subscription(&id, change));
                return Ok((first, self.set_subscription(first, &state, catalog, change)?));
            }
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

    /// Makes what a cancellation or a change takes away final. Otherwise returns a line that names this option, if a
    /// grace period follows.
    fn settle_grace(
        &mut self,
        before: &Self,
        (action, order): (&OrderAction, usize),
        is_final: bool,
        change: &Change,
    ) -> Result<Option<String>> {
        let (loss, line) = match action {
            OrderAction::Cancel(_, request) => (Loss::Cancellation, request.line),
            OrderAction::Change(_, request) => (Loss::Reduction, request.line),
            OrderAction::Subscription(_, SubscriptionAction::Cancel(request)) => {
                (Loss::Cancellation, request.event.line)
            }
            OrderAction::Subscription(_, SubscriptionAction::Change(request)) => (Loss::Reduction, request.event.line),
            _ if is_final => return Err(invalid("final", "only a cancellation or a change can be final")),
            _ => return Ok(None),
        };
        let items = self.chosen(order, line)?;
        if is_final {
            let losing = items.into_iter().filter(|item| self.make_final(*item, &[loss], change)).count();
            return Ok((losing == 0).then(|| "Nothing is taken away, so nothing is final.".into()));
        }
        let has_grace = |item: &Place| self.policy(&self.line(*item).tag, change.now).grace() > 0;
        let is_open = items.into_iter().filter(has_grace).any(|item| self.has_new_loss(before, item, loss));
        let text = "Products keep what ends for its grace period. For a final end, with no grace period, use --final (REST: \
                    ?final=true).";
        Ok(is_open.then(|| text.to_owned()))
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
