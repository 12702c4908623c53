//! The programs under test: the present one, and older releases.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

/// Cargo's directory `target`.
pub fn target() -> &'static Path {
    static PATH: LazyLock<PathBuf> = LazyLock::new(|| {
        let mut cargo = Command::new(env!("CARGO"));
        let output = cargo.args(["metadata", "--no-deps", "--format-version=1"]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        metadata["target_directory"].as_str().unwrap().into()
    });
    &PATH
}

/// The path of the present `licraft`.
pub fn program() -> &'static str {
    static PATH: LazyLock<String> = LazyLock::new(|| {
        std::env::var("CARGO_BIN_EXE_licraft").expect("Cargo and nextest set this variable for tests and benchmarks")
    });
    &PATH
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
