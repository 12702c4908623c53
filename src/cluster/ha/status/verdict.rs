//! The verdict: one line that describes the status and the next step.

use super::Facts;
use super::advice::member_step;
use crate::judge::{self, Member, Reach};
use crate::observation::peer_errors::Diagnosis;
use machine::rfc3339;
use operations::{ClusterState, ClusterStatus, RESTORE_CONFLICT, Remedy};
use proto::admin::NameState;
use raft::Leaving;

pub(crate) const CHECK_PUBLIC: &str = "Check its public network, and that its firewall opens the port for products.";
pub(crate) const CHECK_PRIVATE: &str =
    "Check the network between the cluster addresses: it may lose large packets (MTU), or be too slow.";
pub(crate) const CHECK_LINKS: &str =
    "Check that each node reaches each other one at its cluster address, in both directions.";
pub(crate) const CHECK_BALANCER: &str =
    "Check that the load balancer lists it and reaches it, and check its `https.proxy_from`.";
pub(crate) const CHECK_NAME: &str = "Check DNS and the load balancer.";
const NEW_ADDRESS: &str = "If a node has a new address, correct DNS or run `licraft ha set-address NODE ADDRESS`.";

pub(crate) fn verdict(facts: &Facts, status: &ClusterStatus) -> String {
    let (judged, this) = (&facts.judged, &facts.this_node);
    if let Some((other, _)) = facts.conflict.as_ref().filter(|_| judged.this().is_some_and(|this| this.witness)) {
        return format!(
            "Conflict: {other} and the other data nodes have each granted licenses that the others do not know. \
             Nothing is deleted. Choose whose data to keep: run `licraft ha resolve --keep NODE` on a data node."
        );
    }
    if let Some((other, yields)) = &facts.conflict {
        let serves = if *yields { other } else { this };
        return format!(
            "Conflict: {this} and {other} have each granted licenses that the other does not know. Nothing is deleted. \
             In the meantime, {serves} serves licenses. Choose whose data to keep: run `licraft ha resolve --keep \
             NODE`."
        );
    }
    if let Some(twin) = &facts.twin {
        if twin.choices().is_empty() {
            return format!("Conflict: {RESTORE_CONFLICT} The other one has stopped answering: check again in 10 s.");
        }
        return format!("Conflict: {} {}", twin.describe(), twin.instruction());
    }
    if let Some(later) = &facts.stranded {
        return format!(
            "This node has old data of epoch {}, but {later} has newer data. This node already was in that newer \
             epoch, so it cannot rejoin with its old ID. Restore the newer data with `licraft ha set-aside restore \
             NAME`, or run `licraft ha remove {this}` on the other node and provision this node again with --replace.",
            facts.epoch
        );
    }
    match status.cluster {
        ClusterState::Uninitialised => {
            "This node has no data and serves no licenses. Run `licraft init` for a new server, `licraft ha \
             provision-standby` to join a cluster, or `licraft backup restore`."
                .into()
        }
        ClusterState::Stopped | ClusterState::Retired if facts.older.is_some() => {
            facts.older.clone().unwrap_or_default()
        }
        ClusterState::Starting => "This node is starting. Check again in a moment.".into(),
        ClusterState::Stopped => match &facts.halted {
            Some(why) => format!(
                "This node has stopped: {why}. Nothing is deleted. Run `licraft ha remove {this}` on the active node \
                 and provision this node again with --replace."
            ),
            None => "The cluster is stopped on this node. Run `licraft ha start` to come back as standby.".into(),
        },
        ClusterState::Retired => {
            let why = facts.halted.as_ref().map_or_else(String::new, |why| format!(" ({why})"));
            format!("This node is retired and read-only{why}. To use it again, provision this node again.")
        }
        ClusterState::Standalone => {
            let failing: String = judged
                .failing_names()
                .map(|(_, why)| format!("Its name has stopped working: {why}. {CHECK_NAME} "))
                .collect();
            format!(
                "This is a stand-alone server. {failing}0 failures tolerated. To add a standby, run `licraft ha \
                 generate-keys`.{}",
                unchecked(facts)
            )
        }
        // The log contains the members, and this node has not received it yet.
        ClusterState::NoQuorum if judged.voters.is_empty() => {
            "This node has joined. It gets its data when you run `licraft ha deploy` on the active node. If you have \
             done that, check that the nodes can reach each other at their cluster addresses (`raft.listen`). If \
             the active node no longer lists this node, provision it again with --replace."
                .into()
        }
        ClusterState::NoQuorum => no_quorum(facts),
        _ if judged.active.is_none() => nobody_serves(facts),
        ClusterState::Normal => {
            format!("Cluster is normal. {}{}{}", tolerance(status), safe(judged), unchecked(facts))
        }
        ClusterState::Degraded => degraded(facts, status),
    }
}

fn no_quorum(facts: &Facts) -> String {
    let judged = &facts.judged;
    let voters = judged.members.iter().filter(|m| judged.votes(m.id));
    let (here, off): (Vec<&Member>, Vec<&Member>) = voters.partition(|m| m.is_able());
    let all = here.len() + off.len();
    let (unable, silent): (Vec<&Member>, Vec<&Member>) = off.iter().partition(|m| m.here);
    let elsewhere = judged.quorum(&silent.iter().map(|m| m.id).collect());
    let served = if elsewhere { "this node serves no licenses" } else { "no licenses are served" };
    let mut said =
        vec![format!("No quorum: {} of {all} voters answer and {} are needed, so {served}.", here.len(), all / 2 + 1)];
    said.extend(unable.iter().map(|m| format!("{} {}.", m.name, what_is_wrong(judged, m))));
    said.extend(unable.iter().any(|m| m.starves()).then(|| CHECK_PRIVATE.to_owned()));
    if elsewhere {
        said.push(format!("{} may serve without it: check the status there.", names(&silent)));
    }
    if !judged.votes(judged.me) && !silent.is_empty() {
        said.push(format!("{} ran last and may have newer data, so this node cannot start alone.", names(&silent)));
    }
    said.extend(causes(facts));
    if let Some(steps) = other_than_starting(facts) {
        return format!("{} {steps}", said.join(" "));
    }
    said.extend((!silent.is_empty()).then(|| NEW_ADDRESS.to_owned()));
    said.push(match off.iter().all(|m| !m.here && m.leaving == Leaving::Stops) {
        true => format!("Run `licraft ha start` on {}.", names(&off)),
        false => format!("Start or reconnect {}.", names(&off)),
    });
    said.extend(last_resort(judged));
    said.join(" ")
}

fn causes(facts: &Facts) -> impl Iterator<Item = String> {
    let stopped = |id: u64| facts.judged.member(id).is_some_and(|member| member.leaving == Leaving::Stops);
    let unexplained =
        facts.absent.iter().filter(move |(id, diagnosis)| !stopped(**id) || diagnosis.instruction.is_some());
    unexplained.map(|(_, diagnosis)| format!("{}: {}.", diagnosis.error.node, diagnosis.error.detail))
}

/// The steps for all absent members, if one of them may well be running. A promotion would then cause a split-brain.
fn other_than_starting(facts: &Facts) -> Option<String> {
    facts.absent.values().find(|diagnosis| diagnosis.instruction.is_some())?;
    let absent = facts.judged.others().filter(|member| !member.here);
    let mut steps: Vec<String> = absent.filter_map(|member| member_step(facts, member).1).collect();
    steps.dedup();
    if !facts.absent.values().any(|diagnosis| diagnosis.runs) {
        steps.push("If nodes are permanently lost, see docs/disaster-recovery.md.".into());
    }
    Some(steps.join(" "))
}

fn last_resort(judged: &judge::Facts) -> Option<String> {
    if let Some(better) = judged.better_candidate() {
        return Some(format!("{} has newer data than this node: check the status there.", better.name));
    }
    let command = match judged.stakes().ok()?.lacks {
        Some(_) => "`licraft ha promote --accept-data-loss`",
        None => "`licraft ha promote`",
    };
    Some(format!("Only if they are off for good, run {command} to continue without them."))
}

/// The verdict with a quorum but without an active node.
fn nobody_serves(facts: &Facts) -> String {
    let judged = &facts.judged;
    let ran_last = names(&judged.ran_last());
    if !ran_last.is_empty() {
        let cause = format!(
            "No licenses are served: {ran_last} ran last and may have newer data, so the other nodes cannot elect an \
             active node."
        );
        let start = || {
            let start = format!("{NEW_ADDRESS} Start or reconnect the offline nodes.");
            Vec::from_iter(std::iter::once(start).chain(last_resort(judged))).join(" ")
        };
        let steps = other_than_starting(facts).unwrap_or_else(start);
        return Vec::from_iter(std::iter::once(cause).chain(causes(facts)).chain([steps])).join(" ");
    }
    if !judged.is_changing() {
        let data = judged.members.iter().filter(|m| !m.witness && !m.retired);
        let why: Vec<String> = data.filter_map(|m| Some(format!("{} {}", m.name, judged.unfit(m)?))).collect();
        let summary = format!("No licenses are served, because no data node can serve: {}.", why.join("; "));
        return Vec::from_iter([summary].into_iter().chain(causes(facts)).chain(other_than_starting(facts))).join(" ");
    }
    let since = facts.changing_since.map_or_else(String::new, |since| format!(" since {}", rfc3339(since)));
    if !facts.overdue {
        return format!("Roles are changing: no node is active{since}. Check again in a second.");
    }
    let silent: Vec<&Member> = judged.others().filter(|m| !m.witness && !m.here && judged.votes(m.id)).collect();
    let is_network = |diagnosis: &Diagnosis| diagnosis.advice.action == Remedy::CheckNetwork;
    let followed = |m: &&&Member| judged.others().any(|other| other.here && other.leader == Some(m.id));
    let cause = match silent.iter().find(followed) {
        Some(leader) => format!(
            "Another node follows {0}, which does not answer here: check the status there. If {0} is off, it ran last \
             and may have newer data: start it.",
            leader.name
        ),
        None => CHECK_LINKS.to_owned(),
    };
    let summary = format!("This node has seen no active node{since}, although a majority answers.");
    let steps = other_than_starting(facts)
        .filter(|_| !facts.absent.values().all(is_network))
        .unwrap_or(format!("{cause} {NEW_ADDRESS}"));
    Vec::from_iter([summary].into_iter().chain(causes(facts)).chain([steps])).join(" ")
}

fn degraded(facts: &Facts, status: &ClusterStatus) -> String {
    let judged = &facts.judged;
    if !facts.differing.is_empty() {
        return format!(
            "Cluster is degraded: the data of {} differs from that of {}, so do not switch over and do not promote a \
             node. Licenses are served. Run `licraft doctor` on each node, and provision the node with the wrong data \
             again.",
            facts.differing.join(" and "),
            facts.this_node
        );
    }
    let unwell: Vec<&Member> = judged.members.iter().filter(|m| !m.retired && !judged.is_well(m)).collect();
    let mut what: Vec<String> = unwell.iter().map(|m| format!("{} {}", m.name, what_is_wrong(judged, m))).collect();
    what.extend(judged.failing_names().map(|(_, why)| why.clone()));
    let name_fails = judged.failing_names().next().is_some();
    let mut todo: Vec<String> = causes(facts).chain(unwell.iter().filter_map(|m| member_step(facts, m).1)).collect();
    todo.extend(name_fails.then(|| CHECK_NAME.to_owned()));
    todo.dedup();
    todo.extend((facts.moves && unwell.iter().any(|m| !m.here)).then(|| NEW_ADDRESS.to_owned()));
    let todo = todo.iter().map(|step| format!(" {step}")).collect::<String>();
    let active = judged.active.and_then(|id| judged.member(id));
    let served = active.filter(|active| active.trouble.is_some() || judged.unreached(active).is_some()).map_or_else(
        || {
            if name_fails { "products that use this name may get no licenses" } else { "licenses are served" }
                .to_owned()
        },
        |active| format!("{} stays active, because no other node can take over", active.name),
    );
    let promises = tolerance(status) + &safe(judged) + &unchecked(facts);
    format!("Cluster is degraded: {}; {served}. {promises}{todo}", what.join("; "))
}

fn what_is_wrong(judged: &judge::Facts, m: &Member) -> String {
    match m {
        _ if !m.replicates => "has joined".to_owned(),
        _ if !m.here && m.leaving == Leaving::Stops => "is stopped".to_owned(),
        _ if !m.here => "is offline".to_owned(),
        _ => match m.trouble.as_deref().or(m.slow_disk()) {
            Some(why) => format!("has a problem: {why}"),
            None if m.lags() => m.lag(),
            None if !judged.votes_as_wanted(m.id) => "is catching up".to_owned(),
            None => judged.doubt(m).unwrap_or_else(|| "is about to stop".to_owned()),
        },
    }
}

fn tolerance(status: &ClusterStatus) -> String {
    match status.failure_tolerance {
        1 => "1 failure tolerated.".to_owned(),
        n => format!("{n} failures tolerated."),
    }
}

fn safe(judged: &judge::Facts) -> String {
    let safe: Vec<&Member> = judged.safe_to_promote().collect();
    let verb = if safe.len() == 1 { "is" } else { "are" };
    if safe.is_empty() { String::new() } else { format!(" {} {verb} in sync and safe to promote.", names(&safe)) }
}

fn unchecked(facts: &Facts) -> String {
    let judged = &facts.judged;
    let unverified = facts.name_checks.iter().filter(|check| check.state() == NameState::Unverified);
    let names = unverified.map(|check| format!(" The name {} is unverified: {}.", check.name, check.detail));
    let unknown = |m: &Member| match judged.reach(m) {
        Reach::Unknown(why) => Some(format!(" Whether products reach {} cannot be checked: {why}.", m.name)),
        _ => None,
    };
    judged.members.iter().filter(|m| !m.retired).filter_map(unknown).chain(names).collect()
}

fn names(members: &[&Member]) -> String {
    members.iter().map(|m| m.name.as_str()).collect::<Vec<_>>().join(" and ")
}
