//! The memory of seat holders. Each binary gets a new cluster, because the holders stay registered.

use super::Run;
use crate::report::table;
use crate::system::BASE;
use crate::{holders, turns};
use anyhow::Result;

pub fn measure(run: &Run) -> Result<String> {
    let mut sides = vec![("licraft", &run.args.program)];
    sides.extend(run.args.baseline.as_ref().map(|older| ("baseline", older)));
    let figures = turns::measure(&mut sides, 1, |(_, program), _| {
        let mut system = run.cluster(program, BASE + 300)?;
        holders::prepare(&mut system)?;
        holders::memory(&system, &run.runtime, run.args.quick)
    })?;
    // The table has no ratios, because each binary has its own number of holders.
    let header = Vec::from_iter([""].into_iter().chain(sides.iter().map(|(name, _)| *name)));
    let rows = figures.iter().map(|figure| {
        let values = figure.sides.iter().map(|runs| runs.summary(figure.unit));
        [figure.what.clone()].into_iter().chain(values).collect()
    });
    Ok(format!("### Seat holders\n\n{}", table(&header, rows)))
}
