//! Central's requests and replies keep the JSON of release 0.7.0.
//!
//! `tests/data/central-0.7.0.txt` has a `request` of each kind, in the form of that release. Its binary has answered
//! them, and has `stored` these records for their idempotency keys. A `reply` is one without a record, written from
//! its source. The record of the new webhook lacks its sealed secret, which only that central could open.

use super::shop::*;
use super::*;
use central::Batch;
use central::internals::key;
use serde::Serialize;
use serde::de::DeserializeOwned;

fn lines() -> Vec<(&'static str, &'static str)> {
    include_str!("../../data/central-0.7.0.txt").lines().map(|line| line.split_once(' ').unwrap()).collect()
}

fn rewritten<T: Serialize + DeserializeOwned>(json: &str) -> String {
    serde_json::to_string(&serde_json::from_str::<T>(json).expect(json)).unwrap()
}

/// The reply in a record, without the long invitation, which central no longer issues.
fn stored_reply(record: &str) -> String {
    let reply = record.split_once(r#""reply":"#).unwrap().1.strip_suffix('}').unwrap();
    match reply.split_once(r#","long_invitation":"#) {
        Some((other_fields, _)) => format!("{other_fields}}}}}"),
        None => reply.to_owned(),
    }
}

#[test]
fn requests_and_replies_keep_their_bytes() {
    for (kind, json) in lines() {
        match kind {
            "request" => assert_eq!(rewritten::<Request>(json), json),
            "reply" => assert_eq!(rewritten::<Reply>(json), json),
            _ => assert_eq!(rewritten::<Reply>(&stored_reply(json)), stored_reply(json)),
        }
    }
}

#[test]
fn stored_idempotency_keys_still_match() {
    let mut repeats = Vec::new();
    for [(_, request), (kind, record)] in lines().array_windows().copied() {
        if kind == "stored" {
            repeats.push((format!("key-{}", repeats.len()), request, record));
        }
    }
    assert!(repeats.len() > 70, "{}", repeats.len());
    let shop = Shop::new().with_store(|store| {
        let mut batch = Batch::default();
        for (name, _, record) in &repeats {
            batch.put_bytes(&key(&["kept-reply", &operator().actor, name]), record.as_bytes().to_vec());
        }
        store.commit(batch).unwrap();
    });
    for (key, json, record) in repeats {
        let repeat = Request::Keyed { key, request: serde_json::from_str(json).unwrap() };
        let reply = serde_json::to_string(&shop.service.request(&operator(), repeat).expect(json)).unwrap();
        let first = stored_reply(record);
        assert_eq!(reply, first.replace(r#""repeated":false"#, r#""repeated":true"#), "{json}");
    }
}
