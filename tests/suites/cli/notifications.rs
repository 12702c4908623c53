//! What channels receive when many alerts clear, when deliveries fail, and after a failover.

use super::fake::Node;
use super::mock::{Mock, Response};
use axum::http::StatusCode;
use ledger::Ledger;
use license::{AlertKey, AlertKind, AlertValues, Command, NewAlert, Severity, Text};
use serde_json::Value;
use std::time::Duration;
use testkit::wait::{poll, until};

const TOO_MANY: Response = Response::Status(StatusCode::TOO_MANY_REQUESTS);

struct Scene {
    node: Node,
    mock: Mock,
}

impl Scene {
    fn new() -> Self {
        let node = Node::with_account();
        Self { mock: Mock::start(&node), node }
    }

    fn with_channel(scheme: &str) -> Self {
        let scene = Self::new();
        scene.add_channel(scheme);
        scene
    }

    fn add_channel(&self, scheme: &str) {
        let key = self.node.dir.path().join("key");
        std::fs::write(&key, "k".repeat(32)).unwrap();
        let url = format!("{scheme}://{}", self.mock.address);
        let kinds = ["--kind", "clock-skew", "--kind", "disk-space"];
        let set = ["notification", "set", "duty", &url, "--secret-file", key.to_str().unwrap()];
        self.node.run(&[&set[..], &kinds].concat()).success();
    }

    fn raise(&self, source: &str, severity: Severity, values: AlertValues) {
        self.node.ledger.must(NewAlert::new(source, severity, values).command());
    }

    /// These alerts have one cause.
    fn raise_group(&self, count: usize) {
        for node in (0..count).map(|number| format!("node {number:03}")) {
            self.raise(&node, Severity::Minor, AlertValues::ClockSkewed { node: Text::new(&node), seconds: 9 });
        }
    }

    fn clear_group(&self, numbers: std::ops::Range<usize>) {
        numbers.for_each(|number| self.clear(AlertKind::ClockSkew, &format!("node {number:03}")));
    }

    /// An alert with a cause of its own.
    fn raise_single(&self, node: &str) {
        self.raise(node, Severity::Major, AlertValues::DiskSpaceLow { node: Text::new(node), mebibytes: 1 });
    }

    fn clear(&self, kind: AlertKind, source: &str) {
        self.node.ledger.must(Command::ClearAlert { key: AlertKey { kind, source: source.into() } });
    }

    fn waiting(&self) -> usize {
        let state = self.node.ledger.state();
        state.waiting(state.receiver("duty").unwrap()).count()
    }

    /// Another node becomes active, and delivers all that waits.
    fn deliver_after_failover(&self) {
        let _jobs = self.node.jobs();
        until("the deliveries", || self.waiting() == 0);
    }

    /// The accepted requests, as in `trigger a` for PagerDuty, or `alert.raised a` for a webhook.
    fn received(&self) -> Vec<String> {
        let words = |body: &Value| match body.get("event_action") {
            Some(action) => format!("{action} {}", body["payload"]["component"]),
            None => format!("{} {}", body["type"], body["source"]),
        };
        self.mock.accepted().iter().map(|body| words(body).replace('"', "")).collect()
    }

    /// Waits for less than the 15 seconds after which an attempt ends by itself.
    #[track_caller]
    fn receives_soon(&self, expected: &str) {
        let has_arrived = || self.received().iter().any(|words| words == expected).then_some(());
        assert!(poll(Duration::from_secs(12), has_arrived).is_some(), "no {expected} in {:?}", self.received());
    }
}

#[test]
fn a_large_group_is_one_incident_with_one_resolve_across_a_failover() {
    let scene = Scene::with_channel("pagerduty");
    scene.raise_group(150);
    scene.deliver_after_failover();
    scene.clear_group(0..150);
    let mut is_first = true;
    scene.mock.respond(move |_| if std::mem::take(&mut is_first) { TOO_MANY } else { Response::Accepted });
    scene.deliver_after_failover();
    assert_eq!(scene.received(), ["trigger node 000", "resolve node 000"]);
    let events = scene.mock.accepted();
    assert_eq!(events[0]["dedup_key"], events[1]["dedup_key"]);
}

#[test]
fn an_incident_stays_open_until_the_last_alert_of_its_cause_clears() {
    let scene = Scene::new();
    scene.raise_single("before the channel");
    scene.add_channel("pagerduty");
    scene.raise_group(3);
    scene.deliver_after_failover();
    scene.clear(AlertKind::DiskSpace, "before the channel");
    scene.clear_group(2..3);
    scene.deliver_after_failover();
    assert_eq!(scene.received(), ["trigger node 000"]);
    for number in 0..2 {
        scene.clear_group(number..number + 1);
        scene.deliver_after_failover();
    }
    assert_eq!(scene.received()[1..], ["trigger node 001", "resolve node 000", "resolve node 001"]);
}

#[test]
fn an_incident_from_before_an_upgrade_is_resolved() {
    let node = Node::upgrading().set_up();
    let scene = Scene { mock: Mock::start(&node), node };
    scene.add_channel("pagerduty");
    for source in ["a", "b"] {
        scene.raise_single(source);
    }
    scene.deliver_after_failover();
    scene.clear(AlertKind::DiskSpace, "a");
    scene.deliver_after_failover();
    scene.node.finish_upgrade();
    scene.raise_single("c");
    scene.clear(AlertKind::DiskSpace, "b");
    scene.deliver_after_failover();
    assert_eq!(scene.received(), ["trigger a", "trigger b", "resolve a", "trigger c", "resolve b"]);
}

#[test]
fn a_new_alert_does_not_wait_for_a_resolve_that_is_retried() {
    std::thread::scope(|threads| {
        for refusal in [TOO_MANY, Response::Later, Response::Never] {
            threads.spawn(move || {
                let scene = Scene::with_channel("pagerduty");
                let _jobs = scene.node.jobs();
                scene.raise_single("old");
                scene.receives_soon("trigger old");
                // Only a retry hangs.
                let mut first = (refusal == Response::Never).then_some(TOO_MANY);
                scene.mock.respond(move |event| match event["event_action"] == "resolve" {
                    true => first.take().unwrap_or(refusal),
                    false => Response::Accepted,
                });
                scene.clear(AlertKind::DiskSpace, "old");
                until("a refusal", || scene.mock.calls().iter().any(|call| call.response == refusal));
                scene.raise_single("new");
                scene.receives_soon("trigger new");
                let resolves = scene.mock.calls().iter().filter(|call| call.response == refusal).count();
                assert!(refusal != Response::Later || resolves == 1, "a retry has ignored Retry-After");
            });
        }
    });
}

#[test]
fn a_refused_message_holds_up_no_other_and_is_all_that_a_failover_repeats() {
    let scene = Scene::with_channel("https");
    let refused = Response::Status(StatusCode::BAD_REQUEST);
    scene.mock.respond(move |body| if body["source"] == "bad" { refused } else { Response::Accepted });
    scene.raise_single("bad");
    scene.raise_single("good");
    scene.clear(AlertKind::DiskSpace, "bad");
    scene.clear(AlertKind::DiskSpace, "good");
    let jobs = scene.node.jobs();
    scene.receives_soon("alert.cleared good");
    until("the record of it", || scene.waiting() == 2);
    drop(jobs);
    scene.mock.respond(|_| Response::Accepted);
    scene.deliver_after_failover();
    assert_eq!(scene.received(), ["alert.raised good", "alert.cleared good", "alert.raised bad", "alert.cleared bad"]);
}

#[test]
fn an_alert_that_returns_replaces_its_undelivered_end() {
    let scene = Scene::with_channel("pagerduty");
    let _jobs = scene.node.jobs();
    scene.mock.respond(|event| if event["event_action"] == "resolve" { TOO_MANY } else { Response::Accepted });
    scene.raise_single("a");
    scene.clear(AlertKind::DiskSpace, "a");
    until("a refusal", || scene.mock.calls().len() > 1);
    scene.raise_single("a");
    assert!(poll(Duration::from_secs(12), || (scene.waiting() == 0).then_some(())).is_some());
    assert_eq!(scene.received(), ["trigger a", "trigger a"]);
}
