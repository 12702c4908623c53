//! What a test needs from the machine. A test that lacks something never passes: it ends, and `tests/run` lists it as
//! skipped, with the reason.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

/// Ends a test that cannot run here. `tests/runner/report.py` looks for the first words.
#[track_caller]
pub fn cannot_run(reason: &str) -> ! {
    panic!("CANNOT RUN: {reason}")
}

#[track_caller]
pub fn need_root() {
    // It belongs to the effective user.
    if std::fs::metadata("/proc/self").unwrap().uid() != 0 {
        cannot_run("namespaces need root");
    }
}

/// Returns the path of the program.
#[track_caller]
pub fn need_program(program: &str, debian_package: &str) -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    match std::env::split_paths(&path).map(|folder| folder.join(program)).find(|file| file.exists()) {
        Some(file) => file,
        None => cannot_run(&format!("{program} is missing (Debian: {debian_package})")),
    }
}
