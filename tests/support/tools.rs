//! Programs from PyPI and npm that the tests use. Each is installed under `target/`.

use std::path::{Path, PathBuf};
use std::process::Command;

/// The environment with `package`, given as `name==version`. Returns none, with a message, if it cannot be installed.
pub fn python(package: &str) -> Option<PathBuf> {
    let (name, wanted) = package.split_once("==").unwrap();
    let folder = target().join(name);
    let version = format!("from importlib.metadata import version; print(version('{name}'))");
    let there = Command::new(folder.join("bin/python")).args(["-c", &version]).output();
    if there.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).trim() == wanted) {
        return Some(folder);
    }
    let made = run(Command::new("python3").args(["-m", "venv"]).arg(&folder))
        && run(Command::new(folder.join("bin/pip")).args(["install", "--quiet", package]));
    had(made, package, "python3-venv and PyPI").then_some(folder)
}

/// The program `name` of `package`, given as `name@version`.
#[allow(dead_code)] // Not every test that includes this file needs both.
pub fn node(package: &str, name: &str) -> Option<PathBuf> {
    Some(module(package)?.ancestors().find(|folder| folder.ends_with("node_modules"))?.join(".bin").join(name))
}

/// The folder of an npm package, given as `name@version`.
pub fn module(package: &str) -> Option<PathBuf> {
    let folder = target().join(package.replace(['@', '/'], "-"));
    let module = folder.join("node_modules").join(package.rsplit_once('@').unwrap().0);
    if folder.join("package-lock.json").exists() {
        return Some(module);
    }
    let install = ["install", "--silent", "--no-audit", "--no-fund", "--prefix"];
    let made = run(Command::new("npm").args(install).arg(&folder).arg(package));
    had(made, package, "npm and its registry").then_some(module)
}

fn target() -> PathBuf {
    let exe = std::env::current_exe().unwrap();
    // target/debug/deps/rest-…
    exe.ancestors().nth(3).map(Path::to_owned).unwrap()
}

fn run(command: &mut Command) -> bool {
    command.status().is_ok_and(|status| status.success())
}

fn had(made: bool, package: &str, needs: &str) -> bool {
    assert!(made || std::env::var_os("CI").is_none(), "{package} could not be installed: {needs} are needed");
    if !made {
        eprintln!("NOT RUN: {package} could not be installed: {needs} are needed");
    }
    made
}
