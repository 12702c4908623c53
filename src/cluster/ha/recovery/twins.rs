//! `ha resolve` between twins. Each node of the discarded side sets its data aside, and can then join the other side.

use crate::member::{LocalMember, admin_channel};
use crate::observation::facts::look;
use crate::twins::{self, Twin};
use futures::future::join_all;
use net::{AdminError, Kind};
use operations::{Progress, on_behalf};
use proto::admin::ResolveRequest;
use proto::admin::cluster_client::ClusterClient;
use std::time::{Duration, Instant};
use tonic::transport::Channel;

/// The reason that `ha set-aside list` shows.
pub const DISCARDED: &str = "another copy of this server was kept";
/// Precedes the id of the kept cluster, when a node passes the decision on to its members.
const KEPT_CLUSTER: &str = "cluster:";
/// For a member to set its data aside. The twin gets twice as long.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(200);

/// What remains to be done after [`resolve`].
pub enum Resolution {
    /// There is no twin, so the command is about a split-brain.
    NoTwin,
    Done,
    DiscardThisNode,
}

/// Keeps the side that `keep` names.
///
/// # Errors
/// When `keep` is neither side, or the twin does not answer or comply.
pub async fn resolve(local: &LocalMember, keep: &str, progress: &Progress) -> Result<Resolution, AdminError> {
    if keep.strip_prefix(KEPT_CLUSTER).is_some_and(|id| id != local.identity.file.cluster_id) {
        return Ok(Resolution::DiscardThisNode);
    }
    let Some(twin) = local.twins.current().filter(|_| local.conflict.lock().is_none()) else {
        return Ok(Resolution::NoTwin);
    };
    let (ours, theirs) = twin.sides();
    let keeps_ours = keep == ours || keep == local.identity.file.name;
    if keeps_ours == (keep == theirs || keep == twin.node()) {
        return Err(AdminError::new(Kind::NotFound, format!("`{keep}` does not name exactly one of the two servers"))
            .because(twin.describe())
            .hint("use --keep original or --keep restored"));
    }
    if twin.is_image && keeps_ours != (ours == twins::ORIGINAL) {
        return Err(AdminError::new(
            Kind::ClusterState,
            "an old disk image cannot replace its cluster while that runs",
        )
        .because(twin.describe())
        .hint("use --keep original; or, to go back to the image, stop all other nodes"));
    }
    let Some(twin) = find_active(local, &twin).await else {
        return Err(AdminError::new(
            Kind::Unreachable,
            format!("the {theirs} server does not answer, so nothing was changed"),
        )
        .hint("check ")
        .command("ha status"));
    };
    if keeps_ours {
        return discard_twin(local, &twin, progress).await.map(|()| Resolution::Done);
    }
    discard_members(local, &twin.card.cluster_id, progress).await;
    Ok(Resolution::DiscardThisNode)
}

async fn find_active(local: &LocalMember, twin: &Twin) -> Option<Twin> {
    let places = twin.card.places.iter().chain([&twin.place]);
    let side = local.twin_side();
    let found = join_all(places.map(|place| twins::ask(&side, place, None))).await;
    found
        .into_iter()
        .flatten()
        .flatten()
        .find(|found| (found.card.active || found.is_image) && found.card.cluster_id == twin.card.cluster_id)
}

async fn discard_twin(local: &LocalMember, twin: &Twin, progress: &Progress) -> Result<(), AdminError> {
    let address = &twin.card.public_address;
    let failed = |why: String| {
        AdminError::new(Kind::ClusterState, format!("{address} did not set its data aside"))
            .because(why)
            .hint(format!("run this command on {address}"))
    };
    if look(&local.replica).active.is_none() && !twin.is_image {
        return Err(AdminError::new(Kind::NoQuorum, "this side has no active node, so nothing was changed")
            .because("without the other server, no licenses would be served")
            .hint("first start or reconnect its other nodes, or ")
            .run("ha promote"));
    }
    if !twin.trusts_us && twin.is_image {
        return Err(failed("it runs an older version, or has replaced its keys".into()).hint("stop licraft there"));
    }
    if !twin.trusts_us {
        return Err(failed("it has replaced its keys since the backup, and takes no commands from this server".into()));
    }
    progress.step(format!("Asking {} at {address} to set its data aside...", twin.node()));
    twins::ask(&local.twin_side(), &twin.place, Some(&twin.card.cluster_id))
        .await
        .map_err(|error| failed(format!("{error:#}")))?;
    let deadline = Instant::now() + 2 * DISCARD_TIMEOUT;
    while find_active(local, twin).await.is_some() {
        if Instant::now() > deadline {
            return Err(failed("it is still active".into()));
        }
        tokio::time::sleep(POLL).await;
    }
    twins::set(&local.twin_side(), None);
    Ok(())
}

/// Makes the other members set their data aside. One that fails to do so finds the kept server by itself.
pub async fn discard_members(local: &LocalMember, kept_cluster: &str, progress: &Progress) {
    let facts = look(&local.replica);
    let discard = async |channel: Option<Channel>| {
        let channel = channel.ok_or_else(|| tonic::Status::not_found("it has no address"))?;
        let request = on_behalf(ResolveRequest { keep: format!("{KEPT_CLUSTER}{kept_cluster}") }, "resolve");
        ClusterClient::new(channel).resolve(request).await?.into_inner().message().await
    };
    for member in facts.others().filter(|member| member.here) {
        let name = &member.name;
        // Its name may already lead to a node of the twin.
        let address =
            member.probing.as_ref().and_then(|probing| probing.product).map(|product| product.ip().to_string());
        let by_address = address.and_then(|address| admin_channel(&local.config, &local.node_tls, member.id, &address));
        let attempts = async {
            match discard(local.admin_of(name)).await {
                Err(_) if by_address.is_some() => discard(by_address).await,
                result => result,
            }
        };
        let result = tokio::time::timeout(DISCARD_TIMEOUT, attempts).await;
        match result.unwrap_or_else(|_| Err(tonic::Status::deadline_exceeded("no answer in time"))) {
            Ok(_) => progress.step(format!("{name} sets its data aside.")),
            Err(status) => {
                let message =
                    format!("{name} keeps its data ({}). Provision it again with --replace.", status.message());
                tracing::warn!("{message}");
                progress.step(message);
            }
        }
    }
}
