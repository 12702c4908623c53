//! The limits and periods of synchronization.

use crate::accounts::MAX_KEY;
use crate::basics::{MAX_BLOB, MAX_CHAIN, MAX_TAG, MAX_TEXT, Millis};
use crate::terms::MAX_LICENSES_PER_ACCOUNT;

/// A synchronization is due this long after the last successful one…
pub const SYNC_DUE: u64 = 30 * Millis::DAY;
/// … and after this time, central refuses the server.
pub const SYNC_DROPPED: u64 = 90 * Millis::DAY;
/// Accounts whose synchronization has become overdue.
pub const OVERDUE_PER_APPLY: usize = 16;
/// Old licenses of one account. New ones replace the oldest finished ones.
pub const MAX_CONVERSIONS: usize = 5_000;
/// Old licenses in one command, and in one synchronization.
pub const CONVERSIONS_AT_ONCE: usize = 90;
const _: () = assert!(
    MAX_LICENSES_PER_ACCOUNT * (MAX_TAG + 22)
        + (MAX_CHAIN + 4) * MAX_BLOB
        + 3 * MAX_KEY
        + 8 * MAX_TEXT
        + 33 * CONVERSIONS_AT_ONCE
        < 128 * 1024
);
/// The period whose denials and waits the vendor learns: the time between two synchronizations.
pub(crate) const SHORTFALL_PERIOD: u64 = SYNC_DUE;
/// The same period for the products that share seats which are counted by run.
pub(crate) const SHARING_DAYS: u64 = SYNC_DUE / Millis::DAY;
