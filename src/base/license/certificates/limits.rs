//! The limits and periods of certificates.

use crate::basics::Millis;

/// A new certificate is requested this long before the end. With one synchronization each month, it comes in time.
pub const SERVER_CERTIFICATE_RENEWAL: u64 = 120 * Millis::DAY;
/// An alert is raised this long before the end.
pub const SERVER_CERTIFICATE_EXPIRING: u64 = 30 * Millis::DAY;
/// Names and addresses in the certificate: two virtual addresses, the common name, and all current and former nodes.
pub const MAX_SERVER_HOSTS: usize = 32;
/// Former cluster CAs that connection strings may still name. Released Java agents follow at most five intermediate
/// certificates.
pub const MAX_FORMER_CAS: usize = 5;
/// Agents trust a replaced cluster CA this long, so that a backup from before the rotation can still be restored.
pub const FORMER_CA_TRUST: u64 = 90 * Millis::DAY;
/// Names in an imported certificate. Public CAs allow this many.
pub const MAX_BROWSER_HOSTS: usize = 100;
/// Former keys of the server, for a central that does not know the last changes. Central would refuse the server after
/// one more change. This is one change each month for five years without a synchronization.
pub const MAX_SERVER_KEYS_BEFORE: usize = 64;
