//! The effect of a change of the active node on a client on another host: `cargo bench --bench network`, as root, or
//! with names of parts: `-- crash host`. A slow result is no failure.
//!
//! Parts:
//! - `crash`: `kill -9` of the node's process.
//! - `dead`: the same, and also of its supervisor.
//! - `host`: both links of the host are cut.
//! - `frozen`: SIGSTOP.
//! - `switchover`.
//! - `stop`: `ha stop`.
//! - `container`: `dead` in turns with `kill -9` of the active container behind a balancer. It runs only alone.
//! - `pair`: two nodes without a witness, of which one loses power or its network. It runs only alone.
//! - `overload`: eight busy loops and a disk writer run on the machine that all nodes share. This takes half an hour.
//!
//! In each trial, a product requests a license in a tight loop through the virtual address, and repeats a request
//! without an answer after 15 ms. Measured is the longest time without a grant, and how long the kernel of a dead or
//! frozen node keeps the address, behind which no process answers. `--quick` makes few trials.
//!
//! `-- compare A B` makes the same trials in turns, on clusters of these two programs.
//! `-- python A PYTHON_A B PYTHON_B` compares `host`, with a product in each interpreter's SDK as the client.

#![allow(clippy::unwrap_used)] // The lab of the tests; a failed trial ends the measurement.

mod container;
#[allow(dead_code, reason = "the tests use more of it")]
#[path = "../../tests/suites/containers/engine.rs"]
mod engine;
mod pair;
mod python;
#[allow(dead_code, reason = "`cluster` uses more of it")]
#[path = "../cluster/report.rs"]
mod report;
#[path = "../../tests/suites/containers/stack.rs"]
mod stack;
#[allow(dead_code, reason = "`cluster` uses more of it")]
#[path = "../cluster/turns.rs"]
mod turns;

use report::{Row, Runs, number};
use std::collections::BTreeMap;
use std::process::{Child, Command};
use std::time::{Duration, Instant};
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, Topology, VIP, until};
use testkit::lab::{Net, succeeded};

const PARTS: [(&str, &str); 6] = [
    ("crash", "kill -9 of the active node's process"),
    ("dead", "kill -9 of it and of its supervisor"),
    ("host", "the active node's host lost (links cut)"),
    ("frozen", "the active node's process frozen"),
    ("switchover", "ha switchover"),
    ("stop", "ha stop on the active node"),
];
/// The time in which a product sends requests before the change, and the whole time of a trial.
const BEFORE: Duration = Duration::from_millis(800);
const LOAD_SECONDS: &str = "3";
/// The load of `overload` next to the cluster.
const BUSY_LOOPS: usize = 8;
const BUSY: &str = "while :; do :; done";
const WRITER: &str = "while :; do dd if=/dev/zero of=\"$0\" bs=1M count=256 conv=fsync status=none; done";

fn main() {
    let args: Vec<String> = std::env::args().skip(1).filter(|arg| arg != "--bench").collect();
    let quick = args.iter().any(|arg| arg == "--quick");
    let named: Vec<&String> = args.iter().filter(|arg| *arg != "--quick").collect();
    if let [verb, a, b] = named[..]
        && verb == "compare"
    {
        return compare([a.as_str(), b.as_str()], if quick { 3 } else { 8 });
    }
    if let [verb, a, python_a, b, python_b] = named[..]
        && verb == "python"
    {
        return python::compare([[a, python_a], [b, python_b]], if quick { 3 } else { 10 });
    }
    if named == ["container"] {
        return container::compare(if quick { 3 } else { 20 });
    }
    if named == ["pair"] {
        return pair::measure(if quick { 3 } else { 10 });
    }
    if let Some(unknown) =
        named.iter().find(|name| **name != "overload" && !PARTS.iter().any(|(part, ..)| part == **name))
    {
        eprintln!(
            "there is no part {unknown}; parts: {}, overload; or only container or pair",
            PARTS.map(|(part, ..)| part).join(", ")
        );
        std::process::exit(2);
    }
    let trials = if quick { 3 } else { 50 };
    let mut cluster = Cluster::deployed(VIP);
    cluster.licensed();
    let (mut rows, mut left, mut granted) = (Vec::new(), Vec::new(), 0);
    let mut errors = BTreeMap::new();
    for (part, what) in PARTS {
        if !named.is_empty() && !named.iter().any(|name| *name == part) {
            continue;
        }
        let (mut gaps, mut kept) = (Runs::default(), Runs::default());
        for trial in 0..trials {
            let (report, stays) = one_trial(&mut cluster, part, &format!("{part}-{trial}-"));
            kept.0.extend(stays.map(|time| time.as_secs_f64() * 1e3));
            gaps.0.push(report["longestGapMs"].as_f64().unwrap());
            for (error, count) in report["errors"].as_object().unwrap() {
                *errors.entry(format!("{part}: {error}")).or_insert(0) += count.as_u64().unwrap();
            }
            granted += 1;
        }
        eprintln!("{what}: {} ms ({} – {})", number(gaps.median()), number(gaps.min()), number(gaps.max()));
        rows.push(Row { what: what.to_owned(), unit: "ms", runs: gaps });
        if !kept.0.is_empty() {
            let what = format!("the same: its kernel keeps the address ({part})");
            left.push(Row { what, unit: "ms", runs: kept });
        }
    }
    if named.is_empty() || named.iter().any(|name| *name == "overload") {
        overload(&cluster, if quick { 60 } else { 1_800 });
        granted += 1;
    }
    rows.extend(left);
    report::print("Without a license granted, seen by a product through the virtual address", &rows);
    println!("\nAttempts that were repeated, over all trials:");
    for (error, count) in &errors {
        println!("- {error}: {count}");
    }
    let unanswered: u64 = errors.iter().filter(|(e, _)| e.contains("unanswered")).map(|(_, count)| count).sum();
    println!("\nRequests without an answer after all repeats: {unanswered}.");
    let in_use = cluster.in_use(&cluster.active());
    println!("Licenses acknowledged: {granted}; in use on the active node: {in_use}.");
    assert_eq!(granted, in_use, "an acknowledged license is lost");
}

fn deployed(program: &str) -> Cluster {
    let mut cluster = Cluster::running(program, Topology::WithWitness.nodes(), "");
    cluster.run(PRIMARY, &["ha", "deploy", "--vip", VIP]);
    cluster.licensed();
    cluster
}

fn compare(programs: [&str; 2], rounds: usize) {
    let mut clusters = programs.map(deployed);
    let rows = turns::measure(&mut clusters, rounds, |cluster, round| {
        let figures = PARTS.map(|(part, what)| {
            let (report, _) = one_trial(cluster, part, &format!("{part}-{round}-"));
            turns::Figure::new(what, "ms", report["longestGapMs"].as_f64().unwrap())
        });
        cluster.normal();
        Ok(figures.into())
    });
    turns::print("Without a license granted", &rows.unwrap());
}

fn start_load(cluster: &Cluster, prefix: &str, seconds: &str) -> Child {
    // Behind a balancer, a program that is not optimized never answers in 15 ms.
    let timeout = if cfg!(debug_assertions) { "100" } else { "15" };
    let args = ["--instances", "1", "--connections", "1", "--request-timeout", timeout, "--duration", seconds];
    let load = cluster.simulate(&[&args[..], &["--serial-prefix", prefix]].concat());
    std::thread::sleep(BEFORE);
    load
}

fn one_trial(cluster: &mut Cluster, part: &str, prefix: &str) -> (serde_json::Value, Option<Duration>) {
    cluster.normal();
    let active = cluster.active();
    let other = if active == PRIMARY { SECONDARY } else { PRIMARY };
    let host = cluster.host(&active);
    let load = start_load(cluster, prefix, LOAD_SECONDS);
    match part {
        "crash" => drop(cluster.crash(&active)),
        "dead" => cluster.kill(&active),
        "host" => {
            for net in [Net::Public, Net::Private] {
                cluster.lab.connect(&host, net, false);
            }
        }
        "frozen" => cluster.freeze(&active, true),
        "switchover" => drop(cluster.run(&active, &["ha", "switchover"])),
        _ => drop(cluster.run(&active, &["ha", "stop", "--yes"])),
    }
    let since = Instant::now();
    let stays = matches!(part, "dead" | "frozen").then(|| {
        // There is no pause between the checks, because it would be measured too.
        while host.has(VIP) {}
        since.elapsed()
    });
    let said = succeeded("the load", load.wait_with_output().unwrap());
    until("the other node active", || cluster.active() == other || part == "switchover");
    match part {
        "crash" | "dead" => cluster.start(&active),
        "host" => {
            for net in [Net::Public, Net::Private] {
                cluster.lab.connect(&host, net, true);
            }
        }
        "frozen" => cluster.freeze(&active, false),
        "stop" => drop(cluster.run(&active, &["ha", "start"])),
        _ => {}
    }
    (serde_json::from_str(&said).unwrap_or_else(|error| panic!("{error}: {said}")), stays)
}

/// Processes that end with the measurement.
struct Processes(Vec<Child>);

impl Drop for Processes {
    fn drop(&mut self) {
        for child in &mut self.0 {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Counts how often the address is given up on an overloaded machine.
fn overload(cluster: &Cluster, seconds: u64) {
    cluster.normal();
    let changes = || cluster.json(&cluster.active(), &["ha", "history"]).as_array().unwrap().clone();
    let before = changes();
    let file = tempfile::NamedTempFile::new().unwrap();
    let shell = |script: &str| Command::new("sh").arg("-c").arg(script).arg(file.path()).spawn().unwrap();
    let busy_processes = Processes((0..BUSY_LOOPS).map(|_| BUSY).chain([WRITER]).map(shell).collect());
    let duration = seconds.to_string();
    let args = ["--instances", "1", "--connections", "1", "--duration", &duration, "--serial-prefix", "overload-"];
    let load = cluster.simulate(&args).wait_with_output().unwrap();
    let busy = std::fs::read_to_string("/proc/loadavg").unwrap();
    drop(busy_processes);
    let report: serde_json::Value = serde_json::from_str(&succeeded("the load", load)).unwrap();
    let lost: Vec<serde_json::Value> = changes().into_iter().filter(|change| !before.contains(change)).collect();
    println!(
        "Overload: {seconds} s with {BUSY_LOOPS} busy loops and a disk writer, load {}: the address was given up {} times; \
         a product waited at most {} ms for a license.",
        busy.split(' ').next().unwrap_or_default(),
        lost.len(),
        report["longestGapMs"]
    );
    lost.iter().for_each(|change| println!("- {change}"));
}
