//! Adds, changes and cancels orders.

use super::{
    Book, Booking, CancelOrder, ChangeOrder, Length, OrderAction, OrderLine, OrderRecord, OrderReply, Place, Reference,
    Sale, SaleLine, book_of, book_with, check_term, find_order, numbered_order, order_event, order_reply,
};
use crate::catalog::{Catalog, Description, PolicyChange, load_catalog};
use crate::day::Day;
use crate::fingerprint::fingerprint;
use crate::refusal::{CentralError, Refusal, Result, check_text, invalid, refused};
use crate::store::{Change, FormerName, SmartAccount, Snapshot, VirtualAccount};
use documents::{BillingKind, Digest, RefusalReason, TermTerms};
use license::Millis;

pub fn apply_order(snapshot: &Snapshot, mut booking: Booking, change: &mut Change) -> Result<Box<OrderReply>> {
    use OrderAction as R;
    let change = if booking.options.dry_run { &mut change.clone() } else { change };
    // It is the same request whether it names the order by its id or by its reference.
    if let R::Renew(name, _) | R::Change(name, _) | R::Cancel(name, _) = &mut booking.action {
        *name = find_order(snapshot, name)?.id();
    }
    let mut identity = booking.action.clone();
    if let R::Add(Sale { smart_account, virtual_account, virtual_account_id: Some(_), .. }) = &mut identity {
        // The names may change between two attempts.
        smart_account.clear();
        virtual_account.clear();
    }
    let reference = identity.reference().map(str::to_owned);
    let digest = fingerprint(&identity);
    if let Some(reference) = &reference
        && let Some(repeat) = repeat(snapshot, reference, &booking.action, digest)?
    {
        return Ok(repeat);
    }
    let (before, named) = match &booking.action {
        R::Add(add) => (book_of(snapshot, buyer_of(snapshot, add)?)?, 0),
        R::Renew(id, _) | R::Change(id, _) | R::Cancel(id, _) => {
            let deleted = || refused(RefusalReason::InUse, format!("the account of order {id} was deleted"));
            book_with(snapshot, &find_order(snapshot, id)?)?.ok_or_else(deleted)?
        }
    };
    let mut book = before.clone();
    let now = change.now;
    change.now = booking.effective_time(change)?;
    let (action, index) = match booking.action {
        R::Add(add) => ("order-add", add_order(snapshot, &mut book, add, change)?),
        R::Renew(_, asked) => ("order-renew", book.renew(named, &asked, change)?),
        R::Change(_, asked) => ("order-change", book.change(named, &asked, change)?),
        R::Cancel(_, asked) => ("order-cancel", book.cancel(named, &asked, change)?),
    };
    change.now = now;
    let quote = book.quote(&before, index, &snapshot.usage(&book.account)?, now);
    if booking.options.quote.is_some_and(|confirmed| confirmed != quote.id) {
        let message = "the result is no longer the one that you confirmed. Nothing was booked; check it again";
        return Err(refused(RefusalReason::Changed, message));
    }
    match (reference, before.orders.get(index)) {
        (Some(reference), None) => {
            let key = Reference::key(&reference);
            book.refer(index, reference, digest, change);
            if let R::Add(sale) = &identity {
                let lines = Some(fingerprint(&sale.lines));
                change.batch.put(&key, &Reference { order: book.orders[index].number, request: digest, lines });
            }
        }
        (Some(reference), Some(old)) => book.refer_events(index, old.history.len(), &reference, digest, change),
        (None, _) => {}
    }
    let unchanged = format!("Order {}: nothing to change.", book.orders[index].id());
    book.save(&before, change)?;
    let news = book.news(&before).pop();
    news.iter().for_each(|news| change.audit(action, &format!("{}: {news}", book.customer())));
    let mut reply = book.reply(index, &news.unwrap_or(unchanged), now);
    reply.quote = Some(quote);
    Ok(reply)
}

pub fn preview_order(snapshot: &Snapshot, booking: Booking) -> Result<Box<OrderReply>> {
    apply_order(snapshot, booking, &mut Change::new(snapshot.meta()?, snapshot.now, ""))
}

pub fn buyer_of(snapshot: &Snapshot, sale: &Sale) -> Result<VirtualAccount> {
    let Some(id) = sale.virtual_account_id else {
        refuse_former_name(snapshot, &sale.smart_account)?;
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

/// Checks a reference. If it was used, returns the number of the order and the digest of the request.
pub fn find_reference(snapshot: &Snapshot, reference: &str) -> Result<Option<(u64, Digest)>> {
    check_text("reference", reference)?;
    if OrderRecord::number_of(reference).is_some() {
        return Err(invalid("reference", format!("{reference} looks like an order's id; use another reference")));
    }
    Ok(snapshot.get::<Reference>(&Reference::key(reference))?.map(|used| (used.order, used.request)))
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
fn repeat(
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
    let mut reply = order_reply(snapshot, &order, &done, snapshot.now)?;
    reply.repeated = true;
    Ok(Some(reply))
}

fn add_order(snapshot: &Snapshot, book: &mut Book, add: Sale, change: &mut Change) -> Result<usize> {
    let mut catalog = load_catalog(snapshot)?;
    let index = book.sell(&mut catalog, add.lines, change)?;
    catalog.save(change);
    Ok(index)
}

/// The verbs return the index of the order that they have made or changed.
impl Book {
    pub fn sell(
        &mut self,
        catalog: &mut Catalog,
        asked: Vec<impl Into<SaleLine>>,
        change: &mut Change,
    ) -> Result<usize> {
        if !(1..=OrderRecord::MAX_LINES).contains(&asked.len()) {
            return Err(invalid("lines", format!("an order has 1 to {} lines", OrderRecord::MAX_LINES)));
        }
        let mut lines = Vec::new();
        for SaleLine { line: mut new, months, years } in asked.into_iter().map(Into::into) {
            let (tag, quantity) = (&new.tag, new.quantity);
            let start = new.first_day.map_or(change.now, Day::start);
            let length = Length::of(new.last_day, new.days, months, years)?;
            let end = length.end(start)?;
            check_line(quantity, start, end)?;
            let (name, export_controlled, covered_by) = (new.name, new.export_controlled, new.covered_by);
            // The order that introduces a tag defines the license, so its rules also hold for later orders.
            let policy =
                if catalog.get(tag).is_none() { std::mem::take(&mut new.policy) } else { PolicyChange::default() };
            self.describe(catalog, tag, Description { name, export_controlled, covered_by, policy })?;
            let billing = new.billing.unwrap_or_else(|| self.last_billing(tag));
            let term = TermTerms { quantity, start: start.0, end: end.map(|end| end.0), billing, series: 0 };
            let line = OrderLine { anniversary: length.anniversary(start, None), ..OrderLine::new(tag, &term) };
            lines.push(OrderLine { rules: self.rules_for(&line, new.policy, change.now)?, ..line });
        }
        Ok(self.add(lines, "adds", change))
    }

    /// Gives a new order the reference of its `request`.
    pub fn refer(&mut self, index: usize, reference: String, request: Digest, change: &mut Change) {
        self.refer_events(index, 0, &reference, request, change);
        self.orders[index].reference = Some(reference);
    }

    /// The same for the events of an order after the `known` ones.
    fn refer_events(&mut self, index: usize, known: usize, reference: &str, request: Digest, change: &mut Change) {
        let order = &mut self.orders[index];
        if order.history.len() == known {
            order.history.push(order_event(change, "nothing to change".into()));
        }
        order.history[known..].iter_mut().for_each(|event| event.reference = Some(reference.to_owned()));
        change.batch.put(&Reference::key(reference), &Reference { order: order.number, request, lines: None });
    }

    fn last_billing(&self, tag: &str) -> BillingKind {
        self.orders
            .iter()
            .flat_map(|order| &order.lines)
            .rfind(|line| line.tag == tag)
            .map_or(BillingKind::Prepaid, |line| line.billing)
    }

    fn change(&mut self, order: usize, asked: &ChangeOrder, change: &Change) -> Result<usize> {
        let [place] = self.chosen(order, asked.line)?[..] else { return Err(self.which_line(order)) };
        let from = moment(asked.from, change.now)?;
        if asked.quantity.is_none() && (asked.last_day.is_none() || asked.from.is_some()) {
            return Err(invalid("quantity", "give a new quantity, or only a new last day"));
        }
        if let Some(day) = asked.last_day {
            self.move_end(place, day, change)?;
        }
        if let Some(quantity) = asked.quantity {
            check_line(quantity, from, None)?;
            if self.line(place).is_over(from) {
                return Err(self.over(place));
            }
            let stays = self.renewal_stays(place);
            self.edit(place, change, |line| line.set_quantity(from, quantity) + &stays);
        }
        Ok(order)
    }

    /// A new last day also replaces a cancellation that has not yet taken effect.
    fn move_end(&mut self, place: Place, day: Day, change: &Change) -> Result<()> {
        let line = self.line(place);
        if line.is_over(change.now) {
            return Err(self.over(place));
        }
        if day.end() <= change.now {
            return Err(invalid("last day", format!("{day} is in the past; to end the line now, cancel it")));
        }
        check_line(line.quantity, line.start, Some(day.end()))?;
        let overlaps = |next: &OrderLine| next.start > line.start && next.start < day.end() && !next.is_void();
        if let Some(((order, _), next)) = self.lines(&line.tag).find(|(_, l)| l.series == line.series && overlaps(l)) {
            let (id, first) = (self.orders[order].id(), next.start.day());
            return Err(invalid("last day", format!("its renewal {id} starts on {first}; change that order")));
        }
        self.edit(place, change, |line| {
            (line.end, line.cancelled) = (Some(day.end()), None);
            line.changes.retain(|(from, _)| *from < day.end());
            format!("last day {day}")
        });
        Ok(())
    }

    fn cancel(&mut self, order: usize, asked: &CancelOrder, change: &Change) -> Result<usize> {
        let (places, from) = (self.chosen(order, asked.line)?, moment(asked.from, change.now)?);
        if places.iter().map(|place| self.line(*place)).all(|line| line.is_over(from) && line.cancelled.is_none())
            && let Some(first) = places.first()
        {
            return Err(self.over(*first));
        }
        for place in places {
            let stays = self.renewal_stays(place);
            self.edit(place, change, |line| line.cancel(from) + &stays);
        }
        Ok(order)
    }

    /// A reminder for the confirmation. Empty if the line has no renewal.
    fn renewal_stays(&self, place: Place) -> String {
        let newest = self.newest(place);
        match self.line(newest).start > self.line(place).start {
            true => format!(" (its renewal {} stays as it is)", self.orders[newest.0].id()),
            false => String::new(),
        }
    }

    /// The line with this number, or all.
    pub(super) fn chosen(&self, order: usize, line: Option<u64>) -> Result<Vec<Place>> {
        let indexes = (0..self.orders[order].lines.len()).filter(|n| line.is_none_or(|line| line == *n as u64 + 1));
        let places: Vec<_> = indexes.map(|index| (order, index)).collect();
        if places.is_empty() { Err(self.which_line(order)) } else { Ok(places) }
    }

    pub(super) fn which_line(&self, order: usize) -> CentralError {
        let order = &self.orders[order];
        let lines: Vec<_> = (1..).zip(&order.lines).map(|(n, line)| format!("{n} for {}", line.tag)).collect();
        invalid("line", format!("choose a line of order {}: {}", order.id(), lines.join(", ")))
    }

    fn over(&self, place: Place) -> CentralError {
        let (line, newest) = (self.line(place), self.newest(place));
        let why = match line.cancelled {
            Some(at) => format!("was {}", line.cancellation_in_words(at)),
            None => format!("has the last day {}", line.end.unwrap_or_default().last_day()),
        };
        let next = match self.line(newest).start > line.start {
            true => format!("its last renewal is order {}", self.orders[newest.0].id()),
            false => "nothing is ordered for the time after that".into(),
        };
        let id = self.orders[place.0].id();
        refused(RefusalReason::InUse, format!("line {} ({}) of order {id} {why}; {next}", place.1 + 1, line.tag))
    }
}

/// When a change takes effect. What a customer has had stays true, and a grace counts from the real end.
fn moment(from: Option<Day>, now: Millis) -> Result<Millis> {
    match from {
        Some(day) if day < Day::of(now) => {
            Err(invalid("from", format!("{day} is in the past; the earliest day is today, {}", now.day())))
        }
        _ => Ok(from.map_or(now, Day::start).max(now)),
    }
}

pub fn check_line(quantity: u64, start: Millis, end: Option<Millis>) -> Result<()> {
    if quantity == 0 {
        return Err(invalid("quantity", "the quantity of a line is at least 1; to end a line, cancel it"));
    }
    check_term(quantity, start, end)
}
