//! Hands the seats of a job down to its processes, and uses those of an outer job.

use super::super::CliError;
use super::Args;
use client::{Agent, SEATS_VARIABLE};
use std::ffi::OsString;
use std::os::unix::fs::PermissionsExt;
use tempfile::TempDir;

/// A file that has the seats until this is dropped.
pub(super) struct SeatFile {
    _directory: TempDir,
    /// The value of [`SEATS_VARIABLE`] for the command.
    pub variable: OsString,
}

impl SeatFile {
    pub fn create(agent: &Agent) -> anyhow::Result<Self> {
        let mut builder = tempfile::Builder::new();
        builder.prefix("licraft-seats-").permissions(std::fs::Permissions::from_mode(0o700));
        // Jobs fill and clean their TMPDIR, and logind cleans /dev/shm. But a read-only container has only that.
        let directory =
            builder.tempdir_in("/tmp").or_else(|_| builder.tempdir()).or_else(|_| builder.tempdir_in("/dev/shm"))?;
        let file = directory.path().join("seats.json");
        agent.client().hand_down(&file)?;
        let outer = std::env::var_os(SEATS_VARIABLE);
        let variable = std::env::join_paths(outer.iter().flat_map(std::env::split_paths).chain([file]))?;
        Ok(Self { _directory: directory, variable })
    }
}

impl Args {
    /// Whether an outer `licraft agent run` has all the seats. It also watches this command then.
    pub(super) fn inherits_all(&self) -> Result<bool, CliError> {
        Ok(std::env::var_os(SEATS_VARIABLE).is_some() && self.granted(&self.open_job()?.status()))
    }
}
