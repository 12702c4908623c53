//! Registration tokens that products rely on.

use super::Expiry;
use license::{
    AccountId, AccountStatus, Alert, AlertKey, AlertKind, Millis, Place, Reason, Severity, State, Token, warning,
};

/// A token warns when only one in this many of its uses is left.
const LOW_SHARE: u64 = 5;
/// How long a token that is used up keeps its warning. It may have been made for exactly these products.
const USED_UP_SHOWN: u64 = 7 * Millis::DAY;

/// The uses that are left, if they are few. Jobs give their use back, and a single use is meant to be the last.
fn few_uses_left(token: &Token, now: Millis) -> Option<u64> {
    if token.ephemeral || token.max_uses <= 1 {
        return None;
    }
    let left = token.max_uses.saturating_sub(token.uses);
    let is_recent = token.last_used.is_some_and(|at| now < at.plus(USED_UP_SHOWN));
    (left <= token.max_uses.div_ceil(LOW_SHARE) && (left > 0 || is_recent)).then_some(left)
}

/// The warning ends with the expiry. If a product still needs the token then, its rejection raises the next alert.
pub(super) fn severity(token: &Token, now: Millis) -> Option<Severity> {
    if !token.is_in_use() || now >= token.expires {
        return None;
    }
    if few_uses_left(token, now).is_some() {
        return Some(Severity::Minor);
    }
    if token.end(now).is_some() {
        return None;
    }
    // Every job needs the token, but other products keep working once they are registered.
    let highest = if token.ephemeral { Severity::Major } else { Severity::Minor };
    warning::severity(token.created..token.expires, now).map(|severity| severity.min(highest))
}

/// The account and the alert source of a token. `None` if its account serves no products.
fn source(state: &State, token: &Token) -> Option<(AccountId, String)> {
    let va = state.virtual_account(token.va)?;
    let account = state.account(va.account).filter(|account| account.status == AccountStatus::Active)?;
    Some((account.id, format!("{}/{}/token {}", account.name, va.name, token.id)))
}

fn action(token: &Token, now: Millis) -> String {
    let mut command = format!("licraft token extend {}", token.id);
    let lacks_uses = few_uses_left(token, now).is_some()
        || (1..=token.uses).contains(&token.max_uses)
        || token.standing_rejections(now).any(|rejection| rejection.reason == Reason::TokenExhausted);
    if !lacks_uses || warning::severity(token.created..token.expires, now).is_some() {
        command += " --no-expiry";
    }
    if lacks_uses {
        command += " --max-uses 0";
    }
    format!("Extend it with `{command}`, or revoke it if no product needs it.")
}

pub(super) fn expiry(state: &State, token: &Token, now: Millis) -> Option<Expiry> {
    let severity = severity(token, now);
    if severity.is_none() && (token.end(now).is_some() || token.expiry().is_none()) {
        return None;
    }
    let (account, source) = source(state, token)?;
    let left = few_uses_left(token, now);
    Some(Expiry {
        subject: token.name(),
        place: Place::VirtualAccount(token.va),
        account: Some(account),
        due: token.expiry(),
        shortage: left.map(|left| format!("has {left} of {} uses left", token.max_uses)),
        effect: match token.ephemeral {
            true => "After that, no job can start with it.",
            false => "After that, new installations cannot register with it.",
        },
        action: action(token, now),
        severity,
        alert: Some(AlertKey { kind: AlertKind::TokenExpiring, source }),
    })
}

/// The alert for a token that has lately rejected products.
pub(crate) fn rejection_alert(state: &State, token: &Token, now: Millis) -> Option<Alert> {
    let last = token.standing_rejections(now).last()?;
    let (account, source) = source(state, token)?;
    let is_lockout = !token.revoked && token.end(now).is_some();
    Some(Alert {
        key: AlertKey { kind: AlertKind::TokenRejected, source },
        severity: if is_lockout { Severity::Major } else { Severity::Minor },
        account: Some(account),
        raised: now,
        due: None,
        message: format!(
            "{} It has rejected products; see `licraft license demand`.",
            token.rejection_text(last.reason)
        ),
        action: match token.revoked || token.replaces.is_some() {
            true => "If they should have licenses, give them a new token.".into(),
            false => action(token, now),
        },
        acknowledged: None,
    })
}
