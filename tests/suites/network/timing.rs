//! The failover timing, as an operator changes it.

use serde_json::Value;
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, VIP, WITNESS, text, until};
use testkit::lab::Net;

fn set(cluster: &Cluster, nodes: &[&str], timing: &str, lease: &str) {
    cluster.run(PRIMARY, &["settings", "set", "failover-timing", timing]);
    let has =
        |node: &&str| cluster.log(node).lines().any(|line| line.contains("timing has changed") && line.contains(lease));
    until("the new timing on all nodes", || nodes.iter().all(has));
    // The leader relies on the new lease only for what is acknowledged after the reports that promise it. The first
    // check waits for those reports, and the second one commits an entry.
    cluster.equal(PRIMARY);
    cluster.equal(PRIMARY);
}

fn advice(cluster: &Cluster) -> Value {
    let checks = cluster.json(PRIMARY, &["doctor"]);
    checks.as_array().unwrap().iter().find(|check| check["name"] == "failover timing").unwrap().clone()
}

/// Freezes the active node until the standby misses it, and with `replaced` until the standby serves.
fn pause(cluster: &Cluster, replaced: bool) {
    let active = cluster.active();
    let standby = if active == PRIMARY { SECONDARY } else { PRIMARY };
    cluster.freeze(&active, true);
    cluster.status(standby, "a silent node", |status| {
        status["nodes"].as_array().unwrap().iter().any(|node| node["name"] == *active && node["state"] != "online")
    });
    if replaced {
        cluster.held_by(standby, standby);
    }
    cluster.freeze(&active, false);
    cluster.normal();
}

#[test]
#[ignore = "long: CI simulates it as the story slow-timing"]
fn doctor_suggests_a_slower_timing_which_outlasts_pauses_and_still_fails_over() {
    let mut cluster = Cluster::deployed(VIP);
    let nodes = [PRIMARY, SECONDARY, WITNESS];
    let refused = cluster.refused(PRIMARY, &["settings", "set", "failover-timing", "5s"]);
    assert!(refused.contains("one of fast, moderate, slow"), "{refused}");
    assert_eq!(advice(&cluster)["result"], "passed");
    (0..3).for_each(|_| pause(&cluster, true));
    until("the advice", || {
        text(&advice(&cluster), "detail").contains("`licraft settings set failover-timing moderate`")
    });

    // The history also lists a pause, but only a change of the active node begins a new term.
    let term = |cluster: &Cluster| {
        let history = cluster.json(&cluster.active(), &["ha", "history"]);
        history.as_array().unwrap().last().unwrap()["term"].as_u64().unwrap()
    };
    let before = term(&cluster);
    set(&cluster, &nodes, "slow", "6s");
    assert_eq!(advice(&cluster)["detail"], "slow");
    (0..2).for_each(|_| pause(&cluster, false));
    assert_eq!(term(&cluster), before);
    // The kernel has taken the address from the frozen node.
    until("a product is served", || cluster.ready(VIP) == Some(200));

    cluster.run(&cluster.active(), &["ha", "switchover"]);
    cluster.normal();
    let active = cluster.active();
    cluster.kill(&active);
    until("a product is served", || cluster.ready(VIP) == Some(200));
    cluster.start(&active);
    cluster.normal();

    let before = term(&cluster);
    set(&cluster, &nodes, "fast", "600ms");
    assert_eq!(term(&cluster), before);
    assert_eq!(cluster.ready(VIP), Some(200));
}

#[test]
#[ignore = "long: CI simulates it as the story promotion-with-long-lease"]
fn a_promotion_waits_for_the_long_lease_of_a_node_that_is_cut_off() {
    let cluster = Cluster::two_strict();
    set(&cluster, &[PRIMARY, SECONDARY], "slow", "6s");
    let primary = cluster.host(PRIMARY);
    cluster.lab.connect(&primary, Net::Private, false);
    cluster.status(SECONDARY, "no quorum", |s| s["cluster"] == "no-quorum");
    assert!(primary.has(VIP));
    cluster.run(SECONDARY, &["ha", "promote", "--yes"]);
    assert!(!primary.has(VIP));
    assert!(
        cluster
            .run(SECONDARY, &["audit", "export"])
            .contains(&format!("{} asked for the promotion of secondary-node", machine::own_actor()))
    );
}
