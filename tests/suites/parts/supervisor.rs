//! The supervisor of a node.

use fixtures::json_files::readable;
use node::supervisor::{Message, has_ended};
use std::io::BufRead;
use std::process::Stdio;

const FILE: &str = "LICRAFT_TEST_LOCKED";

#[test]
fn a_message_of_the_first_version_can_be_read() {
    readable::<Message>(
        r#"{"addresses":["10.0.0.12"],"notice":{"node_id":1,"cluster_id":"c0ffee","epoch":{"counter":1,"id":7},
        "timings":{"heartbeat_ms":50,"election_min_ms":300,"election_max_ms":600},
        "vote":{"leader_id":{"term":3,"node_id":1},"committed":true},
        "voters":[[2,{"name":"b","public_address":"10.0.0.10","cluster_address":"10.0.0.10:7441","witness":false}]],
        "keys":{},"successor":2}}"#,
    );
    assert_eq!(serde_json::from_str::<Message>("{}").unwrap(), Message::default());
}

/// A process for the test below. It has many threads, and they share a locked file.
#[test]
#[ignore = "run by another test"]
fn hold_a_lock() {
    let Some(file) = std::env::var_os(FILE) else { return };
    let file = std::fs::File::open(file).unwrap();
    file.lock().unwrap();
    for _ in 0..500 {
        std::thread::spawn(std::thread::park);
    }
    println!("ready");
    std::thread::park();
}

#[test]
fn a_process_has_ended_when_its_last_thread_has() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut command = std::process::Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", "parts::supervisor::hold_a_lock", "--ignored", "--nocapture"]);
    let mut child = command.env(FILE, file.path()).stdout(Stdio::piped()).spawn().unwrap();
    let mut said = std::io::BufReader::new(child.stdout.take().unwrap()).lines();
    assert!(said.any(|line| line.unwrap().contains("ready")), "the process did not come up");
    assert!(!has_ended(child.id()));
    assert!(file.as_file().try_lock().is_err(), "the process does not hold the lock");
    child.kill().unwrap();
    while !has_ended(child.id()) {
        std::hint::spin_loop();
    }
    let free = file.as_file().try_lock();
    child.wait().unwrap();
    free.expect("all that the process held is free");
}
