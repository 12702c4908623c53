//! Tests the main functions with real processes: `licraft demo --non-interactive` kills the active node, proves the
//! take-over and checks that nothing was lost. It exits with 0 only if all of this succeeds.

use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::process::Command;
use testkit::demo::{Lab, PRIMARY, until};
use testkit::ports::port;

#[test]
fn the_demo_continues_after_its_active_node_was_killed() {
    let dir = tempfile::tempdir().unwrap();
    proves_the_failover(dir.path(), &["--port-base", &port(30).to_string()]);

    let moved = run_demo(dir.path(), &["--port-base", &port(40).to_string()]);
    assert_eq!(moved.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&moved.stderr).contains("omit --port-base"), "{moved:?}");
    // The resumed demo finds its ports, and has one more product than a new one.
    proves_the_failover(dir.path(), &[]);
}

fn run_demo(dir: &std::path::Path, options: &[&str]) -> std::process::Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_licraft"));
    command.args(["demo", "--non-interactive", "--dir"]).arg(dir.join("demo")).args(options).output().unwrap()
}

fn proves_the_failover(dir: &std::path::Path, options: &[&str]) {
    let output = run_demo(dir, options);
    let said = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{}\n{said}\n{errors}", output.status);
    for expected in ["took over", "registered during the outage", "switched back", "totals are exact"] {
        assert!(said.contains(expected), "the demo does not print {expected:?}:\n{said}");
    }
    assert!(!testkit::wait::is_used(dir).unwrap(), "processes run longer than the demo");
}

/// The different values of a member in a list.
fn values(list: &Value, member: &str) -> BTreeSet<String> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    list.as_array().unwrap().iter().map(|row| text(&row[member])).collect()
}

#[test]
fn the_demo_has_90_days_of_history_that_end_with_the_numbers_of_the_guides() {
    let lab = Lab::with_history();
    let node = |args: &[&str]| lab.json(PRIMARY, args);
    until("a queue and a denial", || {
        Vec::from_iter(values(&node(&["license", "demand"]), "reason")) == ["denied-by-rule", "queued"]
    });
    let sizes = node(&["report", "show", "pool-size"]);
    assert!(values(&sizes, "denials").len() > 2 && values(&sizes, "waits").contains("0"), "{sizes}");
    let licenses = node(&["license", "list"]);
    let held = |va: &str| -> Value {
        let rows = licenses.as_array().unwrap().iter().filter(|row| row["virtualAccount"] == va);
        rows.map(|row| (row["tag"].as_str().unwrap(), json!([row["purchased"], row["inUse"]]))).collect()
    };
    let default = json!({
        "ASSURANCE": [5, 2], "BASE": [0, 2], "BASIC": [10, 2], "CONSOLE": [2, 0], "ENHANCED": [0, 47],
        "ENHANCED_PLUS": [0, 1], "ESSENTIAL": [10, 4], "LIFECYCLE": [0, 48], "RECORDING": [10, 0], "SOFTPHONE": [5, 0],
        "SURVIVABILITY": [3, 0], "TELEPRESENCE_ROOM": [0, 1], "TRAFFIC": [1000, 0],
    });
    assert_eq!(held("Default"), default);
    let branch = json!({
        "CALL_ANALYSIS": [3, 3], "CONFERENCE_PORT": [40, 31], "CONTACT_AGENT": [80, 58], "VOICEMAIL": [130, 104],
    });
    assert_eq!(held("Regional Office"), branch);

    assert_eq!(node(&["token", "list"])[0]["description"], "demo");
    assert_eq!(node(&["instance", "list"])[3]["name"], "calls-2");

    let days = node(&["license", "usage", "CONTACT_AGENT", "--days", "90"]);
    assert_eq!(values(&days, "date").len(), 90);
    assert!(values(&days, "peakInUse").len() > 10, "{days}");
    assert_eq!(Vec::from_iter(values(&days, "purchased")), ["44", "80"]);
    assert_eq!(Vec::from_iter(values(&days, "status")), ["in-compliance", "out-of-compliance"]);

    // The step from the past to the real clock leaves no alert about time, contact or central.
    let alerts = node(&["alert", "list"]);
    let about_licenses = |kind: &String| kind.contains("licenses");
    // A busy machine can cause these.
    let about_machine = |kind: &String| ["disk", "cluster", "witness"].iter().any(|word| kind.contains(word));
    assert!(values(&alerts, "kind").iter().all(|kind| about_licenses(kind) || about_machine(kind)), "{alerts}");
    assert!(values(&alerts, "source").contains("TEST/Regional Office/CONFERENCE_PORT"), "{alerts}");
    lab.run(PRIMARY, &["audit", "verify"]);
    lab.central(&["audit", "verify"]);

    let central =
        |args: &[&str]| serde_json::from_str::<Value>(&lab.central(&[args, &["-o", "json"]].concat())).unwrap();
    assert_eq!(values(&central(&["customer", "list"]), "smartAccount").len(), 12);
    let renewals = central(&["renewals"]);
    let customers = |list: &str| Vec::from_iter(values(&renewals[list], "smartAccount"));
    assert_eq!(customers("ending"), ["Example Corp", "Make-Believe Hotels", "Placeholder Bank", "Pretend Power"]);
    assert_eq!(customers("overUse"), ["Example Corp", "Imaginary Airlines", "Nonexistent University"]);
    assert_eq!(customers("unmet"), ["Example Corp"]);
    assert_eq!(customers("silent"), ["Fictional Foods"]);

    // The renewal of docs/start.md.
    lab.central(&[
        "subscription",
        "set",
        "DEMO-BRANCH-1",
        "--item",
        "CONFERENCE_PORT=40",
        "--paid-until",
        "2035-12-31",
    ]);
    lab.run(PRIMARY, &["sync", "now"]);
    assert!(!values(&node(&["alert", "list"]), "source").contains("TEST/Regional Office/CONFERENCE_PORT"));

    for users in [node(&["user", "list"]), central(&["user", "list"])] {
        assert_eq!(users[0]["mustChangePassword"], false, "{users}");
    }
    runs_the_printed_commands(&lab);
}

fn runs_the_printed_commands(lab: &Lab) {
    let printed = std::fs::read_to_string(lab.path("demo.log")).unwrap();
    assert!(printed.contains("user vendor, password "), "{printed}");
    let lines = printed.lines().skip_while(|line| !line.starts_with("  export "));
    let commands: Vec<_> = lines.filter(|line| line.starts_with("  ") && !line.starts_with("  kill ")).collect();
    let output = Command::new("sh").args(["-ec", &commands.join("\n")]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stdout).contains("Active node:"), "{output:?}");
    registers_on_first_use_and_explains_a_clone(commands[0]);
}

fn registers_on_first_use_and_explains_a_clone(export: &str) {
    let agent = |arguments: &str| {
        let script = format!(r#"{export}; cd "$WORK"; "$0" agent {arguments} 2>&1"#);
        let output = Command::new("sh").args(["-c", &script, testkit::program()]).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };
    let (code, error) =
        agent(r#"request --dir first --license ESSENTIAL=1 --connection "licraft://x${LICRAFT_CONNECTION#*//}""#);
    assert!(code == 1 && error.contains("token-unknown"), "{error}");
    for _ in 0..2 {
        assert_eq!(agent("run --dir first --license ESSENTIAL=1 -- echo licensed"), (0, "licensed\n".into()));
    }
    assert_eq!(agent("run --dir second --license ESSENTIAL=1 -- true"), (0, String::new()), "it is another product");
    assert_eq!(agent("register --dir second").0, 0, "it keeps its serial number");
    assert_eq!(agent("deregister --dir first").0, 0);
    let (code, status) = agent("request --dir first --license ESSENTIAL=1");
    assert!(code == 0 && status.contains("Local Account:") && status.contains("ESSENTIAL"), "{status}");

    // The printed commands have registered this serial number.
    let (code, error) = agent("register --dir clone --sn 1");
    assert!(code == 1 && error.contains("/etc/machine-id") && error.contains("--sn"), "{error}");
    assert_eq!(agent("register --dir clone --sn 2").0, 0);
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

#[test]
fn a_process_that_cannot_start_is_reported_with_its_reason() {
    let dir = tempfile::tempdir().unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_licraft"))
        .args(["demo", "--bare", "--non-interactive", "--port-base", &port(50).to_string(), "--dir"])
        // Central's socket still fits in this path, and that of a node does not.
        .arg(dir.path().join("d".repeat(84 - dir.path().as_os_str().len())))
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(errors.contains("primary-node has stopped") && errors.contains("107"), "{errors}");
}
