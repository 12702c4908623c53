//! Whom the vendor should call: terms that end, use beyond the purchase, unmet demand, and silent servers.

use super::Unmet;
use crate::admin::{Caller, Day, ServerRow};
use crate::orders::{Book, OrderLine, OrderRecord};
use crate::records::VirtualAccount;
use crate::refusal::{Result, invalid};
use crate::service::Service;
use license::Millis;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// How far the list looks ahead, unless it is told otherwise: a quarter.
pub const RENEWAL_DAYS: u64 = 90;
/// Ten years. More is a typing error.
const MAX_DAYS: u64 = 3_653;

/// Each list has the most urgent first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Renewals {
    pub ending: Vec<Ending>,
    pub over_use: Vec<OverUsed>,
    pub silent: Vec<ServerRow>,
    #[serde(default)]
    pub unmet: Vec<Unmet>,
}

/// A line of an order after which nothing follows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Ending {
    pub smart_account: String,
    pub virtual_account: String,
    pub order: String,
    pub reference: Option<String>,
    pub line: u64,
    pub tag: String,
    pub name: String,
    /// On its last day.
    pub quantity: u64,
    /// Of the license, by all orders.
    pub in_use: u64,
    pub last_day: Day,
    /// 0 on the last day.
    pub days_left: i64,
    /// It ends by a cancellation.
    pub cancelled: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OverUsed {
    pub smart_account: String,
    pub virtual_account: String,
    pub tag: String,
    pub name: String,
    pub purchased: u64,
    pub in_use: u64,
    /// After substitution.
    pub missing: u64,
}

impl Service {
    pub(super) fn renewals(&self, caller: &Caller, days: u64, now: Millis) -> Result<Renewals> {
        if days > MAX_DAYS {
            return Err(invalid("days", format!("the list looks at most {MAX_DAYS} days ahead")));
        }
        let (mut all, today) = (Renewals::default(), Day::of(now));
        let seen: Vec<_> = ["virtual-account"].into_iter().chain(caller.smart_account.as_deref()).collect();
        for account in self.store.scan::<VirtualAccount>(&seen)? {
            let book = self.book_of(account)?;
            let row = self.account_row(&book, now)?;
            let (balances, smart, va) = (row.balances(), &book.account.smart_account, &book.account.name);
            for (order, number, line, end) in unrenewed(&book, now, today.end().plus(days * Millis::DAY)) {
                let (balance, last_day) =
                    (balances.get(line.tag.as_str()).copied().unwrap_or_default(), Day::before(end));
                all.ending.push(Ending {
                    smart_account: smart.clone(),
                    virtual_account: va.clone(),
                    order: order.id(),
                    reference: order.reference.clone(),
                    line: number,
                    tag: line.tag.clone(),
                    name: balance.name().to_owned(),
                    quantity: line.level(end),
                    in_use: balance.in_use,
                    last_day,
                    days_left: ((last_day.start().0 - today.start().0) / Millis::DAY).cast_signed(),
                    cancelled: line.cancelled.is_some(),
                });
            }
            all.over_use.extend(balances.values().filter(|balance| balance.missing() > 0).map(|balance| OverUsed {
                smart_account: smart.clone(),
                virtual_account: va.clone(),
                tag: balance.tag.to_owned(),
                name: balance.name().to_owned(),
                purchased: balance.purchased,
                in_use: balance.in_use,
                missing: balance.missing(),
            }));
            let server = self.server_of(caller, &book.account, now)?;
            for (tag, shortfall) in self.shortfalls(&book)?.into_iter().filter(|_| server.is_some()) {
                let balance = balances.get(tag.as_str()).copied().unwrap_or_default();
                all.unmet.push(Unmet {
                    smart_account: smart.clone(),
                    virtual_account: va.clone(),
                    tag,
                    name: balance.name().to_owned(),
                    purchased: balance.purchased,
                    in_use: balance.in_use,
                    unmet: shortfall.unmet,
                    denials: shortfall.denials,
                    waits: shortfall.waits,
                });
            }
            all.silent.extend(server.filter(|row| row.is_overdue(now)));
        }
        all.ending.sort_by_key(|ending| ending.last_day);
        all.over_use.sort_by_key(|over| Reverse(over.missing));
        all.unmet.sort_by_key(|row| Reverse((row.unmet, row.denials, row.waits)));
        all.silent.sort_by_key(ServerRow::heard);
        Ok(all)
    }
}

/// The lines that end after `now` and by `until` without a successor, each with its order, number and end. A shop may
/// sell the next term as a new order, so one that starts at that moment counts if it is large enough.
fn unrenewed(book: &Book, now: Millis, until: Millis) -> Vec<(&OrderRecord, u64, &OrderLine, Millis)> {
    let lines = book.orders.iter().flat_map(|order| (1..).zip(&order.lines).map(move |(n, line)| (order, n, line)));
    let lines: Vec<_> = lines.filter(|(.., line)| !line.is_void()).collect();
    let starts: BTreeSet<_> = lines.iter().map(|(.., line)| (&line.tag, line.series, line.start)).collect();
    let ends: BTreeSet<_> = lines.iter().map(|(.., line)| (&line.tag, line.series, line.ends())).collect();
    let mut fresh = BTreeMap::<_, u64>::new();
    for (.., line) in lines.iter().filter(|(.., line)| !ends.contains(&(&line.tag, line.series, Some(line.start)))) {
        *fresh.entry((&line.tag, line.start)).or_default() += line.quantity;
    }
    let mut found = Vec::new();
    for &(order, number, line) in &lines {
        let Some(end) = line.ends().filter(|end| now < *end && *end <= until) else { continue };
        match fresh.get_mut(&(&line.tag, end)) {
            _ if starts.contains(&(&line.tag, line.series, end)) => {}
            Some(left) if *left >= line.level(end) => *left -= line.level(end),
            _ => found.push((order, number, line, end)),
        }
    }
    found
}
