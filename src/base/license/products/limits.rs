//! The limits and periods of product instances.

use crate::basics::{AUTHORIZATION_LIFE, Millis};

/// Product instances of a server. This is ten times the hundred thousand of the measurements.
pub const MAX_INSTANCES: u64 = 1 << 20;
/// Additional devices of one instance. Product clusters have up to about twenty nodes. The record stays below 20 KiB.
pub const MAX_DEVICES: usize = 32;
/// How many forks of a chain are kept. A copy from before them is noticed one contact later.
pub const MAX_FORKS: usize = 8;
/// Open alerts about claimed devices. More claims are an attack, which these alerts already show.
pub const MAX_CLAIMS: usize = 100;
/// Instances that are released after their grace period.
pub const LAPSES_PER_APPLY: usize = 4;
/// When a product should contact the server again.
pub const RENEW_IN_COMPLIANCE: u64 = 30 * Millis::DAY;
pub const RENEW_OUT_OF_COMPLIANCE: u64 = 12 * Millis::HOUR;
/// … and the instance is released after this additional time.
pub const LAPSE_GRACE: u64 = 90 * Millis::DAY;
/// A product that is in compliance connects every 30 days. After this additional time, it has failed to connect. Agents
/// try for days, and a site may be off for a long weekend.
pub const CONTACT_GRACE: u64 = 5 * Millis::DAY;
/// A product renews its ID certificate from day 180. One that expires so soon was not renewed at five contacts.
pub const ID_CERTIFICATE_EXPIRING: u64 = 30 * Millis::DAY;
/// At this time before its release, an instance has failed to connect, and its authorization has expired.
pub(crate) const SILENT_BEFORE: u64 =
    (AUTHORIZATION_LIFE + LAPSE_GRACE - RENEW_IN_COMPLIANCE - CONTACT_GRACE) / Millis::DAY;
pub(crate) const LAPSED_BEFORE: u64 = LAPSE_GRACE / Millis::DAY;
/// Revoked certificates that have not expired. Each instance may have replaced its own twice within a year, and 300,000
/// instances may deregister. Each needs about 50 bytes.
pub const MAX_REVOKED: usize = 1 << 20;
/// Revoked certificates in one record of an image, which has about 2 KiB. Divides [`MAX_REVOKED`].
pub const REVOKED_BLOCK: usize = 64;
/// Records of expired certificates that are removed with one command.
pub const REVOKED_BLOCKS_PER_APPLY: usize = 4;
/// A new list is issued this long after the last one…
pub const REVOCATION_LIST_PERIOD: u64 = Millis::DAY;
/// … and a list is valid for this long, so that certificates can be checked during an outage of some days.
pub const REVOCATION_LIST_LIFE: u64 = 7 * Millis::DAY;
