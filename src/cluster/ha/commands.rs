//! Commits the commands and events of the cluster itself.

use super::member::LocalMember;
use ledger::Ledger;
use license::{Command, NewEvent, Outcome, Severity, UPKEEP};
use net::{AdminError, Kind};
use operations::{Progress, asked_for};
use pki::random;
use std::time::Duration;

/// An operation does not wait longer for its event, because it may be the remedy for a disk that hangs.
pub(super) const NOTE: Duration = Duration::from_millis(500);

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

/// Records who has asked the active node for an operation.
pub async fn note_operation(local: &LocalMember, progress: &Progress, what: &str) {
    let ledger = local.ledger();
    let actor = progress.actor();
    if !matches!(tokio::time::timeout(NOTE, commit(&*ledger, actor, asked_for(actor, what))).await, Ok(Ok(()))) {
        tracing::warn!(actor, what, "the event log may not say who has asked for this");
    }
}

/// The error for a cause that no operator could have avoided.
pub fn internal(error: impl std::fmt::Display) -> AdminError {
    AdminError::new(Kind::Internal, "this node could not complete the command").because(format!("{error:#}"))
}
