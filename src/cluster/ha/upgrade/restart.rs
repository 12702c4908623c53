//! The part of the cluster in the restart of one node.

use crate::failover::switchover::switchover;
use crate::member::LocalMember;
use crate::member::audit::note_operation;
use crate::membership::leave::step_aside;
use crate::observation::facts::look;
use net::{AdminError, Kind};
use operations::{Progress, on_behalf};
use proto::admin::cluster_client::ClusterClient;
use proto::admin::{RestartRequest, SwitchoverRequest};
use raft::Leaving;
use std::time::Duration;

/// After a switchover, the nodes have probed each other within this time.
const SETTLE: Duration = Duration::from_secs(15);

/// On the active node: records the request, and passes it on. Returns whether it is for this node instead.
///
/// # Errors
/// When the other node does not restart.
pub async fn pass_on(local: &LocalMember, request: &RestartRequest, progress: &Progress) -> Result<bool, AdminError> {
    let name = &request.node;
    let channel = local.admin_of(name).ok_or_else(|| {
        AdminError::new(Kind::NotFound, format!("there is no member called {name}"))
            .command("ha status")
            .then(" shows the nodes")
    })?;
    if !request.dry_run {
        note_operation(local, progress, &format!("a restart of {name} with its installed program")).await;
    }
    if *name == local.identity.file.name {
        return Ok(true);
    }
    let failed = |status: tonic::Status| match status.metadata().contains_key(net::KIND_KEY) {
        true => AdminError::from(status),
        false => AdminError::new(Kind::Unknown, format!("{name} did not answer")).because(status.message()),
    };
    let asked = ClusterClient::new(channel).restart_here(on_behalf(request.clone(), progress.actor())).await;
    let mut steps = asked.map_err(failed)?.into_inner();
    while let Some(step) = steps.message().await.map_err(failed)? {
        progress.step(step.text);
    }
    Ok(false)
}

/// Makes the others serve without this node, unless it is the only data node.
///
/// # Errors
/// When they cannot, or not all of them are well. This node then stays.
pub async fn make_way(local: &LocalMember, progress: &Progress) -> Result<(), AdminError> {
    local.need_no_conflict()?;
    if look(&local.replica).others().all(|member| member.witness) {
        return Ok(());
    }
    others_are_well(local).await?;
    if local.replica.serves() {
        // Unlike a stop, a switchover comes back if the other node does not serve.
        let quiet = Progress::channel().0.by(progress.actor());
        if let Some(report) = switchover(local, &SwitchoverRequest::default(), &quiet).await? {
            progress.step(format!("{} is active now. Measured interruption: {} ms.", report.to, report.gap_ms));
        }
        others_are_well(local).await?;
    }
    step_aside(local, Leaving::Ends, progress).await
}

async fn others_are_well(local: &LocalMember) -> Result<(), AdminError> {
    let well = || {
        let facts = look(&local.replica);
        let all = facts.others().all(|member| facts.is_well(member));
        (all && facts.active.is_some()).then_some(())
    };
    local.wait_for(SETTLE, well).await.ok_or_else(|| {
        AdminError::new(Kind::ClusterState, "another node has a problem").command("ha status").then(" shows it")
    })
}
