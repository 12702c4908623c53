//! Runs that start at once from one state directory, against as many jobs. Each is a process of this program with a
//! real checkout. The time starts when all processes are loaded, and ends when the last one holds its seat.

use super::queue::{Jobs, one};
use super::report::Row;
use super::seats::{in_use, row};
use super::system::System;
use anyhow::{Context, Result, ensure};
use client::{Checkout, Setup};
use serde_json::Value;
use std::io::{PipeReader, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::{Duration, Instant};

/// The variable that makes this program a checkout with this state directory.
pub const DIRECTORY: &str = "LICRAFT_BENCH_DIRECTORY";
const TAG: &str = "SOLVER";
const CHECKOUTS: usize = 500;
/// No checkout renews while others start.
const LEASE: u64 = 600;
const PATIENCE: Duration = Duration::from_secs(60);

/// How a burst of checkouts finds the server.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Start {
    /// `LICRAFT_CONNECTION` has a token for jobs.
    Jobs,
    /// It has an ordinary token, and the directory is empty.
    Unregistered,
    /// An earlier start has registered the directory.
    Registered,
    /// The product passes the connection string, and so registers the empty directory.
    Registering,
}

impl Start {
    const fn name(self) -> &'static str {
        match self {
            Self::Jobs => "jobs",
            Self::Unregistered => "runs, in a directory that is not registered",
            Self::Registered => "runs, in a registered directory",
            Self::Registering => "runs that register their directory",
        }
    }
}

struct Site {
    system: System,
    jobs: Jobs,
    /// The connection string with an ordinary token.
    connection: String,
    /// The vendor root, as PEM.
    root: String,
}

/// The kinds of runs take turns with jobs. Each ratio is to the jobs of the same round.
pub fn measure(starts: &[Start], rounds: usize, quick: bool) -> Result<Vec<Row>> {
    let count = if quick { 20 } else { CHECKOUTS };
    let site = Site::new()?;
    let mut jobs = Vec::new();
    let mut runs = vec![Vec::new(); starts.len()];
    for round in 0..rounds {
        jobs.push(site.burst(Start::Jobs, &site.directory(format!("jobs-{round}")), count)?);
        for (n, start) in starts.iter().enumerate() {
            let directory = site.directory(format!("runs-{round}-{n}"));
            if *start == Start::Registered {
                site.burst(Start::Registering, &directory, 1)?;
            }
            runs[n].push(site.burst(*start, &directory, count)?);
        }
    }
    let mut rows = vec![row(&format!("{count} {}", Start::Jobs.name()), "s", jobs.clone())];
    for (start, seconds) in starts.iter().zip(runs) {
        let ratios = seconds.iter().zip(&jobs).map(|(runs, jobs)| runs / jobs).collect();
        rows.push(row(&format!("{count} {}", start.name()), "s", seconds));
        rows.push(row("  ratio to jobs (target: at most 2)", "×", ratios));
    }
    Ok(rows)
}

impl Site {
    fn new() -> Result<Self> {
        let mut system = System::build()?;
        // A release that fails leaves its seat in use, and must not make a later checkout wait.
        let quantity = 100 * CHECKOUTS;
        let order = format!(
            "entitle --license {TAG} --name {TAG} --quantity {quantity} --perpetual --overage refuse --lease {LEASE} \
             --counted-by run"
        );
        let to = ["--smart-account", "Example Corp", "--virtual-account", "Headquarters"];
        system.central(&Vec::from_iter(order.split(' ').chain(to)))?;
        let jobs = Jobs::new(&mut system, &[], LEASE)?;
        let token: Value =
            serde_json::from_slice(&system.run(&["token", "create", "--max-uses", "0", "-o", "json"])?)?;
        let connection = token["connection"].as_str().context("the token has no connection string")?.to_owned();
        let root = std::fs::read_to_string(system.demo().join("central/vendor-root.pem"))?;
        Ok(Self { system, jobs, connection, root })
    }

    fn directory(&self, name: String) -> PathBuf {
        self.system.demo().join(name)
    }

    /// Returns the seconds until all hold their seats.
    fn burst(&self, start: Start, directory: &Path, count: usize) -> Result<f64> {
        let before = in_use(&self.system, TAG)?;
        let (gate, opener) = std::io::pipe()?;
        let spawned = (0..count).map(|_| self.spawn(start, directory, &gate));
        let (children, sockets): (Vec<_>, Vec<_>) = spawned.collect::<Result<_>>()?;
        let hear_from_all =
            || sockets.iter().try_for_each(|mut socket| socket.read_exact(&mut [0]).context("a checkout has failed"));
        hear_from_all()?;
        let begun = Instant::now();
        drop(opener);
        hear_from_all()?;
        let seconds = begun.elapsed().as_secs_f64();
        let counted = in_use(&self.system, TAG)? - before;
        drop(sockets);
        for mut child in children {
            ensure!(child.wait()?.success(), "a checkout has not released its seat");
        }
        ensure!(counted as usize == count, "the server has counted {counted} seats for {count} {}", start.name());
        Ok(seconds)
    }

    fn spawn(&self, start: Start, directory: &Path, gate: &PipeReader) -> Result<(Child, UnixStream)> {
        let (socket, childs_socket) = UnixStream::pair()?;
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["pid=SOLVER", "software_version=1", &format!("root={}", self.root)]);
        match start {
            Start::Jobs => command.env("LICRAFT_CONNECTION", self.jobs.connection()?),
            Start::Unregistered | Start::Registered => command.env("LICRAFT_CONNECTION", &self.connection),
            Start::Registering => command.arg(format!("connection={}", self.connection)),
        };
        command.env(DIRECTORY, directory).stdin(gate.try_clone()?).stdout(OwnedFd::from(childs_socket));
        Ok((command.spawn()?, socket))
    }
}

/// One checkout, with its settings as arguments. It starts when its standard input is closed. Its standard output is a
/// socket, to which it writes a byte when it is loaded and another when it has its seat. It ends with that socket.
pub fn child(directory: &Path) -> Result<()> {
    let settings = Vec::from_iter(std::env::args().skip(1));
    let mut parent = UnixStream::from(std::io::stdout().as_fd().try_clone_to_owned()?);
    parent.write_all(&[0])?;
    std::io::stdin().read_to_end(&mut Vec::new())?;
    let setup = Setup::parse(settings.iter().map(String::as_str))?;
    let checkout = Checkout::new(Some(directory), setup, one(TAG), PATIENCE)?;
    parent.write_all(&[0])?;
    parent.read_to_end(&mut Vec::new())?;
    Ok(checkout.release()?)
}
