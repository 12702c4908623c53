//! Planned work while a node is off: the other nodes continue, or nothing is changed.

use testkit::cluster::{Cluster, PRIMARY, SECONDARY, THIRD, Topology, VIP, WITNESS};

fn whole(cluster: &Cluster) {
    cluster.normal();
    cluster.status(PRIMARY, "one failure tolerated", |s| s["failure_tolerance"] == 1);
}

#[test]
#[ignore = "long: CI simulates it as the story stops-without-witness"]
fn a_node_that_leaves_while_the_witness_is_off_hands_over_the_service() {
    let mut cluster = Cluster::deployed(VIP);
    cluster.licensed();
    cluster.register("router-1");
    let mut count = 0;
    for (leaves, stays) in [(PRIMARY, SECONDARY), (SECONDARY, PRIMARY)] {
        for signal in [false, true] {
            cluster.kill(WITNESS);
            cluster.status(leaves, "the loss", |s| s["failure_tolerance"] == 0);
            match signal {
                true => assert_eq!(cluster.terminate(leaves), Some(0)),
                false => drop(cluster.run(leaves, &["ha", "stop", "--yes"])),
            }
            count += 1;
            cluster.request("router-1", count);
            cluster.held_by(stays, stays);
            // The last node cannot be stopped by accident.
            let (code, said) = cluster.ends(stays, &["ha", "stop", "--yes"]);
            assert!(code == Some(3) && said.contains("no node can take over"), "{code:?} {said}");
            let is = if signal { "offline" } else { "stopped" };
            cluster.status(stays, is, |s| {
                s["nodes"].as_array().unwrap().iter().any(|node| node["name"] == leaves && node["state"] == is)
            });
            // Both have a vote again.
            cluster.start(WITNESS);
            match signal {
                true => cluster.start(leaves),
                false => drop(cluster.run(leaves, &["ha", "start"])),
            }
            whole(&cluster);
            assert_eq!(cluster.in_use(leaves), count);
        }
    }
}

#[test]
#[ignore = "long: CI simulates it as the story stops-of-three"]
fn of_three_nodes_two_may_leave_one_after_the_other() {
    let mut cluster = Cluster::of(Topology::Three);
    cluster.licensed();
    cluster.register("router-1");
    cluster.kill(THIRD);
    cluster.status(PRIMARY, "the loss", |s| s["failure_tolerance"] == 0);
    cluster.run(PRIMARY, &["ha", "stop", "--yes"]);
    cluster.request("router-1", 2);
    cluster.held_by(SECONDARY, SECONDARY);
    cluster.run(PRIMARY, &["ha", "start"]);
    cluster.start(THIRD);
    whole(&cluster);
}

#[test]
#[ignore = "long: CI simulates it as the story removal-without-witness"]
fn a_standby_is_removed_while_the_witness_is_off() {
    let mut cluster = Cluster::deployed(VIP);
    cluster.licensed();
    cluster.register("router-1");
    cluster.kill(WITNESS);
    cluster.status(PRIMARY, "the loss", |s| s["failure_tolerance"] == 0);
    cluster.run(PRIMARY, &["ha", "remove", SECONDARY, "--yes"]);
    cluster.request("router-1", 2);
    cluster.start(WITNESS);
    cluster.status(PRIMARY, "the advice", |s| s["verdict"].to_string().contains("A witness needs two data nodes"));
    // A single data node needs no witness.
    cluster.kill(WITNESS);
    cluster.request("router-1", 3);
}

#[test]
fn a_node_that_fails_while_it_joins_blocks_no_planned_work() {
    let mut cluster = Cluster::deployed(VIP);
    cluster.add_without_waiting(THIRD);
    // Planned work continues, whether the node is already a member or not.
    cluster.kill(THIRD);
    cluster.run(PRIMARY, &["ha", "switchover"]);
    cluster.held_by(PRIMARY, SECONDARY);
    cluster.run(PRIMARY, &["ha", "stop", "--yes"]);
    cluster.run(PRIMARY, &["ha", "start"]);
    // After a restart, the node is a member without another command.
    cluster.start(THIRD);
    cluster.normal();
    let four = |s: &serde_json::Value| s["cluster"] == "normal" && s["nodes"].as_array().unwrap().len() == 4;
    cluster.status(SECONDARY, "four members", four);
}

#[test]
#[ignore = "long: CI simulates it as the story stop-all"]
fn any_two_nodes_start_a_cluster_that_was_stopped_as_a_whole() {
    let mut cluster = Cluster::deployed(VIP);
    cluster.run(PRIMARY, &["ha", "stop", "--all", "--yes"]);
    for node in [PRIMARY, SECONDARY, WITNESS] {
        cluster.status(node, "a stopped node", |s| s["cluster"] == "stopped");
    }
    cluster.terminate(PRIMARY);
    cluster.run(WITNESS, &["ha", "start"]);
    cluster.run(SECONDARY, &["ha", "start"]);
    let status = cluster.held_by(SECONDARY, SECONDARY);
    assert!(status["verdict"].as_str().unwrap().contains("Run `licraft ha start` on primary-node."), "{status:#}");
    cluster.event(SECONDARY, &format!("{} asked for a stop of all nodes.", machine::own_actor()));
    let refused = cluster.refused(SECONDARY, &["ha", "stop", "--all", "--yes"]);
    assert!(refused.contains("primary-node does not answer"), "{refused}");
    assert_eq!(cluster.ready(VIP), Some(200));
}

#[test]
#[ignore = "long: CI simulates it as the story stops-one-by-one"]
fn after_stops_one_by_one_the_status_names_the_node_that_ran_last() {
    let cluster = Cluster::deployed(VIP);
    for node in [WITNESS, SECONDARY, PRIMARY] {
        cluster.run(node, &["ha", "stop", "--force", "--yes"]);
    }
    for node in [WITNESS, SECONDARY] {
        cluster.run(node, &["ha", "start"]);
    }
    for node in [SECONDARY, WITNESS] {
        cluster.status(node, "why it waits", |s| {
            let verdict = s["verdict"].as_str().unwrap();
            verdict.contains("primary-node") && verdict.contains("ran last and may have newer data")
        });
    }
}

#[test]
#[ignore = "long: CI simulates it as the story drill"]
fn events_name_who_has_asked_and_a_teardown_leaves_no_old_address() {
    let cluster = Cluster::deployed(VIP);
    for pid in cluster.processes(PRIMARY) {
        assert_eq!(std::fs::read_to_string(format!("/proc/{pid}/comm")).unwrap(), "licraft\n");
    }
    let drill = cluster.json(PRIMARY, &["ha", "drill", "--yes"]);
    let history = cluster.json(PRIMARY, &["ha", "history"]);
    let [.., there, back] = &history.as_array().unwrap()[..] else { panic!("{history}") };
    assert!(there["gapMs"].as_u64() > Some(0), "{history}");
    assert_eq!([&there["gapMs"], &back["gapMs"]], [&drill["thereMs"], &drill["backMs"]], "{drill}");
    cluster.event(PRIMARY, &format!("{} asked for a switchover to secondary-node.", machine::own_actor()));
    cluster.run(SECONDARY, &["ha", "stop"]);
    cluster.event(PRIMARY, "asked for a stop of secondary-node.");
    cluster.run(PRIMARY, &["ha", "teardown", "--yes"]);
    let audit = cluster.run(PRIMARY, &["audit", "export"]);
    for what in ["a drill", "a switchover to secondary-node", "drill-passed", "a stop of secondary-node", "cluster-end"]
    {
        let entry = audit.lines().find(|line| line.contains(what)).unwrap_or_else(|| panic!("no {what} in {audit}"));
        assert!(entry.contains(&format!(r#""actor":"{}"#, machine::own_actor())), "{entry}");
    }
    assert_eq!(cluster.json(PRIMARY, &["settings", "get", "host-common-name"])[0]["value"], "10.77.0.5");
}

#[test]
fn a_node_that_is_terminated_while_it_starts_ends_in_order() {
    let mut cluster = Cluster::alone();
    for _ in 0..5 {
        assert_eq!(cluster.terminate(PRIMARY), Some(0));
        cluster.start(PRIMARY);
    }
}
