//! The one function that decides the state of the cluster and the next steps. All outputs only word its result.

use super::steps::{self, CHECK_LINKS, Step};
use super::{Facts, Mode};
use crate::judge::{Holder, Member};
use crate::twins::Twin;
use operations::{Advice, ClusterState, Remedy};

pub(super) struct Decision<'a> {
    pub state: ClusterState,
    pub situation: Situation<'a>,
    /// The preferred step comes first.
    pub steps: Vec<Step>,
}

/// What the status must tell first. It is finer than [`ClusterState`].
pub(super) enum Situation<'a> {
    /// `yields`: this node has stopped serving.
    SplitBrain {
        other: &'a str,
        yields: bool,
    },
    SplitBrainSeenByWitness {
        other: &'a str,
    },
    Twin(&'a Twin),
    /// The twin has stopped answering, and may be gone.
    SilentTwin,
    /// This node was in the epoch of the node `later` before.
    Stranded {
        later: &'a str,
    },
    Uninitialised,
    /// The data is from an older version. The text includes the next step.
    OldData(&'a str),
    Starting,
    Halted(&'a str),
    Stopped,
    Retired,
    Standalone,
    /// The log contains the members, and this node has not received it yet.
    WaitsForLog,
    /// The same for a member that has set its data aside.
    Rejoins,
    /// This node reaches no active node, but another host answers at the address of the products.
    AddressHeld(Holder),
    NoQuorum,
    /// A majority answers, but needs one of these offline nodes for an election.
    RanLast(Vec<&'a Member>),
    /// Only this node has lost the leader, which may well serve.
    CutOff {
        leader: &'a Member,
        follower: &'a Member,
    },
    NoneCanServe,
    Changing,
    /// The election takes too long.
    Overdue,
    DataDiffers,
    Degraded,
    Normal,
}

impl Situation<'_> {
    /// Whether this node knows a node that serves. `None` if it takes no part, or cannot tell yet.
    pub const fn is_served(&self) -> Option<bool> {
        match self {
            Self::NoQuorum | Self::RanLast(_) | Self::NoneCanServe | Self::Changing | Self::Overdue => Some(false),
            Self::AddressHeld(holder) => Some(holder.serves),
            Self::SplitBrain { .. }
            | Self::Twin(_)
            | Self::Standalone
            | Self::CutOff { .. }
            | Self::DataDiffers
            | Self::Degraded
            | Self::Normal => Some(true),
            Self::SplitBrainSeenByWitness { .. }
            | Self::SilentTwin
            | Self::Stranded { .. }
            | Self::Uninitialised
            | Self::OldData(_)
            | Self::Starting
            | Self::Halted(_)
            | Self::Stopped
            | Self::Retired
            | Self::WaitsForLog
            | Self::Rejoins => None,
        }
    }
}

pub(super) fn decide(facts: &Facts) -> Decision<'_> {
    let state = state(facts);
    let (situation, mut steps) = conflict(facts).unwrap_or_else(|| {
        let situation = situation(facts, state);
        let steps = next_steps(facts, &situation);
        (situation, steps)
    });
    steps.dedup();
    Decision { state, situation, steps }
}

fn state(facts: &Facts) -> ClusterState {
    let judged = &facts.judged;
    match facts.mode {
        Mode::Uninitialised => return ClusterState::Uninitialised,
        Mode::Starting => return ClusterState::Starting,
        Mode::Stopped => return ClusterState::Stopped,
        Mode::Retired => return ClusterState::Retired,
        Mode::Running => {}
    }
    if facts.vip.is_empty() && judged.others().next().is_none() && judged.active.is_some() && facts.twin.is_none() {
        return ClusterState::Standalone;
    }
    if !judged.has_quorum() {
        return ClusterState::NoQuorum;
    }
    let well = judged.unwell().next().is_none() && judged.missing_tiebreaker().is_empty();
    let agreed = facts.conflict.is_none() && facts.twin.is_none() && facts.differing.is_empty();
    let reachable = judged.active.is_some() && judged.failing_names().next().is_none();
    if reachable && well && agreed { ClusterState::Normal } else { ClusterState::Degraded }
}

/// Another copy of the data makes all other problems wait.
fn conflict(facts: &Facts) -> Option<(Situation<'_>, Vec<Step>)> {
    let this = facts.this_node.as_str();
    let resolve = |node: &str, keep: &str| Advice::new(Remedy::Resolve, node).run(&format!("ha resolve --keep {keep}"));
    if let Some((other, yields)) = &facts.conflict {
        let choose = "Choose whose data to keep: run `licraft ha resolve --keep NODE`";
        if facts.judged.this().is_some_and(|this| this.witness) {
            let step = Step::new([Advice::new(Remedy::Resolve, other)], format!("{choose} on a data node."));
            return Some((Situation::SplitBrainSeenByWitness { other }, vec![step]));
        }
        // The node that serves comes first.
        let candidates = if *yields { [other, this] } else { [this, other] };
        let step = Step::new(candidates.map(|keep| resolve(keep, keep)), format!("{choose}."));
        return Some((Situation::SplitBrain { other, yields: *yields }, vec![step]));
    }
    if let Some(twin) = &facts.twin {
        let choices = twin.choices();
        if twin.is_silent() {
            let words = "The other one has stopped answering: check again in 10 s.";
            return Some((Situation::SilentTwin, vec![Step::new([Advice::new(Remedy::Wait, this)], words)]));
        }
        let step = Step::new(choices.into_iter().map(|side| resolve(this, side)), twin.instruction());
        return Some((Situation::Twin(twin), vec![step]));
    }
    let later = facts.stranded.as_deref()?;
    let words = format!(
        "Restore the newer data with `licraft ha set-aside restore NAME`, or run `licraft ha remove {this}` on the \
         other node and provision this node again with --replace."
    );
    let step = Step::new([steps::removal(later, this), Advice::new(Remedy::Provision, this)], words);
    Some((Situation::Stranded { later }, vec![step]))
}

fn situation(facts: &Facts, state: ClusterState) -> Situation<'_> {
    let judged = &facts.judged;
    match (state, &facts.older, &facts.halted) {
        (ClusterState::Uninitialised, ..) => Situation::Uninitialised,
        (ClusterState::Starting, ..) => Situation::Starting,
        (ClusterState::Stopped | ClusterState::Retired, Some(older), _) => Situation::OldData(older),
        (ClusterState::Stopped, _, Some(why)) => Situation::Halted(why),
        (ClusterState::Stopped, ..) => Situation::Stopped,
        (ClusterState::Retired, ..) => Situation::Retired,
        (ClusterState::Standalone, ..) => Situation::Standalone,
        (ClusterState::NoQuorum, ..) if judged.voters.is_empty() && judged.learning => Situation::Rejoins,
        (ClusterState::NoQuorum, ..) if judged.voters.is_empty() => Situation::WaitsForLog,
        (ClusterState::NoQuorum, ..) => judged.other_holder().map_or(Situation::NoQuorum, Situation::AddressHeld),
        (ClusterState::Normal, ..) => Situation::Normal,
        (ClusterState::Degraded, ..) => match (judged.ran_last(), judged.leader_out_of_sight()) {
            _ if judged.active.is_some() && facts.differing.is_empty() => Situation::Degraded,
            _ if judged.active.is_some() => Situation::DataDiffers,
            (ran_last, _) if !ran_last.is_empty() => Situation::RanLast(ran_last),
            (_, Some((leader, follower))) => Situation::CutOff { leader, follower },
            _ if judged.other_holder().is_some() && judged.others().any(|m| !m.witness && !m.here) => {
                judged.other_holder().map_or(Situation::Overdue, Situation::AddressHeld)
            }
            _ if !judged.is_changing() => Situation::NoneCanServe,
            _ if facts.overdue => Situation::Overdue,
            _ => Situation::Changing,
        },
    }
}

fn next_steps(facts: &Facts, situation: &Situation<'_>) -> Vec<Step> {
    let this = &facts.this_node;
    let here = |action| Advice::new(action, this);
    let only = |action, words: &str| vec![Step::new([here(action)], words)];
    let if_removed = || {
        let words = "If the active node no longer lists this node, provision it again with --replace.";
        Step::new([here(Remedy::Provision)], words)
    };
    match situation {
        Situation::SplitBrain { .. }
        | Situation::SplitBrainSeenByWitness { .. }
        | Situation::Twin(_)
        | Situation::SilentTwin
        | Situation::Stranded { .. }
        | Situation::Normal => Vec::new(),
        Situation::Uninitialised => only(
            Remedy::Provision,
            "Run `licraft init` for a new server, `licraft ha join ADDRESS` to join a cluster, or `licraft \
             backup restore`.",
        ),
        Situation::OldData(_) => vec![Step::implied(here(Remedy::Repair))],
        Situation::Starting => only(Remedy::Wait, "Check again in a moment."),
        Situation::Halted(_) => only(
            Remedy::Provision,
            &format!("Run `licraft ha remove {this}` on the active node and provision this node again with --replace."),
        ),
        Situation::Stopped => {
            let start = here(Remedy::StartCluster).run("ha start");
            vec![Step::new([start], "Run `licraft ha start` to come back as standby.")]
        }
        Situation::Retired => only(Remedy::Provision, "To use it again, provision this node again."),
        Situation::Standalone => Vec::from_iter(steps::for_names(facts)),
        Situation::WaitsForLog => vec![
            Step::new(
                [here(Remedy::Wait)],
                "It gets its data when you run `licraft ha deploy` on the active node. If you have done that, check \
                 that the nodes can reach each other at their cluster addresses (`raft.listen`).",
            ),
            if_removed(),
        ],
        Situation::Rejoins => {
            let words = "If this does not end, check that the other nodes run and can reach it.";
            let way_back = facts.set_aside.as_ref().map(|name| {
                Step::new(
                    [],
                    format!("If they are lost, run `licraft ha set-aside restore {name}`, and promote this node."),
                )
            });
            [Step::new([here(Remedy::Wait)], words), if_removed()].into_iter().chain(way_back).collect()
        }
        Situation::AddressHeld(holder) => for_held_address(facts, holder),
        Situation::NoQuorum | Situation::RanLast(_) => {
            steps::during_outage(facts).into_iter().chain(steps::last_resort(facts)).collect()
        }
        Situation::CutOff { leader, .. } => for_cut(facts, leader),
        Situation::NoneCanServe => steps::for_members(facts).collect(),
        Situation::Changing => only(Remedy::Wait, "Check again in a second."),
        Situation::Overdue => for_election(facts).into_iter().chain(steps::for_members(facts)).collect(),
        Situation::DataDiffers | Situation::Degraded => {
            let mut all: Vec<Step> = steps::for_names(facts).into_iter().chain(steps::for_members(facts)).collect();
            all.extend(steps::for_tiebreaker(&facts.judged));
            if facts.moves && facts.judged.others().any(|member| !member.here) {
                all.push(Step::new_address());
            }
            all.extend(steps::removals(facts));
            all
        }
    }
}

/// The steps when a node may well run, although it does not answer here.
fn for_held_address(facts: &Facts, holder: &Holder) -> Vec<Step> {
    let check = Advice::new(Remedy::CheckNetwork, &facts.this_node);
    let mut all: Vec<Step> = steps::for_members(facts).collect();
    all.retain(|step| step.advice.iter().all(|advice| !matches!(advice.action, Remedy::StartNode | Remedy::Wait)));
    all.push(Step::new([check], CHECK_LINKS));
    if !holder.serves {
        all.push(Step::new([], "If that host is not a node of this cluster, give it another address."));
    }
    all.push(Step::new_address());
    all
}

/// The steps when `leader` runs, but does not answer this node.
fn for_cut(facts: &Facts, leader: &Member) -> Vec<Step> {
    let start = Advice::new(Remedy::StartNode, &leader.name);
    let check = || Step::new([Advice::new(Remedy::CheckNetwork, &facts.this_node)], CHECK_LINKS);
    let all = steps::for_members(facts).map(|step| if step.advice.contains(&start) { check() } else { step });
    all.chain([Step::new_address()]).collect()
}

/// The steps when a majority answers but elects nobody. There are none if the cause is known and is not the network.
fn for_election(facts: &Facts) -> Vec<Step> {
    let judged = &facts.judged;
    let mut explained = facts.absent.values().filter(|diagnosis| diagnosis.instruction.is_some());
    if explained.any(|diagnosis| diagnosis.advice.action != Remedy::CheckNetwork) {
        return Vec::new();
    }
    let is_followed = |member: &Member| judged.others().any(|other| other.here && other.leader == Some(member.id));
    let mut silent = judged.others().filter(|member| !member.witness && !member.here && judged.votes(member.id));
    let words = match silent.find(|member| is_followed(member)) {
        Some(leader) => format!(
            "Another node follows {0}, which does not answer here: check the status there. If {0} is off, it ran last \
             and may have newer data.",
            leader.name
        ),
        None => CHECK_LINKS.to_owned(),
    };
    vec![Step::new([Advice::new(Remedy::CheckNetwork, &facts.this_node)], words), Step::new_address()]
}
