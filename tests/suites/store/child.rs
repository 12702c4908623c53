//! The store in a separate process. The tests kill it, cut its power, or fill its disk.
//!
//! It prints its promises: `@open LAST TERM` after a start, `@ack INDEX` when an entry is durable and applied, and
//! `@vote TERM` when a vote is saved. It prints `@low` or `@fatal WHY` when it must stop.

use super::support::*;
use license::Command;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftSnapshotBuilder, RaftStateMachine};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::fmt;
use std::io::{BufRead, BufReader, Lines};
use std::path::Path;
use std::process::{Child, ChildStdout, Stdio};
use store::*;

pub const DIR: &str = "LICRAFT_STORE_CHILD";
pub const SEED: &str = "LICRAFT_STORE_SEED";
pub const GROUPS: &str = "LICRAFT_STORE_GROUPS";
const RESERVE: &str = "LICRAFT_STORE_RESERVE";

/// Exit statuses of the child.
pub const DONE: i32 = 0;
pub const CANNOT_OPEN: i32 = 70;
pub const FATAL: i32 = 71;
pub const WRONG: i32 = 72;
pub const LOW: i32 = 73;

/// A running child, which is killed when dropped.
pub struct Worker {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

/// The promises of the store so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Promises {
    pub acknowledged: Option<u64>,
    pub vote: u64,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Said {
    Open { last: Option<u64>, vote: u64 },
    Acknowledged(u64),
    Voted(u64),
    Other(String),
}

impl fmt::Display for Said {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Open { last: Some(last), vote } => write!(f, "open {last} {vote}"),
            Self::Open { last: None, vote } => write!(f, "open none {vote}"),
            Self::Acknowledged(index) => write!(f, "ack {index}"),
            Self::Voted(term) => write!(f, "vote {term}"),
            Self::Other(said) => f.write_str(said),
        }
    }
}

impl Worker {
    pub fn start(dir: &Path, seed: u64, groups: u64, reserve: u64) -> Self {
        Self::run("store::child::child", dir, seed, groups, reserve)
    }

    /// As [`Self::start`], for central's store.
    pub fn start_central(dir: &Path, seed: u64, commits: u64) -> Self {
        Self::run("store::central::child", dir, seed, commits, 0)
    }

    fn run(test: &str, dir: &Path, seed: u64, groups: u64, reserve: u64) -> Self {
        let mut command = std::process::Command::new(std::env::current_exe().unwrap());
        command.args(["--exact", test, "--ignored", "--nocapture"]);
        command.env(DIR, dir).env(SEED, seed.to_string()).env(GROUPS, groups.to_string());
        command.env(RESERVE, reserve.to_string()).env_remove("RUST_BACKTRACE");
        let mut child = command
            .stdout(Stdio::piped())
            .stderr(if std::env::var_os("LICRAFT_CRASH_STDERR").is_some() { Stdio::inherit() } else { Stdio::null() })
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        Self { child, lines }
    }

    /// The next message, or none after the end of the child.
    pub fn next(&mut self) -> Option<Said> {
        loop {
            let line = self.lines.next()?.ok()?;
            let Some((_, said)) = line.split_once('@') else { continue };
            let words: Vec<&str> = said.split(' ').collect();
            return Some(match words[..] {
                ["open", last, vote] => Said::Open { last: last.parse().ok(), vote: vote.parse().unwrap() },
                ["ack", index] => Said::Acknowledged(index.parse().unwrap()),
                ["vote", term] => Said::Voted(term.parse().unwrap()),
                _ => Said::Other(said.to_owned()),
            });
        }
    }

    pub fn kill(&mut self) {
        self.child.kill().unwrap();
    }

    /// The exit status, or none if the child was killed.
    pub fn wait(&mut self) -> Option<i32> {
        self.child.wait().unwrap().code()
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Promises {
    /// Records a message. The tests look for a store that opens with less than it has promised.
    pub fn hear(&mut self, said: &Said) -> Result<(), String> {
        match said {
            Said::Open { last, .. } if *last < self.acknowledged => {
                return Err(format!("entry {:?} was acknowledged, but only {last:?} is left", self.acknowledged));
            }
            Said::Open { vote, .. } if *vote < self.vote => {
                return Err(format!("a vote in term {} was promised, but {vote} is left", self.vote));
            }
            Said::Open { .. } | Said::Other(_) => {}
            Said::Acknowledged(index) => self.acknowledged = Some(*index),
            Said::Voted(term) => self.vote = *term,
        }
        Ok(())
    }
}

#[test]
#[ignore = "run by other tests in a separate process"]
fn child() {
    let Some(dir) = std::env::var_os(DIR) else { return };
    let number = |name| std::env::var(name).unwrap().parse::<u64>().unwrap();
    let options = StoreOptions { disk_reserve_bytes: number(RESERVE), ..options() };
    let say = |said| println!("@{said}");
    std::process::exit(runtime().block_on(work(Path::new(&dir), options, number(SEED), number(GROUPS), say)));
}

/// Opens the store in `dir`, checks it, and writes this many groups of entries, among many other operations. Reports
/// all promises to `say`, and returns the exit status.
pub async fn work(dir: &Path, options: StoreOptions, seed: u64, groups: u64, mut say: impl FnMut(Said)) -> i32 {
    // Small segments, so that there are many.
    let mut node = match Node::open(dir, StoreOptions { segment_bytes: 8 << 10, ..options }) {
        Ok(node) => node,
        Err(error) => {
            say(Said::Other(format!("error {error}")));
            return CANNOT_OPEN;
        }
    };
    let mut random = StdRng::seed_from_u64(seed);
    match run(&mut node, &mut random, groups, &mut say).await {
        Ok(status) => {
            node.close();
            status
        }
        Err(error) => {
            say(Said::Other(format!("fatal {error}")));
            // The store must report its failure itself, otherwise its owner would continue.
            let failed = matches!(node.handle.health(), StoreHealth::Failed { .. });
            if failed { FATAL } else { WRONG }
        }
    }
}

async fn run(node: &mut Node, random: &mut StdRng, groups: u64, say: &mut impl FnMut(Said)) -> std::io::Result<i32> {
    node.recover().await?;
    let mut next = match catch_up(node).await? {
        Ok(next) => next,
        Err(wrong) => {
            say(Said::Other(wrong));
            return Ok(WRONG);
        }
    };
    let mut term = node.log.get_log_reader().await.read_vote().await?.map_or(0, |vote| vote.leader_id.term);
    say(Said::Open { last: next.checked_sub(1), vote: term });
    for group in 0..groups {
        if matches!(node.handle.health(), StoreHealth::DiskLow { .. }) {
            say(Said::Other("low".into()));
            return Ok(LOW);
        }
        if random.random_bool(0.1) {
            // An entry of a leader that lost: never committed, and truncated by the next leader.
            let mut lost = commands(next);
            lost[0].command = Command::DigestMark { nonce: group };
            node.append(vec![entry_with(1, next, lost)]).await?;
            node.log.truncate_after(next.checked_sub(1).map(|last| log_id(1, last))).await?;
        }
        let entries: Vec<Entry> = (next..next + random.random_range(1..24)).map(|index| entry(1, index)).collect();
        next += entries.len() as u64;
        node.write(entries).await?;
        say(Said::Acknowledged(next - 1));
        if random.random_bool(0.1) {
            term += 1;
            node.log.save_vote(&Vote::new(term, 1)).await?;
            say(Said::Voted(term));
        }
        if random.random_bool(0.05) {
            let snapshot = node.machine.get_snapshot_builder().await.build_snapshot().await?;
            if random.random_bool(0.5) {
                node.machine.install_snapshot(&snapshot.meta, snapshot.snapshot).await?;
            }
            node.log.purge(log_id(1, next.saturating_sub(20))).await?;
        }
        if random.random_bool(0.1) {
            node.handle.flush_image().await?;
        }
    }
    Ok(DONE)
}

/// Applies all entries of the log except those of a leader that lost, and checks the state. Returns the next index, or
/// an error if the state is not the result of these entries.
async fn catch_up(node: &mut Node) -> std::io::Result<Result<u64, String>> {
    let applied = node.handle.applied().borrow().map_or(0, |id| id.index + 1);
    let held = node.log.get_log_reader().await.try_get_log_entries(applied..).await?;
    let right: Vec<Entry> = held.iter().filter(|held| **held == entry(1, held.log_id.index)).cloned().collect();
    let next = applied + right.len() as u64;
    if right.len() < held.len() {
        node.log.truncate_after(next.checked_sub(1).map(|last| log_id(1, last))).await?;
    }
    if !right.is_empty() {
        node.apply(right).await?;
    }
    let state = node.handle.state();
    let is_right = next == 0 || is_expected(&state, next - 1);
    if !is_right || !state.check().is_empty() {
        return Ok(Err(format!("wrong state after {next} entries: {:?}", state.check())));
    }
    Ok(Ok(next))
}
