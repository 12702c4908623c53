//! Turns away a job beyond its token's limit without a write to the log. Thousands of such jobs may retry for hours.

use super::service::Service;
use license::{Changes, Command, Digest32, Outcome, Reason, Request, Stamp, State};
use net::Problem;

impl Service {
    /// The outcome of a registration. Only the refusal by a full job token needs no commit: it changes nothing.
    pub(super) async fn register(&self, token_hash: &Digest32, command: Command) -> Result<Outcome, Problem> {
        let ledger = &self.context.ledger;
        if self.is_full(&ledger.state(), token_hash) {
            // A node that was cut off could turn jobs away while the token has room.
            ledger.confirm().await.map_err(|error| self.not_committed(error))?;
            if let Some(refusal) = refusal_by_limit(&ledger.state(), &command) {
                return Ok(refusal);
            }
        }
        self.propose("product", command).await
    }

    fn is_full(&self, state: &State, token_hash: &Digest32) -> bool {
        let Some(token) = state.token_by_hash(token_hash) else { return false };
        token.ephemeral && token.refusal(self.now()) == Some(Reason::TokenExhausted)
    }
}

/// Tries a registration on a copy of the state, because a full token still accepts a job that repeats its own.
fn refusal_by_limit(state: &State, command: &Command) -> Option<Outcome> {
    let request = Request { id: None, actor: "product".into(), command: command.clone() };
    // At the state's own time, nothing expires on the copy.
    let now = state.now();
    let stamp = Stamp { at: now, wall: now.plus(state.meta().clock_ahead) };
    let outcome = state.clone().apply(stamp, &request, &mut Changes::new());
    matches!(&outcome, Outcome::Refused(refusal) if refusal.reason == Reason::TokenExhausted).then_some(outcome)
}
