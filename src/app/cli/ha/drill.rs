//! `licraft ha drill`.

use super::super::Context;
use super::super::error::CliError;
use super::super::output::{Format, Row, cell, print_one, put};
use super::super::stream;
use super::super::terminal::Yes;
use crate::cli::console::errln;
use proto::admin::drill_reply::Reply;
use proto::admin::{ClusterClient, DrillReport, DrillRequest, FenceDrillReport};
use std::process::ExitCode;

/// Run a failover drill: switch over to the other node and back, measure the interruption, and compare the data of all
/// nodes.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft ha drill
  licraft ha drill --yes -o json
  licraft ha drill --fence")]
pub struct Args {
    #[command(flatten)]
    yes: Yes,
    /// Test the fence command of a two-node cluster instead: it powers off the other node, which must then come back.
    #[arg(long, help_heading = "Advanced")]
    fence: bool,
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    args.yes.confirm(match args.fence {
        false => "This switches over to the other node and back. Each switchover briefly delays clients. Continue?",
        true => {
            "The fence command turns the other node off. Until it is back, the cluster tolerates no failure. Continue?"
        }
    })?;
    let client = context.active_client().await?;
    let replies = client.direct(DrillRequest { fence: args.fence }, ClusterClient::drill).await?;
    let mut done = None;
    stream::each(replies, "running the drill", |reply, spinner| match reply.reply {
        Some(Reply::Step(step)) if step.text.starts_with(ha::failover::drill::WARNING) => {
            spinner.aside(|| errln!("{}", step.text))
        }
        Some(Reply::Step(step)) => context.step(spinner, &step.text),
        reply => done = reply,
    })
    .await?;
    let (sentence, row) = match done {
        Some(Reply::Report(report)) => handed_over(report),
        Some(Reply::Fenced(report)) => fenced(report),
        _ => return Ok(ExitCode::SUCCESS),
    };
    match context.format {
        Format::Table => put(&sentence),
        format => print_one(format, &row),
    }
    Ok(ExitCode::SUCCESS)
}

fn handed_over(DrillReport { other, there_ms, back_ms, digests }: DrillReport) -> (String, Row) {
    let sentence =
        format!("The drill passed: {there_ms} ms to {other}, {back_ms} ms back; {digests} nodes have equal data.\n");
    let row = Row::new().with("other", cell(other)).with("thereMs", cell(there_ms));
    (sentence, row.with("backMs", cell(back_ms)).with("equalDigests", cell(digests)))
}

fn fenced(FenceDrillReport { fenced, off_ms, back_ms, digests }: FenceDrillReport) -> (String, Row) {
    let sentence = format!(
        "The drill passed: {fenced} was off after {off_ms} ms and back after {back_ms} ms; {digests} nodes have equal \
         data.\n"
    );
    let row = Row::new().with("fenced", cell(fenced)).with("offMs", cell(off_ms));
    (sentence, row.with("backMs", cell(back_ms)).with("equalDigests", cell(digests)))
}
