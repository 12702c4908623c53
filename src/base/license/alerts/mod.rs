//! What needs an administrator now. There is one alert for each kind and source, so a lasting problem is not repeated.
//! Some alerts follow from the records and clear themselves, and nodes raise the others. A change of an alert stores
//! its notification in the same command, so that a failover loses none.

mod apply;
mod kinds;
mod limits;
mod notices;
mod records;
pub mod warning;

pub use kinds::AlertKind;
pub use limits::{MAX_DELIVERIES, MAX_INCIDENTS, MAX_NOTICES, MAX_PAST_ALERTS, MAX_RAISED_ALERTS, MAX_RECEIVERS};
pub use notices::{ChannelProgress, DeliveryAttempt, Notice, Receiver, Sent};
pub use records::{Acknowledgement, Alert, AlertKey, PastAlert};

use crate::state::State;
use kinds::RaisedBy;

impl State {
    pub fn alerts(&self) -> impl Iterator<Item = &Alert> + Send + '_ {
        self.alerts.rows()
    }

    pub fn alert(&self, key: &AlertKey) -> Option<&Alert> {
        self.alerts.row(key)
    }

    /// Cleared alerts newer than `after`, oldest first.
    pub fn past_alerts(&self, after: u64) -> impl DoubleEndedIterator<Item = &PastAlert> + Send + '_ {
        self.past_alerts.range(after.saturating_add(1)..).map(|(_, a)| &**a)
    }

    /// Whether this alert follows from the records, so that commands cannot raise or clear it.
    #[must_use]
    pub fn keeps_alert(key: &AlertKey) -> bool {
        // Other alerts about clocks are about a node that is not the leader.
        key.kind.raised_by() == RaisedBy::Records || is_about_clock(key)
    }
}

/// The source of the alert about the leader's clock.
const CLOCK: &str = "server clock";

/// Whether this is the alert about the leader's clock.
pub fn is_about_clock(key: &AlertKey) -> bool {
    *key == about_clock()
}

pub(crate) fn about_clock() -> AlertKey {
    AlertKey { kind: AlertKind::ClockSkew, source: CLOCK.to_owned() }
}
