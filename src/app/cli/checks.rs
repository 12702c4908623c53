//! Prints the checks of a preflight or of `doctor`: each one at once in a table, or all together at
//! the end in other formats.

use super::output::{Format, Row, print_list, put};
use proto::admin::{Check, CheckResult};

/// The widths of the columns: the longest result, and most names.
const RESULT_WIDTH: usize = 7;
const NAME_WIDTH: usize = 24;

pub struct Checks {
    format: Format,
    rows: Vec<Row>,
    failed: usize,
}

impl Checks {
    pub fn new(format: Format) -> Self {
        Self { format, rows: Vec::new(), failed: 0 }
    }

    pub fn add(&mut self, check: Check) {
        let result = match check.result() {
            CheckResult::Passed => "passed",
            CheckResult::Warning => "warning",
            CheckResult::Failed | CheckResult::Unspecified => "failed",
        };
        self.failed += usize::from(result == "failed");
        if self.format == Format::Table {
            let Check { name, detail, .. } = check;
            put(&format!("{result:<RESULT_WIDTH$}  {name:<NAME_WIDTH$}  {detail}\n"));
        } else {
            self.rows.push(Row::of(&check, &["name", "result", "detail"]));
        }
    }

    /// Prints the stored checks. Returns the number of failed checks.
    pub fn finish(self) -> usize {
        if self.format != Format::Table {
            print_list(self.format, "checks", &self.rows);
        }
        self.failed
    }
}
