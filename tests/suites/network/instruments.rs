//! The instruments of this suite see what the real tools see.

use std::time::{Duration, Instant};
use testkit::cluster::{Cluster, PRIMARY, VIP, VIP6};
use testkit::lab::{Lab, Net, ip};
use testkit::observer::{Answer, in_order};

#[test]
fn nodes_that_serve_at_the_same_time_appear_repeatedly() {
    let start = Instant::now();
    let answer = |node, asked, came| {
        let at = |ms| start + Duration::from_millis(ms);
        Answer { node, asked: at(asked), came: at(came) }
    };
    // A late answer of the old node does not count. An answer to a later request does.
    let handed_over = vec![answer("a", 0, 10), answer("a", 15, 40), answer("b", 20, 45), answer("b", 50, 55)];
    assert_eq!(in_order(handed_over), ["a", "b"]);
    let both = vec![answer("a", 0, 10), answer("b", 12, 20), answer("a", 21, 25), answer("b", 26, 30)];
    assert_eq!(in_order(both), ["a", "b", "a", "b"]);
}

#[test]
fn a_host_has_an_address_from_its_addition_to_its_removal() {
    let lab = Lab::new(&[("a", 5), ("b", 10)]);
    let [host, neighbor] = ["a", "b"].map(|name| lab.host(name));
    for address in [VIP, VIP6] {
        let change = |verb| ip(&["-n", &host.space, "addr", verb, address, "dev", "eth0", "nodad"]);
        assert!(!host.has(address));
        change("add");
        assert!(host.has(address) && !neighbor.has(address));
        lab.cable(&host, Net::Public, false);
        assert!(host.has(address), "without a carrier");
        lab.cable(&host, Net::Public, true);
        change("del");
        assert!(!host.has(address));
    }
}

#[test]
fn waits_see_the_status_that_the_command_prints() {
    let mut cluster = Cluster::alone();
    cluster.status(PRIMARY, "a standalone server", |status| status["cluster"] == "standalone");
    testkit::wait::until("the same output", || {
        let status = cluster.look(PRIMARY).unwrap();
        let output = cluster.command(PRIMARY, &["ha", "status", "-o", "json"]).output().unwrap();
        status == serde_json::from_slice::<serde_json::Value>(&output.stdout).unwrap()
    });
    cluster.kill(PRIMARY);
    assert_eq!(cluster.look(PRIMARY), None);
}
