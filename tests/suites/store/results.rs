//! What the pinned commands of each data version do.
//!
//! - The last release's version and today's have the same results in all programs that support them, byte for byte.
//!   Otherwise the nodes of a cluster with two versions would differ.
//! - An older log is only replayed to convert it. That must give the [`decisions`] of its release, which the rules of
//!   that release have written into `decisions.txt`.

use super::decisions::decisions;
use super::golden::{golden, golden_of_version};
use license::*;
use sha2::{Digest, Sha256};
use std::fmt::Write;
use store::{codec, state_digest};

/// The requests of one server, with their times.
pub type Requests = Vec<(Millis, Request)>;

/// A replay continues from its stored records after this many commands, as from the image of a killed node.
const IMAGE_EVERY: usize = 37;

/// The pinned requests of a data version, for some servers.
fn pinned(version: u64) -> Vec<Requests> {
    let make = || {
        assert_eq!(version, DATA_VERSION, "only a release can write the requests of its version");
        codec::encode(&super::version_12::requests()).unwrap()
    };
    codec::decode(&golden_of_version("commands", version, "bin", make)).unwrap()
}

fn released(name: &str) -> Vec<u8> {
    golden(name, || panic!("only a release can write {name}"))
}

fn replay(state: &mut State, requests: &[(Millis, Request)]) -> Vec<Outcome> {
    let apply = |(at, request): &(Millis, Request)| former::apply(state, Stamp::at(*at), request, &mut Changes::new());
    requests.iter().map(apply).collect()
}

/// The digest of the state after each server's requests, with the outcomes.
fn results(servers: &[Requests]) -> String {
    let mut results = String::new();
    for requests in servers {
        let mut state = State::default();
        let outcomes = pki::sha256(&codec::encode(&replay(&mut state, requests)).unwrap());
        writeln!(results, "{} {}", hex::encode(state_digest(&state).unwrap()), hex::encode(outcomes)).unwrap();
    }
    results
}

#[test]
fn commands_have_the_same_results_in_all_programs_with_todays_data_version() {
    let mut servers = pinned(DATA_VERSION);
    let expected = golden_of_version("results", DATA_VERSION, "txt", || results(&servers).into_bytes());
    assert!(
        results(&servers).as_bytes() == expected,
        "the effect of a command has changed, or a text that it leaves in the state. If data version {DATA_VERSION} is \
         open, docs/extending.md says how to regenerate its files"
    );
    // One other letter in the state is enough.
    servers[0].iter_mut().for_each(|(_, request)| request.actor.push('s'));
    assert!(results(&servers).as_bytes() != expected);
}

/// The pinned servers of that release have a past with older versions. So each starts from the records that the release
/// had when its upgrade was finished, which come with the number of that request and the digest of the later outcomes.
#[test]
fn commands_have_the_results_of_the_last_release_until_the_upgrade_is_finished() {
    let starts: Vec<(usize, Vec<Record>, Vec<u8>)> = codec::decode(&released("upgraded-11.bin")).unwrap();
    let results = String::from_utf8(released("results-11.txt")).unwrap();
    let mut compared = 0;
    for (((first, records, outcomes), requests), result) in starts.into_iter().zip(pinned(11)).zip(results.lines()) {
        // One server stays at version 10, for comparison.
        if records.is_empty() {
            continue;
        }
        let mut state = State::from_records(records.into_iter().map(|record| (record.key(), record)));
        let today = codec::encode(&replay(&mut state, &requests[first..])).unwrap();
        let advice = "keep the old effect and the old text unless `State::is_upgraded`";
        assert_eq!(pki::sha256(&today)[..], outcomes, "{advice}");
        assert_eq!(hex::encode(state_digest(&state).unwrap()), result[..64], "{advice}");
        compared += 1;
    }
    assert_eq!(compared, 5);
}

#[test]
fn a_replay_decides_as_each_older_release_did() {
    let mut today = String::new();
    for version in 1..OLDEST_DATA_VERSION {
        for (server, requests) in pinned(version).iter().enumerate() {
            let mut state = State::default();
            let mut digest = Sha256::new();
            for (number, (at, request)) in requests.iter().enumerate() {
                // Most requests of the longest log only fill the ring of events.
                if number % IMAGE_EVERY == 0 && number < 2_000 {
                    state = State::from_records(state.records());
                }
                let outcome = former::apply(&mut state, Stamp::at(*at), request, &mut Changes::new());
                digest.update(decisions(&outcome, &state));
            }
            writeln!(today, "{version} {server} {}", hex::encode(digest.finalize())).unwrap();
            former::convert(&mut state);
            assert_eq!((state.data_version(), state.check()), (DATA_VERSION, Vec::new()), "{version} {server}");
        }
    }
    let expected = String::from_utf8(released("decisions.txt")).unwrap();
    let differing = Vec::from_iter(expected.lines().filter(|line| !today.contains(line)));
    assert_eq!(differing, [""; 0], "these versions and servers need their old rule in license/former");
}

#[test]
fn an_older_version_does_not_see_tables_that_are_empty() {
    assert_eq!(
        State::default().records().count(),
        4,
        "a new table is `maybe`, `map` or `ring` (license/state/tables.rs)"
    );
}
