//! Records who has asked for an operation.

use super::LocalMember;
use crate::commands::commit;
use operations::{Progress, operation_event};
use std::time::Duration;

/// An operation does not wait longer for its event, because it may be the remedy for a disk that hangs.
pub(crate) const NOTE: Duration = Duration::from_millis(500);

/// Records who has asked the active node for an operation.
pub async fn note_operation(local: &LocalMember, progress: &Progress, what: &str) {
    let ledger = local.ledger();
    let actor = progress.actor();
    let command = operation_event(actor, what);
    if !matches!(tokio::time::timeout(NOTE, commit(&*ledger, actor, command)).await, Ok(Ok(()))) {
        tracing::warn!(actor, what, "the event log may not say who has asked for this");
    }
}
