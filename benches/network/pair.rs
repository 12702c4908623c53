//! What a product sees when one node of a pair fails. The pairs have the shipped defaults.

use super::report::{self, Row, Runs};
use super::start_load;
use testkit::cluster::{CLIENT, Cluster, PRIMARY, SECONDARY, VIP};
use testkit::lab::{Net, succeeded};

/// Longer than the longest interruption.
const LOAD_SECONDS: &str = "6";

#[derive(Clone, Copy, PartialEq)]
enum Failure {
    StandbyPower,
    ActivePower,
    ActiveNetwork,
}

pub fn measure(trials: usize) {
    let cases: [&[(&str, Failure)]; 2] = [
        &[("the standby loses power", Failure::StandbyPower)],
        &[
            ("with a tiebreaker: the standby loses power", Failure::StandbyPower),
            ("with a tiebreaker: the active node loses power", Failure::ActivePower),
            ("with a tiebreaker: the active node loses its network", Failure::ActiveNetwork),
        ],
    ];
    let mut rows = Vec::new();
    for (has_tiebreaker, failures) in [false, true].into_iter().zip(cases) {
        let mut cluster = Cluster::with(&[PRIMARY, SECONDARY], "");
        let tiebreaker = cluster.host(CLIENT).address().to_string();
        let option = if has_tiebreaker { &["--tiebreaker", &tiebreaker][..] } else { &[] };
        cluster.run(PRIMARY, &[&["ha", "deploy", "--vip", VIP], option].concat());
        cluster.licensed();
        for (case, (what, failure)) in failures.iter().enumerate() {
            let gaps = (0..trials).map(|trial| one_trial(&mut cluster, *failure, &format!("pair-{case}-{trial}-")));
            rows.push(Row { what: (*what).to_owned(), unit: "ms", runs: Runs(gaps.collect()) });
        }
        let granted = (failures.len() * trials) as u64;
        assert_eq!(cluster.in_use(&cluster.active()), granted, "an acknowledged license is lost");
    }
    report::print("Without a license granted, in a pair", &rows);
}

/// Returns the longest time without a grant, in milliseconds.
fn one_trial(cluster: &mut Cluster, failure: Failure, prefix: &str) -> f64 {
    cluster.normal();
    let is_primary = (cluster.active() == PRIMARY) != (failure == Failure::StandbyPower);
    let victim = if is_primary { PRIMARY } else { SECONDARY };
    let host = cluster.host(victim);
    let load = start_load(cluster, prefix, LOAD_SECONDS);
    let connect = |cluster: &Cluster, on| [Net::Public, Net::Private].map(|net| cluster.lab.connect(&host, net, on));
    connect(cluster, false);
    if failure != Failure::ActiveNetwork {
        cluster.kill(victim);
    }
    let report: serde_json::Value =
        serde_json::from_str(&succeeded("the load", load.wait_with_output().unwrap())).unwrap();
    assert_eq!(cluster.ready(VIP), Some(200), "the service has not returned");
    connect(cluster, true);
    if failure != Failure::ActiveNetwork {
        cluster.start(victim);
    }
    cluster.normal();
    report["longestGapMs"].as_f64().unwrap()
}
