//! The latency of lists and reports in a large installation, idle and under full load, in turns.

use super::Run;
use super::growth::Installation;
use crate::report::{Runs, number, quantity, table};
use crate::rest::{LISTS, Rest};
use crate::system::System;
use crate::{sites, turns};
use anyhow::{Result, ensure};
use std::time::Duration;

/// The time in which a load reaches its full rate, or in which its last requests finish.
const SETTLE: Duration = Duration::from_millis(500);

/// Uses the installation of the part `growth`, if that part has run.
pub fn measure(run: &Run, grown: Option<Installation>) -> Result<String> {
    let Installation { system, mut sites } = grown.map_or_else(|| Installation::empty(run), Ok)?;
    sites.grow(&system, sites.capacity())?;
    let rest = run.runtime.block_on(Rest::new(&system))?;
    // A warm-up.
    run.runtime.block_on(rest.medians(1))?;

    let rounds = run.rounds(4);
    let requests = if run.args.quick { 10 } else { 50 };
    let mut idle = vec![Runs::default(); LISTS.len()];
    let mut loaded = idle.clone();
    let mut rates = Runs::default();
    for (_, side) in turns::order(2, rounds) {
        if side == 0 {
            run.runtime.block_on(request_all(&rest, requests, &mut idle))?;
        } else {
            let lists = rest.granted_in(request_all(&rest, requests, &mut loaded));
            let (result, rate) = under_load(&system, || run.runtime.block_on(lists))?;
            result?;
            rates.0.push(rate);
        }
    }

    let rows = LISTS.iter().zip(idle.iter().zip(&loaded)).map(|((what, _), (idle, loaded))| {
        let latencies = [idle.median(), loaded.median(), idle.quantile(0.99), loaded.quantile(0.99)];
        let mut cells = vec![what.to_string()];
        cells.extend(latencies.map(|ms| quantity(ms, "ms")));
        cells.push(number(loaded.quantile(0.99) / idle.quantile(0.99)));
        cells
    });
    Ok(format!(
        "### Lists and reports\n\n\
         The cluster has {} product instances. Each row has {} requests when idle, and as many while 64 clients \
         send\nauthorizations at {}. Rounds: {rounds}.\n\n{}",
        number(sites.capacity() as f64),
        rounds * requests,
        rates.summary("/s"),
        table(&["", "p50, idle", "p50, loaded", "p99, idle", "p99, loaded", "p99, loaded / idle"], rows)
    ))
}

/// Adds the latencies of `requests` requests to each list.
async fn request_all(rest: &Rest, requests: usize, latencies: &mut [Runs]) -> Result<()> {
    for ((_, paths), runs) in LISTS.iter().zip(latencies) {
        runs.0.extend(rest.latencies(paths, requests).await?.0);
    }
    Ok(())
}

fn under_load<T>(system: &System, work: impl FnOnce() -> Result<T>) -> Result<T> {
    let mut load = sites::load(system, 600, "G-")?;
    std::thread::sleep(SETTLE);
    let result = work();
    ensure!(load.try_wait()?.is_none(), "the load ended before the lists");
    load.kill()?;
    load.wait()?;
    std::thread::sleep(SETTLE);
    result
}
