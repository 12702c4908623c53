//! `Idempotency-Key` on every route of the OpenAPI document.

use super::{Answer, Api, fake};
use axum::extract::Request;
use calls::{Route, Service};
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use raft::Ledger;
use rest::{RestContext, router};
use serde_json::{Value, json};
use std::sync::Arc;

/// The routes that change nothing, although their method is POST.
const READING: [&str; 7] = [
    "/oauth/token",
    "/api/v1/backups",
    "/api/v1/accounts/{account}/alerts",
    "/api/v1/accounts/{account}/devices",
    "/api/v1/accounts/{account}/licenses",
    "/api/v1/accounts/{account}/licenses/{license}/allocation-rule/check",
    "/api/v1/accounts/{account}/rules/diff",
];

/// These must succeed, because each is special: it has a secret, several commits, or work outside the log.
const SPECIAL: [&str; 12] = [
    "POST /api/v1/accounts/NEW/approve",
    "POST /api/v1/accounts/TEST/customer/virtual-accounts",
    "POST /api/v1/accounts/TEST/synchronization/request",
    "POST /api/v1/accounts/TEST/virtual-accounts/Default/licenses/transfer",
    "POST /api/v1/accounts/TEST/virtual-accounts/Default/tokens/revoke",
    "POST /api/v1/api-clients",
    "POST /api/v1/certificates/keys",
    "POST /api/v1/privacy/erase",
    "POST /api/v1/receivers/ann/test",
    "POST /api/v1/users",
    "POST /api/v1/users/ann/second-factor",
    "PUT /api/v1/settings/message-of-the-day",
];

/// One request for a route.
struct Sample {
    method: String,
    path: String,
    body: Value,
}

impl Sample {
    /// From the examples of the document. `channel` is the URL of a notification channel.
    fn of(method: &str, pattern: &str, call: &Value, channel: &str) -> Self {
        let mut path = pattern.to_owned();
        for parameter in call["parameters"].as_array().unwrap().iter().filter(|parameter| parameter["in"] == "path") {
            let name = parameter["name"].as_str().unwrap();
            let value = match name {
                "account" if pattern.ends_with("/approve") || pattern.ends_with("/correct") => "NEW",
                "account" if pattern.ends_with("activate") || pattern.ends_with("{account}") => "OTHER",
                "account" => "TEST",
                "virtualAccount" => "Spare",
                "va" => "Default",
                "instance" => "router-0",
                "license" => "ENH",
                "key" => "message-of-the-day",
                "id" => "1",
                _ => "ann",
            };
            path = path.replace(&format!("{{{name}}}"), value);
        }
        let body = match (method, pattern.rsplit('/').next().unwrap()) {
            ("put", _) if pattern.contains("/receivers/") => json!({ "url": channel, "secret": "k".repeat(48) }),
            ("post", "users") => json!({ "name": "bob", "password": "four unrelated words" }),
            ("post", "api-clients") => json!({}),
            ("post", "labels") => json!({ "license": "ENH", "add": ["voice"] }),
            ("post", "registration-tokens") => json!({ "virtualAccount": "Lab" }),
            ("post", "transfer") if pattern.contains("{instance}") => json!({ "virtualAccount": "Lab" }),
            ("post", "transfer") if !pattern.contains("{va}") => {
                json!({ "license": "ENH", "from": "Default", "to": "Lab", "quantity": 1 })
            }
            ("post", "erase") => json!({ "user": "carl" }),
            ("post", "virtual-accounts") => json!({ "name": call["operationId"] }),
            _ => call["requestBody"]["content"]["application/json"]["example"].clone(),
        };
        Self { method: method.to_uppercase(), path, body }
    }

    fn send(&self, api: &Api, token: &str, key: &str) -> Answer {
        let request = Request::builder().method(&*self.method).uri(&self.path).header("Idempotency-Key", key);
        let request = request.header(AUTHORIZATION, format!("Bearer {token}")).header(CONTENT_TYPE, "application/json");
        api.send(request, &if self.body.is_null() { String::new() } else { self.body.to_string() })
    }
}

/// What a second execution of any call would change.
fn effects(api: &Api) -> impl PartialEq + std::fmt::Debug + use<> {
    let state = api.node.ledger.state();
    let counts = (state.meta().last_audit, state.meta().last_event, state.deliveries().count());
    (counts, state.meta().changed, api.node.cluster.calls.lock().len())
}

/// As after a failover: the same data, and nothing in memory.
fn restart(api: &mut Api) {
    let service = Service::new(api.node.parts(Route::Here));
    api.router = router(RestContext { service, clock: Arc::new(fake::now), serving: Arc::new(|| true) });
}

#[test]
fn every_route_that_changes_something_honours_the_key() {
    let mut api = Api::new();
    let token = api.token(&["--server", "--role", "system-administrator"]);
    api.products(&token, 1);
    api.post("/api/v1/users", &token, &json!({ "name": "ann", "password": "four unrelated words" })).ok();
    api.post("/api/v1/accounts", &token, &json!({ "name": "NEW", "smartAccount": "S", "virtualAccount": "X" })).ok();
    let vas = "/api/v1/accounts/TEST/virtual-accounts";
    api.post(vas, &token, &json!({ "name": "Spare" })).ok();
    Sample { method: "POST".into(), path: vas.into(), body: json!({ "name": "Lab" }) }.send(&api, &token, "used").ok();
    // It speaks no TLS, so a delivery fails at once, and is logged.
    let channel = api.serve().replace("http:", "https:");

    let document = api.get("/api/v1/openapi.json", &token).ok();
    let mut samples = Vec::new();
    let mut faults = Vec::new();
    for (pattern, calls) in document["paths"].as_object().unwrap() {
        for (method, call) in calls.as_object().unwrap().iter().filter(|(method, _)| *method != "get") {
            let is_described = call["parameters"].to_string().contains("Idempotency-Key");
            if is_described == READING.contains(&&**pattern) {
                faults.push(format!("{method} {pattern}: the document is wrong about the header"));
            }
            if !READING.contains(&&**pattern) {
                samples.push(Sample::of(method, pattern, call, &channel));
            }
        }
    }
    samples.sort_by_key(|sample| (sample.method == "DELETE", sample.path.clone()));

    let mut done = Vec::new();
    for (number, sample) in samples.iter().enumerate() {
        let name = format!("{} {}", sample.method, sample.path);
        let before = effects(&api);
        let reused = sample.send(&api, &token, "used");
        if reused.status != 422 || effects(&api) != before {
            faults.push(format!("{name} with the key of another request: {} {}", reused.status, reused.text));
            continue;
        }
        let key = format!("key {number}");
        let first = sample.send(&api, &token, &key);
        if !first.status.is_success() {
            println!("{name}: {}", first.text);
            continue;
        }
        let before = effects(&api);
        let second = sample.send(&api, &token, &key);
        if (second.status, &second.text) != (first.status, &first.text) || effects(&api) != before {
            faults.push(format!("{name} again: {} {}", second.status, second.text));
        }
        restart(&mut api);
        let third = sample.send(&api, &token, &key);
        let is_recognised = third.status == first.status || third.json()["code"] == "already-done";
        if !is_recognised || effects(&api) != before {
            faults.push(format!("{name} after a failover: {} {}", third.status, third.text));
        }
        done.push(name);
    }
    assert!(faults.is_empty(), "{faults:#?}");
    let missing: Vec<_> = SPECIAL.into_iter().filter(|name| !done.iter().any(|done| done == name)).collect();
    assert!(missing.is_empty() && 2 * done.len() > samples.len(), "{missing:?} {done:#?}");
    assert_eq!(api.node.ledger.state().check(), Vec::<String>::new());
}

#[test]
fn a_retry_after_a_lost_response_gets_the_same_client_and_transfers_once() {
    let mut api = Api::new();
    let token = api.token(&["--server", "--role", "system-administrator"]);
    let post = |path: &str, body| Sample { method: "POST".into(), path: format!("/api/v1/{path}"), body };

    let client = post("accounts/TEST/api-clients", json!({}));
    api.node.ledger.fail_next([fake::lost_reply()]);
    client.send(&api, &token, "a").problem(503);
    restart(&mut api);
    let made = client.send(&api, &token, "a").ok();
    assert_eq!(api.get("/api/v1/accounts/TEST/api-clients", &token).ok().as_array().unwrap().len(), 1);
    let login = json!({ "grant_type": "client_credentials", "client_id": made["id"], "client_secret": made["secret"] });
    api.post("/oauth/token", "", &login).ok();
    assert_ne!(client.send(&api, &token, "b").ok()["secret"], made["secret"]);

    api.post("/api/v1/accounts/TEST/virtual-accounts", &token, &json!({ "name": "Lab" })).ok();
    let part = json!({ "license": "ENH", "quantity": 2, "targetVirtualAccount": "Lab" });
    let transfer =
        post("accounts/TEST/virtual-accounts/Default/licenses/transfer", json!({ "licenses": [part, part] }));
    api.node.ledger.fail_next([fake::lost_reply()]);
    transfer.send(&api, &token, "c").problem(503);
    assert_eq!(transfer.send(&api, &token, "c").ok()["status"], "SUCCESS");
    assert_eq!(api.get("/api/v1/accounts/TEST/licenses?virtualAccount=Lab", &token).ok()[0]["purchased"], 4);

    // A preview leaves the key free for the change itself.
    for dry_run in [true, false] {
        post("privacy/erase", json!({ "user": "carl", "dryRun": dry_run })).send(&api, &token, "d").ok();
    }
    post("accounts/TEST/licenses", json!({})).send(&api, &token, "d").ok();
}
