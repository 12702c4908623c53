//! What the other nodes must learn before this one stops.

use crate::judge::Member;
use crate::member::LocalMember;
use crate::member::audit::{NOTE, note_operation};
use crate::observation::facts::look;
use futures::future::join_all;
use net::{AdminError, Kind};
use operations::{Progress, a_stop_of, on_behalf};
use proto::admin::StopRequest;
use proto::admin::cluster_client::ClusterClient;
use std::time::Duration;

/// How long another node may take until it begins to stop.
const BEGINS: Duration = Duration::from_secs(5);

/// Records who stops this node, or `all`.
pub async fn note(local: &LocalMember, all: bool, progress: &Progress) {
    let Some(active) = local.active_node() else {
        return note_operation(local, progress, &a_stop_of(&local.identity.file.name, all)).await;
    };
    let mut client = ClusterClient::new(active);
    let request = on_behalf(StopRequest { all, ..StopRequest::default() }, progress.actor());
    if !matches!(tokio::time::timeout(NOTE, client.note_stop(request)).await, Ok(Ok(_))) {
        tracing::warn!(actor = progress.actor(), "the event log may not say who has stopped this node");
    }
}

/// Stops all other nodes. None of them reports that it leaves, so all keep their votes.
///
/// # Errors
/// When a node cannot stop in this way. With `force`, it is left out.
pub async fn the_others(local: &LocalMember, force: bool, progress: &Progress) -> Result<(), AdminError> {
    if local.identity.file.witness {
        return Err(
            AdminError::new(Kind::State, "a witness cannot stop other nodes").hint("run this command on a data node")
        );
    }
    let facts = look(&local.replica);
    let hindrance = |m: &Member| match m {
        _ if !m.here => Some(format!("{} does not answer", m.name)),
        _ if m.probing.is_none() => Some(format!("{} runs an older version", m.name)),
        _ if m.leaves() || !facts.votes_as_wanted(m.id) => Some(format!("the vote of {} is changing", m.name)),
        _ => None,
    };
    let members = || facts.members.iter().filter(|m| m.replicates && !m.retired);
    let hindrances: Vec<String> = members().filter_map(hindrance).collect();
    if !hindrances.is_empty() && !force {
        return Err(AdminError::new(Kind::ClusterState, "not all nodes can stop together, so nothing was stopped")
            .because(hindrances.join("; "))
            .hint("wait until the cluster is normal, or add --force to stop the other nodes"));
    }
    note(local, true, progress).await;
    let others: Vec<&Member> = members().filter(|m| m.id != facts.me && hindrance(m).is_none()).collect();
    others.iter().for_each(|m| progress.step(format!("Stopping {}...", m.name)));
    let failed = join_all(others.iter().map(|m| stop(local, &m.name, progress.actor()))).await;
    let failed: Vec<String> = failed.into_iter().filter_map(Result::err).collect();
    if failed.is_empty() || force {
        failed.into_iter().for_each(|why| progress.step(why));
        return Ok(());
    }
    Err(AdminError::new(Kind::ClusterState, "this node is still running, and other nodes may be too")
        .because(failed.join("; "))
        .run("ha stop --all --force")
        .then(" on each node that runs"))
}

/// Returns at the first step of the node. With two nodes, this one would otherwise stay long enough to fence it.
async fn stop(local: &LocalMember, name: &str, actor: &str) -> Result<(), String> {
    let channel = local.admin_of(name).ok_or_else(|| format!("{name} has no address"))?;
    let request = on_behalf(StopRequest { as_voter: true, ..StopRequest::default() }, actor);
    let begun = async { ClusterClient::new(channel).stop(request).await?.into_inner().message().await };
    match tokio::time::timeout(BEGINS, begun).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(status)) => Err(format!("{name} did not stop: {}", status.message())),
        Err(_) => Err(format!("{name} did not answer")),
    }
}
