//! Converts times of the state to times in messages.

use license::Millis;
use prost_types::Timestamp;

/// `None` stays `None`.
pub fn time(at: impl Into<Option<Millis>>) -> Option<Timestamp> {
    let at = at.into()?.0;
    let (seconds, nanos) = (i64::try_from(at / 1_000).unwrap_or(i64::MAX), (at % 1_000) as i32 * 1_000_000);
    Some(Timestamp { seconds, nanos })
}

/// `None` for a time before 1970.
#[must_use]
pub fn millis(at: &Timestamp) -> Option<Millis> {
    let (seconds, nanos) = (u64::try_from(at.seconds).ok()?, u64::try_from(at.nanos).ok()?);
    seconds.checked_mul(1_000)?.checked_add(nanos / 1_000_000).map(Millis)
}
