//! The limits and periods of seats.

use crate::basics::Millis;

/// How many holders lose their seats with one command, so that other commands do not wait long.
pub const LEASES_PER_COMMAND: usize = 256;
/// The lease of a job without a seat or a place. It is longer than a round of attempts.
pub const IDLE_JOB_SECONDS: u64 = 60;
/// A borrowed license is free this long after its date, because the clock of the product can be slow.
pub const BORROW_MARGIN: u64 = Millis::HOUR;
/// The pairs of user and label with their own sum, for a pool and a day. Jobs may each invent a name.
pub const SEAT_USERS_PER_DAY: usize = 1_000;
/// The versions of products that have their own part in one such sum. The others are summed as `*`.
pub(crate) const MAX_PRODUCTS_PER_SUM: usize = 250;
/// All such sums: about 180 MB. The oldest make room.
pub const MAX_SEAT_SUMS: usize = 500_000;
