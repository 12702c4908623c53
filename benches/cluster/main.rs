//! Measurements of the whole system: `cargo bench --bench cluster`, or with names of parts: `-- proposer seats`.
//!
//! Parts: `disk`, `proposer`, `trap`, `quiet`, `newcomer`, `licensing`, `seats`, `queue`, `runs`, `first-runs`,
//! `rules`, `apply`, `reports`.
//! `--quick` makes few and short runs, to check that everything works. A slow result is no failure.
//! `-- headline PROGRAM` measures the figures of docs/performance.md; `benches/run` builds and runs it.
//! `-- compare PROGRAM_A PROGRAM_B` compares two programs in turns.

mod backlog;
mod compare;
mod disk;
mod etcd;
mod flood;
mod generator;
mod headline;
mod holders;
mod licensing;
mod newcomer;
mod postgres;
mod proposer;
mod queue;
mod report;
mod rest;
mod rules;
mod runs;
mod sample;
mod seats;
mod sites;
mod start;
mod system;
mod traffic;
mod turns;
mod usage;

use anyhow::Result;
use std::time::Duration;

const PARTS: [&str; 13] = [
    "disk",
    "proposer",
    "trap",
    "quiet",
    "newcomer",
    "licensing",
    "seats",
    "queue",
    "runs",
    "first-runs",
    "rules",
    "apply",
    "reports",
];

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> Result<()> {
    if let Some(directory) = std::env::var_os(runs::DIRECTORY) {
        return runs::child(directory.as_ref());
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    if let Ok(spec) = std::env::var(proposer::NODE) {
        return runtime.block_on(proposer::child(&spec));
    }
    let args: Vec<String> = std::env::args().skip(1).filter(|a| a != "--bench").collect();
    if args.first().is_some_and(|first| first == "compare") {
        return compare::run(&args, &runtime);
    }
    if args.first().is_some_and(|first| first == "headline") {
        return headline::run(&args);
    }
    let quick = args.iter().any(|a| a == "--quick");
    let parts: Vec<&str> = args.iter().map(String::as_str).filter(|a| *a != "--quick").collect();
    if let Some(unknown) = parts.iter().find(|p| !PARTS.contains(p)) {
        anyhow::bail!("{unknown} is not a part. Parts: {}", PARTS.join(", "));
    }
    let wanted = |part: &str| parts.is_empty() || parts.contains(&part);
    let (runs, seconds) = if quick { (1, 2) } else { (5, 5) };
    let time = Duration::from_secs(seconds);

    if wanted("disk") {
        report::print("The disk alone", &disk::measure(runs, time)?);
    }
    if wanted("proposer") {
        let rows = proposer::measure(runs, time)?;
        report::print("Proposer: two data nodes and a witness, gRPC over mTLS, durable on a quorum", &rows);
    }
    if wanted("trap") {
        let mut system = system::System::build()?;
        let kills = if quick { 2 } else { 30 };
        let gaps =
            (0..kills).map(|_| system::failover(&mut system, system::Cause::LaggingStandby)).collect::<Result<_>>()?;
        let row = seats::row("kill -9 to next license", "ms", gaps);
        report::print("Failover when the witness has the longest log", &[row]);
    }
    if wanted("quiet") {
        let time = Duration::from_secs(if quick { 10 } else { 600 });
        report::print("Stability at full load", &system::quiet(&system::System::build()?, time)?);
    }
    if wanted("newcomer") {
        let instances = if quick { 2_000 } else { 100_000 };
        report::print("A new node", &newcomer::measure(instances, runs.min(3))?);
    }
    if wanted("licensing") {
        report::print("Licensing at full size", &licensing::measure(&mut system::System::build()?, quick)?);
    }
    if wanted("seats") {
        report::print("Floating seats", &seats::measure(runs, time, quick)?);
    }
    if wanted("queue") {
        report::print("The queue for seats", &queue::measure(runs, quick)?);
    }
    if wanted("runs") {
        let rows = runs::measure(&[runs::Start::Unregistered, runs::Start::Registered], runs.min(3), quick)?;
        report::print("Checkouts that start at once, until all hold their seats", &rows);
    }
    if wanted("first-runs") {
        let rows = runs::measure(&[runs::Start::Registering], 1, quick)?;
        report::print("The same at the first start of a product that passes the connection string", &rows);
    }
    if wanted("rules") {
        turns::print(
            "Allocation rules: A has none, B has 1,000 and 10,000 group members",
            &rules::measure(runs, time)?,
        );
    }
    if wanted("apply") {
        turns::print("Rule files: B keeps applying 2,000 rules and 20,000 members", &rules::measure_apply(runs, time)?);
    }
    if wanted("reports") {
        report::print("Usage reports", &seats::reports(runs, quick)?);
    }
    Ok(())
}
