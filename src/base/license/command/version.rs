//! The data format version that each command needs.

use super::Command;
use crate::access::{Role, User, UserChange};
use crate::alerts::Alert;
use crate::allocation::{RuleKind, RuleTarget};
use crate::basics::{LicenseId, Reason, Refusal};
use crate::products::Sender;
use crate::requests::InstanceAction;
use crate::server::Settings;
use crate::state::State;
use crate::terms::Entitlement;

impl Command {
    /// The first version of the data that supports this command and its content.
    #[must_use]
    // A wildcard would declare a forgotten new command safe for old nodes.
    #[deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]
    pub fn data_version(&self) -> u64 {
        match self {
            #[cfg(feature = "next")]
            Self::NoteUser { .. } => 13,
            Self::ConfirmTime { .. }
            | Self::NoteAddresses { .. }
            | Self::DismissStranded { .. }
            | Self::Advertise { .. } => 12,
            Self::NoteUsedHosts { .. } | Self::NoteInterruption { .. } | Self::KeepAttestation { .. } => 11,
            Self::WithOptions { options, command } if options.progress.is_some() => command.data_version().max(12),
            Self::WithOptions { options, command } => {
                options.first_request.iter().chain([command]).map(|command| command.data_version()).fold(11, u64::max)
            }
            Self::SetSettings { settings } if settings.named.contains_key(Settings::DIRECT) => 11,
            Self::WithTermEnds { ends, command } if ends.values().flatten().any(|end| end.is_replaced) => {
                command.data_version().max(11)
            }
            Self::NoteNeeds { needs } if needs.iter().any(|noted| noted.need.is_proven) => 11,
            Self::NoteNeeds { .. } | Self::ShareDemand { .. } | Self::EraseUser { .. } => 10,
            Self::SetExternalMembers { .. } => 10,
            Self::WithFirstRequest { registration, request } => {
                registration.data_version().max(request.data_version()).max(10)
            }
            Self::ApplyRules { changes } if !changes.external.is_empty() => 10,
            Self::SetSettings { settings } if settings.named.contains_key(Settings::NAME_RETENTION) => 10,
            Self::WithTermEnds { command, .. } | Self::WithCaLink { command, .. } => command.data_version().max(10),
            Self::WithBinding { command, .. } | Self::WithLostSyncs { command, .. } => command.data_version().max(10),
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

impl State {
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
