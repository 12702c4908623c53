//! The programs under test: the present one, and older releases.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

/// `target/PROFILE`. The running test or benchmark is in its folder `deps`.
fn profile_folder() -> PathBuf {
    std::env::current_exe().unwrap().ancestors().nth(2).unwrap().to_owned()
}

/// Cargo's folder `target`.
pub fn target() -> PathBuf {
    profile_folder().parent().unwrap().to_owned()
}

/// The path of the present `licraft`.
pub fn program() -> &'static str {
    static PATH: LazyLock<PathBuf> = LazyLock::new(|| profile_folder().join("licraft"));
    PATH.to_str().unwrap()
}

/// The `licraft` of an older commit. The first call builds it from git, which takes minutes.
pub fn release(commit: &str) -> PathBuf {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../runner/build-release");
    let output = Command::new(script).arg(commit).env("CARGO_TARGET_DIR", target()).output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    match output.status.code() {
        Some(0) => String::from_utf8(output.stdout).unwrap().trim_end().into(),
        Some(3) => crate::cannot_run(&errors),
        _ => panic!("{commit} could not be built: {errors}"),
    }
}
