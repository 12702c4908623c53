//! The status tells whether products get through DNS and the load balancer.

use super::cloud::{BALANCER, Cloud, NODES, SHIPPED};
use rustix::process::Signal;
use std::os::unix::fs::PermissionsExt;
use testkit::cluster::{CLIENT, Cluster, FQDN, PRIMARY, SECONDARY, VIP, text, until};
use testkit::lab::ip;

#[test]
fn a_standby_without_proxy_from_and_a_name_that_stops_working_are_reported() {
    let mut cloud = Cloud::joined();
    cloud.cluster.run(PRIMARY, &["ha", "deploy", "--name", FQDN]);
    cloud.cluster.status(PRIMARY, "an unverified name", |s| {
        s["cluster"] == "normal"
            && s["name_checks"][0]["state"] == "unverified"
            && text(s, "verdict").contains("is unverified")
    });
    cloud.balance(SHIPPED);
    let cluster = &mut cloud.cluster;
    cluster.status(PRIMARY, "a verified name", |s| s["name_checks"][0]["state"] == "verified");

    let file = cluster.folder(SECONDARY).join("node.toml");
    let complete = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, complete.replace("proxy_from", "#")).unwrap();
    cluster.kill(SECONDARY);
    cluster.start(SECONDARY);
    let cause = format!("{BALANCER} sends the PROXY protocol, but is not in `https.proxy_from`");
    let status = cluster.status(PRIMARY, "the cause", |s| text(s, "verdict").contains(&cause));
    assert!(status["failure_tolerance"] == 0 && !text(&status, "verdict").contains("safe to promote"), "{status:#}");
    assert!(cluster.refused(PRIMARY, &["ha", "switchover"]).contains(&cause));
    std::fs::write(&file, complete).unwrap();
    cluster.kill(SECONDARY);
    cluster.start(SECONDARY);
    cluster.normal();

    cloud.dns.set(cluster, FQDN, &cluster.host(CLIENT).address().to_string());
    cluster
        .status(PRIMARY, "a failing name", |s| s["cluster"] == "degraded" && s["name_checks"][0]["state"] == "failing");
    cluster.alerts(PRIMARY, &[("cluster-degraded", FQDN)]);
    assert_eq!(cluster.ends(PRIMARY, &["check"]).0, Some(2));
    assert_eq!(cluster.active(), PRIMARY);
}

#[test]
fn a_cluster_boots_while_dns_hangs() {
    let mut cloud = Cloud::deployed(SHIPPED);
    cloud.dns.signal(Signal::STOP);
    NODES.iter().for_each(|node| cloud.cluster.kill(node));
    NODES.iter().for_each(|node| cloud.cluster.start(node));
    cloud.cluster.status(PRIMARY, "all nodes", |s| s["failure_tolerance"] == 1);
    cloud.serves();
}

#[test]
fn a_wildcard_means_all_addresses_of_both_families_unless_there_is_a_virtual_ip() {
    // Google's passthrough balancers add such a route for their own address.
    const FRONT: &str = "10.77.0.77";
    let mut cluster = Cluster::empty(testkit::program());
    cluster.enter(PRIMARY, "product = '0.0.0.0:443'");
    cluster.run(PRIMARY, &["init"]);
    ip(&["-n", &cluster.host(PRIMARY).space, "route", "add", "local", FRONT, "dev", "eth0"]);
    let answers_everywhere = |cluster: &Cluster| {
        for address in [FRONT, "fd77::5"] {
            until(address, || cluster.ready(address) == Some(200));
        }
    };
    answers_everywhere(&cluster);
    let web_ui = cluster.question(FRONT, "5").args(["--connect-to", ":443::8443"]).output().unwrap();
    assert_eq!(web_ui.stdout, b"200");
    cluster.add(SECONDARY);
    assert_eq!((cluster.ready(VIP), cluster.ready(FRONT)), (Some(200), None));
    cluster.run(PRIMARY, &["ha", "deploy", "--name", FRONT, "--yes"]);
    answers_everywhere(&cluster);
}

#[test]
fn a_pod_that_cannot_update_its_service_is_unhealthy_and_hands_over() {
    let mut cluster = Cluster::joined();
    cluster.run(PRIMARY, &["ha", "deploy", "--name", "10.77.0.25"]);
    // This pod has no service account.
    let pod = cluster.folder("pod");
    std::fs::write(&pod, format!("#!/bin/sh\nLICRAFT_KUBERNETES_SERVICE=lm exec {} \"$@\"\n", testkit::program()))
        .unwrap();
    std::fs::set_permissions(&pod, PermissionsExt::from_mode(0o755)).unwrap();
    cluster.kill(SECONDARY);
    cluster.install(SECONDARY, &pod);
    cluster.start(SECONDARY);
    let cause = "it cannot point the Service lm at this node";
    cluster.status(PRIMARY, "the cause", |s| s["failure_tolerance"] == 0 && text(s, "verdict").contains(cause));
    until("the alert", || cluster.run(PRIMARY, &["alert", "list"]).contains(cause));
    assert!(cluster.refused(SECONDARY, &["health"]).contains("cannot update the EndpointSlice"));
    cluster.run(SECONDARY, &["health", "--live"]);
    cluster.kill(PRIMARY);
    until("the failover", || cluster.ready("10.77.0.10") == Some(200));
    cluster.start(PRIMARY);
    until("the hand-over", || cluster.ready("10.77.0.5") == Some(200));
}

#[test]
#[ignore = "long: waits for a slow balancer"]
fn a_drill_warns_if_its_gap_endangers_a_lease_in_use() {
    let mut cloud = Cloud::deployed(&SHIPPED.replace("rise 1", "rise 18"));
    let cluster = &mut cloud.cluster;
    cluster.licensed();
    let order = "central entitle --smart-account Corp --virtual-account TEST-1 --license BASE --name Base \
                 --quantity 2 --perpetual --lease 15";
    cluster.central(&Vec::from_iter(order.split(' ')));
    cluster.run(PRIMARY, &["sync", "now"]);
    cluster.register_at("solver", FQDN);
    cluster.request("solver", 1);
    let (code, said) = cluster.ends(PRIMARY, &["ha", "drill", "--yes", "-o", "json"]);
    assert!(code == Some(0) && said.contains("WARNING: Seats with a lease of 15 s are in use"), "{said}");
}
