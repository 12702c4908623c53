//! Measures two sides in turns. The speed of a shared machine drifts, so only the ratio of neighbouring runs counts.

use super::report::{Runs, number};
use anyhow::Result;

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

/// All measurements of one figure, of side A and side B.
pub struct Paired {
    what: String,
    unit: &'static str,
    sides: [Runs; 2],
}

/// Measures both sides in each round. `measure` gets the number of the round, and always returns the same figures.
pub fn measure<S>(
    sides: &mut [S; 2],
    rounds: usize,
    mut measure: impl FnMut(&mut S, usize) -> Result<Vec<Figure>>,
) -> Result<Vec<Paired>> {
    let mut rows = Vec::new();
    for round in 0..rounds {
        // A B, B A: a steady drift then favours neither.
        for side in [round % 2, 1 - round % 2] {
            for (n, Figure { what, unit, value }) in measure(&mut sides[side], round)?.into_iter().enumerate() {
                if n == rows.len() {
                    rows.push(Paired { what, unit, sides: Default::default() });
                }
                rows[n].sides[side].0.push(value);
            }
        }
    }
    Ok(rows)
}

/// Prints a Markdown table: the median and the range of each side, and their ratio.
pub fn print(title: &str, rows: &[Paired]) {
    println!("\n### {title}\n\n| figure | pairs | A | B | B / A |\n|---|---|---|---|---|");
    for Paired { what, unit, sides } in rows {
        let [a, b] = sides.each_ref().map(|runs| format!("{} {unit}{}", number(runs.median()), range(runs)));
        println!("| {what} | {} | {a} | {b} | {} |", sides[0].0.len(), ratio(sides));
    }
}

fn range(runs: &Runs) -> String {
    if runs.0.len() < 2 { String::new() } else { format!(" ({} – {})", number(runs.min()), number(runs.max())) }
}

/// The geometric mean of the ratios of the pairs, its standard error, and their range.
fn ratio([a, b]: &[Runs; 2]) -> String {
    let ratios = Runs(a.0.iter().zip(&b.0).map(|(a, b)| b / a).collect());
    let logs: Vec<f64> = ratios.0.iter().map(|ratio| ratio.ln()).collect();
    let count = logs.len() as f64;
    let mean = logs.iter().sum::<f64>() / count;
    if !mean.is_finite() {
        return "none, because a value is 0".to_owned();
    }
    if logs.len() < 2 {
        return number(mean.exp());
    }
    let variance = logs.iter().map(|log| (log - mean).powi(2)).sum::<f64>() / (count - 1.0);
    format!("{} ± {}{}", number(mean.exp()), number(mean.exp() * (variance / count).sqrt()), range(&ratios))
}
