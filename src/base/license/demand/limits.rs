//! The limits and periods of denials and the demand log.

use crate::basics::Millis;
use crate::queue::MAX_WAITERS;

/// Records of unmet demand: about 100 MB. Those that expire first make room.
pub(crate) const MAX_UNMET_DEMANDS: usize = 200_000;
/// A product that gives up this soon after a denial has failed to start. Later, it has stopped needing the license.
pub(crate) const LONGEST_START: u64 = Millis::HOUR;
/// The records of denials and waits of one pool, which has room for a full queue, and of all pools: about 50 MB. The
/// oldest make room.
pub const MAX_DENIALS_PER_POOL: usize = 2 * MAX_WAITERS;
pub(crate) const MAX_DENIALS: usize = 100_000;
/// Jobs that start within this many milliseconds of each other count as parallel, however soon they are denied.
pub const PARALLEL_STARTS: u64 = 500;
/// The entries in a block of the demand log. Each new entry copies its block.
pub(crate) const DEMAND_BLOCK: usize = 32;
/// A block is closed after this time, so that its first entries can expire.
pub(crate) const LONGEST_BLOCK: u64 = 7 * Millis::DAY;
/// The blocks of one pool, for about 200,000 requests with their holds, and of all pools: about 135 MB.
pub(crate) const MAX_DEMAND_BLOCKS_PER_POOL: usize = 16_000;
pub(crate) const MAX_DEMAND_BLOCKS: usize = 30_000;
/// The summaries of all pools and days: about 70 MB. The oldest make room.
pub(crate) const MAX_POOL_DAYS: usize = 200_000;
/// The groups with their own sum in a summary. The others are summed as `*`.
pub(crate) const MAX_GROUPS_PER_DAY: usize = 250;
/// The needs in one command.
pub const MAX_NEEDS: usize = 1_000;
