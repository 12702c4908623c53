//! Nodes that were removed while they were off, and the replacement of nodes in a young cluster.

use serde_json::Value;
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, VIP, WITNESS};

/// The node knows that it was removed. It cannot serve, and no other node gives way to it.
fn told(cluster: &Cluster, node: &str) {
    let status = cluster.status(node, "a retired node", |s| s["cluster"] == "retired");
    let verdict = status["verdict"].as_str().unwrap();
    assert!(
        verdict.contains("retired and read-only (removed on ")
            && verdict.contains(&format!(" by {}", machine::own_actor())),
        "{verdict}"
    );
    let said = cluster.refused(node, &["ha", "promote", "--yes", "--accept-data-loss"]);
    assert!(said.contains("this node is retired"), "{said}");
}

#[test]
#[ignore = "long: CI simulates it as the story removed-while-off"]
fn a_node_that_was_off_when_it_was_removed_learns_this_at_its_next_start() {
    let mut cluster = Cluster::deployed(VIP);
    cluster.licensed();
    cluster.register("router-1");
    cluster.kill(SECONDARY);
    let said = cluster.run_any(PRIMARY, &["ha", "remove", SECONDARY, "--yes"]);
    assert!(said.contains("secondary-node does not answer. It learns of its removal when it comes back"), "{said}");
    cluster.start(SECONDARY);
    told(&cluster, SECONDARY);
    cluster.request("router-1", 2);
    assert_eq!(cluster.status(PRIMARY, "a status", |_| true)["epoch"], 1);

    // The same is true for the end of the cluster.
    cluster.kill(WITNESS);
    cluster.run(PRIMARY, &["ha", "teardown", "--yes"]);
    cluster.status(PRIMARY, "a server alone", |s| s["cluster"] == "standalone");
    cluster.start(WITNESS);
    told(&cluster, WITNESS);
}

#[test]
#[ignore = "long: CI simulates it as the story teardowns"]
fn a_witness_leaves_with_its_own_teardown() {
    let cluster = Cluster::deployed(VIP);
    let said = cluster.run_any(WITNESS, &["ha", "teardown", "--yes"]);
    assert!(!said.contains("has been destroyed") && said.contains("witness has left the cluster"), "{said}");
    cluster.status(WITNESS, "a retired node", |s| s["cluster"] == "retired");
    let two = |s: &Value| s["cluster"] == "normal" && s["nodes"].as_array().unwrap().len() == 2;
    cluster.status(PRIMARY, "a cluster without it", two);
}

/// The log has no snapshot yet, so a new node receives every entry from the first one on, with
/// the members of that time.
#[test]
#[ignore = "long: CI simulates it as the story replacements-after-switchover"]
fn a_node_is_replaced_in_a_young_cluster_that_the_secondary_leads() {
    let mut cluster = Cluster::deployed(VIP);
    cluster.run(PRIMARY, &["ha", "switchover"]);
    cluster.held_by(SECONDARY, SECONDARY);
    let (data, unaware) = (cluster.folder(PRIMARY).join("data"), tempfile::tempdir().unwrap());
    let copy = |from: &std::path::Path, to: &std::path::Path| {
        for file in std::fs::read_dir(from).unwrap().map(Result::unwrap).filter(|file| file.path().is_file()) {
            std::fs::copy(file.path(), to.join(file.file_name())).unwrap();
        }
    };
    for node in [PRIMARY, WITNESS] {
        cluster.kill(node);
        cluster.status(SECONDARY, "the loss", |s| s["failure_tolerance"] == 0);
        if node == PRIMARY {
            copy(&data, unaware.path());
        }
        cluster.run(SECONDARY, &["ha", "remove", node, "--yes"]);
        cluster.start(node);
        cluster.join_by(SECONDARY, node, &["--replace"]);
        cluster.normal();
        cluster.status(SECONDARY, "one failure tolerated", |s| s["failure_tolerance"] == 1);
    }
    // The data of the removed node can be restored, but it only gives a retired node. The present data
    // can be restored after that.
    let kept = || cluster.json(PRIMARY, &["ha", "set-aside", "list"]).as_array().unwrap().clone();
    let restore = |name: &Value| ["ha", "set-aside", "restore", name.as_str().unwrap(), "--yes"].map(str::to_owned);
    let restore = |name: &Value| cluster.ends(PRIMARY, &restore(name).each_ref().map(String::as_str));
    let old = kept()[0]["name"].clone();
    // The node may have learned of its removal before it joined again, and then deleted its keys. Undo that.
    copy(unaware.path(), &data.join("set-aside").join(old.as_str().unwrap()));
    let (code, said) = restore(&old);
    assert_eq!(code, Some(0), "{said}");
    told(&cluster, PRIMARY);
    let present = kept().last().unwrap()["name"].clone();
    assert_eq!(restore(&present).0, Some(0));
    cluster.normal();
    let (code, refused) = restore(&kept().last().unwrap()["name"]);
    assert!(code == Some(1) && refused.contains("has lost the keys of the cluster"), "{refused}");
    cluster.run(SECONDARY, &["ha", "switchover"]);
    cluster.held_by(PRIMARY, PRIMARY);
}

#[test]
#[ignore = "long: CI simulates it as the story promotion-after-failover"]
fn all_nodes_rejoin_a_secondary_that_was_promoted_in_a_young_cluster() {
    let mut cluster = Cluster::deployed(VIP);
    cluster.kill(PRIMARY);
    cluster.held_by(SECONDARY, SECONDARY);
    cluster.kill(WITNESS);
    cluster.status(SECONDARY, "no quorum", |s| s["cluster"] == "no-quorum");
    cluster.run(SECONDARY, &["ha", "promote", "--yes", "--accept-data-loss"]);
    cluster.held_by(SECONDARY, SECONDARY);
    for node in [PRIMARY, WITNESS] {
        cluster.start(node);
    }
    cluster.normal();
    cluster.status(PRIMARY, "one failure tolerated", |s| s["failure_tolerance"] == 1);
    // A standby leaves the cluster within seconds.
    cluster.run(PRIMARY, &["ha", "teardown", "--yes"]);
    cluster.status(PRIMARY, "a retired node", |s| s["cluster"] == "retired");
}
