//! Programs from PyPI, npm and conda-forge that the tests use. Each is installed under `target/tools`.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The environment with `package`, given as `name==version`.
pub fn python(package: &str) -> PathBuf {
    installed(package, |folder| {
        run(Command::new("python3").args(["-m", "venv"]).arg(folder))?;
        run(Command::new(folder.join("bin/pip")).args(["install", "--quiet", "--no-compile", package]))
    })
}

/// The environment with `package` of conda-forge, given as `name=version`. Its newest version can be older than the
/// latest release of the program.
pub fn conda(package: &str) -> PathBuf {
    let create = ["create", "--quiet", "--yes", "--channel", "conda-forge", package, "--prefix"];
    installed(&package.replace('=', "-"), |folder| run(Command::new("micromamba").args(create).arg(folder.join("env"))))
        .join("env")
}

/// The same with packages for Windows, which run under Wine.
pub fn conda_for_windows(package: &str) -> PathBuf {
    let create =
        ["create", "--quiet", "--yes", "--channel", "conda-forge", "--platform", "win-64", package, "--prefix"];
    let name = format!("{}-win-64", package.replace('=', "-"));
    installed(&name, |folder| run(Command::new("micromamba").args(create).arg(folder.join("env")))).join("env")
}

/// The program `name` of `package`, given as `name@version`.
pub fn node(package: &str, name: &str) -> PathBuf {
    node_modules(package).join(".bin").join(name)
}

/// The folder of an npm package, given as `name@version`.
pub fn module(package: &str) -> PathBuf {
    node_modules(package).join(package.rsplit_once('@').unwrap().0)
}

fn node_modules(package: &str) -> PathBuf {
    let install = ["install", "--loglevel=error", "--no-audit", "--no-fund", "--prefix"];
    installed(package, |folder| run(Command::new("npm").args(install).arg(folder).arg(package))).join("node_modules")
}

fn installed(package: &str, install: impl FnOnce(&Path) -> Result<(), String>) -> PathBuf {
    let tools = crate::target().join("tools");
    std::fs::create_dir_all(&tools).unwrap();
    // In CI this is a link to a directory that outlives the clone, and installed tools record their own path.
    let folder = tools.canonicalize().unwrap().join(package.replace("==", "-").replace(['@', '/'], "-"));
    let complete = folder.join("complete");
    made_once(&complete, || {
        if let Err(why) = install(&folder) {
            crate::cannot_run(&format!("{package} could not be installed\n{why}"));
        }
        File::create(&complete).unwrap();
    });
    folder
}

/// Calls `make` unless `file` exists. Tests that want the same file wait for each other.
fn made_once(file: &Path, make: impl FnOnce()) {
    std::fs::create_dir_all(file.parent().unwrap()).unwrap();
    let lock = File::create(file.with_extension("lock")).unwrap();
    lock.lock().unwrap();
    if !file.exists() {
        make();
    }
}

pub(crate) fn run(command: &mut Command) -> Result<(), String> {
    match command.output() {
        Ok(output) if output.status.success() => Ok(()),
        Ok(output) => Err(format!("{command:?}: {}", String::from_utf8_lossy(&output.stderr))),
        Err(error) => Err(format!("{command:?}: {error}")),
    }
}
