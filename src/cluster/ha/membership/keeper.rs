//! Changes the membership step by step until it is as the judge wants it. This runs on the leader. Each check
//! starts with the present state, so a new leader continues where the old one stopped, and no command must
//! complete the work of another one.

use crate::judge::Step;
use crate::member::Excused;
use crate::observation::facts::{look_since, node_info};
use raft::{Leaving, MembershipError, Pace, Replica};
use std::time::Duration;

/// The wait after a failed step.
const RETRY: Duration = Duration::from_secs(1);
/// The same while a member must lose its vote.
const URGENT_RETRY: Duration = Duration::from_millis(20);

/// Takes steps while this node serves.
pub async fn keep(replica: &Replica, excused: &Excused) {
    let mut present = None;
    let mut changes = replica.changes(Pace::Normal);
    loop {
        if replica.serves() {
            let mut facts = look_since(replica, present);
            present = replica.status().last_log;
            let out = excused.all();
            facts.members.iter_mut().filter(|m| out.contains(&m.id)).for_each(|m| m.leaving = Leaving::Ends);
            if let Some(step) = facts.step() {
                if let Step::Vote(voters) = &step {
                    let has_data = |id: &u64| facts.member(*id).is_some_and(|member| !member.witness);
                    debug_assert!(voters.iter().any(has_data), "no data node among {voters:?}");
                    debug_assert!(!facts.votes(facts.me) || voters.contains(&facts.me), "the leader drops its vote");
                }
                tracing::info!(?step, "changing the membership");
                if let Err(error) = take(replica, step).await {
                    tracing::warn!(%error, "the membership could not be changed yet");
                    // Each moment in which an unsteady member keeps its vote can interrupt the service again.
                    tokio::time::sleep(if out.is_empty() { RETRY } else { URGENT_RETRY }).await;
                    continue;
                }
            }
        }
        changes.next().await;
    }
}

async fn take(replica: &Replica, step: Step) -> Result<(), MembershipError> {
    let membership = replica.membership();
    match step {
        Step::Settle => membership.finish_change().await,
        Step::Vote(voters) => membership.set_voters(voters).await,
        Step::Forget(id) => membership.remove(id).await,
        Step::Add(id) => {
            let state = replica.ledger().state();
            let member = state.member(id).ok_or(MembershipError::Unknown(id))?;
            membership.add_learner(id, node_info(member)).await
        }
    }
}
