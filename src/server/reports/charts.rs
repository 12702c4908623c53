//! The numbers behind charts: use and purchase of a license, day by day.

use super::forecast::HORIZON;
use super::history::Held;
use super::licenses::{day, first_day, forecasts, has_run_out};
use super::{Forecast, Scope, Trend, links};
use license::{Millis, UsageTotal};
use std::cmp::Reverse;
use web::cell::Cell;
use web::list::Asked;
use web::view::{counted, number};

/// More charts would push the table of a report out of sight.
const SHOWN: usize = 6;

/// Days count from the Unix epoch (UTC).
pub struct Course {
    /// The first day of the axis. `days` may start later.
    pub first: u64,
    pub days: Vec<UsageTotal>,
    /// What is purchased on each day after `days`.
    pub purchased_ahead: Vec<u64>,
    /// The expected use today and on each of these days. Empty without a forecast.
    pub expected: Vec<u64>,
}

impl Trend<'_> {
    /// With this many days ahead.
    #[must_use]
    pub fn course(&self, ahead: u64) -> Course {
        Course {
            first: (self.now.0 / Millis::DAY + 1).saturating_sub(Self::DAYS),
            days: self.days.clone(),
            purchased_ahead: (1..=ahead).map(|day| self.purchased_in(day)).collect(),
            expected: (0..=ahead).filter(|_| self.per_day.is_some()).map(|day| self.use_in(day)).collect(),
        }
    }

    /// The expected use after this many days, in words.
    #[must_use]
    pub fn outlook(&self, ahead: u64) -> String {
        let ahead = ahead.min(self.reach());
        match self.per_day {
            Some(0.0) => "No steady growth".to_owned(),
            Some(_) => format!("At this pace {} in {ahead} days", number(self.use_in(ahead))),
            None => format!("{} of history; no forecast yet", counted(self.days_of_use, "day", "days")),
        }
    }
}

pub struct Chart {
    pub license: Cell,
    pub place: Cell,
    pub course: Course,
    /// What the chart shows, in words.
    pub says: String,
}

/// The charts of a report: the licenses with the highest use.
pub struct Charts {
    pub shown: Vec<Chart>,
    /// How many match the filters and were in use.
    pub total: usize,
}

impl Charts {
    fn of<T>(mut by_use: Vec<(u64, T)>, chart: impl Fn(T) -> Option<Chart>) -> Self {
        by_use.retain(|(used, _)| *used > 0);
        by_use.sort_by_key(|(used, _)| Reverse(*used));
        Self { total: by_use.len(), shown: by_use.into_iter().take(SHOWN).filter_map(|(_, one)| chart(one)).collect() }
    }
}

pub(crate) fn forecast(scope: &Scope<'_>, asked: &Asked) -> Charts {
    let search = proto::folded(&asked.search);
    let found = forecasts(scope, asked).into_iter().filter(|Forecast { advice, .. }| {
        let account = scope.state.account_name(advice.license.account).unwrap_or_default();
        [links::license_name(advice.license), &advice.license.tag, account]
            .iter()
            .any(|name| proto::folded(name).contains(&search))
    });
    Charts::of(found.map(|one| (one.trend.use_in(0), one)).collect(), |Forecast { advice, trend, runs_out, .. }| {
        let out = match runs_out {
            _ if has_run_out(&advice) => "Shortage now".to_owned(),
            Some(at) => format!("Runs out on {}", at.day()),
            None if trend.reach() < HORIZON => "Enough for current usage".to_owned(),
            None => "Enough for a year".to_owned(),
        };
        Some(Chart {
            license: links::license(advice.license),
            place: scope.account_link(Some(advice.license.account)),
            course: trend.course(Trend::DAYS),
            says: format!("{out}. {}.", trend.outlook(Trend::DAYS)),
        })
    })
}

pub(crate) fn use_by_day(scope: &Scope<'_>, asked: &Asked) -> Charts {
    let (first, last) = (first_day(scope, asked), day(scope, asked, "until"));
    let days = |held: &Held<'_>| scope.state.usage([(held.va, held.license)], first..=last);
    let peak = |held: &Held<'_>| days(held).iter().map(|day| day.peak).max().unwrap_or(0);
    let found = super::use_by_day::pools(scope, asked).into_iter().map(|held| (peak(&held), held));
    Charts::of(found.collect(), |held| {
        let days = days(&held);
        let highest = days.iter().min_by_key(|day| Reverse(day.peak))?;
        let compliance = match days.iter().filter(|day| day.short > 0).count() {
            0 => "Always in compliance".to_owned(),
            short => format!("Out of compliance on {}", counted(short, "day", "days")),
        };
        let says =
            format!("Peak of {} on {}. {compliance}.", number(highest.peak), Millis(highest.day * Millis::DAY).day());
        // Years before the first data would leave no room for it.
        let first = days.first()?.day.min(last.saturating_sub(Trend::DAYS - 1)).max(first);
        let course = Course { first, days, purchased_ahead: Vec::new(), expected: Vec::new() };
        Some(Chart { license: held.license_link(scope.state), place: held.va_link(scope), course, says })
    })
}
