//! Draws use and purchase over time, for the overview and for reports.

use super::usage::{HEIGHT, height, round_up, scale};
use askama::Template;
use askama::filters::HtmlSafe;
use license::Millis;
use reports::{Chart, Charts, Course};
use web::view::number;

/// A course as SVG paths. A day is one unit wide.
#[derive(Template)]
#[template(path = "plot.html")]
pub struct Plot {
    width: u64,
    /// The first day with data.
    start: u64,
    used: String,
    expected: String,
    purchased: String,
    /// Marks the days out of compliance.
    short: String,
    /// Where the days ahead begin, if there are any.
    today: Option<u64>,
    scale: [String; 3],
    dates: Vec<String>,
    /// For those who do not see the drawing.
    label: String,
}

impl HtmlSafe for Plot {}

impl Plot {
    pub fn of(course: &Course) -> Self {
        let Course { first, days, purchased_ahead, expected } = course;
        let start = days.first().map_or(0, |day| day.day - first);
        let end = start + days.len() as u64;
        let width = (end + purchased_ahead.len() as u64).max(1);
        let peaks = || days.iter().map(|day| day.peak);
        let purchased = || days.iter().map(|day| day.purchased).chain(purchased_ahead.iter().copied());
        let top = round_up(peaks().chain(purchased()).chain(expected.iter().copied()).max().unwrap_or(0));
        let y = |value: u64| HEIGHT - height(value, top);
        let short = days.chunk_by(|a, b| (a.short > 0) == (b.short > 0)).filter(|run| run[0].short > 0);
        // The line is straight, and ends where the use has fallen to 0.
        let lasts = expected.iter().position(|used| *used == 0).unwrap_or(purchased_ahead.len());
        let line = expected.first().zip(expected.get(lasts));
        let today = (!purchased_ahead.is_empty()).then_some(end);
        let middle = if today.is_some_and(|x| 2 * x == width) { "today".to_owned() } else { date(first + width / 2) };
        let mut dates = vec![date(*first), middle, date(first + width - 1)];
        dates.dedup();
        Self {
            width,
            used: steps(start, peaks().map(y)),
            expected: line
                .map(|(from, to)| format!("M{end} {}L{} {}", y(*from), end + lasts as u64, y(*to)))
                .unwrap_or_default(),
            purchased: steps(start, purchased().map(y)),
            short: short.map(|run| format!("M{} {HEIGHT}h{}", run[0].day - first, run.len())).collect(),
            today,
            scale: scale(top),
            dates,
            label: label(course),
            start,
        }
    }
}

pub fn date(day: u64) -> String {
    Millis(day * Millis::DAY).day()
}

/// A line with one height for each day from `start`. Only changes take room.
pub fn steps(start: u64, heights: impl Iterator<Item = u64>) -> String {
    let heights: Vec<_> = heights.collect();
    let runs = heights.chunk_by(|a, b| a == b).enumerate().map(|(n, run)| match n {
        0 => format!("M{start} {}h{}", run[0], run.len()),
        _ => format!("V{}h{}", run[0], run.len()),
    });
    runs.collect()
}

fn label(course: &Course) -> String {
    let ends = course.days.first().into_iter().chain(course.days.iter().skip(1).next_back());
    let days = ends
        .map(|day| format!(" {}: {} in use, {} purchased.", date(day.day), number(day.peak), number(day.purchased)));
    let ahead = course
        .purchased_ahead
        .last()
        .map(|then| format!(" In {} days: {} purchased.", course.purchased_ahead.len(), number(then)));
    format!("Usage and purchases by day.{}", days.chain(ahead).collect::<String>())
}

/// The charts above the table of a report, with one legend.
#[derive(Template)]
#[template(path = "charts.html")]
pub struct Figures {
    charts: Vec<(Plot, Chart)>,
    total: usize,
    any_expected: bool,
    any_short: bool,
}

impl HtmlSafe for Figures {}

impl Figures {
    pub fn of(Charts { shown, total }: Charts) -> Option<Self> {
        let charts: Vec<_> = shown.into_iter().map(|chart| (Plot::of(&chart.course), chart)).collect();
        let any_expected = charts.iter().any(|(plot, _)| !plot.expected.is_empty());
        let any_short = charts.iter().any(|(plot, _)| !plot.short.is_empty());
        (!charts.is_empty()).then_some(Self { charts, total, any_expected, any_short })
    }
}
