//! The limits and periods of erasing names.

/// How long a new server keeps names: a year, and the time to report on it.
pub const NAME_RETENTION_DAYS: u64 = 400;
/// The records of one [`crate::Command::EraseUser`]. Few stand for more than about 1,000 rows.
pub const ERASED_PER_COMMAND: usize = 100;
/// The hosts that are erased with one user. A person has a few, so more are the nodes of a compute cluster.
pub(crate) const MAX_ERASED_HOSTS: usize = 256;
/// The similar names that a search for a user lists.
pub(crate) const MAX_SIMILAR_NAMES: usize = 20;
/// The rows that the sweep reads in a second in which products send requests. That is 20 million a day.
pub(crate) const SWEPT_PER_SECOND: usize = 256;
/// The same for each of the 144 commands that an idle server has in a day. Together, they read the fullest tables.
pub(crate) const SWEPT_IN_BULK: usize = 12_000;
