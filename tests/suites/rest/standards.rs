//! What scripts expect from every HTTP API: tags, conditions, rate limit headers, reading of whole bodies, examples.

use super::{Answer, Api, fake};
use axum::body::Body;
use axum::extract::Request;
use calls::{Caller, Expected, Route, Service};
use futures::StreamExt;
use futures::stream::{iter, pending};
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Method, StatusCode};
use license::{Rights, Role};
use net::Peer;
use proto::admin::VirtualAccountRef;
use proto::admin::virtual_accounts_server::VirtualAccounts;
use raft::Ledger;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tower::ServiceExt;

const VAS: &str = "/api/v1/accounts/TEST/virtual-accounts";
const ANOTHER: &str = "\"another\"";

/// A call with an additional header.
fn call(api: &Api, token: &str, (name, value): (&str, &str), method: Method, path: &str, body: &Value) -> Answer {
    let request = Request::builder().method(method).uri(path).header(AUTHORIZATION, format!("Bearer {token}"));
    let request = request.header(CONTENT_TYPE, "application/json").header(name, value);
    api.send(request, &if body.is_null() { String::new() } else { body.to_string() })
}

fn tag(api: &Api, token: &str, path: &str) -> String {
    let answer = api.get(path, token);
    assert_eq!(answer.status, StatusCode::OK, "{path}: {}", answer.text);
    answer.header("etag").to_owned()
}

#[test]
fn a_record_is_sent_again_only_if_it_has_changed() {
    let api = Api::new();
    let token = api.token(&["--account", "TEST"]);
    let path = format!("{VAS}/Default");
    let first = tag(&api, &token, &path);
    assert!(first.len() > 10 && first.starts_with('"') && first.ends_with('"'), "{first}");
    let get = |known: &str| call(&api, &token, ("If-None-Match", known), Method::GET, &path, &Value::Null);
    for known in ["*", &first, &format!("{ANOTHER}, {first}"), &format!("W/{first}")] {
        let answer = get(known);
        let seen = (answer.status, answer.text.as_str(), answer.header("etag"));
        assert_eq!(seen, (StatusCode::NOT_MODIFIED, "", first.as_str()), "{known}");
    }
    assert_eq!(get(ANOTHER).status, StatusCode::OK);
    api.call(Method::PUT, &path, &token, &json!({ "name": "Main" })).ok();
    assert_ne!(tag(&api, &token, &format!("{VAS}/Main")), first);
    assert_eq!(api.get(VAS, &token).header("etag"), "", "a list has none");
}

#[test]
fn a_change_is_refused_if_the_record_has_changed_in_the_meantime() {
    let api = Api::new();
    let token = api.token(&["--server", "--role", "system-administrator"]);
    let id = api.post(VAS, &token, &json!({ "name": "Lab" })).ok()["id"].clone();
    let path = format!("{VAS}/id:{id}");
    let change = |tag: &str, method: Method, body: Value| call(&api, &token, ("If-Match", tag), method, &path, &body);
    let rename = |tag: &str, name: &str| change(tag, Method::PUT, json!({ "name": name }));
    let first = tag(&api, &token, &path);

    // All callers have read the same record, but only one of them is in time.
    let answers: Vec<Answer> = std::thread::scope(|scope| {
        let (rename, first) = (&rename, &first);
        let callers: Vec<_> = (0..8).map(|n| scope.spawn(move || rename(first, &format!("Lab {n}")))).collect();
        callers.into_iter().map(|caller| caller.join().unwrap()).collect()
    });
    let (done, late): (Vec<_>, Vec<_>) = answers.into_iter().partition(|answer| answer.status == StatusCode::OK);
    assert_eq!((done.len(), late.len()), (1, 7));
    for answer in late {
        assert_eq!(answer.json()["code"], "changed");
        assert!(answer.problem(412).contains("read it again"));
    }
    change(&first, Method::DELETE, Value::Null).problem(412);
    let second = tag(&api, &token, &path);
    rename(&format!("W/{second}"), "Attic").problem(412);
    rename(&format!("{ANOTHER}, {second}"), "Attic").ok();
    rename("*", "Cellar").ok();

    // The change is also refused if the record changes after the check of its tag.
    let before = api.node.ledger.state();
    rename("*", "Loft").ok();
    let mut request = tonic::Request::new(VirtualAccountRef { account: "TEST".into(), virtual_account: "Loft".into() });
    let administrator = Rights::on_server(Role::SystemAdministrator);
    request.extensions_mut().insert(Caller::new("tester".into(), administrator));
    request.extensions_mut().insert(Expected(Some(before)));
    let service = Service::new(api.node.parts(Route::Here));
    let refused = api.node.runtime.block_on(VirtualAccounts::delete(&service, request)).unwrap_err();
    assert!(refused.message().contains("read it again"), "{refused}");

    change(&tag(&api, &token, &path), Method::DELETE, Value::Null).ok();
    for tag in ["*", &second] {
        change(tag, Method::DELETE, Value::Null).problem(404);
    }
}

#[test]
fn accounts_and_products_are_changed_and_deleted_only_if_they_have_not_changed() {
    let api = Api::new();
    let token = api.token(&["--server", "--role", "system-administrator"]);
    let delete = |path: &str, tag: &str| call(&api, &token, ("If-Match", tag), Method::DELETE, path, &Value::Null);
    api.products(&token, 1);
    let product = "/api/v1/accounts/TEST/product-instances/router-0";
    delete(product, ANOTHER).problem(412);
    let old = tag(&api, &token, product);
    for status in [200, 412] {
        let place = json!({ "location": format!("Berlin {status}") });
        let answer = call(&api, &token, ("If-Match", old.as_str()), Method::PATCH, product, &place);
        assert_eq!(answer.status.as_u16(), status, "{}", answer.text);
    }
    delete(product, &tag(&api, &token, product)).ok();

    let [active, inactive] = ["/api/v1/accounts/TEST", "/api/v1/accounts/OTHER"];
    let old = tag(&api, &token, inactive);
    let ask = |tag: &str, contact: &str| {
        call(&api, &token, ("If-Match", tag), Method::PATCH, inactive, &json!({ "contact": contact }))
    };
    ask(&old, "Ann").ok();
    ask(&old, "Bob").problem(412);
    assert_eq!(api.get(inactive, &token).ok()["contact"], "Ann");
    let old = tag(&api, &token, inactive);
    api.post(&format!("{inactive}/deactivate"), &token, &json!({ "reason": "over" })).ok();
    delete(inactive, &old).problem(412);
    delete(active, ANOTHER).problem(412);
    assert_eq!(api.get(active, &token).ok()["status"], "active", "not even the first step was done");
    // If the answer to the first step is lost, the same request continues the deletion.
    let old = tag(&api, &token, active);
    api.node.ledger.fail_next([crate::cli::fake::lost_reply()]);
    delete(active, &old).problem(503);
    assert_eq!(api.get(active, &token).ok()["status"], "inactive");
    delete(active, &old).ok();
    delete(inactive, &tag(&api, &token, inactive)).ok();
    for path in [active, inactive] {
        api.get(path, &token).problem(404);
    }
}

#[test]
fn a_repeated_request_has_its_first_answer_although_it_has_changed_the_record() {
    let api = Api::new();
    let token = api.token(&["--account", "TEST"]);
    let path = format!("{VAS}/Default");
    let first = tag(&api, &token, &path);
    let rename = |tag: &str| {
        let request = Request::put(&path).header(AUTHORIZATION, format!("Bearer {token}")).header("If-Match", tag);
        let request = request.header(CONTENT_TYPE, "application/json").header("Idempotency-Key", "order 7");
        api.send(request, &json!({ "name": "Main" }).to_string())
    };
    let answer = rename(&first).ok();
    assert_eq!(rename(&first).ok(), answer);
    assert!(rename(ANOTHER).problem(422).contains("used for another request"));
}

#[test]
fn a_condition_is_never_ignored() {
    let api = Api::new();
    let token = api.token(&["--server", "--role", "system-administrator"]);
    for (method, path, body) in [
        (Method::POST, VAS, json!({ "name": "Lab" })),
        (Method::POST, "/api/v1/accounts/TEST/synchronization", Value::Null),
        (Method::PUT, "/api/v1/settings/central-url", json!({ "value": "" })),
        (Method::GET, "/api/v1/accounts/TEST", Value::Null),
        (Method::GET, "/api/v1/cluster", Value::Null),
        (Method::POST, "/api/v1/accounts/TEST/virtual-accounts/Default/tokens", json!({})),
    ] {
        let answer = call(&api, &token, ("If-Match", "*"), method.clone(), path, &body);
        assert!(answer.problem(400).contains("does not support If-Match"), "{method} {path}");
    }
    assert_eq!(api.get(VAS, &token).ok().as_array().unwrap().len(), 1, "nothing was created");
}

/// Otherwise, a client that is still sending would see a broken connection.
#[test]
fn a_body_is_read_before_an_early_refusal() {
    const PIECES: usize = 64;
    let api = Api::new();
    let token = api.token(&["--account", "TEST"]);
    let send = |method: &Method, path: &str, token: &str, kind: &str| {
        let read = Arc::new(AtomicUsize::new(0));
        let counted = read.clone();
        let pieces = (0..PIECES).map(move |_| {
            counted.fetch_add(1, Ordering::Relaxed);
            Ok::<_, !>(vec![b' '; 4096])
        });
        let request = Request::builder().method(method).uri(path).header(AUTHORIZATION, format!("Bearer {token}"));
        let request = request.header(CONTENT_TYPE, kind).extension(Peer("192.0.2.7:50000".parse().unwrap()));
        let request = request.body(Body::from_stream(iter(pieces))).unwrap();
        let answer = api.node.runtime.block_on(api.router.clone().oneshot(request)).unwrap();
        (answer.status().as_u16(), read.load(Ordering::Relaxed))
    };
    let (accounts, mine) = ("/api/v1/accounts", token.as_str());
    for (method, path, token, kind, status) in [
        (Method::POST, accounts, "x", "application/json", 401),
        (Method::POST, "/backend/api/v1/accounts", "x", "application/json", 403),
        (Method::POST, "/api/v1/nothing", mine, "application/json", 404),
        (Method::PATCH, accounts, mine, "application/json", 405),
        (Method::POST, accounts, mine, "application/json", 413),
        (Method::POST, accounts, mine, "text/plain", 415),
    ] {
        assert_eq!(send(&method, path, token, kind), (status, PIECES), "{method} {path}");
    }
    api.serving.store(false, Ordering::Relaxed);
    assert_eq!(send(&Method::POST, accounts, mine, "application/json"), (503, PIECES));
}

/// Otherwise, slow clients could hold much memory, even without a token.
#[test]
fn a_slow_body_is_refused_and_credentials_are_short() {
    let api = Api::new();
    let token = api.token(&["--account", "TEST"]);
    let form = Request::post("/oauth/token").header(CONTENT_TYPE, "application/x-www-form-urlencoded");
    assert!(api.send(form, &"x".repeat(5_000)).problem(413).contains("4096 bytes"));

    let accounts = "/api/v1/accounts";
    let calls = [("/oauth/token", "x", 408), (accounts, token.as_str(), 408), (accounts, "x", 401)];
    let answers = calls.map(|(path, token, status)| {
        let request = Request::post(path).header(AUTHORIZATION, format!("Bearer {token}"));
        let request = request.header(CONTENT_TYPE, "application/json");
        let request = request.extension(Peer("192.0.2.7:50000".parse().unwrap()));
        let without_end = iter([Ok::<_, !>("{")]).chain(pending());
        let answer = api.router.clone().oneshot(request.body(Body::from_stream(without_end)).unwrap());
        async move { assert_eq!(answer.await.unwrap().status().as_u16(), status, "{path}") }
    });
    let all = async { tokio::time::timeout(Duration::from_secs(20), futures::future::join_all(answers)).await };
    api.node.runtime.block_on(all).expect("a slow request has no answer");
}

#[test]
fn the_description_has_valid_examples_and_says_where_conditions_are_possible() {
    let api = Api::new();
    let token = api.token(&["--server", "--role", "read-only"]);
    let document = api.get("/api/v1/openapi.json", &token).ok();
    let mut conditional = Vec::new();
    for (path, calls) in document["paths"].as_object().unwrap() {
        let calls = calls.as_object().unwrap().iter().filter(|(_, call)| call["deprecated"] != true);
        for (verb, call) in calls {
            let name = format!("{verb} {path}");
            assert!(["408", "500", "501"].iter().all(|status| call["responses"][status].is_object()), "{name}");
            for parameter in call["parameters"].as_array().into_iter().flatten() {
                assert!(parameter["in"] != "path" || !parameter["example"].is_null(), "{name}: {parameter}");
                conditional.extend((parameter["name"] == "If-Match").then(|| name.clone()));
            }
            let parts = [&call["requestBody"], &call["responses"]["200"], &call["responses"]["201"]];
            let contents = parts.into_iter().filter_map(|part| part["content"].as_object());
            for content in contents.flat_map(|kinds| kinds.values()).filter(|content| content["schema"] != json!({})) {
                let mut schema = content["schema"].clone();
                schema["components"] = document["components"].clone();
                let schema = jsonschema::draft202012::new(&schema).unwrap();
                let faults: Vec<String> = schema.iter_errors(&content["example"]).map(|e| e.to_string()).collect();
                assert!(faults.is_empty(), "{name}: {faults:?} in {}", content["example"]);
            }
        }
    }
    for with_revision in ["diff", "apply"] {
        let call = &document["paths"][format!("/api/v1/accounts/{{account}}/rules/{with_revision}")]["post"];
        assert!(call["responses"]["412"].is_object(), "{with_revision}");
    }
    conditional.sort();
    // For each of them, `Command::thing` must know the record that the command changes.
    let expected = [
        "delete /api/v1/accounts/{account}",
        "delete /api/v1/accounts/{account}/product-instances/{instance}",
        "delete /api/v1/accounts/{account}/virtual-accounts/{virtualAccount}",
        "delete /api/v1/admin-identities/{name}",
        "delete /api/v1/api-clients/{id}",
        "delete /api/v1/users/{name}",
        "patch /api/v1/accounts/{account}",
        "patch /api/v1/accounts/{account}/product-instances/{instance}",
        "put /api/v1/accounts/{account}/virtual-accounts/{virtualAccount}",
    ];
    assert_eq!(conditional, expected);
    let shown = &document["paths"]["/api/v1/cluster"]["get"]["responses"]["200"]["content"]["application/json"];
    let status = serde_json::to_value(fake::normal()).unwrap();
    let names = |value: &Value| value.as_object().unwrap().keys().cloned().collect::<Vec<_>>();
    assert_eq!(names(&shown["example"]), names(&status));
    assert_eq!(names(&shown["example"]["nodes"][0]), names(&status["nodes"][0]));
    let asked = &document["paths"]["/api/v1/users/{name}/preferences"]["put"]["requestBody"]["content"];
    assert_eq!(asked["application/json"]["example"]["timeZone"], "Europe/Berlin", "as its comment says");
}

#[test]
fn new_users_and_clients_can_be_read_and_deleted_at_their_location() {
    let api = Api::new();
    let (token, reader) = (api.token(&["--server", "--role", "system-administrator"]), api.token(&["--server"]));
    let ann = json!({ "name": "ann", "password": "four unrelated words" });
    for (list, new) in [("users", ann), ("api-clients", json!({})), ("accounts/TEST/api-clients", json!({}))] {
        let made = api.post(&format!("/api/v1/{list}"), &token, &new);
        assert_eq!(made.status, StatusCode::CREATED, "{list}");
        let at = made.header("location");
        api.get(at, &reader).problem(403);
        let delete = |tag: &str| call(&api, &token, ("If-Match", tag), Method::DELETE, at, &Value::Null);
        delete(ANOTHER).problem(412);
        delete(&tag(&api, &token, at)).ok();
        api.get(at, &token).problem(404);
    }
}

#[test]
fn a_field_named_limit_need_not_be_a_page_size() {
    let api = Api::new();
    let token = api.token(&["--account", "TEST"]);
    let license = || api.get("/api/v1/accounts/TEST/licenses", &token).ok()[0].clone();
    let path = format!("/api/v1/accounts/TEST/licenses/{}/overage-limit", license()["tag"].as_str().unwrap());
    let response = api.call(Method::PUT, &path, &token, &json!({"limit": "10%"}));
    assert!(response.status.is_success(), "{}", response.text);
    assert!(license()["overageLimit"].as_str().unwrap().contains("10"));
}
