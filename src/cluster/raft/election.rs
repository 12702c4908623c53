//! Starts the election as soon as the leader's lease has ended.
//!
//! openraft waits for a random time after the lease, so that two candidates rarely split the vote. Here the standbys
//! take turns instead. A pre-vote breaks no lease, so an early or a wrong turn is harmless, and the random timer remains
//! as the fallback.

use super::core::{Core, MetricsWatch};
use super::inbound::Inbound;
use super::peer::{Leaving, NodeReport};
use super::peers::Peers;
use super::timing::Timing;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

/// A lease includes its last instant.
const AFTER_LEASE: Duration = Duration::from_millis(1);
/// A turn takes this part of a lease, which is enough for a pre-vote and a vote.
const TURNS_IN_A_LEASE: u32 = 6;
/// A timer that is this late shows that this node has not run, so the leader's heartbeats may still be on their way.
const STALL: Duration = Duration::from_millis(20);

/// When the lease ends that this follower has last renewed.
fn lease_end(metrics: &MetricsWatch, timing: &Timing) -> Option<Instant> {
    let contact = metrics.borrow().last_leader_contact?;
    Some(Instant::from_std(contact.0) + timing.lease() + AFTER_LEASE)
}

/// Lets a voter answer a pre-vote after its lease, if that is about to end. The leader's last heartbeat may have reached
/// the voter and not the candidate, which would otherwise have to wait for its random timer.
pub(super) async fn outwait_lease(metrics: &MetricsWatch, timing: &Timing) {
    let soon = Instant::now() + timing.lease() / 4;
    if let Some(end) = lease_end(metrics, timing).filter(|end| *end < soon) {
        sleep_until(end).await;
    }
}

/// Whether the other voters are a quorum without the leader. Otherwise an early election cannot replace a failed leader,
/// and could only depose one that has just come back.
fn can_replace_leader(metrics: &MetricsWatch) -> bool {
    let metrics = metrics.borrow();
    let others = |voters: &BTreeSet<u64>| voters.iter().filter(|id| Some(**id) != metrics.current_leader).count();
    metrics.membership_config.get_joint_config().iter().all(|voters| 2 * others(voters) > voters.len())
}

/// How many other standbys stand before this node: first those that can serve, and among them the lowest id.
fn rank(metrics: &MetricsWatch, peers: &Peers, own: &NodeReport) -> usize {
    let order = |report: &NodeReport| (report.trouble.is_some() || report.leaving != Leaving::Stays, report.node_id);
    let leader = metrics.borrow().current_leader;
    let views = peers.views();
    let data_nodes = views.values().filter(|view| !view.info.witness).filter_map(|view| view.fresh());
    data_nodes.filter(|other| other.voter && Some(other.node_id) != leader && order(other) < order(own)).count()
}

/// Runs on a data node until Raft ends.
pub(super) async fn stand_in_turn(core: &dyn Core, timing: &Timing, peers: &Peers, inbound: &Inbound) {
    let metrics = core.metrics();
    let mut handled = None;
    loop {
        let end = lease_end(&metrics, timing);
        let Some(due) = end.filter(|_| end != handled) else {
            // This is soon enough for a lease that begins in the meantime.
            sleep(timing.lease() / 2).await;
            continue;
        };
        sleep_until(due).await;
        if lease_end(&metrics, timing) != end {
            continue;
        }
        let turns = rank(&metrics, peers, &inbound.own_report()) + usize::from(due.elapsed() > STALL);
        for _ in 0..turns {
            sleep(timing.lease() / TURNS_IN_A_LEASE).await;
        }
        // A new heartbeat moves the end, and a vote for another candidate removes it.
        if lease_end(&metrics, timing) == end {
            handled = end;
            // A leader that is refused still runs, and can vote.
            if (can_replace_leader(&metrics) || inbound.refuses_leader())
                && let Err(error) = core.elect(true).await
            {
                return tracing::debug!(error, "Raft has ended, and with it the elections");
            }
        }
    }
}
