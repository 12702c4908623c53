//! Runs any release of licraft at another time.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A shifted wall clock for child processes.
#[derive(Clone)]
pub struct ShiftedClock {
    library: PathBuf,
    /// The distance from the real time.
    pub seconds: i64,
}

impl ShiftedClock {
    /// Compiles `clock.c` into `directory`.
    pub fn new(directory: &Path, seconds: i64) -> Self {
        std::fs::write(directory.join("clock.c"), include_str!("clock.c")).unwrap();
        let options = ["-shared", "-fPIC", "clock.c", "-o", "clock.so"];
        crate::tools::run(Command::new("cc").args(options).current_dir(directory)).unwrap();
        Self { library: directory.join("clock.so"), seconds }
    }

    pub fn environment(&self) -> [(&'static str, OsString); 2] {
        [("LD_PRELOAD", self.library.clone().into()), ("CLOCK_SHIFT", self.seconds.to_string().into())]
    }
}
