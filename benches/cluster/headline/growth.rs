//! Memory, disk space, restart time and throughput while one installation grows to its full size.

use super::{Run, warm_up};
use crate::report::{Runs, number, quantity, table};
use crate::sample::Sample;
use crate::sites::{self, Sites};
use crate::system::{self, BASE, System};
use crate::turns::{self, Figure};
use crate::usage;
use anyhow::Result;

/// A running cluster with its accounts.
pub struct Installation {
    pub system: System,
    pub sites: Sites,
}

impl Installation {
    pub fn empty(run: &Run) -> Result<Self> {
        let mut system = run.cluster(&run.args.program, BASE)?;
        let sites = Sites::create(&mut system, run.args.quick)?;
        Ok(Self { system, sites })
    }
}

/// The name and the value of each figure at one size.
type Column = Vec<(String, String)>;

/// Returns the section, and the installation at its full size.
pub fn measure(run: &Run, reference: &mut System) -> Result<(String, Installation)> {
    let Installation { mut system, mut sites } = Installation::empty(run)?;
    let rounds = run.rounds(2);
    let mut header = vec!["product instances".to_owned()];
    let mut columns = Vec::new();
    for size in [3, 1].map(|divisor| sites.capacity() / divisor) {
        eprintln!("Growing to {size} instances");
        let mut column = vec![("registrations".to_owned(), quantity(sites.grow(&system, size)?, "/s"))];
        column.extend(reference.running(|reference| authorizations(run, rounds, &system, reference))?);
        column.extend(footprint(&system)?);
        column.extend(restarts(&mut system, rounds)?);
        header.push(number(size as f64));
        columns.push(column);
    }
    let rows = columns[0].iter().enumerate().map(|(row, (what, _))| {
        let values = columns.iter().map(|column| &column[row].1);
        [what].into_iter().chain(values).cloned().collect()
    });
    let section = format!("### Growth\n\nRounds: {rounds}.\n\n{}", table(&header, rows));
    Ok((section, Installation { system, sites }))
}

/// The sizes are measured minutes apart. The ratio to a nearly empty cluster removes the drift of the machine.
fn authorizations(run: &Run, rounds: usize, system: &System, reference: &System) -> Result<Column> {
    let reference = reference.generator();
    warm_up(&reference)?;
    let grown = || system::report(sites::load(system, run.time().as_secs(), "G-")?);
    let empty = || reference.authorize(64, &run.load_options());
    let mut loads: [&dyn Fn() -> Result<serde_json::Value>; 2] = [&grown, &empty];
    let rows = turns::measure(&mut loads, rounds, |load, _| {
        Ok(vec![Figure::new("authorization rate, relative to empty", "", Sample::from_report(&load()?)?.per_second)])
    })?;
    Ok(rows.into_iter().map(|row| (row.what, turns::ratio(&row.sides[0], &row.sides[1]))).collect())
}

fn footprint(system: &System) -> Result<Column> {
    let mut memory = Runs::default();
    let mut disk = Runs::default();
    for (name, _) in system::NODES {
        memory.0.push(system.rss(name)?);
        disk.0.push(usage::disk(&system.demo().join(name))?);
    }
    Ok(vec![
        ("largest node's memory".to_owned(), quantity(memory.max(), "MB")),
        ("largest node's disk space".to_owned(), quantity(disk.max(), "MB")),
    ])
}

fn restarts(system: &mut System, rounds: usize) -> Result<Column> {
    let mut seconds = Runs::default();
    for _ in 0..rounds {
        seconds.0.push(system.restart()?.as_secs_f64());
        system.normal()?;
    }
    Ok(vec![("restart of all nodes".to_owned(), seconds.summary("s"))])
}
