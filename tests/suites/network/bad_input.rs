//! Mistakes during the set-up of a cluster. Each is refused with the problem, the reason and the next step.

use testkit::cluster::{Cluster, PRIMARY, SECONDARY, VIP, text, until};

/// Lines of a node file with an interface that does not exist.
const NO_INTERFACE: &str = "[vip]\ndriver = \"netlink\"\ninterface = \"eth9\"\n";

#[test]
fn pairing_refuses_mistakes_and_changes_nothing() {
    let mut cluster = Cluster::alone();
    cluster.enter(SECONDARY, "");
    let refused = |node: &str, args: &[&str], says: &str| {
        let said = cluster.refused(node, args);
        assert!(said.contains(says) && said.contains("Try: "), "no {says:?} in\n{said}");
    };
    for verb in
        [&["start"][..], &["stop", "--yes"], &["switchover"], &["invite"], &["promote", "--yes"], &["drill", "--yes"]]
    {
        refused(SECONDARY, &[&["ha"], verb].concat(), "this node has no data yet");
    }
    let made = cluster.json(PRIMARY, &["ha", "invite"]);
    let (code, join) = (text(&made, "code"), text(&made, "joinAddress"));
    let join_with = |node: &str, join: &str, code: &str, says: &str| {
        refused(node, &["ha", "join", join, "--code", code, "--yes"], says);
    };
    join_with(SECONDARY, "10.77.0.99:7440", &code, "does not answer");
    join_with(SECONDARY, &join, "open-sesame", "this is not a valid pairing code");
    let other = code.replace(|c: char| c.is_ascii_digit(), "2");
    join_with(SECONDARY, &join, &other, "this node could not join the cluster");
    refused(
        SECONDARY,
        &["ha", "join", "--witness", &join, "--code", &code],
        "the configuration file says that this is a data node",
    );
    join_with(PRIMARY, &join, &code, "this node already has the data of a server");
    let status = cluster.status(PRIMARY, "a server alone", |s| s["cluster"] == "standalone");
    assert_eq!(status["nodes"].as_array().unwrap().len(), 1, "{status}");

    // The right code works once. A repeat changes nothing.
    cluster.run(SECONDARY, &["ha", "join", &join, "--code", &code, "--yes"]);
    let again = ["ha", "join", &join, "--code", &code, "--replace", "--yes"];
    assert!(cluster.run_any(SECONDARY, &again).contains("already joined with this code"));
    assert_eq!(cluster.json(SECONDARY, &["ha", "set-aside", "list"]), serde_json::json!([]));
    // A machine that lost its data has a name that the cluster already knows.
    cluster.kill(SECONDARY);
    std::fs::remove_dir_all(cluster.folder(SECONDARY).join("data")).unwrap();
    cluster.start(SECONDARY);
    let made = cluster.json(PRIMARY, &["ha", "invite"]);
    let taken = cluster.refused(SECONDARY, &["ha", "join", &join, "--code", &text(&made, "code"), "--yes"]);
    assert!(taken.contains("the cluster already has a node called secondary-node"), "{taken}");
}

#[test]
fn a_node_without_the_capabilities_or_the_interface_cannot_have_the_address() {
    let mut cluster = Cluster::alone();
    let refused = |cluster: &Cluster, says: &str| {
        let said = cluster.refused(PRIMARY, &["ha", "deploy", "--vip", VIP]);
        assert!(said.contains(says) && said.contains("nothing was changed"), "no {says:?} in\n{said}");
    };
    cluster.terminate(PRIMARY);
    cluster.start_without(PRIMARY, "-net_admin,-net_raw");
    until("an answer", || cluster.run_any(PRIMARY, &["ha", "status"]).contains("This is a stand-alone server."));
    refused(&cluster, "this process lacks CAP_NET_ADMIN and CAP_NET_RAW");
    cluster.terminate(PRIMARY);
    cluster.enter(PRIMARY, NO_INTERFACE);
    until("an answer", || cluster.run_any(PRIMARY, &["ha", "status"]).contains("This is a stand-alone server."));
    refused(&cluster, "there is no interface eth9 here");
}
