//! The verdict: a decision in words. It describes the situation, and then the next steps.

use super::Facts;
use super::decision::{Decision, Situation};
use super::steps::Step;
use crate::judge::{self, Member, PairReport, Problem, Reach, names};
use machine::rfc3339;
use operations::{RESTORE_CONFLICT, Remedy};
use proto::admin::NameState;
use raft::Leaving;

const ONE_COPY: &str = " Changes now exist on one disk only.";

pub(super) fn verdict(facts: &Facts, decision: &Decision<'_>) -> String {
    let description = describe(facts, &decision.situation);
    if matches!(
        decision.situation,
        Situation::NoQuorum | Situation::RanLast(_) | Situation::NoneCanServe | Situation::AddressHeld(_)
    ) {
        // Somebody reads this in a hurry: who serves, what may be lost, and what to do.
        return [description, risk(facts, &decision.situation), one_way_out(facts, &decision.steps)].join("\n");
    }
    let mut sentences = vec![description];
    sentences.extend(decision.steps.iter().filter_map(|step| step.words.clone()));
    sentences.dedup();
    let is_served = matches!(decision.situation, Situation::Standalone | Situation::Degraded | Situation::Normal);
    if is_served && !facts.product_alerts.is_empty() {
        sentences.extend(facts.product_alerts.iter().cloned());
        sentences.push("`licraft alert list` says what to do.".to_owned());
    }
    sentences.join(" ")
}

/// What a promotion of this node would cost.
fn risk(facts: &Facts, situation: &Situation<'_>) -> String {
    match facts.judged.stakes().map(|stakes| stakes.lacks) {
        Ok(None) => "Nothing is lost: this node has every acknowledged change.".into(),
        Ok(Some(why)) => {
            let copy = if facts.judged.learning { facts.set_aside.as_ref() } else { None };
            let copy = copy.map_or_else(String::new, |name| format!(" Its former data is set aside as {name}."));
            format!("A promotion may lose the changes made after {}: {why}.{copy}", rfc3339(facts.newest_change))
        }
        Err(_) if matches!(situation, Situation::AddressHeld(_)) => {
            "Nothing is lost, and this node cannot be promoted while that host answers.".into()
        }
        Err(_) => "Nothing is lost if the nodes come back with their disks.".into(),
    }
}

/// The steps, with only the first command. Scripts get the others in the advice.
fn one_way_out(facts: &Facts, steps: &[Step]) -> String {
    let mut sentences: Vec<&str> = Vec::new();
    let mut has_command = false;
    for step in steps {
        let promotes = step.advice.iter().any(|advice| advice.action == Remedy::Promote);
        match &step.words {
            Some(words) if !(has_command && step.has_command()) => sentences.push(words),
            Some(_) if promotes => sentences.push("Only if that cannot help, promote this node."),
            _ => {}
        }
        has_command |= step.has_command();
    }
    sentences.dedup();
    if sentences.is_empty() {
        let is_troubled = facts.judged.members.iter().any(|member| member.here && member.trouble.is_some());
        return if is_troubled { "Fix that problem." } else { "Check again in a moment." }.into();
    }
    sentences.join(" ")
}

fn describe(facts: &Facts, situation: &Situation<'_>) -> String {
    let (judged, this) = (&facts.judged, facts.this_node.as_str());
    let since = || facts.changing_since.map_or_else(String::new, |since| format!(" since {}", rfc3339(since)));
    match situation {
        Situation::SplitBrainSeenByWitness { other } => format!(
            "Conflict: {other} and the other data nodes have each granted licenses that the others do not know. \
             Nothing is deleted."
        ),
        Situation::SplitBrain { other, yields } => format!(
            "Conflict: {this} and {other} have each granted licenses that the other does not know. Nothing is deleted. \
             In the meantime, {} serves licenses.",
            if *yields { other } else { this }
        ),
        Situation::Twin(twin) => format!("Conflict: {}", twin.describe()),
        Situation::SilentTwin => format!("Conflict: {RESTORE_CONFLICT}"),
        Situation::Stranded { later } => format!(
            "This node has old data of epoch {}, but {later} has newer data. This node already was in that newer \
             epoch, so it cannot rejoin with its old ID.",
            facts.epoch
        ),
        Situation::Uninitialised => "This node has no data and serves no licenses.".into(),
        Situation::OldData(description) => (*description).to_owned(),
        Situation::Starting => "This node is starting.".into(),
        Situation::Halted(why) => format!("This node has stopped: {why}. Nothing is deleted."),
        Situation::Stopped => "The cluster is stopped on this node.".into(),
        Situation::Retired => {
            let why = facts.halted.as_ref().map_or_else(String::new, |why| format!(" ({why})"));
            format!("This node is retired and read-only{why}.")
        }
        Situation::Standalone => {
            let failing: String =
                judged.failing_names().map(|(_, why)| format!(" Its name has stopped working: {why}.")).collect();
            format!(
                "This is a stand-alone server. 0 failures tolerated. To add a standby, run `licraft ha invite`.{}{failing}",
                unchecked(facts)
            )
        }
        Situation::WaitsForLog => "This node has joined.".into(),
        Situation::Rejoins => "This node has set its data aside, and is copying that of the active node.".into(),
        Situation::AddressHeld(holder) => {
            let state = if judged.stands_still() { "No quorum here" } else { "This node waits" };
            format!("{state}, but {holder}.{}", causes(facts))
        }
        Situation::NoQuorum => no_quorum(judged) + &causes(facts),
        Situation::RanLast(members) => format!(
            "No licenses are served: {} ran last and may have newer data, so the other nodes cannot elect an active \
             node.{}",
            names(members),
            causes(facts)
        ),
        Situation::CutOff { leader, follower } => format!(
            "This node does not reach {}, but {} still follows it, so licenses may be served: check the status there.{}",
            leader.name,
            follower.name,
            causes(facts)
        ),
        Situation::NoneCanServe => {
            let data = judged.members.iter().filter(|m| !m.witness && !m.retired);
            let why: Vec<String> = data.filter_map(|m| Some(format!("{} {}", m.name, judged.unfit(m)?))).collect();
            format!("No licenses are served, because no data node can serve: {}.{}", why.join("; "), causes(facts))
        }
        Situation::Changing => format!("Roles are changing: no node is active{}.", since()),
        Situation::Overdue => {
            format!("This node has seen no active node{}, although a majority answers.{}", since(), causes(facts))
        }
        Situation::DataDiffers => format!(
            "Cluster is degraded: the data of {} differs from that of {this}, so do not switch over and do not promote \
             a node. Licenses are served.",
            facts.differing.join(" and ")
        ),
        Situation::Degraded => format!("{} {}{}", degraded(judged), promises(facts), causes(facts)),
        Situation::Normal => format!("Cluster is normal. {}", promises(facts)),
    }
}

fn no_quorum(judged: &judge::Facts) -> String {
    let voters: Vec<&Member> = judged.members.iter().filter(|m| judged.votes(m.id)).collect();
    let silent: Vec<&Member> = voters.iter().copied().filter(|m| !m.here).collect();
    let answering: Vec<_> = judged.unwell().filter(|(m, _)| judged.votes(m.id) && m.here).collect();
    let able = voters.iter().filter(|m| m.is_able()).count();
    let verb = if answering.iter().all(|(m, _)| m.is_able()) { "answer" } else { "can store changes" };
    let elsewhere = judged.quorum(&silent.iter().map(|m| m.id).collect());
    let served = if elsewhere { "this node serves no licenses" } else { "no licenses are served" };
    let (all, needed) = (voters.len(), voters.len() / 2 + 1);
    let mut said = vec![format!("No quorum: {able} of {all} voters {verb} and {needed} are needed, so {served}.")];
    let causes = answering.iter().filter(|(m, problem)| !m.is_able() || matches!(problem, Problem::Trouble(_)));
    said.extend(causes.map(|(m, problem)| format!("{} {problem}.", m.name)));
    if elsewhere {
        said.push(format!("{} may serve without it: check the status there.", names(&silent)));
    }
    if let Some(why) = judged.this().and_then(Member::pair).and_then(|pair| own_obstacle(judged, pair)) {
        said.push(format!("This node does not continue alone: {why}."));
    }
    let has_fence = judged.this().and_then(Member::report).is_some_and(|report| report.has_fence);
    if let Some(lost) = judged.lost().filter(|_| has_fence && judged.may_fence()) {
        said.push(format!("This node continues by itself as soon as it has fenced {}.", lost.name));
    }
    if !judged.votes(judged.me) && !silent.is_empty() {
        said.push(format!("{} ran last and may have newer data, so this node cannot start alone.", names(&silent)));
    }
    said.join(" ")
}

/// The obstacle of a node that would otherwise continue, or that the next line does not explain.
fn own_obstacle(judged: &judge::Facts, pair: PairReport) -> Option<String> {
    let has_fence = judged.this().and_then(Member::report).is_some_and(|report| report.has_fence);
    let is_expected_to_continue = has_fence || pair.mode.tiebreaker().is_some();
    let is_news = judged.votes(judged.me) && (is_expected_to_continue || pair.obstacle != pair.lacks);
    if is_news { pair.obstacle } else { None }
}

/// Why the absent members do not answer. Each sentence starts with a space.
fn causes(facts: &Facts) -> String {
    let stopped = |id: u64| facts.judged.member(id).is_some_and(|member| member.leaving == Leaving::Stops);
    let unexplained = facts.absent.iter().filter(|(id, diagnosis)| !stopped(**id) || diagnosis.instruction.is_some());
    unexplained.map(|(_, diagnosis)| format!(" {}: {}.", diagnosis.error.node, diagnosis.error.detail)).collect()
}

fn degraded(judged: &judge::Facts) -> String {
    let mut what: Vec<String> = judged.unwell().map(|(m, problem)| format!("{} {problem}", m.name)).collect();
    what.extend(judged.failing_names().map(|(_, why)| why.clone()));
    what.extend(without_tiebreaker(judged));
    let is_impaired = |active: &&Member| active.trouble.is_some() || judged.unreached(active).is_some();
    let served = match (judged.active_member().filter(is_impaired), judged.safe_to_promote().next()) {
        (Some(active), Some(_)) => format!("{} is still active", active.name),
        (Some(active), None) => format!("{} stays active, because no other node can take over", active.name),
        _ if judged.failing_names().next().is_some() => "products that use this name may get no licenses".to_owned(),
        _ => "licenses are served".to_owned(),
    };
    let copies = if judged.has_one_copy() { ONE_COPY } else { "" };
    format!("Cluster is degraded: {}; {served}.{copies}", what.join("; "))
}

pub(super) fn without_tiebreaker(judged: &judge::Facts) -> Option<String> {
    let missing = judged.missing_tiebreaker();
    let effect =
        if judged.fencing_decides() { "a takeover needs the fence command" } else { "the standby cannot take over" };
    (!missing.is_empty()).then(|| format!("the tiebreaker does not answer {}, so {effect}", names(&missing)))
}

fn promises(facts: &Facts) -> String {
    let tolerance = match facts.judged.tolerated() {
        1 => "1 failure tolerated.".to_owned(),
        n => format!("{n} failures tolerated."),
    };
    tolerance + &safe(&facts.judged) + &unchecked(facts)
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
