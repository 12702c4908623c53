//! Measurements of the whole system: `cargo bench --bench cluster`, or with names of parts: `-- proposer https`.
//!
//! Parts: `disk`, `proposer`, `https`, `failover`, `trap`, `quiet`, `scale`, `licensing`, `seats`, `reports`,
//! `queue`, `rules`, `postgres`, `etcd`.
//! `--quick` makes few and short runs, to check that everything works. A slow result is no failure.
//! `-- compare PROGRAM_A PROGRAM_B` compares two programs in turns.

mod compare;
mod disk;
mod etcd;
mod flood;
mod licensing;
mod newcomer;
mod postgres;
mod proposer;
mod queue;
mod report;
mod rest;
mod rules;
mod seats;
mod system;
mod turns;

use anyhow::Result;
use std::time::Duration;

const PARTS: [&str; 14] = [
    "disk",
    "proposer",
    "https",
    "failover",
    "trap",
    "quiet",
    "scale",
    "licensing",
    "seats",
    "queue",
    "rules",
    "reports",
    "postgres",
    "etcd",
];

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    if let Ok(spec) = std::env::var(proposer::NODE) {
        return runtime.block_on(proposer::child(&spec));
    }
    let args: Vec<String> = std::env::args().skip(1).filter(|a| a != "--bench").collect();
    if args.first().is_some_and(|first| first == "compare") {
        return compare::run(&args, &runtime);
    }
    if let [first, program] = args.as_slice()
        && first == "idle"
    {
        return compare::idle_beside_etcd(std::path::Path::new(program), &runtime);
    }
    if let [first, program, older] = args.as_slice()
        && first == "proof"
    {
        return compare::proof(program.as_ref(), older.as_ref());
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
    let mut ours = Vec::new();
    if wanted("proposer") {
        ours = proposer::measure(runs, time)?;
        report::print("Proposer: two data nodes and a witness, gRPC over mTLS, durable on a quorum", &ours);
    }
    if ["https", "failover", "trap", "quiet", "scale"].iter().any(|p| wanted(p)) {
        whole_system(&wanted, quick, runs, time)?;
    }
    if wanted("licensing") {
        // A new system, because the earlier parts leave products behind.
        report::print("Licensing at full size", &licensing::measure(&mut system::System::build()?, quick)?);
    }
    if wanted("seats") {
        report::print("Floating seats", &seats::measure(runs, time, quick)?);
    }
    if wanted("queue") {
        report::print("The queue for seats", &queue::measure(runs, quick)?);
    }
    if wanted("rules") {
        turns::print(
            "Allocation rules: A has none, B has 1,000 and 10,000 group members",
            &rules::measure(runs, time)?,
        );
    }
    if wanted("reports") {
        report::print("Usage reports", &seats::reports(runs, quick)?);
    }
    if wanted("postgres") {
        match postgres::measure(runs, time)? {
            Some(rows) => {
                report::print("PostgreSQL at the same work", &rows);
                report::ratios("PostgreSQL", &ours, &rows, &pairs(postgres::hot_pool));
            }
            None => println!("PostgreSQL is not installed (Debian: postgresql): no comparison"),
        }
    }
    if wanted("etcd") {
        match runtime.block_on(etcd::measure(runs, time))? {
            Some(rows) => {
                report::print("etcd at the same work", &rows);
                report::ratios("etcd", &ours, &rows, &pairs(etcd::hot_pool));
            }
            None => println!("etcd is not installed (Debian: etcd-server): no comparison"),
        }
    }
    Ok(())
}

/// The same work on one hot pool, by licraft and by the other system.
fn pairs(theirs: fn(usize) -> String) -> Vec<report::Pair> {
    [1, 16, 64].map(|n| report::Pair { ours: proposer::hot_pool(n), theirs: theirs(n) }).into()
}

fn whole_system(wanted: &dyn Fn(&str) -> bool, quick: bool, runs: usize, time: Duration) -> Result<()> {
    let mut system = system::System::build()?;
    let kills = if quick { 2 } else { 30 };
    if wanted("https") {
        report::print("Products: HTTPS at the virtual address", &system::https(&system, runs, time)?);
    }
    if wanted("failover") {
        report::print("Failover by time-out", &system::failover(&mut system, kills, false)?);
    }
    if wanted("trap") {
        report::print("Failover when the witness has the longest log", &system::failover(&mut system, kills, true)?);
    }
    if wanted("quiet") {
        let time = Duration::from_secs(if quick { 10 } else { 600 });
        report::print("Stability at full load", &system::quiet(&system, time)?);
    }
    if wanted("scale") {
        let instances = if quick { 2_000 } else { 100_000 };
        report::print("Scale", &system::scale(&mut system, instances)?);
        drop(system);
        report::print("Scale: a newcomer", &newcomer::measure(instances as u64, if quick { 1 } else { 3 })?);
    }
    Ok(())
}
