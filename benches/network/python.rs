//! A host failure, as a product with the defaults of the Python SDK sees it.

use super::turns::{self, Figure};
use super::{BEFORE, deployed};
use std::io::{BufRead, BufReader};
use std::process::Stdio;
use testkit::cluster::{CLIENT, Cluster, PRIMARY, text, until};
use testkit::lab::Net;

const PRODUCT: &str = include_str!("product.py");
const PRODUCT_SECONDS: &str = "4";

/// Each side is a licraft program, and a Python interpreter that has its SDK.
pub fn compare(sides: [[&str; 2]; 2], rounds: usize) {
    let mut sides = sides.map(|[program, python]| (deployed(program), python));
    let rows = turns::measure(&mut sides, rounds, |(cluster, python), _| {
        Ok(vec![Figure::new("the active node's host lost", "ms", one_trial(cluster, python))])
    });
    turns::print("Without a license granted, with the defaults of the Python SDK", &rows.unwrap());
}

fn one_trial(cluster: &Cluster, python: &str) -> f64 {
    cluster.normal();
    let token = cluster.json(PRIMARY, &["token", "create", "--account", "TEST-1"]);
    let active = cluster.active();
    let mut command = cluster.host(CLIENT).command(python);
    command
        .args(["-c", PRODUCT, "agent", PRODUCT_SECONDS])
        .arg(cluster.folder(testkit::cluster::CENTRAL).join("vendor-root.pem"))
        .env("LICRAFT_CONNECTION", text(&token, "connection"))
        .stdout(Stdio::piped());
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
