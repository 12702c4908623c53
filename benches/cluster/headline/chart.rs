//! Draws latency against throughput as SVG, with one panel for p50 and one for p99.

use crate::report::{Runs, number};
use std::fmt::{self, Write};

const PANELS: [&str; 2] = ["Median latency (p50)", "Tail latency (p99)"];
/// The color and dash pattern of each series. They differ without color vision too.
const STYLES: [(&str, &str); 4] = [("#0072b2", "none"), ("#c25400", "7 4"), ("#007a5a", "2 3"), ("#6e7781", "9 3 2 3")];
/// The size of a panel's plot area.
const WIDTH: f64 = 350.0;
const HEIGHT: f64 = 280.0;

/// The line of one system.
pub struct Series {
    pub name: &'static str,
    pub points: Vec<Point>,
}

pub struct Point {
    pub clients: usize,
    pub rate: f64,
    /// In ms, for each panel.
    pub latencies: [f64; 2],
}

/// A linear axis for the rate and a logarithmic axis for the latency, which both panels share.
struct Axes {
    rate_step: f64,
    rate_steps: u32,
    /// The powers of ten at the ends of the latency axis.
    bottom: i32,
    top: i32,
}

impl Axes {
    fn around(series: &[Series]) -> Self {
        let points = || series.iter().flat_map(|series| &series.points);
        let highest_rate = points().map(|point| point.rate).fold(100.0, f64::max);
        let magnitude = 10_f64.powf((highest_rate / 6.0).log10().floor());
        let factor = [1.0, 2.0, 5.0].into_iter().find(|factor| factor * magnitude * 6.0 >= highest_rate);
        let rate_step = factor.unwrap_or(10.0) * magnitude;
        let latencies = Runs(points().flat_map(|point| point.latencies).collect());
        Self {
            rate_step,
            rate_steps: (highest_rate / rate_step).ceil() as u32,
            bottom: latencies.min().log10().floor() as i32,
            top: latencies.max().log10().floor() as i32 + 1,
        }
    }

    fn x(&self, rate: f64) -> f64 {
        WIDTH * rate / (self.rate_step * f64::from(self.rate_steps))
    }

    fn y(&self, ms: f64) -> f64 {
        HEIGHT * (f64::from(self.top) - ms.log10()) / f64::from(self.top - self.bottom)
    }

    fn draw(&self, svg: &mut String) -> fmt::Result {
        for step in 0..=self.rate_steps {
            let rate = f64::from(step) * self.rate_step;
            let x = self.x(rate);
            let label = if step == 0 { "0".to_owned() } else { number(rate) };
            writeln!(svg, "<path d='M{x:.1} 0V{HEIGHT}' stroke='#e3e6ea'/>")?;
            writeln!(svg, "<text x='{x:.1}' y='{}' text-anchor='middle'>{label}</text>", HEIGHT + 18.0)?;
        }
        for power in self.bottom..=self.top {
            let ms = 10_f64.powi(power);
            let y = self.y(ms);
            let label = if power < 1 { ms.to_string() } else { number(ms) };
            writeln!(svg, "<path d='M0 {y:.1}H{WIDTH}' stroke='#e3e6ea'/>")?;
            writeln!(svg, "<text x='-8' y='{y:.1}' dy='4' text-anchor='end'>{label} ms</text>")?;
        }
        writeln!(svg, "<text x='{}' y='{}' text-anchor='middle'>requests per second</text>", WIDTH / 2.0, HEIGHT + 38.0)
    }
}

/// A series without points is omitted.
pub fn draw(series: &[Series; 4]) -> Result<String, fmt::Error> {
    let axes = Axes::around(series);
    let styled: Vec<_> = series.iter().zip(STYLES).filter(|(series, _)| !series.points.is_empty()).collect();
    let mut svg = String::from(
        "<svg xmlns='http://www.w3.org/2000/svg' width='900' height='440' viewBox='0 0 900 440' role='img' \
         font-family='sans-serif' font-size='12' fill='#24292f'>\n\
         <title>Latency against throughput</title>\n<rect width='900' height='440' fill='#fff'/>\n",
    );
    for (index, (series, style)) in styled.iter().enumerate() {
        let x = 75.0 + 200.0 * index as f64;
        line(&mut svg, &[(x, 24.0), (x + 34.0, 24.0)], *style)?;
        writeln!(svg, "<text x='{}' y='28' font-size='13'>{}</text>", x + 44.0, series.name)?;
    }
    for (panel, title) in PANELS.iter().enumerate() {
        writeln!(svg, "<g transform='translate({} 78)'>", 75 + 440 * panel)?;
        writeln!(svg, "<text y='-14' font-size='14' font-weight='bold'>{title}</text>")?;
        axes.draw(&mut svg)?;
        for (series, style) in styled.iter().rev() {
            let position = |point: &Point| (axes.x(point.rate), axes.y(point.latencies[panel]));
            line(&mut svg, &Vec::from_iter(series.points.iter().map(position)), *style)?;
        }
        writeln!(svg, "</g>")?;
    }
    let clients = Vec::from_iter(series[0].points.iter().map(|point| point.clients.to_string())).join(", ");
    let caption = format!("Clients at the points of each line: {clients}. Lower and further right is better.");
    writeln!(svg, "<text x='75' y='425' fill='#57606a'>{caption}</text>\n</svg>")?;
    Ok(svg)
}

fn line(svg: &mut String, positions: &[(f64, f64)], (color, dashes): (&str, &str)) -> fmt::Result {
    let points = Vec::from_iter(positions.iter().map(|(x, y)| format!("{x:.1},{y:.1}"))).join(" ");
    writeln!(svg, "<path d='M{points}' fill='none' stroke='{color}' stroke-width='2' stroke-dasharray='{dashes}'/>")?;
    positions.iter().try_for_each(|(x, y)| writeln!(svg, "<circle cx='{x:.1}' cy='{y:.1}' r='3.5' fill='{color}'/>"))
}
