//! Commits the commands and events of the cluster itself.

use ledger::Ledger;
use license::{Command, EventValues, Outcome, Severity, UPKEEP};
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
pub async fn record_event(ledger: &dyn Ledger, severity: Severity, values: EventValues) {
    let command = values.command(severity);
    if let Err(error) = ledger.propose(random::u128(), UPKEEP, command).await {
        tracing::info!(%error, "the event is only in this log");
    }
}

/// The error for a cause that no operator could have avoided.
pub fn internal(error: impl std::fmt::Display) -> AdminError {
    AdminError::new(Kind::Internal, "this node could not complete the command").because(format!("{error:#}"))
}
