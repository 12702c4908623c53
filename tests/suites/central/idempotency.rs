//! `Idempotency-Key` on every route of central's OpenAPI document. `hosting.rs` repeats the calls that need a cluster.

use super::rest::Rest;
use super::*;
use serde_json::Value;

/// A request for each route that changes something. Those with `!` are refused here, so they show only that central
/// looks at their key.
const REQUESTS: &str = r#"
POST /customers {"name": "New", "virtual_accounts": ["A", "B", "C"]}
POST /accounts {"smart_account": "Spare"}
PATCH /customers/1 {"contact": "it@example.com"}
PATCH /accounts/Spare {"name": "Empty"}
PATCH /accounts/New/virtual-accounts/B {"name": "D"}
POST /accounts/New/virtual-accounts/C/move {"to": "Example"}
DELETE /accounts/New/virtual-accounts/D
DELETE /accounts/Empty
PATCH /accounts/New/virtual-accounts/A/offline {"days": 400}
POST /catalog {"tag": "SPARE", "name": "Spare"}
DELETE /catalog/SPARE
POST /entitlements {"smart_account": "New", "virtual_account": "A", "tag": "LAB", "quantity": 3, "perpetual": true}
PATCH /entitlements {"smart_account": "New", "virtual_account": "A", "tag": "LAB", "policy": {"grace_days": 7}}
DELETE /accounts/New/virtual-accounts/A/exceptions/LAB
POST /import Customer,License,Quantity,Last day\nImported,BASE,4,perpetual
POST /orders {"smart_account": "New", "virtual_account": "A", "reference": "R", "lines": [{"tag": "BASE", "quantity": 5, "days": 30}]}
POST /orders/R/change {"quantity": 6}
POST /orders/R/renew {"days": 30}
POST /orders/R/cancel
PUT /subscriptions/S {"customer": "Buyer", "items": [{"tag": "BASE", "quantity": 2}], "status": "active", "paid_until": "2090-01-01"}
POST /subscriptions/S/change {"quantity": 3}
POST /subscriptions/S/renew {"days": 30}
POST /subscriptions/S/license-files {"machine": "B028-6D58-B9E5-B52B-CF9C"}
POST /subscriptions/S/license-files/B028-6D58-B9E5-B52B-CF9C/replace {"machine": "F2BB-564F-F974-746E-4E23"}
POST /subscriptions/S/license-files/F2BB-564F-F974-746E-4E23/withdraw
POST /subscriptions/S/suspend
POST /subscriptions/S/resume
POST /subscriptions/S/cancel {"at_term_end": true}
POST /subscriptions/S/reactivate
POST /invitations {"customer": "New"}
POST /registrations {"smart_account": "New", "virtual_account": "A", "days": 1}
POST /old-licenses {"sha256": "HASH", "description": "old", "tag": "A", "name": "A", "quantity": 5, "perpetual": true}
POST /webhooks {"name": "shop", "url": "OWN_URL", "kinds": ["restored"]}
! POST /webhooks/shop/test
DELETE /webhooks/shop
POST /answer REQUEST_FILE
! POST /registrations/X/approve
! DELETE /registrations/X
! POST /servers/SERVER/readopt
DELETE /servers/SERVER/accounts/TEST
POST /servers/SERVER/revoke
! PUT /hosting {"endpoints": [], "identity": "", "cluster_ca": ""}
! POST /hosting/customers {"customer": "New"}
! POST /hosting/stop {"customer": "New"}
! DELETE /hosting
"#;

/// A route of the document, such as `post /api/v1/orders/{order}/renew`, for a request.
fn route_of(document: &Value, method: &str, path: &str) -> String {
    let path = format!("/api/v1{path}");
    let fits = |pattern: &&String| {
        let mut parts = pattern.split('/').zip(path.split('/'));
        pattern.split('/').count() == path.split('/').count() && parts.all(|(a, b)| a == b || a.starts_with('{'))
    };
    format!("{} {}", method.to_lowercase(), document["paths"].as_object().unwrap().keys().find(fits).unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_route_that_changes_something_honours_the_key() {
    let scene = Scene::new().await;
    let rest = Rest::new(&scene.central, &[]);
    let send = async |method: &str, path: &str, body: &str, key: &str| {
        let response = rest.request(method, path).header("idempotency-key", key).body(body.to_owned()).send().await;
        let response = response.unwrap();
        let status = response.status().as_u16();
        (status, response.text().await.unwrap().replace(r#""repeated":true"#, r#""repeated":false"#))
    };
    let effects = async || [rest.ok("GET", "/audit", None).await, rest.ok("GET", "/events", None).await];
    assert_eq!(send("POST", "/customers", r#"{"name": "First"}"#, "used").await.0, 200);
    let document: Value = rest.request("GET", "/openapi.json").send().await.unwrap().json().await.unwrap();
    let request_file = String::from_utf8(scene.node.begin_sync(scene.account, "admin").await.unwrap()).unwrap();

    let mut faults = Vec::new();
    let mut covered = Vec::new();
    for (number, line) in REQUESTS.trim().lines().enumerate() {
        let filled = line.trim_start_matches("! ").replace("\\n", "\n").replace("SERVER", SERVER);
        let filled = filled.replace("OWN_URL", &scene.central.url()).replace("HASH", &"ab".repeat(32));
        let filled = filled.replace("REQUEST_FILE", &request_file);
        let mut words = filled.splitn(3, ' ');
        let [method, path, body] = [(); 3].map(|()| words.next().unwrap_or_default());
        covered.push(route_of(&document, method, path));
        let before = effects().await;
        let reused = send(method, path, body, "used").await;
        if reused.0 != 422 || effects().await != before {
            faults.push(format!("{line} with the key of another request: {} {:.200}", reused.0, reused.1));
        }
        if line.starts_with('!') {
            continue;
        }
        let first = send(method, path, body, &number.to_string()).await;
        assert_eq!(first.0, 200, "{line}: {}", first.1);
        let before = effects().await;
        let second = send(method, path, body, &number.to_string()).await;
        if second != first || effects().await != before {
            faults.push(format!("{line} again: {second:?} after {first:?}"));
        }
    }
    for (pattern, calls) in document["paths"].as_object().unwrap() {
        for (method, call) in calls.as_object().unwrap().iter().filter(|(method, _)| *method != "get") {
            if !covered.contains(&format!("{method} {pattern}")) {
                faults.push(format!("{method} {pattern}: add a request for it to this test"));
            }
            if !call["parameters"].to_string().contains("Idempotency-Key") {
                faults.push(format!("{method} {pattern}: the document lacks the header"));
            }
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
}
