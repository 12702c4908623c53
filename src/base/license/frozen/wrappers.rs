//! Until data version 10, each option of a command is a command of its own that wraps it.

use crate::command::{CaLink, Command, CommandOptions};
use crate::state::Record;

/// A command with its options as wrappers, in the order in which these versions send them. Later options are left out.
pub fn wrapped(mut command: Command, options: CommandOptions) -> Command {
    if let Some(request) = options.first_request.clone() {
        let request = wrapped(*request, CommandOptions { first_request: None, ..options });
        return Command::WithFirstRequest { registration: command.into(), request: request.into() };
    }
    if matches!(command, Command::Numbered { .. }) {
        if options.enforces {
            command = Command::Enforcing { command: command.into() };
        }
        if let Some(host) = options.host {
            command = Command::WithHost { host, command: command.into() };
        }
        if let Some(address) = options.source {
            command = Command::WithSource { address, command: command.into() };
        }
    }
    if options.is_for_jobs {
        command = Command::ForJobs { command: command.into() };
    }
    if !options.user.is_empty() || options.group.is_some() {
        command = Command::WithHolder { user: options.user, group: options.group, command: command.into() };
    }
    if options.never_expires {
        command = Command::WithoutExpiry { command: command.into() };
    }
    if !options.proofs.is_empty() {
        command = Command::WithProofs { proofs: options.proofs, command: command.into() };
    }
    if !options.term_ends.is_empty() {
        command = Command::WithTermEnds { ends: options.term_ends, command: command.into() };
    }
    if let Some(after) = options.lost_after {
        command = Command::WithLostSyncs { after, command: command.into() };
    }
    if let Some(binding) = options.binding {
        command = Command::WithBinding { binding, command: command.into() };
    }
    if let Some(CaLink { former, link }) = options.ca_link {
        command = Command::WithCaLink { former, link, command: command.into() };
    }
    for record in options.expected {
        command = Command::IfUnchanged { record: record.into(), command: command.into() };
    }
    command
}

/// The command inside the wrappers. Their values are added to `options`.
pub fn unwrapped<'a>(command: &'a Command, options: &mut CommandOptions) -> &'a Command {
    let inner = match command {
        Command::WithFirstRequest { registration, request } => {
            options.first_request = Some(Box::new(unwrapped(request, options).clone()));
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
        _ => return command,
    };
    unwrapped(inner, options)
}
