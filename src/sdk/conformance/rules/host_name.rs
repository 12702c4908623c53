//! A Linux laptop whose host name the network assigns. The driver runs in namespaces with their own name and ID.

use super::checkout::connect_by_environment;
use super::desktop::machine_hash;
use super::rule;
use crate::server::TOKEN;
use crate::{Rule, Run};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

pub(super) const RULES: &[Rule] = &[
    rule("host-name.assigned", assigned, "A new name from DHCP changes neither the directory nor `machine`."),
    rule("host-name.takeover", takeover, "A static name is in both. Without one, a named directory is taken over."),
];

/// The example of `proto/license-file.md`, and the directory that its code gives.
const MACHINE_ID: &str = "5f0c1a7e9b2d4c68a3e1f7b04d6c8e92";
const DIRECTORY: &str = "ROUTER@machine-b028-6d58";
/// Takes the files for `/etc/hostname` and `/etc/machine-id`, the host name, and a command.
const SCRIPT: &str = r#"set -e
mount --bind "$1" /etc/hostname
mount --bind "$2" /etc/machine-id
if [ -e /run/machine-id ]; then mount -t tmpfs none /run; fi
hostname "$3"
shift 3
exec "$@""#;

/// Starts again under this name, with this content in `/etc/hostname`.
fn rename(run: &mut Run, name: &str, configured: &str) -> Result<()> {
    run.note(format!("the host is {name}, and /etc/hostname has {configured:?}"));
    let files = ["hostname", "machine-id"].map(|file| run.path(file).display().to_string());
    fs::write(&files[0], format!("{configured}\n"))?;
    fs::write(&files[1], format!("{MACHINE_ID}\n"))?;
    let mut arguments = vec!["--mount", "--uts"];
    if !rustix::process::geteuid().is_root() {
        arguments.push("--map-root-user");
    }
    arguments.extend(["sh", "-c", SCRIPT, "sh", files[0].as_str(), files[1].as_str(), name]);

    let advice = "this machine cannot give a driver another host name; run the suite as root, or with --skip host-name";
    let probe = Command::new("unshare").args(&arguments).arg("true").output().context(advice)?;
    ensure!(probe.status.success(), "{advice}: {}", String::from_utf8_lossy(&probe.stderr).trim());
    run.wrap(["unshare"].into_iter().chain(arguments).map(String::from).collect());
    Ok(())
}

/// Opens a checkout with the default directory, whose request must have the hashes for these host names.
fn sends_machines(run: &mut Run, licenses: &str, name: &str, former_names: &[&str]) -> Result<()> {
    run.ok(&format!("checkout - 0 {licenses}"))?;
    let request = run.saw("authorize")?;
    let machine = &request["machine"];
    ensure!(*machine == machine_hash(run, MACHINE_ID, name), "{machine} is not the hash for the name {name:?}");
    let former = request["former_machines"].as_array().into_iter().flatten();
    let mut sent = Vec::from_iter(former.filter_map(Value::as_str));
    let mut expected = Vec::from_iter(former_names.iter().map(|name| machine_hash(run, MACHINE_ID, name)));
    sent.sort_unstable();
    expected.sort_unstable();
    ensure!(sent == expected, "`former_machines` has {sent:?}, and not the hashes for {former_names:?}");
    Ok(())
}

fn has_directories(run: &Run, expected: &[&str]) -> Result<()> {
    let mut found = BTreeSet::new();
    for entry in run.path("home/licraft").read_dir()? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.starts_with("ROUTER") {
            found.insert(name);
        }
    }
    ensure!(Vec::from_iter(&found) == expected, "the directories are {found:?}, and not {expected:?}");
    Ok(())
}

fn borrow_and_end(run: &mut Run) -> Result<()> {
    run.ok("checkout-borrow 3")?;
    run.ok("checkin")
}

fn has_borrowed_seat(run: &mut Run) -> Result<()> {
    let line = run.finish_unserved("checkout - 0 SEAT=1")?;
    ensure!(line == "ok" && run.seen.is_empty(), "the borrowed seat is lost: {line:?}");
    run.ok("checkin")
}

fn assigned(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    rename(run, "DHCP-17.corp.example", "")?;
    run.says("machine-code", "B028-6D58-B9E5-B52B-CF9C")?;
    sends_machines(run, "SEAT=1", "", &["dhcp-17.corp.example"])?;
    borrow_and_end(run)?;

    rename(run, "fedora", "# Set by the installer\nlocalhost.localdomain")?;
    has_borrowed_seat(run)?;
    sends_machines(run, "BASE=1", "", &["fedora"])?;
    ensure!(run.server.state().instance_count() == 1, "it has registered again");
    has_directories(run, &[DIRECTORY])
}

/// A static name gives the directory and the hash that release 0.7.0 had under any name.
fn takeover(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    rename(run, "office", "office")?;
    sends_machines(run, "SEAT=1", "office", &[])?;
    borrow_and_end(run)?;
    rename(run, "hotel", "hotel")?;
    sends_machines(run, "BASE=1", "hotel", &[])?;
    run.ok("checkin")?;
    has_directories(run, &["ROUTER@hotel", "ROUTER@office"])?;

    run.note("the borrowed seat counts for more than the present name and the newer state");
    rename(run, "hotel", "")?;
    has_borrowed_seat(run).context("only on a local file system, so check TMPDIR")?;
    let target = run.path("home/licraft").join(DIRECTORY).read_link().context("the new name is no link")?;
    ensure!(target == Path::new("ROUTER@office"), "the link leads to {}", target.display());
    sends_machines(run, "BASE=1", "", &["hotel", "office"])?;
    ensure!(run.server.state().instance_count() == 2, "it has registered again");
    Ok(())
}
