//! Reports about licenses.

use super::buying::OrderLine;
use super::{Ending, Forecast, Holding, Scope, Trend, links};
use license::{LicenseId, Millis, VirtualAccountId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use web::cell::Cell;
use web::cells;
use web::list::Asked;
use web::table::{Table, column, numbers};
use web::view::{Badge, Tone};

const SEARCH: &str = "License or account";
const NONE: &str = "No licenses are purchased or in use.";

pub(crate) fn order_list(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("License"),
        column("Tag").detail(),
        column("Account"),
        column("At the vendor").detail(),
        numbers("Missing"),
        numbers("Spare elsewhere").detail(),
        numbers("To buy"),
        numbers("Of these ordered").detail(),
        numbers("To renew"),
        numbers("Unmet").detail(),
    ];
    let rows = OrderLine::all(scope).into_iter().map(|OrderLine { need, ordered, to_renew }| {
        let (license, buy) = (need.license, Cell::from(need.to_buy).class("strong"));
        let upstream = scope
            .state
            .account(license.account)
            .map(|account| format!("{} / {}", account.smart_account, account.virtual_account));
        cells![
            links::license(license),
            &license.tag,
            scope.account_link(Some(license.account)),
            upstream,
            need.missing(),
            need.movable(),
            buy,
            ordered,
            Cell::from(to_renew).class("strong"),
            need.unmet()
        ]
    });
    let empty = match super::demand::denied(scope) {
        0 => "Nothing to buy. Every license in use is covered.",
        _ => "Enough licenses are purchased, but products were denied some. The Unmet demand report says why.",
    };
    Table::of(asked, &columns, rows).search(SEARCH).empty(empty)
}

/// A day in the URL, or today. There is nothing to report about later days.
pub(crate) fn day(scope: &Scope<'_>, asked: &Asked, name: &str) -> u64 {
    machine::parse_date(asked.filter(name)).unwrap_or(Millis(u64::MAX)).min(scope.state.now()).0 / Millis::DAY
}

pub(crate) fn first_day(scope: &Scope<'_>, asked: &Asked) -> u64 {
    match asked.filter("from") {
        "" => day(scope, asked, "until").saturating_sub(Trend::DAYS - 1),
        _ => day(scope, asked, "from"),
    }
}

pub(crate) fn position_gaps(scope: &Scope<'_>, asked: &Asked) -> Vec<String> {
    scope.usage_gaps(day(scope, asked, "until"))
}

pub(crate) fn use_by_day_gaps(scope: &Scope<'_>, asked: &Asked) -> Vec<String> {
    scope.usage_gaps(first_day(scope, asked))
}

fn date(day: u64) -> Cell {
    Cell::from(machine::date(Millis(day * Millis::DAY))).class("whole")
}

const fn status(is_short: bool) -> Badge {
    if is_short { Badge(Tone::Bad, "Out of Compliance") } else { Badge(Tone::Good, "In Compliance") }
}

pub(crate) fn position(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("License"),
        column("Tag").optional(),
        column("Virtual Account"),
        column("Date"),
        numbers("Purchased"),
        numbers("In Use"),
        numbers("Substitution").detail(),
        numbers("Balance"),
        column("Status"),
    ];
    let day = day(scope, asked, "until");
    let future = machine::parse_date(asked.filter("until")) > Some(scope.state.now());
    let rows = scope.with_history().into_iter().filter(|_| !future).filter_map(|held| {
        let then = scope
            .state
            .usage_days(held.va, held.license)
            .into_iter()
            .rfind(|known| known.day <= day)
            .filter(|then| then.purchased + then.in_use > 0)?;
        let is_today = day == scope.state.now().0 / Millis::DAY;
        let license = scope.state.license(held.license).filter(|_| is_today);
        let is_blocked = license.is_some_and(|license| scope.state.denies_every_start(held.va, license));
        Some(cells![
            held.license_link(scope.state),
            held.tag,
            held.va_link(scope),
            date(day),
            then.purchased,
            then.in_use,
            Cell::from(then.substitution).class("neutral"),
            then.balance(),
            status(then.balance() < 0 || is_blocked)
        ])
    });
    Table::of(asked, &columns, rows).search(SEARCH).empty(NONE).input("until", "Date", "date")
}

/// The first license of each group that substitution connects, with the virtual accounts that have or had any of them.
pub(crate) fn groups(scope: &Scope<'_>) -> Vec<(LicenseId, Vec<VirtualAccountId>)> {
    let mut groups = BTreeMap::<_, BTreeSet<_>>::new();
    for one in scope.with_history() {
        groups.entry(scope.state.group(&one.license)[0]).or_default().insert(one.va);
    }
    groups.into_iter().map(|(first, vas)| (first, Vec::from_iter(vas))).collect()
}

/// One row for each license, because what is spare in one virtual account can be moved to another.
pub(crate) fn forecast(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("License"),
        column("Account"),
        numbers("Purchased"),
        numbers("In Use"),
        numbers("Use in 90 days").detail(),
        column("Runs out"),
        numbers("Buy for 90 days"),
        numbers("Buy for a year").detail(),
        numbers("Unmet").detail(),
    ];
    let (state, mut rows) = (scope.state, Vec::new());
    for (first, vas) in groups(scope) {
        let forecast = Forecast::of(state, first, &vas);
        let bought = [90, 365].map(|days| forecast.to_buy(days));
        // A license that is only used by substitution has no pool while nobody uses it.
        for (id, trend) in forecast.trends.iter().filter(|(_, trend)| !trend.pools.is_empty() || trend.use_in(0) > 0) {
            let Some(license) = state.license(*id) else { continue };
            let out = if forecast.is_short(*id) {
                Cell::from("now").class("short")
            } else {
                forecast.runs_out(*id).map(|at| date(at.0 / Millis::DAY)).into()
            };
            let [soon, later] = bought.each_ref().map(|counts| counts.get(id).copied().unwrap_or(0));
            let cells = cells![
                links::license(license),
                scope.account_link(Some(license.account)),
                trend.pools.iter().map(|pool| pool.purchased).sum::<u64>(),
                trend.pools.iter().map(|pool| pool.in_use).sum::<u64>(),
                trend.per_day.map(|_| trend.use_in(90)),
                out,
                soon,
                later,
                trend.pools.iter().map(|pool| pool.unmet_by_shortage).sum::<u64>()
            ];
            rows.push((&license.name, cells));
        }
    }
    rows.sort_by_cached_key(|(name, _)| proto::natural(name));
    let rows = rows.into_iter().map(|(_, cells)| cells);
    Table::of(asked, &columns, rows).search(SEARCH).empty(NONE)
}

pub(crate) fn use_by_day(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("Day"),
        column("License"),
        column("Virtual Account"),
        numbers("Purchased"),
        numbers("Peak"),
        numbers("At the end").detail(),
        numbers("Lowest Balance"),
        column("Status"),
    ];
    let (first, last) = (first_day(scope, asked), day(scope, asked, "until"));
    let (all, mut rows) = (scope.searched(&asked.search), Vec::new());
    for held in &all {
        let days = scope.state.usage_days(held.va, held.license);
        // The first day has a row even without a change.
        let before = days.iter().rfind(|day| day.day <= first);
        let before = before.filter(|day| day.day < first && day.purchased + day.in_use > 0).map(|day| day.quiet(first));
        rows.extend(
            before.into_iter().chain(days).filter(|day| (first..=last).contains(&day.day)).map(|day| (day, held)),
        );
    }
    rows.sort_by_key(|(day, ..)| Reverse(day.day));
    let table = Table::found(asked, &columns, rows, |(day, held)| {
        cells![
            date(day.day),
            held.license_link(scope.state),
            held.va_link(scope),
            day.purchased,
            day.peak,
            day.in_use,
            day.lowest,
            status(day.lowest < 0)
        ]
        .into()
    });
    table.search("License").empty(NONE).period("From")
}

pub(crate) fn ending_soon(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("License"),
        column("Virtual Account"),
        column("Last day"),
        numbers("Quantity"),
        numbers("Purchased after").detail(),
        numbers("In Use now").detail(),
        numbers("Balance after"),
        numbers("Renewed"),
        numbers("Others lose cover").detail(),
    ];
    // An end is the moment after the last day.
    let from = machine::parse_date(asked.filter("from")).unwrap_or(scope.state.now());
    let until = machine::parse_date(asked.filter("until"));
    let until = until.map_or(from.plus(Trend::DAYS * Millis::DAY), |day| day.plus(Millis::DAY));
    let rows = Ending::all(scope, |end| from < end && end <= until).into_iter().map(|ending| {
        let (Holding { va, license, pool }, (balance, uncovered)) = (ending.holding, ending.after(scope.state));
        cells![
            links::license(license),
            scope.va_link(va),
            Cell::from(ending.end.last_day()).class("whole"),
            ending.quantity,
            pool.purchased_at(ending.end),
            pool.in_use,
            balance,
            ending.renewed,
            if uncovered > 0 { Cell::from(uncovered).class("short") } else { uncovered.into() }
        ]
    });
    Table::of(asked, &columns, rows).search(SEARCH).empty("No terms expire in the next 90 days.").period("From")
}
