//! Lets the leader of two voters take the other one's vote, without a restart or a new epoch.
//!
//! Raft allows the step from two voters to one: the other voter can never be elected without this one. But openraft
//! appends nothing without a lease. So the network answers heartbeats in the other voter's place until the new
//! membership is appended. Nothing else may count these answers.

use super::Replica;
use super::membership::MembershipError;
use openraft::Instant as _;
use parking_lot::Mutex;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// The next heartbeat is due long before this.
const HEARTBEAT: Duration = Duration::from_secs(1);

/// Answers heartbeats in the place of a lost voter.
#[derive(Default)]
pub(super) struct StandIn {
    is_on: watch::Sender<bool>,
    last_answer: Mutex<Option<Instant>>,
}

impl StandIn {
    /// Completes if the present heartbeat counts as acknowledged.
    pub async fn answer(&self) {
        // The sender lives as long as `self`.
        let _ = self.is_on.subscribe().wait_for(|is_on| *is_on).await;
        *self.last_answer.lock() = Some(tokio::time::Instant::now().into_std());
    }

    /// Whether the acknowledgement of a heartbeat that was sent at this time came from a voter.
    pub fn is_real(&self, sent: Instant) -> bool {
        self.last_answer.lock().is_none_or(|answered| sent > answered)
    }
}

/// Turns the stand-in off, even if the caller is dropped.
struct Turn<'a>(&'a StandIn);

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.0.is_on.send_replace(false);
    }
}

impl Replica {
    /// The winner of the last election that this node knows, if it has one.
    #[must_use]
    pub fn last_elected(&self) -> Option<u64> {
        let vote = self.vote();
        vote.committed.then_some(vote.leader_id.node_id)
    }

    /// Whether that is this node. In a pair, the other node then does not lead.
    #[must_use]
    pub fn was_elected_last(&self) -> bool {
        self.last_elected() == Some(self.options.node_id)
    }

    /// Makes this leader the only voter of a pair. The caller must know that the other node does not take over.
    ///
    /// # Errors
    /// When this node does not lead, or another change of the members or its first entry is not committed.
    pub async fn continue_alone(&self) -> Result<(), MembershipError> {
        let stand_in = &self.guard.stand_in;
        let _turn = Turn(stand_in);
        stand_in.is_on.send_replace(true);
        let mut metrics = self.core.metrics();
        let lease = self.timing().lease();
        let answered = metrics.wait_for(|m| m.last_quorum_acked.is_some_and(|at| at.elapsed() < lease / 2));
        match tokio::time::timeout(HEARTBEAT, answered).await {
            Ok(Ok(_)) => self.membership().become_sole_voter().await,
            Ok(Err(why)) => Err(MembershipError::Raft(why)),
            Err(_) => Err(MembershipError::NotLeader),
        }
    }
}
