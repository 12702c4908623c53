//! Alerts and notifications.

mod apply;
mod limits;
mod notices;
mod records;
pub mod warning;

pub use limits::{MAX_DELIVERIES, MAX_NOTICES, MAX_PAST_ALERTS, MAX_RAISED_ALERTS, MAX_RECEIVERS};
pub use notices::{DeliveryAttempt, Notice, Receiver, Sent};
pub use records::{Acknowledgement, Alert, AlertKey, AlertKind, PastAlert};

use crate::state::State;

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
        follows_from_records(key)
    }
}

/// Kinds that follow from the records. Commands cannot raise or clear them.
pub(crate) fn follows_from_records(key: &AlertKey) -> bool {
    match key.kind {
        AlertKind::InsufficientLicenses
        | AlertKind::SynchronizationOverdue
        | AlertKind::SynchronizationFailed
        | AlertKind::AccountPending
        | AlertKind::CommonNamePending
        | AlertKind::CertificateExpiring
        | AlertKind::LicensesExpiring
        | AlertKind::LicensesExpired
        | AlertKind::FailedToConnect
        | AlertKind::FailedToRenew
        | AlertKind::DeviceClaimed
        | AlertKind::BorrowedUnknown
        | AlertKind::DuplicateInstance => true,
        AlertKind::ClusterDegraded
        | AlertKind::WitnessLost
        | AlertKind::DiskSpace
        | AlertKind::Conflict
        | AlertKind::LicensesRunningOut
        | AlertKind::LicensesDenied
        | AlertKind::ProofExpiring
        | AlertKind::ProofExpired
        | AlertKind::SynchronizationNeeded
        | AlertKind::TokenExpiring
        | AlertKind::TokenRejected
        | AlertKind::CredentialExpiring
        | AlertKind::RuleBypassed
        | AlertKind::BackupFailed
        | AlertKind::NoticesDelayed
        | AlertKind::NodeMoved => false,
        // Other alerts of this kind are about the clock of a node that is not the leader.
        AlertKind::ClockSkew => is_about_clock(key),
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
