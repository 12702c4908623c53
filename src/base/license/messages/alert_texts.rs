//! The wording of alerts: what has happened, what it costs and when, and one next step. It is not stored, so any release
//! can change it.

use super::event_texts::{clock_jump, duplicate, token_fault, token_name};
use super::{
    AlertValues, CopyEffect, Credential, DenialRemedy, Grace, Text, counted, licenses, listed, printable, sentence,
};
use crate::basics::{Millis, TokenId};

pub(super) const RENEW: &str = "Renew the subscription with the vendor, then run `licraft sync now`.";
const SYNCHRONIZE: &str = "Run `licraft sync now`, or `licraft sync export-request` on an offline server.";
const SEE_DENIALS: &str = "`licraft report show denials` shows who needs them, and why.";
const ONE_COPY: &str = " Changes now exist on one disk only.";

/// The words of an alert.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlertText {
    pub message: String,
    /// The next step.
    pub action: String,
}

pub(super) fn text(message: impl Into<String>, action: impl Into<String>) -> AlertText {
    AlertText { message: printable(message.into()), action: printable(action.into()) }
}

impl AlertValues {
    // One arm for each alert, so that the compiler asks for the wording of a new one.
    #[allow(clippy::too_many_lines)]
    #[must_use]
    pub fn text(&self) -> AlertText {
        match self {
            Self::InsufficientLicenses { virtual_account, license, in_use, available, enforced_from } => text(
                format!(
                    "{virtual_account} uses {}, but has {}. Products may enforce the limit from {}.",
                    licenses(*in_use, license),
                    if *available == 0 { "none".to_owned() } else { format!("only {available}") },
                    enforced_from.day()
                ),
                "Buy or transfer licenses, or stop products that you do not need.",
            ),
            Self::LicensesExpiring { virtual_account, license, quantity, end, stop, .. } => text(
                format!(
                    "The subscription for {} in {virtual_account} expires on {}. {}",
                    licenses(*quantity, license),
                    end.last_day(),
                    coming_stop(*end, *stop)
                ),
                RENEW,
            ),
            Self::MaintenanceExpiring { virtual_account, license, end, has_ended } => text(
                format!(
                    "The maintenance for {license} in {virtual_account} {} on {}. Versions released by that day keep \
                     running, but later releases will be denied.",
                    if *has_ended { "expired" } else { "expires" },
                    end.last_day()
                ),
                "Renew the maintenance with the vendor, then run `licraft sync now`.",
            ),
            Self::LicensesExpired { virtual_account, license, quantity, end, stop, grace } => text(
                format!(
                    "The subscription for {} in {virtual_account} expired on {}. {}",
                    licenses(*quantity, license),
                    end.last_day(),
                    stopping(*stop, *grace)
                ),
                RENEW,
            ),
            Self::LicensesSuspended { virtual_account, license, quantity, stop, grace, .. } => text(
                format!(
                    "The vendor suspended the subscription for {} in {virtual_account}. {}",
                    licenses(*quantity, license),
                    stopping(*stop, *grace)
                ),
                "Ask the vendor to resume the subscription, then run `licraft sync now`.",
            ),
            Self::LicensesRunningOut { virtual_account, license, percent } => text(
                format!("{virtual_account} has reached {percent} % of its {license} licenses in use."),
                "The Forecast report shows when they may run out.",
            ),
            Self::LicensesDenied { virtual_account, license, products, quantity, remedy } => {
                let remedy = match remedy {
                    DenialRemedy::Licenses => "",
                    DenialRemedy::LicensesAndRetry => "Products ask again within 12 hours. ",
                    DenialRemedy::VendorPolicy => "Check the vendor's policy. ",
                };
                let what = if *quantity == 0 { format!("{license} licenses") } else { licenses(*quantity, license) };
                text(
                    format!("{} in {virtual_account} {} denied {what}.", counted(*products, "product"), was(*products)),
                    format!("{remedy}{SEE_DENIALS}"),
                )
            }
            Self::LongWait { virtual_account, license, minutes } => text(
                format!(
                    "A product in {virtual_account} has waited more than {} for {license} seats.",
                    counted(*minutes, "minute")
                ),
                SEE_DENIALS,
            ),
            Self::UnknownTag { virtual_account, tag, products } => text(
                format!(
                    "{} in {virtual_account} {} denied a license with an unknown tag, such as \"{tag}\".",
                    counted(*products, "product"),
                    was(*products)
                ),
                format!("Correct the tag on the product, or synchronize. {SEE_DENIALS}"),
            ),
            Self::RuleBypassed { virtual_account, license, missing, rule } => text(
                format!(
                    "A product with no {} got {license} in {virtual_account}, although the rule \"{rule}\" might apply to it.",
                    missing.attribute()
                ),
                "`licraft rules list` names the product. Update it, or deny such products with `licraft rules \
                 deny-unidentified`.",
            ),
            Self::BorrowedLicensesUnknown { count, days } => text(
                format!(
                    "Data was lost, so the server does not know all borrowed licenses. Up to {} may be in use twice, for \
                     at most {}.",
                    counted(*count, "license"),
                    counted(*days, "day")
                ),
                "Let each product that has borrowed licenses since the lost changes request them again, then acknowledge \
                 this alert. A product that the server does not know must register first.",
            ),

            Self::InstancesInactive { virtual_account, count, days, first } => text(
                format!(
                    "{} in {virtual_account} did not connect for {days} days, and still {} licenses. The first one is \
                     {first}.",
                    counted(*count, "product instance"),
                    if *count == 1 { "holds its" } else { "hold their" }
                ),
                "Check that these products run and can reach the server, or remove those that no longer exist.",
            ),
            Self::InstancesNotRenewed { virtual_account, count, first } => text(
                format!(
                    "{} in {virtual_account} did not renew an authorization or ID certificate in time, and will have to \
                     register again. The first one is {first}.",
                    counted(*count, "product instance")
                ),
                "Check that these products run and can reach the server.",
            ),
            Self::DeviceClaimed { device, instance, token } => text(
                format!(
                    "A product with token {token} cannot register as {device}, because instance {instance} is that device \
                     and has another key."
                ),
                format!(
                    "If the device was reset or replaced, remove instance {instance}. If it is a second machine from a VM \
                     template, register it with a serial number of its own (`--sn`), and acknowledge this alert. Otherwise \
                     the token may be stolen: revoke token {token}."
                ),
            ),
            Self::DuplicateInstance { product, instance, effect } => text(
                duplicate(product, *instance, *effect),
                format!(
                    "Register each copy that you need again, with its own serial number. Then {}.",
                    if *effect == CopyEffect::Removed { "acknowledge this alert" } else { "remove this instance" }
                ),
            ),
            Self::ProductsAtOneNode { count, hosts, free_host, .. } => {
                let host = hosts.first().map_or("", |host| host);
                let remedy = match free_host {
                    Some(free) => format!("run `licraft ha deploy --vip {free}`"),
                    None => format!("give the host at {host} a new address, and run `licraft ha deploy --vip {host}`"),
                };
                text(
                    format!(
                        "{} {} the cluster only at a node's own address ({}), and would not survive a failover.",
                        counted(*count, "product"),
                        if *count == 1 { "reaches" } else { "reach" },
                        listed(hosts)
                    ),
                    format!(
                        "List them with `licraft instance stranded`. Products learn all addresses at their next contact, \
                         and jobs need the current connection string. For an SDK before 0.7.0, {remedy}."
                    ),
                )
            }
            Self::ProductsAtFormerAddress { count, hosts, .. } => text(
                format!(
                    "{} {} only addresses that this server no longer has ({}).",
                    counted(*count, "product"),
                    if *count == 1 { "knows" } else { "know" },
                    listed(hosts)
                ),
                "List them with `licraft instance stranded`, and give them the connection string from `licraft token \
                 list --reveal`. They stay registered. Or give the server such an address again; an additional address \
                 must also be its `host-common-name`.",
            ),
            Self::NodesUnadvertised { nodes } => text(
                format!(
                    "Products seem to come through a NAT, but know no outside address of {}. They would not survive a \
                     failover or a switchover.",
                    listed(nodes)
                ),
                "Give each data node its own `advertise` in its configuration file, and restart it. If one name leads to \
                 whichever node is active, run `licraft ha deploy --name NAME` instead.",
            ),

            Self::TokenExpiring {
                token,
                description,
                expires,
                uses_left,
                max_uses,
                is_for_jobs,
                lacks_time,
                lacks_uses,
                ..
            } => {
                let uses = uses_left.map(|left| format!("has {left} of {max_uses} uses left"));
                let limits = listed(uses.into_iter().chain(expires.map(|at| expiry(at, false))));
                text(
                    format!("{} {limits}. {}", token_name(*token, description), token_effect(*is_for_jobs)),
                    token_extension(*token, *lacks_time, *lacks_uses),
                )
            }
            Self::TokenRejected {
                token,
                description,
                reason,
                expires,
                max_uses,
                is_for_jobs,
                lacks_time,
                lacks_uses,
                ..
            } => text(
                format!(
                    "{} {}. It has rejected products; see `licraft report show denials --unmet`.",
                    token_name(*token, description),
                    token_fault(*reason, *expires, *max_uses, *is_for_jobs)
                ),
                match *lacks_time || *lacks_uses {
                    true => token_extension(*token, *lacks_time, *lacks_uses),
                    false => "If they should have licenses, give them a new token.".to_owned(),
                },
            ),

            Self::AccountPending { account, is_approved: false } => text(
                format!("Account \"{account}\" waits for approval. Until then, it has no licenses."),
                "Approve or reject the account.",
            ),
            Self::AccountPending { account, is_approved: true } => text(
                format!(
                    "Account \"{account}\" waits for its registration with central. Until then, it has no licenses."
                ),
                "Register the account with central, over the network or by files.",
            ),
            Self::SynchronizationFailed { reason, .. } => {
                text(format!("Synchronization failed: {} {}", sentence(reason), WITHOUT_CENTRAL), RETRY)
            }
            Self::SynchronizationOverdue { account, days, limit_days } if days < limit_days => text(
                format!(
                    "Account \"{account}\" has not synchronized with central for {days} days. After {limit_days} days, \
                     central refuses this server."
                ),
                SYNCHRONIZE,
            ),
            Self::SynchronizationOverdue { account, days, .. } => text(
                format!(
                    "Account \"{account}\" has not synchronized with central for {days} days, so central may refuse this \
                     server."
                ),
                format!("{SYNCHRONIZE} If central refuses, ask the vendor to check `licraft central server list`."),
            ),
            Self::ProofsExpiring { expires, .. } => text(
                format!(
                    "The vendor's proofs expire on {}. Products that require a proof then lose their licenses, even \
                     perpetual ones.",
                    expires.day()
                ),
                SYNCHRONIZE,
            ),
            Self::ProofsExpired { expires, .. } => text(
                format!(
                    "The vendor's proofs expired on {}. Products that require a proof have lost their licenses, even \
                     perpetual ones.",
                    expires.day()
                ),
                SYNCHRONIZE,
            ),
            Self::AccountCertificatesExpiring { expires, .. } => text(
                format!(
                    "The account's certificates are valid until {}. After that, products cannot register or renew their \
                     licenses.",
                    expires.day()
                ),
                SYNCHRONIZE,
            ),
            Self::PolicyChanging { start, .. } => text(
                format!(
                    "An order changes the policy of a license from {}. The change takes effect with a synchronization on \
                     or after that day.",
                    start.day()
                ),
                SYNCHRONIZE,
            ),
            Self::RenewalNotFetched { license, end, .. } => text(
                format!(
                    "A term of {license} expires on {}, and the account does not synchronize automatically. A renewal \
                     takes effect only after a synchronization.",
                    end.last_day()
                ),
                SYNCHRONIZE,
            ),

            Self::ProductCertificateExpiring { name, expires, is_expired, vendor } => text(
                format!(
                    "The certificate for products, for {name}, {}. After that, products get a certificate from the \
                     cluster CA.",
                    expiry(*expires, *is_expired)
                ),
                match vendor {
                    Some(vendor) => format!("Synchronize an account of {vendor}, which renews the certificate."),
                    None => "Synchronize an account, which renews the certificate.".to_owned(),
                },
            ),
            Self::BrowserCertificateExpiring { name, expires, is_expired } => text(
                format!(
                    "The certificate for browsers, for {name}, {}. After that, browsers get a certificate from the \
                     cluster CA.",
                    expiry(*expires, *is_expired)
                ),
                "Import a new one with `licraft cert import-browser FILE`.",
            ),
            Self::CredentialExpiring { credential, name, expires, is_expired } => text(
                format!("The {} {}. {}", credential.subject(name), expiry(*expires, *is_expired), credential.effect()),
                credential.action(),
            ),
            Self::ConnectionStringsOutdated { rotated } => text(
                format!(
                    "A connection string from before the key rotation on {} works until the next key rotation. {}",
                    rotated.day(),
                    Self::OUTDATED_STRING_EFFECT
                ),
                "Give those products the connection string of a new token, and revoke the tokens from that time.",
            ),

            Self::BackupFailed { diagnosis } => text(
                format!("The daily backup could not be saved: {}", sentence(diagnosis)),
                "Check that the directory exists on each data node, and that licraft may write there.",
            ),
            Self::BackupOutdated {} => text(
                "The server keys have changed since the last backup. After a restore of that backup, products that \
                 register from now on would need new tokens.",
                "Run `licraft backup save FILE` on the active node, or turn on daily backups.",
            ),
            Self::NotificationsDelayed { channel } => text(
                format!("Notifications cannot be delivered to \"{channel}\". They wait, and are tried again."),
                "See the reason with `licraft notification log`.",
            ),

            Self::ClockJumped { hours } => text(
                clock_jump(*hours),
                "Correct the clock with NTP. If the new time is right, run `licraft clock accept`.",
            ),
            Self::ClockSkewed { node, seconds } => text(
                format!(
                    "The clock of {node} differs by more than {seconds} s from the clock of the active node. A node with \
                     a wrong clock cannot take over."
                ),
                "Set both clocks with NTP, because either one may be wrong.",
            ),
            Self::TimeStandsStill { cluster_time, .. } => text(
                format!(
                    "The cluster's time stands still on {}, because it is ahead of the clock. Licenses count as on that \
                     day, and products may be denied.",
                    cluster_time.day()
                ),
                "If the clock is behind, correct it. If it was ahead, the next synchronization sets the time back. \
                 Without a connection to central, run `licraft clock accept`.",
            ),
            Self::NodeOffline { node, has_one_copy, diagnosis, step } => text(
                format!(
                    "The cluster is degraded: {node} is offline.{}{}",
                    one_copy(*has_one_copy),
                    cause(diagnosis.as_ref())
                ),
                step.as_deref()
                    .unwrap_or("Start the node, or repair its network connection. It then catches up automatically."),
            ),
            Self::WitnessOffline { node, tolerates_failure, diagnosis, step } => text(
                format!(
                    "The witness {node} is offline. Licenses are served{}.{}",
                    if *tolerates_failure { "" } else { ", but the cluster tolerates no failure" },
                    cause(diagnosis.as_ref())
                ),
                step.as_deref().unwrap_or("Start the witness, or repair its network connection."),
            ),
            Self::NodeImpaired { has_one_copy, diagnosis, step, .. } => {
                text(format!("The cluster is degraded: {}{}", sentence(diagnosis), one_copy(*has_one_copy)), &**step)
            }
            Self::TiebreakerFailing { diagnosis, step } => {
                text(format!("The cluster is degraded: {}", sentence(diagnosis)), &**step)
            }
            Self::NameFailing { diagnosis, step, .. } => {
                text(format!("The name for products has stopped working: {}", sentence(diagnosis)), &**step)
            }
            Self::RepeatedFailovers { count, has_virtual_ip } => text(
                format!(
                    "The {} was lost {count} times within an hour, which interrupted the service each time.",
                    if *has_virtual_ip { "virtual IP" } else { "active node" }
                ),
                "Run `licraft ha history` to see the causes, for example a node that fails, is overloaded, or loses \
                 contact with the others.",
            ),
            Self::SwitchoversDelayed {} => text(
                "The cluster is degraded: the active node has changed repeatedly because of problems, so further changes \
                 are delayed.",
                "Run `licraft ha status` and `licraft event list` to see the problems.",
            ),
            Self::VirtualIpConflict { virtual_ip, hardware_address } => text(
                format!(
                    "Address conflict: another machine ({hardware_address}) uses the virtual IP {virtual_ip}. Some \
                     products may reach it instead of this server."
                ),
                "Find that machine and change its address.",
            ),
            Self::NodeCopied { node, node_address, copy_address } => text(
                format!(
                    "Two machines have the key of {node}: it answers at {node_address}, and another machine claims to be \
                     it at {copy_address}."
                ),
                "Stop the machine that is a copy. If you do not know it, somebody else has all data of that node: remove \
                 the node, which replaces all keys.",
            ),
            Self::SplitBrain { node, other_node } => text(
                format!(
                    "{node} and {other_node} have each granted licenses that the other does not know (split-brain)."
                ),
                "Choose whose data to keep: `licraft ha resolve --keep NODE`. Nothing is deleted.",
            ),
            Self::RestoreConflict { diagnosis, step } => text(&**diagnosis, &**step),
            Self::DiskSpaceLow { node, mebibytes } => text(
                format!(
                    "Less than {mebibytes} MiB are free on the data disk of {node}. With even less, the node switches \
                     over and refuses new work."
                ),
                "Free some disk space.",
            ),
            Self::NodeMoved { node, addresses, cluster_address } => {
                let path = Vec::from_iter(addresses.iter().map(|address| &**address)).join(" to ");
                text(
                    format!("{node} has moved from {path}. Its cluster address is now {cluster_address}."),
                    "If you moved the node yourself, acknowledge this alert. If not, another machine has all data and \
                     the key of the node: remove the node, which replaces all keys.",
                )
            }
            Self::NodeReplaced { node, node_address, is_witness } => text(
                format!("{node} was replaced automatically, because a node without data answered at {node_address}."),
                format!(
                    "{}If you expected the replacement, acknowledge this alert. If not, remove the node and change the \
                     join secret.",
                    match is_witness {
                        true => "",
                        false => "This replaces the server keys: save a new backup, unless daily backups are on. ",
                    }
                ),
            ),
            Self::PortUnavailable { node, listen_address, purpose, diagnosis, step } => text(
                format!("{node} cannot listen on {listen_address} for {purpose}: {}", sentence(diagnosis)),
                format!("On {node}, {step}. The node runs without this port, and keeps trying."),
            ),
        }
    }

    /// What happens to an old connection string at the next key rotation.
    pub const OUTDATED_STRING_EFFECT: &str =
        "After that, new installations, jobs and agents older than 0.6.0 cannot connect with it.";
}

pub(super) const WITHOUT_CENTRAL: &str = "Purchases and renewals do not arrive until it succeeds.";
pub(super) const RETRY: &str = "Fix the cause, then run `licraft sync now`.";

impl Credential {
    /// As in `admin identity monitoring`. `name` is empty if there is only one of its kind.
    #[must_use]
    pub fn subject(self, name: &str) -> String {
        match self {
            Self::ClusterCa => "cluster CA".to_owned(),
            Self::PreviousClusterCa => "previous cluster CA".to_owned(),
            Self::AdminIdentity => format!("admin identity {name}"),
            Self::VendorRoot if name.is_empty() => "vendor root".to_owned(),
            Self::VendorRoot => format!("vendor root of {name}"),
            Self::TrustedCa => format!("trusted CA {name}"),
        }
    }

    /// What its expiry costs.
    #[must_use]
    pub const fn effect(self) -> &'static str {
        match self {
            Self::ClusterCa => "After that, nodes and browsers no longer trust this server.",
            Self::PreviousClusterCa => "After that, connection strings from before the last key rotation stop working.",
            Self::AdminIdentity => "After that, remote commands with it fail.",
            Self::VendorRoot => "After that, its accounts cannot synchronize.",
            Self::TrustedCa => "After that, servers with its certificates may no longer be reached.",
        }
    }

    /// How to replace it.
    #[must_use]
    pub const fn action(self) -> &'static str {
        match self {
            Self::ClusterCa => "Replace it with `licraft cert rotate-keys`.",
            Self::PreviousClusterCa => "Give those products a new connection string.",
            Self::AdminIdentity => "Replace it with `licraft admin-identity create`, and revoke the old one.",
            Self::VendorRoot => {
                "Ask the vendor for its new root, and import it with `licraft vendor set VENDOR --root FILE`."
            }
            Self::TrustedCa => "Replace or remove it with `licraft settings set trusted-ca @FILE`.",
        }
    }
}

/// What the end of a token costs.
#[must_use]
pub const fn token_effect(is_for_jobs: bool) -> &'static str {
    match is_for_jobs {
        true => "After that, no job can start with it.",
        false => "After that, new installations cannot register with it.",
    }
}

/// The next step for a token that runs out.
#[must_use]
pub fn token_extension(token: TokenId, lacks_time: bool, lacks_uses: bool) -> String {
    let time = if lacks_time { " --no-expiry" } else { "" };
    let uses = if lacks_uses { " --max-uses 0" } else { "" };
    format!("Extend it with `licraft token extend {token}{time}{uses}`, or revoke it if no product needs it.")
}

/// What follows a term that has not expired yet.
pub(super) fn coming_stop(end: Millis, stop: Millis) -> String {
    match stop > end {
        true => format!("Without a renewal, products stop on {}.", stop.day()),
        false => "No grace period follows, so products stop then.".to_owned(),
    }
}

/// What follows a term that has expired.
pub(super) fn stopping(stop: Millis, grace: Grace) -> String {
    match grace {
        Grace::None => "It has no grace period, so products can no longer use what it covered.".to_owned(),
        Grace::Running => format!("Products stop on {}.", stop.day()),
        Grace::AlmostOver => format!("The grace period is almost over, and products stop on {}.", stop.day()),
        Grace::Over => {
            format!("The grace period ended on {}, so products can no longer use what it covered.", stop.day())
        }
    }
}

fn expiry(at: Millis, is_expired: bool) -> String {
    format!("{} on {}", if is_expired { "expired" } else { "expires" }, at.day())
}

const fn was(count: u64) -> &'static str {
    if count == 1 { "was" } else { "were" }
}

const fn one_copy(has_one_copy: bool) -> &'static str {
    if has_one_copy { ONE_COPY } else { "" }
}

fn cause(diagnosis: Option<&Text>) -> String {
    diagnosis.map(|diagnosis| format!(" Cause: {}", sentence(diagnosis))).unwrap_or_default()
}
