//! Requests without a session, or with a role that is not sufficient, must have no effect.

use http::header::{COOKIE, LOCATION, RETRY_AFTER};
use http::{Method, StatusCode};
use serde_json::{Value, json};
use testkit::caller::{Answer, Caller};
use testkit::demo::{ACCOUNT, Lab, PASSWORD, PRIMARY};
use testkit::pages::PAGES;

/// Calls of the REST API that only read but use POST, as those of the incumbent.
const READS: [&str; 3] = ["/alerts", "/devices", "/licenses"];

/// A call of the REST API with valid parameters.
struct Call {
    method: Method,
    path: String,
    body: Value,
}

impl Call {
    fn make(&self, caller: &Caller<'_>, token: &str) -> Answer {
        caller.send(caller.call(self.method.clone(), &self.path, token, &self.body))
    }

    fn reads(&self) -> bool {
        self.method == Method::GET || READS.iter().any(|read| self.path.ends_with(read))
    }
}

/// All calls in the description of the API, except those that issue tokens.
fn calls(spec: &Value) -> Vec<Call> {
    let mut calls = Vec::new();
    for (path, operations) in spec["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap().iter().filter(|_| path.starts_with("/api/")) {
            let path = path.replace("{account}", ACCOUNT).replace("{name}", "ann");
            let path = path.replace("{va}", "Default").replace("{virtualAccount}", "Default");
            let path = path.replace("{key}", "central-url").replace("{id}", "1").replace("{vendor}", "id:0");
            let path = path.replace("{license}", "ENHANCED").replace("{instance}", "infra-1");
            let body = example(spec, &operation["requestBody"]["content"]["application/json"]["schema"]);
            calls.push(Call { method: method.to_uppercase().parse().unwrap(), path, body });
        }
    }
    assert!(calls.len() > 40, "{} calls", calls.len());
    calls
}

/// The smallest value that matches a schema.
fn example(spec: &Value, schema: &Value) -> Value {
    if let Some(name) = schema["$ref"].as_str() {
        return example(spec, spec.pointer(name.trim_start_matches('#')).unwrap());
    }
    if let Some(options) = schema["oneOf"].as_array() {
        return example(spec, options.last().unwrap());
    }
    if let Some(one) = schema["enum"].get(0) {
        return one.clone();
    }
    match schema["type"].as_str() {
        Some("object") => {
            let required = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
            required.map(|name| (name.to_owned(), example(spec, &schema["properties"][name]))).collect()
        }
        Some("array") => json!([example(spec, &schema["items"])]),
        Some("integer") => json!(1),
        Some("boolean") => json!(true),
        Some("string") if schema["format"] == "date-time" => json!("2026-01-31T08:00:00.000Z"),
        Some("string") => json!("text"),
        _ => Value::Null,
    }
}

#[test]
fn pages_and_calls_need_a_session_and_a_sufficient_role() {
    let lab = Lab::start();
    lab.user("ann", &["--role", "read-only"]);
    let caller = Caller::new(&lab, 1);
    let session = caller.sign_in("ann", PASSWORD);
    let session = session.cookie();
    for page in PAGES {
        for cookie in ["", "__Host-licraft=", "__Host-licraft=AAAA", "licraft=x"] {
            let answer = caller.get(page.path, cookie);
            assert_eq!((answer.status, answer.text.as_str()), (StatusCode::SEE_OTHER, ""), "{}", page.path);
            assert!(answer.header(LOCATION).starts_with("/sign-in"), "{}", page.path);
        }
        let answer = caller.get(page.path, session);
        assert_eq!(answer.status.as_u16(), if page.changes { 403 } else { page.status }, "{}", page.path);
        let changes = answer.text.split("<form").skip(1).filter(|form| form.contains("method=\"post\""));
        // A read-only user may run the checks, and may change the own password, second factor and preferences.
        let own = [
            "/sign-out",
            "/sign-out-elsewhere",
            "/sign-out-everywhere",
            "/password",
            "/preferences",
            "/support",
            "/two-factor/enrol",
        ];
        let allowed = |form: &str| own.iter().any(|path| form.contains(&format!("action=\"{path}\"")));
        assert!(changes.clone().all(allowed), "{}: a read-only user changes nothing", page.path);
    }
    for path in ["/sign-out", "/password"] {
        assert_eq!(caller.post(path, "", &[("new", "x")]).header(LOCATION), "/sign-in", "{path}");
    }

    let spec = caller.get("/api/v1/openapi.json", "").json();
    let looks = caller.token(&["--server", "--role", "read-only"]);
    let before = lab.json(PRIMARY, &["settings", "get"]);
    let (mut denied, mut read) = (0, 0);
    for call in calls(&spec) {
        let what = format!("{} {}", call.method, call.path);
        for token in ["", "AAAA", session] {
            assert_eq!(call.make(&caller, token).status, StatusCode::UNAUTHORIZED, "{what}");
        }
        let with_session = caller.send(caller.request(call.method.clone(), &call.path).header(COOKIE, session));
        assert_eq!(with_session.status, StatusCode::UNAUTHORIZED, "{what}: the API has no sessions");
        let answer = call.make(&caller, &looks);
        match call.reads() {
            true => read += u32::from(answer.status.is_success()),
            false => {
                // The smallest body names an object that does not exist. This error may come first.
                let refused = [StatusCode::FORBIDDEN, StatusCode::NOT_FOUND].contains(&answer.status);
                assert!(refused, "{what}: {} {}", answer.status, answer.text);
                denied += u32::from(answer.status == StatusCode::FORBIDDEN);
            }
        }
    }
    assert!(denied > 20 && read > 10, "{denied} calls denied, {read} answered");
    assert_eq!(lab.json(PRIMARY, &["settings", "get"]), before);
}

#[test]
fn users_of_one_account_see_nothing_of_another() {
    let lab = Lab::start();
    let bound = ["--smart-account", "Example Corp", "--virtual-account", "Branch"];
    lab.run(PRIMARY, &[&["account", "request", "OTHER"][..], &bound].concat());
    lab.run(PRIMARY, &["virtual-account", "create", "--account", ACCOUNT, "Lab"]);
    lab.user("own", &["--role", "local-account-administrator", "--account", ACCOUNT]);
    lab.user("other", &["--role", "local-account-administrator", "--account", "OTHER"]);
    lab.user("lab", &["--role", "virtual-account-administrator", "--virtual-account", "TEST/Lab"]);
    lab.user("default", &["--role", "virtual-account-administrator", "--virtual-account", "TEST/Default"]);
    let caller = Caller::new(&lab, 1);
    for (user, in_use, alerts) in [("own", 13, 5), ("default", 13, 5), ("other", 0, 1), ("lab", 0, 0)] {
        let session = caller.sign_in(user, PASSWORD);
        let session = session.cookie();
        let says = |path: &str, expected: &str| {
            let page = caller.get(path, session);
            assert!(page.text.contains(expected), "{user}: {expected:?} is not on {path}: {}", page.text);
        };
        says("/licenses", &format!("({in_use} Records)"));
        says("/alerts", &format!("({alerts} Record"));
        match user {
            "own" | "other" => says("/accounts", "Showing All 1 Record"),
            _ => says("/accounts", "You do not have permission to open this page"),
        }
        says("/product-instances", if in_use > 0 { "(4 Records)" } else { "(0 Records)" });
        says("/", if in_use > 0 { "Shortage of 99 licenses" } else { "No product instances are registered." });
        assert_eq!(caller.get("/high-availability", session).status, StatusCode::FORBIDDEN, "{user}");
        for page in PAGES.iter().filter(|page| page.status == 200) {
            let text = caller.get(page.path, session).text;
            assert!(!text.contains("primary-node joined"), "{user} sees events of the server on {}", page.path);
            for foreign in ["infra-1", "Lifecycle", if in_use > 0 { "OTHER" } else { "Headquarters" }] {
                let own = foreign == "Headquarters" && user == "lab" || in_use > 0 && foreign != "OTHER";
                assert!(own || !text.contains(foreign), "{user} sees {foreign} on {}", page.path);
            }
        }
    }
}

#[test]
fn guessing_is_slowed_down_only_for_its_source() {
    let lab = Lab::start();
    lab.user("ann", &["--role", "read-only"]);
    let guesser = Caller::new(&lab, 1);
    let mut guesses = 0;
    let refused = loop {
        let answer = guesser.sign_in("ann", "a wrong password");
        if answer.status != StatusCode::UNAUTHORIZED {
            break answer;
        }
        guesses += 1;
        assert!(guesses < 20, "guessing was never slowed down");
    };
    assert_eq!(refused.status, StatusCode::TOO_MANY_REQUESTS);
    assert!(refused.header(RETRY_AFTER).parse::<u64>().unwrap() >= 1);
    assert!(refused.text.contains("There were too many failed attempts. Try again in"));
    assert_eq!(guesser.sign_in("ann", PASSWORD).status, StatusCode::TOO_MANY_REQUESTS, "the right guess too");
    assert_eq!(Caller::new(&lab, 2).sign_in("ann", PASSWORD).status, StatusCode::SEE_OTHER, "ann herself");
}
