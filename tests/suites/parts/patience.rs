//! How long the Rust SDK waits for a connection.

use source::{Experience, FIRST_TRY, Patience, RECONNECT_EVERY, SILENCE};
use std::time::Duration;

// The public names of the SDK are a promise, so it exports nothing for tests.
#[path = "../../../src/sdk/rust/patience.rs"]
#[expect(dead_code, reason = "the tests of proxies use the rest, through the SDK")]
mod source;

#[test]
fn silent_addresses_are_probed_briefly_until_none_answers() {
    let all = ["vip", "node"].map(str::to_owned);
    let mut experience = Experience::default();
    assert_eq!(experience.patience("vip", &all[..1]), Patience::FULL);
    assert_eq!(experience.patience("vip", &all), Patience::once(FIRST_TRY));
    experience.note_silence("vip");
    assert_eq!(experience.patience("vip", &all), Patience::FULL, "it may only be far away");

    experience.note_service("vip", Duration::ZERO);
    experience.note_silence("vip");
    assert_eq!(experience.patience("vip", &all), Patience::once(RECONNECT_EVERY));
    experience.note_silence("node");
    for _attempt in 0..2 {
        assert_eq!(experience.patience("vip", &all), Patience { total: SILENCE, each: RECONNECT_EVERY });
        experience.note_silence("vip");
    }
}
