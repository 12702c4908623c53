//! `ha history` has a row for each gap in the service, and a bad link causes few.

use serde_json::Value;
use std::time::{Duration, Instant};
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, until};
use testkit::lab::Net;

/// The history needs no row for less than a second. A node takes a moment to notice a dead link, and may then hand
/// over to a standby that has not noticed its own yet.
const LINK_UNSEEN_MS: u64 = 1_000;

fn gaps(cluster: &Cluster) -> Vec<u64> {
    let rows = cluster.json(&cluster.active(), &["ha", "history"]);
    rows.as_array().unwrap().iter().filter_map(|row: &Value| row["gapMs"].as_u64()).collect()
}

/// `fault` lasts for `length`, which is the input of the test. The history must show all but `unseen_ms` of
/// that in one row.
fn shows(cluster: &Cluster, length: Duration, unseen_ms: u64, fault: impl Fn(bool)) {
    let before = gaps(cluster).len();
    let began = Instant::now();
    fault(true);
    std::thread::sleep(length);
    fault(false);
    let shortest = length.as_millis() as u64 - unseen_ms;
    until("a row for the gap", || gaps(cluster)[before..].iter().any(|gap| *gap >= shortest));
    cluster.normal();
    let recorded: u64 = gaps(cluster)[before..].iter().sum();
    assert!(recorded <= began.elapsed().as_millis() as u64 + 1_000, "the gap is counted twice: {:?}", gaps(cluster));
}

#[test]
fn a_pause_and_a_switch_restart_are_in_the_history() {
    let cluster = Cluster::two_alone();
    let host = cluster.host(PRIMARY);
    shows(&cluster, Duration::from_secs(2), 200, |is_on| {
        if is_on {
            host.block("counter")
        } else {
            host.unblock()
        }
        cluster.freeze(PRIMARY, is_on);
    });
    shows(&cluster, Duration::from_secs(4), LINK_UNSEEN_MS, |is_down| {
        for node in [PRIMARY, SECONDARY] {
            [Net::Public, Net::Private]
                .into_iter()
                .for_each(|net| cluster.lab.cable(&cluster.host(node), net, !is_down));
        }
    });
    assert!(!cluster.log(PRIMARY).contains("Switching over"), "a switchover has begun without a network");
    // The nodes keep their contact, so only the virtual IP is gone.
    shows(&cluster, Duration::from_secs(3), LINK_UNSEEN_MS, |is_down| {
        [SECONDARY, PRIMARY].into_iter().for_each(|node| cluster.lab.cable(&cluster.host(node), Net::Public, !is_down));
    });
}

#[test]
#[ignore = "long: CI simulates it as the story lossy-standby"]
fn a_standby_that_loses_packets_interrupts_the_service_at_most_three_times() {
    let cluster = Cluster::two_alone();
    let before = gaps(&cluster).len();
    cluster.host(SECONDARY).block("numgen random mod 100 < 30");
    std::thread::sleep(Duration::from_secs(45));
    cluster.host(SECONDARY).unblock();
    let interruptions = gaps(&cluster).split_off(before);
    println!("{interruptions:?}");
    assert!(interruptions.len() <= 3, "{interruptions:?}");
}
