//! A host failure, as a product with the defaults of the Python SDK sees it.

use super::report::{self, Row, Runs};
use super::turns::{self, Figure};
use super::{BEFORE, deployed, start_load};
use std::io::{BufRead, BufReader};
use std::process::Stdio;
use testkit::cluster::{CLIENT, Cluster, PRIMARY, Topology, VIP, text, until};
use testkit::lab::{Net, succeeded};

const PRODUCT: &str = include_str!("product.py");
const PRODUCT_SECONDS: &str = "4";
/// Longer than the takeover of a pair.
const PAIR_SECONDS: &str = "9";

/// Each side is a licraft program, and a Python interpreter that has its SDK.
pub fn compare(sides: [[&str; 2]; 2], rounds: usize) {
    let mut sides = sides.map(|[program, python]| (deployed(program), python));
    let rows = turns::measure(&mut sides, rounds, |(cluster, python), _| {
        Ok(vec![Figure::new("the active node's host lost", "ms", one_trial(cluster, python, PRODUCT_SECONDS))])
    });
    turns::print("Without a license granted, with the defaults of the Python SDK", &rows.unwrap());
}

/// `python` is an interpreter that has the SDK.
pub fn measure(python: &str, trials: usize) {
    let cluster = |topology: Topology, options: &[&str]| {
        let mut cluster = Cluster::with(topology.nodes(), "");
        cluster.run(PRIMARY, &[&["ha", "deploy"], options].concat());
        cluster.licensed();
        cluster
    };
    let row = |what: &str, runs| Row { what: what.to_owned(), unit: "ms", runs: Runs(runs) };
    let mut rows = Vec::new();
    for (what, options) in [("with a witness", &[][..]), ("with a witness and a virtual IP", &["--vip", VIP])] {
        let cluster = cluster(Topology::WithWitness, options);
        rows.push(row(what, (0..trials).map(|_| one_trial(&cluster, python, PRODUCT_SECONDS)).collect()));
    }
    let pair = cluster(Topology::TwoAlone, &["--vip", VIP, "--tiebreaker", "10.77.0.30"]);
    let (mut gaps, mut delays) = (Vec::new(), Vec::new());
    for trial in 0..trials {
        pair.normal();
        // The load generator repeats every 15 ms, so it sees when the server is back.
        let load = start_load(&pair, &format!("pair-{trial}-"), PAIR_SECONDS);
        let gap = one_trial(&pair, python, PAIR_SECONDS);
        let report: serde_json::Value =
            serde_json::from_str(&succeeded("the load", load.wait_with_output().unwrap())).unwrap();
        gaps.push(gap);
        delays.push(gap - report["longestGapMs"].as_f64().unwrap());
    }
    rows.extend([row("a pair with a tiebreaker", gaps), row("the same, after the server is back", delays)]);
    report::print("Without a license after the active host is lost, with the defaults of the Python SDK", &rows);
}

fn one_trial(cluster: &Cluster, python: &str, seconds: &str) -> f64 {
    cluster.normal();
    let token = cluster.json(PRIMARY, &["token", "create", "--account", "TEST-1"]);
    let active = cluster.active();
    let mut command = cluster.host(CLIENT).command(python);
    command.args(["-c", PRODUCT, seconds]).env("LICRAFT_CONNECTION", text(&token, "connection")).stdout(Stdio::piped());
    let mut product = command.spawn().unwrap();
    let mut lines = BufReader::new(product.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert_eq!(lines.next().unwrap(), "ready");
    std::thread::sleep(BEFORE);
    let connect = |is_connected| {
        for net in [Net::Public, Net::Private] {
            cluster.lab.connect(&cluster.host(&active), net, is_connected);
        }
    };
    connect(false);
    let longest = lines.next().unwrap().parse().unwrap();
    assert!(product.wait().unwrap().success());
    until("another node active", || cluster.active() != active);
    connect(true);
    longest
}
