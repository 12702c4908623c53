//! `licraft central import`.

use super::super::error::CliError;
use super::super::output::{Format, Row, cell, print_json, print_list, put};
use super::super::terminal::{self, Yes};
use super::{ask, unexpected};
use crate::cli::console::errln;
use central::admin::{Reply, Request};
use central::import::{Import, MAX_FILE, PreviewRow, Question, Reading, Report};
use documents::Der;
use heck::ToLowerCamelCase;
use input::shell::word;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// Import customers, subscriptions and legacy licenses from a spreadsheet. The import is atomic and skips rows that were
/// already imported.
///
/// The columns are Customer, Virtual account, Reference, License, License name, Quantity, First day, Last day, Days,
/// Months, Years, Maintenance until, Billing period, Interval count, Billing, Serial number, SHA-256, Status, External
/// ID, Contact, Customer ID and Virtual account ID. A row with a license is an item of a subscription, or with a serial
/// number a legacy license. It needs a length, a last day, or the word "perpetual" as its last day.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central import orders.csv --dry-run
  licraft central import orders.csv --dates day-first --column Kunde=Customer --yes")]
pub struct Args {
    /// A CSV or .xlsx file, the output of `order book`, or - for standard input.
    file: PathBuf,
    /// Show the preview, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// How to read dates such as 03/04/2030. Required only if the file is ambiguous.
    #[arg(long, value_name = "ORDER", value_parser = ["day-first", "month-first", "year-first"])]
    dates: Option<String>,
    /// Decimal separator: with a comma, 1.000 is one thousand. Required only if the file is ambiguous.
    #[arg(long, value_name = "SIGN", value_parser = ["point", "comma"])]
    decimal: Option<String>,
    /// The encoding of a file that is not Unicode, such as windows-1252.
    #[arg(long, value_name = "NAME")]
    encoding: Option<String>,
    /// The sheet of a workbook. Needed only if several sheets have content.
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
    /// Whether the hidden and filtered rows of a workbook are imported (sell) or left out (skip).
    #[arg(long, value_name = "ACTION", value_parser = ["sell", "skip"])]
    hidden: Option<String>,
    /// Whether rows that resemble existing subscriptions are new purchases (add) or duplicates (skip).
    #[arg(long, value_name = "ACTION", value_parser = ["add", "skip"])]
    similar: Option<String>,
    /// Map a column title to a known column, or skip it with TITLE=ignore; may be repeated.
    #[arg(long, value_name = "TITLE=COLUMN")]
    column: Vec<String>,
    /// Whether the rows with a status are sold (STATUS=sell) or left out (STATUS=skip); may be repeated.
    #[arg(long, value_name = "STATUS=ACTION")]
    status: Vec<String>,
    /// Whether rows with one name and different email addresses are different customers (separate) or one (merge).
    #[arg(long, value_name = "ACTION", value_parser = ["separate", "merge"])]
    namesakes: Option<String>,
    #[command(flatten)]
    yes: Yes,
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    let mut reading = Reading::default();
    let given = [
        ("dates", args.dates.as_slice()),
        ("decimal", args.decimal.as_slice()),
        ("encoding", args.encoding.as_slice()),
        ("sheet", args.sheet.as_slice()),
        ("hidden", args.hidden.as_slice()),
        ("similar", args.similar.as_slice()),
        ("column", args.column.as_slice()),
        ("status", args.status.as_slice()),
        ("namesakes", args.namesakes.as_slice()),
    ];
    for (option, values) in given {
        values.iter().try_for_each(|value| reading.set(option, value)).map_err(CliError::usage)?;
    }
    let file = Der(super::super::files::bytes(&args.file, MAX_FILE)?);
    let mut import = Import { file, reading, dry_run: args.dry_run || !args.yes.yes };
    let mut report = send(dir, &import).await?;
    while report.errors.is_empty() && report.is_refused() && !args.yes.yes && terminal::is_interactive() {
        for question in &report.questions {
            import.reading.set(&question.option, &choose(question)?).map_err(CliError::usage)?;
        }
        report = send(dir, &import).await?;
    }
    if format != Format::Json {
        report.notes.iter().for_each(|note| errln!("{note}"));
        if import.dry_run && report.has_news() {
            print_list(format, "rows", &report.preview.iter().map(|new| row(new, format)).collect::<Vec<_>>());
            let more = report.rows - report.known_rows - report.preview.len() as u64;
            if more > 0 {
                errln!("… and {more} more.");
            }
        }
    }
    if report.has_news() && !report.imported && !args.dry_run {
        args.yes.confirm(&format!("Import {}?", report.additions()))?;
        report = send(dir, &Import { dry_run: false, ..import }).await?;
    }
    match format {
        Format::Json => print_json(&camel_case(json!(report))),
        _ if report.is_refused() => report.errors.iter().for_each(|fault| errln!("{fault}")),
        _ => put(&format!("{}\n", report.done)),
    }
    if report.is_refused() { Err(refusal(&report)) } else { Ok(()) }
}

async fn send(dir: &Path, import: &Import) -> Result<Report, CliError> {
    match ask(dir, Request::Import(import.clone())).await? {
        Reply::Import(report) => Ok(*report),
        _ => Err(unexpected()),
    }
}

/// Each choice names its option, which a script needs.
fn choose(question: &Question) -> Result<String, CliError> {
    errln!("{}", question.text);
    for (number, choice) in (1..).zip(&question.choices) {
        errln!("  {number}: {}  [--{} {}]", choice.text, question.option, word(&choice.value));
    }
    loop {
        let answer = terminal::ask(&format!("Number from 1 to {}, or Enter to cancel: ", question.choices.len()))?;
        if answer.is_empty() {
            return Err(CliError::failed("nothing was imported").because("canceled"));
        }
        let chosen = answer.parse::<usize>().ok().and_then(|number| question.choices.get(number.checked_sub(1)?));
        if let Some(choice) = chosen {
            return Ok(choice.value.clone());
        }
    }
}

fn refusal(report: &Report) -> CliError {
    let failed = CliError::failed(report.done.trim_end_matches('.').to_lowercase());
    let Some(first) = report.questions.first() else { return failed.hint("correct the file, and import it again") };
    let texts: Vec<_> = report.questions.iter().map(|question| question.text.as_str()).collect();
    let choices =
        first.choices.iter().map(|choice| format!("\n  --{} {}: {}", first.option, word(&choice.value), choice.text));
    failed
        .because(texts.join(" "))
        .hint(format!("run the command again with one of these options:{}", choices.collect::<String>()))
}

fn row(row: &PreviewRow, format: Format) -> Row {
    let perpetual = row.tag.is_some() && row.last_day.is_none();
    Row::new()
        .with("row", cell(row.row))
        .with("kind", json!(row.kind))
        .with("smartAccount", json!(row.smart_account))
        .with("virtualAccount", json!(row.virtual_account))
        .with("reference", json!(row.reference))
        .with("license", json!(row.tag))
        .with("quantity", cell(row.quantity))
        .with("firstDay", json!(row.first_day))
        .with("lastDay", if perpetual && format == Format::Table { cell("perpetual") } else { json!(row.last_day) })
        .with("maintenanceUntil", json!(row.maintenance_until))
}

/// With the names as all commands write them.
fn camel_case(value: Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(camel_case).collect(),
        Value::Object(all) => {
            all.into_iter().map(|(name, value)| (name.to_lower_camel_case(), camel_case(value))).collect()
        }
        other => other,
    }
}
