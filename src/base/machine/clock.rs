//! The wall clock, and times as text.

use license::Millis;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

/// A wall clock. Tests use their own.
pub type Clock = Arc<dyn Fn() -> Millis + Send + Sync>;

#[must_use]
pub fn wall_clock() -> Clock {
    Arc::new(now)
}

/// The time of the machine's clock.
#[must_use]
pub fn now() -> Millis {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let wall = u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
    #[cfg(feature = "test-clock")]
    let wall = wall.saturating_add_signed(test_shift());
    Millis(wall)
}

/// The number of milliseconds by which a test has moved the clock of this process. `LICRAFT_TEST_CLOCK` names
/// the file with this number.
#[cfg(feature = "test-clock")]
fn test_shift() -> i64 {
    static FILE: std::sync::OnceLock<Option<std::path::PathBuf>> = std::sync::OnceLock::new();
    let file = FILE.get_or_init(|| std::env::var_os("LICRAFT_TEST_CLOCK").map(Into::into));
    let text = file.as_ref().and_then(|file| std::fs::read_to_string(file).ok());
    text.and_then(|text| text.trim().parse().ok()).unwrap_or(0)
}

/// Civil times reach the end of 9999-12-31, a usual last day. `jiff::Timestamp` ends a day earlier.
const EPOCH: jiff::civil::DateTime = jiff::civil::datetime(1970, 1, 1, 0, 0, 0, 0);

/// RFC 3339 in UTC, as in `2026-11-23T02:08:55.120Z`.
#[must_use]
pub fn rfc3339(at: Millis) -> String {
    let ms = i64::try_from(at.0).unwrap_or(i64::MAX);
    // A time after the year 9999 is shown as a number.
    let time = EPOCH.checked_add(jiff::SignedDuration::from_millis(ms));
    time.map_or_else(|_| format!("{} ms", at.0), |time| format!("{time:.3}Z"))
}

/// The same in whole seconds, for file names and the REST calls of `docs/migration.md`.
#[must_use]
pub fn seconds(at: Millis) -> String {
    let text = rfc3339(at);
    text.split_once('.').map_or(text.clone(), |(whole, _)| format!("{whole}Z"))
}

/// The date (UTC) of a time, as in RFC 3339.
#[must_use]
pub fn date(at: Millis) -> String {
    let text = rfc3339(at);
    text.split_once('T').map_or(text.clone(), |(day, _)| day.to_owned())
}

/// The start (UTC) of a day such as `2026-11-23`.
#[must_use]
pub fn parse_date(text: &str) -> Option<Millis> {
    let since = text.trim().parse::<jiff::civil::Date>().ok()?.duration_since(EPOCH.date());
    Some(Millis(since.as_secs().max(0).unsigned_abs() * 1_000))
}
