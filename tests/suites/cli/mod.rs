//! Tests the command line as users run it: the real binary with an admin service in this process.

mod backups;
mod failures;
pub mod fake;
mod mock;
mod monitoring;
pub mod named_users;
mod notifications;
mod offline;
mod online;
mod privacy;
mod process;
mod remote;
mod secrets;
mod service;
mod status_json;
mod usability;
mod version;

use snapbox::cmd::{Command, OutputAssert};
use std::time::Duration;

/// The binary, without the settings of this machine.
pub fn licraft() -> Command {
    Command::new(env!("CARGO_BIN_EXE_licraft"))
        .env_remove("LICRAFT_ENDPOINT")
        .env_remove("LICRAFT_IDENTITY")
        .env_remove("LICRAFT_CLUSTER_CA")
        .timeout(Duration::from_secs(60))
}

/// The standard output of a run.
pub fn stdout(run: &OutputAssert) -> String {
    String::from_utf8(run.get_output().stdout.clone()).expect("output is UTF-8")
}

/// The standard error of a run.
pub fn stderr(run: &OutputAssert) -> String {
    String::from_utf8(run.get_output().stderr.clone()).expect("output is UTF-8")
}
