//! How the server treats jobs that wait: for a seat, or for room under the limit of their token.

use super::client::{Answer, Client, authorize, numbered, register};
use super::server::{BASE, Fault, Site};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use license::{Command, GroupId, MemberKind, Outcome, OverUse, Policy, RuleKind, RuleTarget, SeatRule};
use pki::jws::{Algorithm, SigningKey};
use raft::Ledger;
use serde_json::{Value, json};
use std::sync::atomic::Ordering::SeqCst;

const JOB_TOKEN: &str = "token-for-jobs";

/// A site with two seats of BASE, and a token for `limit` jobs.
fn site_for_jobs(limit: u64) -> Site {
    let site = Site::new();
    site.set_policy(Policy { over_use: OverUse::Refuse, lease_seconds: 600, ..Policy::default() });
    site.ledger.must(fixtures::rig::for_jobs(site.token_command(site.va, JOB_TOKEN, limit, 30, false)));
    site
}

fn new_key() -> SigningKey {
    SigningKey::generate(Algorithm::Es256).unwrap()
}

async fn register_job(client: &Client, key: &SigningKey) -> Answer {
    let mut request = register(key, "JOB");
    request["token"] = JOB_TOKEN.into();
    client.request(key, None, &request).await
}

/// Starts a job that waits for one seat, and returns the response.
async fn start_job(client: &Client, user: &str) -> Value {
    let key = new_key();
    let registered = register_job(client, &key).await.value;
    let mut request = authorize(1, &[(BASE, 1)]);
    request["can"] = json!(["seats"]);
    request["wait"] = true.into();
    request["user"] = user.into();
    client.request(&key, Some(registered["instance"].as_str().unwrap()), &request).await.value
}

/// The payload of the response to the first poll of a queued job.
async fn poll(client: &Client, queued: &Value) -> Value {
    let key = hmac::Key::new(hmac::HMAC_SHA256, &B64.decode(queued["seat_key"].as_str().unwrap()).unwrap());
    let header = json!({"alg": "HS256", "typ": "licraft-renewal+jws", "kid": queued["instance"]});
    let payload =
        json!({"type": "renew-seats", "protocol": 1, "nonce": "0123456789abcdef", "counter": 1, "wait": true});
    let [protected, payload] = [header, payload].map(|part| B64.encode(part.to_string()));
    let signature = B64.encode(hmac::sign(&key, format!("{protected}.{payload}").as_bytes()));
    let body = json!({"protected": protected, "payload": payload, "signature": signature});
    let url = format!("{}/SmartTransport", client.base);
    let response: Value = client.http.post(url).json(&body).send().await.unwrap().json().await.unwrap();
    serde_json::from_slice(&B64.decode(response["payload"].as_str().unwrap()).unwrap()).unwrap()
}

#[tokio::test]
async fn a_job_among_capped_jobs_keeps_its_poll_open_while_they_pause() {
    let site = site_for_jobs(0);
    let license = site.ledger.state().license_by_tag(site.account, BASE).unwrap().id;
    let rule = SeatRule::Cap;
    site.ledger.must(Command::SetSeatRule { va: site.va, license, rule, name: "batch".into(), count: Some(1) });
    let node = site.serve().await;
    let client = Client::new(&node);
    start_job(&client, "ann").await;
    let mut capped = Value::Null;
    for _ in 0..=20 {
        capped = start_job(&client, "batch").await;
    }
    let bob = start_job(&client, "bob").await;

    let capped = poll(&client, &capped).await;
    assert!(capped["place"] == 21 && capped["pause_ms"].as_u64() > Some(0), "{capped}");
    let bob = poll(&client, &bob).await;
    assert!(bob["place"] == 2 && bob["pause_ms"] == 0, "{bob}");
}

#[tokio::test]
async fn a_job_beyond_the_limit_of_its_token_is_refused_without_a_registration_in_the_log() {
    let site = site_for_jobs(1);
    let node = site.serve().await;
    let client = Client::new(&node);
    let [running, surplus] = [new_key(), new_key()];
    let registered = register_job(&client, &running).await.value;
    for _ in 0..2 {
        let refused = register_job(&client, &surplus).await;
        assert!(refused.signed && refused.code() == "token-exhausted", "{refused:?}");
    }
    assert_eq!(site.ledger.observer.registrations.load(SeqCst), 1);

    site.ledger.fail_next([Fault::NotActive]);
    assert_eq!(register_job(&client, &surplus).await.code(), "standby", "only a confirmed leader refuses");
    assert_eq!(register_job(&client, &running).await.value["repeated"], true);

    let end = numbered("deregister", 1, json!({}));
    assert_eq!(client.request(&running, registered["instance"].as_str(), &end).await.status, 200);
    assert_eq!(register_job(&client, &surplus).await.status, 200);
}

async fn register_with(client: &Client, key: &SigningKey, first_request: Value) -> Answer {
    let mut request = register(key, "JOB");
    request["token"] = JOB_TOKEN.into();
    request["ephemeral"] = true.into();
    request["can"] = json!(["seats"]);
    request["authorize"] = first_request;
    client.unchecked(key, None, &request).await
}

#[tokio::test]
async fn a_registration_with_licenses_takes_one_command_and_its_repeat_no_seat() {
    let site = site_for_jobs(0);
    let node = site.serve().await;
    let client = Client::new(&node);
    let key = new_key();
    let request = json!({"licenses": [{"tag": BASE, "count": 2}], "user": "ann", "colour": "red"});
    let before = site.ledger.observer.commands.load(SeqCst);
    let Answer { value: registered, authorized, .. } = register_with(&client, &key, request.clone()).await;
    assert_eq!(site.ledger.observer.commands.load(SeqCst), before + 1);
    assert_eq!([&registered["number"], &authorized["number"], &authorized["licenses"][0]["count"]], [1, 1, 2]);
    assert_eq!([&authorized["instance"], &authorized["request"]], [&registered["instance"], &registered["request"]]);
    assert_eq!(registered["ignored"], json!(["authorize.colour"]));
    assert!(authorized["seat_key"].is_string(), "{authorized}");

    let repeat = register_with(&client, &key, request).await;
    assert!(repeat.value["repeated"] == true && repeat.value["number"] == 1 && repeat.authorized.is_null());

    let waits = json!({"licenses": [{"tag": BASE, "count": 1}], "wait": true});
    let queued = register_with(&client, &new_key(), waits).await.authorized;
    assert_eq!(poll(&client, &queued).await["place"], 1);
}

#[tokio::test]
async fn a_subnet_rule_applies_to_the_request_in_a_registration() {
    // The job connects from the loopback network.
    for (kind, subnet, is_granted) in [
        (RuleKind::Allow, "127.0.0.0/8", true),
        (RuleKind::Allow, "192.0.2.0/24", false),
        (RuleKind::Deny, "127.0.0.0/8", false),
        (RuleKind::Deny, "192.0.2.0/24", true),
    ] {
        let site = site_for_jobs(0);
        let add = vec![(MemberKind::Subnet, subnet.into())];
        let group = Command::ChangeGroup { va: site.va, name: "lab".into(), add, remove: Vec::new(), replace: true };
        let Outcome::Created(group) = site.ledger.must(group) else { panic!() };
        let license = site.ledger.state().license_by_tag(site.account, BASE).unwrap().id;
        let target = RuleTarget::Group(GroupId(group));
        site.ledger.must(Command::SetAllocationRule { va: site.va, license, kind, target, count: Some(0) });
        let node = site.serve().await;

        let request = json!({"licenses": [{"tag": BASE, "count": 1}], "user": "ann"});
        let authorized = register_with(&Client::new(&node), &new_key(), request).await.authorized;

        let in_use = site.ledger.state().pool(site.va, license).unwrap().in_use;
        assert!(authorized.is_object() && in_use == u64::from(is_granted), "{kind:?} {subnet}: {authorized}");
    }
}

#[tokio::test]
async fn a_wrong_request_in_a_registration_registers_the_job_and_grants_nothing() {
    let site = site_for_jobs(0);
    let node = site.serve().await;
    let client = Client::new(&node);
    let seat = json!({"tag": BASE, "count": 1});
    for (request, number) in [
        (json!("BASE"), Value::Null),
        (json!({"licenses": [seat, seat]}), Value::Null),
        (json!({"licenses": [seat], "must_understand": ["later"]}), Value::Null),
        (json!({"licenses": [seat], "borrow_days": 1}), json!(1)),
    ] {
        let response = register_with(&client, &new_key(), request).await;
        assert!(response.value["type"] == "registered" && response.authorized.is_null(), "{response:?}");
        assert_eq!(response.value["number"], number, "{response:?}");
    }
    assert!(site.ledger.state().instances(None).all(|job| job.usage.is_empty()));
}
