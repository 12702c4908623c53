//! Derives the output of `ha status` from the facts that a node knows. This is a pure function, so
//! that every case has a test.

pub mod alerts;
mod decision;
pub mod overview;
pub mod pair;
mod steps;
mod verdict;

use crate::judge::{self, Problem};
use crate::observation::peer_errors::Diagnosis;
use crate::twins::Twin;
use license::Millis;
use machine::Resources;
use operations::{
    ClusterStatus, Daemon, FailedAction, Heartbeat, NodeRole, NodeState, NodeStatus, Replication, VipStatus,
};
use proto::admin::NameCheck;
use std::collections::BTreeMap;

/// The mode of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Uninitialised,
    Starting,
    Stopped,
    Retired,
    Running,
}

/// The last report of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LastReport {
    pub version: String,
    /// The last applied entry.
    pub term: u64,
    pub index: u64,
    pub write_lag_ms: Option<u64>,
    pub flush_lag_ms: Option<u64>,
    pub replay_lag_ms: Option<u64>,
    /// Milliseconds since the last contact. 0 for this node.
    pub contact_ms: u64,
    pub connected_since: Option<Millis>,
    pub resources: Option<Resources>,
}

/// The data about a member that is only shown and does not affect decisions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Details {
    pub public_address: String,
    pub cluster_address: String,
    pub report: Option<LastReport>,
}

/// All data for the status.
#[derive(Clone, Debug)]
pub struct Facts {
    pub mode: Mode,
    pub this_node: String,
    pub version: String,
    pub epoch: u64,
    pub(crate) judged: judge::Facts,
    pub details: BTreeMap<u64, Details>,
    /// The leader, if a quorum still follows it.
    pub leader: Option<u64>,
    /// Since when no node serves.
    pub changing_since: Option<Millis>,
    /// Whether that is longer than an election takes.
    pub overdue: bool,
    /// Whether a node has moved lately. Then others may have moved, too.
    pub moves: bool,
    pub vip: Vec<String>,
    pub vip_held: bool,
    pub names: Vec<String>,
    pub sync_enabled: bool,
    pub failed_actions: Vec<FailedAction>,
    /// The members whose data differs from that of this node.
    pub differing: Vec<String>,
    /// The other node of a conflict, and whether this node stops serving until it is resolved.
    pub conflict: Option<(String, bool)>,
    /// A node of a later epoch in which this node was already a member. So this node can neither serve nor join again.
    pub stranded: Option<String>,
    /// Why this node takes no part until it is provisioned again.
    pub halted: Option<String>,
    /// Why this node waits with the data of an older version, and what to do.
    pub older: Option<String>,
    /// For each member that does not answer, by node id.
    pub(crate) absent: BTreeMap<u64, Diagnosis>,
    pub(crate) name_checks: Vec<NameCheck>,
    pub(crate) twin: Option<Twin>,
    /// The time of the last change that this node has.
    pub(crate) newest_change: Millis,
    /// The name of its former data, while it copies that of the others.
    pub(crate) set_aside: Option<String>,
    /// The messages of the alerts about products that a working cluster does not serve.
    pub(crate) product_alerts: Vec<String>,
}

/// The status of the cluster for the operator.
#[must_use]
pub fn derive(facts: &Facts) -> ClusterStatus {
    let decision = decision::decide(facts);
    let running = facts.mode == Mode::Running;
    let judged = &facts.judged;
    let shown = judged.members.iter().filter(|m| !m.retired);
    let nodes: Vec<NodeStatus> = shown.map(|m| node_status(facts, m)).collect();
    let other_data = judged.others().any(|m| !m.witness && m.here);
    let holder = judged.active.filter(|_| running && !facts.vip.is_empty());
    let rival = facts.conflict.as_ref().map(|(other, _)| other.as_str()).or(facts.twin.as_ref().map(Twin::node));
    ClusterStatus {
        cluster: decision.state,
        this_node: facts.this_node.clone(),
        version: facts.version.clone(),
        epoch: facts.epoch,
        vip: VipStatus {
            addresses: facts.vip.clone(),
            holder: holder.and_then(|id| judged.member(id)).map(|m| m.name.clone()),
        },
        names: facts.names.clone(),
        heartbeat: if other_data { Heartbeat::Connected } else { Heartbeat::Disconnected },
        failure_tolerance: if running { judged.tolerated() } else { 0 },
        verdict: verdict::verdict(facts, &decision),
        failed_actions: facts.failed_actions.clone(),
        nodes,
        upgrade: None,
        daemons: daemons(facts),
        changing_since: facts.changing_since.filter(|_| running && judged.is_changing() && !facts.overdue),
        conflict: rival.into_iter().flat_map(|other| [facts.this_node.clone(), other.to_owned()]).collect(),
        is_served: decision.situation.is_served(),
        advice: decision.steps.into_iter().flat_map(|step| step.advice).collect(),
        peer_errors: facts.absent.values().map(|diagnosis| diagnosis.error.clone()).collect(),
        name_checks: facts.name_checks.clone(),
        pair: None,
        is_restore_conflict: facts.conflict.is_none() && facts.twin.is_some(),
        is_endpoint_failing: false,
    }
}

fn node_status(facts: &Facts, m: &judge::Member) -> NodeStatus {
    let judged = &facts.judged;
    let problems = judged.problems(m);
    let catches_up = problems
        .iter()
        .any(|problem| matches!(problem, Problem::Lags(_) | Problem::Probation(_) | Problem::VoteChanges));
    let state = match problems.first() {
        Some(Problem::Joined) if m.id == judged.me && judged.learning => NodeState::CatchingUp,
        Some(Problem::Joined) => NodeState::Joined,
        Some(Problem::Stopped) => NodeState::Stopped,
        Some(Problem::Offline) => NodeState::Offline,
        _ if catches_up || m.id == judged.me && judged.is_unheard() => NodeState::CatchingUp,
        _ => NodeState::Online,
    };
    let trouble = problems.into_iter().find_map(|problem| match problem {
        Problem::Trouble(why)
        | Problem::SlowDisk(why)
        | Problem::Unreached(why)
        | Problem::BrokenLink(why)
        | Problem::Distant(why) => Some(why),
        Problem::Differs | Problem::FailedTakeover(_) => Some(format!("it {problem}")),
        _ => None,
    });
    let active = judged.active == Some(m.id);
    let role = match (m.witness, active) {
        (true, _) => NodeRole::Witness,
        (false, true) => NodeRole::Active,
        (false, false) => NodeRole::Standby,
    };
    let replication = match (m.witness, facts.leader) {
        (true, _) | (_, None) => Replication::None,
        _ if matches!(state, NodeState::Offline | NodeState::Stopped | NodeState::Joined) => Replication::None,
        (false, Some(leader)) if leader == m.id => Replication::Master,
        _ => Replication::Slave,
    };
    let details = facts.details.get(&m.id).cloned().unwrap_or_default();
    let had_contact = m.here || details.report.is_some();
    let report = details.report.unwrap_or_default();
    NodeStatus {
        name: m.name.clone(),
        public_address: details.public_address,
        cluster_address: details.cluster_address,
        role,
        replication,
        state,
        trouble,
        version: report.version,
        commit: None,
        installed: None,
        last_contact_ms: had_contact.then_some(report.contact_ms),
        log_term: report.term,
        log_index: report.index,
        write_lag_ms: report.write_lag_ms,
        flush_lag_ms: report.flush_lag_ms,
        replay_lag_ms: report.replay_lag_ms,
        connected_since: report.connected_since,
        resources: report.resources,
    }
}

fn daemons(facts: &Facts) -> Vec<Daemon> {
    let running = facts.mode == Mode::Running;
    let witness = facts.judged.this().is_some_and(|m| m.witness);
    let serving_here = running && facts.judged.active == Some(facts.judged.me);
    let daemon = |name: &str, active: bool, enabled: bool| Daemon { name: name.into(), active, enabled };
    vec![
        daemon("raft", running, true),
        daemon(
            "vip",
            facts.vip_held,
            !witness && !(facts.vip.is_empty() && (facts.judged.deployed || !facts.names.is_empty())),
        ),
        daemon("https", serving_here, !witness),
        daemon("sync", serving_here && facts.sync_enabled, !witness),
    ]
}

#[cfg(test)]
mod exhaustive;
#[cfg(test)]
mod tests;
