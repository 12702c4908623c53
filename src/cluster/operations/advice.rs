//! The next steps that `licraft ha status` advises, as data for scripts.

use super::{ClusterStatus, NodeState};
use proto::admin as pb;
use serde::{Serialize, Serializer};
use std::collections::BTreeMap;

/// A cluster status with its advice: the JSON of `licraft ha status`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct AdvisedStatus {
    #[serde(flatten)]
    pub status: ClusterStatus,
    /// The preferred step comes first. After each step, the status must be read again.
    pub advice: Vec<Advice>,
    #[serde(serialize_with = "peer_errors")]
    pub peer_errors: Vec<pb::PeerError>,
    #[serde(serialize_with = "name_checks")]
    pub name_checks: Vec<pb::NameCheck>,
    /// `None` unless the cluster is two data nodes without a witness.
    #[serde(serialize_with = "pair", skip_serializing_if = "Option::is_none")]
    pub pair: Option<pb::Pair>,
    /// Whether this node knows a node that serves licenses. `None` if it takes no part. It is not sent to clients.
    #[serde(skip)]
    pub is_served: Option<bool>,
    /// Whether the conflict is between a restored backup and its original. It is not sent to clients.
    #[serde(skip)]
    pub is_restore_conflict: bool,
    /// Whether this node cannot update the EndpointSlice of its Kubernetes Service.
    #[serde(skip)]
    pub is_endpoint_failing: bool,
}

impl AdvisedStatus {
    #[must_use]
    pub const fn new(status: ClusterStatus, advice: Vec<Advice>) -> Self {
        Self {
            status,
            advice,
            peer_errors: Vec::new(),
            name_checks: Vec::new(),
            pair: None,
            is_served: None,
            is_restore_conflict: false,
            is_endpoint_failing: false,
        }
    }

    /// What the cluster survives now, as a sentence for every output. `None` for a single node.
    #[must_use]
    pub fn survives(&self) -> Option<&str> {
        let members = self.status.nodes.iter().filter(|node| node.state != NodeState::Joined).count();
        match &self.pair {
            Some(pair) => Some(&pair.survives),
            None if members < 3 => None,
            None if self.status.failure_tolerance > 0 => Some("The service continues when any one node fails."),
            None => Some("No further failure is tolerated until all nodes run and are in sync."),
        }
    }
}

fn peer_errors<S: Serializer>(errors: &[pb::PeerError], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(errors.iter().map(|error| {
        let cause = kebab_case(error.cause().as_str_name(), "PEER_CAUSE_");
        BTreeMap::from([("node", error.node.clone()), ("cause", cause), ("detail", error.detail.clone())])
    }))
}

fn name_checks<S: Serializer>(checks: &[pb::NameCheck], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(checks.iter().map(|check| {
        let state = kebab_case(check.state().as_str_name(), "NAME_STATE_");
        BTreeMap::from([("name", check.name.clone()), ("state", state), ("detail", check.detail.clone())])
    }))
}

fn pair<S: Serializer>(pair: &Option<pb::Pair>, serializer: S) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct Json<'a> {
        mode: &'a str,
        tiebreaker: &'a str,
        fencing_nodes: &'a [String],
        last_fence_drill: Option<String>,
        survives: &'a str,
        assumption: &'a str,
        recommendation: &'a str,
    }
    let json = pair.as_ref().map(|pair| Json {
        mode: &pair.mode,
        tiebreaker: &pair.tiebreaker,
        fencing_nodes: &pair.fencing_nodes,
        last_fence_drill: pair.last_fence_drill_ms.map(|at| machine::rfc3339(license::Millis(at))),
        survives: &pair.survives,
        assumption: &pair.assumption,
        recommendation: &pair.recommendation,
    });
    json.serialize(serializer)
}

fn kebab_case(value: &str, prefix: &str) -> String {
    value.trim_start_matches(prefix).to_lowercase().replace('_', "-")
}

/// One step for an administrator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Advice {
    pub action: Remedy,
    /// The node on which to act.
    pub node: String,
    /// The arguments for `licraft`. Empty if the step is not a single, complete command.
    pub command: Vec<String>,
    /// The step is safe only if these nodes are permanently lost.
    pub only_if_lost: Vec<String>,
}

impl Advice {
    #[must_use]
    pub fn new(action: Remedy, node: &str) -> Self {
        Self { action, node: node.to_owned(), command: Vec::new(), only_if_lost: Vec::new() }
    }

    /// Sets the command, whose arguments are separated by spaces.
    #[must_use]
    pub fn run(self, command: &str) -> Self {
        Self { command: command.split(' ').map(str::to_owned).collect(), ..self }
    }

    #[must_use]
    pub fn if_lost(self, only_if_lost: Vec<String>) -> Self {
        Self { only_if_lost, ..self }
    }
}

/// The kind of an [`Advice`]. `proto/admin.proto` describes each one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Remedy {
    Wait,
    StartNode,
    StartCluster,
    CheckNetwork,
    Repair,
    Deploy,
    Promote,
    Resolve,
    Remove,
    Provision,
    CheckDns,
    SetAddress,
    CheckLoadBalancer,
    Switchover,
}

impl From<AdvisedStatus> for pb::ClusterStatus {
    fn from(advised: AdvisedStatus) -> Self {
        let AdvisedStatus { status, advice, peer_errors, name_checks, pair, is_endpoint_failing, .. } = advised;
        let advice = advice.into_iter().map(Into::into).collect();
        let endpoint_failing = Some(is_endpoint_failing);
        Self { advice, peer_errors, name_checks, pair, endpoint_failing, ..status.into() }
    }
}

impl From<pb::ClusterStatus> for AdvisedStatus {
    fn from(mut status: pb::ClusterStatus) -> Self {
        let advice = std::mem::take(&mut status.advice).into_iter().map(Into::into).collect();
        let peer_errors = std::mem::take(&mut status.peer_errors);
        let name_checks = std::mem::take(&mut status.name_checks);
        let pair = status.pair.take();
        // Releases up to 0.5.0 send only the failed action.
        let by_action = || status.failed_actions.iter().any(|action| action.what.starts_with("point the Service"));
        let is_endpoint_failing = status.endpoint_failing.unwrap_or_else(by_action);
        Self { peer_errors, name_checks, pair, is_endpoint_failing, ..Self::new(status.into(), advice) }
    }
}

impl From<Advice> for pb::Advice {
    fn from(Advice { action, node, command, only_if_lost }: Advice) -> Self {
        let action = match action {
            Remedy::Wait => pb::Remedy::Wait,
            Remedy::StartNode => pb::Remedy::StartNode,
            Remedy::StartCluster => pb::Remedy::StartCluster,
            Remedy::CheckNetwork => pb::Remedy::CheckNetwork,
            Remedy::Repair => pb::Remedy::Repair,
            Remedy::Deploy => pb::Remedy::Deploy,
            Remedy::Promote => pb::Remedy::Promote,
            Remedy::Resolve => pb::Remedy::Resolve,
            Remedy::Remove => pb::Remedy::Remove,
            Remedy::Provision => pb::Remedy::Provision,
            Remedy::CheckDns => pb::Remedy::CheckDns,
            Remedy::SetAddress => pb::Remedy::SetAddress,
            Remedy::CheckLoadBalancer => pb::Remedy::CheckLoadBalancer,
            Remedy::Switchover => pb::Remedy::Switchover,
        };
        Self { action: action.into(), node, command, only_if_lost }
    }
}

impl From<pb::Advice> for Advice {
    fn from(advice: pb::Advice) -> Self {
        let action = match advice.action() {
            pb::Remedy::Wait => Remedy::Wait,
            pb::Remedy::StartNode => Remedy::StartNode,
            pb::Remedy::StartCluster => Remedy::StartCluster,
            pb::Remedy::CheckNetwork => Remedy::CheckNetwork,
            // The verdict describes a step that only a newer node knows.
            pb::Remedy::Repair | pb::Remedy::Unspecified => Remedy::Repair,
            pb::Remedy::Deploy => Remedy::Deploy,
            pb::Remedy::Promote => Remedy::Promote,
            pb::Remedy::Resolve => Remedy::Resolve,
            pb::Remedy::Remove => Remedy::Remove,
            pb::Remedy::Provision => Remedy::Provision,
            pb::Remedy::CheckDns => Remedy::CheckDns,
            pb::Remedy::SetAddress => Remedy::SetAddress,
            pb::Remedy::CheckLoadBalancer => Remedy::CheckLoadBalancer,
            pb::Remedy::Switchover => Remedy::Switchover,
        };
        Self { action, node: advice.node, command: advice.command, only_if_lost: advice.only_if_lost }
    }
}
