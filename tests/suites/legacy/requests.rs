//! The credentials of the old program still work in REST, which shows its data.

use super::site::{Running, Site};
use serde_json::{Value, json};

fn call(to: &Running<'_>, token: &str, method: &str, path: &str, body: Value) -> (u16, Value) {
    let headers = [("authorization", &*format!("Bearer {token}")), ("content-type", "application/json")];
    let (status, text) =
        to.https(method, path, &headers, if body.is_null() { String::new() } else { body.to_string() });
    (status, serde_json::from_str(&text).unwrap_or_default())
}

#[test]
fn an_old_api_client_reads_and_changes_the_converted_data() {
    let site = Site::committed();
    let node = site.waiting("primary-node", "licraft ha promote");
    node.json("ha promote --yes");
    let client = &site.shown["client"];
    let asked =
        json!({ "grant_type": "client_credentials", "client_id": client["id"], "client_secret": client["secret"] });
    let token = call(&node, "", "POST", "/oauth/token", asked).1["access_token"].as_str().unwrap().to_owned();
    let send = |method, path: &str, body| call(&node, &token, method, &format!("/api/v1{path}"), body);
    let ok = |method, path: &str, body| match send(method, path, body) {
        (200..300, answer) => answer,
        refused => panic!("{method} {path}: {refused:?}"),
    };
    let column = |path: &str, name: &str| -> Value {
        ok("GET", path, Value::Null).as_array().unwrap().iter().map(|row| row[name].clone()).collect()
    };

    for name in ["virtualAccount", "virtual_account"] {
        assert_eq!(
            column(&format!("/accounts/TEST/product-instances?{name}=Lab"), "serialNumber"),
            json!(["moved", "lab"])
        );
    }
    assert_eq!(column("/accounts/TEST/product-instances?inCompliance=false", "serialNumber"), json!(["greedy", "lab"]));
    assert_eq!(column("/accounts/TEST/licenses?labels=voice&sort=-purchased", "purchased"), json!([6, 4]));
    assert_eq!(column("/accounts/TEST/licenses?labels=voice&sort=balance", "balance"), json!([0, 2]));
    assert_eq!(column("/alerts/history?after=1&limit=2", "number"), json!([2, 3]));

    let made = ok("POST", "/accounts", json!({ "name": "NEW", "smart_account": "Example", "virtual_account": "Far" }));
    assert_eq!(made["virtualAccount"], "Far");
    let made =
        ok("POST", "/accounts/TEST/virtual-accounts/Lab/tokens", json!({ "expires_after_days": 3, "max_uses": 2 }));
    assert_eq!(made["tokenInfo"]["maxUses"], 2);

    for (method, path, body, says) in [
        ("POST", "/accounts", json!({ "virtual_account": "A", "virtualAccount": "B" }), "give only one"),
        ("PUT", "/certificates/browser", json!({ "pem": "a" }), "pem is not known here"),
        ("GET", "/accounts/TEST/product-instances?status=in-compliance", Value::Null, "inCompliance"),
        ("GET", "/alerts?after=1", Value::Null, "only the history"),
    ] {
        let (status, problem) = send(method, path, body);
        assert!(status == 400 && problem["detail"].as_str().unwrap().contains(says), "{path}: {problem}");
    }
}

#[test]
fn an_old_token_of_central_books_an_order() {
    let site = Site::committed();
    let (central, token) = (site.central(), site.shown["central token"].as_str().unwrap());
    let order = json!({
        "smart_account": "Example", "virtual_account": "Branch", "tag": "NEW", "name": "New", "quantity": 7,
        "term_end": null, "perpetual": true, "billing": "prepaid", "export_controlled": true, "covered_by": ["BASE"],
    });
    assert_eq!(call(&central, token, "POST", "/api/v1/entitlements", order).0, 200);
    let (_, found) =
        call(&central, token, "GET", "/api/v1/orders?smart_account=Example&virtual_account=Branch", Value::Null);
    let tags: Vec<_> = found["orders"].as_array().unwrap().iter().map(|order| &order["tag"]).collect();
    assert_eq!(tags, ["NEW", "BASE"]);
}
