//! The test command: what it tells a user, and that it installs nothing without consent.

use std::io::Write;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::{Command, Stdio};

const NEXT_TIER: &str = include_str!("../runner/next-tier.txt");

#[test]
fn the_suites_of_the_next_tier_are_named() {
    let suites = include_str!("system.rs").lines().filter_map(|line| line.strip_circumfix("mod ", ';'));
    assert!(NEXT_TIER.contains(&format!("\n  {}\n", suites.collect::<Vec<_>>().join(" "))));
    // Unlike `eprintln!`, this reaches the user of a plain `cargo test`.
    std::io::stderr().write_all(NEXT_TIER.as_bytes()).unwrap();
}

/// Runs `tests/run` on a machine that has only Rust and Node.js. Returns its exit code and all that it printed.
fn on_a_bare_machine(args: &[&str]) -> (Option<i32>, String) {
    with_versions(&[("cargo", "cargo 1.100.0 (0 2026-11-05)"), ("node", "v26.0.0")], args)
}

/// The same with these programs, each of which only prints its version.
fn with_versions(versions: &[(&str, &str)], args: &[&str]) -> (Option<i32>, String) {
    let programs = tempfile::tempdir().unwrap();
    for program in ["bash", "cat", "dirname", "fold", "realpath", "sort"] {
        symlink(testkit::need_program(program, "coreutils"), programs.path().join(program)).unwrap();
    }
    for (program, version) in versions {
        let file = programs.path().join(program);
        std::fs::write(&file, format!("#!/bin/sh\necho '{version}'\n")).unwrap();
        std::fs::set_permissions(file, PermissionsExt::from_mode(0o755)).unwrap();
    }
    let mut command = Command::new("tests/run");
    command.args(args).env_clear().env("PATH", programs.path()).env("CI", "false");
    let output = command.stdin(Stdio::null()).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(!text.contains("not found"), "it tried to run another program: {text}");
    (output.status.code(), text)
}

#[test]
fn the_main_tier_names_missing_prerequisites_and_the_readme_has_them() {
    let (code, text) = on_a_bare_machine(&[]);
    assert_eq!(code, Some(3), "{text}");
    let install = text[text.find("apt-get install").unwrap()..].trim();
    assert!(std::fs::read_to_string("README.md").unwrap().contains(install), "{install}");
}

#[test]
fn other_tiers_list_their_packages_and_stop_without_consent() {
    for (tier, package) in [("--fast", "shellcheck"), ("--system", "prometheus"), ("--all", "wine")] {
        let (code, text) = on_a_bare_machine(&[tier]);
        assert_eq!(code, Some(3), "{text}");
        assert!(text.contains(package) && text.contains("nothing was installed"), "{text}");
    }
}

#[test]
fn an_older_rust_or_node_is_refused() {
    let rust = concat!("need Rust ", env!("CARGO_PKG_RUST_VERSION"), " or later, but cargo is 1.99.0");
    let cargo = ("cargo", "cargo 1.101.0-nightly");
    for (versions, refusal) in [
        (&[][..], "cargo is missing"),
        (&[("cargo", "cargo 1.99.0")], rust),
        (&[cargo], "node is missing"),
        (&[cargo, ("node", "v24.11.0")], "need Node.js 26 or later, but node is 24.11.0"),
    ] {
        let (code, text) = with_versions(versions, &["--fast"]);
        assert_eq!(code, Some(3), "{text}");
        assert!(text.contains(refusal), "{text}");
    }
}

#[test]
fn the_main_tier_needs_no_node() {
    let (_, text) = with_versions(&[("cargo", "cargo 1.100.0")], &[]);
    assert!(text.contains("prerequisites are missing"), "{text}");
}

#[test]
fn an_unknown_part_gets_the_list_of_parts() {
    let (code, text) = on_a_bare_machine(&["--all", "netwerk"]);
    assert_eq!(code, Some(2));
    assert!(text.contains("no part 'netwerk'") && text.contains(" network "), "{text}");
}

#[test]
fn a_word_that_is_no_name_is_a_usage_error() {
    for args in [&["a|b"][..], &["--long"], &["license", "--all"]] {
        assert_eq!(on_a_bare_machine(args).0, Some(2), "{args:?}");
    }
}

/// `test = false` saves a second compilation of the crate, and Cargo would skip its tests without a word.
#[test]
fn a_library_that_is_not_built_for_tests_has_none() {
    let output = Command::new(env!("CARGO")).args(["metadata", "--no-deps", "--format-version=1"]).output().unwrap();
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let packages = metadata["packages"].as_array().unwrap();
    let targets = packages.iter().flat_map(|package| package["targets"].as_array().unwrap());
    let sources = targets.filter(|target| target["test"] == false).map(|target| target["src_path"].as_str().unwrap());
    let directories: Vec<_> = sources.filter_map(|source| source.strip_suffix("/lib.rs")).collect();
    assert!(!directories.is_empty());
    let mut grep = Command::new("grep");
    let found = grep.args(["-rlE", "--include=*.rs", r"#\[(tokio::)?test"]).args(directories).output().unwrap();
    let files = String::from_utf8_lossy(&found.stdout);
    assert_eq!(found.status.code(), Some(1), "remove `test = false` from the Cargo.toml of {files}");
}
