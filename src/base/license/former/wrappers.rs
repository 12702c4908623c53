//! Until data version 10, each later field of a command is a command of its own that wraps it.

use crate::command::{CaLink, Command};
use crate::frozen::options::{CommandOptions, with_fields};
use crate::frozen::sentence_erasure::requester_parts;
use crate::products::{Instance, LastAnswer};
use crate::state::{Record, State};

/// A command with the values of its wrappers as fields.
pub fn unwrapped(state: &State, command: &Command) -> Command {
    if let Command::WithOptions { .. } = command {
        return with_fields(command).into_owned();
    }
    let mut options = CommandOptions::default();
    let command = inside(command, &mut options).clone().into();
    for record in &mut options.expected {
        update_condition(state, record);
    }
    with_fields(&Command::WithOptions { options: options.into(), command }).into_owned()
}

/// The record in a condition has the release's wording and history, and the replay has today's. Neither is a change.
fn update_condition(state: &State, record: &mut Record) {
    let Record::Instance(expected) = record else { return };
    let Some(stored) = state.instance(expected.id) else { return };
    let facts = |instance: &Instance| {
        let mut instance = Instance { over_used: Default::default(), seats: Default::default(), ..instance.clone() };
        if let Some(last) = &mut instance.last_request {
            last.answer = LastAnswer::CertificateRenewed;
        }
        instance
    };
    if facts(expected) == facts(stored) {
        *expected = stored.clone();
    }
}

/// The command inside the wrappers. Their values are added to `options`.
fn inside<'a>(command: &'a Command, options: &mut CommandOptions) -> &'a Command {
    let inner = match command {
        Command::WithFirstRequest { registration, request } => {
            options.first_request = Some(Box::new(inside(request, options).clone()));
            registration
        }
        Command::Enforcing { command } => {
            options.enforces = true;
            command
        }
        Command::WithHost { host, command } => {
            options.host = Some(host.clone());
            command
        }
        Command::WithSource { address, command } => {
            options.source = Some(address.clone());
            command
        }
        Command::ForJobs { command } => {
            options.is_for_jobs = true;
            command
        }
        Command::WithHolder { user, group, command } => {
            options.user.clone_from(user);
            options.group = *group;
            command
        }
        Command::WithoutExpiry { command } => {
            options.never_expires = true;
            command
        }
        Command::WithProofs { proofs, command } => {
            options.proofs = proofs.clone();
            command
        }
        Command::WithTermEnds { ends, command } => {
            options.term_ends = ends.clone();
            command
        }
        Command::WithLostSyncs { after, command } => {
            options.lost_after = Some(*after);
            command
        }
        Command::WithBinding { binding, command } => {
            options.binding = Some(binding.clone());
            command
        }
        Command::WithCaLink { former, link, command } => {
            options.ca_link = Some(CaLink { former: former.clone(), link: link.clone() });
            command
        }
        Command::IfUnchanged { record, command } => {
            options.expected.push(Record::clone(record));
            command
        }
        Command::NoteRejection { requester, host, .. } if host.is_empty() => {
            let (host, address) = requester_parts(requester);
            options.host = Some(host.into());
            options.source = Some(address.into());
            return command;
        }
        _ => return command,
    };
    inside(inner, options)
}
