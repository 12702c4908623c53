//! Whom the vendor should call: terms that end, use beyond the purchase, unmet demand, and silent servers.

use super::{AccountRow, account_row};
use crate::caller::Caller;
use crate::refusal::{Result, invalid};
use crate::sales::{StoredBook, book_of};
use crate::servers::{ReportedShortfall, ServerRow, Unmet, load_shortfalls, server_of};
use crate::store::{Snapshot, VirtualAccount};
use license::Millis;
use orders::{Day, Unrenewed};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;

/// How far the list looks ahead, unless it is told otherwise: a quarter.
pub const RENEWAL_DAYS: u64 = 90;
/// Ten years. More is a typing error.
const MAX_DAYS: u64 = 3_653;

/// How long an expired term stays in the list.
pub const LAPSED_KEPT: u64 = 366 * Millis::DAY;

/// Each list has the most urgent first.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Renewals {
    pub ending: Vec<Ending>,
    pub over_use: Vec<OverUsed>,
    pub silent: Vec<ServerRow>,
    /// Only of customers who choose to share their demand. Others may be short of licenses too.
    #[serde(default)]
    pub unmet: Vec<Unmet>,
    /// The terms that have expired in the last year without a renewal, the latest first.
    #[serde(default)]
    pub lapsed: Vec<Ending>,
}

/// A line of an order after which nothing follows, or whose maintenance ends.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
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
    /// 0 on the last day, and negative after it.
    pub days_left: i64,
    /// It ends by a cancellation.
    pub cancelled: bool,
    /// Your ID of its subscription, or else the ID of the first order.
    #[serde(default)]
    pub subscription: String,
    /// Only the maintenance ends on the last day. The licenses go on.
    #[serde(default)]
    pub maintenance: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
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

pub fn list_renewals(snapshot: &Snapshot, caller: &Caller, days: u64) -> Result<Renewals> {
    if days > MAX_DAYS {
        return Err(invalid("days", format!("the list looks at most {MAX_DAYS} days ahead")));
    }
    let mut all = Renewals::default();
    let seen: Vec<_> = ["virtual-account"].into_iter().chain(caller.smart_account.as_deref()).collect();
    for account in snapshot.scan::<VirtualAccount>(&seen)? {
        let book = book_of(snapshot, account)?;
        let row = account_row(snapshot, &book, snapshot.now)?;
        all.add(snapshot, caller, &book, &row, days)?;
    }
    all.ending.sort_by_key(|ending| ending.last_day);
    all.lapsed.sort_by_key(|lapsed| Reverse(lapsed.last_day));
    all.over_use.sort_by_key(|over| Reverse(over.missing));
    all.unmet.sort_by_key(|row| Reverse((row.to_buy.unwrap_or(row.unmet), row.denials, row.waits)));
    all.silent.sort_by_key(ServerRow::heard);
    Ok(all)
}

impl Renewals {
    /// Appends the rows of one virtual account.
    pub(crate) fn add(
        &mut self,
        snapshot: &Snapshot,
        caller: &Caller,
        book: &StoredBook,
        row: &AccountRow,
        days: u64,
    ) -> Result<()> {
        let now = snapshot.now;
        let (balances, smart, va) = (row.balances(), &book.account.smart_account, &book.account.name);
        let period = Millis(now.0.saturating_sub(LAPSED_KEPT))..=Day::of(now).end().plus(days * Millis::DAY);
        let mut maintenance = book.outlasting_maintenance(now);
        maintenance.retain(|one| period.contains(&one.end));
        let mut terms = book.unrenewed(period, now);
        terms.retain(
            |one| if one.end <= now { one.line.cancelled_at().is_none() } else { !book.renews_monthly(one.id) },
        );
        let all = terms.into_iter().map(|one| (one, false)).chain(maintenance.into_iter().map(|one| (one, true)));
        for (Unrenewed { id, order, line, end }, maintenance) in all {
            let list = if end <= now { &mut self.lapsed } else { &mut self.ending };
            let (balance, last_day) = (balances.get(line.tag.as_str()).copied().unwrap_or_default(), Day::before(end));
            list.push(Ending {
                smart_account: smart.clone(),
                virtual_account: va.clone(),
                order: order.id(),
                reference: order.reference.clone(),
                line: id.number(),
                tag: line.tag.clone(),
                name: balance.name().to_owned(),
                quantity: line.level(end),
                in_use: balance.in_use,
                last_day,
                days_left: (last_day.start().0 / Millis::DAY).cast_signed() - (now.0 / Millis::DAY).cast_signed(),
                cancelled: line.cancelled_at().is_some() && !maintenance,
                subscription: book.orders()[book.first_order(id.order)].name(),
                maintenance,
            });
        }
        self.over_use.extend(balances.values().filter(|balance| balance.missing() > 0).map(|balance| OverUsed {
            smart_account: smart.clone(),
            virtual_account: va.clone(),
            tag: balance.tag.to_owned(),
            name: balance.name().to_owned(),
            purchased: balance.purchased,
            in_use: balance.in_use,
            missing: balance.missing(),
        }));
        let server = server_of(snapshot, caller, &book.account, now)?;
        for (tag, ReportedShortfall { figures: shortfall, advice }) in
            load_shortfalls(snapshot, book)?.into_iter().filter(|_| server.is_some())
        {
            let balance = balances.get(tag.as_str()).copied().unwrap_or_default();
            let on_server = balance.purchased.saturating_sub(balance.in_files);
            let sold = advice.as_ref().map_or(0, |advice| on_server.saturating_sub(advice.purchased));
            self.unmet.push(Unmet {
                smart_account: smart.clone(),
                virtual_account: va.clone(),
                tag,
                name: balance.name().to_owned(),
                purchased: balance.purchased,
                in_use: balance.in_use,
                unmet: shortfall.unmet,
                denials: shortfall.denials,
                waits: shortfall.waits,
                to_buy: advice.as_ref().map(|advice| advice.to_buy.saturating_sub(sold)),
                reason: advice.map(|advice| match sold {
                    0 => advice.reason,
                    _ => format!("{} Sold since: {sold}.", advice.reason),
                }),
            });
        }
        self.silent.extend(server.filter(|row| row.is_overdue(now)));
        Ok(())
    }
}
