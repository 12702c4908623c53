use super::*;
use judge::{CATCH_UP_ENTRIES, Member};
use operations::ClusterState;
use raft::Leaving;

pub(super) fn facts() -> Facts {
    let member = |id: u64, name: &str| Member {
        id,
        name: name.into(),
        witness: name == "witness",
        replicates: true,
        here: true,
        seen: true,
        in_step: true,
        ..Member::default()
    };
    let members = vec![member(1, "primary-node"), member(2, "secondary-node"), member(3, "witness")];
    let details = |id: u64| Details {
        public_address: format!("192.168.1.{id}"),
        cluster_address: format!("10.0.0.{id}"),
        report: Some(LastReport {
            version: "0.1.0".into(),
            term: 2,
            index: 100,
            contact_ms: 1,
            ..LastReport::default()
        }),
    };
    Facts {
        mode: Mode::Running,
        this_node: "primary-node".into(),
        version: "0.1.0".into(),
        epoch: 1,
        judged: judge::Facts {
            me: 1,
            members,
            voters: vec![[1, 2, 3].into()],
            active: Some(1),
            deployed: true,
            ..judge::Facts::default()
        },
        details: (1..4).map(|id| (id, details(id))).collect(),
        leader: Some(1),
        changing_since: None,
        overdue: false,
        moves: false,
        vip: vec!["192.168.1.12".into()],
        vip_held: true,
        names: vec![],
        sync_enabled: true,
        failed_actions: vec![],
        differing: vec![],
        absent: BTreeMap::new(),
        name_checks: vec![],
        twin: None,
        newest_change: Millis(7_000),
        set_aside: None,
        product_alerts: Vec::new(),
        conflict: None,
        stranded: None,
        halted: None,
        older: None,
    }
}

fn says(facts: &Facts, what: &str) -> ClusterStatus {
    let status = derive(facts);
    assert!(status.verdict.contains(what), "no {what:?} in {}", status.verdict);
    status
}

#[test]
fn a_normal_cluster() {
    let status = derive(&facts());
    assert_eq!(status.cluster, ClusterState::Normal);
    assert_eq!(status.failure_tolerance, 1);
    assert_eq!(status.heartbeat, Heartbeat::Connected);
    assert_eq!(status.vip.holder.as_deref(), Some("primary-node"));
    assert_eq!(
        status.verdict,
        "Cluster is normal. 1 failure tolerated. secondary-node is in sync and safe to promote."
    );
}

#[test]
fn a_lost_peer_a_lost_witness_and_no_quorum_have_different_texts() {
    let mut f = facts();
    f.judged.members[1].here = false;
    let status =
        says(&f, "secondary-node is offline; licenses are served. 0 failures tolerated. Start secondary-node again.");
    assert_eq!((status.cluster, status.heartbeat), (ClusterState::Degraded, Heartbeat::Disconnected));
    assert_eq!((status.nodes[1].state, status.failure_tolerance), (NodeState::Offline, 0));
    assert_eq!(status.nodes[1].last_contact_ms, Some(1));

    let mut f = facts();
    f.judged.members[2].here = false;
    let status = says(&f, "witness is offline");
    assert_eq!((status.cluster, status.heartbeat), (ClusterState::Degraded, Heartbeat::Connected));

    f.judged.members[1].here = false;
    (f.judged.active, f.leader) = (None, None);
    let status = says(&f, "1 of 3 voters answer and 2 are needed");
    assert_eq!((status.cluster, status.vip.holder), (ClusterState::NoQuorum, None));
    assert!(
        status.verdict.ends_with("is powered off, and run `licraft ha promote --accept-data-loss`."),
        "{}",
        status.verdict
    );
    f.judged.me = 3;
    (f.judged.members[0].here, f.judged.members[2].here) = (false, true);
    assert!(derive(&f).verdict.ends_with("Start or reconnect primary-node and secondary-node."), "for a witness");
}

#[test]
fn an_active_node_without_acknowledgements_serves_no_licenses() {
    let mut f = facts();
    f.judged.voters = vec![[1, 2].into()];
    f.judged.members[2].here = false;
    let other = &mut f.judged.members[1];
    (other.stuck, other.trouble) = (true, Some("the disk has completed no sync for 2 s".into()));
    let status = says(&f, "1 of 2 voters can store changes and 2 are needed");
    says(&f, "secondary-node has a problem: the disk has completed no sync for 2 s.\n");
    says(&f, "\nRepair the disk of secondary-node.");
    assert_eq!((status.cluster, status.failure_tolerance), (ClusterState::NoQuorum, 0));
}

#[test]
fn a_stopped_node_needs_ha_start_and_a_joined_one_needs_deploy() {
    let mut f = facts();
    (f.judged.members[1].here, f.judged.members[1].leaving) = (false, Leaving::Stops);
    let status = says(&f, "secondary-node is stopped");
    assert_eq!(status.nodes[1].state, NodeState::Stopped);
    assert!(status.verdict.contains("Run `licraft ha start` on secondary-node."), "{}", status.verdict);

    let mut f = facts();
    f.judged.members[1] = Member { id: 2, name: "secondary-node".into(), ..Member::default() };
    (f.judged.voters, f.judged.deployed) = (vec![[1].into()], false);
    let status = says(&f, "secondary-node has joined; licenses are served.");
    assert_eq!((status.cluster, status.nodes[1].state), (ClusterState::Degraded, NodeState::Joined));
    assert!(status.verdict.ends_with("Run `licraft ha deploy`."), "{}", status.verdict);
}

#[test]
fn a_node_in_trouble_is_named_and_never_safe_to_promote() {
    let mut f = facts();
    f.judged.members[1].trouble = Some("interface eth0 is down".into());
    let status = says(&f, "secondary-node has a problem: interface eth0 is down");
    assert_eq!((status.cluster, status.failure_tolerance), (ClusterState::Degraded, 0));
    assert_eq!(status.nodes[1].trouble.as_deref(), Some("interface eth0 is down"));
    assert!(!status.verdict.contains("safe"));
}

#[test]
fn a_lagging_standby_is_catching_up_and_never_safe_to_promote() {
    let mut f = facts();
    f.judged.members[1].behind = CATCH_UP_ENTRIES + 1;
    let status = says(&f, "secondary-node is catching up, 2001 entries behind");
    assert_eq!((status.cluster, status.nodes[1].state), (ClusterState::Degraded, NodeState::CatchingUp));
    assert!(!status.verdict.contains("safe"));
}

#[test]
fn a_conflict_names_both_and_who_serves() {
    let mut f = facts();
    for (yields, serves) in [(true, "secondary-node"), (false, "primary-node")] {
        f.conflict = Some(("secondary-node".into(), yields));
        let status = says(&f, &format!("{serves} serves licenses"));
        assert_eq!((status.cluster, status.conflict.len()), (ClusterState::Degraded, 2));
    }
}

#[test]
fn roles_are_changing_only_if_a_node_can_serve() {
    let mut f = facts();
    (f.leader, f.judged.active, f.changing_since) = (None, None, Some(Millis(5)));
    let status = says(&f, "Roles are changing: no node is active since 1970-01-01T00:00:00.005Z");
    assert_eq!(status.changing_since, Some(Millis(5)));
    assert!(status.nodes.iter().all(|n| n.replication == Replication::None));

    f.judged.members[..2].iter_mut().for_each(|m| m.trouble = Some("its disk is full".into()));
    let status = says(&f, "no data node can serve: primary-node has a problem: its disk is full; secondary-node has");
    assert_eq!(status.changing_since, None);
}

#[test]
fn after_some_seconds_the_real_state_is_named_and_a_node_that_is_cut_off_claims_little() {
    let mut f = facts();
    (f.leader, f.judged.active, f.changing_since, f.overdue) = (None, None, Some(Millis(5)), true);
    assert_eq!(
        says(&f, "although a majority answers. Check that each node reaches each other one").changing_since,
        None
    );
    (f.judged.members[1].here, f.judged.members[2].leader) = (false, Some(2));
    says(&f, "Another node follows secondary-node, which does not answer here: check the status there.");
    f.judged.members[2].here = false;
    let status = says(&f, "this node serves no licenses. secondary-node and witness may serve without it");
    assert!(
        status.verdict.contains("every other node is powered off, and run `licraft ha promote --accept-data-loss`"),
        "{}",
        status.verdict
    );
}

#[test]
fn alone_stopped_retired_and_uninitialised() {
    let mut f = facts();
    f.judged.members.truncate(1);
    f.judged.voters = vec![[1].into()];
    f.vip.clear();
    assert_eq!(derive(&f).cluster, ClusterState::Standalone);
    f.mode = Mode::Stopped;
    assert_eq!(derive(&f).cluster, ClusterState::Stopped);
    f.halted = Some("its data differs from that of the other nodes after entry 1F".into());
    let stopped =
        says(&f, "This node has stopped: its data differs from that of the other nodes after entry 1F. Nothing");
    assert!(!stopped.verdict.contains("ha start"));
    f.mode = Mode::Retired;
    says(&f, "retired and read-only (its data differs");
    f.mode = Mode::Uninitialised;
    assert_eq!(derive(&f).cluster, ClusterState::Uninitialised);
}

#[test]
fn a_node_with_other_data_is_never_safe_to_promote() {
    let mut f = facts();
    f.differing = vec!["secondary-node".into()];
    f.judged.members[1].differs = true;
    let says = says(
        &f,
        "the data of secondary-node differs from that of primary-node, so do not switch over and do not promote a node",
    );
    assert_eq!(says.cluster, ClusterState::Degraded);
    assert!(!says.verdict.contains("safe to promote"));
}

#[test]
fn a_standby_that_the_active_node_cannot_call_is_not_online() {
    let mut f = facts();
    f.judged.me = 2;
    assert_eq!(derive(&f).nodes[1].state, NodeState::Online);
    let probe = raft::Probe { node: 2, target: raft::Target::Raft, outcome: raft::Outcome::Fails("b:7441".into()) };
    f.judged.members[0].probing = Some(raft::Probing { probes: vec![probe], ..raft::Probing::default() });
    assert_eq!(says(&f, "does not reach secondary-node").nodes[1].state, NodeState::CatchingUp);
}

#[test]
fn each_cause_of_an_absence_has_its_own_advice() {
    use crate::observation::peer_errors::{FailedCall, diagnose_all};
    use operations::Remedy::{CheckDns, Provision, Repair, SetAddress, StartNode};
    use raft::Failure;
    for (failure, cause, remedy, words) in [
        (Failure::ConnectionRefused, "connection-refused", StartNode, "refuses connections"),
        (Failure::TimedOut, "timed-out", StartNode, "timed out"),
        (Failure::Unreachable, "unreachable", StartNode, "no route"),
        (Failure::Unresolved("b does not resolve".into()), "name-unresolved", CheckDns, "Check the DNS record"),
        (Failure::OtherCluster, "other-cluster", Provision, "belongs to another cluster"),
        (Failure::OtherNode(1), "other-node", SetAddress, "leads to primary-node"),
        (Failure::OtherNode(9), "replaced", Repair, "was replaced"),
        (Failure::UnknownKey, "unknown-key", Repair, "outdated or unknown key"),
        (Failure::KeyRejected, "key-rejected", Provision, "ha remove primary-node"),
        (Failure::Rejected("other timing".into()), "rejected", Repair, "other timing"),
        (Failure::Broken("reset".into()), "connection-broken", Repair, "breaks: reset"),
    ] {
        let mut facts = facts();
        facts.judged.active = None;
        facts.judged.members[1..].iter_mut().for_each(|member| member.here = false);
        let call = FailedCall {
            address: "10.0.0.2:7441".into(),
            resolved: [].into(),
            failure,
            settled: true,
            stranded: false,
        };
        facts.absent = diagnose_all(&facts.judged, &[(2, call)].into());
        let status = derive(&facts);
        let verdict = &status.verdict;
        assert_eq!(serde_json::to_value(&status).unwrap()["peer_errors"][0]["cause"], cause);
        assert_eq!(status.advice[0].action, remedy, "{verdict}");
        assert!(verdict.contains(words), "{verdict}");
        assert_eq!(verdict.contains("ha promote"), remedy == StartNode, "{verdict}");
    }
}

#[test]
fn a_node_without_data_need_not_be_lost_for_a_promotion() {
    let mut facts = facts();
    facts.judged.active = None;
    facts.judged.voters = vec![[1, 2].into()];
    facts.judged.members[1].here = false;
    facts.judged.members[2] = Member { id: 3, name: "third-node".into(), ..Member::default() };
    let advice = derive(&facts).advice;
    assert_eq!(advice.last().unwrap().only_if_lost, ["secondary-node"]);
}

#[test]
fn a_node_that_rejoins_is_not_told_to_deploy() {
    let mut f = facts();
    f.judged.members.truncate(1);
    f.judged.members[0].replicates = false;
    f.judged.voters.clear();
    f.judged.active = None;
    f.judged.learning = true;
    let status = says(&f, "is copying that of the active node");
    assert!(!status.verdict.contains("ha deploy"), "{}", status.verdict);
    assert_eq!(status.nodes[0].state, NodeState::CatchingUp);
}

#[test]
fn without_a_quorum_a_node_names_its_own_problem() {
    let mut f = facts();
    f.judged.active = None;
    f.judged.members[0].trouble = Some("interface eth0 is down".into());
    f.judged.members[1..].iter_mut().for_each(|member| member.here = false);
    says(&f, "primary-node has a problem: interface eth0 is down.");
}
