//! The sentences in which data versions 1 to 10 store their events and alerts.

use crate::alerts::{Alert, AlertKey, AlertKind, warning};
use crate::basics::{Cause, Denial, MAX_MESSAGE, Millis, Reason, Refusal, RefusedLicense, inputs};
use crate::history::Severity;
use crate::messages::{
    AlertValues, CopyEffect, EventValues, Grace, GroupEntry, Host, LicenseCount, Product, SeatEnding, Spelling,
};
use crate::state::State;
use crate::terms::OverUse;

fn cut(message: &str) -> String {
    inputs::cut(message, MAX_MESSAGE).to_owned()
}

/// The message of an event.
#[allow(clippy::too_many_lines)]
pub fn event(state: &State, values: &EventValues) -> String {
    use EventValues as E;
    match values {
        E::UsageChanged { product: Product { host, .. }, counts, has_more } => {
            let counts = Vec::from_iter(counts.iter().map(|one| format!(" {} of \"{}\"", one.count, one.license)));
            format!("{host} now uses{}{}.", counts.join(","), if *has_more { ", and other counts changed" } else { "" })
        }
        E::LicenseDenied { product, denial, rule, has_more } => {
            let others = if *has_more { " Other licenses were refused, too." } else { "" };
            let rule = rule.as_ref().map(|rule| rule.get().unwrap_or_default());
            (denial_message(state, product, denial, rule) + others).replace(char::is_control, "?")
        }
        E::InstanceRegistered { product, instance } => {
            format!("{} was registered as instance {instance}.", product.host)
        }
        E::InstanceReadmitted { product: Product { host, .. }, instance, former_instance } => {
            format!(
                "{host}, which had registered after the backup as instance {former_instance}, is instance {instance} now."
            )
        }
        E::InstanceReplaced { product: Product { host, .. }, instance, owner } => match owner {
            None => format!("{host} was registered again; its old instance {instance} was replaced."),
            Some(owner) => format!("{host} belongs to {} now; its instance {instance} was replaced.", owner.host),
        },
        E::InstanceRemoved { product, instance } => format!("{} (instance {instance}) was removed.", product.host),
        E::InstanceDeregistered { product, instance } => {
            format!("{} (instance {instance}) deregistered.", product.host)
        }
        E::InstanceLapsed { product: Product { host, .. }, instance } => {
            format!("{host} (instance {instance}) was removed after 180 days without contact. Its licenses are free.")
        }
        E::InstanceTransferred { product, instance, to, .. } => {
            format!("{} (instance {instance}) was transferred to \"{to}\".", product.host)
        }
        E::LocationChanged { product: Product { host, .. }, instance, location } => cut(&match location {
            Some(location) => format!("The location of {host} (instance {instance}) is {location}."),
            None => format!("{host} (instance {instance}) has no location any more."),
        }),
        E::InstanceForked { product, .. } => {
            format!("{} has missed an answer, or was restored from a backup.", product.host)
        }
        E::InstanceDuplicated { product, instance, effect } => duplicate(&product.host, instance.0, *effect),
        E::FirstReport { product } => format!("{} has sent its first usage report with this key.", product.host),
        E::ReporterRemoved { product, total } => {
            let what = match product {
                Some(product) => format!("{} was removed from the products that report.", product.host),
                None => "The products that report were removed with their account.".to_owned(),
            };
            let counted =
                |LicenseCount { license, count }: &LicenseCount| format!(" Central has counted {count} of {license}.");
            cut(&(what + &total.as_ref().map(counted).unwrap_or_default()))
        }
        E::SeatFreed { product, license, ending } => {
            let why = match ending {
                SeatEnding::LeaseExpired => "its lease has ended",
                SeatEnding::FreedByAdministrator => "an administrator has freed it",
                SeatEnding::GracePeriodExpired => "its grace period is over",
                SeatEnding::BorrowingExpired => "the time for which it was borrowed is over",
            };
            format!("{} no longer has a seat of \"{license}\": {why}.", product.host)
        }
        E::LicenseFreedEarly { product: Product { host, .. }, license, count } => {
            format!(
                "{count} of \"{license}\" freed while {host} can still use them. The next synchronization tells the vendor."
            )
        }
        E::SeatReclaimed { product, license } => {
            format!("{} was told to release idle seats of \"{license}\" for a waiting product.", product.host)
        }
        E::WaitCancelled { product } => {
            format!("{} no longer waits for seats: an administrator has cancelled it.", product.host)
        }
        E::SeatsForgotten {} => {
            "Data was lost, so the holders of seats are not known. For one lease, only products that \
                                 still hold a limited seat can take it."
                .to_owned()
        }
        E::TokenCreated { token, days: None } => format!("Token {token} was created without an expiry."),
        E::TokenCreated { token, days: Some(days) } => format!("Token {token} was created, valid for {days} days."),
        E::TokenRevoked { token } => format!("Token {token} was revoked."),
        E::TokenExtended { token, expires, max_uses, is_for_jobs } => {
            let time = expires.map_or_else(|| "never expires".to_owned(), |at| format!("expires on {}", at.day()));
            let count = if *max_uses == 0 { "any number of".to_owned() } else { max_uses.to_string() };
            let plural = if *max_uses == 1 { "" } else { "s" };
            let uses = if *is_for_jobs { format!("job{plural} at once") } else { format!("registration{plural}") };
            format!("Token {token} was extended. It {time} and allows {count} {uses}.")
        }
        E::TokenRejected { product, token, description, reason, expires, max_uses, is_for_jobs } => {
            let address = product.address.get().map(|address| format!(" at {address}")).unwrap_or_default();
            let description = description.get().map(|text| format!(" \"{text}\"")).unwrap_or_default();
            let fault = match (reason, expires) {
                (Reason::TokenRevoked, _) => "was revoked".to_owned(),
                (Reason::TokenExpired, Some(at)) => format!("expired on {}", at.day()),
                _ if *is_for_jobs => format!("has reached its limit of jobs at once ({max_uses})"),
                _ => format!("has reached its maximum uses ({max_uses})"),
            };
            let host = product.host.get().unwrap_or_default();
            format!("{host}{address} could not register. Token {token}{description} {fault}.")
        }
        E::QuantityChanged { virtual_account, license, before, after } => format!(
            "Virtual account \"{virtual_account}\" now has {after} of \"{license}\", not {before}: a term started or ended."
        ),
        E::LicenseTransferred { license, quantity, start, from, to } => {
            let starting = start.map(|start| format!(" starting on {}", start.day())).unwrap_or_default();
            format!("{quantity} of \"{license}\"{starting} transferred from \"{from}\" to \"{to}\".")
        }
        E::LicenseLabelled { license, labels } if labels.is_empty() => format!("\"{license}\" has no labels any more."),
        E::LicenseLabelled { license, labels } => {
            let labels = Vec::from_iter(labels.iter().map(|label| &**label));
            cut(&format!("The labels of \"{license}\" are {}.", labels.join(", ")))
        }
        E::LicenseConverted { legacy_license, result } => {
            cut(&format!("The old license {legacy_license} was converted to {result}."))
        }
        E::RuleChanged { virtual_account, license, before, after } => {
            let result = match (before, after) {
                (Some(_), Some(after)) => format!("changed to \"{after}\""),
                (Some(_), None) => "removed".to_owned(),
                (None, _) => "added".to_owned(),
            };
            let rule = before.as_ref().or(after.as_ref()).map(ToString::to_string).unwrap_or_default();
            let license = license.as_ref().map_or_else(|| "all licenses".to_owned(), |name| format!("\"{name}\""));
            cut(&format!("The rule \"{rule}\" for {license} in {virtual_account} was {result}."))
        }
        E::RuleFileApplied { changes, listed } => {
            format!("A rule file changed {changes} rules and groups. The first {listed} are listed.")
        }
        E::OverageLimitChanged { license, limit } => {
            let result = if *limit == OverUse::Allow { "removed".to_owned() } else { format!("set to \"{limit}\"") };
            format!("The overage limit of \"{license}\" was {result}.")
        }
        E::RulesMerged { kept, replaced, ignored } => {
            let ignored = if *ignored == Spelling::Case { "case" } else { "the site's domains" };
            format!("User names ignore {ignored} now, so \"{kept}\" replaces \"{replaced}\".")
        }
        E::GroupChanged { virtual_account, group, is_new, added, added_count, removed, removed_count } => {
            cut(&format!(
                "Group \"{group}\" in {virtual_account} was {}.{}{}",
                if *is_new { "created" } else { "changed" },
                members("Added", added, *added_count),
                members("Removed", removed, *removed_count)
            ))
        }
        E::GroupDeleted { virtual_account, group } => format!("Group \"{group}\" in {virtual_account} was deleted."),
        E::VirtualAccountCreated { virtual_account } => format!("Virtual account \"{virtual_account}\" was created."),
        E::VirtualAccountRenamed { before, after } => format!("Virtual account \"{before}\" is now named \"{after}\"."),
        E::VirtualAccountDeleted { virtual_account } => format!("Virtual account \"{virtual_account}\" was deleted."),
        E::AccountRequested { account, requested_by } => {
            format!("Account \"{account}\" was requested by \"{requested_by}\".")
        }
        E::AccountCorrected { account } => format!("The request for account \"{account}\" was corrected."),
        E::AccountReconnected { account } => format!("Account \"{account}\" has a new registration code."),
        E::AccountRenamedAtCentral { smart_account, central_virtual_account } => cut(&format!(
            "The virtual account at central is now named \"{central_virtual_account}\" of \"{smart_account}\"."
        )),
        E::AccountApproved { account } => format!("Account \"{account}\" was approved."),
        E::AccountRejected { account, reason } => format!("Account \"{account}\" was rejected: {reason}."),
        E::AccountActivated { account } => format!("Account \"{account}\" is active."),
        E::ContactChanged { account, contact: None } => format!("Account \"{account}\" has no contact any more."),
        E::ContactChanged { account, contact: Some(contact) } => {
            format!("The contact of account \"{account}\" is {contact}.")
        }
        E::AccountDeactivated { account, reason } => format!("Account \"{account}\" was deactivated: {reason}."),
        E::AccountReactivated { account } => format!("Account \"{account}\" is active again."),
        E::AccountCertified {} => "The account has new certificates.".to_owned(),
        E::AccountClosed {} => "Central has closed the account, and has freed its virtual account.".to_owned(),
        E::AccountDeleted { account } => format!("Account \"{account}\" was deleted."),
        E::AccountAbandoned { account } => format!("Account \"{account}\" was deleted without central."),
        E::Synchronized { number } => format!("Synchronization {number} was successful."),
        E::SynchronizationFailed { reason } => format!("Synchronization failed: {reason}"),
        E::SynchronizationOverdue { days } => format!("The account has not synchronized with central for {days} days."),
        E::ScheduleChanged { schedule } => format!("The account synchronizes {schedule}."),
        E::VendorAdded { vendor } => format!("Vendor \"{vendor}\" was added."),
        E::VendorChanged { vendor } => format!("Vendor \"{vendor}\" was changed."),
        E::DemandSharingChanged { vendor, is_shared } => {
            let verb = if *is_shared { "now" } else { "no longer" };
            format!("Denials, waits and purchase advice are {verb} shared with vendor \"{vendor}\".")
        }
        E::VendorRemoved { vendor } => format!("Vendor \"{vendor}\" was removed."),
        E::AdministratorCreated { name, role } => format!("User \"{name}\" was created with the role {role}."),
        E::PasswordChanged { name } => format!("The password of \"{name}\" was changed."),
        E::RoleChanged { name, role } => format!("User \"{name}\" now has the role {role}."),
        E::LoginChanged { name, is_disabled } => {
            format!("User \"{name}\" was {}.", if *is_disabled { "disabled" } else { "enabled" })
        }
        E::TwoFactorChanged { name, is_on } => {
            format!("Two-factor authentication was turned {} for \"{name}\".", if *is_on { "on" } else { "off" })
        }
        E::SessionsEnded { name } => format!("All sessions of \"{name}\" were ended."),
        E::AdministratorDeleted { name } => format!("User \"{name}\" was deleted."),
        E::ApiClientCreated { client } => format!("API client {client} was created."),
        E::ApiClientRevoked { client } => format!("API client {client} was revoked."),
        E::AdminIdentityCreated { name, role } => {
            format!("Admin identity \"{name}\" was created with the role {role}.")
        }
        E::AdminIdentityRevoked { name } => format!("Admin identity \"{name}\" was revoked."),
        E::ProductUserErased {} => "The name of a product user was erased from past records.".to_owned(),
        E::ProductCertificateIssued { name, former_name } => match former_name {
            Some(before) if before != name && !state.has_cluster_trust() => {
                format!("The certificate for products now contains {name} instead of {before}.")
            }
            Some(_) => format!("The certificate for products was renewed for {name}."),
            None => format!("Central signed the certificate for products, for {name}."),
        },
        E::ProductCertificateUnused {} => "Central's new certificate for products is not used: the products of other \
                                           vendors do not trust its issuer."
            .to_owned(),
        E::KeyRotationRequested {} => "The server keys will be replaced as soon as all nodes are running.".to_owned(),
        E::KeyRotationStarted {} => "The server keys are being replaced.".to_owned(),
        E::KeyRotationFinished {} => "The new keys are in use. The old keys were deleted.".to_owned(),
        E::Initialized { server, administrator } => format!("Server {server} was initialised by \"{administrator}\"."),
        E::SettingsChanged {} => "The settings were changed.".to_owned(),
        E::UpgradeFinished { data_version } => {
            format!("All nodes know version {data_version} of the data. An older licraft can no longer read it.")
        }
        E::Restored { node } => {
            format!("This server was restored from a backup, on {node}; later changes are missing.")
        }
        E::IncarnationRaised { incarnation } => format!("This server's incarnation is now {incarnation}."),
        E::ClockJumped { hours } => clock_jump(*hours),
        E::ClockSettled { is_accepted: true } => "The clock of the active node was confirmed.".to_owned(),
        E::ClockSettled { is_accepted: false } => "The clock of the active node is correct again.".to_owned(),
        E::NodeActivated { node, cause } => format!("{node} is active: {cause}."),
        E::NodeJoined { node, node_id } => format!("{node} joined as node {node_id}."),
        E::NodeRetired { node, node_id } => format!("{node} (node {node_id}) was retired."),
        // Nodes send the others as sentences, and later kinds do not occur in these versions.
        _ => values.kind().to_owned(),
    }
}

fn denial_message(state: &State, product: &Product, denial: &RefusedLicense, rule: Option<&str>) -> String {
    let host = &product.host;
    if !state.has_allocation() {
        return format!("{host} did not receive a license. {}", denial_reason(denial, None));
    }
    let user = product.user.get().map(|user| format!(" (user {user})")).unwrap_or_default();
    format!("{host}{user} did not receive a license. {}", denial_reason(denial, rule))
}

/// Today's sentence about a reservation names another command.
fn denial_reason(denial: &RefusedLicense, rule: Option<&str>) -> String {
    let RefusedLicense { tag, count, reason: Denial::Unavailable { free, cause: Cause::Reserved } } = denial else {
        return denial.with_rule(rule);
    };
    let (purpose, rule) = rule.map_or((" for a label", String::new()), |rule| ("", format!(" Rule: {rule}.")));
    format!(
        "Too few of \"{tag}\" are free (requested: {count}, free: {free}): others are reserved{purpose}; ask an \
         administrator (`licraft seat rules`).{rule}"
    )
}

fn members(verb: &str, first: &[GroupEntry], count: u64) -> String {
    if first.is_empty() {
        return String::new();
    }
    let mut named = Vec::from_iter(first.iter().map(ToString::to_string));
    let more = count - first.len() as u64;
    named.extend((more > 0).then(|| format!("and {more} more")));
    format!(" {verb}: {}.", named.join(", "))
}

fn duplicate(host: &Host, instance: u64, effect: CopyEffect) -> String {
    let effect = match effect {
        CopyEffect::Removed => "The instance was removed, as the vendor requires.",
        CopyEffect::CountedTwice => "The vendor requires that both are counted.",
        CopyEffect::CountedOnce => "Its licenses are counted once.",
    };
    format!(
        "Two copies of {host} (instance {instance}) are running. A machine that was rolled back and then forward again \
         looks the same. {effect}"
    )
}

fn clock_jump(hours: u64) -> String {
    format!(
        "The clock of the active node jumped {} d {} h ahead. The new time is not confirmed.",
        hours / 24,
        hours % 24
    )
}

/// The message and the action of an alert that follows from the records.
#[allow(clippy::too_many_lines)]
pub fn alert(state: &State, values: &AlertValues) -> (String, String) {
    use AlertValues as A;
    const RENEW: &str = "Renew them with the vendor, then synchronize the account.";
    let about_grace = |stop: &Millis, grace: &Grace| match (grace, stop.last_day()) {
        (Grace::None, _) => String::new(),
        (Grace::Over, day) => format!(" The grace period ended on {day}."),
        (Grace::AlmostOver, day) => format!(" The grace period is almost over: its last day is {day}."),
        (Grace::Running, day) => format!(" The last day of the grace period is {day}."),
    };
    let instances = |count: &u64| format!("{count} product instance{}", if *count == 1 { "" } else { "s" });
    let expiry = |at: &Millis, is_expired: &bool| match state.has_pool_grace() {
        true => warning::in_words(*at, if *is_expired { *at } else { Millis(0) }),
        false => "expires soon".to_owned(),
    };
    let (message, action): (String, &str) = match values {
        A::InsufficientLicenses { virtual_account, license, in_use, available, .. } => (
            format!(
                "Virtual account \"{virtual_account}\" uses {} more of \"{license}\" than it has.",
                in_use - available
            ),
            "Purchase licenses, transfer some from another virtual account, or release some on products.",
        ),
        A::LicensesExpiring { virtual_account, license, quantity, end, is_final, .. } => {
            let mut message = format!(
                "Virtual account \"{virtual_account}\" will have {quantity} fewer of \"{license}\": their term ends."
            );
            message
                .extend(is_final.then(|| format!(" Its last day is {}, and no grace period follows.", end.last_day())));
            (message, RENEW)
        }
        A::LicensesExpired { virtual_account, license, quantity, stop, grace, .. } => (
            format!(
                "Virtual account \"{virtual_account}\" has {quantity} fewer of \"{license}\" since their term ended.{}",
                about_grace(stop, grace)
            ),
            RENEW,
        ),
        A::LicensesSuspended { virtual_account, license, quantity, stop, grace, .. } => (
            format!(
                "Virtual account \"{virtual_account}\" has {quantity} fewer of \"{license}\" since the vendor suspended \
                 them.{}",
                about_grace(stop, grace)
            ),
            "Ask the vendor to resume the subscription, then synchronize the account.",
        ),
        A::BorrowedLicensesUnknown { count, days } => (
            format!("Data was lost. Up to {count} borrowed licenses may be out twice, for at most {days} days."),
            "Let each product that has borrowed licenses since the lost changes request them again. One that is not \
             known here must first register. Then acknowledge this alert.",
        ),
        A::InstancesInactive { virtual_account, count, days, first } => (
            cut(&format!(
                "{} of \"{virtual_account}\" did not connect for {days} days. The first one is {}.",
                instances(count),
                first.host
            )),
            "Check that these products are running and can reach the server. Remove products that no longer exist, to \
             free their licenses.",
        ),
        A::InstancesNotRenewed { virtual_account, count, first } => (
            cut(&format!(
                "{} of \"{virtual_account}\" did not renew: the authorization has expired, or the ID certificate expires \
                 soon. The first one is {}.",
                instances(count),
                first.host
            )),
            "Check that these products are running and can reach the server. Otherwise they lose their registration, and \
             you must register them again with a token.",
        ),
        A::DeviceClaimed { device: Product { host, .. }, instance, token } => {
            let clone = match state.has_clone_advice() {
                true => {
                    "Is it a second machine from a VM template? Then register it with a serial number of its own (`--sn`), \
                     and acknowledge this alert. "
                }
                false => "",
            };
            return (
                format!(
                    "A product with another key and token {token} wants to register as {host}, which is instance {instance}."
                ),
                format!(
                    "{clone}Was the device reset or exchanged? Then remove instance {instance}, and the product can \
                     register. If not, the token may be stolen: revoke token {token}, then acknowledge this alert."
                ),
            );
        }
        A::DuplicateInstance { product, instance, effect } => (
            duplicate(&product.host, instance.0, *effect),
            match effect {
                CopyEffect::Removed => {
                    "Register each copy that you need again, with its own serial number. Then acknowledge this alert."
                }
                _ => "Register each copy that you need again, with its own serial number. Then remove this instance.",
            },
        ),
        A::AccountPending { account, is_approved: false } => {
            (format!("Account \"{account}\" waits for approval."), "Approve or reject the account.")
        }
        A::AccountPending { account, is_approved: true } => (
            format!("Account \"{account}\" waits for its registration with central."),
            "Register the account with central, over the network or by files.",
        ),
        A::SynchronizationFailed { reason, .. } => (
            format!("Synchronization failed: {reason}"),
            "Check the reason, then synchronize again, over the network or by files.",
        ),
        A::SynchronizationOverdue { days, limit_days, .. } => {
            let next = match days < limit_days {
                true => format!("; after {limit_days} days, central refuses this server."),
                false => ". If central refuses this server, ask the vendor to check it: `licraft central server list`."
                    .to_owned(),
            };
            return (
                format!("The account has not synchronized with central for {days} days."),
                format!("Synchronize the account, over the network or by files{next}"),
            );
        }
        A::ProductCertificateExpiring { name, expires, is_expired, .. } => {
            let action =
                "Synchronize an account with central, over the network or by files. This renews the certificate.";
            let message = format!("The certificate for products, for {name}, {}.", expiry(expires, is_expired));
            return (message, with_vendor(state, action));
        }
        A::BrowserCertificateExpiring { name, expires, is_expired } => (
            format!("The certificate for browsers, of {name}, {}.", expiry(expires, is_expired)),
            "Import a new one: `licraft cert import-browser FILE`. If it expires, browsers get a certificate from the \
             cluster CA.",
        ),
        A::ClockJumped { hours } => (
            clock_jump(*hours),
            "Correct the clock with NTP. If the new time is correct, run `licraft clock accept`, or synchronize with \
             central. Until then, no license or certificate expires.",
        ),
        // Nodes send the others as sentences, and later kinds do not occur in these versions.
        _ => (values.kind().title().to_owned(), ""),
    };
    (message, action.to_owned())
}

/// Until data version 10, the product port presents a new common name only after a synchronization.
pub fn pending_name_alert(state: &State, source: &str, old: &str, new: &str) -> Alert {
    let key = AlertKey { kind: AlertKind::CommonNamePending, source: source.to_owned() };
    let message = format!("The certificate for products still contains {old} instead of {new}.");
    let action = "Synchronize an account with central. Then use the new name in the URL of the products.";
    Alert::new(key, Severity::Major, message, with_vendor(state, action))
}

fn with_vendor(state: &State, action: &str) -> String {
    match state.vendor(state.server_certificate.vendor) {
        Some(vendor) if state.has_several_vendors() => format!("{action} Use an account of {}.", vendor.name),
        _ => action.to_owned(),
    }
}

/// A refusal in the terms of these versions, because the outcome of a request is stored.
pub fn refusal(mut refusal: Refusal) -> Refusal {
    for (new, old) in [
        ("Tolerated overage is ", "Tolerated over-use is "),
        ("name of the channel", "name of the receiver"),
        (" channels, the maximum.", " receivers, the maximum."),
        ("There is no channel \"", "There is no receiver \""),
    ] {
        refusal.message = refusal.message.replacen(new, old, 1);
    }
    refusal
}
