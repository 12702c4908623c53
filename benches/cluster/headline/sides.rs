//! Measures licraft, the baseline and etcd in turns. Only the side that has its turn is running.

use super::{Clusters, Run};
use crate::etcd;
use crate::report::table;
use crate::system::System;
use crate::turns::{self, Figure, Paired};
use anyhow::Result;

enum Side<'a> {
    Licraft(&'a mut System),
    Etcd,
}

/// Returns a table that compares licraft with each other side.
pub fn compare(
    run: &Run,
    clusters: &mut Clusters,
    rounds: usize,
    measure_licraft: impl Fn(&mut System) -> Result<Vec<Figure>>,
    measure_etcd: impl Fn(etcd::Cluster) -> Result<Vec<Figure>>,
) -> Result<String> {
    let mut sides = vec![("licraft", Side::Licraft(&mut clusters.licraft))];
    if let Some(baseline) = &mut clusters.baseline {
        sides.push(("baseline", Side::Licraft(baseline)));
    }
    if etcd::version().is_some() {
        sides.push(("etcd", Side::Etcd));
    }
    let rows = turns::measure(&mut sides, rounds, |(_, side), _| match side {
        Side::Licraft(system) => system.running(&measure_licraft),
        Side::Etcd => measure_etcd(run.runtime.block_on(etcd::Cluster::with_licraft_timing())?),
    })?;
    let mut header = vec![String::new(), "licraft".to_owned()];
    header.extend(sides[1..].iter().flat_map(|(name, _)| [name.to_string(), format!("licraft / {name}")]));
    Ok(table(&header, rows.iter().map(cells)))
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
