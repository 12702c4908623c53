//! The limits and periods of alerts and notifications.

/// Alerts that nodes raise. The alerts of the state are limited by the number of their sources.
pub const MAX_RAISED_ALERTS: usize = 1_000;
/// Cleared alerts. A server with few alerts keeps them for months.
pub const MAX_PAST_ALERTS: u64 = 1_000;
/// Each receiver of notices has its own connections.
pub const MAX_RECEIVERS: usize = 32;
/// So many notices wait for a receiver that is down.
pub const MAX_NOTICES: u64 = 10_000;
/// The open incidents that a channel remembers. With them, its record stays below 128 KiB.
pub const MAX_INCIDENTS: usize = 5_000;
/// The length of the delivery log.
pub const MAX_DELIVERIES: u64 = 1_000;
