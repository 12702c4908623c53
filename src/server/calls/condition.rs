//! Changes that are made only if the record has not changed in the meantime.

use license::{Command, RecordKey, Refusal, State};
use net::{AdminError, Kind};
use std::sync::Arc;

/// A state with the record as the caller has read it. `None` if the record has already changed. If it is added to a
/// request, next to the [`Caller`](super::Caller), the change is made only if the record is still the same.
#[derive(Clone)]
pub struct Expected(pub Option<Arc<State>>);

impl Expected {
    /// Makes a command that is carried out only if `thing` is as expected.
    pub fn condition(&self, thing: &RecordKey, command: Command) -> Result<Command, AdminError> {
        let state = self.0.as_ref().ok_or_else(Refusal::changed)?;
        let record = state.record(thing).ok_or_else(Refusal::changed)?;
        Ok(Command::IfUnchanged { record: record.into(), command: command.into() })
    }

    /// The error for a call with a condition if the call does not support one.
    #[must_use]
    pub fn impossible() -> AdminError {
        AdminError::new(Kind::Invalid, "this call does not support If-Match")
            .because("it does not change a single thing that GET reads at the same path")
            .hint("repeat it without the header")
    }
}
