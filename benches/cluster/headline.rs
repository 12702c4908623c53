//! The run behind docs/performance.md: licraft beside an older build, PostgreSQL and etcd. Writes tables and a chart.

mod chart;
mod cost;
mod failover;
mod growth;
mod holders;
mod host_failure;
mod lists;
mod peers;
mod sides;
mod takeover;

use crate::generator::Generator;
use crate::report::table;
use crate::system::{BASE, System, version};
use crate::{etcd, postgres, usage};
use anyhow::{Context, Result, anyhow, ensure};
use clap::{Parser, ValueEnum};
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

const TABLES: &str = "headline.md";
const CHART: &str = "latency.svg";
/// The load generator shares the CPUs with the nodes, so it verifies only one response in twenty.
const VERIFY_FEW: &str = "--verify 0.05";
const LOADS: [Load; 3] = [
    Load { name: "1 client", clients: 1, options: "" },
    Load { name: "64 clients", clients: 64, options: "" },
    Load { name: "64 clients, new connections", clients: 64, options: "--reconnect --full-handshake" },
];

/// A load of authorizations. Without options, each client keeps its connection.
struct Load {
    name: &'static str,
    clients: usize,
    options: &'static str,
}

/// Measures a licraft binary beside PostgreSQL and etcd, and writes headline.md and latency.svg.
#[derive(Parser)]
#[command(bin_name = "cluster headline")]
struct Args {
    /// The binary to measure. It also generates the load for the baseline.
    program: PathBuf,
    /// Default: all.
    parts: Vec<Part>,
    /// An older binary, for the parts cost, holders, takeover and failover.
    #[arg(long, value_name = "OLDER")]
    baseline: Option<PathBuf>,
    /// The binary of benches/signed_postgres, for the part peers.
    #[arg(long, value_name = "SERVICE")]
    signed_postgres: Option<PathBuf>,
    /// A directory with the Python SDK, for the part takeover.
    #[arg(long, value_name = "DIR")]
    python_sdk: Option<PathBuf>,
    /// The same for the baseline.
    #[arg(long, value_name = "DIR")]
    baseline_python_sdk: Option<PathBuf>,
    /// The directory for the results.
    #[arg(long, value_name = "DIR", default_value = "target/headline")]
    out: PathBuf,
    /// One round with little data, to check that everything works.
    #[arg(long)]
    quick: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
enum Part {
    Peers,
    Cost,
    Holders,
    Takeover,
    Failover,
    Growth,
    Lists,
}

/// The settings that all parts share.
struct Run {
    args: Args,
    /// Drives the clients of etcd and of the lists.
    runtime: Runtime,
}

/// Nearly empty clusters that the parts share. They are stopped between their turns.
struct Clusters {
    licraft: System,
    baseline: Option<System>,
}

impl Run {
    fn rounds(&self, full: usize) -> usize {
        if self.args.quick { 1 } else { full }
    }

    /// The length of one measurement. It is short, so that all sides of a round meet the same machine.
    fn time(&self) -> Duration {
        Duration::from_secs(if self.args.quick { 1 } else { 2 })
    }

    /// The options of `licraft agent simulate` for one measurement.
    fn load_options(&self) -> String {
        format!("{VERIFY_FEW} --duration {}", self.time().as_secs())
    }

    /// Creates a running cluster of `program`, with ports from `base` on.
    fn cluster(&self, program: &Path, base: u16) -> Result<System> {
        let system = System::of(program.to_owned(), self.args.program.clone(), base);
        let system = system.with_context(|| format!("starting a cluster of {}", program.display()))?;
        system.normal()?;
        Ok(system)
    }

    /// Creates a cluster that runs only during its turns.
    fn stopped_cluster(&self, program: &Path, base: u16) -> Result<System> {
        let mut system = self.cluster(program, base)?;
        system.kill_all()?;
        Ok(system)
    }
}

fn warm_up(generator: &Generator) -> Result<()> {
    generator.authorize(64, &format!("{VERIFY_FEW} --duration 0.5")).map(drop)
}

/// `args` starts with the word `headline`.
pub fn run(args: &[String]) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let run = Run { args: Args::parse_from(args), runtime };
    let Args { parts, out, .. } = &run.args;
    let facts = facts(&run.args)?;
    fs::create_dir_all(out).with_context(|| format!("creating {}", out.display()))?;
    net::raise_file_limit();

    let began = Instant::now();
    let baseline = run.args.baseline.as_ref().map(|older| run.stopped_cluster(older, BASE + 200)).transpose()?;
    let mut clusters = Clusters { licraft: run.stopped_cluster(&run.args.program, BASE + 100)?, baseline };
    let mut sections = Vec::new();
    let mut failed = Vec::new();
    let mut grown = None;
    for part in Part::value_variants().iter().filter(|part| parts.is_empty() || parts.contains(part)) {
        eprintln!("[{} s] {part:?}", began.elapsed().as_secs());
        let measure = || match part {
            Part::Peers => peers::measure(&run, &mut clusters.licraft),
            Part::Cost => cost::measure(&run, &mut clusters),
            Part::Holders => holders::measure(&run),
            Part::Takeover => takeover::measure(&run),
            Part::Failover => failover::measure(&run, &mut clusters),
            Part::Growth => growth::measure(&run, &mut clusters.licraft).map(|(section, installation)| {
                grown = Some(installation);
                section
            }),
            Part::Lists => lists::measure(&run, grown.take()),
        };
        // A failure does not discard the other parts of a long run. The network lab reports its failures by panicking.
        let result = catch_unwind(AssertUnwindSafe(measure)).unwrap_or_else(|_| Err(anyhow!("the part panicked")));
        let section = result.unwrap_or_else(|error| {
            eprintln!("error: {error:#}");
            failed.push(part);
            format!("### {part:?}\n\nThis part failed.\n")
        });
        println!("{section}");
        sections.push(section);
        write(&run.args, &facts, began.elapsed(), &sections)?;
    }
    eprintln!("[{} s] Wrote {}", began.elapsed().as_secs(), out.join(TABLES).display());
    ensure!(failed.is_empty(), "these parts failed: {failed:?}");
    Ok(())
}

/// Writes the results so far.
fn write(args: &Args, facts: &[(&str, String)], elapsed: Duration, sections: &[String]) -> Result<()> {
    let caveat = if args.quick { ", with `--quick`: too short for reliable figures" } else { "" };
    let duration = ("duration", format!("{:.1} minutes{caveat}", elapsed.as_secs_f64() / 60.0));
    let rows = facts.iter().chain([&duration]).map(|(name, value)| vec![name.to_string(), value.clone()]);
    let facts = table(&["this run", ""], rows);
    let text = format!("<!-- headline:begin -->\n\n{facts}\n{}\n<!-- headline:end -->\n", sections.join("\n"));
    let path = args.out.join(TABLES);
    fs::write(&path, text).with_context(|| format!("writing {}", path.display()))
}

/// What is measured, and on which machine.
fn facts(args: &Args) -> Result<Vec<(&'static str, String)>> {
    let mut facts = vec![("binary", version(&args.program)?)];
    if let Some(baseline) = &args.baseline {
        facts.push(("baseline", version(baseline)?));
    }
    let postgres = postgres::version().unwrap_or_else(|| "no PostgreSQL (Debian: `postgresql`)".into());
    let etcd = etcd::version().unwrap_or_else(|| "no etcd (Debian: `etcd-server`)".into());
    facts.push(("peers", format!("{postgres}, {etcd}")));
    facts.push(("machine", machine()?));
    for (name, value) in &facts {
        eprintln!("{name}: {value}");
    }
    Ok(facts)
}

fn machine() -> Result<String> {
    let cpus = fs::read_to_string("/proc/cpuinfo")?;
    let model = cpus.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let model = model.map_or(std::env::consts::ARCH, |(_, model)| model);
    let cores = std::thread::available_parallelism()?;
    let gib = usage::field(&fs::read_to_string("/proc/meminfo")?, "MemTotal:")? / f64::from(1 << 20);
    let release = fs::read_to_string("/proc/sys/kernel/osrelease")?;
    let kernel = release.trim().split('-').next().unwrap_or_default();
    Ok(format!("{cores} cores ({model}), {gib:.0} GiB, Linux {kernel}"))
}
