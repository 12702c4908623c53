//! The next steps that `licraft ha status` advises, as data for scripts.

use proto::admin as pb;
use serde::Serialize;

/// One step for an administrator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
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
