//! Leaves out the rows that a billing system has exported although they are no longer paid for.

use super::Reading;
use super::columns::{Column, Columns, key};
use super::report::{Report, quoted};
use super::sheet::Record;
use indexmap::IndexMap;
use web::view::counted;

/// The [`key`]s of the statuses that are sold, of trials, and of those that are not. All others are a question.
const SOLD: &str = "active paid live current future scheduled nonrenewing completed aktiv actif activo attivo actief";
const TRIAL: &str = "trial trialing trialling intrial ontrial";
const STOPPED: &str = "canceled cancelled refunded void voided terminated deleted paused suspended unpaid incomplete \
                       incompleteexpired inactive expired ended churned draft onhold gekündigt storniert inaktiv abgelaufen \
                       annulé résilié cancelado annullato geannuleerd";
/// Each question is a field on the page.
const MAX_QUESTIONS: usize = 25;

fn is_among(words: &str, status: &str) -> bool {
    words.split_whitespace().any(|word| word == status)
}

pub fn is_trial(cell: &str) -> bool {
    is_among(TRIAL, &key(cell))
}

pub fn is_stopped(cell: &str) -> bool {
    is_among(STOPPED, &key(cell))
}

/// Reads `STATUS=sell` or `STATUS=skip`. Returns the key of the status, and whether its rows are sold.
pub fn answer(text: &str) -> Result<(String, bool), String> {
    match text.rsplit_once('=') {
        Some((status, action @ ("sell" | "skip"))) => Ok((key(status), action == "sell")),
        _ => Err(format!("{} is not STATUS=sell or STATUS=skip", quoted(text))),
    }
}

/// `None` if the user must say.
fn is_sold(cell: &str, reading: &Reading) -> Option<bool> {
    let status = key(cell);
    let sells = cell.is_empty() || is_among(SOLD, &status) || is_trial(cell);
    let known = sells.then_some(true).or(is_stopped(cell).then_some(false));
    reading.statuses.get(&status).copied().or(known)
}

pub fn leave_out_stopped(columns: &Columns, records: &mut Vec<Record>, reading: &Reading, report: &mut Report) {
    if !columns.has(Column::Status) {
        return;
    }
    let mut unsold = IndexMap::<String, (String, u64)>::new();
    records.retain(|record| {
        let cell = columns.cell(record, Column::Status);
        let stays = is_sold(cell, reading) == Some(true) || columns.cell(record, Column::License).is_empty();
        if !stays {
            unsold.entry(key(cell)).or_insert_with(|| (cell.to_owned(), 0)).1 += 1;
        }
        stays
    });
    for (status, (cell, rows)) in unsold {
        let rows = format!("{} with the status {}", counted(rows, "row", "rows"), quoted(&cell));
        if is_sold(&cell, reading).is_some() {
            report.note(format!("Not imported: {rows}. If such a row was imported before, cancel its subscription."));
        } else if report.questions.len() < MAX_QUESTIONS {
            let choices = [("skip", "No, skip"), ("sell", "Yes, sell")];
            let choices = choices.map(|(action, text)| (format!("{status}={action}"), format!("{text} {rows}")));
            report.ask("status", format!("Is a row with the status {} paid for?", quoted(&cell)), choices);
        }
    }
}
