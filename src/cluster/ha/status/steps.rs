//! The next steps for an administrator. Each one is made once, as data for scripts and as words for people.

use super::Facts;
use crate::judge::{self, Member, Problem, names};
use crate::observation::peer_errors::Diagnosis;
use operations::{Advice, Remedy};

const CHECK_PUBLIC: &str = "Check its public network, and that its firewall opens the port for products.";
const CHECK_PRIVATE: &str =
    "Check the network between the cluster addresses: it may lose large packets (MTU), or be too slow.";
pub(super) const CHECK_LINKS: &str =
    "Check that each node reaches each other one at its cluster address, in both directions.";
const CHECK_LOSS: &str = "If this lasts, check the network between the cluster addresses for packet loss.";
const CHECK_BALANCER: &str = "Check that the load balancer lists it and reaches it, and check its `https.proxy_from`.";
pub(super) const CHECK_NAME: &str = "Check DNS and the load balancer.";
pub(super) const CHECK_TIEBREAKER: &str =
    "Check the tiebreaker, or choose another one with `licraft settings set tiebreaker ADDRESS`.";
const ADD_STANDBY: &str = "A witness needs two data nodes: run `licraft ha invite`, and let a standby join.";
const NEW_ADDRESS: &str = "If a node has a new address, correct DNS or run `licraft ha set-address NODE ADDRESS`.";

/// One sentence of the verdict, and the same for scripts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub advice: Vec<Advice>,
    pub words: Option<String>,
    /// Whether the words name a command that is not in `advice`, because it needs a value from the operator.
    has_placeholder: bool,
}

impl Step {
    pub fn new(advice: impl IntoIterator<Item = Advice>, words: impl Into<String>) -> Self {
        Self { advice: advice.into_iter().collect(), words: Some(words.into()), has_placeholder: false }
    }

    /// A step that the description of the problem already tells.
    pub fn implied(advice: Advice) -> Self {
        debug_assert!(advice.command.is_empty(), "people would not read the command of {advice:?}");
        Self { advice: vec![advice], words: None, has_placeholder: false }
    }

    /// Only people can know whether a node has moved.
    pub fn new_address() -> Self {
        Self { has_placeholder: true, ..Self::new([], NEW_ADDRESS) }
    }

    pub fn has_command(&self) -> bool {
        self.has_placeholder || self.advice.iter().any(|advice| !advice.command.is_empty())
    }
}

pub(super) fn for_names(facts: &Facts) -> Option<Step> {
    facts.judged.failing_names().next()?;
    Some(Step::new([Advice::new(Remedy::CheckLoadBalancer, &facts.this_node)], CHECK_NAME))
}

pub(super) fn for_tiebreaker(judged: &judge::Facts) -> Option<Step> {
    let missing = judged.missing_tiebreaker();
    let advice = missing.iter().map(|member| Advice::new(Remedy::CheckNetwork, &member.name));
    (!missing.is_empty()).then(|| Step::new(advice, CHECK_TIEBREAKER))
}

pub(super) fn for_members(facts: &Facts) -> impl Iterator<Item = Step> {
    facts.judged.unwell().map(|(member, problem)| {
        for_problem(&facts.judged, member, &problem, facts.absent.get(&member.id), !facts.vip.is_empty())
    })
}

/// The step that solves one problem of a member.
pub(super) fn for_problem(
    judged: &judge::Facts,
    member: &Member,
    problem: &Problem,
    diagnosis: Option<&Diagnosis>,
    has_vip: bool,
) -> Step {
    let name = &member.name;
    let advice = |action| Advice::new(action, name);
    let diagnosed = || diagnosis.and_then(|found| Some(Step::new([found.advice.clone()], found.instruction.clone()?)));
    match problem {
        Problem::Joined => match judged.active_member().filter(|_| !judged.deployed) {
            Some(active) if judged.others().all(|other| other.witness) => {
                Step::new([Advice::new(Remedy::Repair, &active.name)], ADD_STANDBY)
            }
            Some(active) => Step::new([Advice::new(Remedy::Deploy, &active.name)], "Run `licraft ha deploy`."),
            None => Step::implied(advice(Remedy::Wait)),
        },
        Problem::Stopped => diagnosed().unwrap_or_else(|| start_cluster(&[member])),
        Problem::Offline => {
            diagnosed().unwrap_or_else(|| Step::new([advice(Remedy::StartNode)], format!("Start {name} again.")))
        }
        Problem::Trouble(_) if member.stuck => {
            Step::new([advice(Remedy::Repair)], format!("Repair the disk of {name}."))
        }
        Problem::Trouble(_) => Step::implied(advice(Remedy::Repair)),
        Problem::Differs => Step::new(
            [advice(Remedy::Repair)],
            "Run `licraft doctor` on each node, and provision the node with the wrong data again.",
        ),
        Problem::SlowDisk(_) => Step::new(
            [advice(Remedy::Repair)],
            format!("Repair the disk of {name}, or choose a slower `failover-timing`."),
        ),
        Problem::Distant(_) => Step::new(
            [advice(Remedy::CheckNetwork)],
            format!("Move {name} closer to the other nodes. Up to 400 ms, a slower `failover-timing` also helps."),
        ),
        Problem::IdleWitness => {
            let active = judged.active_member().map_or(name, |active| &active.name);
            Step::new([Advice::new(Remedy::Repair, active)], ADD_STANDBY)
        }
        Problem::FailedTakeover(_) => match judged.active_member() {
            Some(active) => Step::new(
                [Advice::new(Remedy::Switchover, &active.name).run(&format!("ha switchover --to {name}"))],
                format!("Fix the cause, then run `licraft ha switchover --to {name}`."),
            ),
            None => Step::implied(advice(Remedy::Wait)),
        },
        Problem::LossyLink(_) => {
            Step::new([advice(Remedy::CheckNetwork)], format!("Check the cable and the switch port of {name}."))
        }
        Problem::Starves(_) => Step::new([advice(Remedy::CheckNetwork)], CHECK_PRIVATE),
        Problem::Unreached(_) if has_vip && is_misplaced(member) => for_misplaced_vip(judged, member),
        Problem::Unreached(_) => {
            let (action, words) = way_to_products(judged, member, has_vip);
            Step::new([advice(action)], format!("{name}: {words}"))
        }
        Problem::BrokenLink(_) => Step::new([advice(Remedy::CheckNetwork)], CHECK_LINKS),
        Problem::Probation(_) => Step::new([advice(Remedy::Wait)], CHECK_LOSS),
        Problem::Lags(_) | Problem::VoteChanges | Problem::Unchecked | Problem::Leaves => {
            Step::implied(advice(Remedy::Wait))
        }
    }
}

fn start_cluster(members: &[&Member]) -> Step {
    let advice = members.iter().map(|member| Advice::new(Remedy::StartCluster, &member.name).run("ha start"));
    Step::new(advice, format!("Run `licraft ha start` on {}.", names(members)))
}

fn is_misplaced(member: &Member) -> bool {
    member.probing.as_ref().is_some_and(|own| own.misplaced.is_some())
}

/// The step for a member that is not in the subnet of the virtual IP.
fn for_misplaced_vip(judged: &judge::Facts, member: &Member) -> Step {
    let mut data_nodes = judged.members.iter().filter(|other| other.here && !other.witness && !other.retired);
    let Some(active) = judged.active_member() else { return Step::implied(Advice::new(Remedy::Wait, &member.name)) };
    let deploy = format!("run `licraft ha deploy --vip ADDRESS` on {}", active.name);
    if data_nodes.all(is_misplaced) {
        let words =
            format!("The nodes have left the subnet of the virtual IP: choose a free address in theirs, and {deploy}.");
        return Step::new([Advice::new(Remedy::Deploy, &active.name)], words);
    }
    let words = format!(
        "Give {} an address in the subnet of the virtual IP, or move the other data nodes too and {deploy}.",
        member.name
    );
    Step::new([Advice::new(Remedy::CheckNetwork, &member.name)], words)
}

/// The step for a member that products cannot reach.
fn way_to_products(judged: &judge::Facts, member: &Member, has_vip: bool) -> (Remedy, &'static str) {
    if judged.unbalanced(member).is_some() {
        (Remedy::CheckLoadBalancer, CHECK_BALANCER)
    } else if !has_vip && is_misplaced(member) {
        (Remedy::Repair, "Check the chart's Role, and that pods may reach the API server.")
    } else {
        (Remedy::CheckNetwork, CHECK_PUBLIC)
    }
}

/// Whether an absent member needs something else than a start. It may then well be running.
fn has_other_cause(facts: &Facts) -> bool {
    facts.absent.values().any(|diagnosis| diagnosis.instruction.is_some())
}

/// As [`for_members`], with one sentence for all members that only need a start.
pub(super) fn during_outage(facts: &Facts) -> Vec<Step> {
    if has_other_cause(facts) {
        return for_members(facts).collect();
    }
    let (mut steps, mut stopped, mut offline) = (Vec::new(), Vec::new(), Vec::new());
    for (member, problem) in facts.judged.unwell() {
        match problem {
            Problem::Stopped => stopped.push(member),
            Problem::Offline => offline.push(member),
            _ => steps.push(for_problem(&facts.judged, member, &problem, None, !facts.vip.is_empty())),
        }
    }
    // A removal is complete only when the voters have changed, which needs the old quorum.
    let is_still_needed = |member: &&Member| member.retired && !member.here && facts.judged.votes(member.id);
    offline.extend(facts.judged.members.iter().filter(is_still_needed));
    if !stopped.is_empty() {
        steps.push(start_cluster(&stopped));
    }
    if !offline.is_empty() {
        let advice = offline.iter().map(|member| Advice::new(Remedy::StartNode, &member.name));
        steps.push(Step::new(advice, format!("Start or reconnect {}.", names(&offline))));
    }
    if facts.moves && !(stopped.is_empty() && offline.is_empty()) {
        steps.push(Step::new_address());
    }
    // Starting a node is preferred to waiting for one.
    steps.sort_by_key(|step| step.words.is_none());
    steps
}

/// The promotion of this node, if `ha promote` would accept it and no other node is a better choice.
pub(super) fn last_resort(facts: &Facts) -> Option<Step> {
    let judged = &facts.judged;
    // Promoting beside a running node would split the cluster.
    if facts.absent.values().any(|diagnosis| diagnosis.runs) {
        return None;
    }
    if let Some(better) = judged.better_candidate() {
        return Some(Step::new([], format!("{} has newer data than this node: check the status there.", better.name)));
    }
    // A voter that only lacks changes can bring the quorum back.
    if judged.others().any(|member| member.here && !member.stuck && !member.is_able() && judged.votes(member.id)) {
        return None;
    }
    let stakes = judged.stakes().ok()?;
    let flag = if stakes.lacks.is_some() { " --accept-data-loss" } else { "" };
    // Even if they run, neither a node without data nor a witness can serve without the others.
    let is_harmless = |member: &Member| {
        !member.replicates || member.witness && facts.absent.get(&member.id).is_some_and(Diagnosis::is_rejection)
    };
    let missing: Vec<&Member> = judged.others().filter(|member| !member.is_able() && !is_harmless(member)).collect();
    let words = if has_other_cause(facts) {
        // The command is not ready to paste, because the cause suggests that a node still runs.
        "If nodes are permanently lost, see docs/backup.md.".to_owned()
    } else if missing.iter().any(|member| member.here) {
        format!("Only if {} cannot be brought back, run `licraft ha promote{flag}`.", names(&missing))
    } else {
        format!(
            "To continue alone, make sure that every other node is powered off, and run `licraft ha promote{flag}`."
        )
    };
    let lost = missing.iter().map(|member| member.name.clone()).collect();
    Some(Step::new(
        [Advice::new(Remedy::Promote, &judged.this()?.name).run(&format!("ha promote{flag}")).if_lost(lost)],
        words,
    ))
}

/// The removal of each offline member that is not known to run.
pub(super) fn removals(facts: &Facts) -> impl Iterator<Item = Step> {
    let judged = &facts.judged;
    let is_settled = |diagnosis: &Diagnosis| diagnosis.runs || diagnosis.advice.action == Remedy::Remove;
    let offline = judged.others().filter(|member| member.replicates && !member.here);
    offline.filter(move |member| !facts.absent.get(&member.id).is_some_and(is_settled)).filter_map(|member| {
        let name = &member.name;
        let advice = removal(&judged.active_member()?.name, name).if_lost(vec![name.clone()]);
        Some(Step::new([advice], format!("If {name} is permanently lost, run `licraft ha remove {name}`.")))
    })
}

pub(super) fn removal(active: &str, member: &str) -> Advice {
    Advice::new(Remedy::Remove, active).run(&format!("ha remove {member}"))
}
