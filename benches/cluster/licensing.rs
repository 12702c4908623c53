//! Unusual loads on a large installation: synchronization during authorizations, all products of a site at once, and
//! a flood of requests that cannot be attributed to a product.

use super::flood::Flood;
use super::report::{Row, Runs};
use super::rest::Rest;
use super::sites::{Sites, load, prefix, site, token};
use super::system::{self, System};
use super::usage;
use anyhow::{Result, bail};
use std::time::{Duration, Instant};

/// The numbers of everything.
struct Size {
    /// Products that register again at once, and their connections.
    returning: usize,
    connections: usize,
    seconds: u64,
}

const FULL: Size = Size { returning: 25_000, connections: 12_500, seconds: 5 };
const QUICK: Size = Size { returning: 200, connections: 100, seconds: 2 };

fn one(what: impl Into<String>, unit: &'static str, value: f64) -> Row {
    Row { what: what.into(), unit, runs: Runs(vec![value]) }
}

/// Registers everything, then measures.
pub fn measure(system: &mut System, quick: bool) -> Result<Vec<Row>> {
    let size = if quick { QUICK } else { FULL };
    system.normal()?;
    let accounts = Sites::full(system, quick)?.tokens.len();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let rest = runtime.block_on(Rest::new(system))?;
    let mut rows = synchronize(system, accounts, &size, &runtime, &rest)?;
    rows.extend(come_back(system, &size, &runtime, &rest)?);
    rows.extend(flooded(system, &size, &runtime)?);
    Ok(rows)
}

/// Granted answers per second while all accounts synchronize, compared with the time before and after
/// it, during the same load.
fn synchronize(
    system: &System,
    accounts: usize,
    size: &Size,
    runtime: &tokio::runtime::Runtime,
    rest: &Rest,
) -> Result<Vec<Row>> {
    let (mut took, mut with, mut without, mut share) = <(Runs, Runs, Runs, Runs)>::default();
    let window = Duration::from_secs(size.seconds);
    let mut load = load(system, 600, "Y-")?;
    runtime.block_on(async {
        // The registrations and the first requests are finished by then.
        tokio::time::sleep(Duration::from_secs(2)).await;
        for _ in 0..3 {
            let before = rest.granted_in(tokio::time::sleep(window)).await?.1;
            let began = Instant::now();
            let (done, during) = rest.granted_in(rest.synchronize_all((0..accounts).map(site))).await?;
            done?;
            took.0.push(began.elapsed().as_secs_f64());
            let after = rest.granted_in(tokio::time::sleep(window)).await?.1;
            with.0.push(during);
            without.0.extend([before, after]);
            share.0.push(during / f64::midpoint(before, after) * 100.0);
            // After a hundred requests, central accepts ten per second from one source.
            tokio::time::sleep(window).await;
        }
        anyhow::Ok(())
    })?;
    load.kill()?;
    load.wait()?;
    let row = |what: &str, unit, runs| Row { what: what.into(), unit, runs };
    Ok(vec![
        row("synchronization of all accounts while authorizations run", "s", took),
        row("authorizations during the synchronization", "/s", with),
        row("authorizations before and after", "/s", without),
        row("share of the rate kept", "%", share),
    ])
}

/// A site returns after an outage: all its products register again at once, from one address.
fn come_back(system: &System, size: &Size, runtime: &tokio::runtime::Runtime, rest: &Rest) -> Result<Vec<Row>> {
    let before = runtime.block_on(rest.instances(&site(0)))?;
    let (count, connections) = (size.returning.to_string(), size.connections.to_string());
    let (token, prefix) = (token(system, 0)?, prefix(0, 0));
    let args = ["--instances", &count, "--connections", &connections, "--requests", "0", "--verify", "0.05"];
    // A product waits longer than a load generator that measures the gap of a failover.
    let more = ["--serial-prefix", &prefix, "--request-timeout", "30000"];
    let made = system::report(system.simulate_with(&token, &[], &[&args[..], &more].concat())?)?;
    let after = runtime.block_on(rest.instances(&site(0)))?;
    if before != after {
        bail!("{before} instances before the return, {after} after it");
    }
    let seconds = system::number(&made, "registrationSeconds")?;
    let later = made["errors"]["too-many-requests"].as_f64().unwrap_or(0.0);
    eprintln!("the return: {}", made["errors"]);
    let what = format!("{} products register again at once on {connections} connections from one address", count);
    Ok(vec![
        one(format!("{what}, until all are in"), "s", seconds),
        one("of them lost, or finally refused", "", 0.0),
        one("answers 429 with a retry time, all followed", "", later),
    ])
}

/// Known products with and without a flood of requests, and the cost of the flood. Creating the flood also uses
/// these processors. So the cost for known products is the difference to the same flood at the standby, which
/// answers without any checks.
fn flooded(system: &System, size: &Size, runtime: &tokio::runtime::Runtime) -> Result<Vec<Row>> {
    let active = system.active()?;
    let (pid, url) = (system.pid(&active)?, system.product_url());
    let elsewhere = system.standby_url(&active)?;
    let flood = runtime.block_on(Flood::new(system))?;
    let time = Duration::from_secs(size.seconds * 2);
    let idle = usage::processor_seconds(pid)?;
    let sent = runtime.block_on(flood.run(&url, time))?;
    let cost = (usage::processor_seconds(pid)? - idle) / sent as f64 * 1e6;
    let mut rows = vec![
        one("flood of unknown clients and bad signatures, 16 sources", "/s", sent as f64 / time.as_secs_f64()),
        one("processor time of the active node for each of them", "µs", cost),
    ];
    let cases = [("without a flood", None), ("flood at the standby", Some(&elsewhere)), ("flood here", Some(&url))];
    let (mut rates, mut tails) = (<[Runs; 3]>::default(), <[Runs; 3]>::default());
    for run in 0..3 {
        for (n, (_, target)) in cases.iter().enumerate() {
            let known = load(system, size.seconds * 2, &format!("K{run}{n}-"))?;
            if let Some(target) = target {
                runtime.block_on(flood.run(target, time))?;
            }
            let known = system::report(known)?;
            rates[n].0.push(system::number(&known, "requestsPerSecond")?);
            tails[n].0.push(system::number(&known, "p99Ms")?);
        }
    }
    for ((when, _), (rate, tail)) in cases.iter().zip(rates.into_iter().zip(tails)) {
        let row = |what: String, unit, runs| Row { what, unit, runs };
        rows.push(row(format!("authorizations of known products, {when}"), "/s", rate));
        rows.push(row(format!("the same, p99, {when}"), "ms", tail));
    }
    Ok(rows)
}
