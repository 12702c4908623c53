//! Adds, renews, changes and cancels orders.

use super::{
    Book, Booking, CancelOrder, ChangeOrder, Length, OrderAction, OrderLine, OrderRecord, OrderReply, Place, Reference,
    Renewal, Sale, SaleLine, book_of, book_with, check_term, find_order, numbered_order, order_event, order_reply,
};
use crate::catalog::{Catalog, Description, PolicyChange, load_catalog};
use crate::day::Day;
use crate::fingerprint::fingerprint;
use crate::refusal::{CentralError, Refusal, Result, check_text, invalid, refused};
use crate::store::{Change, Snapshot, VirtualAccount};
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
        && let Some(repeat) = repeat(snapshot, reference, digest, change.now)?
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
        (Some(reference), None) => book.refer(index, reference, digest, change),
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
        return snapshot.virtual_account(&sale.smart_account, &sale.virtual_account);
    };
    let unknown = || refused(RefusalReason::NotFound, format!("no virtual account has the id {id}; see GET /accounts"));
    snapshot.virtual_account_by_id(id)?.ok_or_else(unknown)
}

/// Checks a reference. If it was used, returns the number of the order and the digest of the request.
pub fn find_reference(snapshot: &Snapshot, reference: &str) -> Result<Option<(u64, Digest)>> {
    check_text("reference", reference)?;
    if OrderRecord::number_of(reference).is_some() {
        return Err(invalid("reference", format!("{reference} looks like an order's id; use another reference")));
    }
    Ok(snapshot.get::<Reference>(&Reference::key(reference))?.map(|used| (used.order, used.request)))
}

/// The reply to a request whose reference was used before.
fn repeat(snapshot: &Snapshot, reference: &str, request: Digest, now: Millis) -> Result<Option<Box<OrderReply>>> {
    let Some((number, used)) = find_reference(snapshot, reference)? else { return Ok(None) };
    let Some(order) = numbered_order(snapshot, number)? else { return Ok(None) };
    let id = order.id();
    if used != request {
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
    let mut reply = order_reply(snapshot, &order, &done, now)?;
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
        change.batch.put(&Reference::key(reference), &Reference { order: order.number, request });
    }

    fn last_billing(&self, tag: &str) -> BillingKind {
        self.orders
            .iter()
            .flat_map(|order| &order.lines)
            .rfind(|line| line.tag == tag)
            .map_or(BillingKind::Prepaid, |line| line.billing)
    }

    fn renew(&mut self, order: usize, renewal: &Renewal, change: &mut Change) -> Result<usize> {
        let asked = &renewal.order;
        let id = self.orders[order].id();
        let mut lines = Vec::new();
        for place in self.chosen(order, asked.line)? {
            let old = self.line(self.newest(place));
            if let Some(paid_until) = old.end.filter(|_| old.cancelled.is_none()) {
                lines.push(next_term(old, paid_until, renewal, change.now)?);
            }
        }
        if lines.is_empty() {
            let message = format!("order {id}: what is perpetual or cancelled cannot be renewed; add a new order");
            return Err(refused(RefusalReason::InUse, message));
        }
        if asked.quantity.is_some() && lines.len() > 1 {
            return Err(self.which_line(order));
        }
        Ok(self.add(lines, &format!("renews {id} with"), change))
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
    fn chosen(&self, order: usize, line: Option<u64>) -> Result<Vec<Place>> {
        let indexes = (0..self.orders[order].lines.len()).filter(|n| line.is_none_or(|line| line == *n as u64 + 1));
        let places: Vec<_> = indexes.map(|index| (order, index)).collect();
        if places.is_empty() { Err(self.which_line(order)) } else { Ok(places) }
    }

    fn which_line(&self, order: usize) -> CentralError {
        let order = &self.orders[order];
        let lines: Vec<_> = (1..).zip(&order.lines).map(|(n, line)| format!("{n} for {}", line.tag)).collect();
        invalid("line", format!("choose a line of order {}: {}", order.id(), lines.join(", ")))
    }

    fn over(&self, place: Place) -> CentralError {
        let (line, newest) = (self.line(place), self.newest(place));
        let why = match line.cancelled {
            Some(at) => format!("is cancelled from {}", at.day()),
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

/// The line that renews `old`, with the same rules.
fn next_term(old: &OrderLine, paid_until: Millis, renewal: &Renewal, now: Millis) -> Result<OrderLine> {
    let tag = &old.tag;
    let too_early =
        |field| invalid(field, format!("{tag} is already ordered until {}; choose a later day", paid_until.last_day()));
    if renewal.first_day.is_some_and(|day| day < Day::of(paid_until)) {
        return Err(too_early("first day"));
    }
    let start = renewal.first_day.map_or(paid_until, Day::start).max(paid_until);
    let length = Length::of(renewal.order.last_day, renewal.order.days, renewal.months, renewal.years)?;
    let end = length.end_after(start, old.anniversary)?;
    let end =
        end.ok_or_else(|| invalid("last day", "a renewal needs its last day, or a number of days, months or years"))?;
    if end <= paid_until {
        return Err(too_early("last day"));
    }
    if end <= now && renewal.first_day.is_none() {
        let [first, last, today] = [start.day(), end.last_day(), now.day()];
        let message = format!(
            "this renewal of {tag} would cover only past days, {first} to {last}. Set its first day: {today} to start \
             today, or {first} to book the past days"
        );
        return Err(invalid("first day", message));
    }
    let quantity = renewal.order.quantity.unwrap_or(old.level(paid_until));
    check_line(quantity, start, Some(end))?;
    let anniversary = length.anniversary(start, old.anniversary);
    Ok(OrderLine { quantity, start, end: Some(end), changes: Vec::new(), anniversary, ..old.clone() })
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

fn check_line(quantity: u64, start: Millis, end: Option<Millis>) -> Result<()> {
    if quantity == 0 {
        return Err(invalid("quantity", "the quantity of a line is at least 1; to end a line, cancel it"));
    }
    check_term(quantity, start, end)
}
