//! How the help of a command groups its subcommands.

use clap::Command;
use std::fmt::Write;

/// Commands with too many subcommands to describe each on one screen. They list all visible ones by task.
const TASKS: &[(&str, &[(&str, &str)])] = &[
    (
        "",
        &[
            ("Get started", "connect, status, demo"),
            ("Manage licenses", "license, seat, rules, group, report"),
            ("License products", "token, instance, agent"),
            ("Manage accounts", "account, virtual-account, sync"),
            ("Operate", "init, ha, backup, settings, cert, user"),
            ("Monitor", "alert, notification, event, check, doctor"),
            ("Sell licenses", "central"),
            ("Advanced", "vendor, conversion, api-client, admin-identity, audit, privacy, clock, node, health"),
            ("Other", "completion, version, help"),
        ],
    ),
    (
        "central",
        &[
            ("Get started", "start, catalog, subscription, invite"),
            ("Manage customers", "customer, invitation, renewals, usage, import"),
            ("Serve customers", "server, hosting, respond"),
            ("Operate", "user, token, webhook, settings, backup, restore"),
            ("Advanced", "order, entitle, legacy-license, audit, issuing-ca, init, serve"),
        ],
    ),
];

/// Subcommands that a normal site never needs. The help describes them under their own heading.
const ADVANCED: &[(&str, &str)] = &[
    ("account", "request, approve, correct, reject, deactivate, activate"),
    ("agent", "renew, measure, report, import, simulate, conformance"),
    ("central customer", "offline, move"),
    ("central invitation", "approve"),
    ("central server", "readopt, resume"),
    ("central subscription", "renew, change, cancel, reactivate, suspend, resume"),
    ("cert", "set-common-name, rotate-keys"),
    ("ha", "drill, promote, resolve, teardown, set-address, set-aside"),
    ("rules", "deny-unidentified, allow-borrow, deny-borrow, max-borrow, keep, overage, import-flexnet"),
];

/// The main help must fit on the screen of any terminal.
const LINE_WIDTH: usize = 80;
const TASK_WIDTH: usize = 18;

/// Groups the subcommands in the help of `command`, which is at `path` below `licraft`.
pub fn group_subcommands(path: &str, command: Command) -> Command {
    let sections = if let Some((_, tasks)) = TASKS.iter().find(|(name, _)| *name == path) {
        section(&command, "Commands", &tasks.iter().map(|(task, names)| task_lines(task, names)).collect::<String>())
    } else if let Some((_, advanced)) = ADVANCED.iter().find(|(name, _)| *name == path) {
        let visible = command.get_subcommands().filter(|verb| !verb.is_hide_set() && verb.get_name() != "help");
        let (advanced, normal): (Vec<_>, Vec<_>) =
            visible.partition(|verb| advanced.split(", ").any(|name| name == verb.get_name()));
        section(&command, "Commands", &described(&normal)) + &section(&command, "Advanced", &described(&advanced))
    } else {
        return command;
    };
    let footer = match path {
        "" => "`licraft COMMAND --help` describes a command and its options, such as\n\
               --output json for scripts and --endpoint for a remote node."
            .to_owned(),
        _ => format!("`licraft {path} COMMAND --help` describes a command and its options."),
    };
    command.help_template(format!("{{about}}\n\n{{usage-heading}} {{usage}}\n\n{sections}{footer}{{after-help}}"))
}

fn section(command: &Command, heading: &str, lines: &str) -> String {
    let style = command.get_styles().get_header();
    format!("{style}{heading}:{style:#}\n{}\n\n", lines.trim_end())
}

fn task_lines(task: &str, names: &str) -> String {
    let mut lines = String::new();
    let mut line = format!("  {task:<TASK_WIDTH$}");
    for name in names.split(' ') {
        if line.len() + 1 + name.len() > LINE_WIDTH {
            _ = writeln!(lines, "{line}");
            line = format!("  {:TASK_WIDTH$}", "");
        }
        line.extend([" ", name]);
    }
    lines + &line + "\n"
}

/// The names and descriptions of `verbs`, as the parser lays them out.
fn described(verbs: &[&Command]) -> String {
    let list = Command::new("").max_term_width(super::MAX_WIDTH).disable_help_subcommand(true);
    let mut list = list.subcommands(verbs.iter().copied().cloned()).help_template("{subcommands}");
    list.render_help().ansi().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn visible_below(path: &str) -> Vec<String> {
        let root = crate::cli::definition();
        let command = path.split_whitespace().fold(&root, |command, name| command.find_subcommand(name).unwrap());
        let visible = command.get_subcommands().filter(|command| !command.is_hide_set());
        visible.map(|command| command.get_name().to_owned()).collect()
    }

    #[test]
    fn tasks_list_each_visible_command_once() {
        for (path, tasks) in TASKS {
            let listed = tasks.iter().flat_map(|(_, names)| names.split(", ")).filter(|name| *name != "help");
            let (mut listed, mut visible) = (Vec::from_iter(listed), visible_below(path));
            listed.sort_unstable();
            visible.sort_unstable();
            assert_eq!(listed, visible, "{path}");
        }
    }

    #[test]
    fn advanced_commands_exist() {
        for (path, names) in ADVANCED {
            let visible = visible_below(path);
            assert!(names.split(", ").all(|name| visible.iter().any(|other| other == name)), "{path}: {visible:?}");
        }
    }
}
