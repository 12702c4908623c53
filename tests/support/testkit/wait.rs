//! Waiting with a time limit.

use std::path::Path;
use std::time::{Duration, Instant};

/// The longest time for each wait, also on a slow machine.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// Waits until `is` returns true.
#[track_caller]
pub fn until(what: &str, mut is: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !is() {
        assert!(Instant::now() < deadline, "{what} did not come within {PATIENCE:?}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Whether a process has the folder in its command line.
pub fn is_used(folder: &Path) -> std::io::Result<bool> {
    let name = folder.as_os_str().as_encoded_bytes();
    let names = |process: &std::fs::DirEntry| {
        let line = std::fs::read(process.path().join("cmdline")).unwrap_or_default();
        line.windows(name.len()).any(|part| part == name)
    };
    Ok(std::fs::read_dir("/proc")?.flatten().any(|process| names(&process)))
}

/// Waits until no process uses the folder, so that it can be removed.
pub fn gone(folder: &Path) -> std::io::Result<()> {
    let deadline = Instant::now() + PATIENCE;
    while is_used(folder)? && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}
