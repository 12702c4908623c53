//! Events and the audit log tell the truth.

use super::Api;
use license::{Command, MAX_EVENTS, NewEvent, Severity};
use proto::admin::{EventsClient, FollowEventsRequest};
use raft::Ledger;
use serde_json::json;

/// Adds routine activity of products, which the server drops first.
fn add_traffic(api: &Api, account: &str, count: u64) {
    let account = api.node.ledger.state().account_by_name(account).map(|account| account.id);
    let event = NewEvent {
        severity: Severity::Informational,
        account,
        kind: "usage-changed".into(),
        message: "m".into(),
        values: None,
    };
    for _ in 0..count {
        api.node.ledger.must(Command::NoteEvent { event: event.clone() });
    }
}

#[test]
fn a_follower_is_told_of_dropped_events_that_it_could_have_seen() {
    let api = Api::new();
    let [server, busy, quiet] =
        [&["--server"][..], &["--account", "OTHER"], &["--account", "TEST"]].map(|of| api.token(of));
    let newest = || api.node.ledger.state().meta().last_event;
    let after = |number: u64, token: &str| api.get(&format!("/api/v1/events?after={number}"), token);
    let seen = newest();
    add_traffic(&api, "OTHER", MAX_EVENTS);
    assert_eq!(after(seen, &server).ok()[0]["number"], seen + 1, "nothing is dropped yet");
    add_traffic(&api, "OTHER", 1);
    for token in [&server, &busy] {
        let gap = after(seen, token);
        assert_eq!(gap.status, 410, "{:.300}", gap.text);
        assert_eq!((&gap.json()["code"], &gap.json()["resumeAfter"]), (&json!("events-dropped"), &json!(newest())));
        assert_eq!(after(newest(), token).ok(), json!([]));
        after(seen + 1, token).ok();
        after(0, token).ok();
    }
    assert_eq!(after(seen, &quiet).ok(), json!([]), "another account has lost them");

    let followed = api.node.runtime.block_on(async {
        let mut client = EventsClient::new(net::socket_channel(api.node.socket()));
        let mut events =
            client.follow(FollowEventsRequest { after: seen, ..Default::default() }).await.unwrap().into_inner();
        [events.message().await, events.message().await].map(|event| event.unwrap().unwrap())
    });
    assert_eq!((&*followed[0].kind, followed[1].number), ("events-dropped", seen + 2));
}

#[test]
fn the_audit_log_names_the_person_behind_sudo() {
    let api = Api::new();
    let command = crate::cli::licraft().env("SUDO_USER", "ann").arg("--socket").arg(api.node.socket());
    command.args(["virtual-account", "create", "Lab", "--account", "TEST"]).assert().success();
    let state = api.node.ledger.state();
    assert_is_ann_if_root(&state.audit(0).last().unwrap().actor);
}

/// Checks the actor of a command that ran with `SUDO_USER=ann`.
#[track_caller]
pub fn assert_is_ann_if_root(actor: &str) {
    let login = std::fs::read_to_string("/proc/self/loginuid").unwrap_or_default();
    if !rustix::process::getuid().is_root() {
        assert!(!actor.starts_with("ann "), "only root may name another user: {actor}");
    } else if ["", "0", "4294967295"].contains(&&*login) {
        assert_eq!(actor, "ann via sudo");
    } else {
        assert!(actor.ends_with(" via sudo"), "the kernel knows who has started this test: {actor}");
    }
}
