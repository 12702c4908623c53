//! When to warn of something that expires.

use crate::basics::Millis;
use crate::history::Severity;
use std::ops::Range;

/// The lead of the first warning. It leaves time to have the vendor re-adopt an overdue server.
pub const EARLY: u64 = 60 * Millis::DAY;
/// The lead of a major warning. It leaves time to carry files to the vendor and back.
pub const URGENT: u64 = 14 * Millis::DAY;

/// The severity of the warning at `now` for something that is `valid` for a time. `None` while its end is far away.
/// A short life has shorter leads, so that it does not start with a major warning.
#[must_use]
pub fn severity(valid: Range<Millis>, now: Millis) -> Option<Severity> {
    let quarter = valid.end.0.saturating_sub(valid.start.0) / 4;
    let left = valid.end.0.saturating_sub(now.0);
    if left <= quarter.min(URGENT) {
        return Some(Severity::Major);
    }
    (left <= quarter.clamp(URGENT, EARLY)).then_some(Severity::Minor)
}

/// As in `expires on 2030-01-31`, or `expired on 2030-01-31`.
#[must_use]
pub fn in_words(due: Millis, now: Millis) -> String {
    format!("{} on {}", if due <= now { "expired" } else { "expires" }, due.day())
}
