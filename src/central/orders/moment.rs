//! The dates and times that programs send, and the days in UTC that they mean.
//!
//! Terms have whole days, so a time is always rounded in the customer's favour.

use crate::day::Day;
use crate::length::Length;
use license::Millis;
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::ops::Range;

/// Counted in seconds, these are the years 1973 to 5138. In milliseconds, they are before 1974.
const SECONDS: Range<u64> = 100_000_000..100_000_000_000;
const EXPECTED: &str =
    "expected a date like 2028-12-31 or a time like 2028-12-31T17:00:00-08:00, between 1970 and 9999";

/// A date, or a time with or without a time zone.
#[derive(Clone, Copy, Debug)]
pub struct Moment {
    /// The date as it was written, in any time zone.
    date: Day,
    /// `None`: only the date was given.
    time: Option<Millis>,
}

impl Moment {
    /// The time, or the start of the date.
    #[must_use]
    pub fn start(self) -> Millis {
        self.time.unwrap_or(self.date.start())
    }

    /// The first day of a term that starts at this moment.
    #[must_use]
    pub fn first_day(self) -> Day {
        self.date.min(Day::of(self.start()))
    }

    /// The last day of a term that lasts until this moment.
    #[must_use]
    pub fn last_day(self) -> Day {
        self.date.max(Day::before(self.start()))
    }

    /// The last day of a term of this length, if the term starts after the beginning of its first day. Counted from that
    /// day, the length would end too early. An invalid length is reported with the order.
    #[must_use]
    pub fn last_day_after(self, days: Option<u64>, months: Option<u64>, years: Option<u64>) -> Option<Day> {
        let from = Some(self.next_midnight()).filter(|day| *day != self.first_day())?;
        Length::of(None, days, months, years).and_then(|length| length.end(from.start())).ok()?.map(Day::before)
    }

    /// The first day without a term that is cancelled at this moment.
    #[must_use]
    pub fn next_midnight(self) -> Day {
        self.date.max(Day::of(self.start().plus(Millis::DAY - 1)))
    }
}

impl std::str::FromStr for Moment {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let has_time = text.contains(':');
        let date = text.split(['T', 't', ' ']).next().filter(|_| has_time).unwrap_or(text);
        let date = date.parse().map_err(|_| EXPECTED)?;
        let in_utc = || text.parse::<jiff::civil::DateTime>()?.to_zoned_datetime(jiff::tz::TimeZone::UTC);
        let in_zone = || text.parse::<jiff::ZonedDateTime>().or_else(|_| in_utc()).map(|zoned| zoned.timestamp());
        match text.parse::<jiff::Timestamp>().or_else(|_| in_zone()) {
            Ok(time) if has_time => Ok(Self { date, time: Some(Millis(time.as_millisecond().max(0).unsigned_abs())) }),
            // Timestamps end before the last day of 9999.
            _ => Ok(Self { date: text.parse().map_err(|_| EXPECTED)?, time: None }),
        }
    }
}

impl schemars::JsonSchema for Moment {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Moment".into()
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({"anyOf": [
            {"type": "string", "description": "A day in UTC, or a time as in RFC 3339."},
            {"type": "integer", "format": "uint64", "description": "Milliseconds since 1970."},
        ]})
    }
}

/// A field of a request that holds a time.
#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a date, a time as in RFC 3339, or milliseconds since 1970")]
enum Sent {
    Number(u64),
    Text(String),
}

fn read_day<'de, D: Deserializer<'de>>(from: D, round: fn(Moment) -> Day) -> Result<Option<Day>, D::Error> {
    match Option::deserialize(from)? {
        Some(Sent::Text(text)) => text.parse().map(round).map(Some).map_err(D::Error::custom),
        Some(Sent::Number(_)) => Err(D::Error::custom(format!("a day is not a number of seconds; {EXPECTED}"))),
        None => Ok(None),
    }
}

fn read_time<'de, D: Deserializer<'de>>(from: D, of: fn(Moment) -> Millis) -> Result<Option<Millis>, D::Error> {
    match Option::deserialize(from)? {
        Some(Sent::Text(text)) => text.parse().map(of).map(Some).map_err(D::Error::custom),
        Some(Sent::Number(number)) => Ok(Some(Millis(number))),
        None => Ok(None),
    }
}

fn refuse_seconds<E: Error>(time: Option<Millis>) -> Result<Option<Millis>, E> {
    match time {
        Some(Millis(number)) if SECONDS.contains(&number) => Err(E::custom(format!(
            "{number} looks like seconds, but central counts milliseconds; send {number}000, or a date like 2028-12-31"
        ))),
        time => Ok(time),
    }
}

/// Gives a term in a request, and in its `lines`, the [`Moment::last_day_after`] its start instead of its length.
pub fn fix_end(term: &mut Value) {
    const LENGTHS: [&str; 3] = ["days", "months", "years"];
    let start = term["first_day"].as_str().filter(|_| term["last_day"].is_null());
    let start = start.and_then(|text| text.parse::<Moment>().ok());
    let [days, months, years] = LENGTHS.map(|name| term[name].as_u64());
    let Some(members) = term.as_object_mut() else { return };
    if let Some(day) = start.and_then(|start| start.last_day_after(days, months, years)) {
        members.retain(|name, _| !LENGTHS.contains(&name.as_str()));
        members.insert("last_day".into(), day.to_string().into());
    }
    members.get_mut("lines").and_then(Value::as_array_mut).into_iter().flatten().for_each(fix_end);
}

// The readers for `deserialize_with`.

pub fn first_day<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Day>, D::Error> {
    read_day(from, Moment::first_day)
}

pub fn last_day<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Day>, D::Error> {
    read_day(from, Moment::last_day)
}

pub fn next_midnight<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Day>, D::Error> {
    read_day(from, Moment::next_midnight)
}

/// Any number is accepted, because programs send a small one for "since ever".
pub fn term_start<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Millis>, D::Error> {
    read_time(from, Moment::start)
}

/// A date is the last day of the term.
pub fn term_end<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Millis>, D::Error> {
    refuse_seconds(read_time(from, |moment| moment.time.unwrap_or(moment.date.end()))?)
}

pub fn time<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Millis>, D::Error> {
    refuse_seconds(read_time(from, Moment::start)?)
}

/// A time counts as its whole day.
pub fn day<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Day>, D::Error> {
    Ok(refuse_seconds(read_time(from, |moment| moment.last_day().start())?)?.map(Day::of))
}
