//! Wrong clocks where no third node can tell which one is wrong. The active node continues.

use serde_json::Value;
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, VIP, WITNESS};

const SECOND: i64 = 1_000;
const HOUR: i64 = 3_600 * SECOND;

/// Products continue at the primary, and the status does not offer to promote the other node.
fn goes_on(cluster: &Cluster, count: u64) {
    let off = |s: &Value| {
        s["cluster"] == "degraded" && s["verdict"].as_str().unwrap().contains("clock is more than 10 s away")
    };
    for node in [PRIMARY, SECONDARY] {
        let status = cluster.status(node, "whose clock is off", off);
        let verdict = status["verdict"].as_str().unwrap();
        assert!(verdict.contains("secondary-node has a problem") && !verdict.contains("safe to promote"), "{verdict}");
        assert_eq!(status["failure_tolerance"], 0, "{status}");
    }
    cluster.request("router-1", count);
    assert!(cluster.refused(PRIMARY, &["ha", "switchover"]).contains("clock is more than 10 s away"));
    cluster.held_by(SECONDARY, PRIMARY);
    let history = cluster.json(PRIMARY, &["ha", "history"]);
    assert_eq!(history.as_array().map(Vec::len), Some(1), "the active node changed: {history}");
}

#[test]
#[ignore = "long: CI simulates it as the story two-clocks"]
fn of_two_nodes_the_active_one_continues_with_either_clock_wrong() {
    let mut cluster = Cluster::two_alone();
    cluster.licensed();
    cluster.register("router-1");
    for (count, off) in [(1, 15 * SECOND), (2, -30 * SECOND), (3, 5 * HOUR)] {
        cluster.set_clock(SECONDARY, off);
        goes_on(&cluster, count);
        cluster.alerts(PRIMARY, &[("clock-skew", SECONDARY)]);
    }
    cluster.set_clock(SECONDARY, 0);
    cluster.normal();
    // Its own clock jumps. Its time continues without the jump.
    cluster.set_clock(PRIMARY, 20 * SECOND);
    goes_on(&cluster, 4);
    cluster.set_clock(PRIMARY, 0);
    cluster.normal();
    cluster.request("router-1", 5);
}

#[test]
#[ignore = "long: CI simulates it as the story wrong-clock-without-witness"]
fn a_wrong_clock_does_not_take_over_after_the_witness_is_lost() {
    let mut cluster = Cluster::deployed(VIP);
    cluster.licensed();
    cluster.register("router-1");
    cluster.kill(WITNESS);
    cluster.status(PRIMARY, "the loss", |s| s["failure_tolerance"] == 0);
    cluster.set_clock(SECONDARY, 15 * SECOND);
    goes_on(&cluster, 2);
    cluster.set_clock(SECONDARY, 0);
    cluster.start(WITNESS);
    cluster.normal();
    cluster.status(PRIMARY, "one failure tolerated", |s| s["failure_tolerance"] == 1);
}

/// This happens when the hardware clock has local time, until the time server answers.
#[test]
#[ignore = "long: CI simulates it as the story start-with-clocks-ahead"]
fn products_are_served_after_a_start_with_clocks_hours_ahead() {
    let mut cluster = Cluster::two_alone();
    cluster.licensed();
    cluster.register("router-1");
    for node in [PRIMARY, SECONDARY] {
        cluster.kill(node);
        cluster.set_clock(node, 5 * HOUR);
    }
    [PRIMARY, SECONDARY].into_iter().for_each(|node| cluster.start(node));
    cluster.normal();
    for node in [PRIMARY, SECONDARY] {
        cluster.set_clock(node, 0);
    }
    cluster.normal();
    cluster.request("router-1", 2);
    cluster.register("router-2");
    cluster.request("router-2", 1);
}
