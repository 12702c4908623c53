//! Alerts and notifications.

mod apply;
mod notices;
mod records;
pub mod warning;

pub use notices::{DeliveryAttempt, Notice, Receiver, Sent};
pub use records::{Acknowledgement, Alert, AlertKey, AlertKind, Event, PastAlert, Severity, Subject, Subjects};
