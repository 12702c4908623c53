//! Keeps the role of this node up to date, for all parts that depend on it.

use super::core::MetricsWatch;
use super::lease::LeaseGuard;
use std::pin::pin;
use std::time::{Duration, SystemTime};
use tokio::sync::watch;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Serves: it leads with a valid lease, and has applied the first entry of its term.
    Active,
    /// Follows an active node, or learns from one.
    Standby,
    /// Votes, but never serves.
    Witness,
    /// No node is known to be active, because of an election, a hand-over, or a missing quorum.
    Changing,
}

/// A role and its details.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoleState {
    pub role: Role,
    pub term: u64,
    /// The leader that is known here. It may be this node.
    pub leader: Option<u64>,
    pub since: SystemTime,
}

impl RoleState {
    pub(super) fn initial() -> Self {
        Self { role: Role::Changing, term: 0, leader: None, since: SystemTime::now() }
    }
}

/// Updates `roles` until Raft ends. It wakes when Raft has news, and when the lease would end.
pub(super) async fn watch_role(
    mut metrics: MetricsWatch,
    guard: LeaseGuard,
    roles: watch::Sender<RoleState>,
    changes: watch::Sender<()>,
    witness: bool,
    me: u64,
) {
    let mut lease_end = pin!(tokio::time::sleep(Duration::ZERO));
    loop {
        // The lease first: the term of an active node is then never older than its lease.
        let lease = guard.serving_until();
        let (term, leader, has_ended) = {
            let metrics = metrics.borrow();
            (metrics.current_term, metrics.current_leader, metrics.running_state.is_err())
        };
        let role = match leader {
            _ if witness => Role::Witness,
            Some(leader) if leader == me && lease.is_some() => Role::Active,
            Some(other) if other != me => Role::Standby,
            _ => Role::Changing,
        };
        let changed = roles.send_if_modified(|state| {
            let changed = (state.role, state.term, state.leader) != (role, term, leader);
            if changed {
                let since = if state.role == role { state.since } else { SystemTime::now() };
                *state = RoleState { role, term, leader, since };
            }
            changed
        });
        if changed {
            tracing::info!(?role, term, leader, "role");
            changes.send_replace(());
        }
        if has_ended {
            return;
        }
        // A longer lease only moves the timer, which is cheaper than a new one.
        if let Some(end) = lease {
            lease_end.as_mut().reset(end.into());
        }
        tokio::select! {
            news = metrics.changed() => if news.is_err() { return },
            () = guard.switched.notified() => {}
            () = &mut lease_end, if lease.is_some() => {}
        }
    }
}
