//! The latency of lists and reports in a large installation, idle and under full load, in turns.

use super::Run;
use super::growth::Installation;
use crate::report::{Runs, number, quantity};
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

    let worst = |lists: &[Runs]| quantity(Runs(lists.iter().map(|list| list.quantile(0.99)).collect()).max(), "ms");
    Ok(format!(
        "### Lists and reports\n\n\
         With {} product instances, the worst p99 among {} groups of lists is {} when idle, and {} during\n\
         authorizations at {}.\n",
        number(sites.capacity() as f64),
        LISTS.len(),
        worst(&idle),
        worst(&loaded),
        quantity(rates.median(), "/s"),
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
