//! Access tokens for the password of a user and the secret of an API client, as older scripts request them.

use super::*;
use pki::passwords;
use std::time::Duration;

/// A user with this password.
const PASSWORD: &str = "secret words";

/// The id and the secret of an API client.
type Credentials = (String, String);

impl Api {
    /// Also returns an access token of an administrator.
    fn with_users() -> (Self, String) {
        let api = Self::new();
        let admin = api.token(&["--server", "--role", "system-administrator"]);
        for (name, must_change) in [("ann", false), ("bob", true)] {
            let mut new = json!({ "name": name, "password": PASSWORD, "mustChangePassword": must_change });
            new["role"] = json!("system-operator");
            api.post("/api/v1/users", &admin, &new).ok();
        }
        (api, admin)
    }

    fn ask(&self, (id, secret): &Credentials, user: &str, password: &str) -> Answer {
        let mut asked = json!({ "grant_type": "password", "username": user, "password": password });
        (asked["client_id"], asked["client_secret"]) = (json!(id), json!(secret));
        self.post("/oauth/token", "", &asked)
    }

    fn token_of(&self, client: &Credentials, user: &str, password: &str) -> String {
        self.ask(client, user, password).ok()["access_token"].as_str().unwrap().to_owned()
    }
}

/// Status, code and description.
fn refusal(answer: &Answer) -> (u16, String, String) {
    let said = answer.json();
    let text = |member: &str| said[member].as_str().unwrap().to_owned();
    (answer.status.as_u16(), text("error"), text("error_description"))
}

#[test]
fn a_token_for_a_client_and_a_user_allows_what_both_may_do() {
    let (api, admin) = Api::with_users();
    let client = api.client(&["--account", "TEST"]);
    let both = api.token_of(&client, "ann", PASSWORD);
    assert_eq!(api.get("/api/v1/accounts", &both).ok().as_array().unwrap().len(), 1, "the client's account");
    api.post("/api/v1/accounts/TEST/virtual-accounts", &both, &json!({ "name": "Lab" })).ok();
    let last = api.get("/api/v1/audit?sort=-number&limit=1", &admin).ok();
    assert_eq!(last[0]["actor"], format!("ann via api client {}", client.0));
    // Only the client may do this.
    let refused = api.post("/api/v1/accounts/TEST/api-clients", &both, &json!({})).problem(403);
    assert!(refused.contains("the caller has system-operator"), "{refused}");
    api.call(Method::PUT, "/api/v1/users/ann/password", &both, &json!({ "password": "four other words" })).problem(403);

    let basic = base64::engine::general_purpose::STANDARD.encode(format!("{}:{}", client.0, client.1));
    let form = Request::post("/oauth/token").header(AUTHORIZATION, format!("Basic {basic}"));
    let form = form.header(CONTENT_TYPE, "application/x-www-form-urlencoded");
    api.send(form, "grant_type=password&username=ann&password=secret+words").ok();
}

#[test]
fn a_virtual_account_administrator_works_only_there() {
    let (api, admin) = Api::with_users();
    let client = api.client(&["--account", "TEST"]);
    api.post("/api/v1/accounts/TEST/virtual-accounts", &admin, &json!({ "name": "Lab" })).ok();
    let place = json!([{ "account": "TEST", "virtualAccount": "Lab" }]);
    let role = json!({ "role": "virtual-account-administrator", "virtualAccounts": place });
    api.call(Method::PUT, "/api/v1/users/ann/role", &admin, &role).ok();
    let both = api.token_of(&client, "ann", PASSWORD);
    let tokens = |va: &str| format!("/api/v1/accounts/TEST/virtual-accounts/{va}/tokens");
    let made = api.post(&tokens("Lab"), &both, &json!({})).ok();
    api.post(&tokens("Default"), &both, &json!({})).problem(404);

    // The lists for older scripts show this part of the account.
    let some = json!({ "license": "ENH", "from": "Default", "to": "Lab", "quantity": 4 });
    api.post("/api/v1/accounts/TEST/licenses/transfer", &admin, &some).ok();
    api.products(&admin, 1);
    api.node.register(made["tokenInfo"]["token"].as_str().unwrap(), "SN9", None, 5);
    for (call, field, own) in [
        ("licenses", "virtualAccount", "Lab"),
        ("alerts", "source", "TEST/Lab/ENH"),
        ("devices", "virtualAccount", "Lab"),
    ] {
        let rows = |token: &str| -> Vec<String> {
            let answer = api.post(&format!("/api/v1/accounts/TEST/{call}"), token, &json!({ "limit": -1 })).ok();
            answer[call].as_array().unwrap().iter().map(|row| row[field].as_str().unwrap().to_owned()).collect()
        };
        assert_eq!(rows(&both), [own], "{call}");
        assert!(rows(&admin).len() > 1, "{call}");
    }
    let listed = api.get("/api/v1/accounts/TEST/customer/virtual-accounts", &both).ok();
    assert_eq!(listed["virtualAccounts"], json!([{ "name": "Lab", "isDefault": false }]));
}

#[test]
fn every_change_of_the_user_ends_the_token() {
    let (api, admin) = Api::with_users();
    let client = api.client(&["--server", "--role", "system-administrator"]);
    let ends = |what: &str, change: Value, password: &str| {
        let token = api.token_of(&client, "ann", password);
        api.get("/api/v1/accounts", &token).ok();
        api.call(Method::PUT, &format!("/api/v1/users/ann/{what}"), &admin, &change).ok();
        assert!(api.get("/api/v1/accounts", &token).problem(401).contains("its user was changed"), "{what}");
        token
    };
    ends("role", json!({ "role": "read-only" }), PASSWORD);
    let other = "four other words";
    ends("password", json!({ "password": other, "mustChangePassword": false }), PASSWORD);
    let factor = "/api/v1/users/ann/second-factor";
    api.post(factor, &admin, &Value::Null).ok();
    let sealer = api.node.parts(Route::Here).sealer.as_ref()().unwrap();
    let seed = api.node.ledger.state().user("ann").unwrap().totp.clone().unwrap().seed;
    let code = Seed::open(&sealer, &seed).unwrap().code(fake::now().0 / 30_000);
    let ended = ends("second-factor", json!({ "code": code }), other);
    let (status, error, why) = refusal(&api.ask(&client, "ann", other));
    assert_eq!((status, error.as_str()), (400, "invalid_grant"));
    assert!(why.contains("two-factor authentication"), "{why}");
    api.call(Method::DELETE, factor, &admin, &Value::Null).ok();
    // It stays ended after the change is undone.
    api.get("/api/v1/accounts", &ended).problem(401);
    let ended = ends("disabled", json!({ "disabled": true }), other);
    api.call(Method::PUT, "/api/v1/users/ann/disabled", &admin, &json!({ "disabled": false })).ok();
    api.get("/api/v1/accounts", &ended).problem(401);

    let token = api.token_of(&client, "ann", other);
    api.call(Method::DELETE, "/api/v1/users/ann/sessions", &admin, &Value::Null).ok();
    api.get("/api/v1/accounts", &token).problem(401);
}

#[test]
fn parallel_scripts_with_the_right_password_are_not_delayed_and_leave_a_trace() {
    let (api, _) = Api::with_users();
    let client = api.client(&["--account", "TEST"]);
    std::thread::scope(|scope| {
        let scripts: Vec<_> = (0..12).map(|_| scope.spawn(|| api.token_of(&client, "ann", PASSWORD))).collect();
        scripts.into_iter().for_each(|script| drop(script.join().unwrap()));
    });
    let state = api.node.ledger.state();
    let noted = state.audit(0).filter(|entry| entry.action == "access-token-issue");
    let noted: Vec<_> = noted.map(|entry| (entry.actor.as_str(), entry.detail.clone())).collect();
    assert_eq!(noted, [("ann", format!("ann with API client {} from 192.0.2.7", client.0))], "once an hour");
}

#[test]
fn wrong_passwords_are_delayed_as_at_the_sign_in() {
    let (api, _) = Api::with_users();
    let client = api.client(&["--account", "TEST"]);
    let answer = api.ask(&client, "ann", "secret word");
    assert_eq!(answer.header("ratelimit-remaining"), "", "this limit is for client secrets");
    let wrong = refusal(&answer);
    assert_eq!((wrong.0, wrong.1.as_str()), (400, "invalid_grant"));
    assert_eq!(refusal(&api.ask(&client, "nobody", PASSWORD)), wrong, "it does not reveal which users exist");
    let stranger = (client.0.clone(), "guess".into());
    assert_eq!(refusal(&api.ask(&stranger, "ann", PASSWORD)).1, "invalid_client");
    assert!(refusal(&api.ask(&client, "bob", PASSWORD)).2.contains("must change the password first"));

    let noted = || api.node.ledger.state().audit(0).any(|entry| entry.detail == "ann from 192.0.2.7");
    let soon = |_| {
        std::thread::sleep(Duration::from_millis(5));
        noted()
    };
    assert!((0..2_000).any(soon), "the failure is not in the audit log");
    let slowed = (0..20)
        .map(|n| api.ask(&client, "ann", &format!("guess {n}")))
        .find(|answer| !answer.header("retry-after").is_empty());
    assert_eq!(slowed.expect("no guess was slowed down").status, StatusCode::TOO_MANY_REQUESTS);

    // A fault of the server is not a wrong password.
    let sealer = api.node.parts(Route::Here).sealer.as_ref()().unwrap();
    let user = User::new("eve".into(), Role::ReadOnly, passwords::seal(&sealer, "a damaged hash"), false);
    let made = api.node.ledger.propose(0, "test", Command::CreateUser { user });
    assert_eq!(api.node.runtime.block_on(made).unwrap(), Outcome::Done);
    assert!(api.ask(&client, "eve", PASSWORD).problem(503).contains("could not be checked"));
}
