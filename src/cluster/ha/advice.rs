//! The next steps for an administrator, as data. `verdict` puts the same cases into words.

use super::judge::{self, Member};
use super::status::{Facts, changing};
use operations::{Advice, ClusterState, Remedy};
use raft::Leaving;

/// The advice for a cluster in the state that [`super::status::derive`] has found.
#[must_use]
pub fn advise(facts: &Facts, state: ClusterState) -> Vec<Advice> {
    let judged = &facts.judged;
    let this = &facts.this_node;
    let on_this_node = |action| Advice::new(action, this);
    if let Some((other, yields)) = &facts.conflict {
        return resolutions(facts, other, *yields);
    }
    if let Some(later) = &facts.stranded {
        return vec![removal(later, this), on_this_node(Remedy::Provision)];
    }
    match state {
        ClusterState::Normal | ClusterState::Standalone => Vec::new(),
        ClusterState::Starting => vec![on_this_node(Remedy::Wait)],
        _ if facts.older.is_some() => vec![on_this_node(Remedy::Repair)],
        ClusterState::Stopped if facts.halted.is_none() => vec![on_this_node(Remedy::StartCluster).run("ha start")],
        ClusterState::Stopped | ClusterState::Retired | ClusterState::Uninitialised => {
            vec![on_this_node(Remedy::Provision)]
        }
        ClusterState::NoQuorum if judged.voters.is_empty() => vec![on_this_node(Remedy::Wait)],
        ClusterState::NoQuorum => member_steps(judged).chain(promotion(judged)).collect(),
        ClusterState::Degraded if !judged.ran_last().is_empty() => {
            member_steps(judged).chain(promotion(judged)).collect()
        }
        ClusterState::Degraded if changing(judged) => {
            let action = if facts.overdue { Remedy::CheckNetwork } else { Remedy::Wait };
            std::iter::once(on_this_node(action)).chain(member_steps(judged)).collect()
        }
        ClusterState::Degraded => member_steps(judged).chain(removals(judged)).collect(),
    }
}

/// The alternatives in a split-brain. The node that serves comes first.
fn resolutions(facts: &Facts, other: &str, yields: bool) -> Vec<Advice> {
    if facts.judged.this().is_some_and(|this| this.witness) {
        return vec![Advice::new(Remedy::Resolve, other)];
    }
    let this = facts.this_node.as_str();
    let candidates = if yields { [other, this] } else { [this, other] };
    candidates.map(|keep| Advice::new(Remedy::Resolve, this).run(&format!("ha resolve --keep {keep}"))).into()
}

fn member_steps(judged: &judge::Facts) -> impl Iterator<Item = Advice> {
    let unwell = judged.members.iter().filter(|member| !member.retired && (member.differs || !judged.is_well(member)));
    unwell.map(|member| member_step(judged, member))
}

fn member_step(judged: &judge::Facts, member: &Member) -> Advice {
    let step = |action| Advice::new(action, &member.name);
    let network_fails = member.starves() || judged.unreached(member).is_some() || judged.broken_link(member).is_some();
    match member {
        Member { replicates: false, .. } => match active(judged).filter(|_| !judged.deployed) {
            Some(active) if judged.others().all(|other| other.witness) => Advice::new(Remedy::Repair, &active.name),
            Some(active) => Advice::new(Remedy::Deploy, &active.name),
            None => step(Remedy::Wait),
        },
        Member { here: false, leaving: Leaving::Stops, .. } => step(Remedy::StartCluster).run("ha start"),
        Member { here: false, .. } => step(Remedy::StartNode),
        Member { trouble: Some(_), .. } | Member { differs: true, .. } => step(Remedy::Repair),
        _ if network_fails => step(Remedy::CheckNetwork),
        _ => step(Remedy::Wait),
    }
}

/// The promotion of this node, if `ha promote` would accept it and no other node is a better choice.
fn promotion(judged: &judge::Facts) -> Option<Advice> {
    let stakes = judged.stakes().ok().filter(|_| judged.better_candidate().is_none())?;
    let command = if stakes.lacks.is_some() { "ha promote --accept-data-loss" } else { "ha promote" };
    let offline = judged.others().filter(|member| !member.here).map(|member| member.name.clone());
    Some(Advice::new(Remedy::Promote, &judged.this()?.name).run(command).if_lost(offline.collect()))
}

fn removals(judged: &judge::Facts) -> impl Iterator<Item = Advice> {
    let offline = judged.others().filter(|member| member.replicates && !member.here);
    offline.filter_map(|member| Some(removal(&active(judged)?.name, &member.name).if_lost(vec![member.name.clone()])))
}

fn removal(active: &str, member: &str) -> Advice {
    Advice::new(Remedy::Remove, active).run(&format!("ha remove {member}"))
}

fn active(judged: &judge::Facts) -> Option<&Member> {
    judged.member(judged.active?)
}
