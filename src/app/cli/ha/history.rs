//! `licraft ha history`.

use super::super::Context;
use super::super::error::CliError;
use super::super::output::{Row, cell, print_list, time};
use proto::admin::{ClusterClient, HistoryRequest};
use std::process::ExitCode;

/// Show past failovers, switchovers and other interruptions of the service, with their causes and downtime.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft ha history
  licraft ha history -o json")]
pub struct Args {}

pub async fn run(context: &Context) -> Result<ExitCode, CliError> {
    let reply = context.direct(HistoryRequest {}, ClusterClient::history).await?;
    let rows: Vec<Row> = reply
        .changes
        .into_iter()
        .map(|change| {
            Row::new()
                .with("time", time(change.at_ms))
                .with("activeNode", cell(change.node))
                .with("term", cell(change.term))
                .with("cause", cell(change.cause))
                .with("gapMs", cell(change.gap_ms))
        })
        .collect();
    print_list(context.format, "changes of the active node yet", &rows);
    Ok(ExitCode::SUCCESS)
}
