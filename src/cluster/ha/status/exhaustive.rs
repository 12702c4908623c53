//! In every small cluster, no two outputs contradict each other.

use super::alerts::about_members;
use super::{Facts, derive, tests};
use crate::judge::{self, exhaustive::each_view};
use operations::{ClusterState, ClusterStatus, NodeState, Remedy};
use std::collections::BTreeMap;

/// The arguments of the commands in a verdict, without those that have a placeholder.
fn commands(verdict: &str) -> Vec<&str> {
    let quoted = verdict.split('`').filter_map(|part| part.strip_prefix("licraft "));
    quoted.filter(|command| !command.contains(|c: char| c.is_ascii_uppercase())).collect()
}

/// The first contradiction, if there is one.
fn contradiction(judged: &judge::Facts, status: &ClusterStatus) -> Option<&'static str> {
    let advice = &status.advice;
    let says = |text: &str| status.verdict.contains(text);
    let no_quorum = status.cluster == ClusterState::NoQuorum;
    let promotion = judged.stakes();
    let claims_quorum = promotion.as_ref().is_err_and(|error| error.to_string().contains("a quorum answers"));
    let advises = |action| advice.iter().any(|advice| advice.action == action);
    let advised: Vec<String> = advice.iter().filter(|a| !a.command.is_empty()).map(|a| a.command.join(" ")).collect();
    let read = commands(&status.verdict);
    let is_advised = |command: &&str| advised.iter().any(|a| a == command) || *command == "ha invite";
    let safe: Vec<_> = judged.safe_to_promote().collect();
    let looks_fit = |name: &str| {
        status.nodes.iter().any(|node| node.name == name && node.state == NodeState::Online && node.trouble.is_none())
    };
    let standbys = judged.members.iter().filter(|m| Some(m.id) != judged.active);
    let targets: Vec<_> = standbys.filter(|m| judged.objection(m).is_none()).collect();
    let alerts = about_members(judged, &BTreeMap::new(), true);
    let is_served = !no_quorum && judged.active.is_some();
    let is_normal = status.cluster == ClusterState::Normal;
    let needs_start = |name: &str| judged.members.iter().any(|member| member.name == name && !member.here);
    let mut starts = advice.iter().filter(|a| matches!(a.action, Remedy::StartNode | Remedy::StartCluster));
    let is_outage = no_quorum || says("No licenses are served");
    let lines = status.verdict.lines().filter(|line| !line.is_empty()).count();
    let rules = [
        ("the state and the verdict agree about the quorum", no_quorum == says("No quorum")),
        ("the state and /readyz agree about the quorum", no_quorum == judged.stands_still()),
        ("a promotion is not refused for a quorum that the status misses", !(no_quorum && claims_quorum)),
        ("only a cluster without a quorum is promoted", promotion.is_err() || no_quorum),
        ("an advised promotion is accepted", !advises(Remedy::Promote) || promotion.is_ok()),
        ("only a node that is advised to promote itself fences", !judged.may_fence() || advises(Remedy::Promote)),
        ("people read each command that scripts get", is_outage || advised.iter().all(|a| read.contains(&a.as_str()))),
        ("an outage has three lines, and no other verdict more than one", lines == if is_outage { 3 } else { 1 }),
        ("an outage has at most one command", !is_outage || status.verdict.matches("`licraft").count() <= 1),
        ("that is the preferred one", !is_outage || advised.first().is_none_or(|a| read.contains(&a.as_str()))),
        ("scripts get each command that people read", read.iter().all(is_advised)),
        ("only an absent node is started", starts.all(|advice| needs_start(&advice.node))),
        ("without a quorum, nothing is promised", !no_quorum || status.failure_tolerance == 0 && safe.is_empty()),
        ("licenses are served only by an active node with a quorum", is_served || !says("; licenses are served")),
        ("a switchover accepts exactly the nodes that are safe to promote", targets == safe),
        ("a node that is safe to promote looks fit", safe.iter().all(|member| looks_fit(&member.name))),
        ("nobody is safe to promote if nobody can take over", safe.is_empty() || !says("no other node can take over")),
        ("a normal cluster has no advice and no alert", !is_normal || advice.is_empty() && alerts.is_empty()),
        ("any other cluster has advice", is_normal || !advice.is_empty()),
        ("the verdict names each node with an alert", !is_served || alerts.iter().all(|a| says(&a.key.source))),
    ];
    rules.into_iter().find(|(_, holds)| !holds).map(|(rule, _)| rule)
}

#[test]
fn no_two_outputs_contradict_each_other() {
    let mut facts = Facts { details: BTreeMap::new(), overdue: true, ..tests::facts() };
    let mut count = 0;
    let mut broken = BTreeMap::new();
    each_view(|judged| {
        facts.judged.clone_from(judged);
        facts.this_node = format!("n{}", judged.me);
        facts.overdue = !facts.overdue;
        let status = derive(&facts);
        if let Some(rule) = contradiction(judged, &status) {
            let example = || format!("not true: {rule}\n{judged:?}\n{}\n{:?}", status.verdict, status.advice);
            broken.entry(rule).or_insert_with(example);
        }
        count += 1;
    });
    assert!(broken.is_empty(), "{}", Vec::from_iter(broken.into_values()).join("\n\n"));
    assert!(count > 50_000, "only {count} views were tried");
}
