//! The limits and periods of licenses, policies and terms.

use crate::basics::Millis;

/// Terms of one license before data version 4, and since. With about 35 bytes each, they fit into one record.
pub const MAX_TERMS: usize = 32;
pub const MAX_OPEN_TERMS: usize = 1_000;
/// The vendor's proof for one license, in bytes: its policy and 64 terms, in base64.
pub const MAX_PROOF: usize = 16 * 1024;
/// The numbers in a bound of [`crate::Versions`].
pub const MAX_VERSION_NUMBERS: usize = 6;
/// A longer grace period would be another yearly term.
pub const MAX_GRACE_DAYS: u64 = 365;
/// Licenses that cover one license. A product line has only a few tiers.
pub const MAX_COVERS: usize = 8;
/// Licenses of one account. The stored usage of a synchronization (the tag and two counts of each license) is in the
/// record of the account. Together with the certificates, it must fit into 128 KiB.
pub const MAX_LICENSES_PER_ACCOUNT: usize = 600;
/// Attributes of one license, and the bytes of their names and values together. An answer has up to 64 licenses.
pub const MAX_ATTRIBUTES: usize = 32;
pub const MAX_ATTRIBUTE_BYTES: usize = 1024;
/// The highest over-use that a policy can tolerate, in percent of the purchased quantity.
pub const MAX_TOLERATED: u64 = 1_000;
/// The lease of a seat, in seconds. A product must be able to renew it after a failover, and a seat of more than a week
/// does not float.
pub const LEASE_SECONDS: std::ops::RangeInclusive<u64> = 5..=7 * 24 * 3_600;
/// As long as an ID certificate is valid.
pub const MAX_BORROW_DAYS: u64 = 365;
/// A named user who has left must not block a license for longer than a yearly term.
pub const MAX_HOLD_DAYS: u64 = 365;
/// The entries of [`crate::License::sharing_products`]. A vendor has only a few versions in the field.
pub const MAX_SHARING_PRODUCTS: usize = 16;
/// These entries in one synchronization, for all licenses together. Those of 600 licenses would not fit into a document.
pub const MAX_SHARING_PRODUCTS_SENT: usize = 64;
pub const MAX_REPORT_DAYS: u64 = 365;
/// Labels of one license, and bytes of one label. They fit on a line.
pub const MAX_LABELS: usize = 16;
pub const MAX_LABEL: usize = 64;
/// After this time, a product that is out of compliance may restrict its functions.
pub const ENFORCE_AFTER: u64 = 90 * Millis::DAY;
/// A term that starts at most this long after the end of another one can be its renewal.
pub const RENEWAL_GAP: u64 = 90 * Millis::DAY;
