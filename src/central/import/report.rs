//! What an import has done or would do, and what keeps it from that.

use orders::Day;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use web::view::counted;

/// The most faults, and rows of the preview. They keep a page below 100 KB.
const MAX_FAULTS: usize = 100;
pub(super) const MAX_PREVIEW: usize = 20;
/// The most notes. A file can give one for each row.
const MAX_NOTES: usize = 20;

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ImportReport")]
pub struct Report {
    /// Whether something was changed.
    pub imported: bool,
    /// A sentence for people.
    pub done: String,
    pub rows: u64,
    /// The rows whose content central already has.
    pub known_rows: u64,
    pub new: Counts,
    /// What was left out or assumed.
    pub notes: Vec<String>,
    /// The titles of the columns that are not known.
    pub unread_columns: Vec<String>,
    pub questions: Vec<Question>,
    /// The first ones of `error_count`.
    pub errors: Vec<Fault>,
    pub error_count: u64,
    /// The first new rows, as they were understood.
    pub preview: Vec<PreviewRow>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ImportCounts")]
pub struct Counts {
    pub customers: u64,
    pub virtual_accounts: u64,
    /// In the catalog.
    pub licenses: u64,
    pub orders: u64,
    pub old_licenses: u64,
}

/// Something that the file leaves open. The answer is the option with the value of a choice.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ImportQuestion")]
pub struct Question {
    pub option: String,
    pub text: String,
    pub choices: Vec<Choice>,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ImportChoice")]
pub struct Choice {
    pub value: String,
    pub text: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ImportFault")]
pub struct Fault {
    /// As the spreadsheet numbers it. `None`: the whole file.
    pub row: Option<u64>,
    /// Its letter and title, as in `D (Quantity)`.
    pub column: Option<String>,
    pub message: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ImportRow")]
pub struct PreviewRow {
    pub row: u64,
    /// `customer`, `order` or `old-license`.
    #[schemars(extend("enum" = ["customer", "order", "old-license"]))]
    pub kind: String,
    pub smart_account: Option<String>,
    pub virtual_account: Option<String>,
    /// Of an old license, the serial number.
    pub reference: Option<String>,
    pub tag: Option<String>,
    pub quantity: Option<u64>,
    pub first_day: Option<Day>,
    pub last_day: Option<Day>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance_until: Option<String>,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.row, &self.column) {
            (Some(row), Some(column)) => write!(f, "row {row}, column {column}: {}", self.message),
            (Some(row), None) => write!(f, "row {row}: {}", self.message),
            (None, _) => f.write_str(&self.message),
        }
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = [
            (self.customers, "customer", "customers"),
            (self.virtual_accounts, "virtual account", "virtual accounts"),
            (self.orders, "subscription", "subscriptions"),
            (self.old_licenses, "legacy license", "legacy licenses"),
            (self.licenses, "license for the catalog", "licenses for the catalog"),
        ];
        let parts = all.into_iter().filter(|(n, ..)| *n > 0).map(|(n, one, many)| counted(n, one, many));
        f.write_str(&parts.collect::<Vec<_>>().join(", "))
    }
}

impl Report {
    #[must_use]
    pub const fn is_refused(&self) -> bool {
        !self.errors.is_empty() || !self.questions.is_empty()
    }

    /// Whether the file can be imported, and has something new.
    #[must_use]
    pub fn has_news(&self) -> bool {
        !self.is_refused() && (self.new != Counts::default() || !self.preview.is_empty())
    }

    /// What the import adds, in words.
    #[must_use]
    pub fn additions(&self) -> String {
        if self.new == Counts::default() { "details of existing customers".into() } else { self.new.to_string() }
    }

    pub(super) fn note(&mut self, note: String) {
        if self.notes.len() <= MAX_NOTES && !self.notes.contains(&note) {
            self.notes.push(if self.notes.len() < MAX_NOTES { note } else { "There are more such notes.".into() });
        }
    }

    pub(super) fn fail(&mut self, row: Option<u64>, column: Option<String>, message: impl Into<String>) {
        self.errors.push(Fault { row, column, message: message.into() });
    }

    pub(super) fn ask(&mut self, option: &str, text: String, choices: impl IntoIterator<Item = (String, String)>) {
        let choices = choices.into_iter().map(|(value, text)| Choice { value, text }).collect();
        self.questions.push(Question { option: option.to_owned(), text, choices });
    }

    pub(super) fn conclude(&mut self, dry_run: bool) {
        self.errors.sort_by_key(|fault| fault.row);
        self.error_count = self.errors.len() as u64;
        self.errors.truncate(MAX_FAULTS);
        self.imported = self.has_news() && !dry_run;
        let known = match self.known_rows {
            0 => String::new(),
            rows => format!(" Central already had {}.", counted(rows, "row", "rows")),
        };
        self.done = if self.is_refused() {
            (self.new, self.known_rows, self.preview) = Default::default();
            match self.error_count {
                0 => "Nothing was imported: the file can be read in more than one way.".into(),
                n => format!("Nothing was imported: the file has {}.", counted(n, "error", "errors")),
            }
        } else if self.imported {
            format!("Imported {}.{known}", self.additions())
        } else if self.has_news() {
            format!("The import adds {}.{known}", self.additions())
        } else {
            format!("Nothing to import.{known}")
        };
    }
}

/// The start of a cell, for a message.
pub(super) fn quoted(cell: &str) -> String {
    let start: String = cell.chars().take(40).map(|c| if c.is_control() { ' ' } else { c }).collect();
    format!("\"{start}{}\"", if start.len() < cell.len() { "…" } else { "" })
}
