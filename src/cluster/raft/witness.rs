//! The witness: a full voter that never serves. If it becomes leader, it hands over as soon as possible.
//!
//! It may have the longest log, because it has acknowledged entries that the other data node has not received. Then
//! only the witness can win an election. It must start one, bring the data node up to date, and hand leadership to it.

use super::core::{Core, Metrics};
use super::timing::Timing;
use openraft::Instant as _;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use store::LogId;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// After this many leases without a leader, the witness starts an election, as the last resort.
const WATCHDOG_LEASES: u32 = 10;
/// If a hand-over has not succeeded after this many leases, the witness tries the next data node.
const HAND_OVER_LEASES: u32 = 2;

/// Runs the witness until `stop`. `shorter_log` signals that it has refused a ballot because the other log was shorter.
pub(super) async fn play(
    core: Arc<dyn Core>,
    me: u64,
    timing: &Timing,
    hold_until: Instant,
    mut shorter_log: mpsc::Receiver<()>,
    stop: CancellationToken,
) {
    let mut metrics = core.metrics();
    let mut leaderless_since = hold_until;
    let mut last_heard = None;
    let mut watchdog = pin!(tokio::time::sleep_until(hold_until));
    loop {
        let lease = timing.lease();
        let leader = metrics.borrow().current_leader;
        if leader == Some(me) {
            hand_over(&*core, me, lease, &stop).await;
            leaderless_since = Instant::now();
        }
        // The metrics still name a leader that no longer answers. The pre-vote below finds out.
        let heard = metrics.borrow().last_log_index;
        if heard != last_heard {
            leaderless_since = Instant::now();
        }
        last_heard = heard;
        watchdog.as_mut().reset(leaderless_since + lease * WATCHDOG_LEASES);
        tokio::select! {
            asked = shorter_log.recv() => {
                if asked.is_none() {
                    return;
                }
                // The pre-vote checks that no lease is valid, on this node and on the other one.
                stand(&core, true, "a data node with a shorter log stands").await;
                leaderless_since = Instant::now();
            }
            news = metrics.changed() => if news.is_err() { return },
            () = &mut watchdog => {
                // If there is a leader after all, the pre-vote makes this harmless.
                stand(&core, true, "nothing new from a leader").await;
                leaderless_since = Instant::now();
            }
            () = stop.cancelled() => return,
        }
    }
}

async fn stand(core: &Arc<dyn Core>, pre_vote: bool, why: &str) {
    tracing::debug!(why, "the witness starts an election");
    if let Err(error) = core.elect(pre_vote).await {
        tracing::error!(error, "the witness cannot start an election");
    }
}

/// Leads until a data node has all entries, then hands over to it. If this does not succeed, tries the next one.
async fn hand_over(core: &dyn Core, me: u64, lease: Duration, stop: &CancellationToken) {
    let mut metrics = core.metrics();
    tracing::warn!("the witness leads; it hands over as soon as a data node has caught up");
    let mut tried: Option<(u64, Instant)> = None;
    while !stop.is_cancelled() {
        let successor = {
            let m = metrics.borrow();
            if m.current_leader != Some(me) || m.running_state.is_err() {
                return;
            }
            successor(&m, me, lease)
        };
        let waiting = tried.is_some_and(|(_, at)| at.elapsed() < lease * HAND_OVER_LEASES);
        if let Some(node_id) = successor.filter(|_| !waiting) {
            tracing::info!(node_id, "handing leadership over");
            if let Err(error) = core.transfer_to(node_id).await {
                tracing::error!(error, "cannot hand leadership over");
            }
            tried = Some((node_id, Instant::now()));
        }
        if metrics.changed().await.is_err() {
            return;
        }
    }
}

/// The data node that should lead next: a voter with contact and all entries.
fn successor(metrics: &Metrics, me: u64, lease: Duration) -> Option<u64> {
    let voters: Vec<u64> = metrics.membership_config.voter_ids().collect();
    let replication = metrics.replication.as_ref()?;
    let data =
        metrics.membership_config.nodes().filter(|(id, info)| **id != me && !info.witness && voters.contains(id));
    let in_contact = |id: &u64| {
        let heard = metrics.heartbeat.as_ref().and_then(|h| h.get(id).copied().flatten());
        heard.is_some_and(|at| at.elapsed() < lease)
    };
    let has_all = |id: &u64| {
        let matched: Option<LogId> = replication.get(id).copied().flatten();
        matched.is_some() && matched.map(|id| id.index) >= metrics.last_log_index
    };
    data.map(|(id, _)| *id).find(|id| in_contact(id) && has_all(id))
}
