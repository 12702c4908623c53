//! Results as tables: the median with the range.

/// Repeated measurements of one figure.
#[derive(Clone, Debug, Default)]
pub struct Runs(pub Vec<f64>);

impl Runs {
    pub fn median(&self) -> f64 {
        let mut sorted = self.0.clone();
        sorted.sort_by(f64::total_cmp);
        match sorted.len() {
            0 => f64::NAN,
            n if n % 2 == 1 => sorted[n / 2],
            n => f64::midpoint(sorted[n / 2 - 1], sorted[n / 2]),
        }
    }

    /// The smallest value that at least `share` of the values do not exceed.
    pub fn quantile(&self, share: f64) -> f64 {
        let mut sorted = self.0.clone();
        sorted.sort_by(f64::total_cmp);
        let rank = (share * sorted.len() as f64).ceil() as usize;
        sorted.get(rank.saturating_sub(1)).copied().unwrap_or(f64::NAN)
    }

    /// The median with its unit, and the range if there are several values.
    pub fn summary(&self, unit: &str) -> String {
        quantity(self.median(), unit) + &self.range()
    }

    pub fn range(&self) -> String {
        if self.0.len() < 2 { String::new() } else { format!(" ({}–{})", number(self.min()), number(self.max())) }
    }

    pub fn min(&self) -> f64 {
        self.0.iter().copied().fold(f64::INFINITY, f64::min)
    }

    pub fn max(&self) -> f64 {
        self.0.iter().copied().fold(f64::NEG_INFINITY, f64::max)
    }
}

/// `12,345`, or with decimals below ten.
pub fn number(value: f64) -> String {
    if value.is_nan() {
        return "-".into();
    }
    if value.abs() < 10.0 {
        return format!("{value:.2}");
    }
    let digits = format!("{:.0}", value.abs());
    let mut out = String::from(if value < 0.0 { "-" } else { "" });
    for (i, digit) in digits.chars().enumerate() {
        if i > 0 && (digits.len() - i) % 3 == 0 {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// `12 ms` or `1,200/s`.
pub fn quantity(value: f64, unit: &str) -> String {
    let space = if unit.is_empty() || unit.starts_with('/') { "" } else { " " };
    format!("{}{space}{unit}", number(value))
}

/// One line of a report.
pub struct Row {
    pub what: String,
    pub unit: &'static str,
    pub runs: Runs,
}

/// A Markdown table.
pub fn table(header: &[impl AsRef<str>], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let header: Vec<&str> = header.iter().map(AsRef::as_ref).collect();
    let mut text = format!("| {} |\n|{}\n", header.join(" | "), "---|".repeat(header.len()));
    text.extend(rows.into_iter().map(|cells| format!("| {} |\n", cells.join(" | "))));
    text
}

/// Prints rows as a Markdown table.
pub fn print(title: &str, rows: &[Row]) {
    let cells = |row: &Row| vec![row.what.clone(), row.runs.summary(row.unit), row.runs.0.len().to_string()];
    println!("\n### {title}\n\n{}", table(&["figure", "median (range)", "runs"], rows.iter().map(cells)));
}
