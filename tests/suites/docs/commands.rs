//! The reference of commands, and the commands that the other pages name.

use super::{code, is_generated, row, table, top};
use clap::{Arg, Command};
use testkit::manual;

const INTRODUCTION: &str = "\
# Commands

`licraft COMMAND --help` and the manual pages explain each option, and have examples. They also have the advanced
options, which this page omits. Options in brackets can be left out. A command that asks for confirmation takes `--yes`.

Exit codes: 0 success, 1 failure, 2 usage error, 3 prevented by cluster state. `licraft check` uses the exit codes of a
Nagios plug-in.
";

/// Optional arguments that many commands share. A row has only the name of the set.
const OPTION_SETS: [(&str, &[&str]); 5] = [
    ("SCOPE", &["account", "virtual-account"]),
    ("BOOKING", &["reference", "dry-run", "ordered-on"]),
    ("END", &["last-day", "days", "months", "years"]),
    (
        "POLICY",
        &[
            "overage",
            "grace",
            "versions",
            "maintenance-until",
            "lease",
            "copies",
            "attribute",
            "no-attributes",
            "borrow",
            "counted-by",
            "hold",
            "meter",
            "first-report",
            "report-every",
        ],
    ),
    ("AGENT", &["dir", "connection", "user", "label", "to-file"]),
];

pub fn program() -> Command {
    let mut program = licraft::cli::definition();
    program.build();
    program
}

pub fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|command| !command.is_hide_set() && command.get_name() != "help")
}

fn arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|arg| !arg.is_hide_set() && !matches!(arg.get_long(), Some("help" | "version")))
}

/// An option that the row of a command leaves to `--help`, because a normal site never needs it.
fn is_advanced(arg: &Arg) -> bool {
    arg.get_help_heading() == Some("Advanced") && !arg.is_required_set()
}

fn usage(arg: &Arg) -> String {
    let values: Vec<String> = arg.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect();
    let name = arg.get_value_names().map_or_else(|| arg.get_id().as_str().to_uppercase(), |names| names.join(" "));
    let value = if values.is_empty() { name } else { values.join("|") };
    match arg.get_long() {
        Some(long) if arg.get_action().takes_values() => format!("--{long} {value}"),
        Some(long) => format!("--{long}"),
        None if arg.is_last_set() => format!("-- {value}"),
        None => value,
    }
}

/// The options that `command` passes down to all its subcommands, and does not have from `parent`.
fn shared_options(command: &Command, parent: Option<&Command>) -> String {
    let inherited = |arg: &Arg| parent.is_some_and(|parent| arguments(parent).any(|its| its.get_id() == arg.get_id()));
    let rows: String = arguments(command)
        .filter(|arg| arg.is_global_set() && !inherited(arg))
        .map(|arg| {
            let default = arg.get_default_values().iter().map(|value| code(value.display())).collect::<String>();
            row(&[&code(usage(arg)), &default, &arg.get_help().map(ToString::to_string).unwrap_or_default()])
        })
        .collect();
    if rows.is_empty() { rows } else { table(&["option of all these commands", "default", "meaning"]) + &rows }
}

/// The arguments of `command` for these options, if it has all of them and requires none.
fn option_set<'a>(command: &'a Command, options: &[&str]) -> Option<Vec<&'a Arg>> {
    let find = |long: &&str| arguments(command).find(|arg| arg.get_long() == Some(long) && !arg.is_required_set());
    options.iter().map(find).collect()
}

/// The options of a set, as the first command that has it writes them.
fn set_usage(command: &Command, options: &[&str]) -> Option<String> {
    let own = option_set(command, options).map(|set| Vec::from_iter(set.into_iter().map(usage)).join(" "));
    own.or_else(|| subcommands(command).find_map(|sub| set_usage(sub, options)))
}

/// One row for `command` if it can be run, and for each command below it.
fn rows(name: &str, command: &Command) -> String {
    let sets =
        Vec::from_iter(OPTION_SETS.iter().filter_map(|(set, options)| Some((set, option_set(command, options)?))));
    let is_in_set = |arg: &Arg| sets.iter().any(|(_, members)| members.contains(&arg));
    let is_listed = |arg: &&Arg| !arg.is_global_set() && !is_advanced(arg) && !is_in_set(arg);
    let own = arguments(command).filter(is_listed).filter(|arg| arg.get_long() != Some("yes"));
    let mut own: Vec<_> =
        own.map(|arg| if arg.is_required_set() { usage(arg) } else { format!("[{}]", usage(arg)) }).collect();
    let end = own.iter().position(|usage| usage.starts_with("[-- ")).unwrap_or(own.len());
    own.splice(end..end, sets.iter().map(|(set, _)| format!("[{set}]")));
    let mut text = String::new();
    if !command.is_subcommand_required_set() {
        text += &row(&[&code(format!("{name} {}", own.join(" ")).trim_end()), &about(command)]);
    }
    subcommands(command).fold(text, |text, sub| text + &rows(&format!("{name} {}", sub.get_name()), sub))
}

fn about(command: &Command) -> String {
    command.get_about().unwrap_or_else(|| panic!("{} has no description", command.get_name())).to_string()
}

/// The variables of the environment that stand for options, with these options.
fn variables(command: &Command) -> Vec<(String, String)> {
    let own = arguments(command).filter_map(|arg| Some((code(arg.get_env()?.display()), code(usage(arg)))));
    own.chain(subcommands(command).flat_map(variables)).collect()
}

#[test]
fn the_reference_has_every_command() {
    let (program, head) = (program(), table(&["command", "what it does"]));
    let mut text = format!("{INTRODUCTION}{}{}", shared_options(&program, None), table(&["variable", "stands for"]));
    for (variable, option) in std::collections::BTreeSet::from_iter(variables(&program)) {
        text += &row(&[&variable, &option]);
    }
    text += &table(&["set of options", "stands for any of"]);
    for (set, options) in OPTION_SETS {
        text += &row(&[&code(set), &code(set_usage(&program, options).unwrap())]);
    }
    let (groups, single): (Vec<_>, Vec<_>) = subcommands(&program).partition(|command| command.has_subcommands());
    text += &format!("\n## Single commands\n{head}");
    text.extend(single.iter().map(|command| rows(command.get_name(), command)));
    for group in groups {
        let (name, shared) = (group.get_name(), shared_options(group, Some(&program)));
        text += &format!("\n## {name}\n\n{}.\n{shared}{head}{}", about(group), rows(name, group));
    }
    is_generated("commands", &text);
}

/// The first word in a command line of the manual that is no command or option. The manual may leave out arguments.
fn unknown_word<'a>(program: &Command, line: &'a str) -> Option<&'a str> {
    let mut words = line.split_whitespace().skip_while(|word| word.contains('='));
    words.next().filter(|word| *word == "licraft")?;
    let (mut command, mut is_value) = (program, false);
    for word in words.take_while(|word| !matches!(*word, "#" | "|" | "…" | "--" | "-->" | "COMMAND")) {
        if word.starts_with('-') && word != "-" {
            let is = |arg: &&Arg| {
                arg.get_long().is_some_and(|long| word == format!("--{long}"))
                    || arg.get_short().is_some_and(|short| word == format!("-{short}"))
            };
            let Some(option) = command.get_arguments().find(is) else { return Some(word) };
            is_value = option.get_action().takes_values();
        } else if !std::mem::take(&mut is_value) && command.has_subcommands() {
            let Some(subcommand) = command.find_subcommand(word) else { return Some(word) };
            command = subcommand;
        }
    }
    None
}

#[test]
fn the_manual_names_only_commands_and_options_that_exist() {
    let program = program();
    assert_eq!(unknown_word(&program, "A=1 licraft -o json ha state"), Some("state"));
    assert_eq!(unknown_word(&program, "licraft ha deploy --vip 10.0.0.12 --dry"), Some("--dry"));

    let mut pages = manual::pages(&top().join("docs"));
    pages.push(top().join("README.md"));
    let mut wrong = Vec::new();
    for page in pages {
        for line in manual::code_lines(&page) {
            wrong.extend(unknown_word(&program, &line).map(|word| format!("{}: {word} in `{line}`", page.display())));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
