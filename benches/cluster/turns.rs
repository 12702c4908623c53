//! Measures several sides in turns. The speed of a machine drifts, so only the ratio of neighbouring runs counts.

use super::report::{Runs, number};
use anyhow::{Context, Result};

/// One measurement.
pub struct Figure {
    what: String,
    unit: &'static str,
    value: f64,
}

impl Figure {
    pub fn new(what: impl Into<String>, unit: &'static str, value: f64) -> Self {
        Self { what: what.into(), unit, value }
    }
}

/// All measurements of one figure, for each side.
pub struct Paired {
    pub what: String,
    pub unit: &'static str,
    pub sides: Vec<Runs>,
}

/// The round and the side of each turn. Another side begins each round, so that a steady drift favours none.
pub fn order(sides: usize, rounds: usize) -> impl Iterator<Item = (usize, usize)> {
    (0..rounds).flat_map(move |round| (0..sides).map(move |turn| (round, (round + turn) % sides)))
}

/// Measures all sides in each round. `measure` gets the number of the round, and returns its figures in the same
/// order each time. A side may omit the last ones.
pub fn measure<S>(
    sides: &mut [S],
    rounds: usize,
    mut measure: impl FnMut(&mut S, usize) -> Result<Vec<Figure>>,
) -> Result<Vec<Paired>> {
    let mut rows = Vec::new();
    for (round, side) in order(sides.len(), rounds) {
        let figures = measure(&mut sides[side], round);
        let figures = figures.with_context(|| format!("in round {} of side {}", round + 1, side + 1))?;
        for (n, Figure { what, unit, value }) in figures.into_iter().enumerate() {
            if n == rows.len() {
                rows.push(Paired { what, unit, sides: vec![Runs::default(); sides.len()] });
            }
            rows[n].sides[side].0.push(value);
        }
    }
    Ok(rows)
}

/// Prints a Markdown table for two sides: the median and the range of each, and their ratio.
pub fn print(title: &str, rows: &[Paired]) {
    println!("\n### {title}\n\n| figure | pairs | A | B | B / A |\n|---|---|---|---|---|");
    for Paired { what, unit, sides } in rows {
        let [a, b] = sides.as_slice() else { continue };
        let ratio = ratio(b, a) + &ratios(b, a).range();
        println!("| {what} | {} | {} | {} | {ratio} |", a.0.len(), a.summary(unit), b.summary(unit));
    }
}

fn ratios(dividend: &Runs, divisor: &Runs) -> Runs {
    Runs(dividend.0.iter().zip(&divisor.0).map(|(dividend, divisor)| dividend / divisor).collect())
}

/// The geometric mean of the ratios of the rounds, and its standard error.
pub fn ratio(dividend: &Runs, divisor: &Runs) -> String {
    let logs: Vec<f64> = ratios(dividend, divisor).0.iter().map(|ratio| ratio.ln()).collect();
    let count = logs.len() as f64;
    let mean = logs.iter().sum::<f64>() / count;
    if !mean.is_finite() {
        // A value of zero or less has no logarithm.
        return number(if divisor.median() > 0.0 { dividend.median() / divisor.median() } else { f64::NAN });
    }
    if logs.len() < 2 {
        return number(mean.exp());
    }
    let variance = logs.iter().map(|log| (log - mean).powi(2)).sum::<f64>() / (count - 1.0);
    format!("{} ± {}", number(mean.exp()), number(mean.exp() * (variance / count).sqrt()))
}
