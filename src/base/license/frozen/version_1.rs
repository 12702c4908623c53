//! The rules that data version 2 has replaced.

use crate::access::UserChange;
use crate::basics::{AccountId, Denial, MAX_COUNT, MAX_TAG, Millis, Reason, Refusal, RefusedLicense, inputs, refuse};
use crate::command::Command;
use crate::history::AuditLine;
use crate::products::Instance;
use crate::server::Settings;
use crate::state::State;
use crate::tokens::Token;

/// The audit lines that have no old values. `None`: the present line is the same.
pub fn audit_line(state: &State, command: &Command) -> Option<AuditLine> {
    let account = |id: &AccountId| state.audited_account(*id);
    Some(match command {
        Command::SetSettings { settings } => ("settings-set", changed_settings(&state.settings, settings)),
        Command::CreateUser { user } => ("user-create", format!("{}, {}", user.name, user.role)),
        Command::ChangeUser { name, change: UserChange::Role { role, .. } } => ("user-role", format!("{name}, {role}")),
        Command::SetContact { account: id, contact } => ("account-contact", format!("{}: {contact}", account(id))),
        Command::SetSyncSchedule { account: id, schedule } => ("sync-schedule", format!("{} {schedule}", account(id))),
        Command::SetLocation { instance, location } => {
            ("instance-location", format!("{}: {location}", state.audited_instance(*instance)))
        }
        _ => return None,
    })
}

fn changed_settings(old: &Settings, new: &Settings) -> String {
    let [new, old] = [new, old].map(|s| s.texts().into_iter().map(|(name, text)| (name, text.replace('\n', " "))));
    let changed = new.zip(old).filter(|(new, old)| new != old);
    let named = changed.map(|((name, value), _)| match name {
        "vendor-root" | "proxy-login" => name.to_owned(),
        _ => format!("{name}={value}"),
    });
    named.collect::<Vec<_>>().join(" ")
}

/// One license that a product can never have makes its whole request fail.
pub fn check_usage(
    state: &State,
    instance: &Instance,
    account: AccountId,
    usage: &[(String, u64)],
) -> Result<(), Refusal> {
    for &(ref tag, count) in usage {
        let (denial, reason) = match state.license_by_tag(account, tag) {
            None => (Denial::Unknown, Reason::LicenseUnknown),
            // The present rule refuses it.
            Some(_) if count > MAX_COUNT => break,
            Some(license) if license.export_controlled && count > 0 && !instance.export_controlled => {
                (Denial::ExportControlled, Reason::ExportControlled)
            }
            Some(_) => continue,
        };
        let denied = RefusedLicense { tag: inputs::cut(tag, MAX_TAG).to_owned(), count, reason: denial };
        return Err(refuse(reason, denied.to_string()));
    }
    Ok(())
}

/// A product that registers again spends a further use of its token, while there is one.
pub fn spends_use(token: &Token, now: Millis) -> bool {
    token.refusal(now) != Some(Reason::TokenExhausted)
}
