//! The usage history as a chart and a table: the highest use of each day, or of each week in a year,
//! and the purchased quantity.

pub mod need;

use http::Uri;
use license::Millis;
use machine::date;
use proto::admin::UsageDay;
use std::fmt::Write;
use web::form::query;

/// The periods that can be shown, in days. The first one is the default.
pub const SPANS: [u32; 3] = [30, 90, 365];
/// With more days than this, each bar is a week. So the bars are still some pixels wide on a phone,
/// and the page stays small.
pub const DAILY: u32 = 92;
/// The units of the drawing: the distance between bars, the width of a bar, and the height of the scale.
const STEP: u64 = 10;
const WIDTH: u64 = 8;
pub const HEIGHT: u64 = 200;

/// The period in the URL, in days.
pub fn span(uri: &Uri) -> u32 {
    let asked = query(uri, "days").parse().ok();
    asked.filter(|days| SPANS.contains(days)).unwrap_or(SPANS[0])
}

/// A day or a week.
pub struct UsageBar {
    pub from: String,
    pub purchased: u64,
    pub peak: u64,
    pub lowest: i64,
    pub short: bool,
    /// The left edge of the column for the highest use, its top, and its height.
    pub x: u64,
    pub y: u64,
    pub height: u64,
}

impl UsageBar {
    fn of(days: &[UsageDay], place: u64) -> Option<Self> {
        let (first, last) = (days.first()?, days.last()?);
        Some(Self {
            from: first.date.clone(),
            purchased: last.purchased,
            peak: days.iter().map(|day| day.peak_in_use).max()?,
            lowest: days.iter().map(|day| day.lowest_balance).min()?,
            short: days.iter().any(|day| day.out_of_compliance > 0),
            x: place * STEP + (STEP - WIDTH) / 2,
            y: HEIGHT,
            height: 0,
        })
    }
}

pub struct UsageChart {
    /// `day` or `week`.
    pub unit: &'static str,
    /// The periods to choose from, and whether each one is selected.
    pub spans: [(u32, bool); 3],
    /// The bars, oldest first. Days without data have none.
    pub bars: Vec<UsageBar>,
    /// The first day with data, if it is not before the shown period.
    pub known_since: Option<String>,
    pub width: u64,
    /// The purchased quantity, as an SVG path.
    pub purchased: String,
    /// The numbers at the top, in the middle and at the bottom.
    pub scale: [String; 3],
    /// The first day, one in the middle, and the last day.
    pub dates: [String; 3],
    /// The summary in one sentence.
    pub summary: String,
}

impl UsageChart {
    /// From all days since the first one with data, until today. `None` without data.
    pub fn of(days: &[UsageDay], span: u32, today: Millis) -> Option<Self> {
        let (unit, per_bar) = if span > DAILY { ("week", 7) } else { ("day", 1) };
        let (today, span_days) = (today.0 / Millis::DAY, u64::from(span));
        let places = span_days.div_ceil(per_bar as u64);
        // Each week ends on the same day as the chart, so that the last bar is a full week.
        let of_bars = days.rchunks(per_bar).zip((0..places).rev());
        let mut bars: Vec<_> = of_bars.filter_map(|(days, place)| UsageBar::of(days, place)).collect();
        bars.reverse();
        let top = round_up(bars.iter().map(|bar| bar.peak.max(bar.purchased)).max()?);
        for bar in &mut bars {
            (bar.height, bar.y) = (height(bar.peak, top), HEIGHT - height(bar.peak, top));
        }
        let first_day = |day: u64| date(Millis(day * Millis::DAY));
        let begin = (today + 1).saturating_sub(span_days);
        Some(Self {
            unit,
            known_since: bars.first().filter(|bar| bar.x >= STEP).map(|bar| bar.from.clone()),
            spans: SPANS.map(|days| (days, days == span)),
            width: places * STEP,
            purchased: purchased(&bars, top),
            scale: scale(top),
            dates: [first_day(begin), first_day(begin + span_days / 2), first_day(today)],
            summary: summary(&bars, unit),
            bars,
        })
    }

    /// The rows of the table, newest first.
    pub fn rows(&self) -> impl Iterator<Item = &UsageBar> {
        self.bars.iter().rev()
    }

    pub fn any_short(&self) -> bool {
        self.bars.iter().any(|bar| bar.short)
    }
}

fn summary(bars: &[UsageBar], unit: &str) -> String {
    let most = bars.iter().map(|bar| bar.peak).max().unwrap_or(0);
    let short = bars.iter().filter(|bar| bar.short).count();
    let (first, last) = (bars.first(), bars.last());
    let (since, now) = (first.map_or("", |bar| &bar.from), last.map_or(0, |bar| bar.purchased));
    let plural = if short == 1 { "" } else { "s" };
    format!("Since {since} at most {most} in use; {now} purchased now; out of compliance in {short} {unit}{plural}.")
}

/// A line with steps. At each bar, its height is the purchased quantity at the end of the bar.
fn purchased(bars: &[UsageBar], top: u64) -> String {
    let mut path = String::new();
    let mut last = None;
    for bar in bars {
        let (from, y) = (bar.x - bar.x % STEP, HEIGHT - height(bar.purchased, top));
        // Writing to a `String` does not fail.
        let _ = match last {
            None => write!(path, "M{from} {y}"),
            Some(before) if before != y => write!(path, "H{from}V{y}"),
            Some(_) => Ok(()),
        };
        last = Some(y);
    }
    if let Some(bar) = bars.last() {
        let _ = write!(path, "H{}", bar.x - bar.x % STEP + STEP);
    }
    path
}

/// The height of a number on a scale up to `top`. Even the smallest number is visible.
pub fn height(number: u64, top: u64) -> u64 {
    let exact = u128::from(number) * u128::from(HEIGHT) / u128::from(top.max(1));
    u64::try_from(exact).unwrap_or(HEIGHT).max(u64::from(number > 0))
}

/// The next number that is easy to read and easy to halve: 2, 4, 6, 8 or 10, or ten times as much, and so on.
pub fn round_up(number: u64) -> u64 {
    let mut unit = 1_u64;
    while number > unit.saturating_mul(10) {
        unit = unit.saturating_mul(10);
    }
    [2, 4, 6, 8]
        .map(|n| unit.saturating_mul(n))
        .into_iter()
        .find(|top| *top >= number)
        .unwrap_or(unit.saturating_mul(10))
}

/// The numbers at the top, in the middle and at the bottom.
pub fn scale(top: u64) -> [String; 3] {
    [top, top / 2, 0].map(short_number)
}

/// A number with at most four digits: thousands as `k`, and so on.
pub fn short_number(number: u64) -> String {
    let units = [(1_000_000_000_000, "T"), (1_000_000_000, "G"), (1_000_000, "M"), (1_000, "k")];
    let unit = units.into_iter().find(|(unit, _)| number >= 10_000 && number >= *unit && number.is_multiple_of(*unit));
    unit.map_or_else(|| number.to_string(), |(unit, letter)| format!("{}{letter}", number / unit))
}
