//! What commands do, and the texts that they leave, are the same in all programs that support a data version. Otherwise the
//! nodes of a cluster with two versions would differ.

use licraft::license::*;
use licraft::store::{codec, state_digest};
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use std::fmt::Write;
use std::path::Path;
use testkit::rig::lively;
use testkit::steps::steps;

/// The requests of one server, with their times.
type Requests = Vec<(Millis, Request)>;

/// Random commands for some servers.
fn random() -> Vec<Requests> {
    let mut runner = TestRunner::new_with_rng(Config::default(), TestRng::from_seed(RngAlgorithm::ChaCha, &[9; 32]));
    let steps = (0..12).map(|_| steps(160).new_tree(&mut runner).unwrap().current());
    let requests = steps.map(|steps| {
        let mut rig = lively();
        steps.iter().for_each(|step| rig.step(step).unwrap());
        rig.past.into_iter().map(|(at, request)| (Millis(at), request)).collect()
    });
    requests.collect()
}

/// The digest of the state after each server's requests, with the outcomes.
fn results(servers: &[Requests]) -> String {
    let mut results = String::new();
    for requests in servers {
        let mut state = State::default();
        let outcomes: Vec<Outcome> =
            requests.iter().map(|(at, request)| state.apply(Stamp::at(*at), request, &mut Changes::new())).collect();
        let outcomes = licraft::pki::sha256(&codec::encode(&outcomes).unwrap());
        writeln!(results, "{} {}", hex::encode(state_digest(&state).unwrap()), hex::encode(outcomes)).unwrap();
    }
    results
}

#[test]
fn commands_have_the_same_results_in_all_programs_with_this_data_version() {
    let file = |name: &str| Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name);
    let (commands, expected) = (file("commands-1.bin"), file("results-1.txt"));
    let write = std::env::var_os("LICRAFT_WRITE_GOLDEN").is_some();
    if write && !commands.exists() {
        std::fs::write(&commands, codec::encode(&random()).unwrap()).unwrap();
    }
    let found = results(&codec::decode::<Vec<Requests>>(&std::fs::read(commands).unwrap()).unwrap());
    if write && !expected.exists() {
        std::fs::write(&expected, &found).unwrap();
    }
    assert!(
        found == std::fs::read_to_string(expected).unwrap(),
        "the effect of a command has changed, or a text that it leaves in the state. Keep the old one where \
         State::data_version is 1. Before 0.1.0 is released, you can delete results-1.txt instead, and run this test with \
         LICRAFT_WRITE_GOLDEN=1"
    );
}

#[test]
fn an_older_version_does_not_see_tables_that_are_empty() {
    assert_eq!(State::default().records().count(), 4, "a new table is `maybe`, `map` or `ring` (license/tables.rs)");
}
