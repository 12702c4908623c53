//! Two nodes without a witness: planned work never ends the service. In a strict pair a crash does, and
//! the status says so.

use testkit::cluster::{Cluster, PRIMARY, SECONDARY, VIP};

#[test]
#[ignore = "long: CI simulates it as the story stops-of-two"]
fn a_planned_stop_of_one_node_leaves_the_other_one_serving() {
    let mut cluster = Cluster::two_alone();
    cluster.licensed();
    cluster.register("router-1");
    let mut count = 0;
    // The standby and the active node: first with the command, then with the signal that systemd sends.
    for (node, other) in [(SECONDARY, PRIMARY), (PRIMARY, SECONDARY)] {
        for signal in [false, true] {
            if signal {
                assert_eq!(cluster.terminate(node), Some(0));
            } else {
                cluster.run(node, &["ha", "stop", "--yes"]);
            }
            let status = cluster.held_by(other, other);
            assert_eq!(status["failure_tolerance"], 0, "{status}");
            count += 1;
            cluster.request("router-1", count);
            // The last node cannot be stopped by accident.
            let said = cluster.refused(other, &["ha", "stop", "--yes"]);
            assert!(said.contains("no node can take over"), "{said}");
            if signal {
                cluster.start(node);
            } else {
                cluster.run(node, &["ha", "start"]);
            }
            cluster.normal();
            assert_eq!(cluster.in_use(node), count);
            if !signal && node == PRIMARY {
                cluster.run(SECONDARY, &["ha", "switchover"]);
                cluster.held_by(PRIMARY, PRIMARY);
            }
        }
    }
}

#[test]
#[ignore = "long: CI simulates it as the story promotion-of-two"]
fn after_a_crash_of_one_node_the_other_one_waits_and_says_why() {
    let mut cluster = Cluster::two_strict();
    cluster.licensed();
    cluster.register("router-1");
    cluster.request("router-1", 2);
    for (dies, waits) in [(SECONDARY, PRIMARY), (PRIMARY, SECONDARY)] {
        cluster.kill(dies);
        let status = cluster.status(waits, "no quorum", |s| s["cluster"] == "no-quorum");
        let verdict = status["verdict"].as_str().unwrap();
        assert!(verdict.contains("no licenses are served") && verdict.contains(dies), "{verdict}");
        assert!(!cluster.host(waits).has(VIP));
        let (code, list) = cluster.ends(waits, &["license", "list"]);
        assert!(code == Some(0) && list.contains("may be out of date") && list.contains("Base"), "{list}");
        let (code, refused) = cluster.ends(waits, &["user", "create", "late", "--role", "read-only"]);
        assert!(code == Some(3) && refused.contains("there is no quorum"), "{refused}");
        let own = if waits == PRIMARY { "10.77.0.5" } else { "10.77.0.10" };
        assert_eq!(cluster.ready(own), Some(503));
        cluster.start(dies);
        cluster.normal();
        assert_eq!(cluster.in_use(waits), 2);
    }
}
