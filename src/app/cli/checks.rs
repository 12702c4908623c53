//! Prints the checks of a preflight or of `doctor`: as a table before the next step, or all together at
//! the end in other formats.

use super::output::{Format, Row, print_list, put};
use proto::admin::{Check, CheckResult};

/// The minimum widths of the columns.
const RESULT_WIDTH: usize = 7;
const NAME_WIDTH: usize = 24;

pub struct Checks {
    format: Format,
    rows: Vec<Row>,
    /// Table lines that are not printed yet, each with the word for its result.
    pending: Vec<(&'static str, Check)>,
    failed: usize,
}

impl Checks {
    pub fn new(format: Format) -> Self {
        Self { format, rows: Vec::new(), pending: Vec::new(), failed: 0 }
    }

    pub fn add(&mut self, check: Check) {
        let result = match check.result() {
            CheckResult::Passed => "passed",
            CheckResult::Warning => "warning",
            CheckResult::Failed | CheckResult::Unspecified => "failed",
        };
        self.failed += usize::from(result == "failed");
        if self.format == Format::Table {
            self.pending.push((result, check));
        } else {
            self.rows.push(Row::of(&check, &["name", "result", "detail"]));
        }
    }

    /// Prints the pending table lines, aligned to the longest name.
    pub fn flush(&mut self) {
        let width = self.pending.iter().map(|(_, check)| check.name.chars().count()).fold(NAME_WIDTH, usize::max);
        for (result, Check { name, detail, .. }) in self.pending.drain(..) {
            put(&format!("{result:<RESULT_WIDTH$}  {name:<width$}  {detail}\n"));
        }
    }

    /// Prints the stored checks. Returns the number of failed checks.
    pub fn finish(mut self) -> usize {
        self.flush();
        if self.format != Format::Table {
            print_list(self.format, "checks", &self.rows);
        }
        self.failed
    }
}
