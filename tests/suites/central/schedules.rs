//! The times of a synchronization schedule.

use jiff::Timestamp;
use license::{Millis, Schedule};
use upstream::schedule::occurrence;

fn after(schedule: Schedule, time: &str) -> Option<String> {
    let time: Timestamp = time.parse().unwrap();
    let next = occurrence(schedule, Millis(u64::try_from(time.as_millisecond()).unwrap()))?;
    Some(Timestamp::from_millisecond(i64::try_from(next.0).unwrap()).unwrap().to_string())
}

#[test]
fn the_next_time_comes_after_the_last_one() {
    let daily = Schedule::Daily { minute: 90 };
    assert_eq!(after(daily, "2026-11-23T01:29:59Z").unwrap(), "2026-11-23T01:30:00Z");
    assert_eq!(after(daily, "2026-11-23T01:30:00Z").unwrap(), "2026-11-24T01:30:00Z");
    // 2026-11-23 is a Monday.
    let weekly = Schedule::Weekly { weekday: 0, minute: 0 };
    assert_eq!(after(weekly, "2026-11-22T23:59:59Z").unwrap(), "2026-11-23T00:00:00Z");
    assert_eq!(after(weekly, "2026-11-23T00:00:00Z").unwrap(), "2026-11-30T00:00:00Z");
    let monthly = Schedule::Monthly { day: 28, minute: 1439 };
    assert_eq!(after(monthly, "2027-01-28T23:59:00Z").unwrap(), "2027-02-28T23:59:00Z");
    assert_eq!(after(monthly, "2027-12-31T00:00:00Z").unwrap(), "2028-01-28T23:59:00Z");
    assert_eq!(after(Schedule::Off, "2026-11-23T00:00:00Z"), None);
}
