//! Released names that still work. Only one table of the reference has them.

use super::commands::{program, subcommands};
use super::{code, row, table, top};
use clap::Command;
use std::collections::{BTreeMap, BTreeSet};
use testkit::manual;

#[path = "../../../src/app/cli/help/old_names.rs"]
#[expect(dead_code, reason = "only the table is needed, which the root crate does not export")]
mod source;

/// These pages are about earlier releases, or have the table.
const ABOUT_OLD_NAMES: [&str; 3] = ["changelog.md", "upgrade-older.md", "reference/commands.md"];

/// Each visible command below `command`, with its words after `licraft`.
fn visible<'a>(path: &str, command: &'a Command) -> Vec<(String, &'a Command)> {
    let mut all = vec![(path.to_owned(), command)];
    for inner in subcommands(command) {
        all.extend(visible(format!("{path} {}", inner.get_name()).trim_start(), inner));
    }
    all
}

/// Each old command or option, with the name to use instead.
fn old_names(program: &Command) -> BTreeSet<(String, String)> {
    let replaced = source::REPLACED.iter();
    let mut names: BTreeSet<_> = replaced.map(|(old, new)| ((*old).to_owned(), (*new).to_owned())).collect();
    for (path, command) in visible("", program) {
        assert_eq!(command.get_visible_aliases().count(), 0, "the help shows two names for `{path}`");
        let parent = path.strip_suffix(command.get_name()).unwrap_or_default();
        names.extend(command.get_all_aliases().map(|alias| (format!("{parent}{alias}"), path.clone())));
        for arg in command.get_arguments() {
            assert!(arg.get_visible_aliases().is_none_or(|all| all.is_empty()), "`{path}` shows two names for {arg}");
            let aliases = arg.get_all_aliases().unwrap_or_default().into_iter();
            names.extend(aliases.map(|alias| (format!("--{alias}"), format!("--{}", arg.get_long().unwrap()))));
        }
    }
    names
}

/// The section of the reference.
pub fn section(program: &Command) -> String {
    let mut by_new = BTreeMap::<_, Vec<_>>::new();
    for (old, new) in old_names(program) {
        by_new.entry(new).or_default().push(code(old));
    }
    // These keep their verb, so one row has them all.
    let moved = by_new.extract_if(.., |new, old| old[..] == [code(new.replacen("rules ", "seat ", 1))]);
    let verbs = Vec::from_iter(moved.map(|(new, _)| code(new.trim_start_matches("rules ")))).join(", ");
    by_new.insert("rules VERB".into(), vec![format!("`seat VERB` for {verbs}")]);
    let rows: String = by_new.iter().map(|(new, old)| row(&[&old.join(", "), &code(new)])).collect();
    format!(
        "\n## Old names\n\nThese keep working, with the same arguments as before.\n{}{rows}",
        table(&["old", "new"])
    )
}

/// The first hidden command or alias in `line`, which is a command line with or without `licraft`.
fn old_name<'a>(program: &Command, line: &'a str) -> Option<&'a str> {
    let words = line.split_whitespace().skip_while(|word| word.contains('=') || matches!(*word, "$" | "sudo"));
    let words = Vec::from_iter(words.take_while(|word| !matches!(*word, "#" | "|" | "--")));
    let words = match words.iter().position(|word| *word == "licraft") {
        Some(start) => &words[start + 1..],
        // One word alone may be anything, such as the name of a field.
        None if words.len() > 1 && program.find_subcommand(words[0]).is_some() => &words[..],
        None => return None,
    };
    let mut command = program;
    for word in words {
        if let Some(long) = word.strip_prefix("--") {
            let mut aliases = command.get_arguments().flat_map(|arg| arg.get_all_aliases().unwrap_or_default());
            if aliases.any(|alias| alias == long) {
                return Some(word);
            }
        } else if let Some(inner) = command.find_subcommand(word) {
            // `man` is for packagers, and has no other name.
            if inner.get_name() != *word || inner.is_hide_set() && *word != "man" {
                return Some(word);
            }
            command = inner;
        }
    }
    None
}

/// The examples of a command, and each piece of code in its descriptions.
fn code_in_help(command: &Command) -> Vec<String> {
    let of_arguments = command.get_arguments().flat_map(|arg| [arg.get_help(), arg.get_long_help()]);
    let descriptions = of_arguments.chain([command.get_about(), command.get_long_about()]).flatten();
    let mut lines = Vec::new();
    for description in descriptions {
        lines.extend(description.to_string().split('`').skip(1).step_by(2).map(str::to_owned));
    }
    let examples = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    lines.extend(examples.replace("\\\n", "").lines().map(str::to_owned));
    lines
}

#[test]
fn no_help_and_no_guide_teaches_an_old_name() {
    let program = program();
    assert_eq!(old_name(&program, "A=1 licraft -o json notice list"), Some("notice"));
    assert_eq!(old_name(&program, "seat allow SOLVER ann"), Some("allow"));
    assert_eq!(old_name(&program, "licraft token list --va Lab"), Some("--va"));
    assert_eq!(old_name(&program, "licraft rules allow SOLVER ann --virtual-account Lab"), None);

    let commands = visible("", &program).into_iter();
    let mut texts = Vec::from_iter(commands.map(|(path, command)| (format!("{path} --help"), code_in_help(command))));
    let mut pages = manual::pages(&top().join("docs"));
    pages.retain(|page| !ABOUT_OLD_NAMES.iter().any(|name| page.ends_with(name)));
    pages.extend([top().join("README.md"), top().join("src/sdk/README.md")]);
    texts.extend(pages.iter().map(|page| (page.display().to_string(), manual::code_lines(page))));

    let mut wrong = Vec::new();
    for (source, lines) in texts {
        for line in lines.join("\n").replace("\\\n", "").lines() {
            wrong.extend(old_name(&program, line).map(|word| format!("{source}: {word} in `{line}`")));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn each_replaced_command_is_hidden_and_has_a_visible_successor() {
    let program = program();
    let visible = Vec::from_iter(visible("", &program).into_iter().map(|(path, _)| path));
    for (old, new) in source::REPLACED {
        let command = old.split(' ').try_fold(&program, |command, word| command.find_subcommand(word));
        assert!(command.is_some_and(Command::is_hide_set), "{old}");
        assert!(visible.iter().any(|path| Some(path.as_str()) == new.split(" --").next()), "{new}");
    }
}
