//! Reports about licenses.

use super::demand::Denied;
use super::forecast::HORIZON;
use super::license_filter::{self, LicenseFilter};
use super::{Advice, Beside, Ending, Forecast, Holding, Scope, Trend, links};
use license::Millis;
use std::collections::BTreeSet;
use web::cell::Cell;
use web::cells;
use web::list::Asked;
use web::table::{Table, column, numbers, sentences};
use web::view::{Badge, Tone};

const SEARCH: &str = "License or account";
const NONE: &str = "No licenses are purchased or in use.";

pub(crate) fn order_list(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("License"),
        column("Tag").minor(),
        column("Account"),
        column("At the vendor").minor(),
        numbers("Missing"),
        numbers("Spare elsewhere").optional(),
        numbers("To buy"),
        numbers("Of these ordered").optional(),
        numbers("To renew"),
        numbers("Unmet").optional(),
        sentences("Reason"),
    ];
    let rows = Advice::all(scope).into_iter().map(|advice| {
        let (license, buy) = (advice.license, Cell::from(advice.to_buy).class("strong"));
        let upstream = scope
            .state
            .account(license.account)
            .map(|account| format!("{} / {}", account.smart_account, account.virtual_account));
        cells![
            links::license(license),
            &license.tag,
            scope.account_link(Some(license.account)),
            upstream,
            advice.missing(),
            advice.movable(),
            buy,
            advice.ordered,
            Cell::from(advice.to_renew).class("strong"),
            advice.unmet(),
            advice.with_link(Cell::from(advice.sentence()).shown_as(&advice.sentence_beside(Beside::Order)))
        ]
    });
    Table::of(asked, &columns, rows).search(SEARCH).empty(without_advice(scope))
}

/// An empty order list is no good news while the denials of floating seats are unknown.
pub(crate) fn order_list_gaps(scope: &Scope<'_>, _: &Asked) -> Vec<String> {
    let since = Millis(scope.state.now().0.saturating_sub(license::Requirement::DAYS * Millis::DAY));
    Vec::from_iter(scope.history_gap(&scope.floating_pools(), since))
}

/// What an empty order list means.
fn without_advice(scope: &Scope<'_>) -> &'static str {
    let denied = Denied::of(scope);
    if denied.has_unknown_tags() {
        "Products were denied a license that is not purchased, or whose tag is mistyped. The Denials report names it."
    } else if denied.count > 0 {
        "No purchase is advised, but products were denied licenses. The Denials report says why."
    } else {
        "Every license in use is covered."
    }
}

/// Whether licenses are missing today that no transfer can cover. Floating seats can be out of compliance long before a
/// purchase is advised.
pub(crate) fn has_run_out(advice: &Advice<'_>) -> bool {
    let balance: i64 = advice.here.iter().map(|one| one.holding.pool.balance()).sum();
    let has_seat_overage = advice.license.policy.lease_seconds > 0 && balance < 0 && advice.movable() == 0;
    advice.to_order_now() > 0 || has_seat_overage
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

pub(crate) fn date(day: u64) -> Cell {
    Cell::from(machine::date(Millis(day * Millis::DAY))).class("whole")
}

pub(crate) const fn status(is_short: bool) -> Badge {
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
        numbers("Unmet"),
    ];
    let day = day(scope, asked, "until");
    let future = machine::parse_date(asked.filter("until")) > Some(scope.state.now());
    let filter = LicenseFilter::of(scope, asked);
    let all = if future { Vec::new() } else { scope.with_history() };
    let positions = all.iter().filter(|held| filter.matches(held.tag, held.name)).filter_map(|held| {
        let then = scope
            .state
            .usage_days(held.va, held.license)
            .into_iter()
            .rfind(|known| known.day <= day)
            .filter(|then| then.purchased + then.in_use > 0)?;
        Some((held, then))
    });
    let table = Table::indexed(asked, &columns, positions, |(held, then)| {
        // The unmet demand of earlier days is not kept.
        let is_today = day == scope.state.today();
        let unmet = is_today.then(|| scope.state.pool(held.va, held.license).map_or(0, |pool| pool.unmet));
        cells![
            held.license_link(scope.state),
            held.tag,
            held.va_link(scope),
            date(day),
            then.purchased,
            then.in_use,
            Cell::from(then.substitution).class("neutral"),
            then.balance(),
            status(then.balance() < 0),
            unmet
        ]
    });
    license_filter::offered(table, scope).search(SEARCH).empty(NONE).input("until", "Date", "date")
}

/// For each chosen license that is purchased or required, by name.
pub(crate) fn forecasts<'a>(scope: &Scope<'a>, asked: &Asked) -> Vec<Forecast<'a>> {
    let state = scope.state;
    let strained = scope.vas.iter().flat_map(|(_, va)| state.strained_licenses(va.id));
    let groups: BTreeSet<_> =
        scope.holdings().map(|one| one.license.id).chain(strained).map(|id| state.group(&id)[0]).collect();
    let firsts = groups.into_iter().filter_map(|id| state.license(id));
    let mut all = Vec::from_iter(firsts.flat_map(|first| Forecast::of_group(scope, first, scope.place)));
    let filter = LicenseFilter::of(scope, asked);
    all.retain(|one| !one.advice.here.is_empty() && filter.has(one.advice.license));
    all.sort_by_cached_key(|one| proto::natural(&one.advice.license.name));
    all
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
        numbers("Unmet").optional(),
        numbers("To buy"),
        sentences("Reason"),
    ];
    let rows =
        forecasts(scope, asked).into_iter().map(|Forecast { advice, trend, to_buy: [soon, later], runs_out }| {
            let out = if has_run_out(&advice) {
                Cell::from("now").class("short")
            } else {
                runs_out.map(|at| date(at.0 / Millis::DAY)).into()
            };
            let reason = |beside| format!("{} {}.", advice.sentence_beside(beside), trend.outlook(HORIZON));
            cells![
                links::license(advice.license).searched_by(&advice.license.tag),
                scope.account_link(Some(advice.license.account)),
                advice.purchased(),
                advice.sum(|one| one.holding.pool.in_use),
                trend.per_day.map(|_| trend.use_in(Trend::DAYS)),
                out,
                soon,
                later,
                advice.sum(|one| one.holding.pool.unmet_by_shortage),
                Cell::from(advice.to_buy).class("strong"),
                advice.with_link(Cell::from(reason(Beside::Nothing)).shown_as(&reason(Beside::OrderAndUsage)))
            ]
        });
    license_filter::offered(Table::of(asked, &columns, rows), scope).search(SEARCH).empty(NONE)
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
    let endings = Ending::all(scope, |end| from < end && end <= until);
    let table = Table::indexed(asked, &columns, &endings, |ending| {
        let (Holding { va, license, pool }, (balance, uncovered)) = (ending.holding, ending.after(scope));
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
    table.search(SEARCH).empty("No terms expire in the next 90 days.").period("From")
}
