//! A pair on a real link. The simulator has the rest; only here does a kernel handle the claims.

use serde_json::Value;
use testkit::cluster::{CLIENT, Cluster, PRIMARY, SECONDARY, VIP, VIP6, until};
use testkit::lab::Net;

fn says(text: &str) -> impl Fn(&Value) -> bool {
    move |status| status["verdict"].as_str().is_some_and(|verdict| verdict.contains(text))
}

#[test]
fn by_default_the_active_node_continues_and_a_promotion_knows_whether_it_has() {
    let mut cluster = Cluster::two_alone();
    cluster.licensed();
    cluster.register("router-1");
    let status = cluster.run(PRIMARY, &["ha", "status"]);
    assert!(status.contains("Pair mode:    continue") && status.contains("settings set tiebreaker"), "{status}");

    cluster.lab.connect(&cluster.host(SECONDARY), Net::Private, false);
    cluster.status(PRIMARY, "that it is alone", says("Changes now exist on one disk only"));
    let status = cluster.json(PRIMARY, &["ha", "status"]);
    assert!(status["pair"]["survives"].as_str().unwrap().starts_with("No further failure"), "{status}");
    cluster.request("router-1", 2);
    cluster.kill(PRIMARY);
    cluster.lab.connect(&cluster.host(SECONDARY), Net::Private, true);
    cluster.status(SECONDARY, "no quorum", says("ha promote --accept-data-loss"));
    let refusal = cluster.refused(SECONDARY, &["ha", "promote", "--yes"]);
    assert!(refusal.contains("primary-node was seen to continue alone"), "{refusal}");
    cluster.start(PRIMARY);
    cluster.normal();

    cluster.kill(PRIMARY);
    cluster.status(SECONDARY, "no quorum", |status| status["cluster"] == "no-quorum");
    cluster.run(SECONDARY, &["ha", "promote", "--yes"]);
    assert_eq!(cluster.in_use(SECONDARY), 2);
}

#[test]
fn with_a_tiebreaker_the_standby_takes_over_unless_it_has_seen_a_claim() {
    for vip in [VIP, VIP6] {
        let mut cluster = Cluster::with(&[PRIMARY, SECONDARY], "");
        let (client, primary, secondary) = (cluster.host(CLIENT), cluster.host(PRIMARY), cluster.host(SECONDARY));
        let tiebreaker = if vip == VIP { client.address().to_string() } else { format!("fd77::{}", client.number) };
        // Once the primary is cut off, this second machine must not pass for the tiebreaker.
        cluster.lab.answer_on_port(&primary, &format!("{tiebreaker}/{}", if vip == VIP { 24 } else { 64 }));
        let deployed = cluster.run(PRIMARY, &["ha", "deploy", "--vip", vip, "--tiebreaker", &tiebreaker]);
        assert!(deployed.contains(&format!("Assumption: Whenever both nodes reach {tiebreaker}")), "{deployed}");
        cluster.status(PRIMARY, "the tolerance", says("Cluster is normal. 1 failure tolerated."));

        // Without IP between the nodes, only the link shows the claim.
        secondary.block("meta l4proto tcp");
        cluster.status(PRIMARY, "that it is alone", says("Changes now exist on one disk only"));
        cluster.kill(PRIMARY);
        cluster.status(SECONDARY, "why it waits", says("does not continue alone: primary-node was seen to"));
        secondary.unblock();
        cluster.start(PRIMARY);
        cluster.normal();

        let connect = |connected| [Net::Public, Net::Private].map(|net| cluster.lab.connect(&primary, net, connected));
        connect(false);
        cluster.held_by(SECONDARY, SECONDARY);
        until("an answer", || cluster.ready(vip) == Some(200));
        assert!(!primary.has(vip));
        let history = || cluster.json(SECONDARY, &["ha", "history"]).as_array().unwrap().clone();
        let takeover = || history().into_iter().find(|change| change["activeNode"] == SECONDARY);
        until("the takeover in the history", || takeover().is_some());
        assert!(takeover().unwrap()["gapMs"].as_u64() >= Some(2_000), "the standby waits longer: {:?}", history());
        let status = cluster.json(SECONDARY, &["ha", "status"]);
        let lost = status["nodes"].as_array().unwrap().iter().find(|node| node["name"] == PRIMARY).unwrap();
        assert!(lost["last_contact_ms"].as_u64() >= Some(2_000), "{status}");
        connect(true);
        cluster.normal();
    }
}
