//! The limits that several subjects share. Each subject has its own in a file with this name.
//!
//! Two reasons occur often. A record must be much smaller than 128 KiB, because the image does not store larger values
//! in line. And a command must cause only a limited amount of work on each replica.

use super::Millis;

/// The actors in events and the audit log that are not users.
pub const RESERVED_ACTORS: [&str; 9] =
    ["central", "cluster", "deploy", "doctor", "init", "product", "rotation", "session", "time"];
/// Names of accounts, virtual accounts, users and members. They fit into a table column.
pub const MAX_NAME: usize = 128;
/// An entitlement tag. The longest ones of the vendor have about 100 bytes.
pub const MAX_TAG: usize = 128;
/// A certificate in PEM. A vendor root with the largest RSA key has about 3 KiB.
pub const MAX_PEM: usize = 8 * 1024;
/// Descriptions, reasons, addresses and host names. A host name has at most 253 bytes.
pub const MAX_TEXT: usize = 256;
/// The text of an alert or event. Longer texts are cut.
pub const MAX_MESSAGE: usize = 512;
/// A certificate, request or encrypted key. With RSA-4096 it has less than 3 KiB.
pub const MAX_BLOB: usize = 4 * 1024;
/// The certificates of the server, the issuing CA and the root, and one more for a cross-signed chain.
pub const MAX_CHAIN: usize = 4;

/// Licenses of one instance. This is also the width of the bit set in [`crate::LastAnswer::Authorized`].
pub const MAX_LICENSES_PER_INSTANCE: usize = 64;
/// A license count. With [`crate::MAX_INSTANCES`] (2^20), all sums stay below 2^60 and fit into an `i64`.
pub const MAX_COUNT: u64 = 1 << 40;
/// How long a denied job or seat counts as unmet without a retry, unless two leases are longer. It outlasts the
/// intervals of retry loops and of monitoring.
pub(crate) const DENIAL_MEMORY: u64 = 10 * Millis::MINUTE;
/// The same for a denial that every further start would get, too. It outlasts a weekend.
pub(crate) const LOCKOUT_MEMORY: u64 = 3 * Millis::DAY;

/// Instances that are marked because they failed to connect or to renew. A whole site is marked within one day.
pub const MARKS_PER_APPLY: usize = 64;
/// Stored requests that are removed. More than one, so that their number can decrease.
pub const FORGET_PER_APPLY: usize = 4;

/// How long an ID certificate is valid.
pub const CERTIFICATE_LIFE: u64 = 365 * Millis::DAY;
/// All certificates start this much earlier, because clocks differ. For example, the hardware clock can be in local
/// time, so that a clock is hours ahead just after the start. Its certificates must still be valid at once.
pub const CERTIFICATE_BACKDATE: u64 = Millis::DAY;
/// How far the dates of a certificate may differ from the state time of its command. After a clock was set back, the
/// state time can be ahead of the clock of the leader.
pub const CERTIFICATE_SKEW: u64 = Millis::DAY;
/// An authorization expires this long after the last contact…
pub const AUTHORIZATION_LIFE: u64 = 90 * Millis::DAY;
/// Most products use at most this many licenses. Lists of this length need no allocation.
pub(crate) const FEW: usize = 4;
