//! The next steps for an administrator, as data. The step for each member also has its words for `verdict`.

use super::Facts;
use super::verdict::{CHECK_BALANCER, CHECK_LINKS, CHECK_PRIVATE, CHECK_PUBLIC};
use crate::judge::{self, Member};
use crate::observation::peer_errors::Diagnosis;
use operations::{Advice, AdvisedStatus, ClusterState, ClusterStatus, Remedy};
use raft::Leaving;

/// Adds the advice and its causes to a status.
#[must_use]
pub fn complete(facts: &Facts, status: ClusterStatus) -> AdvisedStatus {
    let mut advice = advise(facts, status.cluster);
    advice.dedup();
    let mut advised = AdvisedStatus::new(status, advice);
    advised.peer_errors = facts.absent.values().map(|diagnosis| diagnosis.error.clone()).collect();
    advised.name_checks.clone_from(&facts.name_checks);
    advised
}

/// The advice for a cluster in the state that [`super::derive`] has found.
#[must_use]
pub fn advise(facts: &Facts, state: ClusterState) -> Vec<Advice> {
    let judged = &facts.judged;
    let this = &facts.this_node;
    let on_this_node = |action| Advice::new(action, this);
    if let Some((other, yields)) = &facts.conflict {
        return resolutions(facts, other, *yields);
    }
    if let Some(twin) = &facts.twin {
        let resolve = |side| on_this_node(Remedy::Resolve).run(&format!("ha resolve --keep {side}"));
        let choices: Vec<Advice> = twin.choices().into_iter().map(resolve).collect();
        return if choices.is_empty() { vec![on_this_node(Remedy::Wait)] } else { choices };
    }
    if let Some(later) = &facts.stranded {
        return vec![removal(later, this), on_this_node(Remedy::Provision)];
    }
    let name_step = judged.failing_names().next().map(|_| on_this_node(Remedy::CheckLoadBalancer));
    match state {
        ClusterState::Normal | ClusterState::Standalone => Vec::from_iter(name_step),
        ClusterState::Starting => vec![on_this_node(Remedy::Wait)],
        _ if facts.older.is_some() => vec![on_this_node(Remedy::Repair)],
        ClusterState::Stopped if facts.halted.is_none() => vec![on_this_node(Remedy::StartCluster).run("ha start")],
        ClusterState::Stopped | ClusterState::Retired | ClusterState::Uninitialised => {
            vec![on_this_node(Remedy::Provision)]
        }
        ClusterState::NoQuorum if judged.voters.is_empty() => {
            vec![on_this_node(Remedy::Wait), on_this_node(Remedy::Provision)]
        }
        ClusterState::NoQuorum => member_steps(facts).chain(promotion(facts)).collect(),
        ClusterState::Degraded if !judged.ran_last().is_empty() => {
            member_steps(facts).chain(promotion(facts)).collect()
        }
        ClusterState::Degraded if judged.is_changing() => {
            let action = if facts.overdue { Remedy::CheckNetwork } else { Remedy::Wait };
            std::iter::once(on_this_node(action)).chain(member_steps(facts)).collect()
        }
        ClusterState::Degraded => name_step.into_iter().chain(member_steps(facts)).chain(removals(facts)).collect(),
    }
}

/// The alternatives in a split-brain. The node that serves comes first.
fn resolutions(facts: &Facts, other: &str, yields: bool) -> Vec<Advice> {
    if facts.judged.this().is_some_and(|this| this.witness) {
        return vec![Advice::new(Remedy::Resolve, other)];
    }
    let this = facts.this_node.as_str();
    let candidates = if yields { [other, this] } else { [this, other] };
    candidates.map(|keep| Advice::new(Remedy::Resolve, keep).run(&format!("ha resolve --keep {keep}"))).into()
}

fn member_steps(facts: &Facts) -> impl Iterator<Item = Advice> {
    let judged = &facts.judged;
    let unwell = judged.members.iter().filter(|member| !member.retired && (member.differs || !judged.is_well(member)));
    unwell.map(|member| member_step(facts, member).0)
}

/// The step for a member that is not well, and its words unless the problem says it all.
pub(crate) fn member_step(facts: &Facts, member: &Member) -> (Advice, Option<String>) {
    let judged = &facts.judged;
    let name = &member.name;
    let step = |action| Advice::new(action, name);
    let diagnosed =
        facts.absent.get(&member.id).and_then(|found| Some((found.advice.clone(), found.instruction.clone()?)));
    let (advice, words) = match member {
        Member { replicates: false, .. } => match active(judged).filter(|_| !judged.deployed) {
            Some(active) if judged.others().all(|other| other.witness) => (
                Advice::new(Remedy::Repair, &active.name),
                "A witness needs two data nodes: run `licraft ha generate-keys`, and provision a standby.".into(),
            ),
            Some(active) => (
                Advice::new(Remedy::Deploy, &active.name),
                "Run `licraft ha deploy --vip ADDRESS`, or with --name HOST.".into(),
            ),
            None => return (step(Remedy::Wait), None),
        },
        Member { here: false, leaving: Leaving::Stops, .. } => diagnosed.unwrap_or_else(|| {
            (step(Remedy::StartCluster).run("ha start"), format!("Run `licraft ha start` on {name}."))
        }),
        Member { here: false, .. } => {
            diagnosed.unwrap_or_else(|| (step(Remedy::StartNode), format!("Start {name} again.")))
        }
        Member { trouble: Some(_), .. } | Member { differs: true, .. } => return (step(Remedy::Repair), None),
        _ if member.slow_disk().is_some() => {
            (step(Remedy::Repair), format!("Repair the disk of {name}, or choose a slower `failover-timing`."))
        }
        _ if member.starves() => (step(Remedy::CheckNetwork), CHECK_PRIVATE.into()),
        _ if judged.unreached(member).is_some() => {
            let (action, words) = way_to_products(judged, member, !facts.vip.is_empty());
            (step(action), format!("{name}: {words}"))
        }
        _ if judged.broken_link(member).is_some() => (step(Remedy::CheckNetwork), CHECK_LINKS.into()),
        _ => return (step(Remedy::Wait), None),
    };
    (advice, Some(words))
}

/// The step for a member that products cannot reach.
pub(crate) fn way_to_products(judged: &judge::Facts, member: &Member, has_vip: bool) -> (Remedy, &'static str) {
    if judged.unbalanced(member).is_some() {
        (Remedy::CheckLoadBalancer, CHECK_BALANCER)
    } else if !has_vip && member.probing.as_ref().is_some_and(|own| own.misplaced.is_some()) {
        (Remedy::Repair, "Check the chart's Role, and that pods may reach the API server.")
    } else {
        (Remedy::CheckNetwork, CHECK_PUBLIC)
    }
}

/// The promotion of this node, if `ha promote` would accept it and no other node is a better choice.
fn promotion(facts: &Facts) -> Option<Advice> {
    let judged = Some(&facts.judged).filter(|_| !facts.absent.values().any(|diagnosis| diagnosis.runs))?;
    let stakes = judged.stakes().ok().filter(|_| judged.better_candidate().is_none())?;
    let command = if stakes.lacks.is_some() { "ha promote --accept-data-loss" } else { "ha promote" };
    // Even if they run, neither a node without data nor a witness can serve without the others.
    let is_harmless = |member: &Member| {
        !member.replicates || member.witness && facts.absent.get(&member.id).is_some_and(Diagnosis::is_rejection)
    };
    let offline =
        judged.others().filter(|member| !member.here && !is_harmless(member)).map(|member| member.name.clone());
    Some(Advice::new(Remedy::Promote, &judged.this()?.name).run(command).if_lost(offline.collect()))
}

fn removals(facts: &Facts) -> impl Iterator<Item = Advice> {
    let judged = &facts.judged;
    let runs = |member: &Member| facts.absent.get(&member.id).is_some_and(|diagnosis| diagnosis.runs);
    let offline = judged.others().filter(move |member| member.replicates && !member.here && !runs(member));
    offline.filter_map(|member| Some(removal(&active(judged)?.name, &member.name).if_lost(vec![member.name.clone()])))
}

fn removal(active: &str, member: &str) -> Advice {
    Advice::new(Remedy::Remove, active).run(&format!("ha remove {member}"))
}

fn active(judged: &judge::Facts) -> Option<&Member> {
    judged.member(judged.active?)
}
