//! The verdict: one line that describes the status and the next step.

use super::judge::{self, Member};
use super::status::{Facts, changing};
use machine::rfc3339;
use operations::{ClusterState, ClusterStatus};
use raft::Leaving;

pub(super) fn verdict(facts: &Facts, status: &ClusterStatus) -> String {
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
            "This is a stand-alone server. 0 failures tolerated. To add a standby, run `licraft ha generate-keys`."
                .into()
        }
        // The log contains the members, and this node has not received it yet.
        ClusterState::NoQuorum if judged.voters.is_empty() => {
            "This node has joined. It gets its data when you run `licraft ha deploy` on the active node. If you have \
             done that, check that the nodes can reach each other at their cluster addresses (`raft.listen`)."
                .into()
        }
        ClusterState::NoQuorum => no_quorum(judged),
        _ if judged.active.is_none() => nobody_serves(facts),
        ClusterState::Normal => format!("Cluster is normal. {}{}", tolerance(status), safe(judged)),
        ClusterState::Degraded => degraded(facts, status),
    }
}

fn no_quorum(judged: &judge::Facts) -> String {
    let voters = judged.members.iter().filter(|m| judged.votes(m.id));
    let (here, off): (Vec<&Member>, Vec<&Member>) = voters.partition(|m| m.here && !m.stuck);
    let all = here.len() + off.len();
    let stuck = off.iter().filter(|m| m.here);
    let stuck: String = stuck.map(|m| format!(" {} {}.", m.name, what_is_wrong(judged, m))).collect();
    let promote = match judged.this() {
        Some(this) if !this.witness && this.replicates => {
            " If they are lost, run `licraft ha promote` to continue without them."
        }
        _ => "",
    };
    format!(
        "No quorum: {} of {all} voters answer and {} are needed, so no licenses are served.{stuck} Start or reconnect \
         {}.{promote}",
        here.len(),
        all / 2 + 1,
        names(&off)
    )
}

/// The verdict with a quorum but without an active node.
fn nobody_serves(facts: &Facts) -> String {
    let judged = &facts.judged;
    if changing(judged) {
        let since = facts.changing_since.map_or_else(String::new, |since| format!(" since {}", rfc3339(since)));
        let silent: Vec<&Member> = judged.others().filter(|m| !m.witness && !m.here && judged.votes(m.id)).collect();
        let hidden = match silent.is_empty() {
            true => String::new(),
            false => {
                format!(" If this does not change, check whether {} serves: it does not answer here.", names(&silent))
            }
        };
        return format!("Roles are changing: no node is active{since}. Check again in a second.{hidden}");
    }
    let data = judged.members.iter().filter(|m| !m.witness && !m.retired);
    let why: Vec<String> = data.filter_map(|m| Some(format!("{} {}", m.name, judged.unfit(m)?))).collect();
    format!("No licenses are served, because no data node can serve: {}.", why.join("; "))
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
    let what: Vec<String> = unwell.iter().map(|m| format!("{} {}", m.name, what_is_wrong(judged, m))).collect();
    let mut todo: Vec<String> = unwell.iter().filter_map(|m| next_step(judged, m)).collect();
    todo.dedup();
    let todo = todo.iter().map(|step| format!(" {step}")).collect::<String>();
    let active = judged.active.and_then(|id| judged.member(id)).filter(|active| active.trouble.is_some());
    let served = active.map_or_else(
        || "licenses are served".to_owned(),
        |active| format!("{} stays active, because no other node can take over", active.name),
    );
    format!("Cluster is degraded: {}; {served}. {}{}{todo}", what.join("; "), tolerance(status), safe(judged))
}

fn what_is_wrong(judged: &judge::Facts, m: &Member) -> String {
    match m {
        _ if !m.replicates => "has joined".to_owned(),
        _ if !m.here && m.leaving == Leaving::Stops => "is stopped".to_owned(),
        _ if !m.here => "is offline".to_owned(),
        _ if m.lags() => m.lag(),
        _ => match &m.trouble {
            Some(why) => format!("has a problem: {why}"),
            None if !judged.votes_as_wanted(m.id) => "is catching up".to_owned(),
            None => "is about to stop".to_owned(),
        },
    }
}

/// The next step for an administrator, if there is one.
fn next_step(judged: &judge::Facts, m: &Member) -> Option<String> {
    match m {
        _ if !m.replicates && !judged.deployed => Some("Run `licraft ha deploy --vip ADDRESS`.".to_owned()),
        _ if m.here || !m.replicates => None,
        _ if m.leaving == Leaving::Stops => Some(format!("Run `licraft ha start` on {}.", m.name)),
        _ => Some(format!("Start {} again.", m.name)),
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

fn names(members: &[&Member]) -> String {
    members.iter().map(|m| m.name.as_str()).collect::<Vec<_>>().join(" and ")
}
