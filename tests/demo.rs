//! Tests the main functions with real processes: `licraft demo --non-interactive` kills the active node, proves the
//! take-over and checks that nothing was lost. It exits with 0 only if all of this succeeds.

use std::process::Command;
use testkit::ports::port;

#[test]
fn the_demo_continues_after_its_active_node_was_killed() {
    let dir = tempfile::tempdir().unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_licraft"))
        .args(["demo", "--non-interactive", "--port-base", &port(30).to_string(), "--dir"])
        .arg(dir.path().join("demo"))
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}\n{said}\n{errors}", output.status);
    for expected in ["took over", "registered during the outage", "switched back", "totals are exact"] {
        assert!(said.contains(expected), "the demo does not print {expected:?}:\n{said}");
    }
    let left = Command::new("pgrep").arg("-f").arg(dir.path()).output().unwrap();
    assert!(left.stdout.is_empty(), "processes run longer than the demo: {}", String::from_utf8_lossy(&left.stdout));
}

#[test]
fn ports_in_use_are_reported_before_anything_starts() {
    let address = format!("127.0.0.12:{}", port(11));
    let _taken = std::net::TcpListener::bind(&address).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("demo");
    let output = Command::new(env!("CARGO_BIN_EXE_licraft"))
        .args(["demo", "--non-interactive", "--port-base", &port(10).to_string(), "--dir"])
        .arg(&folder)
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{errors}");
    assert!(errors.contains(&address) && errors.contains("--port-base"), "{errors}");
    assert!(!folder.exists(), "something was started");
}
