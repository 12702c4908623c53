//! `licraft ha remove` and `licraft ha teardown`.

use super::super::Context;
use super::super::error::CliError;
use super::super::terminal::Yes;
use crate::cli::console::errln;
use license::Stranded;
use net::{AdminError, Kind};
use proto::admin::{
    AlertsClient, ClusterClient, ClusterState, ClusterStatus, ListAlertsRequest, NodeRole, RemoveRequest,
    StatusRequest, TeardownRequest,
};
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// How long a teardown waits for a change of roles. A failover with the slowest timing takes less.
const ROLE_CHANGE: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Remove a node from the cluster permanently. It is retired, and a new node can use its name.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft ha remove secondary-node
  licraft ha remove witness --yes")]
pub struct RemoveArgs {
    /// The node's name, as `licraft ha status` shows it.
    node: String,
    #[command(flatten)]
    yes: Yes,
}

/// On the active node: dissolve the cluster and become a stand-alone server. On another node: retire only that node.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft ha teardown")]
pub struct TeardownArgs {
    #[command(flatten)]
    yes: Yes,
}

pub async fn remove(args: RemoveArgs, context: &Context) -> Result<ExitCode, CliError> {
    warn_of_stranded_products(&args.node, context).await?;
    args.yes.confirm(&format!(
        "{} will be retired. It can only join a cluster again as a new node. Continue?",
        args.node
    ))?;
    context.operate("removing", RemoveRequest { node: args.node.clone() }, ClusterClient::remove).await?;
    context.done(&format!("{} was removed from the cluster.", args.node), &());
    Ok(ExitCode::SUCCESS)
}

async fn warn_of_stranded_products(node: &str, context: &Context) -> Result<(), CliError> {
    let client = context.client().await?;
    // Without a list of alerts, the removal itself says what is wrong, or is the way out.
    let Ok(list) = client.direct(ListAlertsRequest::default(), AlertsClient::list).await else { return Ok(()) };
    if let Some(alert) = list.alerts.iter().find(|alert| alert.source == Stranded::NODE_ADDRESS) {
        errln!(
            "Warning: {} If that is the address of {node}, keep its host running until they are gone from `licraft status`.",
            alert.message
        );
    }
    Ok(())
}

pub async fn teardown(args: TeardownArgs, context: &Context) -> Result<ExitCode, CliError> {
    let status = settled_status(context).await?;
    // Ask for no confirmation if the node has nothing to tear down.
    match status.cluster() {
        ClusterState::Standalone => {
            return Err(CliError::failed("HA is not enabled.")
                .because("this is a stand-alone server: there is no cluster to tear down"));
        }
        ClusterState::Retired => {
            context.done("This node is already retired. Nothing is left to do.", &());
            return Ok(ExitCode::SUCCESS);
        }
        ClusterState::Stopped | ClusterState::Starting | ClusterState::Uninitialised => {
            return Err(CliError::cluster("cluster is not currently running on this node")
                .because(status.verdict)
                .hint("`licraft ha status` shows the next step"));
        }
        ClusterState::Normal | ClusterState::Degraded | ClusterState::NoQuorum | ClusterState::Unspecified => {}
    }
    // What a teardown does depends on which node is active, so nobody can confirm it without one.
    let active = status.nodes.iter().find(|n| n.role() == NodeRole::Active).ok_or_else(|| no_active_node(&status))?;
    let truth = consequence(&status, &active.name);
    errln!(
        "WARNING: You are about to destroy the HA cluster configuration and convert this service node into stand-alone \
         mode without a cluster.\n{truth}"
    );
    args.yes.insist("Destroy HA cluster and convert to stand-alone? Enter 'yes' to continue: ")?;
    context.operate("tearing down", TeardownRequest {}, ClusterClient::teardown).await?;
    if active.name == status.this_node {
        context.say(match status.names.is_empty() {
            false => "The server keeps its names. Check that the load balancer or DNS routes them to this node.",
            true => {
                "Products now reach this server at its own address only, which they have learned.\n\
                 Products with an SDK before 0.7.0 still use their old address, and `licraft status` counts them. To \
                 serve them again, rebuild the cluster with the same virtual IP, or give this host that address."
            }
        });
        // Scripts of operators wait for this exact sentence, including both spaces.
        context.done("HA cluster has been destroyed.  SSMS is now in stand-alone mode.", &());
    } else {
        context.done(&format!("{} has left the cluster and is retired.", status.this_node), &());
    }
    Ok(ExitCode::SUCCESS)
}

/// The status after any change of roles. Just after a switchover, the new active node's report has not arrived yet.
async fn settled_status(context: &Context) -> Result<ClusterStatus, CliError> {
    let client = context.client().await?;
    let deadline = Instant::now() + ROLE_CHANGE;
    loop {
        let status = client.direct(StatusRequest {}, ClusterClient::status).await?;
        if status.changing_since_ms == 0 || Instant::now() >= deadline {
            return Ok(status);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

fn no_active_node(status: &ClusterStatus) -> AdminError {
    let kind = if status.cluster() == ClusterState::NoQuorum { Kind::NoQuorum } else { Kind::NoActiveNode };
    AdminError::new(kind, "no node is active now, so the cluster cannot be changed")
        .because(&status.verdict)
        .hint("start the other nodes first; if they are lost, ")
        .run("ha promote")
        .then(" and then ")
        .command("ha teardown")
}

/// What a teardown on this node does while the node `active` is active.
fn consequence(status: &ClusterStatus, active: &str) -> String {
    const RETIRED: &str = "will be retired: read-only and without the cluster keys, until it joins a cluster again.";
    let (without, keeps) = match status.vip_addresses.is_empty() {
        true if status.names.is_empty() => ("", ""),
        true => (" with the same name", ""),
        false => (" without the virtual IP", " and keeps the virtual IP"),
    };
    if active != status.this_node {
        return format!("This node {RETIRED} {active} stays active{keeps}.");
    }
    let others: Vec<&str> = status.nodes.iter().map(|n| n.name.as_str()).filter(|name| *name != active).collect();
    if others.is_empty() {
        return format!("This is the last node of the cluster. It becomes a stand-alone server{without}.");
    }
    format!("{} {RETIRED} This node becomes a stand-alone server{without}.", others.join(" and "))
}
