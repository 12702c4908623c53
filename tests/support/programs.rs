//! The programs under test: the present one, and older releases.

use crate::tools::{made_once, run};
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
    let releases = target().join("releases");
    let program = releases.join(commit).join("licraft");
    made_once(&program, || {
        let (source, built) = (releases.join(commit).join("source"), releases.join(commit).join("target"));
        std::fs::create_dir_all(&source).unwrap();
        let archive = source.with_extension("tar");
        let mut git = Command::new("git");
        git.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../.."));
        if let Err(why) = run(git.args(["archive", commit, "--output"]).arg(&archive)) {
            crate::cannot_run(&format!("this clone lacks the commit {commit} (git fetch --unshallow): {why}"));
        }
        run(Command::new("tar").arg("-xf").arg(&archive).current_dir(&source)).unwrap();
        let mut cargo = Command::new(env!("CARGO"));
        // Today's lints are not for old code.
        cargo.env_remove("RUSTC_WORKSPACE_WRAPPER").env("CARGO_TARGET_DIR", &built).current_dir(&source);
        run(cargo.args(["build", "--locked", "--all-features", "--bin", "licraft"])).unwrap();
        std::fs::rename(built.join("debug/licraft"), &program).unwrap();
        std::fs::remove_dir_all(built).unwrap();
    });
    program
}
