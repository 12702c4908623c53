//! Floating seats and copies, with agents and with a client that follows only `proto/product.md`.

use super::agent::{product, reopen, settings, want};
use super::client::{Client, assert_valid, authorize, register};
use super::server::{BASE, Fault, LIFECYCLE, Node, Site, TOKEN};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use client::{Agent, AgentError};
use license::{AlertKind, Command, Copies, InstanceId, Millis, OverUse, Policy};
use pki::jws::{Algorithm, SigningKey};
use product::Serving;
use raft::Ledger;
use serde_json::{Value, json};
use std::assert_matches;
use std::time::{Duration, Instant};
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;

/// A server with two seats of BASE.
async fn two_seats(lease_seconds: u64) -> (Site, Node) {
    let site = Site::new();
    site.set_policy(Policy { over_use: OverUse::Refuse, lease_seconds, ..Policy::default() });
    let node = site.serve().await;
    (site, node)
}

async fn asking(site: &Site, node: &Node, sn: &str) -> (TempDir, Agent) {
    let dir = tempfile::tempdir().unwrap();
    let mut agent = Agent::open(dir.path(), settings(site, &[node]), Some(product(sn))).unwrap();
    agent.register(TOKEN).await.unwrap();
    agent.request(want(&[(BASE, 1), (LIFECYCLE, 1)])).await.unwrap();
    (dir, agent)
}

fn copy_of(dir: &TempDir) -> (TempDir, Agent) {
    let elsewhere = tempfile::tempdir().unwrap();
    for file in std::fs::read_dir(dir.path()).unwrap().map(Result::unwrap) {
        std::fs::copy(file.path(), elsewhere.path().join(file.file_name())).unwrap();
    }
    let copy = reopen(elsewhere.path());
    (elsewhere, copy)
}

fn seats(agent: &Agent) -> u64 {
    agent.status().licenses.iter().filter(|license| license.tag == BASE).map(|license| license.count).sum()
}

async fn until(is: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !is() {
        assert!(Instant::now() < deadline);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn a_denial_says_that_the_term_has_expired() {
    let (site, node) = two_seats(60).await;
    site.change_base(|base| {
        base.policy = Policy { over_use: OverUse::Refuse, grace_days: Some(0), ..Policy::default() };
        base.terms[0].end = Some(Millis(machine::now().0 - Millis::DAY));
    });
    let (_dir, agent) = asking(&site, &node, "late").await;
    let mut denial = agent.status().refused.remove(0);
    assert!(denial.cause.as_deref() == Some("expired") && denial.is_expired(), "{denial:?}");
    denial.cause = Some("other".into());
    assert!(!denial.is_expired(), "the value decides, not the words");
}

#[tokio::test]
async fn the_seat_of_a_silent_product_goes_to_one_that_waits() {
    let (site, node) = two_seats(5).await;
    let (_a, mut running) = asking(&site, &node, "running").await;
    let (_b, silent) = asking(&site, &node, "silent").await;
    let (_c, waiting) = asking(&site, &node, "waiting").await;
    let ahead = super::server::TestClock::default();
    ahead.forward(600_000);
    let mut waiting = waiting.with_clock(ahead.product());
    let refused = waiting.status().refused.remove(0);
    assert_eq!((refused.code.as_str(), refused.free, site.in_use(LIFECYCLE)), ("not-enough-licenses", Some(0), 3));
    assert_eq!(refused.cause.as_deref(), Some("busy"));
    let stop = CancellationToken::new();
    let waits = waiting.run(&stop, |status, _| {
        if status.refused.is_empty() {
            assert_eq!(seats(&silent), 0, "three products hold two seats");
            stop.cancel();
        }
    });
    let both = async { tokio::join!(running.run(&stop, |_, _| {}), waits) };
    tokio::time::timeout(Duration::from_secs(60), both).await.unwrap();
    let first = site.ledger.state().instances(None).next().unwrap().clone();
    assert_eq!((first.seats.len(), first.number()), (1, 1), "renewals are no requests");
    assert!(site.ledger.state().instances(None).all(|i| i.number() < 20), "a clock that is ahead causes no flood");
    running.return_seats().await.unwrap();
    assert_eq!((seats(&running), site.in_use(BASE), site.in_use(LIFECYCLE)), (0, 1, 3));
}

#[tokio::test]
async fn an_outage_of_the_server_frees_no_seat() {
    let (site, node) = two_seats(5).await;
    let (_dir, mut agent) = asking(&site, &node, "A").await;
    agent.renew_seats().await.unwrap();
    node.become_(Serving::Standby { active: None });
    // The outage lasts until another server has freed a younger seat.
    let (other, other_node) = two_seats(6).await;
    asking(&other, &other_node, "B").await;
    until(|| other.in_use(BASE) == 0).await;
    assert_eq!((seats(&agent), site.in_use(BASE)), (0, 1));
    node.become_(Serving::Active);
    agent.renew_seats().await.unwrap();
    assert_eq!(seats(&agent), 1);
    until(|| site.in_use(BASE) == 0).await;
    assert_eq!(seats(&agent), 0, "the product stops before the server frees its seat");
}

#[tokio::test]
async fn a_seat_that_is_being_freed_is_not_renewed() {
    let (site, node) = two_seats(5).await;
    // The clock of this product stands still, so it renews too late.
    let (_dir, agent) = asking(&site, &node, "A").await;
    let then = client::now();
    let mut agent = agent.with_clock(Box::new(move || then)).with_patience(Duration::ZERO);
    let held = site.ledger.observer.hold.write().await;
    tokio::time::timeout(Duration::from_secs(60), site.ledger.observer.held.notified()).await.unwrap();
    let error = agent.renew_seats().await.unwrap_err();
    assert_matches!(&error, AgentError::Unreachable { last, .. } if last.ends_with("(unavailable)"), "{error}");
    assert_eq!(site.in_use(BASE), 1);
    drop(held);
    until(|| site.in_use(BASE) == 0).await;
}

#[tokio::test]
async fn a_product_stops_using_a_seat_before_it_gives_it_back() {
    let (site, node) = two_seats(600).await;
    let (dir, agent) = asking(&site, &node, "A").await;
    site.ledger.fail_next([Fault::UnknownAfter]);
    agent.with_patience(Duration::ZERO).release(&[]).await.unwrap_err();
    assert_eq!((site.in_use(BASE), seats(&reopen(dir.path()))), (0, 0));
}

#[tokio::test]
async fn holders_come_back_to_a_restored_server_before_anybody_else() {
    let (site, node) = two_seats(600).await;
    let backup = site.ledger.state();
    let (_a, mut holder) = asking(&site, &node, "A").await;
    site.restore(&backup);
    assert_eq!(asking(&site, &node, "B").await.1.status().refused[0].code, "seats-recovering");
    holder.renew_seats().await.unwrap();
    assert_eq!((seats(&holder), site.in_use(BASE)), (1, 1));
}

#[tokio::test]
async fn a_dropped_wait_leaves_the_queue_and_takes_no_seat() {
    let (site, node) = two_seats(600).await;
    let (_a, mut holder) = asking(&site, &node, "A").await;
    let (_b, mut waiter) = asking(&site, &node, "B").await;
    let waiters = || site.ledger.state().waiters().count();
    tokio::select! {
        ended = waiter.wait(want(&[(BASE, 2), (LIFECYCLE, 1)]), Duration::MAX) => panic!("{ended:?}"),
        () = until(|| waiters() == 1) => {}
    }
    holder.deregister().await.unwrap();
    let stop = CancellationToken::new();
    tokio::select! {
        () = waiter.run(&stop, |_, _| {}) => {}
        () = until(|| waiters() == 0) => {}
    }
    waiter.renew().await.unwrap();
    assert_eq!((seats(&waiter), site.in_use(BASE), site.in_use(LIFECYCLE)), (1, 1, 1));
}

#[tokio::test]
async fn an_agent_causes_no_overage_after_its_time_limit_and_learns_of_a_cancellation() {
    let (site, node) = two_seats(600).await;
    site.set_policy(Policy { lease_seconds: 600, ..Policy::default() });
    let _holder = asking(&site, &node, "A").await;
    let (_dir, mut waiter) = asking(&site, &node, "B").await;
    waiter.wait(want(&[(BASE, 2)]), Duration::from_millis(100)).await.unwrap();
    waiter.renew().await.unwrap();
    assert_eq!((site.in_use(BASE), &*waiter.status().refused[0].code), (2, "not-enough-licenses"));

    let queued = || site.ledger.state().waiters().next().map(|waiter| waiter.instance);
    let cancel = async {
        until(|| queued().is_some()).await;
        site.ledger.apply(Command::CancelWait { instance: queued().unwrap() })
    };
    tokio::join!(waiter.wait(want(&[(BASE, 2)]), Duration::from_secs(60)), cancel).0.unwrap();
    let status = waiter.status();
    assert_eq!((status.count(BASE), status.place, &*status.refused[0].code), (1, None, "wait-cancelled"));
}

#[tokio::test]
async fn a_separate_waiter_gets_a_part_and_keeps_its_place() {
    let (site, node) = two_seats(600).await;
    let (_a, mut holder) = asking(&site, &node, "A").await;
    let _other = asking(&site, &node, "B").await;
    let client = Client::new(&node);
    let key = SigningKey::generate(Algorithm::Es256).unwrap();
    let registered = client.request(&key, None, &register(&key, "SN1")).await;
    let id = registered.value["instance"].as_str();
    let wait = |number, count, separately: Value| {
        let mut request = authorize(number, &[(BASE, count)]);
        request["can"] = json!(["seats"]);
        request["wait"] = json!(true);
        request["separately"] = separately;
        request
    };
    assert_eq!(client.unchecked(&key, id, &wait(1, 1, json!("yes"))).await.code(), "malformed-request");
    client.request(&key, id, &wait(1, 1, json!(false))).await;
    holder.deregister().await.unwrap();
    for separately in [true, false] {
        let response = client.request(&key, id, &wait(2, 2, json!(separately))).await.value;
        assert_eq!([&response["licenses"][0]["count"], &response["place"]], [1, 1], "{response}");
        assert!(response["seat_key"].is_string() && response["ignored"].is_null(), "{response}");
    }
}

#[tokio::test]
async fn a_copied_folder_is_noticed_while_both_only_renew_their_seat() {
    let (site, node) = two_seats(600).await;
    let (dir, mut original) = asking(&site, &node, "A").await;
    let (_elsewhere, mut copy) = copy_of(&dir);
    for _ in 0..3 {
        copy.renew_seats().await.unwrap();
        original.renew_seats().await.unwrap();
    }
    assert_eq!(site.ledger.state().alerts().filter(|alert| alert.key.kind == AlertKind::DuplicateInstance).count(), 1);
}

#[tokio::test]
async fn only_as_many_copies_have_limited_seats_as_are_paid_for_also_after_a_failover() {
    for (over_use, copies, count, expected) in [
        (OverUse::Refuse, Copies::Warn, 1, 1),
        (OverUse::Refuse, Copies::CountBoth, 1, 2),
        (OverUse::Refuse, Copies::CountBoth, 2, 1),
        (OverUse::Allow, Copies::Warn, 1, 3),
    ] {
        let (site, dir) = (Site::new(), tempfile::tempdir().unwrap());
        site.set_policy(Policy { over_use, copies, lease_seconds: 600, ..Policy::default() });
        let (first, second) = (site.serve().await, site.serve().await);
        let mut template = Agent::open(dir.path(), settings(&site, &[&first, &second]), Some(product("A"))).unwrap();
        template.register(TOKEN).await.unwrap();
        template.request(want(&[(BASE, count)])).await.unwrap();
        let mut clones = [(); 3].map(|()| copy_of(&dir));
        let mut holders = async || {
            for (_, clone) in &mut clones {
                clone.renew_seats().await.unwrap();
                assert!(seats(clone) == count || clone.status().refused[0].code == "seat-held-by-copy");
            }
            clones.each_ref().map(|(_, clone)| seats(clone) / count)
        };
        for _ in 0..5 {
            holders().await;
        }
        let before = holders().await;
        assert_eq!(before.iter().sum::<u64>(), expected, "{over_use:?}, {copies:?}, {count}");
        first.become_(Serving::Standby { active: None });
        assert_eq!([holders().await, holders().await], [before; 2]);
    }
}

#[tokio::test]
async fn a_renewal_needs_the_key_a_new_counter_a_quorum_and_the_seat() {
    let (site, node) = two_seats(600).await;
    let (client, key) = (Client::new(&node), SigningKey::generate(Algorithm::Es256).unwrap());
    let registered = client.request(&key, None, &register(&key, "SN1")).await;
    let id = registered.value["instance"].as_str().unwrap();
    let mut request = authorize(1, &[(BASE, 1)]);
    request["can"] = json!(["seats"]);
    let answer = client.request(&key, Some(id), &request).await.value;
    assert_eq!(answer["licenses"][0]["lease_seconds"], 600);
    let secret = B64.decode(answer["seat_key"].as_str().unwrap()).unwrap();
    let renew = async |secret: &[u8], counter: u64| {
        let mac = |text: String| B64.encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), text.as_bytes()));
        let payload = json!({"type": "renew-seats", "protocol": 1, "nonce": "0123456789abcdef", "counter": counter});
        assert_valid("renew-seats.request", &payload);
        let header = json!({"alg": "HS256", "typ": "licraft-renewal+jws", "kid": id});
        let [protected, payload] = [header, payload].map(|part| B64.encode(part.to_string()));
        let body =
            json!({"signature": mac(format!("{protected}.{payload}")), "protected": protected, "payload": payload});
        let answer: Value = client.http.post(node.url()).json(&body).send().await.unwrap().json().await.unwrap();
        let text = |member: &str| answer[member].as_str().unwrap_or_default().to_owned();
        if text("code").is_empty() {
            assert_eq!(text("signature"), mac(format!("{}.{}", text("protected"), text("payload"))));
            assert_valid(
                "seats-renewed.answer",
                &serde_json::from_slice(&B64.decode(text("payload")).unwrap()).unwrap(),
            );
        }
        text("code")
    };
    assert_eq!(renew(&[0; 32], 9).await, "renewal-refused");
    assert_eq!([renew(&secret, 1).await, renew(&secret, 1).await], ["", "renewal-refused"]);
    site.ledger.fail_next([Fault::NotActive]);
    assert_eq!([renew(&secret, 2).await, renew(&secret, 3).await], ["standby", ""]);
    let license = site.ledger.state().license_by_tag(site.account, BASE).unwrap().id;
    site.ledger.apply(Command::FreeSeat { instance: InstanceId(id.parse().unwrap()), license });
    assert_eq!(renew(&secret, 4).await, "renewal-refused");
}

#[tokio::test]
async fn a_process_leaves_the_renewals_to_one_that_could_not_save_until_they_are_overdue() {
    let (site, node) = two_seats(60).await;
    let (dir, mut first) = asking(&site, &node, "A").await;
    let mut second = reopen(dir.path());
    std::fs::create_dir(dir.path().join("agent.new")).unwrap();
    assert_eq!(first.renew().await.unwrap_err().code(), "storage");
    let now = client::now();
    for (later, is_due) in [(21_000, false), (31_000, true)] {
        second = second.with_clock(Box::new(move || client::Now { uptime: now.uptime + later, ..now }));
        assert_eq!((second.client().due_in().is_zero(), seats(&second)), (is_due, 1));
    }
}
