//! The kinds of alerts.

use crate::basics::names;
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
    /// Only among the cleared alerts of older releases.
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
    LicensesSuspended,
    /// Products know too few of the current addresses to reach the server, now or after a failover.
    ProductsStranded,
    /// A node runs without one of its optional ports.
    PortUnavailable,
}

/// Who raises and clears an alert.
#[derive(PartialEq)]
pub(crate) enum RaisedBy {
    /// It follows from the records.
    Records,
    /// A node sends commands for it.
    Node,
}

macro_rules! kinds {
    ($($kind:ident: $name:literal, $title:literal, $by:ident;)+) => {
        names!(AlertKind { $(Self::$kind => $name,)+ });

        impl AlertKind {
            const EVERY: &[Self] = &[$(Self::$kind),+];

            const fn facts(self) -> (&'static str, RaisedBy) {
                match self {
                    $(Self::$kind => ($title, RaisedBy::$by),)+
                }
            }
        }
    };
}

// The stable name, the title, and who raises it.
kinds! {
    InsufficientLicenses: "insufficient-licenses", "Insufficient Licenses", Records;
    SynchronizationOverdue: "synchronization-overdue", "Synchronization Overdue", Records;
    SynchronizationFailed: "synchronization-failed", "Synchronization Failed", Records;
    AccountPending: "account-pending", "Account Pending", Records;
    ClusterDegraded: "cluster-degraded", "Cluster Degraded", Node;
    WitnessLost: "witness-lost", "Witness Lost", Node;
    CommonNamePending: "common-name-pending", "Common Name Pending", Records;
    CertificateExpiring: "certificate-expiring", "Certificate Expiring", Records;
    LicensesExpiring: "licenses-expiring", "Licenses Expiring", Records;
    LicensesExpired: "licenses-expired", "Licenses Expired", Records;
    FailedToConnect: "product-instance-failed-to-connect", "Product Instance Failed to Connect", Records;
    FailedToRenew: "product-instance-failed-to-renew", "Product Instance Failed to Renew", Records;
    DiskSpace: "disk-space", "Disk Space", Node;
    ClockSkew: "clock-skew", "Clock Skew", Node;
    Conflict: "conflict", "Conflict", Node;
    DeviceClaimed: "device-claimed", "Device Claimed", Records;
    NodeMoved: "node-moved", "Node Moved", Node;
    DuplicateInstance: "duplicate-product-instance", "Duplicate Product Instance", Records;
    BorrowedUnknown: "borrowed-licenses-unknown", "Borrowed Licenses Unknown", Records;
    LicensesRunningOut: "licenses-running-out", "Licenses Running Out", Node;
    BackupFailed: "backup-failed", "Backup Failed", Node;
    NoticesDelayed: "notices-delayed", "Notices Delayed", Node;
    LicensesDenied: "licenses-denied", "Licenses Denied", Node;
    ProofExpiring: "proof-expiring", "Proof Expiring", Node;
    ProofExpired: "proof-expired", "Proof Expired", Node;
    SynchronizationNeeded: "synchronization-needed", "Synchronization Needed", Node;
    TokenExpiring: "token-expiring", "Token Expiring", Node;
    TokenRejected: "token-rejected", "Token Rejected", Node;
    CredentialExpiring: "credential-expiring", "Credential Expiring", Node;
    RuleBypassed: "rule-bypassed", "Rule Bypassed", Node;
    LicensesSuspended: "licenses-suspended", "Licenses Suspended", Records;
    ProductsStranded: "products-stranded", "Products Stranded", Node;
    PortUnavailable: "port-unavailable", "Port Unavailable", Node;
}

impl AlertKind {
    /// The kinds that follow from a pool.
    pub(crate) const OF_POOLS: [Self; 4] =
        [Self::InsufficientLicenses, Self::LicensesExpiring, Self::LicensesExpired, Self::LicensesSuspended];

    pub fn all() -> impl Iterator<Item = Self> {
        Self::EVERY.iter().copied()
    }

    /// The title on pages. Operators and their scripts know it.
    #[must_use]
    pub const fn title(&self) -> &'static str {
        self.facts().0
    }

    pub(crate) const fn raised_by(self) -> RaisedBy {
        self.facts().1
    }
}
