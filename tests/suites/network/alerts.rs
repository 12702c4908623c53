//! Alerts about nodes and clocks, with real processes. They appear, say what to do, and are cleared automatically.

use testkit::cluster::{Cluster, PRIMARY, SECONDARY, VIP, WITNESS, text, until};
use testkit::lab::Net;

const HOUR_MS: i64 = 3_600_000;

#[test]
#[ignore = "long: CI simulates it as the story offline-alerts"]
fn nodes_that_are_off_raise_an_alert_until_they_are_back() {
    let mut cluster = Cluster::deployed(VIP);
    cluster.alerts(PRIMARY, &[]);
    cluster.kill(WITNESS);
    cluster.alerts(PRIMARY, &[("witness-lost", WITNESS)]);
    cluster.start(WITNESS);
    cluster.alerts(PRIMARY, &[]);
    cluster.normal();
    cluster.kill(PRIMARY);
    cluster.held_by(SECONDARY, SECONDARY);
    cluster.alerts(SECONDARY, &[("cluster-degraded", PRIMARY)]);
    cluster.start(PRIMARY);
    cluster.normal();
    cluster.alerts(PRIMARY, &[]);
    let past = cluster.run(PRIMARY, &["alert", "list", "--history"]);
    assert!(past.contains("witness-lost") && past.contains("cluster-degraded"), "{past}");

    // A standby with a wrong clock raises an alert. An active node with a wrong clock hands over.
    cluster.set_clock(PRIMARY, HOUR_MS / 60);
    cluster.alerts(SECONDARY, &[("clock-skew", PRIMARY)]);
    cluster.set_clock(PRIMARY, 0);
    cluster.alerts(SECONDARY, &[]);
    cluster.set_clock(SECONDARY, HOUR_MS);
    cluster.held_by(PRIMARY, PRIMARY);
    cluster.alerts(PRIMARY, &[("clock-skew", SECONDARY)]);
    cluster.status(PRIMARY, "why it handed over", |s| {
        let actions = s["failed_actions"].as_array().unwrap();
        actions.iter().any(|a| a["node"] == SECONDARY && text(a, "why").contains("clock is more than 10 s away"))
    });
    cluster.set_clock(SECONDARY, 0);
    cluster.alerts(PRIMARY, &[]);
}

#[test]
#[ignore = "long: CI simulates it as the story repeated-losses"]
fn an_address_that_is_lost_repeatedly_raises_an_alert() {
    let cluster = Cluster::two_strict();
    let standby = cluster.host(SECONDARY);
    for _ in 0..3 {
        let active = cluster.host(&cluster.active());
        until("the address", || active.has(VIP));
        cluster.alerts(PRIMARY, &[]);
        cluster.lab.connect(&standby, Net::Private, false);
        until("the loss of the address", || !active.has(VIP));
        cluster.lab.connect(&standby, Net::Private, true);
    }
    cluster.alerts(PRIMARY, &[("cluster-degraded", "virtual address")]);
}

#[test]
fn a_single_node_serves_after_a_clock_jump_and_shows_an_alert() {
    let mut cluster = Cluster::alone();
    cluster.licensed();
    cluster.register_at("router-1", "10.77.0.5");
    cluster.set_clock(PRIMARY, 365 * 24 * HOUR_MS);
    // The alert appears without any request.
    cluster.alerts(PRIMARY, &[("clock-skew", "server clock")]);
    // The product's clock is right, and the dates of its new certificate fit this clock.
    cluster.request("router-1", 1);
    cluster.register_at("router-2", "10.77.0.5");
    cluster.request("router-2", 2);
    let shown = cluster.json(PRIMARY, &["clock", "show"]);
    assert!(shown["inDoubt"].as_bool().unwrap() && text(&shown, "clock")[..4] > text(&shown, "stateTime")[..4]);
    let report = cluster.refused(PRIMARY, &["doctor"]);
    assert!(report.contains("licraft clock accept"), "{report}");
    // Central has another time, so it does not confirm the jump.
    let _ = cluster.run_any(PRIMARY, &["sync", "now", "--account", "TEST-1"]);
    cluster.alerts(PRIMARY, &[("clock-skew", "server clock")]);
    cluster.set_clock(PRIMARY, 0);
    cluster.alerts(PRIMARY, &[]);
    cluster.request("router-1", 3);

    cluster.set_clock(PRIMARY, 3 * HOUR_MS);
    cluster.alerts(PRIMARY, &[("clock-skew", "server clock")]);
    let said = cluster.run(PRIMARY, &["clock", "accept", "--yes"]);
    assert!(said.contains("The clock was accepted"), "{said}");
    cluster.alerts(PRIMARY, &[]);
    assert_eq!(cluster.json(PRIMARY, &["clock", "show"])["inDoubt"], false);
}
