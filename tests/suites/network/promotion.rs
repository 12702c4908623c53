//! Continuing without a quorum: what an operator can confirm, what happens to the other nodes, and how a conflict ends.

use serde_json::{Value, json};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, THIRD, VIP, WITNESS, until};
use testkit::lab::{Net, succeeded};

const PROMOTE: [&str; 3] = ["ha", "promote", "--yes"];
const ACCEPT: [&str; 4] = ["ha", "promote", "--yes", "--accept-data-loss"];

fn set_aside(cluster: &Cluster, node: &str) -> Vec<Value> {
    cluster.json(node, &["ha", "set-aside", "list"]).as_array().unwrap().clone()
}

/// The sealing key in the data that a node has set aside.
fn key(cluster: &Cluster, node: &str) -> PathBuf {
    let name = set_aside(cluster, node)[0]["name"].as_str().unwrap().to_owned();
    cluster.folder(node).join("data/set-aside").join(name).join("sealing.key")
}

#[test]
fn the_remaining_one_of_two_nodes_continues_and_the_other_one_rejoins() {
    let mut cluster = Cluster::two_alone();
    cluster.licensed();
    cluster.register("router-1");
    cluster.request("router-1", 2);
    let said = cluster.refused(SECONDARY, &PROMOTE);
    assert!(said.contains("a quorum answers"), "{said}");
    cluster.kill(PRIMARY);
    let status = cluster.status(SECONDARY, "no quorum", |s| s["cluster"] == "no-quorum");
    assert!(status["verdict"].as_str().unwrap().contains("`licraft ha promote`"), "{status}");
    let said = cluster.refused(SECONDARY, &["ha", "promote"]);
    assert!(said.contains("only when primary-node cannot serve now") && !said.contains("data-loss"), "{said}");
    cluster.run(SECONDARY, &PROMOTE);
    let status = cluster.held_by(SECONDARY, SECONDARY);
    assert_eq!((&status["epoch"], &status["failure_tolerance"]), (&json!(2), &json!(0)), "{status}");
    cluster.request("router-1", 5);
    cluster.event(SECONDARY, "was promoted without a quorum");
    let history = cluster.json(SECONDARY, &["ha", "history"]);
    let newest = history.as_array().unwrap().last().unwrap();
    assert_eq!(newest["cause"], "secondary-node was promoted without a quorum", "{history}");

    cluster.start(PRIMARY);
    cluster.normal();
    let status = cluster.held_by(PRIMARY, SECONDARY);
    assert_eq!(status["epoch"], 2);
    assert_eq!(cluster.in_use(PRIMARY), 5);
    cluster.equal(SECONDARY);
    for (node, why) in
        [(PRIMARY, "another node was promoted: secondary-node"), (SECONDARY, "was promoted without a quorum")]
    {
        let [kept] = set_aside(&cluster, node).try_into().unwrap();
        assert!(kept["epoch"] == 1 && kept["why"].as_str().unwrap().contains(why), "{kept}");
    }
    // Central sees the same server, and each node can take over from the other one again.
    cluster.run(SECONDARY, &["sync", "now", "--account", "TEST-1"]);
    cluster.run(SECONDARY, &["ha", "switchover"]);
    cluster.held_by(SECONDARY, PRIMARY);
    cluster.request("router-1", 6);

    // Restored data of the old epoch does no harm. The node has voted in the new epoch, but this data does not say for
    // which node, so it must not rejoin.
    let name = |kept: &Value| kept["name"].as_str().unwrap().to_owned();
    let old = name(&set_aside(&cluster, SECONDARY)[0]);
    cluster.run(SECONDARY, &["ha", "set-aside", "restore", &old, "--yes"]);
    cluster.status(SECONDARY, "why it cannot rejoin", |s| s["verdict"].as_str().unwrap().contains("cannot rejoin"));
    let [newer] = set_aside(&cluster, SECONDARY).try_into().unwrap();
    assert_eq!(newer["epoch"], 2, "{newer}");
    cluster.run(SECONDARY, &["ha", "set-aside", "restore", &name(&newer), "--yes"]);
    cluster.normal();
    cluster.request("router-1", 7);
    assert_eq!(cluster.in_use(SECONDARY), 7);
    for kept in set_aside(&cluster, SECONDARY) {
        cluster.run(SECONDARY, &["ha", "set-aside", "delete", &name(&kept), "--yes"]);
    }
    assert_eq!(set_aside(&cluster, SECONDARY).len(), 0);
}

#[test]
#[ignore = "long: CI simulates it as the story promotion-of-three"]
fn the_remaining_one_of_three_nodes_is_promoted_only_if_the_operator_accepts_data_loss() {
    let mut cluster = Cluster::deployed(VIP);
    cluster.licensed();
    cluster.register("router-1");
    cluster.request("router-1", 2);
    for (node, why) in [(PRIMARY, "a quorum answers"), (WITNESS, "a witness cannot be promoted")] {
        let said = cluster.refused(node, &ACCEPT);
        assert!(said.contains(why), "{said}");
    }
    // A witness passes on commands that read, but no changes.
    cluster.run(WITNESS, &["license", "list"]);
    let said = cluster.refused(WITNESS, &["token", "create", "--account", "TEST-1"]);
    assert!(said.contains("run this command on a data node"), "{said}");
    cluster.kill(SECONDARY);
    cluster.kill(WITNESS);
    cluster.status(PRIMARY, "no quorum", |s| s["cluster"] == "no-quorum");
    let said = cluster.refused(PRIMARY, &PROMOTE);
    assert!(said.contains("granted after") && said.contains("--accept-data-loss"), "{said}");
    assert_eq!(cluster.status(PRIMARY, "no quorum", |s| s["cluster"] == "no-quorum")["epoch"], 1);
    cluster.run(PRIMARY, &ACCEPT);
    cluster.held_by(PRIMARY, PRIMARY);
    cluster.request("router-1", 3);
    for node in [SECONDARY, WITNESS] {
        cluster.start(node);
    }
    cluster.normal();
    let status = cluster.status(SECONDARY, "one failure tolerated", |s| s["failure_tolerance"] == 1);
    assert_eq!(status["epoch"], 2);
    cluster.equal(PRIMARY);
    // The data that was set aside has the cluster's keys only while the node is a member.
    assert!(key(&cluster, SECONDARY).exists());
    // The witness has a vote again, so the standby takes over.
    cluster.kill(PRIMARY);
    cluster.held_by(SECONDARY, SECONDARY);
    cluster.request("router-1", 4);
    cluster.start(PRIMARY);
    cluster.normal();
    cluster.run(PRIMARY, &["ha", "teardown", "--yes"]);
    cluster.status(PRIMARY, "a retired node", |s| s["cluster"] == "retired");
    assert!(!key(&cluster, PRIMARY).exists(), "a retired node still has the keys of the cluster");
}

#[test]
fn a_reverted_snapshot_that_starts_without_its_cables_does_not_serve() {
    let mut cluster = Cluster::two_alone();
    // The snapshot shows the primary as the only voter.
    for node in [SECONDARY, PRIMARY] {
        cluster.terminate(node);
    }
    let [data, snapshot] = ["data", "snapshot"].map(|name| cluster.folder(PRIMARY).join(name));
    assert!(Command::new("cp").arg("-a").args([&data, &snapshot]).status().unwrap().success());
    for node in [PRIMARY, SECONDARY] {
        cluster.start(node);
    }
    cluster.normal();
    cluster.terminate(PRIMARY);
    cluster.held_by(SECONDARY, SECONDARY);
    cluster.run(SECONDARY, &["settings", "set", "message-of-the-day", "newer"]);

    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(&snapshot, &data).unwrap();
    let primary = cluster.host(PRIMARY);
    let plug =
        |cluster: &Cluster, is_in| [Net::Public, Net::Private].map(|net| cluster.lab.cable(&primary, net, is_in));
    plug(&cluster, false);
    cluster.start(PRIMARY);
    let started = Instant::now();
    until("the time for several elections", || {
        let status = cluster.look(PRIMARY).unwrap();
        assert!(status["nodes"].as_array().unwrap().iter().all(|node| node["role"] != "active"), "{status}");
        started.elapsed() > Duration::from_secs(4)
    });
    plug(&cluster, true);
    cluster.normal();
    cluster.held_by(PRIMARY, SECONDARY);
    assert!(cluster.run(PRIMARY, &["settings", "get", "message-of-the-day"]).contains("newer"));
}

#[test]
#[ignore = "long: CI simulates it as the story promotion-with-loss"]
fn a_node_that_may_lack_changes_is_promoted_only_if_the_operator_accepts_data_loss() {
    let mut cluster = Cluster::two_alone();
    cluster.licensed();
    cluster.register("router-1");
    cluster.request("router-1", 2);
    // It was stopped regularly, so it has no vote, and lacks the licenses that were granted since then.
    cluster.run(SECONDARY, &["ha", "stop", "--yes"]);
    cluster.held_by(PRIMARY, PRIMARY);
    cluster.request("router-1", 7);
    cluster.kill(PRIMARY);
    cluster.run(SECONDARY, &["ha", "start"]);
    cluster.status(SECONDARY, "no quorum", |s| s["cluster"] == "no-quorum");
    let said = cluster.refused(SECONDARY, &PROMOTE);
    assert!(said.contains("granted after") && said.contains("this node had no vote"), "{said}");
    cluster.run(SECONDARY, &ACCEPT);
    cluster.held_by(SECONDARY, SECONDARY);
    assert_eq!(cluster.in_use(SECONDARY), 2, "it has usage that it never received");
    cluster.start(PRIMARY);
    cluster.normal();
    assert_eq!(cluster.in_use(PRIMARY), 2);
    let [kept] = set_aside(&cluster, PRIMARY).try_into().unwrap();
    assert_eq!(kept["why"], "another node was promoted: secondary-node, to epoch 2");

    // Both have a vote, but a node that has just started cannot know whether the other one was
    // promoted in the meantime.
    for node in [PRIMARY, SECONDARY] {
        cluster.kill(node);
    }
    cluster.start(PRIMARY);
    cluster.status(PRIMARY, "no quorum", |s| s["cluster"] == "no-quorum");
    let said = cluster.refused(PRIMARY, &PROMOTE);
    assert!(said.contains("has had no contact with secondary-node since it started"), "{said}");
}

#[test]
#[ignore = "long: CI simulates it as the story two-promotions"]
fn two_promoted_nodes_keep_all_data_until_the_operator_decides() {
    for keep_the_one_that_yields in [false, true] {
        let mut cluster = Cluster::two_strict();
        cluster.licensed();
        cluster.register("router-1");
        cluster.request("router-1", 2);
        let primary = cluster.host(PRIMARY);
        // A node that sees the other one serve refuses its promotion.
        let connect = |connected| [Net::Public, Net::Private].map(|net| cluster.lab.connect(&primary, net, connected));
        connect(false);
        for node in [PRIMARY, SECONDARY] {
            cluster.status(node, "no quorum", |s| s["cluster"] == "no-quorum");
        }
        for node in [PRIMARY, SECONDARY] {
            cluster.run(node, &PROMOTE);
            cluster.held_by(node, node);
            // Each node has a new account that the other one does not know.
            cluster.run(node, &["account", "request", node, "--smart-account", "Corp", "--virtual-account", node]);
        }
        connect(true);
        for node in [PRIMARY, SECONDARY] {
            let status = cluster.status(node, "the conflict", |s| {
                s["verdict"].as_str().is_some_and(|v| v.starts_with("Conflict: ") && v.contains("--keep NODE"))
            });
            assert_eq!(status["cluster"], "degraded");
            assert!(cluster.run_any(node, &["ha", "status"]).contains("Database replication is in conflict"));
            assert!(cluster.refused(node, &ACCEPT).contains("were promoted separately"));
            // The data of both nodes can be compared before the decision.
            assert!(cluster.run(node, &["account", "list"]).contains(node));
        }
        let serves = |node: &str| cluster.ready(if node == PRIMARY { "10.77.0.5" } else { "10.77.0.10" }) == Some(200);
        let [one, other] = if serves(PRIMARY) { [PRIMARY, SECONDARY] } else { [SECONDARY, PRIMARY] };
        assert!(serves(one) && !serves(other), "two serve, or none");
        until("one holder", || cluster.host(one).has(VIP) && !cluster.host(other).has(VIP));
        // The other one does not serve for even a moment after a restart.
        cluster.terminate(other);
        let observer = testkit::observer::Observer::start(&cluster);
        cluster.start(other);
        cluster.status(other, "the conflict after a restart", |s| s["verdict"].as_str().unwrap().contains("Conflict"));
        for count in 3..6 {
            cluster.request("router-1", count);
        }
        observer.end().one_by_one(&[one]);
        assert!(cluster.refused(one, &["ha", "resolve", "--keep", "x", "--yes"]).contains("not one of the two"));
        // A removed node loses its keys, and with them the data that only this node has.
        for end in [&["ha", "remove", other, "--yes"][..], &["ha", "teardown", "--yes"]] {
            assert!(cluster.refused(one, end).contains("were promoted separately"));
        }

        let keep = if keep_the_one_that_yields { other } else { one };
        // The command runs on the node that is not kept. This node passes it on.
        let gives_way = if keep == PRIMARY { SECONDARY } else { PRIMARY };
        cluster.run(gives_way, &["ha", "resolve", "--keep", keep, "--yes"]);
        cluster.normal();
        let status = cluster.held_by(gives_way, keep);
        assert_eq!(status["epoch"], 3);
        let accounts = cluster.json(keep, &["account", "list"]);
        let has = |name: &str| accounts.as_array().unwrap().iter().any(|row| row["name"] == name);
        assert!(has(keep) && !has(gives_way), "{accounts}");
        cluster.equal(keep);
        // No data is lost.
        let kept = set_aside(&cluster, gives_way);
        assert!(
            kept.iter().any(|k| k["epoch"] == 2 && k["why"].as_str().unwrap().contains("another node was promoted")),
            "{kept:?}"
        );
        assert!(cluster.refused(keep, &["ha", "resolve", "--keep", keep, "--yes"]).contains("no conflict"));
    }
}

/// The promoted node is in the minority, so it has probably done less. The others give way to it only
/// if the operator decides so.
#[test]
#[ignore = "long: CI simulates it as the story promoted-minority"]
fn a_promoted_minority_yields_to_the_majority_that_continued() {
    for keep in [PRIMARY, SECONDARY] {
        let mut cluster = Cluster::deployed(VIP);
        cluster.licensed();
        cluster.register("router-1");
        let secondary = cluster.host(SECONDARY);
        cluster.lab.connect(&secondary, Net::Private, false);
        cluster.status(SECONDARY, "no quorum", |s| s["cluster"] == "no-quorum");
        assert!(cluster.refused(SECONDARY, &ACCEPT).contains("serves licenses at"));
        cluster.lab.connect(&secondary, Net::Public, false);
        cluster.run(SECONDARY, &ACCEPT);
        cluster.lab.connect(&secondary, Net::Public, true);
        cluster.status(SECONDARY, "its own epoch", |s| s["epoch"] == 2 && s["vip"]["holder"] == SECONDARY);
        for (node, product, address) in [(PRIMARY, "router-p", "10.77.0.5"), (SECONDARY, "router-s", "10.77.0.10")] {
            cluster.run(node, &["account", "request", node, "--smart-account", "Corp", "--virtual-account", node]);
            cluster.register_at(product, address);
            cluster.request(product, 2);
        }
        cluster.lab.connect(&secondary, Net::Private, true);
        for node in [PRIMARY, SECONDARY] {
            let conflict = |s: &Value| s["verdict"].as_str().is_some_and(|v| v.starts_with("Conflict: "));
            let status = cluster.status(node, "the conflict", conflict);
            assert!(status["verdict"].as_str().unwrap().contains("primary-node serves licenses"), "{status}");
        }
        let conflict = |s: &Value| s["verdict"].as_str().is_some_and(|v| v.contains("on a data node"));
        cluster.status(WITNESS, "the conflict", conflict);
        assert!(
            cluster
                .refused(WITNESS, &["ha", "resolve", "--keep", WITNESS, "--yes"])
                .contains("run this command on a data")
        );
        until("one that serves", || {
            cluster.ready("10.77.0.5") == Some(200) && cluster.ready("10.77.0.10") == Some(503)
        });
        until("the alert", || cluster.run(PRIMARY, &["alert", "list"]).contains("conflict"));

        cluster.run(PRIMARY, &["ha", "resolve", "--keep", keep, "--yes"]);
        cluster.normal();
        assert_eq!(cluster.held_by(PRIMARY, keep)["epoch"], 3);
        let gives_way = if keep == PRIMARY { SECONDARY } else { PRIMARY };
        let accounts = cluster.run(keep, &["account", "list"]);
        assert!(accounts.contains(keep) && !accounts.contains(gives_way), "{accounts}");
        // The products of the other node return with their certificates, and each instance has its own ID.
        cluster.run(keep, &["ha", "switchover"]);
        cluster.held_by(keep, gives_way);
        let lost = if keep == PRIMARY { "router-s" } else { "router-p" };
        cluster.request(lost, 3);
        let instances = cluster.json(gives_way, &["instance", "list"]);
        let ids: std::collections::BTreeSet<u64> =
            instances.as_array().unwrap().iter().map(|row| row["id"].as_u64().unwrap()).collect();
        assert_eq!((instances.as_array().unwrap().len(), ids.len()), (3, 3), "{instances}");
    }
}

#[test]
fn a_node_whose_copy_of_the_log_stops_before_the_record_of_the_leader_still_rejoins() {
    let mut cluster = Cluster::two_alone();
    cluster.licensed();
    // Several appends lie between the records of the first and the third node.
    let load = cluster.simulate(&["--instances", "1", "--connections", "1", "--requests", "1500"]);
    succeeded("the load", load.wait_with_output().unwrap());
    cluster.add(THIRD);
    cluster.kill(SECONDARY);
    cluster.kill(PRIMARY);
    until("the promotion", || cluster.ends(THIRD, &ACCEPT).0 == Some(0));

    let host = cluster.host(PRIMARY);
    host.block("iifname eth1 meta length > 1300 quota over 150 kbytes");
    cluster.start(PRIMARY);
    let has_a_part =
        |s: &Value| s["epoch"] == 2 && s["nodes"].as_array().unwrap().len() == 2 && s["vip"].to_string().contains(VIP);
    cluster.status(PRIMARY, "a part of the log", has_a_part);
    host.block("iifname eth1");
    let open = || {
        succeeded(
            "ss",
            cluster
                .host(THIRD)
                .command("ss")
                .args(["-Ht", "state", "established", "dst", "10.78.0.5:7441"])
                .output()
                .unwrap(),
        )
    };
    until("the end of the leader's connections", || open().is_empty());
    cluster.status(PRIMARY, "still only a part", has_a_part);
    host.unblock();
    cluster.held_by(PRIMARY, THIRD);
}
