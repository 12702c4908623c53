//! Waiting with a time limit.

use std::path::Path;
use std::time::{Duration, Instant};

/// The longest time for each wait, also on a slow machine.
pub const PATIENCE: Duration = Duration::from_secs(60);

const SHORTEST_PAUSE: Duration = Duration::from_millis(20);
/// For checks that are slow because they wait themselves.
const LONGEST_PAUSE: Duration = Duration::from_millis(300);
/// A pause is this many times as long as the check before it, so a check that starts a process leaves most of the CPU
/// to the nodes.
const PAUSE_PER_CHECK: u32 = 3;

/// Repeats `check` until it returns a value. `None` after `patience`.
pub fn poll<T>(patience: Duration, mut check: impl FnMut() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + patience;
    loop {
        let began = Instant::now();
        let found = check();
        if found.is_some() || Instant::now() > deadline {
            return found;
        }
        std::thread::sleep((PAUSE_PER_CHECK * began.elapsed()).clamp(SHORTEST_PAUSE, LONGEST_PAUSE));
    }
}

/// Waits until `is` returns true.
#[track_caller]
pub fn until(what: &str, is: impl FnMut() -> bool) {
    until_within(PATIENCE, what, is);
}

#[track_caller]
pub(crate) fn until_within(patience: Duration, what: &str, mut is: impl FnMut() -> bool) {
    assert!(poll(patience, || is().then_some(())).is_some(), "{what} did not come within {patience:?}");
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
    let unused = || is_used(folder).map(|is_used| (!is_used).then_some(())).transpose();
    poll(PATIENCE, unused).unwrap_or(Ok(()))
}
