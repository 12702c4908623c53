//! Sends heartbeats, and runs openraft's timer only while an election may be due.
//!
//! That timer fires five times for each heartbeat, on every node, and each tick wakes all who watch the metrics.

use super::config::Timings;
use super::core::Core;
use super::inbound::Inbound;
use super::role::RoleState;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// Runs until Raft ends. No time here is stretched, because a follower may not have the leader's factor yet.
pub(super) async fn run(
    core: Arc<dyn Core>,
    inbound: Arc<Inbound>,
    mut roles: watch::Receiver<RoleState>,
    timings: Timings,
) {
    let metrics = core.metrics();
    let mut was_ticking = true;
    loop {
        let now = Instant::now();
        let (leads, leader) = {
            let metrics = metrics.borrow();
            (metrics.state.is_leader(), metrics.current_leader)
        };
        let heard = leader.and_then(|leader| inbound.heard(leader));
        let earliest_election =
            heard.map(|at| at + Duration::from_millis(timings.election_min_ms)).filter(|at| !leads && *at > now);
        let is_ticking = !leads && earliest_election.is_none();
        if std::mem::replace(&mut was_ticking, is_ticking) != is_ticking {
            core.enable_ticks(is_ticking);
        }
        if leads && let Err(error) = core.heartbeat().await {
            return tracing::debug!(error, "Raft has ended, and with it the heartbeats");
        }
        let next = earliest_election.unwrap_or(now + timings.heartbeat_interval());
        if let Ok(Err(_ended)) = timeout_at(next, roles.changed()).await {
            return;
        }
    }
}
