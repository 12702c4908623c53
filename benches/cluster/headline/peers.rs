//! Rate and latency of the whole signed HTTPS request, beside signed PostgreSQL. Bare PostgreSQL and etcd are
//! references. Only one system runs at a time.

use super::chart::{self, Point, Series};
use super::{CHART, LOADS, Load, Run, sides, warm_up};
use crate::etcd;
use crate::generator::Generator;
use crate::postgres::{self, POOLS, Pair};
use crate::report::{Runs, quantity, table};
use crate::sample::Sample;
use crate::system::System;
use crate::turns::{self, Figure};
use anyhow::Result;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// The points of the chart.
const CLIENTS: [usize; 3] = [1, 8, 64];
const ROUNDS: usize = 8;
/// The references and the chart's middle point have no ratio, so they are measured only in every fourth round.
const REFERENCES_EVERY: usize = 4;
const LICRAFT: &str = "licraft";
const SIGNED: &str = "signed PostgreSQL";
const BARE: &str = "bare PostgreSQL";
const ONE_POOL: &str = "bare PostgreSQL, one pool";
const ETCD: &str = "bare etcd";

enum Side<'a> {
    Licraft(&'a mut System),
    Signed(&'a Pair, &'a Path),
}

/// All samples with kept connections, by system and number of clients.
#[derive(Default)]
struct Samples(BTreeMap<(&'static str, usize), Vec<Sample>>);

pub fn measure(run: &Run, system: &mut System) -> Result<String> {
    let pair = postgres::version().map(|_| Pair::start()).transpose()?;
    let mut sides = vec![(LICRAFT, Side::Licraft(system))];
    if let Some(pair) = &pair {
        pair.stop("fast");
        sides.extend(run.args.signed_postgres.as_deref().map(|service| (SIGNED, Side::Signed(pair, service))));
    }
    let rounds = run.rounds(ROUNDS);
    let mut samples = Samples::default();
    let rows = turns::measure(&mut sides, rounds, |(name, side), round| {
        let has_references = round % REFERENCES_EVERY == 0;
        if has_references && *name == LICRAFT {
            references(run, pair.as_ref(), &mut samples)?;
        }
        let mut turn = |generator: &Generator| signed_turn(run, name, generator, has_references, &mut samples);
        match side {
            Side::Licraft(system) => system.running(|system| turn(&system.generator())),
            Side::Signed(pair, service) => pair.running(|pair| pair.signed(service, &run.args.program, turn)),
        }
    })?;
    let series = [LICRAFT, SIGNED, BARE, ETCD].map(|name| samples.series(name));
    std::fs::write(run.args.out.join(CHART), chart::draw(&series)?)?;
    Ok(format!(
        "### Throughput and latency\n\n![Latency against throughput]({CHART})\n\nRounds: {rounds}.\n\n{}\n\
         The references have no TLS or signatures. Rounds: {}.\n\n{}",
        sides::tabulate(sides.iter().map(|(name, _)| *name), &rows),
        rounds.div_ceil(REFERENCES_EVERY),
        samples.reference_table()
    ))
}

fn signed_turn(
    run: &Run,
    system: &'static str,
    generator: &Generator,
    has_middle_point: bool,
    samples: &mut Samples,
) -> Result<Vec<Figure>> {
    let load = |clients, options: &str| {
        Sample::from_report(&generator.authorize(clients, &format!("{} {options}", run.load_options()))?)
    };
    warm_up(generator)?;
    let mut figures = Vec::new();
    for Load { name, clients, options } in LOADS {
        let sample = load(clients, options)?;
        figures.push(Figure::new(name, "/s", sample.per_second));
        if options.is_empty() {
            figures.push(Figure::new(format!("{name}: p99"), "ms", sample.p99_ms));
            samples.add(system, clients, sample);
        }
    }
    if has_middle_point {
        samples.add(system, CLIENTS[1], load(CLIENTS[1], "")?);
    }
    Ok(figures)
}

fn references(run: &Run, pair: Option<&Pair>, samples: &mut Samples) -> Result<()> {
    if let Some(pair) = pair {
        pair.running(|pair| {
            // The largest load comes first, because it includes a warm-up.
            for clients in CLIENTS.into_iter().rev() {
                samples.add(BARE, clients, pair.load(&postgres::checkout(POOLS), clients, run.time())?);
            }
            samples.add(ONE_POOL, 64, pair.load(&postgres::checkout(1), 64, run.time())?);
            Ok(())
        })?;
    }
    if etcd::version().is_some() {
        let cluster = run.runtime.block_on(etcd::Cluster::start(&[]))?;
        // A warm-up.
        run.runtime.block_on(cluster.load(64, Duration::from_millis(500)))?;
        for clients in CLIENTS {
            samples.add(ETCD, clients, run.runtime.block_on(cluster.load(clients, run.time()))?);
        }
    }
    Ok(())
}

impl Samples {
    fn add(&mut self, system: &'static str, clients: usize, sample: Sample) {
        self.0.entry((system, clients)).or_default().push(sample);
    }

    fn point(&self, system: &'static str, clients: usize) -> Option<Point> {
        let samples = self.0.get(&(system, clients))?;
        let median = |value: fn(&Sample) -> f64| Runs(samples.iter().map(value).collect()).median();
        let latencies = [median(|sample| sample.p50_ms), median(|sample| sample.p99_ms)];
        Some(Point { clients, rate: median(|sample| sample.per_second), latencies })
    }

    fn series(&self, name: &'static str) -> Series {
        Series { name, points: CLIENTS.into_iter().filter_map(|clients| self.point(name, clients)).collect() }
    }

    fn reference_table(&self) -> String {
        let rows = [BARE, ONE_POOL, ETCD].into_iter().filter_map(|system| {
            let rate = |clients| self.point(system, clients).map(|point| quantity(point.rate, "/s"));
            Some(vec![system.to_owned(), rate(1).unwrap_or_default(), rate(64)?])
        });
        table(&["reference", "1 client", "64 clients"], rows)
    }
}
