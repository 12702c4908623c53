//! `licraft report show`.

use super::Context;
use super::console::errln;
use super::error::CliError;
use super::output::{Format, Row, cell, print_list, put, text_or_none};
use super::place::{Place, Search};
use heck::ToLowerCamelCase;
use proto::admin::{AnalyticsClient, ReportColumn, ShowReportRequest, VirtualAccountRef};
use reports::Report;
use serde_json::{Number, Value};

/// Print a report of the web UI. Without a name, list the reports.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft report show
  licraft report show order-list --csv
  licraft report show pool-size --search SOLVER --seats 25")]
pub struct Args {
    /// Name of the report.
    name: Option<String>,
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    search: Search,
    /// First day of the period (UTC).
    #[arg(long, value_name = "DATE", requires = "name")]
    from: Option<String>,
    /// Last day of the period (UTC).
    #[arg(long, value_name = "DATE", requires = "name")]
    until: Option<String>,
    /// For pool-size: also estimate a pool of this size.
    #[arg(long, value_name = "N", requires = "name")]
    seats: Option<u64>,
    /// Print CSV, as the web UI exports it.
    #[arg(long, requires = "name")]
    csv: bool,
}

pub async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let Args { name, place, search: Search { search }, from, until, seats, csv } = args;
    let Some(report) = name else {
        let row = |report: Report| {
            Row::new()
                .with("name", cell(report.name))
                .with("title", cell(report.title))
                .json_only("about", cell(report.about))
        };
        print_list(context.format, "reports", &Report::ALL.map(row));
        return Ok(());
    };
    let VirtualAccountRef { account, virtual_account } = place.into();
    let [from, until] = [from, until].map(Option::unwrap_or_default);
    let request = ShowReportRequest { account, virtual_account, report, search, from, until, seats, csv };
    let table = context.call(request, AnalyticsClient::show_report).await?;
    table.gaps.iter().for_each(|gap| errln!("WARNING: {gap}"));
    match csv {
        true => put(&table.csv),
        false => print_list(
            context.format,
            "rows",
            &Vec::from_iter(table.rows.iter().map(|one| row(&table.columns, &one.values, context.format))),
        ),
    }
    Ok(())
}

fn row(columns: &[ReportColumn], values: &[String], format: Format) -> Row {
    columns.iter().zip(values).fold(Row::new(), |row, (column, text)| {
        let number = text.parse::<Number>().ok().filter(|_| column.numeric);
        let key = if format == Format::Json {
            column.title.replace('%', "percent").to_lower_camel_case()
        } else {
            column.title.to_lowercase()
        };
        row.with(&key, number.map_or_else(|| text_or_none(text), Value::Number))
    })
}
