//! Commits the commands, events and alerts of the cluster itself.

use ledger::Ledger;
use license::{Alert, AlertKey, AlertKind, Command, MAX_MESSAGE, Millis, NewEvent, Outcome, Severity, UPKEEP};
use net::{AdminError, Kind};
use pki::random;

/// Commits `command` for `actor`. A refusal is an error.
pub async fn commit(ledger: &dyn Ledger, actor: &str, command: Command) -> Result<(), AdminError> {
    match ledger.propose(random::u128(), actor, command).await? {
        Outcome::Refused(refusal) => Err(refusal.into()),
        _ => Ok(()),
    }
}

/// Records an event. If this node does not lead, the event is only in its log.
pub async fn event(ledger: &dyn Ledger, severity: Severity, kind: &str, message: String) {
    let event = NewEvent { severity, account: None, kind: kind.to_owned(), message };
    if let Err(error) = ledger.propose(random::u128(), UPKEEP, Command::NoteEvent { event }).await {
        tracing::info!(%error, "the event is only in this log");
    }
}

/// The error for a cause that no operator could have avoided.
pub fn internal(error: impl std::fmt::Display) -> AdminError {
    AdminError::new(Kind::Internal, "this node could not complete the command").because(format!("{error:#}"))
}

pub(crate) fn alert(kind: AlertKind, name: &str, severity: Severity, mut message: String, action: &str) -> Alert {
    message.truncate(message.floor_char_boundary(MAX_MESSAGE));
    Alert {
        key: AlertKey { kind, source: name.to_owned() },
        severity,
        account: None,
        raised: Millis(0),
        due: None,
        message,
        action: action.to_owned(),
        acknowledged: None,
    }
}
