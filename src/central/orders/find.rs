//! Finds and shows orders, and says what a customer has.

use super::{Book, FindOrders, OrderEvent, OrderLine, OrderRecord, Quote, Reference, book_of};
use crate::caller::Caller;
use crate::day::Day;
use crate::refusal::{CentralError, Result, invalid, refused};
use crate::store::{Index, Page, SEPARATOR, SmartAccount, Snapshot, VirtualAccount, Window, ascending, descending};
use documents::{BillingKind, RefusalReason};
use license::{Millis, OverUse};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Order")]
pub struct OrderRow {
    pub id: String,
    pub reference: Option<String>,
    pub smart_account: String,
    pub virtual_account: String,
    pub lines: Vec<LineRow>,
    /// Oldest first.
    pub history: Vec<OrderEvent>,
    /// The ids stay the same when an account is renamed.
    pub smart_account_id: Option<u64>,
    pub virtual_account_id: Option<u64>,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Line")]
pub struct LineRow {
    pub line: u64,
    pub tag: String,
    /// That of today, or of the day of the line that is nearest to today.
    pub quantity: u64,
    pub first_day: Day,
    /// A cancellation moves it, unless the line never began. `None`: perpetual.
    pub last_day: Option<Day>,
    pub billing: BillingKind,
    /// `future`, `active`, `ended`, `cancelled` or `suspended`.
    #[schemars(extend("enum" = ["future", "active", "ended", "cancelled", "suspended"]))]
    pub status: String,
    pub cancelled_from: Option<Day>,
    /// The changes that are still to come. Those after the last day apply if the line is renewed.
    pub planned: Vec<QuantityFrom>,
    /// The rules that this line has sold, in words.
    #[serde(default)]
    pub rules: Vec<String>,
    /// It was set with the status `trial`.
    #[serde(default)]
    pub trial: bool,
    /// No grace period follows its last day.
    #[serde(default)]
    pub final_end: bool,
}

impl OrderRow {
    /// One order for each line, without the history.
    pub(crate) fn split(mut self) -> impl Iterator<Item = Self> {
        self.history.clear();
        std::mem::take(&mut self.lines).into_iter().map(move |line| Self { lines: vec![line], ..self.clone() })
    }
}

impl LineRow {
    #[must_use]
    pub fn is_open(&self) -> bool {
        matches!(self.status.as_str(), "future" | "active" | "suspended")
    }

    /// Whether it was cancelled before its first day was over.
    pub(crate) fn is_void(&self) -> bool {
        self.cancelled_from.is_some_and(|day| day <= self.first_day)
    }

    /// What is still to come. Empty if nothing is.
    #[must_use]
    pub fn plans_in_words(&self) -> String {
        let cancelled = self.cancelled_from.filter(|_| self.is_open()).map(|day| format!("cancelled from {day}"));
        let planned = self.planned.iter().map(|step| match self.last_day {
            Some(last_day) if last_day < step.from => format!("{step} if it is renewed"),
            _ => step.to_string(),
        });
        planned.chain(cancelled).collect::<Vec<_>>().join(", ")
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct QuantityFrom {
    pub from: Day,
    pub quantity: u64,
}

impl From<(Millis, u64)> for QuantityFrom {
    fn from((at, quantity): (Millis, u64)) -> Self {
        Self { from: Day::of(at), quantity }
    }
}

impl fmt::Display for QuantityFrom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} from {}", self.quantity, self.from)
    }
}

/// What a customer has of one license, by all orders.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Holding {
    pub tag: String,
    pub name: String,
    pub export_controlled: bool,
    /// The policy in words.
    pub rules: Vec<String>,
    pub today: u64,
    pub next_change: Option<QuantityFrom>,
    /// The day on which products stop if nothing more is ordered, after any grace period. `None`: perpetual, or it has
    /// no term.
    #[serde(default)]
    pub products_stop: Option<Day>,
}

impl Holding {
    pub(crate) fn stop_in_words(&self, now: Millis) -> Option<String> {
        let (tag, day) = (&self.tag, self.products_stop?);
        Some(match day > Day::of(now) {
            true => format!("As it stands, products stop using {tag} on {day} (UTC)."),
            false => format!("Products stop using {tag} as soon as the customer's server has synchronized."),
        })
    }
}

impl fmt::Display for Holding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} ({}) today", self.today, self.tag, self.name)?;
        self.next_change.iter().try_for_each(|next| write!(f, ", and {next}"))?;
        let control = self.export_controlled.then(|| "export-controlled".to_owned());
        let rules: Vec<_> = control.into_iter().chain(self.rules.clone()).collect();
        if rules.is_empty() { f.write_str(".") } else { write!(f, ". Rules: {}.", rules.join("; ")) }
    }
}

/// An order, and what its customer has of its licenses.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OrderReply {
    #[serde(flatten)]
    pub order: OrderRow,
    pub holdings: Vec<Holding>,
    /// The request had been carried out before.
    pub repeated: bool,
    /// Lines for people.
    pub done: String,
    /// The orders that renew its lines, oldest first.
    #[serde(default)]
    pub renewals: Vec<OrderRow>,
    /// What the request has changed, or would change.
    pub quote: Option<Quote>,
}

impl OrderRecord {
    pub fn row(&self, now: Millis) -> OrderRow {
        let row = |(number, line): (u64, &OrderLine)| LineRow {
            line: number,
            tag: line.tag.clone(),
            quantity: line.level(now),
            first_day: Day::of(line.start),
            last_day: if line.is_void() { line.end } else { line.ends() }.map(Day::before),
            billing: line.billing,
            status: match (line.is_over(now), line.cancelled) {
                (true, Some(_)) => "cancelled",
                _ if line.is_suspended() => "suspended",
                (true, None) => "ended",
                _ if line.start > now => "future",
                _ => "active",
            }
            .into(),
            rules: (line.rules.iter().flat_map(|rules| rules.in_words()))
                .chain(line.next_tag.iter().map(|tag| format!("renews as {tag}")))
                .collect(),
            trial: line.is_trial(),
            final_end: line.is_trial() || line.cancelled.is_some_and(|at| line.final_ends.contains(&at)),
            cancelled_from: line.cancelled.map(Day::of),
            planned: line.steps().filter(|(from, _)| *from > now).chain(line.next_steps()).map(Into::into).collect(),
        };
        OrderRow {
            id: self.id(),
            reference: self.reference.clone(),
            smart_account: self.smart_account.clone(),
            virtual_account: self.virtual_account.clone(),
            lines: (1..).zip(&self.lines).map(row).collect(),
            history: self.history.clone(),
            smart_account_id: Some(self.smart_account_id),
            virtual_account_id: Some(self.virtual_account_id),
        }
    }
}

impl Book {
    pub(crate) fn holdings(&self, tags: &[&String], now: Millis) -> Vec<Holding> {
        let mut licenses = self.licenses(now);
        licenses.retain(|license| tags.contains(&&license.tag));
        let stops = self.stops(&licenses, now);
        licenses.iter_mut().for_each(|license| license.terms.retain(|term| !term.has_ended(now)));
        let holdings = licenses.into_iter().map(|license| Holding {
            products_stop: stops.get(&license.tag).copied().map(Day::of),
            today: license.purchased_at(now),
            next_change: license.next_change(now).map(Into::into),
            rules: license.policy.in_words(),
            export_controlled: license.export_controlled,
            tag: license.tag,
            name: license.name,
        });
        holdings.collect()
    }

    /// A sale also names the two defaults that decide what a customer can use without paying. `starts` tells when the
    /// sold licenses of a tag do.
    pub(crate) fn spell_out_rules(&self, holdings: &mut [Holding], starts: impl Fn(&str) -> Millis) {
        for holding in holdings {
            let policy = self.policy(&holding.tag, starts(&holding.tag));
            let grace = policy.grace_days.is_none().then(|| format!("grace: {} days", policy.grace() / Millis::DAY));
            holding.rules = policy.in_words().into_iter().chain(grace).collect();
            self.spell_out_overage(holding, starts(&holding.tag));
        }
    }

    pub(crate) fn spell_out_overage(&self, holding: &mut Holding, at: Millis) {
        if self.policy(&holding.tag, at).over_use == OverUse::Allow {
            holding.rules.insert(0, "over-use: allow (no limit)".to_owned());
        }
    }

    pub(crate) fn confirmation(&self, done: &str, holdings: &[Holding]) -> String {
        let has = holdings.iter().map(|holding| format!("{} has {holding}", self.customer()));
        done.lines().map(str::to_owned).chain(has).collect::<Vec<_>>().join("\n")
    }

    pub(crate) fn reply(&self, order: usize, done: &str, now: Millis) -> Box<OrderReply> {
        let order = &self.orders[order];
        let items: BTreeSet<_> = order.lines.iter().map(OrderLine::item).collect();
        let series = self.all_lines().filter(|(_, line)| items.contains(&line.item()));
        let holdings = self.holdings(&series.map(|(_, line)| &line.tag).collect::<Vec<_>>(), now);
        let done = self.confirmation(done, &holdings);
        let later = self.orders.iter().filter(|other| other.number > order.number);
        let renewals = later.filter(|other| other.lines.iter().any(|line| items.contains(&line.item())));
        let renewals = renewals.map(|other| other.row(now)).collect();
        Box::new(OrderReply { order: order.row(now), holdings, repeated: false, done, renewals, quote: None })
    }
}

fn unknown(name: &str) -> CentralError {
    let message = format!("no order has the id or reference {name:?}; see `licraft central order book`");
    refused(RefusalReason::NotFound, message)
}

pub fn numbered_order(snapshot: &Snapshot, number: u64) -> Result<Option<OrderRecord>> {
    let Some(key) = snapshot.get::<String>(&OrderRecord::index_key(number))? else { return Ok(None) };
    Ok(snapshot.get(&key)?)
}

/// The reference of a change names no order: who cancels it does not mean the whole order.
pub fn find_order(snapshot: &Snapshot, name: &str) -> Result<OrderRecord> {
    let found = match (OrderRecord::number_of(name), snapshot.get::<Reference>(&Reference::key(name))?) {
        (Some(number), _) => numbered_order(snapshot, number)?,
        (None, Some(used)) => numbered_order(snapshot, used.order)?.filter(|o| o.reference.as_deref() == Some(name)),
        (None, None) => None,
    };
    found.ok_or_else(|| unknown(name))
}

/// The book of an order, and its index there. `None` if its account was deleted.
pub fn book_with(snapshot: &Snapshot, order: &OrderRecord) -> Result<Option<(Book, usize)>> {
    let key = VirtualAccount::key(&order.smart_account, &order.virtual_account);
    let Some(account) = snapshot.get(&key)? else { return Ok(None) };
    let book = book_of(snapshot, account)?;
    let index = book.orders.iter().position(|known| known.number == order.number);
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
    let Some((mut book, index)) = book_with(snapshot, &order)? else { return Ok(order) };
    let first = order.lines.first().and_then(|line| book.series(line).next()).map_or(index, |((first, _), _)| first);
    Ok(book.orders.swap_remove(first))
}

pub fn show_order(snapshot: &Snapshot, caller: &Caller, name: &str, now: Millis) -> Result<Box<OrderReply>> {
    show(snapshot, caller, name, find_order(snapshot, name)?, now)
}

pub fn show_subscription(snapshot: &Snapshot, caller: &Caller, name: &str) -> Result<Box<OrderReply>> {
    show(snapshot, caller, name, find_subscription(snapshot, name)?, snapshot.now)
}

fn show(snapshot: &Snapshot, caller: &Caller, name: &str, order: OrderRecord, now: Millis) -> Result<Box<OrderReply>> {
    if snapshot.own_account(caller)?.is_some_and(|own| own.id != order.smart_account_id) {
        return Err(unknown(name));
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
