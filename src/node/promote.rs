//! Takes a node to another epoch, as [`ha::recovery::promote`] has decided: it stops, records the change, and starts again.

use super::boot::resume;
use super::lifecycle::Node;
use calls::Progress;
use ha::commands::internal;
use ha::epoch::{Change, How};
use ha::member::audit::note_operation;
use ha::recovery::conversion;
use ha::recovery::promote::{self, Resolution};
use ha::recovery::twins;
use net::AdminError;
use proto::admin::{PromoteRequest, PromotionStakes};
use raft::{Branch, Replica};
use std::sync::Arc;
use std::time::Instant;
use store::{OpenImage, StoreHandle};

/// `ha promote`.
pub async fn promote(
    node: &Node,
    request: &PromoteRequest,
    progress: &Progress,
) -> Result<PromotionStakes, AdminError> {
    let _changing = node.changing.lock().await;
    if let Some(waiting) = node.waiting() {
        let stakes = conversion::promote(&node.config(), node.now(), &waiting, request, progress).await?;
        if !request.only_look {
            resume(node).await.map_err(internal)?;
            node.need_member()?.until_active().await?;
        }
        return Ok(stakes);
    }
    promote::until_settled(&*node.need_member()?, request.only_look).await;
    if request.only_look {
        return promote::stakes(&*node.need_member()?);
    }
    let why = format!("{} was promoted without a quorum", node.config().name);
    let (change, stakes) = promote::promotion(&*node.need_member()?, request.accept_data_loss, why)?;
    promote::announce(&*node.need_member()?).await;
    go_to(node, &change, progress).await?;
    note_operation(&*node.need_member()?, progress, &format!("the promotion of {}", node.config().name)).await;
    Ok(stakes)
}

/// Continues without the other node of a pair, if its rules still allow that. The caller holds the lock.
pub async fn take_over(node: &Node, peer: &str) -> Result<(), AdminError> {
    let Some(takeover) = promote::takeover(&*node.need_member()?, peer)? else { return Ok(()) };
    let _starting = node.starting.token();
    let (replica, image) = stop(node).await?;
    if takeover.needs_last_election && !replica.was_elected_last() {
        drop(replica);
        return node.start_with(image).await.map_err(internal);
    }
    start_in(node, (replica, image), &takeover.change, &Progress::channel().0).await?;
    tracing::warn!(node = peer, "the other node is lost; this node serves alone");
    Ok(())
}

/// `ha resolve`.
pub async fn resolve(node: &Node, keep: &str, progress: &Progress) -> Result<(), AdminError> {
    let _changing = node.changing.lock().await;
    let between_twins = twins::resolve(&*node.need_member()?, keep, progress).await?;
    match between_twins {
        twins::Resolution::NoTwin => {}
        twins::Resolution::Done => return Ok(()),
        twins::Resolution::DiscardThisNode => return super::twins::discard(node, progress).await,
    }
    let resolution = promote::resolution(&*node.need_member()?, keep)?;
    match resolution {
        Resolution::Here(change) => go_to(node, &change, progress).await,
        Resolution::There(channel) => promote::resolve_there(channel, keep, progress).await,
    }
}

/// Gives way to the node `name` of a higher epoch. The caller holds the lock.
pub async fn give_way(node: &Node, name: &str, other: &Branch) -> anyhow::Result<()> {
    let Some(change) = promote::giving_way(&*node.need_member()?, name, other)? else { return Ok(()) };
    let _starting = node.starting.token();
    node.stop_running(&format!("{name} was promoted; this node sets its data aside and rejoins")).await;
    change.begin(node.data_dir())?;
    node.start_running().await
}

/// Changes to a new epoch, and waits until this node serves in it.
async fn go_to(node: &Node, change: &Change, progress: &Progress) -> Result<(), AdminError> {
    if change.how == How::Alone {
        progress.step(format!("Setting a copy of the data aside as {}...", change.aside));
    }
    let _starting = node.starting.token();
    start_in(node, stop(node).await?, change, progress).await
}

/// A stopped replica, and the image of its store. Reading that again would take a second for 100,000 instances.
type Stopped = (Arc<Replica>, OpenImage);

async fn stop(node: &Node) -> Result<Stopped, AdminError> {
    let replica = node.need_member()?.replica.clone();
    let peers = replica.status().peers.into_iter();
    let contacts = peers.filter_map(|peer| Some((peer.info.name, Instant::now().checked_sub(peer.last_contact?)?)));
    node.earlier_contacts.lock().extend(contacts);
    let image = node.stop_with("this node goes to another epoch of the cluster", StoreHandle::close_except_image).await;
    Ok((replica, image))
}

async fn start_in(
    node: &Node,
    (replica, image): Stopped,
    change: &Change,
    progress: &Progress,
) -> Result<(), AdminError> {
    // A leader that is cut off, or whose disk hangs, has the address until the lease that this node has renewed ends.
    let lease = replica.lease_left();
    drop(replica);
    tokio::time::sleep(lease).await;
    let decided = change.begin(node.data_dir());
    let started = node.start_with(image).await;
    decided.map_err(internal)?;
    started.map_err(internal)?;
    progress.step(format!("Serving in epoch {}...", change.epoch_counter));
    let member = node.need_member()?;
    // The decision to continue without the others was made a moment ago.
    member.replica.guard().release();
    member.until_active().await
}
