//! The values of each alert. They are a stored format, so variants and their fields are only appended.

use super::CopyEffect;
use super::fields::{Note, Product, Rule, Text, VirtualAccountName, impersonal, values};
use crate::alerts::AlertKind;
use crate::allocation::MemberKind;
use crate::basics::{InstanceId, Millis, Reason, TokenId, names};
use serde::{Deserialize, Serialize};

values! {
    /// What an alert reports. A `diagnosis` and its `step` come from the cluster's status, or from an error.
    #[kinds(AlertKind)]
    #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum AlertValues {
        #[kind = AlertKind::InsufficientLicenses]
        InsufficientLicenses {
            virtual_account: VirtualAccountName,
            license: Text,
            in_use: u64,
            available: u64,
            enforced_from: Millis,
        },
        /// `end` is the first moment without the licenses, and `stop` the first after their grace period.
        #[kind = AlertKind::LicensesExpiring]
        LicensesExpiring {
            virtual_account: VirtualAccountName,
            license: Text,
            quantity: u64,
            end: Millis,
            stop: Millis,
            is_final: bool,
        },
        #[kind = AlertKind::LicensesExpired]
        LicensesExpired {
            virtual_account: VirtualAccountName,
            license: Text,
            quantity: u64,
            end: Millis,
            stop: Millis,
            grace: Grace,
        },
        #[kind = AlertKind::LicensesSuspended]
        LicensesSuspended {
            virtual_account: VirtualAccountName,
            license: Text,
            quantity: u64,
            end: Millis,
            stop: Millis,
            grace: Grace,
        },
        #[kind = AlertKind::LicensesRunningOut]
        LicensesRunningOut { virtual_account: VirtualAccountName, license: Text, percent: u64 },
        #[kind = AlertKind::LicensesDenied]
        LicensesDenied {
            virtual_account: VirtualAccountName,
            license: Text,
            products: u64,
            quantity: u64,
            remedy: DenialRemedy,
        },
        #[kind = AlertKind::LicensesDenied] LongWait { virtual_account: VirtualAccountName, license: Text, minutes: u64 },
        #[kind = AlertKind::LicensesDenied] UnknownTag { virtual_account: VirtualAccountName, tag: Text, products: u64 },
        #[kind = AlertKind::RuleBypassed]
        RuleBypassed { virtual_account: VirtualAccountName, license: Text, missing: MemberKind, rule: Rule },
        #[kind = AlertKind::BorrowedUnknown] BorrowedLicensesUnknown { count: u64, days: u64 },

        #[kind = AlertKind::FailedToConnect]
        InstancesInactive { virtual_account: VirtualAccountName, count: u64, days: u64, first: Product },
        #[kind = AlertKind::FailedToRenew]
        InstancesNotRenewed { virtual_account: VirtualAccountName, count: u64, first: Product },
        #[kind = AlertKind::DeviceClaimed] DeviceClaimed { device: Product, instance: InstanceId, token: TokenId },
        #[kind = AlertKind::DuplicateInstance]
        DuplicateInstance { product: Product, instance: InstanceId, effect: CopyEffect },
        /// `hosts` are those of this server. `free_host` is one that it had before, and that products still use.
        #[kind = AlertKind::ProductsStranded]
        ProductsAtOneNode { count: u64, hosts: Vec<Text>, free_host: Option<Text>, instances: Vec<InstanceId> },
        #[kind = AlertKind::ProductsStranded]
        ProductsAtFormerAddress { count: u64, hosts: Vec<Text>, instances: Vec<InstanceId> },

        #[kind = AlertKind::TokenExpiring]
        TokenExpiring {
            virtual_account: VirtualAccountName,
            token: TokenId,
            description: Note,
            expires: Option<Millis>,
            uses_left: Option<u64>,
            max_uses: u64,
            is_for_jobs: bool,
            lacks_time: bool,
            lacks_uses: bool,
        },
        /// A token that lacks neither time nor uses cannot be extended.
        #[kind = AlertKind::TokenRejected]
        TokenRejected {
            virtual_account: VirtualAccountName,
            token: TokenId,
            description: Note,
            reason: Reason,
            expires: Option<Millis>,
            max_uses: u64,
            is_for_jobs: bool,
            lacks_time: bool,
            lacks_uses: bool,
        },

        #[kind = AlertKind::AccountPending] AccountPending { account: Text, is_approved: bool },
        #[kind = AlertKind::SynchronizationFailed] SynchronizationFailed { account: Text, reason: Text },
        /// Central refuses the server after `limit_days` without a synchronization.
        #[kind = AlertKind::SynchronizationOverdue] SynchronizationOverdue { account: Text, days: u64, limit_days: u64 },
        #[kind = AlertKind::ProofExpiring] ProofsExpiring { account: Text, expires: Millis },
        #[kind = AlertKind::ProofExpired] ProofsExpired { account: Text, expires: Millis },
        #[kind = AlertKind::SynchronizationNeeded] AccountCertificatesExpiring { account: Text, expires: Millis },
        #[kind = AlertKind::SynchronizationNeeded] PolicyChanging { account: Text, start: Millis },
        #[kind = AlertKind::SynchronizationNeeded] RenewalNotFetched { account: Text, license: Text, end: Millis },

        /// `vendor` is named if the server has several.
        #[kind = AlertKind::CertificateExpiring]
        ProductCertificateExpiring { name: Text, expires: Millis, is_expired: bool, vendor: Option<Text> },
        #[kind = AlertKind::CertificateExpiring] BrowserCertificateExpiring { name: Text, expires: Millis, is_expired: bool },
        #[kind = AlertKind::CredentialExpiring]
        CredentialExpiring { credential: Credential, name: Text, expires: Millis, is_expired: bool },
        /// The connection strings from before the key rotation at `rotated` stop working at the next one.
        #[kind = AlertKind::CredentialExpiring] ConnectionStringsOutdated { rotated: Millis },

        #[kind = AlertKind::BackupFailed] BackupFailed { diagnosis: Text },
        #[kind = AlertKind::BackupFailed] BackupOutdated {},
        #[kind = AlertKind::NoticesDelayed] NotificationsDelayed { channel: Text },

        #[kind = AlertKind::ClockSkew] ClockJumped { hours: u64 },
        #[kind = AlertKind::ClockSkew] ClockSkewed { node: Text, seconds: u64 },
        /// `is_long`: for more than a day, so that waiting is no way out.
        #[kind = AlertKind::ClockSkew] TimeStandsStill { cluster_time: Millis, is_long: bool },
        #[kind = AlertKind::ClusterDegraded]
        NodeOffline { node: Text, has_one_copy: bool, diagnosis: Option<Text>, step: Option<Text> },
        #[kind = AlertKind::WitnessLost]
        WitnessOffline { node: Text, tolerates_failure: bool, diagnosis: Option<Text>, step: Option<Text> },
        #[kind = AlertKind::ClusterDegraded] NodeImpaired { node: Text, has_one_copy: bool, diagnosis: Text, step: Text },
        #[kind = AlertKind::ClusterDegraded] TiebreakerFailing { diagnosis: Text, step: Text },
        #[kind = AlertKind::ClusterDegraded] NameFailing { name: Text, diagnosis: Text, step: Text },
        #[kind = AlertKind::ClusterDegraded] RepeatedFailovers { count: u64, has_virtual_ip: bool },
        #[kind = AlertKind::ClusterDegraded] SwitchoversDelayed {},
        #[kind = AlertKind::ClusterDegraded] VirtualIpConflict { virtual_ip: Text, hardware_address: Text },
        #[kind = AlertKind::ClusterDegraded] NodeCopied { node: Text, node_address: Text, copy_address: Text },
        #[kind = AlertKind::Conflict] SplitBrain { node: Text, other_node: Text },
        #[kind = AlertKind::Conflict] RestoreConflict { diagnosis: Text, step: Text },
        #[kind = AlertKind::DiskSpace] DiskSpaceLow { node: Text, mebibytes: u64 },
        /// `addresses` are all at which the node's key was used since the last acknowledgement, oldest first.
        #[kind = AlertKind::NodeMoved] NodeMoved { node: Text, addresses: Vec<Text>, cluster_address: Text },
        #[kind = AlertKind::NodeMoved] NodeReplaced { node: Text, node_address: Text, is_witness: bool },
        #[kind = AlertKind::PortUnavailable]
        PortUnavailable { node: Text, listen_address: Text, purpose: Text, diagnosis: Text, step: Text },
        #[kind = AlertKind::ProductsStranded] NodesUnadvertised { nodes: Vec<Text> },
        /// `end` is the first moment after the last day of the maintenance.
        #[kind = AlertKind::LicensesExpiring]
        MaintenanceExpiring { virtual_account: VirtualAccountName, license: Text, end: Millis, has_ended: bool },
    }
}

/// How far the grace period after the end of a term has run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Grace {
    None,
    Running,
    AlmostOver,
    Over,
}

/// What helps the products that were denied a license.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DenialRemedy {
    /// More licenses, or another rule.
    Licenses,
    /// The same, and the products notice by themselves.
    LicensesAndRetry,
    VendorPolicy,
}

/// A certificate that nodes cannot renew by themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Credential {
    ClusterCa,
    PreviousClusterCa,
    AdminIdentity,
    VendorRoot,
    TrustedCa,
}

names!(Grace {
    Self::None => "none",
    Self::Running => "running",
    Self::AlmostOver => "almost-over",
    Self::Over => "over",
});

names!(DenialRemedy {
    Self::Licenses => "licenses",
    Self::LicensesAndRetry => "licenses-and-retry",
    Self::VendorPolicy => "vendor-policy",
});

names!(Credential {
    Self::ClusterCa => "cluster-ca",
    Self::PreviousClusterCa => "previous-cluster-ca",
    Self::AdminIdentity => "admin-identity",
    Self::VendorRoot => "vendor-root",
    Self::TrustedCa => "trusted-ca",
});

impersonal! {
    Grace: |grace| grace.as_str();
    DenialRemedy: |remedy| remedy.as_str();
    Credential: |credential| credential.as_str();
}
