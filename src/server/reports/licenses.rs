//! Reports about licenses.

use super::{Holding, Scope, Trend, links};
use license::{Action, License, Millis, Place, VirtualAccount};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use web::cell::Cell;
use web::cells;
use web::list::Asked;
use web::table::{Table, column, numbers};
use web::view::{Badge, Time, Tone};

const SEARCH: &str = "License or account";
const NONE: &str = "No licenses are purchased or in use.";

/// A license of which some are missing.
pub struct Need<'a> {
    pub license: &'a License,
    /// The virtual accounts that have too few, the worst first.
    pub short: Vec<Holding<'a>>,
    /// Those of the same account that have some to spare, the best first.
    pub spare: Vec<Holding<'a>>,
}

impl<'a> Need<'a> {
    /// The license with the most missing comes first.
    #[must_use]
    pub fn all(scope: &Scope<'a>) -> Vec<Self> {
        let mut needs = BTreeMap::new();
        for one in scope.holdings().filter(|one| one.pool.balance() < 0) {
            needs
                .entry(one.license.id)
                .or_insert(Self { license: one.license, short: Vec::new(), spare: Vec::new() })
                .short
                .push(one);
        }
        let mut needs: Vec<_> = needs.into_values().collect();
        for Self { license, short, spare } in &mut needs {
            let seen = scope
                .state
                .virtual_accounts(license.account)
                .filter(|va| scope.may(Action::Look, Place::VirtualAccount(va.id)));
            spare.extend(seen.filter_map(|va| {
                Some(Holding {
                    va,
                    license,
                    pool: scope.state.pool(va.id, license.id).filter(|pool| pool.spare() > 0)?,
                })
            }));
            spare.sort_by_key(|one| Reverse(one.pool.spare()));
            short.sort_by_key(|one| one.pool.balance());
        }
        needs.sort_by_key(|need| (Reverse(need.missing()), &need.license.name));
        needs
    }

    #[must_use]
    pub fn missing(&self) -> u64 {
        self.short.iter().map(|one| one.pool.missing()).sum()
    }

    /// How many of the missing licenses are spare elsewhere.
    #[must_use]
    pub fn movable(&self) -> u64 {
        self.missing().min(self.spare.iter().map(|one| one.pool.spare()).sum())
    }
}

pub(crate) fn order_list(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("License"),
        column("Tag"),
        column("Account"),
        column("At the vendor"),
        numbers("Missing"),
        numbers("Spare elsewhere"),
        numbers("To buy"),
    ];
    let rows = Need::all(scope).into_iter().map(|need| {
        let (license, buy) = (need.license, Cell::from(need.missing() - need.movable()).class("strong"));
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
            buy
        ]
    });
    Table::of(asked, &columns, rows).search(SEARCH).empty("Nothing to buy. Every license in use is covered.")
}

/// The licenses that each virtual account has or had, by name.
fn with_history<'a>(scope: &Scope<'a>) -> Vec<(&'a License, &'a VirtualAccount)> {
    let of = |va: &'a VirtualAccount| {
        scope.state.licenses_with_usage(va.id).into_iter().filter_map(move |id| Some((scope.state.license(id)?, va)))
    };
    let mut all: Vec<_> = scope.vas.iter().flat_map(|(_, va)| of(va)).collect();
    all.sort_by_key(|(license, _)| &license.name);
    all
}

/// A day in the URL, or today. There is nothing to report about later days.
fn day(scope: &Scope<'_>, asked: &Asked, name: &str) -> u64 {
    machine::parse_date(asked.filter(name)).unwrap_or(Millis(u64::MAX)).min(scope.state.now()).0 / Millis::DAY
}

fn date(day: u64) -> Cell {
    Cell::from(machine::date(Millis(day * Millis::DAY))).class("whole")
}

const fn status(balance: i64) -> Badge {
    if balance < 0 { Badge(Tone::Bad, "Out of Compliance") } else { Badge(Tone::Good, "In Compliance") }
}

pub(crate) fn position(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("License"),
        column("Tag").optional(),
        column("Virtual Account"),
        column("Date"),
        numbers("Purchased"),
        numbers("In Use"),
        numbers("Substitution"),
        numbers("Balance"),
        column("Status"),
    ];
    let day = day(scope, asked, "until");
    let future = machine::parse_date(asked.filter("until")) > Some(scope.state.now());
    let rows = with_history(scope).into_iter().filter(|_| !future).filter_map(|(license, va)| {
        let then = scope
            .state
            .usage_days(va.id, license.id)
            .into_iter()
            .rfind(|known| known.day <= day)
            .filter(|then| then.purchased + then.in_use > 0)?;
        Some(cells![
            links::license(license),
            &license.tag,
            scope.va_link(va),
            date(day),
            then.purchased,
            then.in_use,
            Cell::from(then.substitution).class("neutral"),
            then.balance(),
            status(then.balance())
        ])
    });
    Table::of(asked, &columns, rows).search(SEARCH).empty(NONE).input("until", "Date", "date")
}

/// One row for each license, because what is spare in one virtual account can be moved to another.
pub(crate) fn forecast(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("License"),
        column("Account"),
        numbers("Purchased"),
        numbers("In Use"),
        numbers("Use in 90 days"),
        column("Runs out"),
        numbers("Buy for 90 days"),
        numbers("Buy for a year"),
    ];
    let mut licenses = BTreeMap::<_, (&License, Vec<_>)>::new();
    for (license, va) in with_history(scope) {
        licenses.entry((&license.name, license.id)).or_insert((license, Vec::new())).1.push(va.id);
    }
    let trends = licenses.into_values().map(|(license, vas)| (license, Trend::of(scope.state, license.id, &vas)));
    let rows = trends.filter(|(_, trend)| !trend.pools.is_empty()).map(|(license, trend)| {
        let out = if trend.is_short() {
            Cell::from("now").class("short")
        } else {
            trend.runs_out().map(|at| date(at.0 / Millis::DAY)).into()
        };
        let [soon, later] = [90, 365].map(|days| (0..=days).map(|day| trend.missing_in(day)).max());
        cells![
            links::license(license),
            scope.account_link(Some(license.account)),
            trend.pools.iter().map(|pool| pool.purchased).sum::<u64>(),
            trend.pools.iter().map(|pool| pool.in_use).sum::<u64>(),
            trend.per_day.map(|_| trend.use_in(90)),
            out,
            soon,
            later
        ]
    });
    Table::of(asked, &columns, rows).search(SEARCH).empty(NONE)
}

pub(crate) fn use_by_day(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("Day"),
        column("License"),
        column("Virtual Account"),
        numbers("Purchased"),
        numbers("Peak"),
        numbers("At the end"),
        numbers("Lowest Balance"),
        column("Status"),
    ];
    let (last, search) = (day(scope, asked, "until"), proto::folded(&asked.search));
    let first =
        if asked.filter("from").is_empty() { last.saturating_sub(Trend::DAYS - 1) } else { day(scope, asked, "from") };
    let mut rows = Vec::new();
    for (license, va) in with_history(scope)
        .into_iter()
        .filter(|(license, _)| [&license.name, &license.tag].iter().any(|text| proto::folded(text).contains(&search)))
    {
        let days = scope.state.usage_days(va.id, license.id);
        // The first day has a row even without a change.
        let before =
            days.iter().rfind(|day| day.day <= first).filter(|day| day.day < first).map(|day| day.quiet(first));
        rows.extend(
            before
                .into_iter()
                .chain(days)
                .filter(|day| (first..=last).contains(&day.day))
                .map(|day| (day, license, va)),
        );
    }
    rows.sort_by_key(|(day, ..)| Reverse(day.day));
    let table = Table::found(asked, &columns, rows, |(day, license, va)| {
        cells![
            date(day.day),
            links::license(license),
            scope.va_link(va),
            day.purchased,
            day.peak,
            day.in_use,
            day.lowest,
            status(day.lowest)
        ]
        .into()
    });
    table.search("License").empty(NONE).period("From")
}

pub(crate) fn ending_soon(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("License"),
        column("Virtual Account"),
        column("Ends"),
        numbers("Quantity"),
        numbers("Purchased after"),
        numbers("In Use now"),
        numbers("Balance after"),
    ];
    let mut period = asked.period();
    if asked.filter("from").is_empty() {
        period.start = scope.state.now();
    }
    if asked.filter("until").is_empty() {
        period.end = period.start.plus(Trend::DAYS * Millis::DAY);
    }
    let terms = scope
        .holdings()
        .flat_map(|one| one.pool.terms.iter().filter_map(move |term| Some((term.end?, term.quantity, one))));
    let mut terms: Vec<_> = terms.filter(|(end, ..)| period.contains(end)).collect();
    terms.sort_by_key(|(end, ..)| *end);
    let rows = terms.into_iter().map(|(end, quantity, Holding { va, license, pool })| {
        let after = pool.purchased_at(end);
        cells![
            links::license(license),
            scope.va_link(va),
            Time(end),
            quantity,
            after,
            pool.in_use,
            pool.balance() + after.cast_signed() - pool.purchased.cast_signed()
        ]
    });
    Table::of(asked, &columns, rows).search(SEARCH).empty("No term ends in the next 90 days.").period("From")
}
