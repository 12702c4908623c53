//! Floating seats: many clients for a few seats, and the processor time of renewals. Also usage reports.

use super::postgres;
use super::report::{Row, Runs};
use super::system::{System, number, report};
use super::usage;
use anyhow::{Result, ensure};
use serde_json::Value;
use std::process::Child;
use std::time::{Duration, Instant};

const CLIENTS: usize = 1_000;
const HOT_SEATS: u64 = 100;
/// Each holder has its own connection, and a node keeps this many on any machine.
const HOLDERS: u64 = 8_000;

pub fn measure(runs: usize, time: Duration, quick: bool) -> Result<Vec<Row>> {
    net::raise_file_limit();
    let mut system = System::build()?;
    for (tag, quantity) in [("HOT", HOT_SEATS), ("KEPT", 300_000), ("NEW", 300_000)] {
        let what = format!(
            "entitle --license {tag} --name {tag} --quantity {quantity} --perpetual --overage refuse --lease 180"
        );
        let to = ["--smart-account", "Example Corp", "--virtual-account", "Headquarters"];
        system.central(&what.split(' ').chain(to).collect::<Vec<_>>())?;
    }
    system.start_central()?;
    system.until("a synchronization", |system| system.run(&["sync", "now"]).ok())?;
    let mut rows = Vec::new();
    let peer = postgres::contention(HOT_SEATS, CLIENTS, runs.min(3), time)?;
    for (who, measured) in [("licraft", Some(contention(&system, runs, time)?)), ("PostgreSQL", peer)] {
        for (what, runs) in ["seats taken", "answers"].into_iter().zip(measured.unwrap_or_default()) {
            rows.push(row(&format!("{who}, {CLIENTS} clients for {HOT_SEATS} seats: {what}"), "/s", runs.0));
        }
    }
    let (seats, every) = if quick { (500, 1) } else { (HOLDERS, 60) };
    rows.extend(renewals(&system, ("NEW", 2_000, 4), runs, time)?);
    rows.extend(renewals(&system, ("KEPT", seats, every), runs, time)?);
    Ok(rows)
}

/// Each product sends ten reports with one record. Then central counts them.
pub fn reports(runs: usize, quick: bool) -> Result<Vec<Row>> {
    let mut system = System::build()?;
    system.start_central()?;
    system.until("a synchronization", |system| system.run(&["sync", "now"]).ok())?;
    let (products, mut taken, mut counted) = (if quick { 200 } else { 2_000 }, Vec::new(), Vec::new());
    for run in 1..=runs {
        let options = format!("--report --instances {products} --requests {}", 10 * products);
        let done = report(system.simulate_with(
            &system.token,
            &["TRAFFIC=3".into()],
            &options.split(' ').collect::<Vec<_>>(),
        )?)?;
        taken.push(number(&done, "requestsPerSecond")?);
        let start = Instant::now();
        system.run(&["sync", "now"])?;
        counted.push(number(&done, "requests")? / start.elapsed().as_secs_f64());
        let sums = system.central(&["usage"])?;
        ensure!(sums[0]["amount"] == 30 * products * run, "the sum is wrong: {sums}");
    }
    Ok(vec![
        row("signed reports over HTTPS", "/s", taken),
        row("records counted and acknowledged by central", "/s", counted),
    ])
}

pub fn row(what: &str, unit: &'static str, runs: Vec<f64>) -> Row {
    Row { what: what.to_owned(), unit, runs: Runs(runs) }
}

fn simulate(system: &System, tag: &str, products: u64, options: &str) -> Result<Child> {
    let options = format!("--instances {products} --connections {products} --serial-prefix {tag} {options}");
    system.simulate_with(&system.token, &[format!("{tag}=1")], &options.split_whitespace().collect::<Vec<_>>())
}

pub fn in_use(system: &System, tag: &str) -> Result<f64> {
    let shown: Value = serde_json::from_slice(&system.run(&["license", "show", tag, "-o", "json"])?)?;
    number(&shown["licenses"][0], "inUse")
}

/// The seats taken, and the answers, per second.
fn contention(system: &System, runs: usize, time: Duration) -> Result<[Runs; 2]> {
    let [mut taken, mut answers] = [Runs::default(), Runs::default()];
    for _ in 0..runs {
        let options = format!("--take-turns --duration {}", time.as_secs());
        let done = report(simulate(system, "HOT", CLIENTS as u64, &options)?)?;
        ensure!(in_use(system, "HOT")? <= HOT_SEATS as f64, "more seats are held than there are");
        let (granted, seconds) = (number(&done, "requests")?, number(&done, "seconds")?);
        taken.0.push(granted / 2.0 / seconds);
        answers.0.push((granted + number(&done["errors"], "refused: not-enough-licenses")?) / seconds);
    }
    Ok([taken, answers])
}

/// Renews this many seats, each at this interval in seconds. The tag says which connections they use.
fn renewals(system: &System, (tag, seats, every): (&str, u64, u64), runs: usize, time: Duration) -> Result<Vec<Row>> {
    let (connections, duration) = (if tag == "NEW" { "--reconnect" } else { "" }, time.as_secs() * (runs as u64 + 1));
    let node = [system.pid(&system.active()?)?];
    let idle = usage::watch(&node, time)?.cores;
    // All holders connect at once, so the last handshakes take seconds.
    let options = format!("--renew-every {every} --duration {duration} --request-timeout 30000 {connections}");
    let mut load = simulate(system, tag, seats, &options)?;
    let mut none_yet = Instant::now();
    while let held = in_use(system, tag)?
        && held < seats as f64
        && load.try_wait()?.is_none()
    {
        none_yet = if held == 0.0 { Instant::now() } else { none_yet };
        std::thread::sleep(Duration::from_millis(250));
    }
    let (taken, mut shares) = (seats as f64 / none_yet.elapsed().as_secs_f64(), Vec::new());
    for _ in 0..runs {
        shares.push((usage::watch(&node, time)?.cores - idle) * 100.0);
    }
    let done = report(load)?;
    let rate = number(&done, "requestsPerSecond")?;
    Ok(vec![
        row(&format!("{seats} seats on {} connections: taken", tag.to_lowercase()), "/s", vec![taken]),
        row(&format!("  renewed, with the errors {}", done["errors"]), "/s", vec![rate]),
        row("  p99", "ms", vec![number(&done, "p99Ms")?]),
        row(
            "  CPU time of the active node for each, without its idle cost",
            "µs",
            shares.iter().map(|share| share * 1e4 / rate).collect(),
        ),
        row("  share of one core", "%", shares),
    ])
}
