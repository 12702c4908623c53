//! Runs any release of licraft at another time.

use std::ffi::OsString;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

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

/// A wall clock that a test sets while its child processes run.
pub struct SharedClock {
    fixed: ShiftedClock,
    path: PathBuf,
    file: File,
}

impl SharedClock {
    /// Starts at `time`, in seconds since 1970.
    pub fn new(directory: &Path, time: i64) -> Self {
        let path = directory.join("clock.shift");
        let mut clock = Self { fixed: ShiftedClock::new(directory, 0), file: File::create(&path).unwrap(), path };
        clock.set(time);
        clock
    }

    pub fn now(&self) -> i64 {
        real_time() + self.fixed.seconds
    }

    pub fn set(&mut self, time: i64) {
        self.fixed.seconds = time - real_time();
        self.file.write_all_at(&self.fixed.seconds.to_ne_bytes(), 0).unwrap();
    }

    pub fn environment(&self) -> impl Iterator<Item = (&'static str, OsString)> {
        self.fixed.environment().into_iter().chain([("CLOCK_SHIFT_FILE", self.path.clone().into())])
    }
}

fn real_time() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs().cast_signed()
}
