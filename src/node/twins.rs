//! The node's part in a conflict between a restored backup and its original; see [`ha::twins`].

use super::lifecycle::Node;
use axum::Router;
use axum::body::Bytes;
use axum::extract::DefaultBodyLimit;
use axum::routing::post;
use calls::Progress;
use ha::commands::internal;
use ha::identity::set_aside;
use ha::member::LocalMember;
use ha::recovery::twins::{DISCARDED, discard_members};
use ha::twins;
use http::StatusCode;
use net::AdminError;
use std::sync::Arc;

/// Adds the route at which twins find this node.
pub fn with_route(router: Router, member: &Arc<LocalMember>) -> Router {
    // An open connection must not keep the member from ending.
    let member = Arc::downgrade(member);
    let respond = async move |request: Bytes| {
        let member = member.upgrade().ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
        twins::respond(&member.twin_side(), &request).map_err(|_| StatusCode::FORBIDDEN)
    };
    router.route(twins::PATH, post(respond).layer(DefaultBodyLimit::max(twins::MAX_MESSAGE)))
}

/// Discards this cluster when `ha resolve` on its twin says so.
pub async fn follow_decisions(node: Arc<Node>) {
    let mut members = node.members();
    loop {
        let decision = members.borrow_and_update().as_ref().map(|member| member.twins.kept.subscribe());
        let decided = async { decision?.wait_for(Option::is_some).await.ok().map(drop) };
        tokio::select! {
            Some(()) = decided => {}
            Ok(()) = members.changed() => continue,
            else => return,
        }
        if let Err(error) = discard_cluster(&node).await {
            tracing::error!(%error, why = error.why, "this node could not set its data aside");
        }
    }
}

async fn discard_cluster(node: &Node) -> Result<(), AdminError> {
    let _changing = node.changing.lock().await;
    let member = node.need_member()?;
    let Some(kept) = member.twins.kept.send_replace(None) else { return Ok(()) };
    let progress = Progress::channel().0;
    discard_members(&member, &kept, &progress).await;
    drop(member);
    discard(node, &progress).await
}

/// Leaves this node without data. The caller holds the lock.
pub async fn discard(node: &Node, progress: &Progress) -> Result<(), AdminError> {
    progress.step("Setting the data of this node aside...");
    tracing::warn!("{DISCARDED}; this node sets its data aside");
    node.stop_running(DISCARDED).await;
    node.process.ledger.keep(Arc::default());
    set_aside::discard(node.data_dir(), node.now(), DISCARDED).map_err(internal)
}
