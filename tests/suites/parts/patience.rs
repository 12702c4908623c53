//! How long the Rust SDK waits for a connection.

use source::{Experience, HEAD_START, RECONNECT_EVERY};
use std::time::Duration;

// The public names of the SDK are a promise, so it exports nothing for tests.
#[path = "../../../src/sdk/rust/patience.rs"]
#[expect(dead_code, reason = "the tests of proxies use the rest, through the SDK")]
mod source;

#[test]
fn only_an_address_that_has_fallen_silent_is_probed_quickly() {
    let round_trip = Duration::from_millis(10);
    let mut experience = Experience::default();
    experience.note_silence("vip");
    assert_eq!(experience.reconnect_every("vip"), HEAD_START, "it may only be far away");

    experience.note_connection("vip", round_trip);
    experience.note_silence("vip");
    assert_eq!(experience.reconnect_every("vip"), RECONNECT_EVERY + 2 * round_trip);
    assert_eq!(experience.reconnect_every("node"), HEAD_START);
}

#[test]
fn a_slow_server_gets_a_longer_head_start_up_to_a_limit() {
    let mut experience = Experience::default();
    for (response_ms, head_start_ms) in [(5, 250), (300, 600), (5000, 1000)] {
        experience.note_service(Duration::from_millis(response_ms));
        assert_eq!(experience.head_start(Duration::ZERO), Duration::from_millis(head_start_ms));
    }
}
