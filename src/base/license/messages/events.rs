//! The values of each event. They are a stored format, so variants and their fields are only appended.

use super::fields::{GroupEntry, Note, Product, Rule, RuleText, Text, VirtualAccountName, impersonal, values};
use crate::access::Role;
use crate::basics::{InstanceId, Millis, Reason, RefusedLicense, TokenId, names};
use crate::history::{BACKUP_SAVED, CLUSTER_OPERATION, DRILL_PASSED};
use crate::synchronization::Schedule;
use crate::terms::OverUse;
use serde::{Deserialize, Serialize};

values! {
    /// What an event reports.
    #[kinds(&'static str)]
    #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum EventValues {
        /// `counts` has the first licenses whose count has changed.
        #[kind = "usage-changed"] UsageChanged { product: Product, counts: Vec<LicenseCount>, has_more: bool },
        #[kind = "license-refused"]
        LicenseDenied { product: Product, denial: RefusedLicense, rule: Option<RuleText>, has_more: bool },
        #[kind = "instance-registered"] InstanceRegistered { product: Product, instance: InstanceId },
        #[kind = "instance-readmitted"]
        InstanceReadmitted { product: Product, instance: InstanceId, former_instance: InstanceId },
        /// `owner` is the product whose additional device it has become.
        #[kind = "instance-replaced"]
        InstanceReplaced { product: Product, instance: InstanceId, owner: Option<Product> },
        #[kind = "instance-removed"] InstanceRemoved { product: Product, instance: InstanceId },
        #[kind = "instance-deregistered"] InstanceDeregistered { product: Product, instance: InstanceId },
        #[kind = "instance-lapsed"] InstanceLapsed { product: Product, instance: InstanceId },
        #[kind = "instance-transferred"]
        InstanceTransferred { product: Product, instance: InstanceId, from: VirtualAccountName, to: VirtualAccountName },
        #[kind = "instance-location-changed"]
        LocationChanged { product: Product, instance: InstanceId, location: Option<Note> },
        #[kind = "instance-forked"] InstanceForked { product: Product, instance: InstanceId },
        #[kind = "instance-duplicated"] InstanceDuplicated { product: Product, instance: InstanceId, effect: CopyEffect },
        #[kind = "first-report"] FirstReport { product: Product },
        /// Without a `product`, all of an account were removed. `total` is what central has counted of one tag.
        #[kind = "report-removed"] ReporterRemoved { product: Option<Product>, total: Option<LicenseCount> },

        #[kind = "seat-freed"] SeatFreed { product: Product, license: Text, ending: SeatEnding },
        #[kind = "license-freed-early"] LicenseFreedEarly { product: Product, license: Text, count: u64 },
        #[kind = "seat-reclaimed"] SeatReclaimed { product: Product, license: Text },
        #[kind = "wait-cancelled"] WaitCancelled { product: Product },
        #[kind = "seats-forgotten"] SeatsForgotten {},

        #[kind = "token-created"] TokenCreated { token: TokenId, days: Option<u64> },
        #[kind = "token-revoked"] TokenRevoked { token: TokenId },
        #[kind = "token-extended"]
        TokenExtended { token: TokenId, expires: Option<Millis>, max_uses: u64, is_for_jobs: bool },
        #[kind = "token-rejected"]
        TokenRejected {
            product: Product,
            token: TokenId,
            description: Note,
            reason: Reason,
            expires: Option<Millis>,
            max_uses: u64,
            is_for_jobs: bool,
        },

        #[kind = "terms-changed"]
        QuantityChanged { virtual_account: VirtualAccountName, license: Text, before: u64, after: u64 },
        /// `start` is that of the transferred terms, if the administrator has chosen them.
        #[kind = "license-transferred"]
        LicenseTransferred {
            license: Text,
            quantity: u64,
            start: Option<Millis>,
            from: VirtualAccountName,
            to: VirtualAccountName,
        },
        #[kind = "license-labelled"] LicenseLabelled { license: Text, labels: Vec<Text> },
        #[kind = "license-converted"] LicenseConverted { legacy_license: Text, result: Text },

        /// Without a `license`, the rule is for all licenses.
        #[kind = "rule-changed"]
        RuleChanged { virtual_account: VirtualAccountName, license: Option<Text>, before: Option<Rule>, after: Option<Rule> },
        #[kind = "rule-changed"] RuleFileApplied { changes: u64, listed: u64 },
        #[kind = "rule-changed"] OverageLimitChanged { license: Text, limit: OverUse },
        #[kind = "rules-merged"] RulesMerged { kept: Rule, replaced: Rule, ignored: Spelling },
        /// `added` and `removed` have the first members, and the counts are those of all.
        #[kind = "group-changed"]
        GroupChanged {
            virtual_account: VirtualAccountName,
            group: Text,
            is_new: bool,
            added: Vec<GroupEntry>,
            added_count: u64,
            removed: Vec<GroupEntry>,
            removed_count: u64,
        },
        #[kind = "group-changed"] GroupDeleted { virtual_account: VirtualAccountName, group: Text },

        #[kind = "virtual-account-created"] VirtualAccountCreated { virtual_account: VirtualAccountName },
        #[kind = "virtual-account-renamed"] VirtualAccountRenamed { before: VirtualAccountName, after: VirtualAccountName },
        #[kind = "virtual-account-deleted"] VirtualAccountDeleted { virtual_account: VirtualAccountName },

        #[kind = "account-requested"] AccountRequested { account: Text, requested_by: Text },
        #[kind = "account-corrected"] AccountCorrected { account: Text },
        #[kind = "account-corrected"] AccountReconnected { account: Text },
        #[kind = "account-renamed-at-central"] AccountRenamedAtCentral { smart_account: Text, central_virtual_account: Text },
        #[kind = "account-approved"] AccountApproved { account: Text },
        #[kind = "account-rejected"] AccountRejected { account: Text, reason: Text },
        #[kind = "account-activated"] AccountActivated { account: Text },
        #[kind = "account-contact-changed"] ContactChanged { account: Text, contact: Option<Note> },
        #[kind = "account-deactivated"] AccountDeactivated { account: Text, reason: Text },
        #[kind = "account-reactivated"] AccountReactivated { account: Text },
        #[kind = "account-certified"] AccountCertified {},
        #[kind = "account-closed"] AccountClosed {},
        #[kind = "account-deleted"] AccountDeleted { account: Text },
        #[kind = "account-abandoned"] AccountAbandoned { account: Text },

        #[kind = "synchronized"] Synchronized { number: u64 },
        #[kind = "synchronization-failed"] SynchronizationFailed { reason: Text },
        #[kind = "synchronization-overdue"] SynchronizationOverdue { days: u64 },
        #[kind = "sync-schedule"] ScheduleChanged { schedule: Schedule },

        #[kind = "vendor-added"] VendorAdded { vendor: Text },
        #[kind = "vendor-changed"] VendorChanged { vendor: Text },
        #[kind = "vendor-changed"] DemandSharingChanged { vendor: Text, is_shared: bool },
        #[kind = "vendor-removed"] VendorRemoved { vendor: Text },

        #[kind = "user-created"] AdministratorCreated { name: Text, role: Role },
        #[kind = "user-changed"] PasswordChanged { name: Text },
        #[kind = "user-changed"] RoleChanged { name: Text, role: Role },
        #[kind = "user-changed"] LoginChanged { name: Text, is_disabled: bool },
        #[kind = "user-changed"] TwoFactorChanged { name: Text, is_on: bool },
        #[kind = "user-signed-out"] SessionsEnded { name: Text },
        #[kind = "user-deleted"] AdministratorDeleted { name: Text },
        #[kind = "api-client-created"] ApiClientCreated { client: Text },
        #[kind = "api-client-revoked"] ApiClientRevoked { client: Text },
        #[kind = "admin-identity-created"] AdminIdentityCreated { name: Text, role: Role },
        #[kind = "admin-identity-revoked"] AdminIdentityRevoked { name: Text },
        #[kind = "product-user-erased"] ProductUserErased {},

        #[kind = "server-certificate"] ProductCertificateIssued { name: Text, former_name: Option<Text> },
        #[kind = "server-certificate"] ProductCertificateUnused {},
        #[kind = "sealing-key"] KeyRotationRequested {},
        #[kind = "sealing-key"] KeyRotationStarted {},
        #[kind = "sealing-key"] KeyRotationFinished {},

        #[kind = "initialized"] Initialized { server: Text, administrator: Text },
        #[kind = "settings-changed"] SettingsChanged {},
        #[kind = "data-version"] UpgradeFinished { data_version: u64 },
        #[kind = "restored"] Restored { node: Text },
        #[kind = "incarnation-raised"] IncarnationRaised { incarnation: u64 },
        #[kind = "clock-doubted"] ClockJumped { hours: u64 },
        #[kind = "clock-settled"] ClockSettled { is_accepted: bool },

        #[kind = "active-changed"] NodeActivated { node: Text, cause: Text },
        #[kind = "member-joined"] NodeJoined { node: Text, node_id: u64 },
        #[kind = "member-retired"] NodeRetired { node: Text, node_id: u64 },
        #[kind = "member-moved"] NodeMoved { node: Text, from: Text, to: Text, cluster_address: Text },
        #[kind = CLUSTER_OPERATION] OperationRequested { administrator: Text, operation: Text },
        /// `keys` identifies the server keys in the backup, once they have been replaced.
        #[kind = BACKUP_SAVED] BackupSaved { administrator: Text, node: Text, keys: Option<Text> },
        #[kind = BACKUP_SAVED] DailyBackupSaved { file: Text, node: Text, keys: Option<Text> },
        #[kind = DRILL_PASSED] DrillPassed { node: Text, gap_ms: u64, return_gap_ms: u64 },
        #[kind = DRILL_PASSED] FenceDrillPassed { node: Text, duration_ms: u64 },
        #[kind = "failed-action"] NodeUnhealthy { node: Text, problem: Text, successor: Text },
        #[kind = "failed-action"] ActionFailed { diagnosis: Text },
        #[kind = "replicas-differ"] ReplicasDiffer { diagnosis: Text },
        #[kind = "promotion"] Promoted { diagnosis: Text },
        #[kind = "virtual-address"] VirtualIpRestored { node: Text, virtual_ip: Text },
        #[kind = "virtual-address"] VirtualIpRemoved { node: Text, virtual_ip: Text },
        #[kind = "virtual-address"] VirtualIpConflict { node: Text, virtual_ip: Text, hardware_address: Text },
        #[kind = "clock-settled"] TimeSetBack { wrong_time: Millis },
    }
}

/// A license with a count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LicenseCount {
    pub license: Text,
    pub count: u64,
}

/// Why a product has lost a seat that it did not release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SeatEnding {
    LeaseExpired,
    FreedByAdministrator,
    GracePeriodExpired,
    BorrowingExpired,
}

/// What the vendor's policy does when two copies of a product instance run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CopyEffect {
    CountedOnce,
    CountedTwice,
    Removed,
}

/// A difference between user names that no longer counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Spelling {
    Case,
    Domain,
}

names!(SeatEnding {
    Self::LeaseExpired => "lease-expired",
    Self::FreedByAdministrator => "freed-by-administrator",
    Self::GracePeriodExpired => "grace-period-expired",
    Self::BorrowingExpired => "borrowing-expired",
});

names!(CopyEffect {
    Self::CountedOnce => "counted-once",
    Self::CountedTwice => "counted-twice",
    Self::Removed => "removed",
});

names!(Spelling {
    Self::Case => "case",
    Self::Domain => "domain",
});

impersonal! {
    LicenseCount: |one| serde_json::json!({ "license": &*one.license, "count": one.count });
    SeatEnding: |ending| ending.as_str();
    CopyEffect: |effect| effect.as_str();
    Spelling: |spelling| spelling.as_str();
}
