//! Stable kebab-case names for licensing, which the protocols, the APIs and the command line use.

use super::{Denial, Reason};
use crate::access::{Directory, Role, StartPage};
use crate::accounts::AccountStatus;
use crate::alerts::{AlertKind, Severity};
use crate::allocation::{MemberKind, RuleKind, RuleTarget};
use crate::demand::DenialOutcome;
use crate::pools::Billing;
use crate::terms::{Copies, CountedBy, Period};
use std::fmt;

macro_rules! names {
    ($type:ident { $($variant:pat => $name:literal,)* }) => {
        impl $type {
            /// The stable name.
            #[must_use]
            pub const fn as_str(&self) -> &'static str {
                match self {
                    $($variant => $name,)*
                }
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.as_str())
            }
        }
    };
}

names!(AccountStatus {
    Self::Requested => "requested",
    Self::Approved => "approved",
    Self::Active => "active",
    Self::Inactive => "inactive",
    Self::Rejected => "rejected",
});

names!(DenialOutcome {
    Self::Denied => "denied",
    Self::Waiting => "waiting",
    Self::Granted => "granted",
    Self::GaveUp => "gave-up",
});

names!(Billing {
    Self::Prepaid => "prepaid",
    Self::Usage => "usage",
});

names!(Copies {
    Self::Warn => "warn",
    Self::CountBoth => "count-both",
    Self::RegisterAgain => "register-again",
});

names!(CountedBy {
    Self::Instance => "instance",
    Self::Device => "device",
    Self::User => "user",
});

names!(Period {
    Self::Hour => "hour",
    Self::Day => "day",
    Self::Month => "month",
});

names!(Denial {
    Self::Unknown => "license-unknown",
    Self::ExportControlled => "export-controlled",
    Self::NotEnough { .. } | Self::Unavailable { .. } => "not-enough-licenses",
    Self::SeatsUnsupported => "seats-unsupported",
    Self::SeatsRecovering => "seats-recovering",
    Self::SeatFreed => "seat-freed",
    Self::VersionNotAllowed | Self::MaintenanceEnded => "version-not-allowed",
    Self::NotBorrowable | Self::BorrowingUnpaid => "not-borrowable",
    Self::AlreadyBorrowed => "already-borrowed",
    Self::UserMissing => "user-missing",
    Self::UserCapped { .. } => "user-capped",
    Self::NotASeat => "not-a-seat",
    Self::Queued { .. } => "queued",
    Self::WaitCancelled => "wait-cancelled",
    Self::ByRule | Self::BorrowingByRule => "denied-by-rule",
});

names!(RuleKind {
    Self::Reserve => "reserve",
    Self::Cap => "cap",
    Self::Allow => "allow",
    Self::Deny => "deny",
    Self::DenyUnidentified => "deny-unidentified",
    Self::AllowBorrow => "allow-borrow",
    Self::DenyBorrow => "deny-borrow",
    Self::MaxBorrow => "max-borrow",
    Self::Keep => "keep",
    Self::IdleTimeout => "idle",
});

names!(RuleTarget {
    Self::User(_) => "user",
    Self::Label(_) => "label",
    Self::Group(_) => "group",
    Self::Everyone => "everyone",
});

names!(MemberKind {
    Self::User => "user",
    Self::Host => "host",
    Self::Subnet => "subnet",
});

names!(Severity {
    Self::Informational => "informational",
    Self::Minor => "minor",
    Self::Major => "major",
});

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

names!(Role {
    Self::SystemAdministrator => "system-administrator",
    Self::SystemOperator => "system-operator",
    Self::LocalAccountAdministrator => "local-account-administrator",
    Self::VirtualAccountAdministrator => "virtual-account-administrator",
    Self::ReadOnly => "read-only",
    Self::AccountReadOnly => "account-read-only",
});

names!(StartPage {
    Self::Licensing => "licensing",
    Self::Administration => "administration",
});

names!(Reason {
    Self::Invalid => "invalid",
    Self::NotFound => "not-found",
    Self::Exists => "exists",
    Self::State => "state",
    Self::NotEmpty => "not-empty",
    Self::Limit => "limit",
    Self::TokenUnknown => "token-unknown",
    Self::TokenExpired => "token-expired",
    Self::TokenExhausted => "token-exhausted",
    Self::TokenRevoked => "token-revoked",
    Self::DeviceRegistered => "device-registered",
    Self::AccountInactive => "account-inactive",
    Self::LicenseUnknown => "license-unknown",
    Self::ExportControlled => "export-controlled",
    Self::InstanceUnknown => "instance-unknown",
    Self::StaleRequest { .. } => "stale-request",
    Self::RequestMismatch { .. } => "request-mismatch",
    Self::CertificateExpired => "certificate-expired",
    Self::NotInitialized => "not-initialized",
    Self::RequestIdReused => "idempotency-key-reused",
    Self::Changed => "changed",
});

names!(Directory {
    Self::Ldap => "LDAP",
    Self::OpenId => "OpenID Connect",
});

impl AlertKind {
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
