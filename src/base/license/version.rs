//! Two versions of the program in one cluster. No node uses anything new before all nodes support it.
//!
//! A release that adds a command, a field or a variant, or changes the effect of a command, increases [`DATA_VERSION`]
//! by one. [`Command::data_version`] names new parts of commands, and `apply` does new things only if
//! [`State::data_version`] allows it. So both versions have equal replicas, and a cluster can go back until its
//! upgrade is finished. The texts of events, alerts, refusals and the audit log are part of the state, too. Code for the
//! version before the last release can be deleted.
//!
//! All changes of one release share one version, which stays open until the release (`docs/extending.md`).

use crate::access::{Role, User};
use crate::alerts::{Alert, AlertKind};
use crate::allocation::{RuleKind, RuleTarget};
use crate::basics::{LicenseId, Reason, Refusal};
use crate::command::{Command, Entitlement, InstanceAction, Sender, UserChange};
use crate::server::Settings;
use crate::state::State;

/// The newest version of the data that this program supports.
pub const DATA_VERSION: u64 = if cfg!(feature = "next") { 11 } else { 10 };

impl Command {
    /// The first version of the data that supports this command and its content.
    #[must_use]
    // A wildcard would declare a forgotten new command safe for old nodes.
    #[deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]
    pub fn data_version(&self) -> u64 {
        match self {
            #[cfg(feature = "next")]
            Self::NoteUser { .. } => 11,
            Self::WithHost { command, .. } => command.data_version().max(8),
            Self::ApplyRules { .. } | Self::NoteReclaim { .. } | Self::NoteAdvice { .. } => 8,
            Self::SetAllocationRule { license: LicenseId::ALL, .. }
            | Self::SetSeatRule { license: LicenseId::ALL, .. } => 8,
            Self::SetSettings { settings } if settings.named.contains_key(Settings::SITE_DOMAINS) => 8,
            Self::SetAllocationRule { kind, target, .. } => kind.data_version().max(target.data_version()),
            Self::Enforcing { command } | Self::WithoutExpiry { command } => command.data_version().max(7),
            Self::SetVendor { .. }
            | Self::RemoveVendor { .. }
            | Self::RequestVendorAccount { .. }
            | Self::ExtendToken { .. }
            | Self::NoteRejection { .. } => 7,
            Self::WithHolder { command, .. } | Self::WithSource { command, .. } => command.data_version().max(6),
            Self::ChangeGroup { .. }
            | Self::DeleteGroup { .. }
            | Self::ReconnectAccount { .. }
            | Self::SetCentralNames { .. }
            | Self::SetOfflinePeriod { .. }
            | Self::LimitOverage { .. } => 6,
            Self::RaiseAlert { alert: Alert { key, .. } }
            | Self::ClearAlert { key }
            | Self::AcknowledgeAlert { key } => key.kind.data_version(),
            Self::SetReceiver { receiver } => receiver.kinds.iter().map(|kind| kind.data_version()).fold(2, u64::max),
            Self::CancelWait { .. } | Self::Numbered { action: InstanceAction::AuthorizeSeparately { .. }, .. } => 5,
            Self::WithProofs { command, .. } | Self::ForJobs { command } => command.data_version().max(4),
            Self::TransferTerms { .. } | Self::CorrectAccount { .. } | Self::FailRegistration { .. } => 4,
            Self::Numbered { sender, .. } if sender.waits => 4,
            Self::Numbered { sender, .. } if !sender.software_version.is_empty() || !sender.release_date.is_empty() => {
                4
            }
            Self::ActivateAccount { entitlements, .. } | Self::CompleteSync { entitlements, .. }
                if entitlements.iter().any(|Entitlement { policy, terms, .. }| {
                    policy.has_time_rules() || terms.iter().any(|term| term.series != 0)
                }) =>
            {
                4
            }
            Self::NoteGap { .. } => 3,
            Self::ActivateAccount { entitlements, .. } | Self::CompleteSync { entitlements, .. }
                if entitlements.iter().any(|entitlement| !entitlement.policy.is_default()) =>
            {
                2
            }
            Self::Numbered { sender, .. } if *sender != Sender::default() => 2,
            Self::CompleteSync { receipts, .. } if !receipts.is_empty() => 2,
            Self::SetSettings { settings } if !settings.named.is_empty() || !settings.secrets.is_empty() => 2,
            Self::CreateUser { user: User { role: Role::AccountReadOnly, .. } }
            | Self::ChangeUser { change: UserChange::Role { role: Role::AccountReadOnly, .. }, .. }
            | Self::CreateApiClient { role: Role::AccountReadOnly, .. }
            | Self::CreateAdminIdentity { role: Role::AccountReadOnly, .. }
            | Self::Resume { gap_ms: 1.., .. }
            | Self::DeleteReceiver { .. }
            | Self::NoteDelivery { .. }
            | Self::AdmitUser { .. }
            | Self::SetSeatRule { .. }
            | Self::Report(_)
            | Self::RemoveReporter { .. }
            | Self::CheckOldLicenses { .. }
            | Self::ConvertOldLicenses { .. }
            | Self::EndLeases { .. }
            | Self::FreeSeat { .. } => 2,
            Self::IfUnchanged { command, .. } => command.data_version(),
            Self::Initialize { .. }
            | Self::SetSettings { .. }
            | Self::Resume { .. }
            | Self::DigestMark { .. }
            | Self::RaiseIncarnation
            | Self::PutMember { .. }
            | Self::RetireMember { .. }
            | Self::NoteEvent { .. }
            | Self::CreateUser { .. }
            | Self::RequestAccount(_)
            | Self::ApproveAccount { .. }
            | Self::RejectAccount { .. }
            | Self::ActivateAccount { .. }
            | Self::DeactivateAccount { .. }
            | Self::ReactivateAccount { .. }
            | Self::DeleteAccount { .. }
            | Self::CreateVirtualAccount { .. }
            | Self::RenameVirtualAccount { .. }
            | Self::DeleteVirtualAccount { .. }
            | Self::TransferLicense { .. }
            | Self::CreateToken { .. }
            | Self::RevokeToken { .. }
            | Self::BeginSync { .. }
            | Self::CompleteSync { .. }
            | Self::FailSync { .. }
            | Self::Register { .. }
            | Self::Numbered { .. }
            | Self::RemoveInstance { .. }
            | Self::TransferInstance { .. }
            | Self::SetSyncSchedule { .. }
            | Self::ChangeUser { .. }
            | Self::DeleteUser { .. }
            | Self::BeginSession { .. }
            | Self::TouchSession { .. }
            | Self::EndSession { .. }
            | Self::CreateApiClient { .. }
            | Self::RevokeApiClient { .. }
            | Self::Readmit { .. }
            | Self::WantServerCertificate { .. }
            | Self::KeepServerKey { .. }
            | Self::CloseAccount { .. }
            | Self::AbandonAccount { .. }
            | Self::PassTime
            | Self::AcceptClock { .. }
            | Self::IssueRevocationList { .. }
            | Self::SetBrowserCertificate { .. }
            | Self::RenewAccountKeys { .. }
            | Self::WantNewKeys
            | Self::BeginResealing { .. }
            | Self::Reseal { .. }
            | Self::EndResealing { .. }
            | Self::EnrolTotp { .. }
            | Self::UseTotp { .. }
            | Self::ResetTotp { .. }
            | Self::EndSessions { .. }
            | Self::LabelLicense { .. }
            | Self::CreateAdminIdentity { .. }
            | Self::RevokeAdminIdentity { .. }
            | Self::SetPreferences { .. }
            | Self::EndCluster { .. }
            | Self::SkipIds { .. }
            | Self::NoteAccess { .. }
            | Self::UseDataVersion { .. }
            | Self::SetContact { .. }
            | Self::SetLocation { .. } => 1,
        }
    }
}

impl RuleKind {
    const fn data_version(self) -> u64 {
        match self {
            Self::Reserve | Self::Cap | Self::Allow | Self::Deny => 6,
            Self::DenyUnidentified
            | Self::AllowBorrow
            | Self::DenyBorrow
            | Self::MaxBorrow
            | Self::Keep
            | Self::IdleTimeout => 8,
        }
    }
}

impl RuleTarget {
    const fn data_version(&self) -> u64 {
        match self {
            Self::User(_) | Self::Label(_) | Self::Group(_) => 6,
            Self::Everyone => 8,
        }
    }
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
}

impl State {
    /// The version of the data that all nodes support.
    #[must_use]
    pub fn data_version(&self) -> u64 {
        self.meta().data_version.max(1)
    }

    /// Whether all nodes support policies, seats, chains, and an answer for each license.
    #[must_use]
    pub fn has_policies(&self) -> bool {
        self.data_version() >= 2
    }

    /// Whether all nodes support renewals, the grace period, versions, the vendor's proofs, jobs and the queue.
    #[must_use]
    pub fn has_orders(&self) -> bool {
        self.data_version() >= 4
    }

    /// Whether all nodes support backfill, separate and cancelled waits, and waiting instead of overage.
    #[must_use]
    pub fn has_backfill(&self) -> bool {
        self.data_version() >= 5
    }

    /// Whether all nodes support groups, allocation rules, unmet demand, and user names without case.
    #[must_use]
    pub fn has_allocation(&self) -> bool {
        self.data_version() >= 6
    }

    /// Whether all nodes know the alerts about proofs and needed synchronizations.
    #[must_use]
    pub fn has_deadline_alerts(&self) -> bool {
        self.data_version() >= 6
    }

    /// Whether all nodes give the grace period to the pool, deny products that enforce their term, and keep a denial
    /// after its product has given up.
    #[must_use]
    pub fn has_pool_grace(&self) -> bool {
        self.data_version() >= 7
    }

    /// Whether all nodes record the last use of a token, and its rejections.
    #[must_use]
    pub fn has_token_history(&self) -> bool {
        self.data_version() >= 7
    }

    /// Whether all nodes support rule files and the site's domains, and apply rules to borrowing and substitutes.
    #[must_use]
    pub fn has_rule_files(&self) -> bool {
        self.data_version() >= 8
    }

    /// Whether all nodes keep a record of each denial and wait, and send the purchase advice to the vendor.
    #[must_use]
    pub fn has_denial_records(&self) -> bool {
        self.data_version() >= 8
    }

    /// Whether all nodes date a shortage from the end of a term that has caused it, whatever happens afterwards.
    pub(crate) fn has_exact_grace(&self) -> bool {
        self.data_version() >= 9
    }

    /// Whether all nodes support secrets of [`crate::MAX_LONG_SECRET`] bytes.
    #[must_use]
    pub fn has_long_secrets(&self) -> bool {
        self.data_version() >= 4
    }

    /// Whether all nodes support `command`.
    ///
    /// # Errors
    /// [`Reason::State`] if a node does not support it.
    pub fn knows(&self, command: &Command) -> Result<(), Refusal> {
        if command.data_version() <= self.data_version() {
            return Ok(());
        }
        let message = "The upgrade of this server is not finished, and the older version of licraft could not read this. \
                       When all nodes run the new version, run `licraft ha upgrade --finish`, then try again.";
        Err(Refusal::new(Reason::State, message))
    }
}
