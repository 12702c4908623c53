//! The audit log has every administrative change as text. The entries are chained by hashes, so that a changed, missing
//! or added entry is noticed.

use crate::access::{Role, User};
use crate::accounts::AccountRequest;
use crate::alerts::Receiver;
use crate::allocation::{MemberKind, RuleKind, RuleTarget, RuleValue};
use crate::basics::{
    ACCESS_REPEATS, AccountId, Digest32, InstanceId, MAX_FAILED_SIGN_INS, MAX_MESSAGE, Millis, VirtualAccountId,
};
use crate::command::{Access, Command, UserChange};
use crate::pools::SeatRule;
use crate::secrets::Sealed;
use crate::server::Settings;
use crate::state::State;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// An administrative change that was made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    /// Counts from 1.
    pub seq: u64,
    pub at: Millis,
    /// The actor, as in [`Request::actor`].
    pub actor: String,
    /// A stable kebab-case name.
    pub action: String,
    /// What was changed. Never contains a secret.
    pub detail: String,
    /// SHA-256 over the previous hash (zeros for the first entry) and the fields above, each after its length.
    pub hash: Digest32,
}

impl AuditEntry {
    /// The right hash for this entry after an entry with the hash `previous`.
    #[must_use]
    pub fn expected_hash(&self, previous: &Digest32) -> Digest32 {
        let mut hash = Sha256::new();
        hash.update(previous);
        hash.update(self.seq.to_be_bytes());
        hash.update(self.at.0.to_be_bytes());
        for text in [&self.actor, &self.action, &self.detail] {
            hash.update((text.len() as u64).to_be_bytes());
            hash.update(text);
        }
        hash.finalize().into()
    }

    /// The first entry that does not follow its predecessor, and the reason. `previous` is the number and the hash
    /// before the first entry, if they are known.
    #[must_use]
    pub fn first_fault<'a>(
        entries: impl IntoIterator<Item = &'a Self>,
        mut previous: Option<(u64, Digest32)>,
    ) -> Option<(u64, &'static str)> {
        for entry in entries {
            if let Some((seq, hash)) = previous {
                if entry.seq != seq + 1 {
                    return Some((entry.seq, "an earlier entry is missing"));
                }
                if entry.hash != entry.expected_hash(&hash) {
                    return Some((entry.seq, "this entry or the one before it was changed"));
                }
            }
            previous = Some((entry.seq, entry.hash));
        }
        None
    }
}

/// Events that the audit log also has, because it keeps them longer.
pub const BACKUP_SAVED: &str = "backup-saved";
pub const DRILL_PASSED: &str = "drill-passed";
pub const CLUSTER_OPERATION: &str = "cluster-operation";

/// The audit text of a command: a stable name, and what it changes.
pub type Line = (&'static str, String);

impl State {
    /// The audit line of a command that will be carried out now. `None` if it is not an administrative change.
    pub(crate) fn audit_line(&self, actor: &str, command: &Command) -> Option<Line> {
        let account = |id: AccountId| self.account(id).map_or_else(|| format!("#{id}"), |a| a.name.clone());
        let va = |id: VirtualAccountId| match self.virtual_account(id) {
            Some(va) => format!("{}/{}", account(va.account), va.name),
            None => format!("#{id}"),
        };
        let instance = |id: InstanceId| match self.instance(id) {
            Some(instance) => format!("{} (instance {id}) of {}", instance.name(), va(instance.va)),
            None => format!("instance {id}"),
        };
        let role = |role: Role, accounts: &[AccountId], vas: &[VirtualAccountId]| {
            let places: Vec<_> = accounts.iter().copied().map(account).chain(vas.iter().copied().map(va)).collect();
            if places.is_empty() { role.to_string() } else { format!("{role} for {}", places.join(", ")) }
        };
        let role_of = |user: &User| role(user.role, &user.accounts, &user.virtual_accounts);
        // Version 1 of the data has no old values.
        let old = self.data_version() >= 2;
        Some(match command {
            Command::SetSettings { settings } if old => ("settings-set", settings.changes(&self.settings)?),
            Command::ChangeUser { name, change: UserChange::Role { role: new, accounts, virtual_accounts } } if old => {
                ("user-role", change(name, &role_of(self.user(name)?), &role(*new, accounts, virtual_accounts)))
            }
            Command::SetContact { account: id, contact } if old => {
                ("account-contact", change(&account(*id), &self.account(*id)?.contact, contact))
            }
            Command::SetLocation { instance: id, location } if old => (
                "instance-location",
                change(&instance(*id), self.instance(*id)?.location.as_deref().unwrap_or_default(), location),
            ),
            Command::SetSyncSchedule { account: id, schedule } if old => (
                "sync-schedule",
                change(&account(*id), &self.account(*id)?.sync.schedule.to_string(), &schedule.to_string()),
            ),
            Command::CreateUser { user } if old => ("user-create", format!("{}, {}", user.name, role_of(user))),
            Command::NoteEvent { event } if event.kind == CLUSTER_OPERATION && self.data_version() >= 3 => {
                (CLUSTER_OPERATION, event.message.clone())
            }
            Command::NoteEvent { event } if old => {
                ([BACKUP_SAVED, DRILL_PASSED].into_iter().find(|kind| *kind == event.kind)?, event.message.clone())
            }
            Command::AdmitUser { user } => match self.user(&user.name) {
                Some(known) if known.has_role_of(user) => return None,
                known => ("user-role", change(&user.name, &known.map(role_of).unwrap_or_default(), &role_of(user))),
            },
            Command::SetReceiver { receiver } => (
                "receiver-set",
                change(
                    &receiver.name,
                    &self.receiver(&receiver.name).map(Receiver::summary).unwrap_or_default(),
                    &receiver.summary(),
                ),
            ),
            Command::DeleteReceiver { name } => ("receiver-delete", name.clone()),
            Command::Initialize { administrator, .. } => {
                ("initialize", format!("administrator {}", administrator.name))
            }
            Command::SetSettings { settings } => ("settings-set", settings.differences(&self.settings)),
            Command::RaiseIncarnation => ("incarnation-raise", String::new()),
            Command::PutMember { member } => ("member-put", format!("{} (node {})", member.name, member.node_id)),
            Command::RetireMember { node_id } => ("member-retire", format!("node {node_id}")),
            Command::EndCluster { node_id } => ("cluster-end", format!("node {node_id} continues alone")),
            Command::AcknowledgeAlert { key } => ("alert-acknowledge", format!("{} {}", key.kind, key.source)),
            Command::CreateUser { user } => ("user-create", format!("{}, {}", user.name, user.role)),
            Command::ChangeUser { name, change } => change.audit_line(name),
            Command::DeleteUser { name } => ("user-delete", name.clone()),
            Command::BeginSession { user, source, .. } => ("session-begin", format!("{user} from {source}")),
            Command::NoteAccess { access } => return self.access_line(actor, access),
            Command::IfUnchanged { command, .. } | Command::WithProofs { command, .. } => {
                return self.audit_line(actor, command);
            }
            Command::CreateApiClient { id, account: of, role, .. } => {
                let of = of.map_or_else(|| "the server".to_owned(), account);
                ("api-client-create", format!("{id} for {of}, {role}"))
            }
            Command::RevokeApiClient { id } => ("api-client-revoke", id.clone()),
            Command::EnrolTotp { name, .. } => ("user-totp-enrol", name.clone()),
            Command::UseTotp { name, .. }
                if self.user(name).is_some_and(|u| u.totp.as_ref().is_some_and(|t| !t.confirmed)) =>
            {
                ("user-totp-confirm", name.clone())
            }
            Command::ResetTotp { name } => ("user-totp-reset", name.clone()),
            Command::EndSessions { name } => ("user-sign-out", name.clone()),
            Command::CreateAdminIdentity { name, role, .. } => ("admin-identity-create", format!("{name}, {role}")),
            Command::RevokeAdminIdentity { name } => ("admin-identity-revoke", name.clone()),
            Command::LabelLicense { license, add, remove } => {
                let signed =
                    |sign: char, labels: &[String]| labels.iter().map(|l| format!(" {sign}{l}")).collect::<String>();
                let tag = self.license(*license).map_or_else(|| format!("#{license}"), |l| l.tag.clone());
                ("license-tag", format!("{tag}{}{}", signed('+', add), signed('-', remove)))
            }
            Command::RequestAccount(AccountRequest { name, smart_account, virtual_account, .. }) => {
                ("account-request", format!("{name} for {smart_account}/{virtual_account}"))
            }
            Command::CorrectAccount { account: id, smart_account, virtual_account, .. } => {
                ("account-correct", format!("{} for {smart_account}/{virtual_account}", account(*id)))
            }
            Command::ReconnectAccount { account: id, smart_account, virtual_account, .. } => {
                ("account-reconnect", format!("{} for {smart_account}/{virtual_account}", account(*id)))
            }
            Command::SetCentralNames { account: id, smart_account, virtual_account } => {
                ("account-central-names", format!("{} for {smart_account}/{virtual_account}", account(*id)))
            }
            Command::ApproveAccount { account: id, .. } => ("account-approve", account(*id)),
            Command::RejectAccount { account: id, reason } => ("account-reject", format!("{}: {reason}", account(*id))),
            Command::ActivateAccount { account: id, entitlements, .. } => {
                ("account-activate", format!("{} with {} licenses", account(*id), entitlements.len()))
            }
            Command::SetContact { account: id, contact } => ("account-contact", format!("{}: {contact}", account(*id))),
            Command::DeactivateAccount { account: id, reason } => {
                ("account-deactivate", format!("{}: {reason}", account(*id)))
            }
            Command::ReactivateAccount { account: id } => ("account-reactivate", account(*id)),
            Command::DeleteAccount { account: id } => ("account-delete", account(*id)),
            Command::AbandonAccount { account: id } => ("account-abandon", account(*id)),
            Command::CloseAccount { account: id } => ("account-close", account(*id)),
            Command::CreateVirtualAccount { account: id, name } => {
                ("virtual-account-create", format!("{}/{name}", account(*id)))
            }
            Command::RenameVirtualAccount { va: id, name } => {
                ("virtual-account-rename", format!("{} to {name}", va(*id)))
            }
            Command::DeleteVirtualAccount { va: id } => ("virtual-account-delete", va(*id)),
            Command::TransferLicense { license, from, to, quantity }
            | Command::TransferTerms { license, from, to, quantity, .. } => {
                let tag = self.license(*license).map_or_else(|| format!("#{license}"), |l| l.tag.clone());
                ("license-transfer", format!("{quantity} of {tag} from {} to {}", va(*from), va(*to)))
            }
            Command::CreateToken { va: id, description, .. } => ("token-create", format!("{} {description}", va(*id))),
            Command::ForJobs { command } => {
                let (action, detail) = self.audit_line(actor, command)?;
                (action, format!("{} (for jobs)", detail.trim_end()))
            }
            Command::WithoutExpiry { command } => {
                let (action, detail) = self.audit_line(actor, command)?;
                (action, format!("{} (no expiry)", detail.trim_end()))
            }
            Command::ExtendToken { token, days, max_uses } => {
                let limit = |value: &Option<u64>| match value {
                    None => "unchanged".to_owned(),
                    Some(0) => "unlimited".to_owned(),
                    Some(value) => value.to_string(),
                };
                ("token-extend", format!("token {token}: days {}, uses {}", limit(days), limit(max_uses)))
            }
            Command::SetVendor { vendor: None, name, url, .. } => ("vendor-add", format!("{name} {url}")),
            Command::SetVendor { vendor: Some(id), name, root, url, .. } => {
                let is_new_root = self.vendor(*id)?.root != root;
                ("vendor-change", format!("{name} {url}{}", if is_new_root { " (new root)" } else { "" }))
            }
            Command::RemoveVendor { vendor } => ("vendor-remove", self.vendor(*vendor)?.name.to_owned()),
            Command::RequestVendorAccount { vendor, request } => {
                let (action, detail) = self.audit_line(actor, &Command::RequestAccount(request.clone()))?;
                (action, format!("{detail} at {}", self.vendor(*vendor)?.name))
            }
            Command::RevokeToken { token } => ("token-revoke", format!("token {token}")),
            Command::CompleteSync { account: id, seq, .. } => {
                ("sync-complete", format!("{} number {seq}", account(*id)))
            }
            Command::SetSyncSchedule { account: id, schedule } => {
                ("sync-schedule", format!("{} {schedule}", account(*id)))
            }
            Command::SetBrowserCertificate { certificate: Some(c) } => {
                ("browser-certificate-import", c.common_name.clone())
            }
            Command::WantNewKeys => ("keys-rotate", String::new()),
            Command::SetBrowserCertificate { certificate: None } => ("browser-certificate-reset", String::new()),
            Command::RemoveInstance { instance: id } => ("instance-remove", instance(*id)),
            Command::TransferInstance { instance: id, to } => {
                ("instance-transfer", format!("{} to {}", instance(*id), va(*to)))
            }
            Command::CancelWait { instance: id } => ("seat-cancel", instance(*id)),
            Command::FreeSeat { instance: id, license } => {
                ("seat-free", format!("{}: {}", instance(*id), self.license(*license).map_or("", |l| &l.tag)))
            }
            Command::SetSeatRule { va: id, license, rule, name, count } => {
                let tag = self.rule_tag(*license);
                let count = count.map_or_else(|| "removed".to_owned(), |count| count.to_string());
                (
                    if *rule == SeatRule::Cap { "seat-cap" } else { "seat-reserve" },
                    format!("{}: {tag} for {name}: {count}", va(*id)),
                )
            }
            Command::SetAllocationRule { va: id, license, kind, target, count } => {
                let tag = self.rule_tag(*license);
                let action = match kind {
                    RuleKind::Reserve => "seat-reserve",
                    RuleKind::Cap => "seat-cap",
                    RuleKind::Allow => "seat-allow",
                    RuleKind::Deny => "seat-deny",
                    RuleKind::DenyUnidentified => "seat-deny-unidentified",
                    RuleKind::AllowBorrow => "seat-allow-borrow",
                    RuleKind::DenyBorrow => "seat-deny-borrow",
                    RuleKind::MaxBorrow => "seat-max-borrow",
                    RuleKind::Keep => "seat-keep",
                    RuleKind::IdleTimeout => "seat-idle",
                };
                let value = match (count, kind.value()) {
                    (None, _) => ": removed".to_owned(),
                    (Some(count), RuleValue::Licenses) => format!(": {count}"),
                    (Some(count), RuleValue::Seconds) => format!(": {}", input::duration::text(*count)),
                    (Some(_), RuleValue::None) => String::new(),
                };
                let space = if *target == RuleTarget::Everyone { "" } else { " " };
                (action, format!("{}: {tag} for {target}{space}{}{value}", va(*id), self.target_name(target)))
            }
            Command::ApplyRules { changes } => ("rules-apply", changes.audit_text(self)?),
            Command::ChangeGroup { va: id, name, add, remove, replace } => {
                let added = members_text(if *replace { "set to" } else { "added" }, add);
                (
                    if *replace { "group-set" } else { "group-change" },
                    format!("{}: {name}{added}{}", va(*id), members_text("removed", remove)),
                )
            }
            Command::DeleteGroup { group } => {
                let group = self.allocation_group(*group)?;
                ("group-delete", format!("{}: {}", va(group.va), group.name))
            }
            Command::LimitOverage { license, limit } => {
                let license = self.license(*license)?;
                (
                    "license-overage",
                    format!("{}: {}: {} → {limit}", account(license.account), license.tag, license.overage_limit),
                )
            }
            Command::WithHolder { user, group, command } => {
                let (action, mut detail) = self.audit_line(actor, command)?;
                detail.truncate(detail.trim_end().len());
                detail.extend((!user.is_empty()).then(|| format!(" (user {user})")));
                detail.extend(
                    group.and_then(|id| self.allocation_group(id)).map(|group| format!(" (group {})", group.name)),
                );
                (action, detail)
            }
            Command::WithSource { command, .. }
            | Command::WithHost { command, .. }
            | Command::Enforcing { command } => self.audit_line(actor, command)?,
            Command::Report(report) if report.by_file => {
                ("report-upload", format!("{}:{}", report.udi.pid, report.udi.sn))
            }
            Command::RemoveReporter { account: id, udi } => {
                ("report-remove", format!("{}: {}:{}", account(*id), udi.pid, udi.sn))
            }
            Command::CheckOldLicenses { account: id, old } => {
                ("conversion-add", format!("{}: {}", account(*id), old.len()))
            }
            Command::ConvertOldLicenses { account: id, old } => {
                ("conversion-start", format!("{}: {}", account(*id), old.len()))
            }
            Command::SetLocation { instance: id, location } => {
                ("instance-location", format!("{}: {location}", instance(*id)))
            }
            #[cfg(feature = "next")]
            Command::NoteUser { name, note } => ("user-note", format!("{name} {note}")),
            Command::AcceptClock { time } => ("clock-accept", format!("{} ms", time.0)),
            Command::Resume { .. }
            | Command::NoteGap { .. }
            | Command::PassTime
            | Command::NoteDelivery { .. }
            | Command::EndLeases { .. }
            | Command::Report(_)
            | Command::UseDataVersion { .. }
            | Command::DigestMark { .. }
            | Command::RaiseAlert { .. }
            | Command::ClearAlert { .. }
            | Command::NoteEvent { .. }
            | Command::BeginSync { .. }
            | Command::FailSync { .. }
            | Command::NoteRejection { .. }
            | Command::NoteReclaim { .. }
            | Command::NoteAdvice { .. }
            | Command::SetOfflinePeriod { .. }
            | Command::FailRegistration { .. }
            | Command::Register { .. }
            | Command::Readmit { .. }
            | Command::WantServerCertificate { .. }
            | Command::KeepServerKey { .. }
            | Command::IssueRevocationList { .. }
            | Command::SkipIds { .. }
            | Command::RenewAccountKeys { .. }
            | Command::BeginResealing { .. }
            | Command::Reseal { .. }
            | Command::EndResealing { .. }
            | Command::Numbered { .. }
            | Command::TouchSession { .. }
            | Command::SetPreferences { .. }
            | Command::UseTotp { .. }
            | Command::EndSession { .. } => return None,
        })
    }

    fn access_line(&self, actor: &str, access: &Access) -> Option<Line> {
        access.audit_line(actor, self.now(), self.audit.values().rev().map(|entry| &**entry))
    }

    /// Whether `access` must be recorded in the audit log.
    #[must_use]
    pub fn is_news(&self, actor: &str, access: &Access) -> bool {
        self.access_line(actor, access).is_some()
    }
}

impl Access {
    /// Its line for a log with these `entries`, newest first. `None` if the log already has it.
    pub fn audit_line<'a>(
        &self,
        actor: &str,
        now: Millis,
        entries: impl Iterator<Item = &'a AuditEntry>,
    ) -> Option<Line> {
        const FAILED: &str = "sign-in-failed";
        let recent: Vec<_> = entries.take_while(|entry| entry.at.plus(ACCESS_REPEATS) > now).collect();
        let (action, detail) = match self {
            Self::TokensShown { of } => ("token-show", of.clone()),
            Self::PairingOpened { nodes } => ("pairing-open", format!("for {nodes}")),
            Self::SignInFailed { .. }
                if recent.iter().filter(|entry| entry.action == FAILED).count() >= MAX_FAILED_SIGN_INS =>
            {
                (FAILED, "more of them; the server's log names each".to_owned())
            }
            Self::SignInFailed { user, source } => {
                (FAILED, format!("{} from {source}", user.as_deref().unwrap_or("unknown user")))
            }
            Self::TokenIssued { user, client, source } => {
                ("access-token-issue", format!("{user} with API client {client} from {source}"))
            }
        };
        let known = recent.iter().any(|e| (&*e.actor, &*e.action, &*e.detail) == (actor, action, &*detail));
        (!known).then_some((action, detail))
    }
}

impl UserChange {
    fn audit_line(&self, name: &str) -> Line {
        match self {
            Self::Password { .. } => ("user-password", name.to_owned()),
            Self::Role { role, .. } => ("user-role", format!("{name}, {role}")),
            Self::Disabled(true) => ("user-disable", name.to_owned()),
            Self::Disabled(false) => ("user-enable", name.to_owned()),
        }
    }
}

/// The first members of a change, and how many follow.
fn members_text(verb: &str, members: &[(MemberKind, String)]) -> String {
    const SHOWN: usize = 8;
    let mut shown: Vec<_> = members.iter().take(SHOWN).map(|(kind, value)| format!("{kind} {value}")).collect();
    shown.extend((members.len() > SHOWN).then(|| format!("and {} more", members.len() - SHOWN)));
    if shown.is_empty() { String::new() } else { format!("; {verb} {}", shown.join(", ")) }
}

/// `what: old → new`. Of long values, all that differs is shown, in as many lines as it needs.
fn change(what: &str, old: &str, new: &str) -> String {
    const SHOWN: usize = MAX_MESSAGE / 3;
    const CONTEXT: usize = SHOWN / 8;
    let [old, new] = [old, new].map(|text| text.replace('\n', "; "));
    let (mut head, mut tail) = (0, 0);
    if old.len().max(new.len()) > SHOWN {
        head = old.bytes().zip(new.bytes()).take_while(|(a, b)| a == b).count();
        tail = old.bytes().skip(head).rev().zip(new.bytes().skip(head).rev()).take_while(|(a, b)| a == b).count();
    }
    let [old, new] = [old, new].map(|text| {
        let mut from = text.floor_char_boundary(head.saturating_sub(CONTEXT));
        let (end, mut parts) = (text.ceil_char_boundary(text.len() - tail.saturating_sub(CONTEXT)), Vec::new());
        while from < end {
            let (to, dots) = (text.floor_char_boundary(end.min(from + SHOWN)), |cut| if cut { "…" } else { "" });
            parts.push([dots(from > 0), &text[from..to], dots(to < text.len())].concat());
            from = to;
        }
        parts
    });
    let line = |n: usize| {
        let [old, new] = [&old, &new].map(|parts| parts.get(n).map_or("(none)", String::as_str));
        format!("{what}: {old} → {new}")
    };
    (0..old.len().max(new.len()).max(1)).map(line).collect::<Vec<_>>().join("\n")
}

impl Receiver {
    /// Without the path of the address, which can be a secret.
    fn summary(&self) -> String {
        let host = self.url.split(['/', '?']).take(3).collect::<Vec<_>>().join("/");
        let every = if self.report.is_empty() { "" } else { &self.report_every };
        let words = [&host, &self.to, self.severity.as_str(), &self.report, every]
            .into_iter()
            .chain(self.kinds.iter().map(|kind| -> &str { kind.as_str() }));
        words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
    }
}

impl Settings {
    /// The values by name. Secrets stay encrypted.
    #[must_use]
    pub fn texts(&self) -> Vec<(&str, String)> {
        let sealed = |sealed: &Sealed| format!("{:?}", sealed.0);
        let mut texts = vec![
            ("host-common-name", self.host_common_name.clone()),
            ("vip", self.vip.join(",")),
            ("central-url", self.central_url.clone()),
            ("vendor-root", self.vendor_root.clone()),
            ("min-password-bytes", self.min_password_bytes.to_string()),
            ("licenses-expiring-days", self.licenses_expiring_days.to_string()),
            ("proxy", self.proxy.clone()),
            ("proxy-login", self.proxy_login.as_ref().map(sealed).unwrap_or_default()),
            ("message-of-the-day", self.message_of_the_day.clone()),
        ];
        texts.extend(self.named.iter().map(|(name, text)| (name.as_str(), text.clone())));
        texts.extend(self.secrets.iter().map(|(name, secret)| (name.as_str(), sealed(secret))));
        texts
    }

    /// One line for each setting that differs from `old`. `None` if there is none.
    fn changes(&self, old: &Self) -> Option<String> {
        let mut both = std::collections::BTreeMap::<&str, [String; 2]>::new();
        for (side, settings) in [old, self].into_iter().enumerate() {
            settings.texts().into_iter().for_each(|(name, text)| both.entry(name).or_default()[side] = text);
        }
        let lines = both.into_iter().filter(|(_, [before, after])| before != after).map(|(name, [before, after])| {
            let hidden = matches!(name, "vendor-root" | "trusted-ca" | "proxy-login")
                || [old, self].iter().any(|s| s.secrets.contains_key(name));
            let shown = |text: String, word: &str| if hidden && !text.is_empty() { word.to_owned() } else { text };
            change(name, &shown(before, "(old value)"), &shown(after, "(new value)"))
        });
        lines.reduce(|all, line| format!("{all}\n{line}"))
    }

    /// The same for version 1 of the data: only names and new values.
    fn differences(&self, old: &Self) -> String {
        let [new, old] = [self, old].map(|s| s.texts().into_iter().map(|(name, text)| (name, text.replace('\n', " "))));
        let changed = new.zip(old).filter(|(new, old)| new != old);
        let named = changed.map(|((name, value), _)| match name {
            "vendor-root" | "proxy-login" => name.to_owned(),
            _ => format!("{name}={value}"),
        });
        named.collect::<Vec<_>>().join(" ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_change_hides_no_difference() {
        let same = "ä".repeat(MAX_MESSAGE);
        let lines = change("roles", &format!("a{same}{same}"), &format!("b{same}mine{same}"));
        assert!(lines.starts_with("roles: aä") && lines.contains("→ bä") && lines.contains("mine"), "{lines}");
        assert!(lines.lines().all(|line| line.len() <= MAX_MESSAGE));
        assert_eq!(change("roles", &format!("{same}a{same}"), &format!("{same}b{same}")).lines().count(), 1);
    }

    fn chain(length: u64) -> Vec<AuditEntry> {
        let mut previous = [0; 32];
        let entry = |seq: u64| {
            let (actor, action, detail) = ("uid 0".to_owned(), "token-revoke".to_owned(), format!("token {seq}"));
            let mut entry = AuditEntry { seq, at: Millis(seq), actor, action, detail, hash: [0; 32] };
            entry.hash = entry.expected_hash(&previous);
            previous = entry.hash;
            entry
        };
        (1..=length).map(entry).collect()
    }

    #[test]
    fn a_chain_shows_changed_missing_and_moved_entries() {
        let sound = chain(5);
        let fault = |entries: &[AuditEntry]| AuditEntry::first_fault(entries, Some((0, [0; 32]))).map(|(seq, _)| seq);
        assert_eq!(fault(&sound), None);
        let mut altered = sound.clone();
        altered[2].detail = "token 9".into();
        assert_eq!(fault(&altered), Some(3));
        let mut shifted = sound.clone();
        (shifted[2].actor, shifted[2].action) = ("uid 0t".into(), "oken-revoke".into());
        assert_eq!(fault(&shifted), Some(3), "a letter that moved from one field to the next");
        let mut missing = sound.clone();
        missing.remove(1);
        assert_eq!(fault(&missing), Some(3));
        assert_eq!(AuditEntry::first_fault(&sound[2..], None), None, "from the middle on");
        assert_eq!(fault(&sound[1..]), Some(2), "the first one is missing");
    }
}
