//! The rules that data version 2 has replaced.

use super::{version_2, version_3};
use crate::access::UserChange;
use crate::basics::{Denial, MAX_COUNT, MAX_TAG, Reason, Refusal, RefusedLicense, inputs, refuse};
use crate::command::Command;
use crate::history::AuditLine;
use crate::products::{Instance, LastAnswer, LastRequest, Registered};
use crate::requests::InstanceAction;
use crate::server::Settings;
use crate::state::{Apply, Done, Outcome, Overrides, State};

pub const RULES: Overrides = Overrides { carry_out: Some(carry_out), audit_line: Some(audit_line), ..version_2::RULES };

fn carry_out(apply: &mut Apply<'_>, command: &Command) -> Done {
    match command {
        // Names that differ in their case are different users.
        Command::CreateUser { user } => {
            let is_namesake = |name: &str| name != user.name && name.eq_ignore_ascii_case(&user.name);
            let hidden = Vec::from_iter(apply.state.users().filter(|known| is_namesake(&known.name)).cloned());
            for known in &hidden {
                apply.state.users.remove(&known.name, apply.changes);
            }
            let outcome = version_3::carry_out(apply, command);
            for known in hidden {
                apply.state.users.put(known, apply.changes);
            }
            outcome
        }
        // A product that registers again spends a further use of its token, while there is one.
        Command::Register { token_hash, .. } => {
            let token = apply.state.token_by_hash(token_hash);
            let token = token.filter(|token| token.refusal(apply.now) != Some(Reason::TokenExhausted));
            let spent = token.map(|token| (token.id, token.uses + 1));
            let outcome = version_3::carry_out(apply, command)?;
            if let (Outcome::Registered(Registered { repeated: false, .. }), Some((id, uses))) = (&outcome, spent) {
                apply.change_token(id, |token| token.uses = uses);
            }
            Ok(outcome)
        }
        Command::Numbered { instance, number, digest, action: InstanceAction::Authorize { usage }, .. } => {
            if let Some(known) = apply.state.instance(*instance).filter(|known| known.number() < *number)
                && let Err(refusal) = check_usage(apply.state, known, usage)
            {
                let answer = LastAnswer::Refused(refusal.clone().into());
                let last_request = Some(LastRequest { number: *number, digest: *digest, at: apply.now, answer });
                apply.put_instance(Instance { last_request, ..known.clone() });
                return Err(refusal);
            }
            version_3::carry_out(apply, command)
        }
        command => {
            // There are no seats, so a loss of data makes nobody wait for their holders.
            let seats_forgotten = apply.state.meta.seats_forgotten;
            let outcome = version_3::carry_out(apply, command);
            apply.state.meta.seats_forgotten = seats_forgotten;
            outcome
        }
    }
}

/// One license that a product can never have makes its whole request fail.
fn check_usage(state: &State, instance: &Instance, usage: &[(String, u64)]) -> Result<(), Refusal> {
    let Some(va) = state.virtual_account(instance.va) else { return Ok(()) };
    for &(ref tag, count) in usage {
        let (denial, reason) = match state.license_by_tag(va.account, tag) {
            None => (Denial::Unknown, Reason::LicenseUnknown),
            // Today's rule refuses it.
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

/// The audit log has no old values and no events. An exported one must still fit the chain of hashes.
fn audit_line(state: &State, actor: &str, command: &Command) -> Option<AuditLine> {
    let account = |id| state.audited_account(id);
    Some(match command {
        Command::NoteEvent { .. } => return None,
        Command::SetSettings { settings } => ("settings-set", changed_settings(&state.settings, settings)),
        Command::CreateUser { user } => ("user-create", format!("{}, {}", user.name, user.role)),
        Command::ChangeUser { name, change: UserChange::Role { role, .. } } => ("user-role", format!("{name}, {role}")),
        Command::SetContact { account: id, contact } => ("account-contact", format!("{}: {contact}", account(*id))),
        Command::SetSyncSchedule { account: id, schedule } => ("sync-schedule", format!("{} {schedule}", account(*id))),
        Command::SetLocation { instance, location } => {
            ("instance-location", format!("{}: {location}", state.audited_instance(*instance)))
        }
        command => return state.audit_line(actor, command),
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
