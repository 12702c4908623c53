//! The tree of commands and flags, the links with the old names, and the keys of the node file.

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command};
use config::Config;
use std::os::unix::process::CommandExt;
use testkit::pins::{Facts, assert_breaks, assert_grows, check};

/// The type of a value shows in which of these it takes.
const SAMPLES: [&str; 13] = [
    "-1",
    "0",
    "1",
    "365",
    "65000",
    "4294967296",
    "word",
    "a=1",
    "a:b",
    "a/b",
    "2030-01-31",
    "10.0.0.5",
    "https://example.com",
];

fn facts(mut root: Command) -> Facts {
    let mut facts = Facts::new();
    root.build();
    describe(&root, "licraft", &[], &mut facts);
    facts
}

/// Each name of a command or an option has all its facts, so that a released name can become an alias.
fn describe(command: &Command, path: &str, inherited: &[&Arg], facts: &mut Facts) {
    facts.insert(path.to_owned());
    let is_other = |name: &&str| path.rsplit(' ').next() != Some(name);
    facts.extend(spellings(command).filter(is_other).map(|alias| format!("{path}: alias {alias}")));
    if command.is_subcommand_required_set() {
        facts.insert(format!("{path} needs a command"));
    }
    let always = missing(command, &[]);
    facts.extend(always.iter().map(|missing| format!("{path} needs {missing}")));
    let own = |arg: &&Arg| arg.get_id() != "help" && !inherited.iter().any(|above| name(above) == name(arg));
    for arg in command.get_arguments().filter(own) {
        let properties = properties(arg);
        let mut needed = given(arg).map(|given| missing(command, &[given])).unwrap_or_default();
        needed.retain(|missing| !always.contains(missing));
        for spelling in names(arg) {
            let about = format!("{path} {spelling}");
            let aliases = names(arg).into_iter().filter(|other| *other != spelling);
            facts.extend(aliases.map(|alias| format!("{about}: alias {alias}")));
            facts.extend(properties.iter().map(|property| format!("{about}: {property}")));
            for other in command.get_arg_conflicts_with(arg).into_iter().flat_map(names) {
                let mut both = [about.clone(), format!("{path} {other}")];
                both.sort();
                facts.insert(format!("{} needs only one of them", both.join(" & ")));
            }
            facts.extend(needed.iter().map(|missing| format!("{about} needs {missing}")));
            facts.insert(about);
        }
    }
    let global: Vec<_> = command.get_arguments().filter(|arg| arg.is_global_set()).collect();
    for inner in command.get_subcommands().filter(|inner| inner.get_name() != "help") {
        for spelling in spellings(inner) {
            describe(inner, &format!("{path} {spelling}"), &global, facts);
        }
    }
}

/// The name of a command, and its aliases.
pub fn spellings(command: &Command) -> impl Iterator<Item = &str> {
    std::iter::once(command.get_name()).chain(command.get_all_aliases())
}

fn names(arg: &Arg) -> Vec<String> {
    let aliases = arg.get_all_aliases().unwrap_or_default().into_iter().map(|alias| format!("--{alias}"));
    std::iter::once(name(arg)).chain(aliases).collect()
}

fn name(arg: &Arg) -> String {
    match (arg.get_long(), arg.get_short()) {
        (Some(long), _) => format!("--{long}"),
        (None, Some(short)) => format!("-{short}"),
        (None, None) => format!("<{}>", arg.get_index().unwrap()),
    }
}

fn properties(arg: &Arg) -> Vec<String> {
    let values = arg.get_num_args().unwrap();
    let mut found = vec![format!("takes {values} values")];
    found.extend(arg.get_short().map(|short| format!("short -{short}")));
    found.extend(arg.get_env().map(|variable| format!("variable {}", variable.display())));
    found.extend(arg.get_value_delimiter().map(|sign| format!("values apart by `{sign}`")));
    found.extend(arg.is_global_set().then(|| "also for inner commands".to_owned()));
    found.extend(matches!(arg.get_action(), clap::ArgAction::Append).then(|| "repeats".to_owned()));
    if values.takes_values() {
        found.extend(arg.get_default_values().iter().map(|value| format!("default {value:?}")));
        found.extend(accepted(arg).iter().map(|value| format!("takes {value}")));
    }
    found
}

/// The words that it takes. Free text is one fact, so that the pin stays short.
fn accepted(arg: &Arg) -> Vec<String> {
    let alone = Command::new("").arg(Arg::new("value").long("value").value_parser(arg.get_value_parser().clone()));
    let takes = |value: &&str| alone.clone().try_get_matches_from(["", &format!("--value={value}")]).is_ok();
    if SAMPLES.iter().all(takes) {
        return vec!["text".to_owned()];
    }
    // These have their own parsers, which do not list them.
    let words = "system-administrator system-operator read-only local-account-administrator account-read-only \
        virtual-account-administrator allow refuse 10% warn count-both register-again instance device user 03:30 10.0.0.5:443";
    let listed = arg.get_possible_values().into_iter().map(|value| value.get_name().to_owned());
    SAMPLES.into_iter().chain(words.split(' ')).filter(takes).map(str::to_owned).chain(listed).collect()
}

/// A flag as a user can write it.
fn given(arg: &Arg) -> Option<String> {
    let flag = format!("--{}", arg.get_long()?);
    match arg.get_num_args()?.takes_values() {
        true => Some(format!("{flag}={}", accepted(arg).first()?)),
        false => Some(flag),
    }
}

/// What the parser asks for after these words.
fn missing(command: &Command, words: &[String]) -> Vec<String> {
    let mut parser = command.clone().arg_required_else_help(false).no_binary_name(true);
    let error = parser.try_get_matches_from_mut(words).err();
    let error = error.filter(|error| error.kind() == ErrorKind::MissingRequiredArgument);
    let Some(ContextValue::Strings(missing)) = error.as_ref().and_then(|error| error.get(ContextKind::InvalidArg))
    else {
        return Vec::new();
    };
    let mut positions = 0;
    let short = |usage: &String| match usage.split(' ').next().unwrap() {
        _ if usage.contains('|') => "one of a group".to_owned(),
        flag if flag.starts_with('-') => flag.to_owned(),
        _ => {
            positions += 1;
            format!("<{positions}>")
        }
    };
    missing.iter().map(short).collect()
}

#[test]
fn commands_and_flags_only_grow() {
    let mut today = facts(licraft::cli::definition());
    let links = "status generatekeys provision_standby deploy cluster_start cluster_stop teardown tear_down";
    for link in links.split(' ').map(|name| format!("ha_{name}")) {
        let help = std::process::Command::new(testkit::program()).arg0(&link).arg("--help").output().unwrap().stdout;
        let help = String::from_utf8(help).unwrap();
        let usage = help.split_once("Usage: ").unwrap().1.split(' ').take(3);
        today.insert(format!("{link} is {}", usage.collect::<Vec<_>>().join(" ")));
    }
    check("commands.txt", &today);
}

#[test]
fn a_changed_command_is_noticed() {
    let before = facts(licraft::cli::definition());
    let after = |change: fn(Command) -> Command| {
        facts(licraft::cli::definition().mut_subcommand("token", |token| token.mut_subcommand("create", change)))
    };
    assert_grows(&before, &after(|create| create.arg(Arg::new("new").long("new").conflicts_with("description"))));
    let breaks = |change, words| assert_breaks(&before, &after(change), words);
    breaks(|create| create.name("make"), "gone: licraft token create");
    breaks(|create| create.arg(Arg::new("new").long("new").required(true)), "new: licraft token create needs --new");
    breaks(|create| create.mut_arg("description", |arg| arg.long("about")), "gone: licraft token create --description");
    breaks(|create| create.mut_arg("expires_days", |arg| arg.default_value("7")), "--expires-days: default");
    breaks(|create| create.mut_arg("max_uses", |arg| arg.value_parser(clap::value_parser!(u16))), "takes 4294967296");
    breaks(|create| create.mut_arg("export_controlled", |arg| arg.requires("replace")), "needs --replace");
    breaks(|create| create.mut_arg("description", |arg| arg.conflicts_with("replace")), "only one of them");
}

/// What the program makes of a file with the fewest keys, and of files with all keys and words.
#[test]
fn the_node_file_keeps_its_keys_and_defaults() {
    let all = r#"name = "a"
        data_dir = "/data"
        role = "witness"
        raft.listen = "10.0.1.5:1"
        admin = { socket = "/socket", listen = "10.0.0.5:2" }
        https = { product = "10.0.0.5:3", gui = "10.0.0.5:4", crl = "10.0.0.5:5" }
        vip = { driver = "hook", interface = "eth1", add_command = ["add"], remove_command = ["remove"] }
        metrics.listen = "10.0.0.5:6"
        fence.command = ["off"]"#;
    let (bind, netlink) = ("vip.driver = 'bind'\nrole = 'data'", "vip.driver = 'netlink'");
    let mut today = Facts::new();
    for (file, text) in [("default", ""), ("all", all), ("bind", bind), ("netlink", netlink)] {
        let config = Config::parse(&format!("address = '10.0.0.5'\n{text}")).unwrap();
        macro_rules! values {
            ($($($key:ident).+),+) => { [$(format!("{file}: {} = {:?}", stringify!($($key).+), config.$($key).+)),+] };
        }
        today.extend(values!(name, data_dir, role, address, raft.listen, admin.socket, admin.listen, https.product));
        today.extend(values!(https.gui, https.crl, vip.driver, vip.interface, metrics.listen));
        today.insert(format!("{file}: fence.command = {:?}", config.fence.map(|fence| fence.command)));
    }
    check("node-file.txt", &today);
}
