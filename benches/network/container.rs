//! `kill -9` of the active container behind the balancer of deploy/compose.yaml, against `kill -9` of a node and its
//! supervisor with a virtual address. The trials take turns.

use super::report::{self, Row, Runs, number};
use super::stack::{Stack, container};
use super::{one_trial, start_load};
use testkit::cluster::{Cluster, VIP, until};
use testkit::lab::succeeded;

/// `inter` in deploy/haproxy.cfg.
const CHECK_INTERVAL_MS: f64 = 500.0;
/// Longer than the other trials, because podman and the balancer need time too.
const LOAD_SECONDS: &str = "6";

pub fn compare(trials: usize) {
    let (mut hosts, mut stack) = (Cluster::deployed(VIP), Stack::start());
    hosts.licensed();
    stack.cluster.licensed();
    let (mut address, mut balancer) = (Runs::default(), Runs::default());
    for trial in 0..trials {
        let prefix = format!("container-{trial}-");
        address.0.push(one_trial(&mut hosts, "dead", &prefix).0["longestGapMs"].as_f64().unwrap());
        hosts.normal();
        balancer.0.push(kill_active(&stack, &prefix));
    }
    assert_eq!(stack.cluster.in_use(&stack.cluster.active()), trials as u64, "an acknowledged license is lost");
    let ratio = |of: fn(&Runs) -> f64| number(of(&balancer) / (of(&address) + CHECK_INTERVAL_MS));
    let (median, max) = (ratio(Runs::median), ratio(Runs::max));
    let rows = [("with a virtual address", address), ("in a container behind HAProxy", balancer)];
    let rows = rows.map(|(what, runs)| Row { what: what.to_owned(), unit: "ms", runs });
    report::print("From kill -9 of the active node to the next license", &rows);
    println!("Container / (virtual address + check interval): median {median}, max {max}.");
}

fn kill_active(stack: &Stack, prefix: &str) -> f64 {
    let active = stack.cluster.active();
    let before = stack.cluster.in_use(&active);
    let load = start_load(&stack.cluster, prefix, LOAD_SECONDS);
    until("the first license", || stack.cluster.in_use(&active) > before);
    stack.engine.podman(&["kill", &container(&active)]);
    let said = succeeded("the load", load.wait_with_output().unwrap());
    stack.up(&[]);
    serde_json::from_str::<serde_json::Value>(&said).unwrap()["longestGapMs"].as_f64().unwrap()
}
