//! The report of the use of floating seats by hour of the week.

use super::history::Held;
use super::licenses::{day, first_day};
use super::{Scope, seats};
use license::{HISTORY_DAYS, HOURS, Millis};
use proto::folded;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use web::cell::{Cell, hundredths};
use web::cells;
use web::list::Asked;
use web::preferences;
use web::table::{Column, Table, column, numbers};
use web::view::number;

const WEEKDAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
const HOURS_OF_WEEK: usize = WEEKDAYS.len() * HOURS;

const COLUMNS: &[Column] = &[
    column("License"),
    column("Virtual Account").minor(),
    column("Day"),
    column("Hour"),
    numbers("Average peak"),
    numbers("Highest peak"),
    column("Time Zone").optional(),
];

/// The chart of one pool.
pub struct Week {
    pub license: Cell,
    pub place: Cell,
    /// The average peak of each hour from Monday 00:00 on, in hundredths of a seat.
    pub averages: Vec<u64>,
    /// What the chart shows, in words.
    pub says: String,
}

/// The peaks of one hour of the week, over all weeks of the period.
#[derive(Clone, Copy, Default)]
struct Peaks {
    count: u64,
    sum: u64,
    highest: u64,
}

impl Peaks {
    /// In hundredths of a seat.
    fn average(self) -> u64 {
        (self.sum * 100 + self.count / 2) / self.count.max(1)
    }
}

/// As in "Monday" and "09:00".
fn day_and_time(hour_of_week: usize) -> (&'static str, String) {
    (WEEKDAYS[hour_of_week / HOURS], format!("{:02}:00", hour_of_week % HOURS))
}

/// The pools that match the filters and were in use, each with the hours of the week in the reader's zone.
fn pools<'a>(scope: &Scope<'a>, asked: &Asked) -> Vec<(Held<'a>, Vec<Peaks>)> {
    let state = scope.state;
    let days = first_day(scope, asked)..=day(scope, asked, "until");
    let search = folded(&asked.search);
    let mut pools = scope.floating_pools();
    pools.retain(|pool| pool.matches_license(asked.filter("license")));
    pools.retain(|pool| [pool.name, pool.tag].iter().any(|text| folded(text).contains(&search)));
    let mut local_hours = BTreeMap::new();
    let mut all = Vec::new();
    for pool in pools {
        let mut week = vec![Peaks::default(); HOURS_OF_WEEK];
        for (day, peaks) in state.hourly_peaks(pool.va, pool.license, days.clone()) {
            let hours = local_hours.entry(day).or_insert_with(|| {
                let starts = (0..HOURS as u64).map(|hour| Millis(day * Millis::DAY + hour * Millis::HOUR));
                Vec::from_iter(starts.take_while(|start| *start <= state.now()).map_while(preferences::hour_of_week))
            });
            for (hour, peak) in hours.iter().zip(peaks) {
                let Peaks { count, sum, highest } = week[*hour];
                week[*hour] = Peaks { count: count + 1, sum: sum + peak, highest: highest.max(peak) };
            }
        }
        if week.iter().any(|peaks| peaks.highest > 0) {
            all.push((pool, week));
        }
    }
    all
}

pub(crate) fn table(scope: &Scope<'_>, asked: &Asked) -> Table {
    let zone = &preferences::zone_name();
    let pools = pools(scope, asked);
    let recorded = pools.iter().flat_map(|pool @ (_, week)| {
        (0..week.len()).filter(|hour| week[*hour].count > 0).map(move |hour| (pool, hour))
    });
    let table = Table::indexed(asked, COLUMNS, recorded, |((pool, week), hour)| {
        let (day, time) = day_and_time(hour);
        cells![
            pool.license_link(scope.state).searched_by(pool.tag),
            pool.va_link(scope),
            day,
            time,
            hundredths(week[hour].average()),
            week[hour].highest,
            zone
        ]
    });
    table
        .search("License")
        .empty("No floating seats were used.")
        .choice("license", "All licenses", seats::license_choices(scope))
        .period("From")
}

/// The busiest pools come first.
pub(crate) fn weeks(scope: &Scope<'_>, asked: &Asked) -> Vec<Week> {
    let mut pools = pools(scope, asked);
    pools.sort_by_cached_key(|(_, week)| Reverse(week.iter().map(|peaks| peaks.sum).sum::<u64>()));
    let chart = |(pool, week): (Held<'_>, Vec<Peaks>)| {
        let (hour, busiest) = week.iter().enumerate().min_by_key(|(_, peaks)| Reverse(peaks.average()))?;
        let (day, time) = day_and_time(hour);
        let says = format!(
            "Busiest hour: {day} {time} ({}), with a peak of {} on average and {} at most.",
            preferences::zone_name(),
            hundredths(busiest.average()).text,
            number(busiest.highest)
        );
        let averages = week.iter().map(|peaks| peaks.average()).collect();
        Some(Week { license: pool.license_link(scope.state), place: pool.va_link(scope), averages, says })
    };
    pools.into_iter().filter_map(chart).collect()
}

pub(crate) fn gaps(scope: &Scope<'_>, asked: &Asked) -> Vec<String> {
    let kept = scope.state.today().saturating_sub(HISTORY_DAYS);
    let text = || format!("Peaks from before {} are no longer kept.", Millis(kept * Millis::DAY).day());
    let first = first_day(scope, asked);
    let began = scope.history_gap(&scope.floating_pools(), Millis(first * Millis::DAY));
    (first < kept).then(text).into_iter().chain(began).collect()
}
