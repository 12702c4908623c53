//! The limits and periods of pools.

use crate::basics::Millis;

/// A shortage is reported again when it has doubled, and grown by at least this many. So 2,000 products that come one
/// by one cause nine notices.
pub const SHORTAGE_GROWTH: u64 = 10;
/// The days in the usage history of a pool: more than a year, to compare with the previous year.
pub const MAX_USAGE_DAYS: usize = 400;
/// Pools that are evaluated again because a term has started or ended.
pub const BOUNDARIES_PER_APPLY: usize = 64;
/// How far a transfer looks ahead for a shortage: a quarter, in which a purchase can be made.
pub const OUTLOOK: u64 = 90 * Millis::DAY;
/// An alert about fewer licenses after the end of a term is open for this long. Then it is no longer news.
pub const LICENSES_EXPIRED_SHOWN: u64 = 90 * Millis::DAY;
