//! Tests the REST API: tokens, the incumbent's formats, permissions, and the API description with a schema fuzzer.

pub mod history;
mod idempotency;
mod invitations;
mod named_users;
mod passwords;
mod privacy;
mod registration_tokens;
mod standards;

use crate::cli::fake;
use crate::cli::fake::Node;
use axum::body::Body;
use axum::extract::Request;
use base64::Engine;
use calls::{Route, Service};
use http::header::{AUTHORIZATION, CONTENT_TYPE, COOKIE};
use http::{HeaderMap, Method, StatusCode};
use http_body_util::BodyExt;
use license::*;
use machine::Host;
use net::Peer;
use pages::PagesContext;
use pki::ca::{certificate_key, certificates_from_pem, csr_pem};
use pki::jws::{Algorithm, SigningKey};
use pki::sha256;
use pki::totp::Seed;
use raft::Ledger;
use rest::{RestContext, router};
use serde_json::{Value, json};
use std::process::Command as Process;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use testkit::response::forged_response;
use testkit::site;
use testkit::tools;
use tower::ServiceExt;

/// The tools that read the API description have fixed versions. A newer version may find more, and must
/// not break an unchanged tree.
pub const SCHEMATHESIS: &str = "schemathesis==4.32.5";
const VALIDATOR: &str = "openapi-spec-validator==0.9.0";
const GENERATOR: &str = "openapi-python-client==0.29.1";
const LINTER: &str = "@redocly/cli@2.101.1";

struct Api {
    node: Node,
    router: axum::Router,
    serving: Arc<AtomicBool>,
    /// How many milliseconds the node's clock is ahead.
    later: Arc<AtomicU64>,
}

struct Answer {
    status: StatusCode,
    headers: HeaderMap,
    text: String,
}

impl Answer {
    /// Empty if the header is missing.
    fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().unwrap())
    }

    fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_else(|e| panic!("{e}: {}", self.text))
    }

    /// The body of the answer, which must be a success.
    fn ok(self) -> Value {
        assert!(self.status.is_success(), "{} {}", self.status, self.text);
        if self.text.is_empty() { Value::Null } else { self.json() }
    }

    /// The detail of the problem. The answer must be a problem with this status.
    fn problem(self, status: u16) -> String {
        let kind = self.header("content-type");
        assert_eq!((self.status.as_u16(), kind), (status, "application/problem+json"), "{}", self.text);
        let problem = self.json();
        assert_eq!(problem["status"], status);
        assert!(problem["title"].is_string() && problem["code"].is_string(), "{problem}");
        problem["detail"].as_str().unwrap().to_owned()
    }
}

impl Api {
    /// A node that serves, with the account TEST, which has licenses, and the empty account OTHER.
    fn new() -> Self {
        let node = Node::with_account();
        node.run(&["account", "request", "OTHER", "--smart-account", "S", "--virtual-account", "W"]).success();
        node.run(&["account", "approve", "OTHER"]).success();
        let serving = Arc::new(AtomicBool::new(true));
        let later = Arc::<AtomicU64>::default();
        let (asked, clock) = (serving.clone(), later.clone());
        let context = RestContext {
            service: Service::new(node.parts(Route::Here)),
            clock: Arc::new(move || fake::now().plus(clock.load(Ordering::Relaxed))),
            serving: Arc::new(move || asked.load(Ordering::Relaxed)),
        };
        Self { router: router(context), node, serving, later }
    }

    fn send(&self, request: http::request::Builder, body: &str) -> Answer {
        let peer = Peer("192.0.2.7:50000".parse().unwrap());
        let request = request.extension(peer).body(Body::from(body.to_owned())).unwrap();
        let (head, body) = self.node.runtime.block_on(async {
            let (head, body) = self.router.clone().oneshot(request).await.unwrap().into_parts();
            (head, body.collect().await.unwrap().to_bytes())
        });
        Answer { status: head.status, headers: head.headers, text: String::from_utf8_lossy(&body).into_owned() }
    }

    fn call(&self, method: Method, path: &str, token: &str, body: &Value) -> Answer {
        let request = Request::builder().method(method).uri(path).header(AUTHORIZATION, format!("Bearer {token}"));
        match body {
            Value::Null => self.send(request, ""),
            body => self.send(request.header(CONTENT_TYPE, "application/json"), &body.to_string()),
        }
    }

    fn get(&self, path: &str, token: &str) -> Answer {
        self.call(Method::GET, path, token, &Value::Null)
    }

    fn post(&self, path: &str, token: &str, body: &Value) -> Answer {
        self.call(Method::POST, path, token, body)
    }

    /// The id and the secret of a new client.
    fn client(&self, place: &[&str]) -> (String, String) {
        let made = self.node.run(&[&["api-client", "create", "-o", "json"][..], place].concat()).success();
        let made: Value = serde_json::from_slice(&made.get_output().stdout).unwrap();
        let text = |member: &str| made[member].as_str().unwrap().to_owned();
        (text("id"), text("secret"))
    }

    /// An access token of a new client.
    fn token(&self, place: &[&str]) -> String {
        let (id, secret) = self.client(place);
        let asked = json!({ "grant_type": "client_credentials", "client_id": id, "client_secret": secret });
        let answer = self.post("/oauth/token", "", &asked).ok();
        assert_eq!((&answer["token_type"], &answer["expires_in"]), (&json!("Bearer"), &json!(3_600)));
        answer["access_token"].as_str().unwrap().to_owned()
    }

    /// Creates products that use more of ENH than was purchased.
    fn products(&self, token: &str, count: u64) {
        let made = self.post("/api/v1/accounts/TEST/virtual-accounts/Default/tokens", token, &json!({})).ok();
        let text = made["tokenInfo"]["token"].as_str().unwrap();
        for n in 0..count {
            self.node.register(text, &format!("SN{n}"), (n == 0).then_some("router-0"), 8);
        }
    }
}

#[test]
fn a_token_is_issued_for_json_form_query_or_header_and_expires() {
    let api = Api::new();
    let (id, secret) = api.client(&["--account", "TEST"]);
    let form = format!("grant_type=client_credentials&client_id={id}&client_secret={secret}");
    let post = |path: &str| Request::post(path.to_owned());
    let as_form = |request: http::request::Builder| request.header(CONTENT_TYPE, "application/x-www-form-urlencoded");
    let basic = { base64::engine::general_purpose::STANDARD.encode(format!("{id}:{secret}")) };
    let escaped = |text: &str| text.bytes().map(|byte| format!("%{byte:02X}")).collect::<Vec<_>>().concat();
    let encoded = base64::engine::general_purpose::STANDARD.encode(format!("{}:{}", escaped(&id), escaped(&secret)));
    for answer in [
        api.send(
            as_form(post("/oauth/token")).header(AUTHORIZATION, format!("basic {encoded}")),
            &format!("grant_type=client_credentials&client_id={id}"),
        ),
        api.send(as_form(post("/oauth/token")), &form),
        api.send(as_form(post("/backend/oauth/token")), &form),
        api.send(post(&format!("/oauth/token?{form}")), ""),
        api.send(
            as_form(post("/oauth/token")).header(AUTHORIZATION, format!("Basic {basic}")),
            "grant_type=client_credentials",
        ),
    ] {
        let token = answer.ok()["access_token"].as_str().unwrap().to_owned();
        assert_eq!(api.get("/api/v1/accounts", &token).ok()[0]["name"], "TEST");
        // Each token is valid for exactly one hour.
        api.later.store(Millis::HOUR + 1_000, Ordering::Relaxed);
        assert!(api.get("/api/v1/accounts", &token).problem(401).contains("has expired"));
        api.later.store(0, Ordering::Relaxed);
    }
    let wrong = form.replace("client_credentials", "implicit");
    assert_eq!(api.send(as_form(post("/oauth/token")), &wrong).json()["error"], "unsupported_grant_type");
    let wrong = api.send(post("/oauth/token").header(CONTENT_TYPE, "application/json"), "[1");
    assert_eq!((wrong.status.as_u16(), &wrong.json()["error"]), (400, &json!("invalid_request")));

    let token = api.token(&["--account", "TEST"]);
    let (mine, _) = api.client(&["--account", "TEST"]);
    let other = format!("{}{}", &token[..token.len() - 1], if token.ends_with('A') { 'Q' } else { 'A' });
    for bad in ["", "x", &other, &mine] {
        api.get("/api/v1/accounts", bad).problem(401);
    }
    assert!(api.send(Request::get("/api/v1/accounts"), "").problem(401).contains("no access token"));
    api.node.run(&["api-client", "revoke", &id, "--yes"]).success();
    assert_eq!(api.send(as_form(post("/oauth/token")), &form).json()["error"], "invalid_client");
}

#[test]
fn guessing_secrets_is_slowed_down_and_never_succeeds() {
    let api = Api::new();
    let (id, secret) = api.client(&["--account", "TEST"]);
    let guess = |secret: &str| {
        let asked = json!({ "grant_type": "client_credentials", "client_id": id, "client_secret": secret });
        api.post("/oauth/token", "", &asked)
    };
    let answers: Vec<Answer> = (0..300).map(|n| guess(&format!("guess {n}"))).collect();
    let limit = |answer: &Answer| {
        ["limit", "remaining", "reset"].map(|of| answer.header(&format!("ratelimit-{of}")).to_owned())
    };
    assert_eq!(
        (answers[0].status, limit(&answers[0])),
        (StatusCode::UNAUTHORIZED, ["100", "99", "1"].map(String::from))
    );
    let slowed = answers.iter().find(|a| a.status == StatusCode::TOO_MANY_REQUESTS).expect("no guess was slowed down");
    let [_, remaining, reset] = limit(slowed).map(|text| text.parse::<u64>().unwrap());
    assert!(remaining <= 1 && reset == 10 && slowed.header("retry-after") == "1", "{:?}", slowed.headers);
    assert_eq!(guess(&secret).status, StatusCode::OK, "a client with the right secret is still accepted");
}

#[test]
fn the_incumbents_calls_have_their_formats() {
    let api = Api::new();
    let token = api.token(&["--account", "TEST"]);
    api.products(&token, 3);
    let at = |call: &str| format!("/api/v1/accounts/TEST/{call}");

    let licenses = api.post(&at("licenses"), &token, &json!({ "limit": -1, "offset": 0 })).ok();
    assert_eq!((&licenses["status"], &licenses["totalRecords"]), (&json!("COMPLETE"), &json!(1)));
    let license = &licenses["licenses"][0];
    assert_eq!(license["license"], "UC Manager Enhanced");
    assert_eq!((&license["quantity"], &license["inUse"], &license["available"]), (&json!(10), &json!(24), &json!(-14)));
    assert_eq!((&license["status"], &license["billingType"]), (&json!("Out Of Compliance"), &json!("PREPAID")));
    assert_eq!(license["virtualAccount"], "Default");
    assert_eq!(license["licenseDetails"][0]["licenseType"], "PERPETUAL");

    let alerts = api.post(&at("alerts"), &token, &json!({ "limit": 50, "offset": 0 })).ok();
    let alert = &alerts["alerts"][0];
    assert_eq!((&alert["messageType"], &alert["severity"]), (&json!("Insufficient Licenses"), &json!("Major")));
    assert_eq!(alert["source"], "TEST/Default/ENH");

    let devices = api.post(&at("devices"), &token, &json!({ "limit": -1 })).ok();
    assert_eq!((devices["devices"].as_array().unwrap().len(), &devices["totalRecords"]), (3, &json!(3)));
    let device = &devices["devices"][0];
    assert_eq!((&device["hostName"], &device["sudi"]["udiSerialNumber"]), (&json!("router-0"), &json!("SN0")));
    assert_eq!(device["licenseUsage"][0], json!({ "license": "UC Manager Enhanced", "quantity": 8 }));
    let page = api.post(&at("devices"), &token, &json!({ "limit": 1, "offset": 1 })).ok();
    assert_eq!(page["devices"][0]["sudi"]["udiSerialNumber"], "SN1");
    let none = api.post(&at("devices"), &token, &json!({ "offset": 9 })).ok();
    assert_eq!((&none["devices"], &none["totalRecords"]), (&json!([]), &json!(3)));
    let of = json!({ "virtualAccounts": ["Lab"] });
    for call in ["licenses", "alerts", "devices"] {
        assert!(api.post(&at(call), &token, &of).problem(404).contains("no virtual account `Lab`"), "{call}");
    }
    assert!(api.post(&at("licenses"), &token, &json!({ "limit": -2 })).problem(400).contains("-1 for all"));

    let tokens = at("virtual-accounts/Default/tokens");
    let new = json!({ "description": "branch", "expiresAfterDays": 7, "exportControlled": "Allowed" });
    let made = api.post(&tokens, &token, &new).ok()["tokenInfo"].clone();
    assert_eq!((&made["exportControlled"], &made["status"]), (&json!(true), &json!("ACTIVE")));
    let listed = api.get(&tokens, &token).ok();
    assert!(listed["tokens"].as_array().unwrap().contains(&made));
    let revoke = json!({ "tokens": [made["token"], "nonsense"] });
    let revoked = api.post(&format!("{tokens}/revoke"), &token, &revoke).ok()["tokensRevokeStatus"].clone();
    assert_eq!((&revoked[0]["status"], &revoked[1]["status"]), (&json!("COMPLETE"), &json!("ERROR")));
    api.post(&tokens, &token, &json!({ "expiresAfterDays": 400 })).problem(400);
}

#[test]
fn the_calls_of_the_incumbent_accept_an_id_instead_of_a_name() {
    let api = Api::new();
    let token = api.token(&["--account", "TEST"]);
    api.products(&token, 2);
    let at = |account: &str, call: &str| format!("/api/v1/accounts/{account}/{call}");
    let id = |path: &str| format!("id:{}", api.get(path, &token).ok()["id"]);
    let account = id("/api/v1/accounts/TEST");
    let va = id("/api/v1/accounts/TEST/virtual-accounts/Default");
    for call in ["licenses", "alerts", "devices"] {
        let ask = |account: &str, vas: &[&str]| {
            api.post(&at(account, call), &token, &json!({ "limit": -1, "virtualAccounts": vas })).ok()
        };
        let by_name = ask("TEST", &["Default"]);
        assert_ne!(by_name["totalRecords"], 0, "{call}");
        assert_eq!(ask(&account, &["Default", &va]), by_name, "{call}");
    }
    let made = api.post(&at(&account, &format!("virtual-accounts/{va}/tokens")), &token, &json!({})).ok();
    let listed = api.get(&at("TEST", "virtual-accounts/Default/tokens"), &token).ok();
    assert!(listed["tokens"].as_array().unwrap().contains(&made["tokenInfo"]), "{listed}");
    // An ID also does not reveal whether there is an account that the client does not see.
    for other in [api.node.ledger.state().account_by_name("OTHER").unwrap().id.0, 999_999] {
        let said = api.post(&at(&format!("id:{other}"), "licenses"), &token, &json!({})).problem(404);
        assert_eq!(said, format!("there is no account `id:{other}`"));
    }
}

/// The activity of others is visible only to those who may see it, and no client misses an event because of this.
#[test]
fn a_client_that_waits_for_events_misses_none_and_learns_nothing_of_others() {
    let api = Api::new();
    let own = api.token(&["--account", "TEST"]);
    let events = api.get("/api/v1/events?limit=1000", &own).ok();
    let last = events.as_array().unwrap().last().unwrap()["number"].as_u64().unwrap();
    let create =
        |account: &str, name: &str| api.node.run(&["virtual-account", "create", "--account", account, name]).success();
    create("OTHER", "A");
    create("OTHER", "B");
    let said = api.get(&format!("/api/v1/events?after={}&wait=1", last + 1), &own).problem(400);
    assert_eq!(said, format!("there is no event {} yet; the newest is {last}", last + 1));
    let following = format!("/api/v1/events?after={last}&wait=30");
    let heard = std::thread::scope(|scope| {
        let waiting = scope.spawn(|| api.get(&following, &own).ok());
        create("OTHER", "C");
        create("TEST", "Lab");
        waiting.join().unwrap()
    });
    assert_eq!((heard.as_array().unwrap().len(), &heard[0]["account"]), (1, &json!("TEST")), "{heard}");
}

#[test]
fn a_client_sees_only_its_account_and_a_reader_changes_nothing() {
    let api = Api::new();
    let own = api.token(&["--account", "TEST"]);
    let reader = api.token(&["--account", "TEST", "--role", "read-only"]);
    let operator = api.token(&["--server", "--role", "system-operator"]);
    let names = |token: &str| api.get("/api/v1/accounts", token).ok().as_array().unwrap().len();
    assert_eq!((names(&own), names(&reader), names(&operator)), (1, 1, 2));
    for path in ["licenses", "product-instances", "alerts", "events", "synchronization", "virtual-accounts"] {
        let at = |account: &str| format!("/api/v1/accounts/{account}/{path}");
        assert_eq!(api.get(&at("TEST"), &reader).status, StatusCode::OK, "{path}");
        // The answer does not reveal whether the account exists.
        for account in ["OTHER", "NOWHERE"] {
            assert_eq!(api.get(&at(account), &own).problem(404), format!("there is no account `{account}`"), "{path}");
        }
        assert_eq!(api.get(&at("NOWHERE"), &operator).problem(404), "there is no account `NOWHERE`");
    }
    for path in ["/api/v1/events", "/api/v1/alerts", "/api/v1/alerts/history"] {
        let seen = api.get(path, &own).ok();
        assert!(seen.as_array().unwrap().iter().all(|row| row["account"] == "TEST"), "{path}: {seen}");
    }
    for path in ["/api/v1/settings", "/api/v1/cluster", "/api/v1/audit", "/api/v1/users"] {
        api.get(path, &own).problem(403);
    }
    for path in ["/api/v1/audit", "/api/v1/users", "/api/v1/api-clients"] {
        assert!(api.get(path, &operator).problem(403).contains("system-operator"), "{path}");
    }
    let tokens = "/api/v1/accounts/TEST/virtual-accounts/Default/tokens";
    assert!(api.get(tokens, &reader).problem(403).contains("read-only"), "a reader sees no secret");
    for (method, path, body) in [
        (Method::POST, tokens, json!({})),
        (Method::POST, "/api/v1/accounts/TEST/virtual-accounts", json!({ "name": "Lab" })),
        (Method::POST, "/api/v1/accounts/TEST/synchronization", Value::Null),
        (Method::POST, "/api/v1/accounts/TEST/api-clients", json!({})),
        (Method::PATCH, "/api/v1/accounts/TEST", json!({ "contact": "Eve" })),
        (Method::DELETE, "/api/v1/accounts/TEST", Value::Null),
    ] {
        api.call(method.clone(), path, &reader, &body).problem(403);
        assert!(method != Method::DELETE || api.call(method, path, &own, &body).problem(403).contains("role"));
    }
}

#[test]
fn a_reader_is_denied_before_a_large_body_is_parsed() {
    let api = Api::new();
    let own = api.token(&["--account", "TEST"]);
    let reader = api.token(&["--account", "TEST", "--role", "read-only"]);
    for (method, path) in [
        (Method::PUT, "groups/staff"),
        (Method::PUT, "groups/staff/external"),
        (Method::POST, "groups/staff/add"),
        (Method::POST, "groups/staff/remove"),
        (Method::POST, "rules/diff"),
        (Method::POST, "rules/apply"),
        (Method::POST, "request-files"),
        (Method::POST, "synchronization/response"),
    ] {
        // Parsing this body shows that it is not JSON.
        let status = |token: &str| {
            let request = Request::builder().method(method.clone()).uri(format!("/api/v1/accounts/TEST/{path}"));
            let request = request.header(AUTHORIZATION, format!("Bearer {token}"));
            api.send(request.header(CONTENT_TYPE, "application/json"), "{").status
        };
        assert_eq!((status(&reader), status(&own)), (StatusCode::FORBIDDEN, StatusCode::BAD_REQUEST), "{path}");
    }
}

#[test]
fn rest_can_change_everything_that_the_command_line_can() {
    let api = Api::new();
    let admin = api.token(&["--server", "--role", "system-administrator"]);
    let mut new = json!({ "name": "NEW", "smartAccount": "S", "virtualAccount": "X", "contact": "x".repeat(257) });
    assert!(api.post("/api/v1/accounts", &admin, &new).problem(400).contains("at most 256"));
    new["contact"] = json!("Ann, 555 0100");
    assert!(api.post("/api/v1/accounts", &admin, &new).ok()["id"].is_u64());
    assert_eq!(api.get("/api/v1/accounts?search=555", &admin).ok()[0]["contact"], new["contact"]);
    assert!(api.post("/api/v1/accounts", &admin, &new).problem(409).contains("already is an account"));
    api.post("/api/v1/accounts/NEW/approve", &admin, &Value::Null).ok();
    assert_eq!(api.get("/api/v1/accounts/NEW", &admin).ok()["status"], "active");
    let set = |body: Value| api.call(Method::PATCH, "/api/v1/accounts/NEW", &admin, &body);
    assert_eq!(set(json!({ "contact": "Bob" })).ok()["contact"], "Bob");
    assert_eq!(set(json!({})).problem(400), "contact is needed");
    assert_eq!(set(json!({ "contact": "" })).ok()["contact"], "");
    api.post("/api/v1/accounts/NEW/deactivate", &admin, &json!({ "reason": "over" })).ok();
    api.post("/api/v1/accounts/NEW/activate", &admin, &Value::Null).ok();
    api.call(Method::DELETE, "/api/v1/accounts/NEW", &admin, &Value::Null).ok();
    api.get("/api/v1/accounts/NEW", &admin).problem(404);

    let vas = "/api/v1/accounts/TEST/virtual-accounts";
    api.post(vas, &admin, &json!({ "name": "Lab" })).ok();
    api.call(Method::PUT, &format!("{vas}/Lab"), &admin, &json!({ "name": "Laboratory" })).ok();
    let move_some = json!({ "license": "ENH", "from": "Default", "to": "Laboratory", "quantity": 4 });
    api.post("/api/v1/accounts/TEST/licenses/transfer", &admin, &move_some).ok();
    let found = api.get("/api/v1/accounts/TEST/licenses?search=enhanced&virtualAccount=Laboratory", &admin).ok();
    assert_eq!(found.as_array().unwrap().len(), 1);
    assert_eq!((&found[0]["purchased"], &found[0]["billing"]), (&json!(4), &json!("prepaid")));

    api.post("/api/v1/accounts/TEST/licenses/labels", &admin, &json!({ "license": "ENH", "add": ["voice"] })).ok();
    let found = api.get("/api/v1/accounts/TEST/licenses?labels=voice&virtualAccount=Default", &admin).ok();
    assert_eq!((found.as_array().unwrap().len(), &found[0]["labels"]), (1, &json!(["voice"])));
    assert_eq!(api.get("/api/v1/accounts/TEST/licenses?labels=none", &admin).ok(), json!([]));
    let bad = json!({ "license": "ENH", "add": ["a,b"] });
    assert!(api.post("/api/v1/accounts/TEST/licenses/labels", &admin, &bad).problem(400).contains("no comma"));

    api.products(&admin, 3);
    let at = "/api/v1/accounts/TEST/product-instances";
    let first = api.get(&format!("{at}?limit=2"), &admin).ok();
    let second = api.get(&format!("{at}?limit=2&after={}", first[1]["id"]), &admin).ok();
    let serials = |page: &Value| -> Vec<String> {
        page.as_array().unwrap().iter().map(|i| i["serialNumber"].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!([serials(&first), serials(&second)].concat(), ["SN0", "SN1", "SN2"]);
    assert_eq!(serials(&api.get(&format!("{at}?search=Router-0"), &admin).ok()), ["SN0"]);
    api.get(&format!("{at}?after=x"), &admin).problem(400);
    let id = &first[0]["id"];
    let moved = api.post(&format!("{at}/{id}/transfer"), &admin, &json!({ "virtualAccount": "Laboratory" })).ok();
    assert_eq!((&moved["virtualAccount"], &moved["licenses"][0]["count"]), (&json!("Laboratory"), &json!(8)));
    assert_eq!(api.get(&format!("{at}/router-0"), &admin).ok(), moved);
    let set = |body: Value| api.call(Method::PATCH, &format!("{at}/router-0"), &admin, &body);
    assert_eq!(set(json!({ "location": "Berlin, rack 7" })).ok()["location"], "Berlin, rack 7");
    assert_eq!(serials(&api.get(&format!("{at}?search=rack%207"), &admin).ok()), ["SN0"]);
    assert!(set(json!({ "location": "a\nb" })).problem(400).contains("control character"));
    assert_eq!(set(json!({ "location": "" })).ok()["location"], "");
    assert!(
        api.get(&format!("/api/v1/accounts/OTHER/product-instances/{id}"), &admin).problem(404).contains("no product")
    );
    api.call(Method::DELETE, &format!("{at}/{id}"), &admin, &Value::Null).ok();
    api.get(&format!("{at}/{id}"), &admin).problem(404);

    let token = api.post("/api/v1/accounts/TEST/virtual-accounts/Default/tokens", &admin, &json!({})).ok();
    let udi = Udi { pid: "CALLS".into(), sn: "SN8".into() };
    let devices = vec![Device { udi: udi.into(), host_name: None }];
    api.node.register_for(token["tokenInfo"]["token"].as_str().unwrap(), "SN7", devices);
    let found = api.get(&format!("{at}?search=SN7"), &admin).ok();
    assert_eq!(found[0]["devices"], json!([{ "pid": "CALLS", "serialNumber": "SN8", "hostName": null }]));
    // A product may use the id of another one as its name.
    api.node.register(token["tokenInfo"]["token"].as_str().unwrap(), "SN9", Some("999999"), 1);
    api.call(Method::DELETE, &format!("{at}/999999"), &admin, &Value::Null).problem(404);

    let alert = api.get("/api/v1/alerts", &admin).ok()[0].clone();
    let which = json!({ "kind": alert["kind"], "source": alert["source"] });
    let seen = api.post("/api/v1/alerts/acknowledge", &admin, &which).ok();
    assert_eq!((&seen["acknowledged"], &seen["message"]), (&json!(true), &alert["message"]));
    let alerts = api.get("/api/v1/alerts", &admin).ok();
    assert!(alerts.as_array().unwrap().iter().any(|a| a["source"] == alert["source"] && a["acknowledged"] == true));
    let past = api.get("/api/v1/alerts/history", &admin).ok();
    let first = past.as_array().unwrap().last().unwrap();
    assert_eq!((&first["kind"], &first["messageType"]), (&json!("account-pending"), &json!("Account Pending")));
    assert!(first["clearedBy"].is_string(), "{past}");
    assert_eq!(api.get("/api/v1/alerts/history?search=nothing%20of%20it", &admin).ok(), json!([]));
    let severe = api.get("/api/v1/alerts/history?severity=informational", &admin).ok();
    assert!(severe.as_array().unwrap().iter().all(|past| past["severity"] == "informational"));
    assert!(api.get("/api/v1/accounts/TEST/alerts/history", &admin).ok()[0]["cleared"].is_string());
    let liked = json!({ "rows": 100, "start": "administration", "timeZone": "Asia/Kolkata", "live": false });
    let preferences = "/api/v1/users/admin/preferences";
    api.call(Method::PUT, preferences, &admin, &liked).ok();
    let users = api.get("/api/v1/users", &admin).ok();
    assert!(
        users.as_array().unwrap().iter().any(|user| user["name"] == "admin" && user["preferences"] == liked),
        "{users}"
    );
    let mut nowhere = liked.clone();
    nowhere["timeZone"] = json!("Europe/Nowhere");
    assert!(api.call(Method::PUT, preferences, &admin, &nowhere).problem(400).contains("no time zone"));
    let clock = api.get("/api/v1/clock", &admin).ok();
    assert_eq!((&clock["inDoubt"], &clock["stateTime"]), (&json!(false), &clock["clock"]));
    let time = json!({ "time": clock["clock"] });
    assert!(api.post("/api/v1/clock/accept", &admin, &time).problem(409).contains("nothing to accept"));
    api.post("/api/v1/clock/accept", &admin, &json!({ "time": "soon" })).problem(400);
    assert!(api.post("/api/v1/accounts/TEST/synchronization", &admin, &Value::Null).problem(502).contains("central"));
    assert_eq!(api.get("/api/v1/accounts/TEST/synchronization", &admin).ok()["outstanding"], true);

    let ann = json!({ "name": "ann", "password": "secret words", "role": "system-operator" });
    let made = api.post("/api/v1/users", &admin, &ann).ok();
    assert_eq!((&made["role"], &made["mustChangePassword"]), (&json!("system-operator"), &json!(true)));
    api.call(Method::PUT, "/api/v1/users/ann/disabled", &admin, &json!({ "disabled": true })).ok();
    let role = json!({ "role": "local-account-administrator", "accounts": ["TEST"] });
    api.call(Method::PUT, "/api/v1/users/ann/role", &admin, &role).ok();
    api.call(Method::PUT, "/api/v1/users/ann/password", &admin, &json!({ "password": "short" })).problem(400);
    let factor = "/api/v1/users/ann/second-factor";
    let made = api.post(factor, &admin, &Value::Null).ok();
    assert!(made["uri"].as_str().unwrap().contains(made["secret"].as_str().unwrap()));
    assert!(api.call(Method::PUT, factor, &admin, &json!({ "code": "12345x" })).problem(403).contains("wrong"));
    let sealer = api.node.parts(Route::Here).sealer.as_ref()().unwrap();
    let state = raft::Ledger::state(&*api.node.ledger);
    let seed = Seed::open(&sealer, &state.user("ann").unwrap().totp.clone().unwrap().seed).unwrap();
    let code = seed.code(fake::now().0 / 30_000);
    api.call(Method::PUT, factor, &admin, &json!({ "code": code })).ok();
    api.call(Method::DELETE, "/api/v1/users/ann/sessions", &admin, &Value::Null).ok();
    let users = api.get("/api/v1/users", &admin).ok();
    let ann = users.as_array().unwrap().iter().find(|u| u["name"] == "ann").unwrap();
    assert_eq!(ann["secondFactor"], true);
    api.call(Method::DELETE, factor, &admin, &Value::Null).ok();
    assert!(
        api.call(Method::DELETE, factor, &admin, &Value::Null).problem(404).contains("no two-factor authentication")
    );
    let users = api.get("/api/v1/users?disabled=true&role=local-account-administrator&role=read-only", &admin).ok();
    assert_eq!((users.as_array().unwrap().len(), &users[0]["accounts"]), (1, &json!(["TEST"])));
    assert!(!users.to_string().contains("argon2"), "{users}");
    api.call(Method::DELETE, "/api/v1/users/ann", &admin, &Value::Null).ok();

    let made = api.post("/api/v1/accounts/TEST/api-clients", &admin, &json!({ "description": "monitoring" })).ok();
    let of_server = api.post("/api/v1/api-clients", &admin, &json!({})).ok();
    let listed = api.get("/api/v1/api-clients", &admin).ok();
    let role = |made: &Value| {
        let known = listed.as_array().unwrap().iter().find(|c| c["id"] == made["id"]).unwrap();
        known["role"].as_str().unwrap().to_owned()
    };
    assert_eq!((role(&made).as_str(), role(&of_server).as_str()), ("local-account-administrator", "read-only"));
    let id = made["id"].as_str().unwrap();
    api.call(Method::DELETE, &format!("/api/v1/api-clients/{id}"), &admin, &Value::Null).ok();
    assert_eq!(api.get("/api/v1/accounts/TEST/api-clients", &admin).ok(), json!([]));

    let message = json!({ "value": "Staff only." });
    api.call(Method::PUT, "/api/v1/settings/message-of-the-day", &admin, &message).ok();
    let long = json!({ "value": "x".repeat(501) });
    api.call(Method::PUT, "/api/v1/settings/message-of-the-day", &admin, &long).problem(400);
    let set = json!({ "value": "https://central.example.com" });
    api.call(Method::PUT, "/api/v1/settings/central-url", &admin, &set).ok();
    api.call(Method::PUT, "/api/v1/settings/centrl-url", &admin, &set).problem(404);
    assert_eq!(api.get("/api/v1/cluster", &admin).ok()["cluster"], "normal");
    let audit = api.get("/api/v1/audit?limit=1000", &admin).ok();
    let last = audit.as_array().unwrap().last().unwrap();
    assert_eq!(last["detail"], "central-url: (none) → https://central.example.com");
    assert!(last["actor"].as_str().unwrap().starts_with("api client "));
}

/// Every list has its own pages, orders, search and filters. The error for an unknown one names those that exist.
#[test]
fn lists_can_be_searched_filtered_sorted_and_paged() {
    let api = Api::new();
    let admin = api.token(&["--server", "--role", "system-administrator"]);
    api.products(&admin, 5);
    let vas = "/api/v1/accounts/TEST/virtual-accounts";
    api.post(vas, &admin, &json!({ "name": "Lab" })).ok();
    let move_some = json!({ "license": "ENH", "from": "Default", "to": "Lab", "quantity": 4 });
    api.post("/api/v1/accounts/TEST/licenses/transfer", &admin, &move_some).ok();
    let column = |path: &str, rows: &str, column: &str| -> Vec<String> {
        let answer = api.get(path, &admin).ok();
        let rows = if rows.is_empty() { answer } else { answer[rows].clone() };
        rows.as_array().unwrap().iter().map(|row| row[column].to_string().replace('"', "")).collect()
    };
    let test = "/api/v1/accounts/TEST";

    let instances = |query: &str| column(&format!("{test}/product-instances?{query}"), "", "serialNumber");
    assert_eq!(instances("sort=name"), ["SN0", "SN1", "SN2", "SN3", "SN4"], "router-0 comes before the devices");
    assert_eq!(instances("sort=-name&limit=2&offset=1"), ["SN3", "SN2"]);
    assert_eq!(instances("sort=-lastContact&limit=1"), ["SN4"]);
    assert_eq!(instances("search=udi_sn:sn3"), ["SN3"]);
    assert_eq!(instances("search=PRIME&limit=2"), ["SN0", "SN1"]);
    assert_eq!(instances("inCompliance=false&productType=Prime&offset=4"), ["SN4"]);
    assert!(instances("inCompliance=true").is_empty() && instances("productType=prime").is_empty());
    assert!(instances("virtualAccount=Lab").is_empty());
    let page = api.get(&format!("{test}/product-instances?search=sn&limit=1&offset=3"), &admin).ok();
    assert_eq!(instances(&format!("search=sn&after={}", page[0]["id"])), ["SN4"]);
    let wrong = api.get(&format!("{test}/product-instances?sort=size"), &admin).problem(400);
    assert!(wrong.contains("sort is one of registered, name, productType"), "{wrong}");

    let licenses = |query: &str| column(&format!("{test}/licenses?{query}"), "", "virtualAccount");
    assert_eq!(
        (licenses("sort=balance"), licenses("sort=-purchased")),
        (vec!["Default".into(), "Lab".into()], licenses(""))
    );
    assert_eq!(
        (licenses("sort=-balance&limit=1"), licenses("status=in-compliance")),
        (vec!["Lab".into()], vec!["Lab".into()])
    );
    assert_eq!(licenses("status=out-of-compliance&search=enh"), ["Default"]);
    for text in ["default", "Insufficient+Licenses"] {
        assert_eq!(licenses(&format!("search={text}")), ["Default"], "{text}");
    }

    // Enhanced covers Essential, and Lab has spare Enhanced licenses.
    let made = api.post(&format!("{vas}/Lab/tokens"), &admin, &json!({})).ok();
    api.node.register_using(made["tokenInfo"]["token"].as_str().unwrap(), "SN9", None, "ESS", 3);
    for license in ["ESS", "UC%20Manager%20Enhanced"] {
        let shown = api.get(&format!("{test}/licenses/{license}"), &admin).ok();
        let loan = json!({
            "virtualAccount": "Lab", "from": "UC Manager Enhanced", "to": "UC Manager Essential", "count": 3,
            "lacked": 3, "spare": 4, "rules": ["UC Manager Essential", "UC Manager Enhanced"]
        });
        assert_eq!(shown["loans"], json!([loan]));
        let rows = shown["licenses"].as_array().unwrap().iter();
        let of_lab: Vec<&Value> =
            rows.filter(|row| row["virtualAccount"] == "Lab").map(|r| &r["substitution"]).collect();
        assert_eq!(of_lab, [&json!(if license == "ESS" { 3 } else { -3 })]);
    }
    api.get(&format!("{test}/licenses/NONE"), &admin).problem(404);

    let today = machine::date(fake::now());
    let usage = |query: &str| {
        let days = api.get(&format!("{test}/usage?{query}"), &admin).ok();
        // At midnight there may be one more.
        let last = days.as_array().unwrap().last().unwrap().clone();
        assert!(last["date"].as_str().unwrap() >= today.as_str(), "{days}");
        let number = |member: &str| last[member].as_i64().unwrap();
        (number("purchased"), number("peakInUse"), number("lowestBalance"), number("outOfCompliance"))
    };
    // All of Enhanced. 3 of them replace Essential, and the products in Default use 40 although only 6 are left.
    assert_eq!(usage("license=ENH"), (10, 40, -34, 1));
    assert_eq!(usage("license=ENH&virtualAccount=Lab&days=400"), (4, 0, 1, 0));
    assert_eq!(usage("days=1"), (10, 43, -34, 1));
    assert!(api.get(&format!("{test}/usage?days=0"), &admin).problem(400).contains("1 to 400 days"));
    assert!(api.get(&format!("{test}/usage?days=401"), &admin).problem(400).contains("1 to 400 days"));
    api.get(&format!("{test}/usage?days=many"), &admin).problem(400);
    api.get(&format!("{test}/usage?license=NONE"), &admin).problem(404);
    api.get(&format!("{test}/usage?virtualAccount=NONE"), &admin).problem(404);
    assert_eq!(api.get("/api/v1/accounts/OTHER/usage?license=ESS", &admin).ok(), json!([]));

    let accounts = |query: &str| column(&format!("/api/v1/accounts?{query}"), "", "name");
    assert_eq!(
        (accounts(""), accounts("sort=-name&limit=1")),
        (vec!["OTHER".into(), "TEST".into()], vec!["TEST".into()])
    );
    assert_eq!(
        (accounts("search=oth"), accounts("sort=-productInstances&limit=1")),
        (vec!["OTHER".into()], vec!["TEST".into()])
    );
    assert!(accounts("status=rejected").is_empty());
    assert_eq!(column(&format!("{vas}?sort=-name&search=a"), "", "name"), ["Lab", "Default"]);

    let tokens = |query: &str| column(&format!("{vas}/Lab/tokens?{query}"), "tokens", "description");
    for (description, days) in [("branch", 9), ("attic", 3)] {
        let new = json!({ "description": description, "expiresAfterDays": days });
        api.post(&format!("{vas}/Lab/tokens"), &admin, &new).ok();
    }
    assert_eq!(
        (tokens(""), tokens("search=BRAN")),
        (vec!["".into(), "branch".into(), "attic".into()], vec!["branch".into()])
    );
    assert_eq!(tokens("sort=expirationDate&limit=2"), ["attic", "branch"]);
    assert!(tokens("status=REVOKED").is_empty() && tokens("offset=2&limit=1&status=ACTIVE") == ["attic"]);

    let alerts = |query: &str| column(&format!("/api/v1/alerts?{query}"), "", "source");
    assert_eq!(
        (alerts("search=default/ENH"), alerts("acknowledged=true")),
        (vec!["TEST/Default/ENH".into()], Vec::new())
    );
    assert_eq!(alerts("severity=major&sort=-raised&limit=1"), ["TEST/Default/ENH"]);
    let events = |query: &str| column(&format!("{test}/events?{query}"), "", "kind");
    assert_eq!(events("sort=-time&limit=1"), ["token-created"]);
    assert_eq!(events("search=instance-registered").len(), 6);
    assert!(events("severity=major&search=token").is_empty());

    let request = Request::get("/api/v1/events?limit=2").header(AUTHORIZATION, format!("Bearer {admin}"));
    let request = request.extension(Peer("192.0.2.7:50000".parse().unwrap())).body(Body::empty()).unwrap();
    let head = api.node.runtime.block_on(api.router.clone().oneshot(request)).unwrap();
    let total: usize = head.headers()["x-total-count"].to_str().unwrap().parse().unwrap();
    assert!(total > 10, "{total}");
    for path in ["/api/v1/accounts", vas, "/api/v1/alerts", "/api/v1/events"] {
        assert!(api.get(&format!("{path}?sort=size"), &admin).problem(400).contains("sort is one of"), "{path}");
        assert!(api.get(&format!("{path}?limit=0"), &admin).problem(400).contains("limit is 1 to 1000"), "{path}");
    }
}

impl Api {
    /// Adds the pages of the node, and returns the cookie of a signed-in administrator.
    fn with_pages(self, token: &str) -> (Self, &'static str) {
        let ann = json!({
            "name": "ann", "role": "system-administrator", "password": "four unrelated words",
            "mustChangePassword": false
        });
        self.post("/api/v1/users", token, &ann).ok();
        let (id, user, source) = (sha256(b"session"), "ann".to_owned(), "192.0.2.7".to_owned());
        let session = self.node.ledger.propose(0, "ann", Command::BeginSession { id, user, source });
        assert_eq!(self.node.runtime.block_on(session).unwrap(), Outcome::Done);
        let pages = pages::router(PagesContext {
            ledger: self.node.ledger.clone(),
            service: Service::new(self.node.parts(Route::Here)),
            host: Arc::new(Host::new("/".into())),
            serving: Arc::new(|| true),
            retired: false,
            clock: Arc::new(fake::now),
            vip_url: Arc::new(|| None),
            password_hash: Arc::new(|_| None),
            sealer: Arc::new(|| None),
        });
        (Self { router: pages.merge(self.router.clone()), ..self }, "__Host-licraft=session")
    }
}

/// For each list: the field that identifies a row, and search texts with their number of rows. Some are page texts.
#[test]
fn a_search_finds_the_same_on_pages_by_rest_and_on_the_command_line() {
    let api = Api::new();
    let admin = api.token(&["--server", "--role", "system-administrator"]);
    api.products(&admin, 3);
    // Pages and the command line show all accounts at once, but REST shows only one.
    api.node.run(&["account", "delete", "OTHER", "--yes"]).success();
    let (api, cookie) = api.with_pages(&admin);
    let test = "/api/v1/accounts/TEST";
    for (list, page, rest, key, searches) in [
        ("account", "/accounts", "/api/v1/accounts".to_owned(), "name", [("tes", 1), ("Active", 1), ("inactive", 0)]),
        ("license", "/licenses", format!("{test}/licenses"), "tag", [("DEFAULT", 1), ("Prepaid", 1), ("Usage", 0)]),
        (
            "instance",
            "/product-instances",
            format!("{test}/product-instances"),
            "serialNumber",
            [("ROUTER-0", 1), ("Out of Compliance", 2), ("default", 3)],
        ),
        ("user", "/users", "/api/v1/users".to_owned(), "name", [("ADM", 1), ("active", 0), ("off", 0)]),
        (
            "virtual-account",
            "/inventory",
            format!("{test}/virtual-accounts"),
            "name",
            [("def", 1), ("test", 1), ("missing", 0)],
        ),
        (
            "alert",
            "/alerts",
            "/api/v1/alerts".to_owned(),
            "source",
            [("default/enh", 1), ("Insufficient Licenses", 1), ("nothing", 0)],
        ),
        (
            "event",
            "/event-log",
            "/api/v1/events".to_owned(),
            "kind",
            [("Instance-Registered", 3), ("token-created", 1), ("nothing", 0)],
        ),
    ] {
        for (text, count) in searches {
            let query: String = url::form_urlencoded::byte_serialize(text.as_bytes()).collect();
            let found = api.get(&format!("{rest}?search={query}"), &admin).ok();
            let found = found.as_array().unwrap();
            assert_eq!(found.len(), count, "{list} {text}: {found:?}");

            let printed = api.node.run(&[list, "list", "--search", text, "-o", "json"]).success();
            let printed = serde_json::Deserializer::from_slice(&printed.get_output().stdout).into_iter::<Value>();
            // Events are printed as one object per line.
            let printed = printed.flat_map(|value| match value.unwrap() {
                Value::Array(rows) => rows,
                row => vec![row],
            });
            assert_eq!(&printed.collect::<Vec<_>>(), found, "{list} {text}");

            // Some of these columns are shown only on request.
            let columns = "col=Tag&col=Serial+number&col=Source&col=Name";
            let shown = api.send(Request::get(format!("{page}?q={query}&{columns}")).header(COOKIE, cookie), "");
            assert_eq!(shown.status, StatusCode::OK, "{page} {text}");
            let rows = shown.text.split("<tbody>").nth(1).and_then(|rest| rest.split("</tbody>").next());
            let rows: Vec<&str> = rows.unwrap_or_default().split("<tr>").skip(1).collect();
            assert_eq!(rows.len(), count, "{page} {text}: {}", shown.text);
            for row in found {
                let value = row[key].as_str().unwrap();
                assert!(rows.iter().any(|row| row.contains(value)), "{page} {text}: {value}");
            }
        }
    }
}

#[test]
fn a_repeated_request_is_carried_out_only_once() {
    let api = Api::new();
    let token = api.token(&["--server", "--role", "system-administrator"]);
    let vas = "/api/v1/accounts/TEST/virtual-accounts";
    let send = |key: &str, method: Method, path: &str, body: Value| {
        let request = Request::builder().method(method).uri(path).header(AUTHORIZATION, format!("Bearer {token}"));
        let request = request.header(CONTENT_TYPE, "application/json").header("Idempotency-Key", key);
        api.send(request, &if body.is_null() { String::new() } else { body.to_string() })
    };
    let create = |key: &str, name: &str| send(key, Method::POST, vas, json!({ "name": name }));
    let first = create("order 7", "Lab").ok();
    assert_eq!(create("order 7", "Lab").ok(), first);
    assert_eq!(create("\"order 7\"", "Lab").ok(), first);
    // This stores the key with its quotes, as earlier releases did.
    let earlier = create(r#""\"old\"""#, "Cellar").ok();
    assert_eq!(create("old", "Cellar").ok(), earlier);
    assert_eq!(create("\"old\"", "Cellar").ok(), earlier);
    assert!(create("order 8", "Lab").problem(409).contains("Lab"));
    create("", "Other").problem(400);

    // This also applies if the first request has deleted the object of the second one, or if
    // the answer is created again.
    api.products(&token, 1);
    let product = api.node.ledger.state().instances(None).next().unwrap().id;
    let product = format!("/api/v1/accounts/TEST/product-instances/{product}");
    let client = format!("/api/v1/api-clients/{}", api.client(&["--account", "TEST"]).0);
    api.post("/api/v1/users", &token, &json!({ "name": "ann", "password": "four unrelated words" })).ok();
    for (method, path, body) in [
        (Method::PUT, format!("{vas}/Lab"), json!({ "name": "Attic" })),
        (Method::POST, format!("{vas}/Attic/tokens"), json!({})),
        (Method::POST, "/api/v1/accounts/TEST/registration-tokens".into(), json!({ "virtualAccount": "Attic" })),
        (Method::DELETE, product, Value::Null),
        (Method::DELETE, client, Value::Null),
        (Method::DELETE, "/api/v1/users/ann".into(), Value::Null),
    ] {
        let key = format!("{method} {path}");
        let [first, second] = [(); 2].map(|()| send(&key, method.clone(), &path, body.clone()).ok());
        assert_eq!(first, second, "{key}");
    }
    assert_eq!(api.node.ledger.state().check(), Vec::<String>::new());
}

#[test]
fn every_error_is_a_problem_with_a_reason() {
    let api = Api::new();
    let token = api.token(&["--account", "TEST"]);
    assert!(api.get("/api/v1/nothing", &token).problem(404).contains("openapi.json"));
    assert!(api.call(Method::PATCH, "/api/v1/accounts", &token, &Value::Null).problem(405).contains("other methods"));
    let post = |kind: &str, body: &str| {
        let request = Request::post("/api/v1/accounts").header(AUTHORIZATION, format!("Bearer {token}"));
        api.send(request.header(CONTENT_TYPE, kind), body)
    };
    assert!(post("text/plain", "{}").problem(415).contains("application/json"));
    post("application/json", "{").problem(400);
    assert!(post("application/json", &format!("[\"{}\"]", "x".repeat(70_000))).problem(413).contains("65536 bytes"));
    api.serving.store(false, Ordering::Relaxed);
    let answer = api.get("/api/v1/accounts", &token);
    assert_eq!(answer.header("retry-after"), "1");
    assert!(answer.problem(503).contains("Standby"));
}

impl Api {
    /// Serves the API over HTTP for other programs. Returns its base URL.
    fn serve(&self) -> String {
        let listener = self.node.runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        let router = self.router.clone().layer(axum::Extension(Peer("192.0.2.7:50000".parse().unwrap())));
        self.node.runtime.spawn(async move { axum::serve(listener, router).await.unwrap() });
        format!("http://{address}")
    }
}

/// The output of a program, which must have succeeded.
pub fn said(program: &mut Process) -> String {
    let output = program.output().unwrap();
    let said = format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{program:?}\n{said}");
    said
}

/// Compares the API with its description: no server error, and no answer that is not described.
#[test]
#[ignore = "long: a fuzzer"]
fn the_schema_fuzzer_finds_no_failure_and_no_undescribed_answer() {
    let environment = tools::python(SCHEMATHESIS);
    let api = Api::new();
    let token = api.token(&["--server", "--role", "system-administrator"]);
    api.products(&token, 3);
    let base = api.serve();
    let examples = if testkit::all() { "100" } else { "15" };
    // With these values, most requests find an object, and none waits longer for an event than the
    // fuzzer waits for an answer.
    let given = "[parameters]\n\"path.account\" = \"TEST\"\n\"path.va\" = \"Default\"\n\"query.wait\" = 0\n";
    std::fs::write(api.node.dir.path().join("schemathesis.toml"), given).unwrap();
    let said = said(
        Process::new(environment.join("bin/schemathesis"))
            .current_dir(api.node.dir.path())
            .args(["run", &format!("{base}/api/v1/openapi.json"), "--no-color", "--seed", "7"])
            .args(["--header", &format!("Authorization: Bearer {token}"), "--max-examples", examples])
            .args(["--checks", "not_a_server_error,status_code_conformance,content_type_conformance"])
            .args(["--checks", "response_schema_conformance,response_headers_conformance,unsupported_method"])
            // There is no central to answer this, so 502 is right.
            .args(["--exclude-name", "POST /api/v1/accounts/{account}/synchronization"])
            // It would revoke its own client, and then receive only 401.
            .args(["--exclude-name", "DELETE /api/v1/api-clients/{id}"]),
    );
    let tested: u32 = said.split_once("Tested: ").unwrap().1.split_whitespace().next().unwrap().parse().unwrap();
    assert!(said.contains(&format!("Selected: {tested}/{}", tested + 2)), "only two are excluded: {said}");
    assert!(api.node.ledger.state().check().is_empty());
}

/// A client program that is generated only from the description.
const CLIENT: &str = r#"
import sys
from licraft_client import AuthenticatedClient
from licraft_client.api.accounts import accounts_list, accounts_request, accounts_show
from licraft_client.api.licenses import licenses_list
from licraft_client.models import AccountStatus, AccountsRequestBody

client = AuthenticatedClient(base_url=sys.argv[1], token=sys.argv[2], raise_on_unexpected_status=True)
made = accounts_request.sync(client=client, body=AccountsRequestBody(name="NEW", smart_account="S", virtual_account="New"))
assert made.status == AccountStatus.REQUESTED and made.requested.tzinfo, made
assert accounts_show.sync("id:%d" % made.id, client=client) == made
assert [account.name for account in accounts_list.sync(client=client, sort="-id", limit=1)] == ["NEW"]
[license] = licenses_list.sync("TEST", client=client, search="default")
print(license.license_, license.balance)
"#;

#[test]
#[cfg_attr(not(feature = "system-tests"), ignore = "needs PyPI or npm: tests/run --system")]
fn other_tools_read_the_description_and_generate_a_client() {
    let api = Api::new();
    let token = api.token(&["--server", "--role", "system-administrator"]);
    let mut python = generated_client(&api.get("/api/v1/openapi.json", &token).text, api.node.dir.path());
    assert_eq!(said(python.args(["-c", CLIENT, &api.serve(), &token])), "UC Manager Enhanced 10\n");
}

/// Gives an OpenAPI document to a validator, a linter and a generator. Returns a Python that has the client.
pub fn generated_client(description: &str, dir: &std::path::Path) -> Process {
    let (file, client) = (dir.join("openapi.json"), dir.join("client"));
    std::fs::write(&file, description).unwrap();
    let environment = tools::python(VALIDATOR);
    said(Process::new(environment.join("bin/openapi-spec-validator")).arg(&file));
    let program = tools::node(LINTER, "redocly");
    let linted = said(
        Process::new(program)
            .envs([("REDOCLY_TELEMETRY", "off"), ("REDOCLY_SUPPRESS_UPDATE_NOTICE", "true")])
            .arg("lint")
            .arg(&file),
    );
    assert!(linted.contains("Your API description is valid") && !linted.contains("warning"), "{linted}");
    let environment = tools::python(GENERATOR);
    let made = said(
        Process::new(environment.join("bin/openapi-python-client"))
            .args(["generate", "--meta", "none", "--path"])
            .arg(&file)
            .arg("--output-path")
            .arg(client.join("licraft_client")),
    );
    assert!(!made.contains("Unable to"), "{made}");
    let mut python = Process::new(environment.join("bin/python"));
    python.env("PYTHONPATH", &client);
    python
}

/// Requests exactly as public monitoring plug-ins, playbooks and registration scripts send them.
#[test]
fn scripts_for_the_incumbent_still_work() {
    let api = Api::new();
    let (id, secret) = api.client(&["--account", "TEST"]);
    let tokens = "/api/v1/accounts/TEST/virtual-accounts/Default/tokens";

    // A playbook waits until this returns 403, and then requests tokens with numbers as text.
    let basic = Request::get(format!("/backend{tokens}")).header(AUTHORIZATION, "Basic YWRtaW46YWRtaW4=");
    assert_eq!(api.send(basic, "").status, StatusCode::FORBIDDEN);
    let asked = json!({ "grant_type": "client_credentials", "client_id": id, "client_secret": secret });
    let token = api.post("/backend/oauth/token", "", &asked).ok()["access_token"].as_str().unwrap().to_owned();
    let new = json!({ "description": "lab", "expiresAfterDays": "365", "exportControlled": "Allowed" });
    let made = api.post(&format!("/backend{tokens}"), &token, &new).ok();
    assert_eq!((&made["status"], &made["tokenInfo"]["exportControl"]), (&json!("SUCCESS"), &json!("Allowed")));

    // A spreadsheet has floats and empty cells. Its script registers devices with the first token of the list.
    for days in [json!(30.0), json!(""), json!("30")] {
        let new =
            json!({ "description": "row", "expiresAfterDays": days, "exportControlled": "Not Allowed", "limit": 50 });
        assert!(api.post(tokens, &token, &new).ok()["tokenInfo"]["token"].is_string(), "{days}");
    }
    let first = || api.get(tokens, &token).ok()["tokens"][0]["token"].clone();
    assert_eq!(first(), made["tokenInfo"]["token"], "the one that is valid longest");
    api.post(&format!("{tokens}/revoke"), &token, &json!({ "tokens": [first()] })).ok();
    assert_ne!(first(), made["tokenInfo"]["token"], "a revoked one is not shown");

    // Monitoring requests everything at once.
    let licenses = api.post("/api/v1/accounts/TEST/licenses", &token, &json!({ "limit": -1 })).ok();
    assert_eq!(licenses["licenses"][0]["status"], "In Compliance");

    // Scripts transfer licenses and create virtual accounts with the same calls as for the vendor's service.
    let vas = "/api/v1/accounts/TEST/CUSTOMER/virtual-accounts";
    let new = json!({ "name": "Lab", "description": "", "isDefault": "false", "commerceAccessLevel": "PUBLIC" });
    assert_eq!(api.post(vas, &token, &new).ok()["status"], "SUCCESS");
    assert_eq!(api.get(vas, &token).ok()["virtualAccounts"][1]["name"], "Lab");
    for (path, name) in [(vas, "One"), ("/backend/api/v1/accounts/TEST/virtual-accounts", "Two")] {
        let form = Request::post(path).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let form = form.header(AUTHORIZATION, format!("Bearer {token}"));
        assert!(api.send(form, &format!("name=Site+{name}&description=x")).status.is_success(), "{path}");
        assert!(api.get(vas, &token).ok().to_string().contains(&format!("Site {name}")));
    }
    let transfer = |quantity: u64| {
        let part = json!({
            "license": "UC Manager Enhanced", "licenseType": "PERPETUAL", "quantity": quantity, "targetVirtualAccount": "Lab"
        });
        let path = "/api/v1/accounts/TEST/virtual-accounts/Default/licenses/transfer";
        api.post(path, &token, &json!({ "licenses": [part] })).ok()["status"].clone()
    };
    assert_eq!((transfer(4), transfer(400)), (json!("SUCCESS"), json!("ERROR")));
}

#[test]
fn synchronization_is_scheduled_and_exchanged_as_files() {
    let api = Api::new();
    let (server, mine) = (api.token(&["--server", "--role", "system-operator"]), api.token(&["--account", "OTHER"]));
    let of = |account: &str, what: &str| format!("/api/v1/accounts/{account}/synchronization/{what}");
    let all = api.get("/api/v1/synchronization", &server).ok();
    let accounts: Vec<_> = all.as_array().unwrap().iter().map(|row| row["account"].as_str().unwrap()).collect();
    assert_eq!(accounts, ["OTHER", "TEST"]);
    assert_eq!(api.get("/api/v1/synchronization", &mine).ok().as_array().unwrap().len(), 1);

    let put = |body: Value| api.call(Method::PUT, &of("TEST", "schedule"), &server, &body);
    for (body, words) in [
        (json!({ "every": "daily", "minute": 210 }), "daily at 03:30 UTC"),
        (json!({ "every": "weekly", "weekday": 0, "minute": 0 }), "on Mondays at 00:00 UTC"),
        (json!({ "every": "monthly", "day": 28, "minute": 1439 }), "on day 28 of each month at 23:59 UTC"),
        (json!({ "every": "off" }), "only when asked"),
    ] {
        assert_eq!(put(body).ok()["schedule"], words);
    }
    let bad = [json!({ "every": "daily", "minute": 1440 }), json!({ "every": "never" }), json!({ "every": "monthly" })];
    for body in bad {
        put(body).problem(400);
    }
    api.call(Method::PUT, &of("TEST", "schedule"), &mine, &json!({ "every": "off" })).problem(404);

    let exported = api.post(&of("TEST", "request"), &server, &Value::Null).ok();
    assert_eq!((&exported["number"], &exported["document"]), (&json!(1), &json!("a request")));
    assert_eq!(api.post(&of("TEST", "request"), &server, &Value::Null).ok(), exported, "the same request again");
    let import = |account: &str, token: &str, document: &str, dry_run: bool| {
        api.post(&of(account, "response"), token, &json!({ "document": document, "dryRun": dry_run }))
    };
    for dry_run in [true, false] {
        let changes = import("TEST", &server, &forged_response("TEST"), dry_run).ok();
        assert_eq!((&changes[0]["tag"], &changes[0]["purchasedAfter"]), (&json!("ENH"), &json!(12)));
    }
    assert!(import("TEST", &server, "nothing", true).problem(400).contains("not a licraft document"));
    // Everyone can write a response. This must not reveal which accounts there are, or what they have.
    for account in ["TEST", "NOWHERE"] {
        let said = import("OTHER", &mine, &forged_response(account), true).problem(400);
        assert_eq!(said, "the response is for another account, and nothing has changed", "{account}");
        import("TEST", &mine, &forged_response(account), true).problem(404);
    }
    // A response may be large, but not another body.
    let large = "x".repeat(100_000);
    assert!(import("TEST", &server, &large, true).problem(400).contains("not a licraft document"));
    let answer = api.call(Method::PUT, &of("TEST", "schedule"), &server, &json!({ "every": large }));
    assert!(answer.problem(413).contains("65536 bytes"));
    assert!(import("TEST", &server, &"x".repeat(9 << 20), true).problem(413).contains("8388608 bytes"));
}

#[test]
fn certificates_checks_and_events_are_available_by_rest() {
    let api = Api::new();
    let server = api.token(&["--server", "--role", "system-administrator"]);
    let (mine, reader) = (api.token(&["--account", "TEST"]), api.token(&["--server", "--role", "read-only"]));
    let browser = "/api/v1/certificates/browser";
    let show = || api.get("/api/v1/certificates", &reader).ok();
    assert_eq!((&show()["signedBy"], &show()["browsers"]), (&json!("cluster-ca"), &Value::Null));
    api.get("/api/v1/certificates", &mine).problem(403);
    let put = |token: &str, body: Value| api.call(Method::PUT, browser, token, &body);
    let [pem, _] = site::site_certificate("lm.example");
    let file = base64::engine::general_purpose::STANDARD.encode(pem);
    put(&reader, json!({ "file": file })).problem(403);
    assert_eq!(put(&server, json!({ "file": file })).ok()["names"], json!(["lm.example"]));
    assert_eq!(show()["browsers"]["commonName"], "lm.example");
    api.call(Method::PUT, "/api/v1/settings/host-common-name", &server, &json!({ "value": "x.example" })).ok();
    assert_eq!(show()["browsers"]["notCovered"], "x.example");
    for (body, says) in [
        (json!({ "file": file }), "does not cover x.example"),
        (json!({}), "file is needed"),
        (json!({ "file": "!" }), "must be bytes in Base64"),
    ] {
        let said = put(&server, body).problem(400);
        assert!(said.contains(says), "{said}");
    }
    assert_eq!(show()["browsers"]["commonName"], "lm.example", "nothing has changed");
    api.call(Method::DELETE, browser, &server, &Value::Null).ok();
    assert_eq!(show()["browsers"], Value::Null);

    let identities = "/api/v1/admin-identities";
    let key = SigningKey::generate(Algorithm::Es256).unwrap();
    let new = json!({ "name": "ops", "role": "system-operator", "csr": csr_pem(&key, "ops").unwrap() });
    api.post(identities, &reader, &new).problem(403);
    assert!(api.post(identities, &server, &json!({ "name": "ops", "csr": "x" })).problem(400).contains("not PKCS#10"));
    let made = api.post(identities, &server, &new);
    assert_eq!(api.get(made.header("location"), &reader).ok()["role"], "system-operator");
    let made = made.ok();
    let certificate = certificates_from_pem(made["certificate"].as_str().unwrap().as_bytes()).unwrap().remove(0);
    assert_eq!(certificate_key(&certificate).unwrap().hash(), key.public_key().hash());
    assert!(made["clusterCa"].as_str().unwrap().starts_with("-----BEGIN CERTIFICATE-----"));
    api.post(identities, &server, &new).problem(409);
    let listed = api.get(identities, &reader).ok();
    assert_eq!((&listed[0]["name"], &listed[0]["role"]), (&json!("ops"), &json!("system-operator")));
    api.get(identities, &mine).problem(403);
    api.call(Method::DELETE, "/api/v1/admin-identities/ops", &reader, &Value::Null).problem(403);
    api.call(Method::DELETE, "/api/v1/admin-identities/ops", &server, &Value::Null).ok();
    assert_eq!(api.get(identities, &reader).ok(), json!([]));
    let rotate = |token: &str| api.post("/api/v1/certificates/keys", token, &Value::Null);
    rotate(&reader).problem(403);
    let said = rotate(&server).ok()[0]["text"].as_str().unwrap().to_owned();
    assert!(said.starts_with("Changing the key for api client "), "{said}");

    let checks = api.get("/api/v1/doctor", &reader).ok();
    assert_eq!((&checks[0]["name"], &checks[0]["result"]), (&json!("stored totals"), &json!("passed")));
    api.get("/api/v1/doctor", &mine).problem(403);
    let bundle = api.get("/api/v1/diagnostics", &server).ok();
    assert_eq!((&bundle["checks"][0]["name"], &bundle["node"]), (&json!("stored totals"), &json!("primary-node")));
    api.get("/api/v1/diagnostics", &reader).problem(403);
    let backup = |token: &str, passphrase: &str| {
        api.call(Method::POST, "/api/v1/backups", token, &json!({ "passphrase": passphrase }))
    };
    backup(&reader, "ten quite unrelated words").problem(403);
    backup(&server, "short").problem(400);
    let saved = backup(&server, "ten quite unrelated words");
    assert!(saved.status.is_success() && saved.text.len() > 1_000);
    assert_eq!(saved.header("content-type"), "application/octet-stream");

    // A waiting client receives the next event when it happens.
    let newest = |events: &Value| events.as_array().unwrap().last().unwrap()["number"].as_u64().unwrap();
    let last = newest(&api.get("/api/v1/events?limit=1000", &reader).ok());
    let following = format!("/api/v1/events?after={last}&wait=30");
    let heard = std::thread::scope(|scope| {
        let waiting = scope.spawn(|| api.get(&following, &reader).ok());
        api.node.run(&["token", "create", "--account", "TEST"]).success();
        api.node.run(&["virtual-account", "create", "--account", "TEST", "Lab"]).success();
        waiting.join().unwrap()
    });
    assert!(newest(&heard) > last, "{heard}");
    assert!(api.get("/api/v1/events?wait=31", &reader).problem(400).contains("0 to 30 seconds"));
    let ahead = format!("/api/v1/events?after={}&wait=1", u32::MAX);
    assert!(api.get(&ahead, &reader).problem(400).contains("no event"));
}
