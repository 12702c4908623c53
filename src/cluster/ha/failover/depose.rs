//! Replaces an active node that serves nobody and is too sick to hand over. Its followers stop acknowledging it, so its
//! lease ends and an election follows.

use super::brake::Brake;
use crate::observation::facts::look;
use raft::{Pace, Replica};
use std::time::{Duration, Instant};

/// A node that can still act has handed over by then.
const PATIENCE: Duration = Duration::from_secs(3);
/// Beside the lease, this is enough for an election, and for a takeover with a tiebreaker.
const REFUSAL: Duration = Duration::from_secs(4);

/// Runs on every member, also on a witness.
pub async fn watch(replica: &Replica) {
    let mut changes = replica.changes(Pace::Normal);
    let mut brake = Brake::default();
    let mut since: Option<Instant> = None;
    let mut is_refusing = false;
    loop {
        changes.next().await;
        let now = Instant::now();
        let facts = look(replica);
        brake.observe(&facts, Duration::ZERO, now);
        let Some(why) = facts.reason_to_depose() else {
            if std::mem::take(&mut is_refusing) {
                brake.note_change();
            }
            since = None;
            continue;
        };
        if now - *since.get_or_insert(now) < replica.timing().extended(PATIENCE) + brake.wait(false) {
            continue;
        }
        if !std::mem::replace(&mut is_refusing, true) {
            let node = facts.active_member().map(|active| active.name.as_str());
            tracing::error!(node, why, "the active node serves nobody and does not hand over; replacing it");
        }
        replica.inbound().refuse_leader(replica.timing().lease() + replica.timing().extended(REFUSAL));
    }
}
