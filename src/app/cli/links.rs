//! Supports the operators' old commands. If the binary is called through a link named `ha_status`, `ha_deploy`, …, it
//! runs that command, and asks on a terminal for missing values.

use super::error::CliError;
use super::terminal::{ask, is_interactive};
use clap::error::ErrorKind;
use std::ffi::{OsStr, OsString};
use std::path::Path;

/// Each link, and its subcommand of `licraft ha`.
const LINKS: [(&str, &str); 8] = [
    ("ha_status", "status"),
    ("ha_generatekeys", "invite"),
    ("ha_provision_standby", "join"),
    ("ha_deploy", "deploy"),
    ("ha_cluster_start", "start"),
    ("ha_cluster_stop", "stop"),
    ("ha_teardown", "teardown"),
    ("ha_tear_down", "teardown"),
];

/// The command line for a link. Any other command line is unchanged.
pub fn expand(args: Vec<OsString>) -> Result<Vec<OsString>, CliError> {
    let name = args.first().and_then(|arg| Path::new(arg).file_name()).and_then(OsStr::to_str);
    let Some((_, verb)) = LINKS.into_iter().find(|(link, _)| name == Some(link)) else { return Ok(args) };
    let given = &args[1..];
    let mut expanded: Vec<OsString> = ["licraft", "ha", verb].map(Into::into).to_vec();
    expanded.extend_from_slice(given);
    if given.iter().any(|arg| arg == "-h" || arg == "--help") || !is_interactive() {
        // Without a terminal, the parser reports the missing values and ends with 2.
        return Ok(expanded);
    }
    let (option, question) = match verb {
        // The command itself asks for the pairing code.
        "join" if lacks_argument(&expanded) => (None, "Address of the active node: "),
        "deploy" if !has(given, "--vip") && !has(given, "--name") => {
            (Some("--vip"), "Virtual IP (leave empty to keep the current one): ")
        }
        _ => return Ok(expanded),
    };
    let answer = ask(question)?;
    if !answer.is_empty() {
        expanded.extend(option.map(OsString::from));
        expanded.push(answer.into());
    }
    Ok(expanded)
}

fn lacks_argument(args: &[OsString]) -> bool {
    super::definition()
        .try_get_matches_from(args)
        .is_err_and(|error| error.kind() == ErrorKind::MissingRequiredArgument)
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
