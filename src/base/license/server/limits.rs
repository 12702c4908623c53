//! The limits and periods of settings, members, the clock and restores.

use crate::basics::{CERTIFICATE_LIFE, Millis};

/// Shorter passwords are easy to guess (NIST SP 800-63B, 5.1.1.2 requires 8). The setting can require more.
pub const MIN_PASSWORD_BYTES: u64 = 8;
/// Longer passwords only need more time for hashing.
pub const MAX_PASSWORD_BYTES: u64 = 256;
/// The message of the day, in characters. This is enough for a paragraph.
pub const MAX_MESSAGE_OF_THE_DAY: usize = 500;
/// All values of [`crate::Settings::named`] together, in bytes. They fit into one record.
pub const MAX_NAMED_SETTINGS: usize = 32 * 1024;
/// By default, an alert is raised this long before a term ends. Also the allowed range, in days.
pub const LICENSES_EXPIRING_DAYS: u64 = 30;
pub const MAX_LICENSES_EXPIRING_DAYS: u64 = 365;
/// All members, including retired ones, because node ids are never used again.
pub const MAX_MEMBERS: usize = 10_000;
/// Virtual addresses: one IPv4 and one IPv6 address, and two more for a change.
pub const MAX_ADDRESSES: usize = 4;
/// Changes of the active node.
pub const MAX_ROLE_CHANGES: usize = 1_000;
/// Nothing expires within this time after service has resumed, so that a server outage costs no product its license.
pub const RESUME_GRACE: u64 = 24 * Millis::HOUR;
/// A wall clock is in doubt if it is this much ahead of the expected time. Leap seconds, drift and corrections by a
/// time server are much smaller, and the clocks of products may differ as much.
pub const CLOCK_JUMP: u64 = Millis::HOUR;
/// After an outage of up to this length, the clock of a node is trusted. An outage of weeks looks the same as a clock
/// that is weeks ahead, and must not raise an alert. After a year, every ID certificate has expired.
pub const LONGEST_OUTAGE: u64 = CERTIFICATE_LIFE;
/// The position of the restore mark in an incarnation. The counter of incarnations below it never becomes so high.
pub const RESTORE_MARK_SHIFT: u32 = 32;
/// The bits for the counter of incarnations.
pub const LIVES: u64 = (1 << RESTORE_MARK_SHIFT) - 1;
/// With the counter, the number stays below 2^53, which every JSON reader keeps exactly (RFC 8259, section 6).
pub const MAX_RESTORE_MARK: u64 = (1 << 20) - 1;
/// Ids that the original server may have used for something else since the backup. It cannot have used so many, and
/// even 2^23 restores stay below 2^53.
pub const RESTORED_IDS: u64 = 1 << 30;
/// Revocation lists that the original may have issued since the backup. At one list each day, this is enough.
pub const RESTORED_LISTS: u64 = 1 << 20;
/// Terms that the original may have had since the backup. Its sealed batches must not be replayed to the restored
/// server, which has the same sealing key. With an election every millisecond, this is 49 days without a leader.
pub const RESTORED_TERMS: u64 = 1 << 32;
/// Restores after which products can register again. ID certificates are valid for a year.
pub const MAX_RESTORES_KEPT: usize = 16;
/// Changes of the hosts for products that are kept. A product that has been silent for longer counts as having the oldest.
pub const MAX_HOST_PERIODS: usize = 64;
/// The hosts that are kept for one instance: enough for a virtual IP and three nodes.
pub const MAX_USED_HOSTS: usize = 4;
/// The hosts that are kept for the jobs of one origin: a name, two virtual IPs, and two addresses of three nodes.
pub const MAX_JOB_HOSTS: usize = 9;
/// Containers can have a new host name for each job. Beyond this number, the origins with the oldest jobs are dropped.
pub const MAX_JOB_ORIGINS: usize = 10_000;
/// A job that runs once a month still counts.
pub const JOB_HOSTS_LIFE: u64 = 35 * Millis::DAY;
/// The most instances in one command about their addresses.
pub const NOTES_PER_COMMAND: usize = 1_000;
