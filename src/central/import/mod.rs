//! Imports customers, subscriptions and old licenses from a spreadsheet. `sheet` finds the cells, `columns` their
//! meaning, `rows` their values, `buyers` and `identity` their accounts, and `apply` makes one change of them.

mod apply;
mod buyers;
mod columns;
mod dates;
mod encoding;
mod export;
mod identity;
mod numbers;
mod orders;
mod period;
mod pool;
mod report;
mod rows;
mod sheet;
mod spelling;
mod status;
mod workbook;

pub use columns::{Column, IGNORE};
pub use report::{Choice, Counts, Fault, PreviewRow, Question, Report};

use crate::refusal::Result;
use crate::store::{Change, Snapshot};
use documents::Der;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The socket and the port of central take no larger request. It is enough for about 50,000 rows.
pub const MAX_FILE: usize = documents::MAX_DOCUMENT_BYTES;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Import {
    /// The bytes of a CSV file, an Excel workbook, or the output of `order book`.
    pub file: Der,
    pub reading: Reading,
    /// Gives the same report, and changes nothing.
    pub dry_run: bool,
}

/// The answers to [`Question`]s. What is not given is taken from the file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Reading {
    dates: Option<dates::Order>,
    decimal: Option<char>,
    encoding: Option<String>,
    sheet: Option<String>,
    /// Whether a row that resembles an existing order is a further purchase.
    add_similar: Option<bool>,
    /// By title. `None`: it is ignored.
    columns: BTreeMap<String, Option<Column>>,
    /// Whether the rows with each status are sold. Left out if empty, because idempotency keys are bound to the JSON.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    statuses: BTreeMap<String, bool>,
    /// Whether one name with two email addresses is two customers.
    separate_namesakes: Option<bool>,
    /// Whether the hidden rows of a workbook are imported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sell_hidden: Option<bool>,
}

impl Reading {
    /// Takes an answer.
    ///
    /// # Errors
    /// When the option or its value is not known.
    pub fn set(&mut self, option: &str, value: &str) -> std::result::Result<(), String> {
        match (option, value) {
            ("dates", _) => self.dates = Some(value.parse()?),
            ("decimal", "point") => self.decimal = Some('.'),
            ("decimal", "comma") => self.decimal = Some(','),
            ("decimal", _) => return Err("decimal is point or comma".into()),
            ("encoding", _) if encoding::named(value).is_some() => self.encoding = Some(value.to_owned()),
            ("encoding", _) => return Err(format!("{value:?} is not an encoding such as windows-1252 or shift_jis")),
            ("sheet", _) => self.sheet = Some(value.to_owned()),
            ("hidden", "sell" | "skip") => self.sell_hidden = Some(value == "sell"),
            ("hidden", _) => return Err("hidden is sell or skip".into()),
            ("similar", "add" | "skip") => self.add_similar = Some(value == "add"),
            ("similar", _) => return Err("similar is add or skip".into()),
            ("column", _) => self.columns.extend([columns::assignment(value)?]),
            ("status", _) => self.statuses.extend([status::answer(value)?]),
            ("namesakes", "separate" | "merge") => self.separate_namesakes = Some(value == "separate"),
            ("namesakes", _) => return Err("namesakes is separate or merge".into()),
            _ => {
                return Err(format!(
                    "{option:?} is not dates, decimal, encoding, sheet, hidden, similar, column, status or namesakes"
                ));
            }
        }
        Ok(())
    }
}

/// A file with a fault or a question leaves `change` as it is.
pub(crate) fn import_file(snapshot: &Snapshot, asked: &Import, change: &mut Change) -> Result<Report> {
    let (mut report, mut draft) = (Report::default(), change.clone());
    if let Some(mut table) = rows::read(&asked.file.0, &asked.reading, &mut report) {
        spelling::settle(snapshot, &mut table.rows, &mut report)?;
        buyers::settle(snapshot, &mut table, asked.reading.separate_namesakes, &mut report)?;
        identity::settle(snapshot, &mut table, &mut report)?;
        apply::run(snapshot, &table, &asked.reading, &mut draft, &mut report)?;
    }
    report.conclude(asked.dry_run);
    if report.imported {
        draft.audit("import", &report.done);
        draft.note("imported", "", "", report.done.clone());
        *change = draft;
    }
    Ok(report)
}
