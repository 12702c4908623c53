//! The program that the next start of this node would run: where it is, and whether it works.

use anyhow::{Context, Result, ensure};
use calls::Build;
use license::DATA_VERSION;
use machine::{Host, Installed};
use serde::Deserialize;
use std::ffi::OsStr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::process::Command;

/// Passes the path on to a process that is started as [`RUNNING`].
pub const PATH_VARIABLE: &str = "LICRAFT_INSTALLED";
/// The program of this process, also when its file was replaced.
pub const RUNNING: &str = "/proc/self/exe";

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The cause of a problem may be elsewhere, as in a library or in the node file.
const RETRY: Duration = Duration::from_secs(30);
/// A program answers in milliseconds, and from a slow disk in seconds.
const PATIENCE: Duration = Duration::from_secs(20);
/// A problem is part of each report to the other nodes.
const LONGEST_PROBLEM: usize = 300;
/// A program that does not tell reads at least the data of release 0.1.
const UNTOLD_DATA_VERSION: u64 = 2;

#[derive(Clone, Debug)]
pub struct Installation {
    /// Its links are not followed, because a new link is also a way to install.
    pub program: PathBuf,
    pub node_file: PathBuf,
}

/// The output of `version -o json`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Version {
    version: String,
    commit: Option<String>,
    data_version: Option<u64>,
}

impl Installation {
    /// Call it at the start of the process, before the program can be replaced.
    pub fn find(node_file: &Path) -> Result<Self> {
        let known = std::env::var_os(PATH_VARIABLE).map(PathBuf::from).or_else(as_started);
        let program = known.map_or_else(std::env::current_exe, std::path::absolute);
        Ok(Self { program: program.context("finding the file of this binary")?, node_file: node_file.to_owned() })
    }

    /// Reports the installed program from now on.
    pub async fn watch(self, host: Arc<Host>) {
        let mut seen = file_at(&self.program);
        let mut retry = self.report(&host).await.problem.map(|_| Instant::now() + RETRY);
        tokio::spawn(async move {
            loop {
                tokio::time::sleep(LOOK_EVERY).await;
                let file = file_at(&self.program);
                if file != seen || retry.is_some_and(|at| at <= Instant::now()) {
                    seen = file;
                    retry = self.report(&host).await.problem.map(|_| Instant::now() + RETRY);
                }
            }
        });
    }

    /// Tries the installed program now, and tells the other nodes.
    pub async fn report(&self, host: &Host) -> Installed {
        let commit = known(Build::this().map(|build| build.commit.to_owned()));
        let installed = if is_running(&self.program) {
            let version = env!("CARGO_PKG_VERSION").into();
            Installed { version, commit: commit.clone(), data_version: DATA_VERSION, ..Installed::default() }
        } else {
            let mut other = Installed { needs_restart: true, ..Installed::default() };
            if let Err(error) = self.try_out(&mut other).await {
                let words = format!("{error:#}").split_whitespace().collect::<Vec<_>>().join(" ");
                other.problem = Some(words.chars().take(LONGEST_PROBLEM).collect());
            }
            other
        };
        host.change_program(|program| (program.commit, program.installed) = (commit, Some(installed.clone())));
        installed
    }

    async fn try_out(&self, found: &mut Installed) -> Result<()> {
        let path = self.program.display();
        let told = self.run(&["version", "-o", "json"].map(OsStr::new)).await;
        let told = told.with_context(|| format!("{path} does not start"))?;
        let told: Version = serde_json::from_slice(&told).with_context(|| format!("{path} tells no version"))?;
        (found.version, found.commit) = (told.version, known(told.commit));
        found.data_version = told.data_version.unwrap_or(UNTOLD_DATA_VERSION);
        let check = ["node".as_ref(), "--check".as_ref(), "--config".as_ref(), self.node_file.as_os_str()];
        self.run(&check).await.map(drop).with_context(|| format!("{path} rejects the configuration file"))
    }

    /// The program runs with the user, the limits and the variables of the node.
    async fn run(&self, args: &[&OsStr]) -> Result<Vec<u8>> {
        let mut command = Command::new(&self.program);
        // With this variable of the demo, it would find that it has the wrong parent.
        command.args(args).env_remove("LICRAFT_END_WITH_PARENT").stdin(Stdio::null()).kill_on_drop(true);
        let output = tokio::time::timeout(PATIENCE, command.output()).await.ok().context("it hangs")??;
        ensure!(output.status.success(), "{} ({})", String::from_utf8_lossy(&output.stderr), output.status);
        Ok(output.stdout)
    }
}

/// The path by which this process was started, as a shell finds it.
fn as_started() -> Option<PathBuf> {
    let name = PathBuf::from(std::env::args_os().next()?);
    if name.components().count() > 1 {
        return is_running(&name).then_some(name);
    }
    let folders = std::env::var_os("PATH")?;
    std::env::split_paths(&folders).map(|folder| folder.join(&name)).find(|path| is_running(path))
}

fn is_running(path: &Path) -> bool {
    file_at(path).is_some_and(|file| Some(file) == file_at(RUNNING.as_ref()))
}

/// Tells files apart. Without the device, because an overlay shows two for one file.
fn file_at(path: &Path) -> Option<(u64, u64, i64, i64)> {
    std::fs::metadata(path).ok().map(|file| (file.ino(), file.len(), file.mtime(), file.mtime_nsec()))
}

/// See [`Build::commit`].
fn known(commit: Option<String>) -> Option<String> {
    commit.filter(|commit| commit != "unknown")
}
