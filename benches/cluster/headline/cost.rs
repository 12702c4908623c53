//! The CPU time and packets of all nodes: when idle, for a renewal, and for an authorization.

use super::{Clusters, LOADS, Load, Run, sides, warm_up};
use crate::holders::{self, RATE};
use crate::sample::Sample;
use crate::system::System;
use crate::turns::Figure;
use crate::{etcd, usage};
use anyhow::Result;
use std::time::Duration;

/// The time in which a cluster finishes the work of its start, and begins its regular probes.
const SETTLE: Duration = Duration::from_secs(3);

pub fn measure(run: &Run, clusters: &mut Clusters) -> Result<String> {
    for system in [&mut clusters.licraft].into_iter().chain(&mut clusters.baseline) {
        system.running(holders::prepare)?;
    }
    // A renewal is a small difference between two measurements, so they are longer.
    let time = 2 * run.time();
    let licraft = |system: &mut System| {
        std::thread::sleep(SETTLE);
        let mut figures = holders::idle_and_renewals(system, time)?;
        figures.extend(authorizations(run, system)?);
        Ok(figures)
    };
    let etcd = |cluster: etcd::Cluster| {
        std::thread::sleep(SETTLE);
        Ok(usage::watch(&cluster.pids(), time)?.idle_figures())
    };
    let rounds = run.rounds(4);
    let table = sides::compare(run, clusters, rounds, licraft, Some(&etcd))?;
    Ok(format!(
        "### CPU time\n\n\
         The figures cover all three nodes. Renewals arrive at {RATE}/s, and exclude the idle cost. The last three \
         rows are per\nauthorization. Rounds: {rounds}.\n\n{table}"
    ))
}

fn authorizations(run: &Run, system: &System) -> Result<Vec<Figure>> {
    let pids = system.pids();
    let generator = system.generator();
    warm_up(&generator)?;
    let mut figures = Vec::new();
    for Load { name, clients, options } in LOADS {
        let load = |length: &str| usage::during(&pids, || generator.authorize(clients, &format!("{length} {options}")));
        // Each load first registers its products, so a load that only registers is subtracted.
        let (_, registration) = load("--requests 0")?;
        let (report, total) = load(&run.load_options())?;
        figures.push(Figure::new(name, "µs", (total - registration) / Sample::from_report(&report)?.requests * 1e6));
    }
    Ok(figures)
}
