//! The preferences of the user whose request is being answered. Without a user, [`Preferences::INITIAL`] is used.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use license::{Action, Millis, Preferences, Role};
use machine::time_zone;
use tokio::task::JoinError;

tokio::task_local! {
    static CURRENT: PagePreferences;
}

/// The part of a user's [`Preferences`] that the pages need.
#[derive(Clone)]
pub struct PagePreferences {
    rows: usize,
    zone: TimeZone,
    role: Option<Role>,
}

impl PagePreferences {
    /// If this version does not know the time zone, UTC is used.
    pub fn of(preferences: &Preferences) -> Self {
        let rows = usize::try_from(preferences.rows).unwrap_or(usize::MAX);
        Self { rows, zone: time_zone(&preferences.time_zone).unwrap_or(TimeZone::UTC), role: None }
    }

    /// With the user's role, a page does not send the user to an administrator for what the role allows.
    #[must_use]
    pub fn with_role(self, role: Role) -> Self {
        Self { role: Some(role), ..self }
    }

    fn here() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_else(|_| Self::of(&Preferences::INITIAL))
    }

    /// Uses these preferences while `answer` runs.
    pub async fn around<T>(self, answer: impl Future<Output = T>) -> T {
        CURRENT.scope(self, answer).await
    }
}

/// Runs `work` on a thread that may block, with the preferences of the same user, and for the same download.
///
/// # Errors
/// When it panicked.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, JoinError> {
    let preferences = PagePreferences::here();
    let work = crate::export::carried(work);
    tokio::task::spawn_blocking(move || CURRENT.sync_scope(preferences, work)).await
}

/// Whether the user's role allows this action.
#[must_use]
pub fn role_allows(action: Action) -> bool {
    CURRENT.try_with(|current| current.role.is_some_and(|role| role.may(action))).unwrap_or(false)
}

/// The number of rows on a page.
pub fn rows() -> usize {
    PagePreferences::here().rows
}

/// A time in the user's zone, without seconds. `None` if it is out of range.
pub fn local(at: Millis) -> Option<String> {
    formatted(at, "%Y-%m-%d %H:%M %Z")
}

/// A day in the user's zone, as in `2027-03-17`.
pub fn day(at: Millis) -> String {
    formatted(at, "%Y-%m-%d").unwrap_or_default()
}

/// The start of a day in the user's zone, `later` days after the date in `text`.
pub fn start_of_day(text: &str, later: i64) -> Option<Millis> {
    let date = text.parse::<jiff::civil::Date>().ok()?.checked_add(jiff::Span::new().days(later)).ok()?;
    Some(Millis(
        date.to_zoned_datetime(PagePreferences::here().zone).ok()?.timestamp().as_millisecond().max(1).unsigned_abs(),
    ))
}

/// Reads a day with a time, as in `2027-03-17 14:30`. It is in the user's zone unless it has an offset.
pub fn moment(text: &str) -> Option<Millis> {
    // A day alone would silently mean midnight.
    if !text.contains(':') {
        return None;
    }
    let local = || text.parse::<jiff::civil::DateTime>()?.to_zoned_datetime(PagePreferences::here().zone);
    let moment = text.parse::<Timestamp>().or_else(|_| local().map(|zoned| zoned.timestamp())).ok()?;
    u64::try_from(moment.as_millisecond()).ok().map(Millis)
}

/// The whole hours since Monday 00:00 in the user's zone. `None` if the time is out of range.
pub fn hour_of_week(at: Millis) -> Option<usize> {
    let moment = Timestamp::from_millisecond(i64::try_from(at.0).ok()?).ok()?;
    let local = PagePreferences::here().zone.to_datetime(moment);
    let day = usize::from(local.weekday().to_monday_zero_offset().unsigned_abs());
    Some(day * 24 + usize::from(local.hour().unsigned_abs()))
}

/// The name of the user's zone, as in `Europe/Berlin`.
pub fn zone_name() -> String {
    PagePreferences::here().zone.iana_name().unwrap_or("UTC").to_owned()
}

/// A time in the user's zone, in the format of `strftime`.
pub fn formatted(at: Millis, format: &str) -> Option<String> {
    let moment = Timestamp::from_millisecond(i64::try_from(at.0).ok()?).ok()?;
    Some(moment.to_zoned_datetime(PagePreferences::here().zone).strftime(format).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn in_zone(zone: &str) -> PagePreferences {
        PagePreferences::of(&Preferences { rows: 25, time_zone: zone.into(), ..Preferences::INITIAL })
    }

    #[tokio::test]
    async fn times_are_in_the_users_zone_also_on_other_threads() {
        let (winter, summer) = (Millis(1_763_863_735_120), Millis(1_751_328_000_000));
        let both = move || (local(winter), local(summer), rows());
        let told = |winter: &str, summer: &str, rows| (Some(winter.into()), Some(summer.into()), rows);
        assert_eq!(both(), told("2025-11-23 02:08 UTC", "2025-07-01 00:00 UTC", 50));
        let there = in_zone("Europe/Berlin").around(async { (both(), blocking(both).await.unwrap()) }).await;
        let expected = told("2025-11-23 03:08 CET", "2025-07-01 02:00 CEST", 25);
        assert_eq!(there, (expected.clone(), expected));
        let kathmandu = in_zone("Asia/Kathmandu").around(async { local(winter) }).await;
        assert_eq!(kathmandu.as_deref(), Some("2025-11-23 07:53 +0545"));
        let unknown = in_zone("Mars/Olympus").around(async { local(winter) }).await;
        assert_eq!(unknown.as_deref(), Some("2025-11-23 02:08 UTC"));
        assert_eq!(local(Millis(u64::MAX)), None);
    }

    #[tokio::test]
    async fn a_typed_time_is_in_the_users_zone_unless_it_has_an_offset() {
        let sunday = Millis(1_763_863_680_000);
        let read = async {
            for text in ["2025-11-23 03:08", "2025-11-23T02:08:00.000Z", "2025-11-23T04:08+02:00"] {
                assert_eq!(moment(text), Some(sunday), "{text}");
            }
            assert_eq!(["", "2025-11-23", "03:08", "2025-11-31 03:08"].map(moment), [None; 4]);
            assert_eq!(hour_of_week(sunday), Some(6 * 24 + 3));
        };
        in_zone("Europe/Berlin").around(read).await;
    }
}
