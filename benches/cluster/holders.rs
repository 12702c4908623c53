//! What holders of seats cost when each keeps its own connection: memory, and the CPU time and packets of renewals.

use super::generator::{Background, Generator};
use super::system::{System, number, report};
use super::turns::Figure;
use super::{traffic, usage};
use anyhow::{Result, ensure};
use serde_json::{Value, json};
use std::process::Child;
use std::time::Duration;
use tokio::runtime::Runtime;

/// Renewals per second.
pub const RATE: usize = 50;
const MOST_HOLDERS: usize = 50_000;
/// The connection limit of a binary that has no metric for it.
const FIXED_LIMIT: usize = 8_192;
/// The connections that are left for the nodes' probes.
const SPARE: usize = 100;
/// Holders arrive gradually, as at a real site. Otherwise the memory would be that of simultaneous handshakes.
/// A node would also defer the registrations beyond 64 at once, for seconds.
const BATCH: usize = 50;
/// Until the allocator has returned what the registrations have freed.
const SETTLE: Duration = Duration::from_secs(10);

pub fn prepare(system: &mut System) -> Result<()> {
    let sale = "entitle --license SEAT --name Seat --quantity 1000000 --perpetual --overage refuse --lease 3600";
    let customer = ["--smart-account", "Example Corp", "--virtual-account", "Headquarters"];
    system.central(&Vec::from_iter(sale.split(' ').chain(customer)))?;
    system.start_central()?;
    system.until("a synchronization", |system| system.run(&["sync", "now"]).ok())?;
    system.kill("central")
}

fn in_use(system: &System) -> Result<usize> {
    let shown: Value = serde_json::from_slice(&system.run(&["license", "list", "--search", "SEAT", "-o", "json"])?)?;
    Ok(number(&shown[0], "inUse")? as usize)
}

fn wait_for(system: &System, seats: usize) -> Result<()> {
    system.until(&format!("a use of {seats} seats"), |system| match in_use(system) {
        Ok(held) if held < seats => None,
        result => Some(result.map(drop)),
    })?
}

/// `first` is the number of earlier holders, which makes the serial numbers unique.
fn start(generator: &Generator, first: usize, holders: usize, options: &str) -> Result<Child> {
    let args = format!("--instances {holders} --connections {holders} --serial-prefix H{first}- {options}");
    generator.start(&["SEAT=1".into()], &Vec::from_iter(args.split(' ')))
}

/// The cost of an idle cluster, and then what a renewal adds to it, for the three nodes together.
pub fn idle_and_renewals(system: &System, time: Duration) -> Result<Vec<Figure>> {
    let watch = || traffic::packet_rate(system.raft_port(), || usage::watch(&system.pids(), time));
    let (idle, idle_packets) = watch()?;
    let before = in_use(system)?;
    // Each holder renews once more after the duration, which covers the time until the measurement begins.
    let options = format!("--renew-every 1 --duration {}", time.as_secs() + 1);
    let mut load = start(&system.generator(), before, RATE, &options)?;
    wait_for(system, before + RATE)?;
    // The nodes first write the registrations to their stores.
    std::thread::sleep(Duration::from_secs(1));
    let (busy, busy_packets) = watch()?;
    ensure!(load.try_wait()?.is_none(), "the renewals ended before the measurement");
    let result = report(load)?;
    ensure!(result["errors"] == json!({}), "some renewals have failed: {}", result["errors"]);
    let mut figures = idle.idle_figures();
    figures.extend([
        Figure::new("renewal", "µs", (busy.cores - idle.cores) * 1e6 / RATE as f64),
        Figure::new("renewal: packets between nodes", "", (busy_packets - idle_packets) / RATE as f64),
        Figure::new("renewal: median latency", "ms", number(&result, "p50Ms")?),
    ]);
    Ok(figures)
}

/// The active node's memory with as many holders as it keeps connections for.
pub fn memory(system: &System, runtime: &Runtime, quick: bool) -> Result<Vec<Figure>> {
    let [(_, active), (_, standby), _] = system.roles()?;
    let limit = runtime.block_on(connection_limit(&system.metrics_url(active)?))?;
    let batches = (limit - SPARE).min(if quick { 2_000 } else { MOST_HOLDERS }) / BATCH;
    // Linux has only 28,000 local ports for each destination.
    let generators = [system.generator(), Generator { url: system.node_url(active)?, ..system.generator() }];
    let before = in_use(system)?;
    let mut loads = Vec::new();
    let mut memory_with = |batches: usize| {
        for batch in loads.len()..batches {
            let first = before + batch * BATCH;
            let options = "--renew-every 60 --duration 600 --request-timeout 30000";
            loads.push(Background(start(&generators[batch % 2], first, BATCH, options)?));
            wait_for(system, first + BATCH)?;
        }
        let holders = batches * BATCH;
        std::thread::sleep(if quick { SETTLE / 5 } else { SETTLE });
        let kept = traffic::connections(system.product_port())?.len();
        ensure!(kept >= holders, "only {kept} of {holders} holders have kept their connection");
        // The standby has the same state, but no connections.
        anyhow::Ok(system.rss(active)? - system.rss(standby)?)
    };
    let warm_up = batches / 4;
    let warm = memory_with(warm_up)?;
    let growth_kib = (memory_with(batches)? - warm) * 1e6 / 1024.0;
    Ok(vec![
        Figure::new("connected holders", "", (batches * BATCH) as f64),
        Figure::new("active node's memory", "MB", system.rss(active)?),
        Figure::new("memory per connection", "KiB", growth_kib / ((batches - warm_up) * BATCH) as f64),
    ])
}

async fn connection_limit(metrics_url: &str) -> Result<usize> {
    let tls = pki::tls::client_config([])?;
    let http = reqwest::Client::builder().tls_backend_preconfigured(tls).no_proxy().build()?;
    let metrics = http.get(metrics_url).send().await?.error_for_status()?.text().await?;
    match metrics.lines().find_map(|line| line.strip_prefix("licraft_product_connections_limit ")) {
        Some(limit) => Ok(limit.parse::<f64>()? as usize),
        None => Ok(FIXED_LIMIT),
    }
}
