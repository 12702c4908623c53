//! Reads and writes the files that hand the seats of a job down to its processes.

use crate::folder::optional;
use crate::system::{self, Existing, open_private};
use agent::{Core, Leases, Now};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// Lists the files, as `PATH` lists directories.
pub const SEATS_VARIABLE: &str = "LICRAFT_SEATS";

#[derive(Default)]
pub(super) struct SeatFiles {
    inherited: Vec<PathBuf>,
    contents: Vec<Vec<u8>>,
    /// Where this agent hands its own seats down, and the leases in that file.
    pub own: Option<PathBuf>,
    written: Option<Leases>,
    pub failure: Option<String>,
}

impl SeatFiles {
    pub fn from_environment() -> Self {
        let paths = std::env::var_os(SEATS_VARIABLE);
        Self { inherited: paths.iter().flat_map(std::env::split_paths).collect(), ..Self::default() }
    }

    pub fn refresh(&mut self, core: &mut Core, clock: &dyn Fn() -> Now) {
        let unusable = |why: &dyn std::fmt::Display| format!("the seats in {SEATS_VARIABLE} cannot be used: {why}");
        let mut contents = Vec::new();
        for path in &self.inherited {
            // The file is missing after the job, and on the other hosts to which a scheduler copies the environment.
            match optional(system::read(path)) {
                Ok(content) => contents.extend(content),
                Err(error) => self.failure = Some(unusable(&error)),
            }
        }
        if contents != self.contents {
            self.failure = core.inherit(&contents, clock()).err().map(|error| unusable(&error));
            self.contents = contents;
        }
        self.hand_down(core, clock());
    }

    pub fn hand_down(&mut self, core: &Core, now: Now) {
        let Some(path) = &self.own else { return };
        let leases = core.leases();
        if leases != self.written {
            let written = core.seat_file(now).map_err(io::Error::other).and_then(|content| replace(path, &content));
            self.failure = written.err().map(|error| format!("writing the seats to {}: {error}", path.display()));
            self.written = leases.filter(|_| self.failure.is_none());
        }
    }
}

/// Without a sync: the file is useless after a reboot.
fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    let new = path.with_extension("new");
    optional(std::fs::remove_file(&new))?;
    open_private(&new, Existing::Refuse)?.write_all(content)?;
    std::fs::rename(new, path)
}
