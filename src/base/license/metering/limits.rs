//! The limits and periods of usage reports.

/// Usage records of one product: in a report, and on the server.
pub const MAX_USAGE_RECORDS: usize = 500;
/// The room for usage records in a request to central, in bytes.
pub const SYNC_RECORD_BYTES: usize = 2_000_000;
/// How long acknowledged records are kept. Central keeps its backups for 14 days, and recognizes a record for 400.
pub(super) const KEPT_DAYS: u64 = 90;
/// Acknowledged records of one account. Every node has them in memory, with about 100 to 300 bytes for each.
pub(super) const MAX_KEPT_RECORDS: usize = 100_000;
/// The days between two reports, unless the vendor sets others, and the most that it can set.
pub const REPORT_DAYS: u64 = 30;
