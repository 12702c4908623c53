//! The report about holding floating seats, and waiting for them.

use super::licenses::{day, first_day};
use super::{Scope, links};
use license::{MAX_SEAT_SUMS, MAX_USAGE_DAYS, Millis, SeatUse};
use std::collections::BTreeMap;
use web::cell::{Cell, hundredths};
use web::cells;
use web::list::Asked;
use web::table::{Table, column, numbers};

pub(crate) fn table(scope: &Scope<'_>, asked: &Asked) -> Table {
    let columns = [
        column("License"),
        column("Virtual Account"),
        column("User"),
        column("Label"),
        numbers("Seat-hours"),
        numbers("Waits"),
        numbers("Given up").detail(),
        numbers("Average wait (min)"),
        numbers("Longest (min)").detail(),
    ];
    let (state, first, last) = (scope.state, first_day(scope, asked), day(scope, asked, "until"));
    let period = &(Millis(first * Millis::DAY)..Millis((last + 1) * Millis::DAY).min(state.now()));
    let vas: BTreeMap<_, _> = scope.vas.iter().map(|(_, va)| (va.id, *va)).collect();
    let holders = state.seat_holders().filter_map(|(id, _)| state.instance(id));
    let running = holders.flat_map(|holder| holder.leased().map(|seat| holder.unsummed(seat, period.clone())));
    let stored = state.seat_use(first).take_while(|sum| sum.day <= last).cloned();
    let mut sums = BTreeMap::<_, SeatUse>::new();
    for more in stored.chain(running).filter(|more| more.day <= last) {
        sums.entry((more.license, more.va, more.names.clone())).or_default().add(&more);
    }
    let rows = sums.into_iter().filter_map(|((license, va, (user, label)), sum)| {
        Some(cells![
            links::license(state.license(license)?),
            scope.va_link(vas.get(&va)?),
            user,
            label,
            duration(sum.held, Millis::HOUR),
            sum.waits,
            sum.given_up,
            duration(sum.waited / sum.waits.max(1), Millis::MINUTE),
            duration(sum.longest_wait, Millis::MINUTE)
        ])
    });
    Table::of(asked, &columns, rows)
        .search("License, user or label")
        .empty("No floating seats were used.")
        .period("From")
}

/// Milliseconds in a larger unit, with two decimals.
pub(crate) fn duration(ms: u64, unit: u64) -> Cell {
    hundredths(ms.saturating_add(unit / 200) / (unit / 100))
}

pub(crate) fn gaps(scope: &Scope<'_>, asked: &Asked) -> Vec<String> {
    let state = scope.state;
    let crowded = state.seat_use(0).next().filter(|_| state.seat_use(0).count() >= MAX_SEAT_SUMS);
    let kept = crowded.map_or((state.now().0 / Millis::DAY).saturating_sub(MAX_USAGE_DAYS as u64), |sum| sum.day + 1);
    let text = || format!("Sums from before {} are no longer kept.", machine::date(Millis(kept * Millis::DAY)));
    Vec::from_iter((first_day(scope, asked) < kept).then(text))
}
