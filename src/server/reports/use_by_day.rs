//! The report of usage by day. Quiet days have rows too, so that an average over the rows is right.

use super::Scope;
use super::history::Held;
use super::license_filter::{self, LicenseFilter};
use super::licenses::{date, day, first_day, status};
use license::{Millis, UsageTotal};
use std::ops::RangeInclusive;
use web::cells;
use web::list::Asked;
use web::table::{Column, Table, column, numbers};

const COLUMNS: &[Column] = &[
    column("Day"),
    column("License"),
    column("Virtual Account"),
    numbers("Purchased"),
    numbers("Peak"),
    numbers("At the end").detail(),
    numbers("Lowest Balance"),
    column("Status"),
];

/// The pools that match the license and the search.
pub(crate) fn pools<'a>(scope: &Scope<'a>, asked: &Asked) -> Vec<Held<'a>> {
    let filter = LicenseFilter::of(scope, asked);
    let mut pools = scope.searched(&asked.search);
    pools.retain(|held| filter.matches(held.tag, held.name));
    pools
}

/// The days of a period from the pool's first record until the deletion of its virtual account. `None` if nothing was
/// purchased or used in the period.
fn recorded_days(scope: &Scope<'_>, held: &Held<'_>, first: u64, last: u64) -> Option<RangeInclusive<u64>> {
    let deleted = scope.state.deleted(held.va.0).map_or(u64::MAX, |va| va.at.0 / Millis::DAY);
    let days = scope.state.usage([(held.va, held.license)], first..=last.min(deleted));
    if days.iter().all(|day| day.pools == 0) {
        return None;
    }
    Some(days.first()?.day..=days.last()?.day)
}

pub(crate) fn table(scope: &Scope<'_>, asked: &Asked) -> Table {
    let first = first_day(scope, asked);
    let last = day(scope, asked, "until");
    let chosen = pools(scope, asked).into_iter();
    let pools = Vec::from_iter(chosen.filter_map(|held| Some((held, recorded_days(scope, &held, first, last)?))));
    let earliest = pools.iter().map(|(_, days)| *days.start()).min().unwrap_or(last);
    let total: usize = pools.iter().map(|(_, days)| days.clone().count()).sum();
    // All pools together can have millions of rows, so there is no list of them.
    let rows = (earliest..=last)
        .rev()
        .flat_map(|day| pools.iter().filter(move |(_, days)| days.contains(&day)).map(move |(held, _)| (day, held)));
    let table = Table::counted(asked, COLUMNS, total, rows, |(day, held)| {
        let usage = scope.state.usage([(held.va, held.license)], day..=day);
        let UsageTotal { purchased, peak, in_use, lowest, .. } = usage.first().copied().unwrap_or_default();
        let license = held.license_link(scope.state);
        cells![date(day), license, held.va_link(scope), purchased, peak, in_use, lowest, status(lowest < 0)].into()
    });
    let table = table.search("License").empty("No licenses were purchased or in use.");
    license_filter::offered(table, scope).period("From")
}

pub(crate) fn gaps(scope: &Scope<'_>, asked: &Asked) -> Vec<String> {
    scope.usage_gaps(first_day(scope, asked))
}
