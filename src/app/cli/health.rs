//! `licraft health`: the probe for containers, whose image has no shell and no HTTP client.

use super::Context;
use super::error::{CliError, FAILED};
use super::output::{Format, Row, cell, print_one};
use calls::{ClusterState, ClusterStatus, NodeRole, NodeState};
use proto::admin::{ClusterClient, StatusRequest};
use std::process::ExitCode;
use std::time::Duration;

/// Shorter than the 5 seconds that the image and the chart give a probe, so that it can say why it fails.
const PATIENCE: Duration = Duration::from_secs(4);

/// Health probe for containers: check that this node is a working active node, standby or witness of a cluster that
/// serves licenses.
#[derive(clap::Args, Debug)]
#[command(after_help = "Exit codes: 0 healthy, 1 not healthy.

Examples:
  licraft health
  licraft health --live")]
pub struct Args {
    /// Liveness probe: only check that the node's process responds.
    #[arg(long)]
    live: bool,
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    let silent = |_| CliError::failed(format!("the node has not answered within {} s", PATIENCE.as_secs()));
    // Docker knows only the exit codes 0 and 1.
    let status = tokio::time::timeout(PATIENCE, context.direct(StatusRequest {}, ClusterClient::status)).await;
    let status: ClusterStatus = status.map_err(silent)?.map_err(|error| CliError { exit: FAILED, ..error })?.into();
    if !args.live
        && let Some(lack) = lack(&status)
    {
        return Err(CliError::failed(format!("{} {lack}", status.this_node)).because(&status.verdict));
    }
    let health = if args.live { "alive" } else { "healthy" };
    match context.format {
        Format::Table => context.say(&format!("{} is {health}.", status.this_node)),
        format => print_one(format, &Row::new().with("health", cell(health))),
    }
    Ok(ExitCode::SUCCESS)
}

/// Why the others cannot count on this node. The failure of another node is no reason.
fn lack(status: &ClusterStatus) -> Option<&'static str> {
    let runs = matches!(status.cluster, ClusterState::Normal | ClusterState::Degraded | ClusterState::Standalone);
    if !runs || !status.nodes.iter().any(|node| node.role == NodeRole::Active) {
        return Some("is not part of a serving cluster");
    }
    if status.is_endpoint_failing {
        return Some("cannot update the EndpointSlice of its Service");
    }
    status.this().is_none_or(|node| node.state != NodeState::Online).then_some("is not in sync with the other nodes")
}
