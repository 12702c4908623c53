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
/// The blocks of one pool, for about 20,000 requests, and of all pools: about 55 MB. The oldest make room.
pub(crate) const MAX_DEMAND_BLOCKS_PER_POOL: usize = 1_600;
pub(crate) const MAX_DEMAND_BLOCKS: usize = 30_000;
