//! How the shipped configuration of HAProxy finds the active node. `names.rs` tests addresses that change.

use super::cloud::{BALANCER, Cloud, SHIPPED, host_name};
use rustix::process::Signal;
use std::path::Path;
use std::time::{Duration, Instant};
use testkit::cluster::{CLIENT, PRIMARY, SECONDARY, THIRD};
use testkit::wait::until;

/// Names of the data nodes that only the balancer uses.
const NAMES: [&str; 2] = ["a.lab.example", "b.lab.example"];

fn ipv4(cloud: &Cloud, node: &str) -> String {
    format!("10.81.{}.5", cloud.cluster.host(node).number)
}

#[test]
#[ignore = "long: by default, HAProxy drops a name that DNS does not know after 33 s"]
fn names_from_the_hosts_file_and_from_a_search_domain_keep_working() {
    let mut cloud = Cloud::deployed(SHIPPED);
    let etc = Path::new("/etc/netns").join(cloud.cluster.host(THIRD).space);
    std::fs::write(etc.join("hosts"), format!("{} only-in-hosts\n", ipv4(&cloud, PRIMARY))).unwrap();
    std::fs::write(etc.join("resolv.conf"), format!("nameserver {BALANCER}\nsearch lab.example\n")).unwrap();
    cloud.start_balancer(SHIPPED, ["only-in-hosts", SECONDARY]);
    cloud.serves();
    let started = Instant::now();
    until("a response after HAProxy's default hold time", || {
        started.elapsed() > Duration::from_secs(40) && cloud.cluster.ready(BALANCER) == Some(200)
    });
    cloud.cluster.run(PRIMARY, &["ha", "switchover"]);
    cloud.serves();
    assert!(!cloud.balancer_log().contains("DNS NX status"), "{}", cloud.balancer_log());
}

#[test]
fn nodes_with_both_kinds_of_records_are_reached_although_ipv6_is_not_routed() {
    let mut cloud = Cloud::deployed(SHIPPED);
    for (name, node, ipv6) in [(NAMES[0], PRIMARY, "fd81::a"), (NAMES[1], SECONDARY, "fd81::b")] {
        let address = ipv4(&cloud, node);
        cloud.dns.set(&cloud.cluster, name, &address);
        cloud.dns.add_ipv6(&cloud.cluster, name, ipv6);
    }
    cloud.start_balancer(SHIPPED, NAMES);
    until("the failed check over IPv6", || cloud.balancer_log().contains("/a6 is DOWN"));
    cloud.serves();
    cloud.cluster.run(PRIMARY, &["ha", "switchover"]);
    cloud.serves();
}

#[test]
fn the_balancer_starts_while_dns_hangs_and_serves_when_dns_is_back() {
    let mut cloud = Cloud::deployed(SHIPPED);
    cloud.dns.signal(Signal::STOP);
    cloud.start_balancer(SHIPPED, [&host_name(PRIMARY), &host_name(SECONDARY)]);
    until("the last failed lookup", || cloud.balancer_log().contains("/b6' : could not resolve"));
    cloud.dns.signal(Signal::CONT);
    cloud.serves();
}

#[test]
fn no_connection_reaches_the_standby_before_its_first_check() {
    let mut cloud = Cloud::deployed(SHIPPED);
    // In slow motion, so that requests arrive before the check of the standby, which is 2 s after the start.
    let slow = SHIPPED
        .replace("max-spread-checks 1ms", "")
        .replace("inter 500ms", "inter 8s")
        .replace("inspect-delay 500ms", "inspect-delay 6s");
    cloud.start_balancer(&slow, [&host_name(PRIMARY), &host_name(SECONDARY)]);
    let mut responses = 0;
    until("four responses", || {
        let status = cloud.status(CLIENT, &[&format!("https://{BALANCER}/readyz")]);
        assert_ne!(status, "503");
        responses += usize::from(status == "200");
        responses == 4
    });
}
