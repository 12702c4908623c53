//! `licraft agent` in an environment with the connection strings of several vendors.

use agent::{ConnectionString, marked_token};
use std::process::{Command, Output};
use testkit::lab::succeeded;
use testkit::pins::{FIRST_DAY, Site};
use testkit::program;

/// The name of a vendor stands for its root certificate.
fn token(vendor: &str) -> String {
    marked_token(vendor.as_bytes(), &format!("{:x<43}", "s3cret"))
}

fn string(vendor: &str) -> String {
    let ca = format!("sha256:{}", "ab".repeat(32));
    ConnectionString::new(&format!("https://{vendor}.invalid/"), &ca, &token(vendor), true).to_string()
}

fn root(vendor: &str) -> String {
    format!("--root-fingerprint {}", hex::encode(pki::sha256(vendor.as_bytes())))
}

fn run(line: &str, variables: &[(&str, String)]) -> Output {
    let home = tempfile::tempdir().unwrap();
    let mut command = Command::new(program());
    command.arg("agent").args(line.split_whitespace()).current_dir(&home).env("HOME", home.path());
    command.env("LICRAFT_CONNECTION_TIMEOUT", "5").envs(variables.iter().cloned()).output().unwrap()
}

fn fails(line: &str, variables: &[(&str, String)], expected: &str) {
    let output = run(line, variables);
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && error.contains(expected) && !error.contains("s3cret"), "{line}: {error}");
}

#[test]
fn the_command_chooses_a_connection_string_by_root_or_token() {
    let both = [("LICRAFT_CONNECTION_ACME", string("acme")), ("LICRAFT_CONNECTION_GLOBEX", string("globex"))];
    let register = "register --dir state --to-file request.json -o json";
    for (options, variables) in
        [(String::new(), &both[1..]), (root("globex"), &both[..]), (format!("--token {}", token("globex")), &both[..])]
    {
        let status = succeeded(register, run(&format!("{register} {options}"), variables));
        assert!(status.contains("globex.invalid"), "{options}: {status}");
    }
    fails(register, &both, "--root");
    fails("status --dir state", &[("LICRAFT_CONNECTION_ACME", token("acme"))], "LICRAFT_CONNECTION_ACME is ignored");
    fails(&format!("{register} {} --connection {}", root("acme"), string("globex")), &[], "different vendors");
    fails(&format!("{register} {}", root("initech")), &both, "LICRAFT_CONNECTION_ACME is for another vendor");
}

#[test]
fn the_command_names_a_user_variable_with_a_bad_value() {
    let request = "request --dir state --license SEAT=1";
    for days in ["-1", "366", "two"] {
        fails(request, &[("LICRAFT_BORROW", days.into())], "LICRAFT_BORROW");
    }
    fails(&format!("{request} --borrow 3"), &[("LICRAFT_BORROW", "two".into())], "contains no licensing data");
    fails("seats", &[("LICRAFT_CONNECTION", string("acme")), ("LICRAFT_LABEL", "a\nb".into())], "LICRAFT_LABEL");
}

#[test]
fn the_command_sends_no_token_to_the_server_of_another_vendor() {
    let variables = [("LICRAFT_TOKEN", token("acme")), ("LICRAFT_CONNECTION", string("globex"))];
    for command in ["register --dir state", "report --dir state", "seats", "run --license SEAT=1 -- true"] {
        fails(command, &variables, "different vendors");
    }
    for options in [root("globex"), format!("--connection {}", string("globex"))] {
        fails(&format!("seats {options}"), &variables[..1], "different vendors");
    }
}

#[test]
fn the_string_of_another_vendor_neither_uses_nor_changes_a_registered_product() {
    let mut site = Site::new(program().as_ref());
    site.play(FIRST_DAY);
    site.play("agent request --dir state --license BASE=1 --connection $token.connection");
    let mut other: ConnectionString = site.fill("$token.connection").parse().unwrap();
    other.token = token("globex");
    let before = std::fs::read(site.path("state/agent.json")).unwrap();
    for (command, rest) in
        [("run", "--license BASE=3 -- true"), ("request", "--license BASE=3"), ("register", "--force"), ("renew", "")]
    {
        let (_, error) = site.attempt(&format!("agent {command} --dir state --connection {other} {rest}"));
        assert!(error.as_ref().is_some_and(|error| error.contains("its own --dir")), "{command}: {error:?}");
        assert!(std::fs::read(site.path("state/agent.json")).unwrap() == before, "{command} has changed the state");
    }
}
