//! Supports the operators' old commands. If the binary is called through a link named `ha_status`, `ha_deploy`, …, it
//! runs that command, and asks on a terminal for missing values.

use super::error::CliError;
use super::terminal::{ask, is_interactive};
use std::ffi::{OsStr, OsString};
use std::path::Path;

/// A link: its name, its command, and the values that it asks for.
struct Link {
    name: &'static str,
    verb: &'static str,
    needs: &'static [(&'static str, &'static str)],
}

const fn link(name: &'static str, verb: &'static str) -> Link {
    Link { name, verb, needs: &[] }
}

const LINKS: [Link; 8] = [
    link("ha_status", "status"),
    link("ha_generatekeys", "generate-keys"),
    Link {
        name: "ha_provision_standby",
        verb: "provision-standby",
        needs: &[("--join", "Address of the active node: "), ("--code", "Pairing code: ")],
    },
    Link {
        name: "ha_deploy",
        verb: "deploy",
        needs: &[("--vip", "Virtual IP (leave empty to keep the current one): ")],
    },
    link("ha_cluster_start", "start"),
    link("ha_cluster_stop", "stop"),
    link("ha_teardown", "teardown"),
    link("ha_tear_down", "teardown"),
];

/// The command line for a link. Any other command line is unchanged.
pub fn expand(args: Vec<OsString>) -> Result<Vec<OsString>, CliError> {
    let name = args.first().and_then(|arg| Path::new(arg).file_name()).and_then(OsStr::to_str);
    let Some(link) = LINKS.iter().find(|link| name == Some(link.name)) else { return Ok(args) };
    let given = &args[1..];
    let mut expanded: Vec<OsString> = ["licraft", "ha", link.verb].map(Into::into).to_vec();
    expanded.extend_from_slice(given);
    if given.iter().any(|arg| arg == "-h" || arg == "--help") || !is_interactive() {
        // Without a terminal, the parser reports the missing values and ends with 2.
        return Ok(expanded);
    }
    let is_given = |option: &str| has(given, option) || option == "--vip" && has(given, "--name");
    for (option, question) in link.needs.iter().filter(|(option, _)| !is_given(option)) {
        let answer = ask(question)?;
        if !answer.is_empty() {
            expanded.extend([(*option).into(), answer.into()]);
        }
    }
    Ok(expanded)
}

/// Whether `option` is given, as `--option VALUE` or `--option=VALUE`.
fn has(args: &[OsString], option: &str) -> bool {
    let with_value = format!("{option}=");
    args.iter().any(|arg| arg == option || arg.to_str().is_some_and(|a| a.starts_with(&with_value)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expanded(args: &[&str]) -> Vec<OsString> {
        expand(args.iter().map(Into::into).collect()).unwrap()
    }

    #[test]
    fn links_run_their_commands() {
        assert_eq!(expanded(&["/usr/bin/ha_cluster_stop", "--force"]), ["licraft", "ha", "stop", "--force"]);
        assert_eq!(expanded(&["ha_tear_down"]), ["licraft", "ha", "teardown"]);
        assert_eq!(expanded(&["/usr/bin/licraft", "version"]), ["/usr/bin/licraft", "version"]);
    }

    #[test]
    fn options_are_recognised_in_both_forms() {
        assert!(has(&["--vip=1".into()], "--vip") && has(&["--vip".into(), "1".into()], "--vip"));
        assert!(!has(&["--vipx".into()], "--vip"));
    }
}
