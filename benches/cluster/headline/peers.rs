//! Rate and latency of the whole signed HTTPS request, beside PostgreSQL and etcd. Only one system runs at a time.

use super::chart::{self, Point, Series};
use super::{CHART, Run, warm_up};
use crate::etcd::{self, Work};
use crate::postgres::{self, POOLS, Pair};
use crate::report::{Runs, quantity, table};
use crate::sample::Sample;
use crate::system::System;
use crate::{turns, usage};
use anyhow::Result;
use std::time::Duration;

const CLIENTS: [usize; 5] = [1, 4, 16, 64, 256];
const LICRAFT: &str = "licraft, signed HTTPS";
const POSTGRES: &str = "PostgreSQL, 1,000 pools";
const ETCD: &str = "etcd, plain puts";

enum Side<'a> {
    Licraft(&'a mut System),
    Postgres(Pair),
    Etcd,
}

/// All rounds of one workload with one number of clients.
#[derive(Default)]
struct Case {
    name: &'static str,
    clients: usize,
    rate: Runs,
    p50: Runs,
    p99: Runs,
    /// The load generator's CPU time for one request, in µs.
    client_cost: Runs,
}

#[derive(Default)]
struct Cases(Vec<Case>);

pub fn measure(run: &Run, system: &mut System) -> Result<String> {
    let mut sides = vec![Side::Licraft(system)];
    if postgres::version().is_some() {
        let pair = Pair::start()?;
        pair.stop("fast");
        sides.push(Side::Postgres(pair));
    }
    if etcd::version().is_some() {
        sides.push(Side::Etcd);
    }
    let rounds = run.rounds(3);
    let mut cases = Cases::default();
    for (_, side) in turns::order(sides.len(), rounds) {
        match &mut sides[side] {
            Side::Licraft(system) => system.running(|system| licraft_turn(run, system, &mut cases))?,
            Side::Postgres(pair) => pair.running(|pair| postgres_turn(run, pair, &mut cases))?,
            Side::Etcd => etcd_turn(run, &mut cases)?,
        }
    }
    cases.0.sort_by_key(|case| case.clients);
    let series = [LICRAFT, POSTGRES, ETCD].map(|name| cases.series(name));
    std::fs::write(run.args.out.join(CHART), chart::draw(&series)?)?;
    Ok(format!(
        "### Throughput and latency\n\n![Latency against throughput, as in the table below]({CHART})\n\n\
         Each client sends its next request as soon as it has a response. Client CPU is the load generator's CPU \
         time, with its\nsetup, per request. Rounds: {rounds}.\n\n{}",
        cases.table()
    ))
}

fn licraft_turn(run: &Run, system: &System, cases: &mut Cases) -> Result<()> {
    let load = |clients, options: &str| Sample::from_report(&system.authorize(clients, options)?);
    warm_up(system)?;
    cases.measure(LICRAFT, &CLIENTS, |clients| load(clients, &run.load_options()))?;
    let verify_all = format!("--verify 1 --duration {}", run.time().as_secs());
    cases.measure("licraft, every response verified", &[64], |clients| load(clients, &verify_all))
}

fn postgres_turn(run: &Run, pair: &Pair, cases: &mut Cases) -> Result<()> {
    let load = |sql: String| move |clients| pair.load(&sql, clients, run.time());
    // A warm-up.
    pair.load(&postgres::checkout(POOLS), 4, Duration::from_secs(1))?;
    cases.measure(POSTGRES, &CLIENTS, load(postgres::checkout(POOLS)))?;
    cases.measure("PostgreSQL, 1,000 pools, five round trips", &[1, 64], load(postgres::checkout_in_steps(POOLS)))?;
    cases.measure("PostgreSQL, one pool", &[64], load(postgres::checkout(1)))
}

fn etcd_turn(run: &Run, cases: &mut Cases) -> Result<()> {
    let cluster = run.runtime.block_on(etcd::Cluster::start(&[]))?;
    let load = |work, clients, time| run.runtime.block_on(cluster.load(work, clients, time));
    // A warm-up.
    load(Work::Put, 64, Duration::from_millis(500))?;
    cases.measure(ETCD, &CLIENTS, |clients| load(Work::Put, clients, run.time()))?;
    cases.measure("etcd, compare-and-swap on one pool", &[64], |clients| load(Work::Checkout, clients, run.time()))
}

impl Cases {
    /// Adds one round of a workload, for each number of clients.
    fn measure(&mut self, name: &'static str, levels: &[usize], load: impl Fn(usize) -> Result<Sample>) -> Result<()> {
        for &clients in levels {
            let before = usage::own_seconds()?;
            let sample = load(clients)?;
            let client_seconds = usage::own_seconds()? - before;
            let index = self.position(name, clients).unwrap_or_else(|| {
                self.0.push(Case { name, clients, ..Case::default() });
                self.0.len() - 1
            });
            let case = &mut self.0[index];
            case.rate.0.push(sample.per_second);
            case.p50.0.push(sample.p50_ms);
            case.p99.0.push(sample.p99_ms);
            case.client_cost.0.push(client_seconds / sample.requests * 1e6);
        }
        Ok(())
    }

    fn position(&self, name: &str, clients: usize) -> Option<usize> {
        self.0.iter().position(|case| case.name == name && case.clients == clients)
    }

    fn series(&self, name: &'static str) -> Series {
        let point = |case: &Case| Point {
            clients: case.clients,
            rate: case.rate.median(),
            latencies: [case.p50.median(), case.p99.median()],
        };
        Series { name, points: self.0.iter().filter(|case| case.name == name).map(point).collect() }
    }

    fn table(&self) -> String {
        let cells = |case: &Case| {
            let ours = self.position(LICRAFT, case.clients).filter(|_| case.name != LICRAFT);
            vec![
                case.clients.to_string(),
                case.name.to_owned(),
                case.rate.summary("/s"),
                quantity(case.p50.median(), "ms"),
                quantity(case.p99.median(), "ms"),
                quantity(case.client_cost.median(), "µs"),
                ours.map(|ours| turns::ratio(&self.0[ours].rate, &case.rate)).unwrap_or_default(),
            ]
        };
        let header = ["clients", "system", "rate", "p50", "p99", "client CPU", "licraft's rate / this rate"];
        table(&header, self.0.iter().map(cells))
    }
}
