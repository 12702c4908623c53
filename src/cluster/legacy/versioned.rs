//! The data of releases 0.1 to 0.6. Today's types read it, so it only needs a newer data format version.

use license::{Changes, Command, DATA_VERSION, Outcome, Request, Stamp, State, UPKEEP};
use store::OLDEST_DATA_VERSION;

/// Gives a state the newest data format version, if it is too old to run with.
pub fn bring_up_to_date(state: &mut State) -> super::Result<()> {
    if state.data_version() >= OLDEST_DATA_VERSION {
        return Ok(());
    }
    apply(state, Command::UseDataVersion { version: DATA_VERSION })
}

/// No time passes here. The node takes the time when it starts, so that the outage costs no product its license.
pub(crate) fn apply(state: &mut State, command: Command) -> super::Result<()> {
    let request = Request { id: None, actor: UPKEEP.into(), command };
    let stamp = Stamp { at: state.now(), wall: state.now().plus(state.meta().clock_ahead) };
    match state.apply(stamp, &request, &mut Changes::new()) {
        Outcome::Refused(refusal) => Err(super::Error::Damaged(refusal.message)),
        _ => Ok(()),
    }
}
