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
    ($($kind:ident: $name:literal, $title:literal, $by:ident, $version:literal;)+) => {
        names!(AlertKind { $(Self::$kind => $name,)+ });

        impl AlertKind {
            const EVERY: &[Self] = &[$(Self::$kind),+];

            const fn facts(self) -> (&'static str, RaisedBy, u64) {
                match self {
                    $(Self::$kind => ($title, RaisedBy::$by, $version),)+
                }
            }
        }
    };
}

// The stable name, the title, who raises it, and the first data version in which commands can name it.
kinds! {
    InsufficientLicenses: "insufficient-licenses", "Insufficient Licenses", Records, 1;
    SynchronizationOverdue: "synchronization-overdue", "Synchronization Overdue", Records, 1;
    SynchronizationFailed: "synchronization-failed", "Synchronization Failed", Records, 1;
    AccountPending: "account-pending", "Account Pending", Records, 1;
    ClusterDegraded: "cluster-degraded", "Cluster Degraded", Node, 1;
    WitnessLost: "witness-lost", "Witness Lost", Node, 1;
    CommonNamePending: "common-name-pending", "Common Name Pending", Records, 1;
    CertificateExpiring: "certificate-expiring", "Certificate Expiring", Records, 1;
    LicensesExpiring: "licenses-expiring", "Licenses Expiring", Records, 1;
    LicensesExpired: "licenses-expired", "Licenses Expired", Records, 1;
    FailedToConnect: "product-instance-failed-to-connect", "Product Instance Failed to Connect", Records, 1;
    FailedToRenew: "product-instance-failed-to-renew", "Product Instance Failed to Renew", Records, 1;
    DiskSpace: "disk-space", "Disk Space", Node, 1;
    ClockSkew: "clock-skew", "Clock Skew", Node, 1;
    Conflict: "conflict", "Conflict", Node, 1;
    DeviceClaimed: "device-claimed", "Device Claimed", Records, 1;
    NodeMoved: "node-moved", "Node Moved", Node, 1;
    DuplicateInstance: "duplicate-product-instance", "Duplicate Product Instance", Records, 1;
    BorrowedUnknown: "borrowed-licenses-unknown", "Borrowed Licenses Unknown", Records, 1;
    LicensesRunningOut: "licenses-running-out", "Licenses Running Out", Node, 1;
    BackupFailed: "backup-failed", "Backup Failed", Node, 1;
    NoticesDelayed: "notices-delayed", "Notices Delayed", Node, 1;
    LicensesDenied: "licenses-denied", "Licenses Denied", Node, 6;
    ProofExpiring: "proof-expiring", "Proof Expiring", Node, 6;
    ProofExpired: "proof-expired", "Proof Expired", Node, 6;
    SynchronizationNeeded: "synchronization-needed", "Synchronization Needed", Node, 6;
    TokenExpiring: "token-expiring", "Token Expiring", Node, 7;
    TokenRejected: "token-rejected", "Token Rejected", Node, 7;
    CredentialExpiring: "credential-expiring", "Credential Expiring", Node, 7;
    RuleBypassed: "rule-bypassed", "Rule Bypassed", Node, 8;
    LicensesSuspended: "licenses-suspended", "Licenses Suspended", Records, 10;
    ProductsStranded: "products-stranded", "Products Stranded", Node, 11;
    PortUnavailable: "port-unavailable", "Port Unavailable", Node, 11;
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

    /// The first version of the data in which commands can name this kind.
    #[must_use]
    pub fn data_version(self) -> u64 {
        self.facts().2
    }
}
