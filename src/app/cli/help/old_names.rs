//! Released commands that the help no longer teaches. A command or option that only got a new name has an alias.

use clap::Command;

/// Each hidden command, and the one to use instead.
pub const REPLACED: &[(&str, &str)] = &[
    ("central host", "central hosting add"),
    ("central invitation create", "central invite"),
    ("central order list", "central order book"),
    ("central vendor-string", "central invite"),
    ("ha generate-keys", "ha invite"),
    ("ha provision-standby", "ha join"),
    ("ha provision-witness", "ha join --witness"),
    ("license overage", "rules overage"),
    ("report upload", "instance respond"),
    ("seat allow", "rules allow"),
    ("seat allow-borrow", "rules allow-borrow"),
    ("seat cap", "rules cap"),
    ("seat deny", "rules deny"),
    ("seat deny-borrow", "rules deny-borrow"),
    ("seat deny-unidentified", "rules deny-unidentified"),
    ("seat explain", "rules explain"),
    ("seat idle", "rules idle"),
    ("seat keep", "rules keep"),
    ("seat max-borrow", "rules max-borrow"),
    ("seat reserve", "rules reserve"),
    ("seat rules", "rules list"),
];

/// Hides the replaced commands. They still run.
pub fn hide_replaced(root: Command) -> Command {
    REPLACED.iter().fold(root, |root, (old, _)| hide(root, old))
}

fn hide(command: Command, path: &str) -> Command {
    let (name, below) = path.split_once(' ').unwrap_or((path, ""));
    command.mut_subcommands(|subcommand| match below {
        _ if subcommand.get_name() != name => subcommand,
        "" => subcommand.hide(true),
        _ => hide(subcommand, below),
    })
}
