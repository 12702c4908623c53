//! Records each time that this node becomes active: why, and how long no node has served.

use crate::observation::facts::{active_node, whole_ms};
use license::{Command, UPKEEP};
use pki::random;
use raft::{Replica, Role};
use std::sync::Arc;
use std::time::Duration;
use telemetry::Metrics;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The wait before a take-over that could not be recorded is tried again.
const RECORD_AGAIN: Duration = Duration::from_secs(1);

/// Follows the role of this node. `promotion` is the reason for the first take-over, if it is known.
pub async fn follow(replica: &Arc<Replica>, metrics: &Metrics, mut promotion: Option<String>) {
    let mut roles = replica.roles();
    let mut records = JoinSet::new();
    let mut was_active = false;
    let mut led_term = None;
    // When and why this node has stopped serving.
    let (mut served_until, mut lost) = (None, None);
    // The node that was active last.
    let mut before = None;
    loop {
        let role = roles.borrow_and_update().clone();
        let term = role.term;
        let active = role.role == Role::Active;
        if was_active {
            served_until = Some(Instant::now());
        }
        if was_active && !active {
            let why = if replica.status().draining { "hand-over" } else { "lease-lost" };
            metrics.lost_address(why);
            lost = Some(why);
        }
        if active && (led_term != Some(term) || lost.is_some()) {
            let same = lost.take().filter(|_| led_term == Some(term));
            led_term = Some(term);
            tracing::info!(term, "this node is active");
            // The reason at the start does not matter any more after another node was active.
            let Cause { word, text: cause, planned } = match promotion.take().filter(|_| before.is_none()) {
                Some(text) => Cause { word: "promotion", text, planned: true },
                None => Cause::seen(replica, before, term, same),
            };
            metrics.became_active(word);
            let gap_ms = gap_ms(replica, before.and_then(|node| replica.inbound().heard(node)).max(served_until));
            let command = Command::Resume { node_id: replica.options().node_id, term, cause, planned, gap_ms };
            while records.try_join_next().is_some() {}
            records.spawn(record(replica.clone(), command, term));
        }
        was_active = active;
        before = active_node(replica, active, role.leader).or(before);
        if roles.changed().await.is_err() {
            return;
        }
    }
}

/// How long no node has served: since the `last` sign of an active node, or after a start, since the last change.
fn gap_ms(replica: &Replica, last: Option<Instant>) -> u64 {
    let state = replica.ledger().state();
    if state.data_version() < 2 || state.role_changes().next().is_none() {
        return 0;
    }
    last.map_or(state.time(machine::now()).0 - state.now().0, |last| whole_ms(last.elapsed()))
}

/// Records the take-over in `term`. Nothing expires before this is done, so it is repeated until it
/// succeeds or the term ends.
async fn record(replica: Arc<Replica>, command: Command, term: u64) {
    let id = random::u128();
    while replica.roles().borrow().term == term {
        match replica.ledger().propose(id, UPKEEP, command.clone()).await {
            Ok(_) => return,
            Err(error) => tracing::warn!(%error, "the change of roles could not be recorded yet"),
        }
        tokio::time::sleep(RECORD_AGAIN).await;
    }
}

/// Why this node is active now.
struct Cause {
    /// For metrics.
    word: &'static str,
    /// For people.
    text: String,
    planned: bool,
}

impl Cause {
    /// The reason, as far as this node can see it. `before` is the node that was active before. `lost` says why this
    /// node did not serve for a moment in the same `term`.
    fn seen(replica: &Replica, before: Option<u64>, term: u64, lost: Option<&str>) -> Self {
        let name =
            |id| replica.membership().members().remove(&id).map_or_else(|| format!("node {id}"), |info| info.name);
        let (word, text, planned) = match before.filter(|other| *other != replica.options().node_id) {
            _ if lost == Some("hand-over") => ("hand-over", "no other node took over".into(), true),
            _ if lost.is_some() => ("lost-contact", "it had lost contact with the other nodes".into(), false),
            Some(other) if replica.inbound().handed_by(term) == Some(other) => {
                ("hand-over", format!("took over from {} in a switchover", name(other)), true)
            }
            Some(other) => ("take-over", format!("took over from {}", name(other)), false),
            None if before.is_some() => ("election", "elected again".into(), false),
            None => ("start", "start".into(), true),
        };
        Self { word, text, planned }
    }
}
