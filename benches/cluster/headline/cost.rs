//! The CPU time and context switches of all nodes, when idle and for one authorization.

use super::{Clusters, Run, sides, warm_up};
use crate::sample::Sample;
use crate::system::System;
use crate::turns::Figure;
use crate::usage;
use anyhow::Result;
use std::time::Duration;

/// The name, the clients and the options of each load.
const LOADS: [(&str, usize, &str); 4] = [
    ("1 client, kept connection", 1, ""),
    ("64 clients, kept connections", 64, ""),
    ("64 clients, new connections that offer TLS resumption", 64, "--reconnect"),
    ("64 clients, new connections with a full TLS handshake", 64, "--reconnect --full-handshake"),
];
/// The time in which a cluster finishes the work of its start.
const SETTLE: Duration = Duration::from_secs(1);

pub fn measure(run: &Run, clusters: &mut Clusters) -> Result<String> {
    let idle = |pids: Vec<u32>| {
        std::thread::sleep(SETTLE);
        usage::idle(&pids, run.time())
    };
    let licraft = |system: &mut System| {
        warm_up(system)?;
        let mut figures = idle(system.pids())?;
        figures.extend(authorizations(run, system)?);
        Ok(figures)
    };
    let rounds = run.rounds(5);
    let table = sides::compare(run, clusters, rounds, licraft, Some(&|etcd| idle(etcd.pids())))?;
    Ok(format!(
        "### CPU time\n\n\
         The sum of all three nodes, when idle and for one authorization. Rounds: {rounds}.\n\n{table}"
    ))
}

fn authorizations(run: &Run, system: &System) -> Result<Vec<Figure>> {
    let pids = system.pids();
    let mut figures = Vec::new();
    for (what, clients, options) in LOADS {
        let load = |length: &str| usage::during(&pids, || system.authorize(clients, &format!("{length} {options}")));
        // Each load first registers its products, so a load that only registers is subtracted.
        let (_, registration) = load("--requests 0")?;
        let (report, total) = load(&run.load_options())?;
        let requests = Sample::from_report(&report)?.requests;
        let cpu_seconds = total.cpu_seconds - registration.cpu_seconds;
        let switches = total.switches - registration.switches;
        figures.push(Figure::new(format!("{what}: CPU time"), "µs", cpu_seconds / requests * 1e6));
        figures.push(Figure::new(format!("{what}: context switches"), "", switches / requests));
    }
    Ok(figures)
}
