//! `licraft ha status`.

use super::super::Context;
use super::super::error::{CLUSTER_FORBIDS, CliError};
use super::super::output::{Format, Row, cell, print_json, print_list, put, text_or_none};
use super::render::{render_ending, render_status, render_unreachable};
use super::summary::{render_pair, render_summary};
use calls::{ClusterState, ClusterStatus, NodeStatus};
use proto::admin::{ClusterClient, StatusRequest};
use std::process::ExitCode;

/// Show the cluster as this node sees it. This works even without a quorum, on a stopped node, or when the service is
/// down. Exit code 3: the cluster is not running on this node.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft ha status
  licraft ha status -o json
  licraft ha status -o plain | cut -f1,4")]
pub struct Args {}

pub async fn run(context: &Context) -> Result<ExitCode, CliError> {
    show(context, false).await
}

/// `licraft status`. Only the scripts that call `ha status` expect an error from a stand-alone server.
pub async fn run_for_any_server(context: &Context) -> Result<ExitCode, CliError> {
    show(context, true).await
}

async fn show(context: &Context, accepts_standalone: bool) -> Result<ExitCode, CliError> {
    let client = match context.client().await {
        Err(error) if error.exit == CLUSTER_FORBIDS && context.format == Format::Table => {
            put(&render_unreachable(&error));
            return Ok(ExitCode::from(CLUSTER_FORBIDS));
        }
        client => client?,
    };
    let reply = client.direct(StatusRequest {}, ClusterClient::status).await?;
    let status = &ClusterStatus::from(reply);
    let is_single_server = accepts_standalone && status.cluster == ClusterState::Standalone;
    match context.format {
        Format::Table if is_single_server => put(&(render_summary(status) + &render_ending(status))),
        Format::Table => put(&(render_summary(status) + &render_pair(status.pair.as_ref()) + &render_status(status))),
        Format::Json => print_json(status),
        Format::Plain => print_list(Format::Plain, "nodes", &status.nodes.iter().map(row).collect::<Vec<_>>()),
    }
    Ok(match status.cluster {
        ClusterState::Standalone if is_single_server => ExitCode::SUCCESS,
        ClusterState::Normal | ClusterState::Degraded | ClusterState::NoQuorum => ExitCode::SUCCESS,
        ClusterState::Starting
        | ClusterState::Stopped
        | ClusterState::Standalone
        | ClusterState::Retired
        | ClusterState::Uninitialised => ExitCode::from(CLUSTER_FORBIDS),
    })
}

/// The plain format has one line for each node.
fn row(node: &NodeStatus) -> Row {
    let word = |value: serde_json::Result<serde_json::Value>| value.unwrap_or_default();
    Row::new()
        .with("name", cell(node.name.as_str()))
        .with("role", word(serde_json::to_value(node.role)))
        .with("replication", word(serde_json::to_value(node.replication)))
        .with("state", word(serde_json::to_value(node.state)))
        .with("publicAddress", cell(node.public_address.as_str()))
        .with("clusterAddress", cell(node.cluster_address.as_str()))
        .with("version", text_or_none(&node.version))
        .with("position", cell(super::render::position(node)))
}
