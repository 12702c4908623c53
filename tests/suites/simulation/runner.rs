//! Runs seeds, one on each CPU at a time, and reports those that fail.

use crate::world::{BINARY, CLIENT_HOST, LOG_MARK, OLDER_BINARY};
use crate::{Options, agents, moments, story};
use anyhow::{Context, Result, anyhow, ensure};
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};
use simulator::Outcome;
use std::fs::File;
use std::process::{Command, ExitCode, Stdio};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

/// The short trace of a failure has this many of the last events, and of the last log lines.
const LAST_EVENTS: usize = 25;
const LAST_LOG_LINES: usize = 12;
/// The usual filter, without a line for each license, or about central, which runs only during the set-up.
const LOG_FILTER: &str = "info,openraft=off,sled=warn,licraft_telemetry::news=off,licraft_node::sync=error";

#[derive(Default)]
struct Totals {
    started: AtomicU64,
    failed: AtomicU64,
    simulated_ms: AtomicU64,
}

pub fn run(options: &Options) -> Result<ExitCode> {
    let began = Instant::now();
    let totals = &Totals::default();
    let allowed = sched_getaffinity(None)?;
    let cpus: Vec<usize> = (0..CpuSet::MAX_CPU).filter(|cpu| allowed.is_set(*cpu)).collect();
    std::thread::scope(|scope| {
        let workers: Vec<_> = cpus.iter().map(|cpu| scope.spawn(move || work(*cpu, options, totals))).collect();
        workers.into_iter().try_for_each(|worker| worker.join().map_err(|_| anyhow!("the simulator panicked"))?)
    })?;
    let failed = totals.failed.load(Relaxed);
    let simulated = totals.simulated_ms.load(Relaxed) / 1_000;
    let speed = simulated as f64 / began.elapsed().as_secs_f64();
    println!("{simulated} s simulated at {speed:.1} times real time; {failed} of {} seeds failed", options.runs());
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn work(cpu: usize, options: &Options, totals: &Totals) -> Result<()> {
    let mut only = CpuSet::new();
    only.set(cpu);
    sched_setaffinity(None, &only)?;
    loop {
        let index = totals.started.fetch_add(1, Relaxed);
        if index >= options.runs() {
            return Ok(());
        }
        let seed = options.seed.wrapping_add(index % options.seeds);
        let story = Vec::from_iter(options.story.get(usize::try_from(index / options.seeds)?).cloned());
        let options = &Options { story, ..options.clone() };
        let (mut outcome, trace) = simulate(options, seed)?;
        totals.simulated_ms.fetch_add(outcome.simulated.as_millis().try_into()?, Relaxed);
        if options.twice && outcome.result.is_ok() {
            outcome.result = compare_with_replay(options, seed, outcome.schedule, &trace);
        }
        if options.trace {
            print!("{trace}");
        }
        if let Err(error) = outcome.result {
            totals.failed.fetch_add(1, Relaxed);
            let excerpt = if options.trace { String::new() } else { shorten(&trace) };
            let mut replay = options.arguments(seed);
            replay.extend(options.story.iter().map(|story| format!("--story={}", story.display())));
            replay.extend(options.binary.iter().map(|binary| format!("--binary={}", binary.display())));
            replay.extend(options.older.iter().map(|binary| format!("--older={}", binary.display())));
            println!(
                "{excerpt}Seed {seed} failed at {:.3} s: {error:#}\nReplay: tests/simulate {} --trace\n",
                outcome.simulated.as_secs_f64(),
                replay.join(" ")
            );
        }
    }
}

fn compare_with_replay(options: &Options, seed: u64, schedule: u64, trace: &str) -> Result<()> {
    let (replay, replay_trace) = simulate(options, seed)?;
    for (first, second) in trace.lines().zip(replay_trace.lines()) {
        ensure!(first == second, "the replay differs:\n{first}\n{second}");
    }
    ensure!(replay.schedule == schedule, "the replay has another thread schedule");
    Ok(())
}

fn simulate(options: &Options, seed: u64) -> Result<(Outcome, String)> {
    let this = std::env::current_exe()?;
    // Cargo documents that an example is in `target/PROFILE/examples`.
    let build = this.ancestors().nth(2).context("this program is not in a directory of Cargo")?;
    let binary = options.binary.clone().unwrap_or_else(|| build.join("licraft"));
    let binary =
        binary.canonicalize().with_context(|| format!("{} is missing; use tests/simulate", binary.display()))?;
    let directory = tempfile::tempdir()?;
    // Through links, the processes see the same paths in every checkout.
    std::os::unix::fs::symlink(binary, directory.path().join(BINARY))?;
    std::os::unix::fs::symlink(this.with_file_name("libpreload.so"), directory.path().join("preload.so"))?;
    std::os::unix::fs::symlink(&this, directory.path().join(agents::PROGRAM))?;
    if let Some(older) = &options.older {
        let older = older.canonicalize().with_context(|| format!("{} is missing", older.display()))?;
        std::os::unix::fs::symlink(older, directory.path().join(OLDER_BINARY))?;
    }
    for path in &options.story {
        std::fs::copy(path, directory.path().join(story::FILE))
            .with_context(|| format!("reading {}", path.display()))?;
    }
    let trace_path = directory.path().join("trace");
    let trace = File::create(&trace_path)?;
    let mut scenario = Command::new(&this);
    scenario.args(options.arguments(seed)).current_dir(&directory).env_clear();
    scenario.env(simulator::protocol::HOST_VARIABLE, CLIENT_HOST.to_string());
    let filter = std::env::var("LICRAFT_LOG").unwrap_or_else(|_| LOG_FILTER.into());
    scenario.env("LICRAFT_LOG", format!("{filter},{}", moments::LOG_DIRECTIVES));
    scenario.stdin(Stdio::null()).stdout(trace.try_clone()?).stderr(trace);
    let outcome = simulator::run(scenario, "./preload.so".as_ref(), seed)?;
    Ok((outcome, std::fs::read_to_string(trace_path)?))
}

/// Keeps the first line, which describes the cluster.
fn shorten(trace: &str) -> String {
    let (logs, events): (Vec<_>, Vec<_>) = trace.lines().enumerate().partition(|(_, line)| line.contains(LOG_MARK));
    let mut kept: Vec<_> = events.iter().skip(1).rev().take(LAST_EVENTS).chain(events.first()).collect();
    kept.extend(logs.iter().rev().take(LAST_LOG_LINES));
    kept.sort();
    kept.into_iter().map(|(_, line)| format!("{line}\n")).collect()
}
