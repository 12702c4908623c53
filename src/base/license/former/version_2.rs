//! The rules that data version 3 has replaced.

use super::version_3;
use crate::command::Command;
use crate::history::CLUSTER_OPERATION;
use crate::state::Overrides;

pub const RULES: Overrides = Overrides {
    audit_line: Some(|state, actor, command| match command {
        Command::NoteEvent { event } if event.kind == CLUSTER_OPERATION => None,
        command => state.audit_line(actor, command),
    }),
    ..version_3::RULES
};
