//! Says what a pair survives, and what it assumes.

use crate::judge::Member;
use crate::member::LocalMember;
use crate::observation::facts::look;
use license::{DRILL_PASSED, EventValues};
use operations::{PairMode, tiebreaker_assumption};
use proto::admin::Pair;

const EITHER: &str = "The service continues when either node fails.";
const STANDBY: &str = "The service continues when the standby fails. If the active node fails, promote the standby.";
const NEITHER: &str = "If either node fails, the service stops until you promote the other one.";
const NO_FURTHER: &str = "No further failure is tolerated until both nodes run and are in sync.";
const FENCE_WORKS: &str = "The fence command can turn off a node that has failed, even one without power.";
const ADD_TIEBREAKER: &str = "For automatic failover, name a router in the nodes' subnet with `licraft settings set \
                              tiebreaker ADDRESS`, or add a witness.";
const ADD_WITNESS: &str = "For automatic failover, add a witness.";
const CONTINUE: &str = "To keep serving when the standby fails, run `licraft settings set pair-mode continue`.";

/// `None` unless the cluster is a pair.
pub fn describe(local: &LocalMember) -> Option<Pair> {
    let facts = look(&local.replica);
    let (this, peer) = (facts.this()?, facts.peer()?);
    let state = local.state();
    let mode = PairMode::of(state.settings());
    let peer_has_fence = this.pair().is_some_and(|pair| pair.peer_has_fence);
    let fencing = [(this, local.config.fence.is_some()), (peer, peer_has_fence)];
    let fencing: Vec<&Member> = fencing.into_iter().filter_map(|(node, has_fence)| has_fence.then_some(node)).collect();
    let more =
        if state.settings().vip.is_empty() || !local.hook_time().is_zero() { ADD_WITNESS } else { ADD_TIEBREAKER };
    let is_peer_older = peer.probing.is_some() && peer.report().is_none();
    let by_mode = if mode == PairMode::Strict { NEITHER } else { STANDBY };
    let has_tiebreaker = mode.tiebreaker().is_some() && facts.missing_tiebreaker().is_empty() && !is_peer_older;
    let either = if facts.tolerated() > 0 { EITHER } else { NO_FURTHER };
    let (survives, assumption, recommendation) = match (mode, fencing.as_slice()) {
        (PairMode::Tiebreaker(address), _) if has_tiebreaker => (either, tiebreaker_assumption(address), String::new()),
        (_, [_, _]) => (either, FENCE_WORKS.to_owned(), String::new()),
        _ if is_peer_older => (NEITHER, String::new(), format!("Upgrade {}, which is always strict.", peer.name)),
        (PairMode::Tiebreaker(address), _) => (STANDBY, tiebreaker_assumption(address), String::new()),
        // Whether the peer has a fence command is unknown until it has answered.
        (_, [_]) if !peer.seen => (by_mode, String::new(), String::new()),
        (_, [one]) => {
            let other = if one.id == this.id { peer } else { this };
            (by_mode, String::new(), format!("For automatic failover, give {} a fence command too.", other.name))
        }
        (PairMode::Strict, _) => (NEITHER, String::new(), format!("{CONTINUE} {more}")),
        (PairMode::Continue, _) => (STANDBY, String::new(), more.to_owned()),
    };
    let is_whole = peer.here && facts.votes(this.id) && facts.votes(peer.id);
    // The audit log can be long, and keeps a drill for longer than the events do.
    let audit = (!fencing.is_empty()).then(|| state.audit(0)).into_iter().flatten();
    let drills =
        audit.filter(|entry| entry.action == DRILL_PASSED && entry.detail.starts_with(EventValues::FENCE_DRILL_PASSED));
    Some(Pair {
        mode: mode.name().to_owned(),
        tiebreaker: mode.tiebreaker().map(|address| address.to_string()).unwrap_or_default(),
        fencing_nodes: fencing.iter().map(|node| node.name.clone()).collect(),
        last_fence_drill_ms: drills.last().map(|entry| entry.at.0),
        survives: if is_whole { survives } else { NO_FURTHER }.to_owned(),
        assumption,
        recommendation,
    })
}
