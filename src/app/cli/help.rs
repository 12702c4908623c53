//! The layout of `--help`: commands grouped by task, and only the options that apply to a command.

mod layout;

use clap::Command;

/// Longer lines of help are hard to read.
pub const MAX_WIDTH: usize = 100;

/// Commands that never connect to a node, with their subcommands. Only hosting at central does.
const WITHOUT_NODE: [&str; 9] =
    ["demo", "node", "agent", "central", "completion", "version", "man", "backup verify", "rules import-flexnet"];
/// Commands with only one output format.
const WITHOUT_FORMAT: [&str; 7] = ["demo", "node", "check", "completion", "man", "central serve", "central start"];
/// Commands that share the options of the agent, but write no request file.
const WITHOUT_REQUEST_FILE: [&str; 5] = ["agent status", "agent seats", "agent run", "agent import", "agent measure"];
/// Agent commands that send nothing to a server.
const LOCAL_AGENT: [&str; 3] = ["agent status", "agent import", "agent measure"];
/// Agent commands that neither request nor evaluate licenses.
const WITHOUT_LICENSES: [&str; 4] = ["agent seats", "agent deregister", "agent measure", "agent report"];

/// Prepares `root` for printing the help of any command.
pub fn for_terminal(root: Command) -> Command {
    group_below("", hide_unused_options(root))
}

fn group_below(path: &str, command: Command) -> Command {
    let command = command.mut_subcommands(|subcommand| {
        let path = format!("{path} {}", subcommand.get_name());
        group_below(path.trim_start(), subcommand)
    });
    layout::group_subcommands(path, command)
}

/// Hides the shared options where they have no effect. The parser still accepts them, because scripts pass them.
pub fn hide_unused_options(mut root: Command) -> Command {
    // Building copies the global options into each subcommand.
    root.build();
    root.mut_subcommands(|command| hide_below("", command))
}

fn hide_below(parent: &str, command: Command) -> Command {
    let path = format!("{parent}{} ", command.get_name());
    command
        .mut_args(|arg| if applies(arg.get_id().as_str(), &path) { arg } else { arg.hide(true) })
        .mut_subcommands(|subcommand| hide_below(&path, subcommand))
}

/// Whether `option` affects the command at `path`, in which a space follows each word.
fn applies(option: &str, path: &str) -> bool {
    let is_in = |commands: &[&str]| commands.iter().any(|command| path.starts_with(&format!("{command} ")));
    match option {
        "endpoint" | "identity" | "cluster_ca" => !is_in(&WITHOUT_NODE) || is_in(&["central hosting set"]),
        "socket" => !is_in(&WITHOUT_NODE),
        "output" => !is_in(&WITHOUT_FORMAT),
        "to_file" => !is_in(&WITHOUT_REQUEST_FILE),
        "connection_string" | "url" | "ca" | "proxy" | "timeout" => !is_in(&LOCAL_AGENT),
        "private" | "as_device" => !is_in(&["agent status", "agent import", "agent seats"]),
        "user" | "label" => !is_in(&LOCAL_AGENT) && !is_in(&WITHOUT_LICENSES),
        "require_proof" | "release_date" => !is_in(&WITHOUT_LICENSES),
        "software_version" => !is_in(&["agent seats", "agent deregister"]),
        "root" | "root_fingerprint" => !is_in(&["agent measure"]),
        _ => true,
    }
}
