//! Alerts, open and cleared.

use crate::basics::{AccountId, Millis, names};
use crate::history::Severity;
use serde::{Deserialize, Serialize};

/// The kinds of alerts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum AlertKind {
    InsufficientLicenses,
    SynchronizationOverdue,
    SynchronizationFailed,
    AccountPending,
    ClusterDegraded,
    WitnessLost,
    /// The certificate for products does not have the new common name yet.
    CommonNamePending,
    CertificateExpiring,
    LicensesExpiring,
    LicensesExpired,
    FailedToConnect,
    FailedToRenew,
    DiskSpace,
    ClockSkew,
    /// Two nodes have served at the same time, and each has authorizations that the other one does not know.
    Conflict,
    /// A product wants to register a device that is registered with another key.
    DeviceClaimed,
    /// A node with a known key has connected from another address. It was moved or copied.
    NodeMoved,
    /// Two copies of one product instance run.
    DuplicateInstance,
    /// Data was lost, so licenses that look free may be borrowed.
    BorrowedUnknown,
    /// The use of a license has reached the threshold in the settings.
    LicensesRunningOut,
    BackupFailed,
    /// A receiver does not take its notices.
    NoticesDelayed,
    /// Products were denied a license, or have waited long for it.
    LicensesDenied,
    /// The vendor's proofs of an account expire soon.
    ProofExpiring,
    ProofExpired,
    /// A term, the vendor's rules or the account's certificates need a synchronization by a certain day.
    SynchronizationNeeded,
    /// A registration token that is in use expires soon, or has few uses left.
    TokenExpiring,
    TokenRejected,
    /// An admin identity or a CA certificate expires soon.
    CredentialExpiring,
    /// A product without a user or host has passed a rule that might apply to it.
    RuleBypassed,
}

/// The identity of an alert. There is one for each kind and source.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AlertKey {
    pub kind: AlertKind,
    /// The source as shown: a license and virtual account, an account, or a node.
    pub source: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    pub key: AlertKey,
    pub severity: Severity,
    pub account: Option<AccountId>,
    pub raised: Millis,
    pub due: Option<Millis>,
    pub message: String,
    /// How to solve it.
    pub action: String,
    /// It stays open until its cause is gone, but no longer counts as new.
    pub acknowledged: Option<Acknowledgement>,
}

/// The acknowledgement of an alert.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Acknowledgement {
    pub at: Millis,
    /// See [`Event::actor`].
    pub by: String,
}

/// An alert without its cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastAlert {
    /// Counts from 1.
    pub seq: u64,
    /// Its last content.
    pub alert: Alert,
    pub cleared: Millis,
    /// The actor whose request removed the cause; see [`Event::actor`].
    pub cleared_by: String,
}

impl AlertKind {
    /// The first version of the data in which commands can name this kind.
    #[must_use]
    pub fn data_version(self) -> u64 {
        if Self::OF_VERSION_8.contains(&self) {
            8
        } else if Self::OF_VERSION_7.contains(&self) {
            7
        } else if Self::OF_VERSION_6.contains(&self) {
            6
        } else {
            1
        }
    }

    /// The kinds of release 0.1. The length is part of its type, so later ones are only in [`Self::all`].
    pub const ALL: [Self; 22] = [
        Self::InsufficientLicenses,
        Self::SynchronizationOverdue,
        Self::SynchronizationFailed,
        Self::AccountPending,
        Self::ClusterDegraded,
        Self::WitnessLost,
        Self::CommonNamePending,
        Self::CertificateExpiring,
        Self::LicensesExpiring,
        Self::LicensesExpired,
        Self::FailedToConnect,
        Self::FailedToRenew,
        Self::DiskSpace,
        Self::ClockSkew,
        Self::Conflict,
        Self::DeviceClaimed,
        Self::NodeMoved,
        Self::DuplicateInstance,
        Self::BorrowedUnknown,
        Self::LicensesRunningOut,
        Self::BackupFailed,
        Self::NoticesDelayed,
    ];

    /// The kinds that data version 6 has added.
    pub(crate) const OF_VERSION_6: [Self; 4] =
        [Self::LicensesDenied, Self::ProofExpiring, Self::ProofExpired, Self::SynchronizationNeeded];

    pub(crate) const OF_VERSION_7: [Self; 3] = [Self::TokenExpiring, Self::TokenRejected, Self::CredentialExpiring];

    pub(crate) const OF_VERSION_8: [Self; 1] = [Self::RuleBypassed];

    pub fn all() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().chain(Self::OF_VERSION_6).chain(Self::OF_VERSION_7).chain(Self::OF_VERSION_8)
    }

    /// The title on pages. Operators and their scripts know it.
    #[must_use]
    pub const fn title(&self) -> &'static str {
        match self {
            Self::InsufficientLicenses => "Insufficient Licenses",
            Self::SynchronizationOverdue => "Synchronization Overdue",
            Self::SynchronizationFailed => "Synchronization Failed",
            Self::AccountPending => "Account Pending",
            Self::ClusterDegraded => "Cluster Degraded",
            Self::WitnessLost => "Witness Lost",
            Self::CommonNamePending => "Common Name Pending",
            Self::CertificateExpiring => "Certificate Expiring",
            Self::LicensesExpiring => "Licenses Expiring",
            Self::LicensesExpired => "Licenses Expired",
            Self::FailedToConnect => "Product Instance Failed to Connect",
            Self::FailedToRenew => "Product Instance Failed to Renew",
            Self::DiskSpace => "Disk Space",
            Self::ClockSkew => "Clock Skew",
            Self::Conflict => "Conflict",
            Self::DeviceClaimed => "Device Claimed",
            Self::NodeMoved => "Node Moved",
            Self::DuplicateInstance => "Duplicate Product Instance",
            Self::BorrowedUnknown => "Borrowed Licenses Unknown",
            Self::LicensesRunningOut => "Licenses Running Out",
            Self::BackupFailed => "Backup Failed",
            Self::NoticesDelayed => "Notices Delayed",
            Self::LicensesDenied => "Licenses Denied",
            Self::ProofExpiring => "Proof Expiring",
            Self::ProofExpired => "Proof Expired",
            Self::SynchronizationNeeded => "Synchronization Needed",
            Self::TokenExpiring => "Token Expiring",
            Self::TokenRejected => "Token Rejected",
            Self::CredentialExpiring => "Credential Expiring",
            Self::RuleBypassed => "Rule Bypassed",
        }
    }
}

names!(AlertKind {
    Self::InsufficientLicenses => "insufficient-licenses",
    Self::SynchronizationOverdue => "synchronization-overdue",
    Self::SynchronizationFailed => "synchronization-failed",
    Self::AccountPending => "account-pending",
    Self::ClusterDegraded => "cluster-degraded",
    Self::WitnessLost => "witness-lost",
    Self::CommonNamePending => "common-name-pending",
    Self::CertificateExpiring => "certificate-expiring",
    Self::LicensesExpiring => "licenses-expiring",
    Self::LicensesExpired => "licenses-expired",
    Self::FailedToConnect => "product-instance-failed-to-connect",
    Self::FailedToRenew => "product-instance-failed-to-renew",
    Self::DiskSpace => "disk-space",
    Self::ClockSkew => "clock-skew",
    Self::Conflict => "conflict",
    Self::DeviceClaimed => "device-claimed",
    Self::NodeMoved => "node-moved",
    Self::DuplicateInstance => "duplicate-product-instance",
    Self::BorrowedUnknown => "borrowed-licenses-unknown",
    Self::LicensesRunningOut => "licenses-running-out",
    Self::BackupFailed => "backup-failed",
    Self::NoticesDelayed => "notices-delayed",
    Self::LicensesDenied => "licenses-denied",
    Self::ProofExpiring => "proof-expiring",
    Self::ProofExpired => "proof-expired",
    Self::SynchronizationNeeded => "synchronization-needed",
    Self::TokenExpiring => "token-expiring",
    Self::TokenRejected => "token-rejected",
    Self::CredentialExpiring => "credential-expiring",
    Self::RuleBypassed => "rule-bypassed",
});
