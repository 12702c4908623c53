//! Measures licraft, the baseline and etcd in turns. Only the side that has its turn is running.

use super::{Clusters, Run};
use crate::etcd;
use crate::report::table;
use crate::system::System;
use crate::turns::{self, Figure, Paired};
use anyhow::Result;

enum Side<'a> {
    Licraft(&'a mut System),
    Etcd(&'a dyn Fn(etcd::Cluster) -> Result<Vec<Figure>>),
}

/// Returns a table that compares licraft with each other side.
pub fn compare(
    run: &Run,
    clusters: &mut Clusters,
    rounds: usize,
    measure_licraft: impl Fn(&mut System) -> Result<Vec<Figure>>,
    measure_etcd: Option<&dyn Fn(etcd::Cluster) -> Result<Vec<Figure>>>,
) -> Result<String> {
    let mut sides = vec![("licraft", Side::Licraft(&mut clusters.licraft))];
    if let Some(baseline) = &mut clusters.baseline {
        sides.push(("baseline", Side::Licraft(baseline)));
    }
    if let (Some(measure), Some(_)) = (measure_etcd, etcd::version()) {
        sides.push(("etcd", Side::Etcd(measure)));
    }
    let rows = turns::measure(&mut sides, rounds, |(_, side), _| match side {
        Side::Licraft(system) => system.running(&measure_licraft),
        Side::Etcd(measure) => measure(run.runtime.block_on(etcd::Cluster::with_licraft_timing())?),
    })?;
    Ok(tabulate(sides.iter().map(|(name, _)| *name), &rows))
}

/// The first of the `sides` is licraft. A ratio is licraft's figure divided by that of the other side.
pub fn tabulate<'a>(sides: impl Iterator<Item = &'a str>, rows: &[Paired]) -> String {
    let mut header = vec![String::new(), "licraft".to_owned()];
    header.extend(sides.skip(1).flat_map(|name| [name.to_owned(), "ratio".to_owned()]));
    table(&header, rows.iter().map(cells))
}

fn cells(Paired { what, unit, sides }: &Paired) -> Vec<String> {
    let mut cells = vec![what.clone(), sides[0].summary(unit)];
    for other in &sides[1..] {
        if other.0.is_empty() {
            cells.extend([String::new(), String::new()]);
        } else {
            cells.extend([other.summary(unit), turns::ratio(&sides[0], other)]);
        }
    }
    cells
}
