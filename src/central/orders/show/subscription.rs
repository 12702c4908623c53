//! A subscription as a billing system and the web UI see it.

use super::{Holding, LineRow, LineStatus, OrderReply, OrderRow, Quote};
use crate::book::Book;
use crate::day::Day;
use crate::line::OrderLine;
use crate::order::{OrderEvent, OrderRecord};
use crate::subscription::{BillingPeriod, SubscriptionItem};
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// An order together with its renewals.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Subscription {
    /// The id and the reference of its first order.
    pub id: String,
    pub reference: Option<String>,
    #[schemars(with = "String", extend("enum" = ["future", "active", "ended", "cancelled", "suspended"]))]
    pub status: LineStatus,
    /// The last day that is ordered. `None`: perpetual, or cancelled before its start.
    pub last_day: Option<Day>,
    /// Whether it is cancelled, even if only from a later day.
    pub cancelled: bool,
    /// Whether its last term is a trial.
    pub trial: bool,
    /// The day on which its first term starts. `None`: no term takes effect.
    pub first_day: Option<Day>,
    /// The latest date of maintenance that its last terms have sold.
    pub maintenance_until: Option<Day>,
    /// `None`: it was never stated.
    pub billing_period: Option<BillingPeriod>,
    /// Oldest first.
    pub orders: Vec<OrderRow>,
    pub holdings: Vec<Holding>,
    /// The request had been carried out before.
    pub repeated: bool,
    /// Lines for people.
    pub done: String,
    /// What the request has changed, or would change.
    pub quote: Option<Quote>,
}

fn is_suspended(line: &LineRow) -> bool {
    LineStatus::of_row(line) == LineStatus::Suspended
}

/// A subscription in a list, with its state as a billing system has it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SubscriptionRow {
    /// The ID and the reference of its first order. The reference is its ID in the billing system.
    pub id: String,
    pub reference: Option<String>,
    pub smart_account: String,
    pub virtual_account: String,
    /// The IDs stay the same when an account is renamed.
    pub smart_account_id: u64,
    pub virtual_account_id: u64,
    /// The customer's external ID.
    pub customer: Option<String>,
    #[schemars(with = "String", extend("enum" = ["future", "active", "ended", "cancelled", "suspended"]))]
    pub status: LineStatus,
    /// Its licenses today, or else those of its last term.
    pub items: Vec<SubscriptionItem>,
    /// The licenses on its last day, if a change or a renewal is scheduled that makes them differ from `items`.
    pub later_items: Option<Vec<SubscriptionItem>>,
    /// The last day that is paid for. `None`: perpetual, or cancelled before its start.
    pub last_day: Option<Day>,
    /// Whether it is cancelled, even if only from a later day.
    pub cancelled: bool,
    /// Whether its last term is a trial.
    pub trial: bool,
    /// The day on which its first term starts. `None`: no term takes effect.
    #[serde(default)]
    pub first_day: Option<Day>,
    /// The latest date of maintenance that its last terms have sold.
    #[serde(default)]
    pub maintenance_until: Option<Day>,
    /// `None`: it was never stated.
    #[serde(default)]
    pub billing_period: Option<BillingPeriod>,
}

impl SubscriptionRow {
    /// Its reference, or else its ID.
    #[must_use]
    pub fn name(&self) -> &str {
        self.reference.as_ref().unwrap_or(&self.id)
    }
}

/// Where a subscription stands, by the lines of all its orders.
struct Standing {
    status: LineStatus,
    last_day: Option<Day>,
    cancelled: bool,
    trial: bool,
    first_day: Option<Day>,
    maintenance_until: Option<Day>,
}

impl Standing {
    fn of(orders: &[OrderRow]) -> Self {
        let lines: Vec<_> = orders.iter().flat_map(|order| &order.lines).filter(|line| !line.is_void()).collect();
        let last_day = lines.iter().map(|line| line.last_day).max_by_key(|day| (day.is_none(), *day)).flatten();
        let last: Vec<_> = lines.iter().filter(|line| line.last_day == last_day).collect();
        let has = |status: &LineStatus| lines.iter().any(|line| LineStatus::of_row(line) == *status);
        // A term that is cancelled on its first day is void, but still the last word.
        let is_refunded = orders.last().is_some_and(|last| {
            last.lines
                .iter()
                .all(|line| line.is_void() && line.final_end && last_day.is_some_and(|day| day <= line.first_day))
        });
        let cancelled = is_refunded || last.iter().all(|line| line.cancelled_from.is_some());
        let status = match [LineStatus::Active, LineStatus::Future].into_iter().find(has) {
            Some(status) => status,
            None if last.iter().any(|line| is_suspended(line)) => LineStatus::Suspended,
            None if cancelled => LineStatus::Cancelled,
            None => LineStatus::Ended,
        };
        Self {
            status,
            last_day,
            cancelled,
            trial: last.last().is_some_and(|line| line.trial),
            first_day: lines.iter().map(|line| line.first_day).min(),
            maintenance_until: last.iter().filter_map(|line| line.maintenance_until).max(),
        }
    }
}

/// The items of a subscription with these orders: the lines that it has at its end, with their last quantity.
fn last_items(orders: &[OrderRow], last_day: Option<Day>, is_cancelled: bool) -> Vec<SubscriptionItem> {
    let lines = orders.iter().flat_map(|order| &order.lines);
    let last = lines.filter(|line| line.last_day == last_day && !line.is_void());
    let kept = last.filter(|line| is_cancelled || line.cancelled_from.is_none());
    let quantity = |line: &LineRow| line.planned.last().map_or(line.quantity, |step| step.quantity);
    kept.map(|line| SubscriptionItem { tag: line.tag.clone(), quantity: quantity(line), paid_until: None }).collect()
}

/// The items of today, and those of the last day if they differ. A state with the latter would apply them at once.
fn present_and_later_items(
    orders: &[OrderRow],
    last_day: Option<Day>,
    is_cancelled: bool,
) -> (Vec<SubscriptionItem>, Option<Vec<SubscriptionItem>>) {
    let last = last_items(orders, last_day, is_cancelled);
    let lines = orders.iter().flat_map(|order| &order.lines);
    let running = lines.filter(|line| LineStatus::of_row(line) == LineStatus::Active);
    let present: Vec<_> = running
        .map(|line| SubscriptionItem { tag: line.tag.clone(), quantity: line.quantity, paid_until: None })
        .collect();
    if present.is_empty() || totals(&present) == totals(&last) { (last, None) } else { (present, Some(last)) }
}

fn totals(items: &[SubscriptionItem]) -> BTreeMap<&str, u64> {
    let mut totals = BTreeMap::new();
    for item in items {
        *totals.entry(item.tag.as_str()).or_default() += item.quantity;
    }
    totals
}

impl From<OrderReply> for Subscription {
    fn from(OrderReply { order, holdings, repeated, done, renewals, quote }: OrderReply) -> Self {
        let id = order.id.clone();
        let reference = order.reference.clone();
        let billing_period = order.billing_period;
        let orders: Vec<_> = [order].into_iter().chain(renewals).collect();
        let Standing { status, last_day, cancelled, trial, first_day, maintenance_until } = Standing::of(&orders);
        Self {
            id,
            reference,
            status,
            last_day,
            cancelled,
            trial,
            first_day,
            maintenance_until,
            billing_period,
            orders,
            holdings,
            repeated,
            done,
            quote,
        }
    }
}

impl Book {
    /// The subscriptions, oldest first, without the customer's external ID.
    #[must_use]
    pub fn subscriptions(&self, now: Millis) -> Vec<SubscriptionRow> {
        self.subscription_orders().iter().map(|orders| self.subscription_row(orders, now)).collect()
    }

    /// The first order of a subscription and its renewals, oldest first.
    pub fn orders_of<'a>(&'a self, first: &'a OrderRecord) -> impl Iterator<Item = &'a OrderRecord> {
        let items: BTreeSet<_> = first.lines.iter().map(OrderLine::item).collect();
        let later = self.orders().iter().filter(|other| other.number > first.number);
        let renewals = later.filter(move |other| other.lines.iter().any(|line| items.contains(&line.item())));
        [first].into_iter().chain(renewals)
    }

    /// The number of entries in the history of the subscription with this first order. Each change adds one.
    #[must_use]
    pub fn history_of(&self, first: usize) -> usize {
        self.orders_of(&self.orders()[first]).map(|order| order.history.len()).sum()
    }

    /// For the orders with these indexes, of which the first starts the subscription.
    fn subscription_row(&self, orders: &[usize], now: Millis) -> SubscriptionRow {
        let first = &self.orders()[orders[0]];
        let orders: Vec<_> = orders.iter().map(|order| self.orders()[*order].row(now)).collect();
        let Standing { status, last_day, cancelled, trial, first_day, maintenance_until } = Standing::of(&orders);
        let (items, later_items) = present_and_later_items(&orders, last_day, cancelled);
        SubscriptionRow {
            id: first.id(),
            reference: first.reference.clone(),
            smart_account: self.owner.smart_account.clone(),
            virtual_account: self.owner.virtual_account.clone(),
            smart_account_id: self.owner.smart_account_id,
            virtual_account_id: self.owner.virtual_account_id,
            customer: None,
            status,
            items,
            later_items,
            last_day,
            cancelled,
            trial,
            first_day,
            maintenance_until,
            billing_period: first.billing_period,
        }
    }

    /// The subscription that sells a license to the customer. Of several, it is the one that runs longest. One that has
    /// expired still counts, because its renewal may only be late.
    #[must_use]
    pub fn subscription_with(&self, tag: &str, now: Millis) -> Option<SubscriptionRow> {
        let sells =
            |row: &SubscriptionRow| row.status != LineStatus::Cancelled && row.items.iter().any(|item| item.tag == tag);
        let selling = self.subscriptions(now).into_iter().filter(sells);
        selling.max_by_key(|row| (row.last_day.is_none(), row.last_day))
    }
}

impl Subscription {
    /// Its reference, or else its ID.
    #[must_use]
    pub fn name(&self) -> &str {
        self.reference.as_ref().unwrap_or(&self.id)
    }

    /// What has happened to all its orders, each time with the ID of the order. Oldest first.
    #[must_use]
    pub fn history(&self) -> Vec<(&str, &OrderEvent)> {
        let events = self.orders.iter().flat_map(|order| order.history.iter().map(|event| (&*order.id, event)));
        let mut history: Vec<_> = events.collect();
        history.sort_by_key(|(_, event)| event.at);
        history
    }

    /// As [`SubscriptionRow::later_items`].
    #[must_use]
    pub fn later_items(&self) -> Option<Vec<SubscriptionItem>> {
        present_and_later_items(&self.orders, self.last_day, self.cancelled).1
    }
}

impl fmt::Display for Subscription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Subscription {} ", self.name())?;
        match (self.status, self.last_day) {
            (LineStatus::Ended, Some(day)) => write!(f, "expired on {day}."),
            (LineStatus::Cancelled, _) => f.write_str("is cancelled."),
            (LineStatus::Future, _) if !self.cancelled => {
                let lines = self.orders.iter().flat_map(|order| &order.lines);
                let coming = lines.filter(|line| line.is_open()).map(|line| line.first_day).min();
                write!(f, "starts on {}.", coming.map(String::from).unwrap_or_default())
            }
            (LineStatus::Suspended, _) => f.write_str("is suspended."),
            (_, Some(day)) if self.trial => write!(f, "is a trial until {day}."),
            (_, Some(day)) if self.cancelled => write!(f, "is cancelled, and runs until {day}."),
            (_, Some(day)) => write!(f, "is active, and ordered until {day}."),
            (_, None) => f.write_str("is active, and perpetual."),
        }
    }
}
