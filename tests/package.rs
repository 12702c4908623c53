//! Tests the Debian package in a root file system in which licraft was never installed, with the
//! settings of its unit. Needs root.

use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::Command;
use std::sync::mpsc::{Receiver, TryRecvError};
use std::thread::JoinHandle;
use std::time::Duration;

/// The last proof of `licraft demo --non-interactive`.
const DEMO_END: &str = "totals are exact";

/// Receives the messages of the node to systemd, until the other end of `end` is dropped. The kernel holds
/// ten messages for a reader.
fn listen(socket: UnixDatagram, end: Receiver<()>) -> JoinHandle<Vec<String>> {
    socket.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
    std::thread::spawn(move || {
        let (mut told, mut message) = (Vec::new(), [0; 4096]);
        loop {
            match socket.recv(&mut message) {
                Ok(length) => told.push(String::from_utf8(message[..length].to_vec()).unwrap()),
                Err(_) if end.try_recv() == Err(TryRecvError::Disconnected) => return told,
                Err(_) => {}
            }
        }
    })
}

#[test]
#[ignore = "long: builds the package"]
fn the_package_installs_runs_and_keeps_the_data_when_removed() {
    testkit::need_root();
    let home = Path::new(env!("CARGO_MANIFEST_DIR"));
    let shared = tempfile::tempdir().unwrap();
    std::fs::set_permissions(shared.path(), std::fs::Permissions::from_mode(0o755)).unwrap();
    let socket = UnixDatagram::bind(shared.path().join("notify")).unwrap();
    std::fs::set_permissions(shared.path().join("notify"), std::fs::Permissions::from_mode(0o666)).unwrap();

    let (going_on, end) = std::sync::mpsc::channel();
    let told = listen(socket, end);

    let packed = Command::new(home.join("deploy/package")).args(["--test", env!("CARGO_BIN_EXE_licraft")]).output();
    let packed = packed.unwrap();
    assert!(packed.status.success(), "deploy/package: {}", String::from_utf8_lossy(&packed.stderr));

    let unpacked = tempfile::tempdir().unwrap();
    let mut unpacking = Command::new("dpkg-deb");
    unpacking.arg("--extract").arg(home.join("target/debian/licraft.deb")).arg(unpacked.path());
    assert!(unpacking.status().unwrap().success());
    testkit::manual::is_whole_in_package(unpacked.path());

    let mut installing = Command::new("timeout");
    installing.args(["--kill-after=5", "180", "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child"]);
    installing.arg(home.join("tests/package/clean_root")).arg(home.join("target/debian/licraft.deb"));
    let done = installing.arg(shared.path()).output().unwrap();
    let said = String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned();
    assert!(done.status.success() && said.contains("== done"), "{said}");
    assert!(said.contains(DEMO_END), "{said}");
    assert!(said.contains("Next, on the first node of a cluster:\n  licraft init\n"), "{said}");

    drop(going_on);
    let told = told.join().unwrap();
    let at = |what: &str| told.iter().position(|message| message.contains(what));
    assert_eq!(told.iter().filter(|m| m.contains("READY=1")).count(), 1, "{told:#?}");
    assert!(at("READY=1") < at("WATCHDOG=1") && at("WATCHDOG=1") < at("STOPPING=1"), "{told:#?}");
    assert!(told.iter().any(|message| message.contains("STATUS=")), "{told:#?}");
}

/// Installs the last commit: changes that are not committed are not tested.
#[test]
#[ignore = "long: builds the optimized program"]
fn the_program_of_cargo_install_runs_the_demo() {
    let (home, outside) = (Path::new(env!("CARGO_MANIFEST_DIR")), tempfile::tempdir().unwrap());
    let said = |command: &mut Command| {
        let done = command.current_dir(&outside).output().unwrap();
        let said = String::from_utf8(done.stdout).unwrap();
        assert!(done.status.success(), "{command:?}: {said}\n{}", String::from_utf8_lossy(&done.stderr));
        said
    };
    let commit = said(Command::new("git").arg("-C").arg(home).args(["rev-parse", "HEAD"]));
    let mut install = Command::new(env!("CARGO"));
    // A user builds without the lints of `tests/run`.
    install.env_remove("RUSTC_WORKSPACE_WRAPPER").env_remove("CLIPPY_ARGS");
    install.args(["install", "--locked", "--git", url::Url::from_file_path(home).unwrap().as_str()]);
    said(install.arg("--root").arg(outside.path()).arg("--target-dir").arg(testkit::target().join("install")));

    let licraft = || Command::new(outside.path().join("bin/licraft"));
    let version: serde_json::Value = serde_json::from_str(&said(licraft().args(["version", "-o", "json"]))).unwrap();
    assert!(version["commit"] == commit.trim(), "{version} is not {commit}");
    assert!(version["profile"] == "release" && version["optimized"] == true, "{version}");
    let demo = said(licraft().env_clear().args([
        "demo",
        "--non-interactive",
        "--port-base",
        &testkit::ports::port(0).to_string(),
    ]));
    assert!(demo.contains(DEMO_END), "{demo}");
}
