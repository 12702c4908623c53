//! The revocation list.

use fixtures::rig::user;
use license::*;
use std::assert_matches;

const NOW: u64 = 1_000 * Millis::DAY;

fn apply(state: &mut State, now: u64, command: Command) -> Outcome {
    state.apply(Stamp::at(Millis(now)), &Request { id: None, actor: "test".into(), command }, &mut Changes::new())
}

fn initialized() -> State {
    let mut state = State::default();
    let command =
        Command::Initialize { server_uid: "00ff".into(), administrator: user("admin"), data_version: DATA_VERSION };
    assert_eq!(apply(&mut state, NOW, command), Outcome::Done);
    state
}

/// The number of certificates in each record.
fn block_sizes(state: &State) -> Vec<usize> {
    let size = |(_, record)| if let Record::Revoked(block) = record { Some(block.revoked.len()) } else { None };
    state.records().filter_map(size).collect()
}

fn revoke(state: &mut State, account: u64, serial: u128, not_after: u64) {
    let serial = serial.to_be_bytes();
    let certificate = IdCertificate { serial, key_hash: [0; 32], not_before: Millis(0), not_after: Millis(not_after) };
    internals::supersede(state, AccountId(account), &certificate, Millis(NOW));
}

fn listed(state: &State) -> Vec<u128> {
    state.revoked(AccountId(1)).map(|revoked| u128::from_be_bytes(revoked.serial)).collect()
}

fn issue(state: &mut State, number: u64, now: u64) -> Vec<u128> {
    assert_eq!(apply(state, now, Command::IssueRevocationList { number }), Outcome::Done);
    listed(state)
}

#[test]
fn a_certificate_is_listed_until_a_list_after_its_end() {
    let mut state = initialized();
    let end = NOW + 2 * Millis::DAY + 5;
    revoke(&mut state, 1, 1, end);
    revoke(&mut state, 2, 2, end);
    revoke(&mut state, 1, 3, NOW);
    assert!(listed(&state).is_empty(), "there is no list yet");
    assert!(issue(&mut state, 1, NOW).is_empty(), "revoked in the very millisecond");
    assert_eq!(issue(&mut state, 2, NOW + 1), [1], "not of another account, and not what had ended");
    assert_eq!(issue(&mut state, 2, NOW + 9), [1]);
    assert_eq!(state.revocation_list().issued, Millis(NOW + 1), "a repeat changes nothing");
    let over = NOW + 3 * Millis::DAY;
    assert_eq!(issue(&mut state, 3, over), [1], "the first list after its end");
    assert!(issue(&mut state, 4, over + 1).is_empty());
    assert!(block_sizes(&state).is_empty());
    let outcome = apply(&mut state, over, Command::IssueRevocationList { number: 9 });
    assert_matches!(outcome, Outcome::Refused(refusal) if refusal.reason == Reason::Invalid);
}

#[test]
fn the_list_has_a_maximum_size_and_small_records() {
    let mut state = initialized();
    let block = REVOKED_BLOCK as u128;
    for serial in 0..MAX_REVOKED as u128 + 1 {
        revoke(&mut state, 1, serial, NOW + Millis::DAY * (1 + u64::from(serial >= block)));
    }
    let sizes = block_sizes(&state);
    assert_eq!(sizes.len(), MAX_REVOKED / REVOKED_BLOCK);
    assert!(sizes.iter().all(|size| *size <= REVOKED_BLOCK));
    let listed = issue(&mut state, 1, NOW + 1);
    assert_eq!((listed[0], listed.len()), (block, MAX_REVOKED - REVOKED_BLOCK + 1), "the first to end is gone");
}
