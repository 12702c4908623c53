//! The wording of events. It is not stored, so any release can change it.

use super::{
    CopyEffect, EventValues, GroupEntry, LicenseCount, Note, SeatEnding, Spelling, Text, counted, licenses, listed,
    printable, sentence,
};
use crate::basics::{InstanceId, Millis, Reason, TokenId};
use crate::messages::Product;
use crate::terms::OverUse;

impl EventValues {
    /// What has happened, for an administrator.
    #[must_use]
    pub fn message(&self) -> String {
        printable(self.sentences())
    }

    // One arm for each event, so that the compiler asks for the wording of a new one.
    #[allow(clippy::too_many_lines)]
    fn sentences(&self) -> String {
        match self {
            Self::UsageChanged { product, counts, has_more } => {
                let counts = listed(counts.iter().map(|one| licenses(one.count, &one.license)));
                format!("{product} now uses {counts}.{}", if *has_more { " Other counts changed, too." } else { "" })
            }
            Self::LicenseDenied { product, denial, rule, has_more } => {
                let reason = denial.explanation(rule.as_ref().map(ToString::to_string).as_deref());
                let others = if *has_more { " Other licenses were denied, too." } else { "" };
                format!("{product} was denied a license. {reason}{others}")
            }
            Self::InstanceRegistered { product, instance } => format!("{product} registered as instance {instance}."),
            Self::InstanceReadmitted { product, instance, former_instance } => format!(
                "{product} is now instance {instance}. It had registered as instance {former_instance}, which the \
                 restored data lacks."
            ),
            Self::InstanceReplaced { product, instance, owner: None } => {
                format!("{product} registered again, which replaced instance {instance}.")
            }
            Self::InstanceReplaced { product, instance, owner: Some(owner) } => {
                format!("{product} is now a device of {owner}, which replaced instance {instance}.")
            }
            Self::InstanceRemoved { product, instance } => format!("{} was removed.", named(product, *instance)),
            Self::InstanceDeregistered { product, instance } => format!("{} deregistered.", named(product, *instance)),
            Self::InstanceLapsed { product, instance } => format!(
                "{} was removed after 180 days without contact. Its licenses are free.",
                named(product, *instance)
            ),
            Self::InstanceTransferred { product, instance, from, to } => {
                format!("{} was transferred from {from} to {to}.", named(product, *instance))
            }
            Self::LocationChanged { product, instance, location: Some(location) } => {
                format!("The location of {} is {location}.", named(product, *instance))
            }
            Self::LocationChanged { product, instance, location: None } => {
                format!("The location of {} was removed.", named(product, *instance))
            }
            Self::InstanceForked { product, instance } => {
                format!("{} missed a response, or was restored from a backup.", named(product, *instance))
            }
            Self::InstanceDuplicated { product, instance, effect } => duplicate(product, *instance, *effect),
            Self::FirstReport { product } => format!("{product} sent its first usage report with this key."),
            Self::ReporterRemoved { product, total } => {
                let removal = match product {
                    Some(product) => format!("{product} was removed from the products that report usage."),
                    None => "The products that report usage were removed with their account.".to_owned(),
                };
                match total {
                    Some(LicenseCount { license, count }) => {
                        format!("{removal} Central has counted {count} of {license}.")
                    }
                    None => removal,
                }
            }

            Self::SeatFreed { product, license, ending } => {
                let cause = match ending {
                    SeatEnding::LeaseExpired => "it did not renew its lease",
                    SeatEnding::FreedByAdministrator => "an administrator freed it",
                    SeatEnding::GracePeriodExpired => "the grace period expired",
                    SeatEnding::BorrowingExpired => "the borrowing period expired",
                };
                format!("{product} lost its {license} seat, because {cause}.")
            }
            Self::LicenseFreedEarly { product, license, count } => format!(
                "An administrator freed {} that {product} can still use. The next synchronization tells the vendor.",
                licenses(*count, license)
            ),
            Self::SeatReclaimed { product, license } => {
                format!("{product} was told to release its idle {license} seats for a waiting product.")
            }
            Self::WaitCancelled { product } => format!("An administrator removed {product} from the queue."),
            Self::SeatsForgotten {} => "Data was lost, so the server does not know who holds floating seats. For one \
                                        lease, only products that still hold a seat can get one."
                .to_owned(),

            Self::TokenCreated { token, days: None } => format!("Token {token} was created. It never expires."),
            Self::TokenCreated { token, days: Some(days) } => {
                format!("Token {token} was created. It is valid for {}.", counted(*days, "day"))
            }
            Self::TokenRevoked { token } => format!("Token {token} was revoked."),
            Self::TokenExtended { token, expires, max_uses, is_for_jobs } => {
                let time = expires.map_or("never expires".to_owned(), |at| format!("expires on {}", at.day()));
                let noun = if *is_for_jobs { "job" } else { "registration" };
                let uses = if *max_uses == 0 { format!("any number of {noun}s") } else { counted(*max_uses, noun) };
                let at_once = if *is_for_jobs { " at once" } else { "" };
                format!("Token {token} was extended. It {time} and allows {uses}{at_once}.")
            }
            Self::TokenRejected { product, token, description, reason, expires, max_uses, is_for_jobs } => {
                let fault = token_fault(*reason, *expires, *max_uses, *is_for_jobs);
                format!("{product} could not register. {} {fault}.", token_name(*token, description))
            }

            Self::QuantityChanged { virtual_account, license, before, after } => {
                let cause = if after > before { "started" } else { "expired" };
                format!(
                    "A term {cause}, so {virtual_account} now has {}. Before, it had {before}.",
                    licenses(*after, license)
                )
            }
            Self::LicenseTransferred { license, quantity, start, from, to } => {
                let starting = start.map(|start| format!(" starting on {}", start.day())).unwrap_or_default();
                let verb = if *quantity == 1 { "was" } else { "were" };
                format!("{}{starting} {verb} transferred from {from} to {to}.", licenses(*quantity, license))
            }
            Self::LicenseLabelled { license, labels } => match labels.len() {
                0 => format!("The labels of {license} were removed."),
                1 => format!("{license} now has the label {}.", listed(labels)),
                _ => format!("{license} now has the labels {}.", listed(labels)),
            },
            Self::LicenseConverted { legacy_license, result } => {
                format!("The legacy license {legacy_license} was converted to {}", sentence(result))
            }

            Self::RuleChanged { virtual_account, license, before, after } => {
                let place = format!("for {} in {virtual_account}", license.as_deref().unwrap_or("all licenses"));
                match (before, after) {
                    (Some(before), Some(after)) => format!("The rule \"{before}\" {place} was changed to \"{after}\"."),
                    (Some(before), None) => format!("The rule \"{before}\" {place} was removed."),
                    (None, after) => format!("The rule \"{}\" {place} was added.", listed(after)),
                }
            }
            Self::RuleFileApplied { changes, listed } => {
                format!("A rule file changed {changes} rules and groups. The first {listed} are listed.")
            }
            Self::OverageLimitChanged { license, limit: OverUse::Allow } => {
                format!("The overage limit of {license} was removed.")
            }
            Self::OverageLimitChanged { license, limit } => {
                format!("The overage limit of {license} was set to \"{limit}\".")
            }
            Self::RulesMerged { kept, replaced, ignored } => {
                let ignored = if *ignored == Spelling::Case { "case" } else { "the site's domains" };
                format!("User names now ignore {ignored}, so the rule \"{kept}\" replaces \"{replaced}\".")
            }
            Self::GroupChanged { virtual_account, group, is_new, added, added_count, removed, removed_count } => {
                format!(
                    "Group \"{group}\" in {virtual_account} was {}.{}{}",
                    if *is_new { "created" } else { "changed" },
                    members("Added", added, *added_count),
                    members("Removed", removed, *removed_count)
                )
            }
            Self::GroupDeleted { virtual_account, group } => {
                format!("Group \"{group}\" in {virtual_account} was deleted.")
            }

            Self::VirtualAccountCreated { virtual_account } => {
                format!("Virtual account \"{virtual_account}\" was created.")
            }
            Self::VirtualAccountRenamed { before, after } => {
                format!("Virtual account \"{before}\" was renamed to \"{after}\".")
            }
            Self::VirtualAccountDeleted { virtual_account } => {
                format!("Virtual account \"{virtual_account}\" was deleted.")
            }

            Self::AccountRequested { account, requested_by } => {
                format!("Account \"{account}\" was requested by {requested_by}.")
            }
            Self::AccountCorrected { account } => format!("The request for account \"{account}\" was corrected."),
            Self::AccountReconnected { account } => format!("Account \"{account}\" has a new registration code."),
            Self::AccountRenamedAtCentral { smart_account, central_virtual_account } => format!(
                "The vendor renamed the account at central. It is now \"{central_virtual_account}\" of \"{smart_account}\"."
            ),
            Self::AccountApproved { account } => format!("Account \"{account}\" was approved."),
            Self::AccountRejected { account, reason } => {
                format!("Account \"{account}\" was rejected{}", because(reason))
            }
            Self::AccountActivated { account } => format!("Account \"{account}\" is active."),
            Self::ContactChanged { account, contact: Some(contact) } => {
                format!("The contact of account \"{account}\" is {contact}.")
            }
            Self::ContactChanged { account, contact: None } => {
                format!("The contact of account \"{account}\" was removed.")
            }
            Self::AccountDeactivated { account, reason } => {
                format!("Account \"{account}\" was deactivated{}", because(reason))
            }
            Self::AccountReactivated { account } => format!("Account \"{account}\" is active again."),
            Self::AccountCertified {} => "Central issued new certificates for the account.".to_owned(),
            Self::AccountClosed {} => {
                "Central closed the account. Another server can now connect to its licenses.".to_owned()
            }
            Self::AccountDeleted { account } => format!("Account \"{account}\" was deleted."),
            Self::AccountAbandoned { account } => format!(
                "Account \"{account}\" was deleted without telling central. The vendor must release its licenses before \
                 another server can use them."
            ),

            Self::Synchronized { number } => format!("Synchronization {number} was successful."),
            Self::SynchronizationFailed { reason } => format!("Synchronization failed: {}", sentence(reason)),
            Self::SynchronizationOverdue { days } => {
                format!("The account has not synchronized with central for {days} days.")
            }
            Self::ScheduleChanged { schedule } => format!("The account synchronizes {schedule}."),

            Self::VendorAdded { vendor } => format!("Vendor \"{vendor}\" was added."),
            Self::VendorChanged { vendor } => format!("Vendor \"{vendor}\" was changed."),
            Self::DemandSharingChanged { vendor, is_shared } => format!(
                "Denials, waits and purchase advice are {} shared with vendor \"{vendor}\".",
                if *is_shared { "now" } else { "no longer" }
            ),
            Self::VendorRemoved { vendor } => format!("Vendor \"{vendor}\" was removed."),

            Self::AdministratorCreated { name, role } => format!("User \"{name}\" was created with the role {role}."),
            Self::PasswordChanged { name } => format!("The password of \"{name}\" was changed."),
            Self::RoleChanged { name, role } => format!("User \"{name}\" now has the role {role}."),
            Self::LoginChanged { name, is_disabled } => {
                format!("User \"{name}\" was {}.", if *is_disabled { "disabled" } else { "enabled" })
            }
            Self::TwoFactorChanged { name, is_on } => {
                format!("Two-factor authentication was turned {} for \"{name}\".", if *is_on { "on" } else { "off" })
            }
            Self::SessionsEnded { name } => format!("User \"{name}\" was signed out everywhere."),
            Self::AdministratorDeleted { name } => format!("User \"{name}\" was deleted."),
            Self::ApiClientCreated { client } => format!("API client {client} was created."),
            Self::ApiClientRevoked { client } => format!("API client {client} was revoked."),
            Self::AdminIdentityCreated { name, role } => {
                format!("Admin identity \"{name}\" was created with the role {role}.")
            }
            Self::AdminIdentityRevoked { name } => format!("Admin identity \"{name}\" was revoked."),
            Self::ProductUserErased {} => "The name of a product user was erased from past records.".to_owned(),

            Self::ProductCertificateIssued { name, former_name: None } => {
                format!("Central signed the certificate for products, for {name}.")
            }
            Self::ProductCertificateIssued { name, .. } => {
                format!("The certificate for products was renewed for {name}.")
            }
            Self::ProductCertificateUnused {} => "Central's new certificate for products is not used, because the \
                                                  products of other vendors do not trust its issuer."
                .to_owned(),
            Self::KeyRotationRequested {} => {
                "The server keys will be replaced as soon as all nodes are running.".to_owned()
            }
            Self::KeyRotationStarted {} => "The server keys are being replaced.".to_owned(),
            Self::KeyRotationFinished {} => "The new server keys are in use, and the old keys were deleted.".to_owned(),

            Self::Initialized { server, administrator } => {
                format!("Server {server} was set up with the administrator \"{administrator}\".")
            }
            Self::SettingsChanged {} => "The settings were changed.".to_owned(),
            Self::UpgradeFinished { data_version } => format!(
                "The upgrade to data format version {data_version} is finished. An older licraft can no longer read \
                 the data."
            ),
            Self::Restored { node } => {
                format!("This server was restored from a backup on {node}. Changes after that backup are missing.")
            }
            Self::IncarnationRaised { incarnation } => format!(
                "This server continues as incarnation {incarnation}. After its next synchronization, central refuses \
                 older copies of the server."
            ),
            Self::ClockJumped { hours } => clock_jump(*hours),
            Self::ClockSettled { is_accepted: true } => "The clock of the active node was confirmed.".to_owned(),
            Self::ClockSettled { is_accepted: false } => "The clock of the active node is correct again.".to_owned(),
            Self::TimeSetBack { wrong_time } => {
                format!("The cluster's time was set back from {}, because a clock had been ahead.", wrong_time.day())
            }

            Self::NodeActivated { node, cause } => format!("{node} is active: {}", sentence(cause)),
            Self::NodeJoined { node, node_id } => format!("{node} joined the cluster as node {node_id}."),
            Self::NodeRetired { node, node_id } => format!("{node} (node {node_id}) was retired from the cluster."),
            Self::NodeMoved { node, from, to, cluster_address } => {
                format!("{node} has moved from {from} to {to}. Its cluster address is now {cluster_address}.")
            }
            Self::OperationRequested { administrator, operation } => format!("{administrator} asked for {operation}."),
            Self::BackupSaved { administrator, node, keys } => {
                format!("{administrator} saved a backup on {node}.{}", Self::keys_note(keys.as_deref()))
            }
            Self::DailyBackupSaved { file, node, keys } => {
                format!("{file} was saved on {node}.{}", Self::keys_note(keys.as_deref()))
            }
            Self::DrillPassed { node, gap_ms, return_gap_ms } => format!(
                "The drill passed: {gap_ms} ms without service on the way to {node}, {return_gap_ms} ms on the way back."
            ),
            Self::FenceDrillPassed { node, duration_ms } => {
                format!("{}: {node} was off after {duration_ms} ms.", Self::FENCE_DRILL_PASSED)
            }
            Self::NodeUnhealthy { node, problem, successor } => {
                format!("{node} has a problem ({problem}). Switching over to {successor}.")
            }
            Self::ActionFailed { diagnosis } | Self::ReplicasDiffer { diagnosis } | Self::Promoted { diagnosis } => {
                sentence(diagnosis)
            }
            Self::VirtualIpRestored { node, virtual_ip } => {
                format!(
                    "Another program removed the virtual IP {virtual_ip} from {node}, and licraft has set it again."
                )
            }
            Self::VirtualIpRemoved { node, virtual_ip } => {
                format!("The virtual IP {virtual_ip} was on {node}, which is not active. licraft has removed it.")
            }
            Self::VirtualIpConflict { node, virtual_ip, hardware_address } => format!(
                "Address conflict: another machine ({hardware_address}) uses the virtual IP {virtual_ip}. {node} keeps \
                 the address. Change the address of the other machine."
            ),
        }
    }

    /// The start of a fence drill's entry in the audit log. Entries are text for ever, so this never changes.
    pub const FENCE_DRILL_PASSED: &str = "The fence drill passed";
    /// The same for what precedes the keys of a backup.
    pub const KEYS: &str = " Keys: ";

    /// The end of a backup's entry in the audit log.
    #[must_use]
    pub fn keys_note(keys: Option<&str>) -> String {
        keys.map(|keys| format!("{}{keys}.", Self::KEYS)).unwrap_or_default()
    }
}

/// As in `lab-7 (instance 7, user ann)`.
fn named(product: &Product, instance: InstanceId) -> String {
    match product.user.get() {
        Some(user) => format!("{} (instance {instance}, user {user})", product.host),
        None => format!("{} (instance {instance})", product.host),
    }
}

fn because(reason: &Text) -> String {
    if reason.is_empty() { ".".to_owned() } else { format!(": {}", sentence(reason)) }
}

fn members(verb: &str, first: &[GroupEntry], count: u64) -> String {
    if first.is_empty() {
        return String::new();
    }
    let more = count.saturating_sub(first.len() as u64);
    let all = first.iter().map(ToString::to_string).chain((more > 0).then(|| format!("{more} more")));
    format!(" {verb}: {}.", listed(all))
}

pub(super) fn duplicate(product: &Product, instance: InstanceId, effect: CopyEffect) -> String {
    let effect = match effect {
        CopyEffect::CountedOnce => "Its licenses are counted once.",
        CopyEffect::CountedTwice => "The vendor requires that both are counted.",
        CopyEffect::Removed => "The instance was removed, as the vendor requires.",
    };
    format!(
        "Two copies of {} are running, or its machine was rolled back and then forward again. {effect}",
        named(product, instance)
    )
}

pub(super) fn clock_jump(hours: u64) -> String {
    let days = (hours >= 24).then(|| counted(hours / 24, "day"));
    let rest = (hours < 24 || !hours.is_multiple_of(24)).then(|| counted(hours % 24, "hour"));
    format!(
        "The clock of the active node jumped {} ahead. No license or certificate expires until the time is confirmed.",
        listed(days.into_iter().chain(rest))
    )
}

pub(super) fn token_name(token: TokenId, description: &Note) -> String {
    match description.get() {
        Some(description) => format!("Token {token} \"{description}\""),
        None => format!("Token {token}"),
    }
}

/// Why a token rejects products, to follow its name.
pub(super) fn token_fault(reason: Reason, expires: Option<Millis>, max_uses: u64, is_for_jobs: bool) -> String {
    match (reason, expires) {
        (Reason::TokenRevoked, _) => "was revoked".to_owned(),
        (Reason::TokenExpired, Some(expires)) => format!("expired on {}", expires.day()),
        _ if is_for_jobs => format!("has reached its limit of {} at once", counted(max_uses, "job")),
        _ => format!("has reached its limit of {}", counted(max_uses, "use")),
    }
}
