//! The door for data that is older than the last release's: it replays the commands of data versions 1 to 10, and
//! converts their records. No rule uses this module.
//!
//! A replay decides as the release did: accounts, ids, terms, grants and the audit log are the same. Events, alerts,
//! refusals and the history are those of today's rules, so the result differs in its bytes from the release's.
//!
//! The file of each version has the rules that the next version has replaced. Most changes are translations around
//! today's `carry_out`. A decision that lies deep inside a command is replaced through `state/overrides.rs`.

mod upgrades;
mod version_1;
mod version_10;
mod version_2;
mod version_3;
mod version_4;
mod version_5;
mod version_6;
mod version_7;
mod version_8;
mod version_9;
mod wrappers;

use crate::command::{Command, Request, Stamp, former_commands};
use crate::state::{Changes, Outcome, Overrides, State, UPKEEP};
use crate::version::{DATA_VERSION, OLDEST_DATA_VERSION};

/// [`State::apply`] for a log of any age.
pub fn apply(state: &mut State, stamp: Stamp, request: &Request, changes: &mut Changes) -> Outcome {
    let is_wrapped = match request.command.unconditional() {
        Command::WithOptions { .. } => false,
        command => matches!(command, former_commands!()),
    };
    // A wrapper that was on its way while the upgrade was finished is in the log of a later version.
    if !is_older(state) && !is_wrapped {
        return state.apply(stamp, request, changes);
    }
    let command = wrappers::unwrapped(state, &request.command);
    let request = Request { id: request.id, actor: request.actor.clone(), command };
    state.overrides = overrides(state.data_version());
    version_5::move_seat_rules(state, changes);
    let outcome = state.apply(stamp, &request, changes);
    state.overrides = None;
    outcome
}

/// Whether a state is too old to run with.
#[must_use]
pub fn is_older(state: &State) -> bool {
    state.data_version() < OLDEST_DATA_VERSION
}

/// Gives an older state the newest data version.
pub fn convert(state: &mut State) {
    if is_older(state) && state.is_initialized() {
        let outcome = apply_at_once(state, Command::UseDataVersion { version: DATA_VERSION });
        debug_assert_eq!(outcome, Outcome::Done);
    }
}

/// Applies a command of a conversion. No time passes: the node takes the time when it starts, so that the outage costs no
/// product its license.
pub fn apply_at_once(state: &mut State, command: Command) -> Outcome {
    let request = Request { id: None, actor: UPKEEP.into(), command };
    let stamp = Stamp { at: state.now(), wall: state.now().plus(state.meta().clock_ahead) };
    apply(state, stamp, &request, &mut Changes::new())
}

/// [`State::check`] for a state of any age.
#[must_use]
pub fn check(state: &State) -> Vec<String> {
    let mut converted = state.clone();
    convert(&mut converted);
    converted.check()
}

const fn overrides(version: u64) -> Option<&'static Overrides> {
    Some(match version {
        ..=1 => &version_1::RULES,
        2 => &version_2::RULES,
        3 => &version_3::RULES,
        4 => &version_4::RULES,
        5 => &version_5::RULES,
        6 => &version_6::RULES,
        7 => &version_7::RULES,
        8 => &version_8::RULES,
        9 => &version_9::RULES,
        10 => &version_10::RULES,
        _ => return None,
    })
}
