//! Calls for scripts and monitoring plug-ins that were written for the incumbent, in the formats that they know. The
//! rest of the API is strict, but these calls accept numbers as texts, flags as words, unknown fields, and a body as
//! JSON or as a form. The description of the API only lists them, because new programs should not use them.

mod lists;
pub(crate) mod read;
mod tokens;
mod transfer;
mod virtual_accounts;

pub use virtual_accounts::new_virtual_account;

use super::App;
use super::openapi::errors;
use axum::Router;
use axum::routing::{get, post};
use serde_json::{Value, json};
use std::sync::Arc;

pub fn routes() -> Router<Arc<App>> {
    let account = "/api/v1/accounts/{account}";
    let va = format!("{account}/virtual-accounts/{{va}}");
    let mut routes = Router::new()
        .route(&format!("{account}/licenses"), post(lists::licenses))
        .route(&format!("{account}/alerts"), post(lists::alerts))
        .route(&format!("{account}/devices"), post(lists::devices))
        .route(&format!("{va}/tokens"), get(tokens::list).post(tokens::create))
        .route(&format!("{va}/tokens/revoke"), post(tokens::revoke))
        .route(&format!("{va}/licenses/transfer"), post(transfer::transfer));
    for kind in ["customer", "CUSTOMER"] {
        let path = format!("{account}/{kind}/virtual-accounts");
        routes = routes.route(&path, get(virtual_accounts::list).post(virtual_accounts::create));
    }
    routes
}

/// The calls, for the description of the API: path, summary, and an example of the body. Those without one are GET.
const CALLS: [(&str, &str, &str); 11] = [
    ("licenses", "Licenses of an account", r#"{"limit":50,"offset":0,"virtualAccounts":["Default"]}"#),
    ("alerts", "Alerts of an account", r#"{"limit":50,"offset":0}"#),
    ("devices", "Product instances of an account", r#"{"limit":50,"offset":0}"#),
    ("virtual-accounts/{va}/tokens", "Registration tokens that can be used, the one that lasts longest first", ""),
    ("virtual-accounts/{va}/tokens", "Create a registration token", r#"{"description":"Lab","expiresAfterDays":30}"#),
    ("virtual-accounts/{va}/tokens/revoke", "Revoke registration tokens", r#"{"tokens":["TOKEN"]}"#),
    (
        "virtual-accounts/{va}/licenses/transfer",
        "Transfer licenses to other virtual accounts",
        r#"{"licenses":[{"license":"Router Advantage","quantity":1,"targetVirtualAccount":"Lab"}]}"#,
    ),
    ("customer/virtual-accounts", "Virtual accounts of an account", ""),
    ("customer/virtual-accounts", "Create a virtual account", r#"{"name":"Lab"}"#),
    ("CUSTOMER/virtual-accounts", "Virtual accounts of an account", ""),
    ("CUSTOMER/virtual-accounts", "Create a virtual account", r#"{"name":"Lab"}"#),
];

/// Adds the calls to the description of the API, marked as deprecated.
pub fn describe(document: &mut Value) {
    for (number, (path, summary, example)) in CALLS.into_iter().enumerate() {
        let parameter = |name: &str| json!({ "name": name, "in": "path", "required": true, "schema": { "type": "string", "minLength": 1 } });
        let parameters: Vec<Value> = ["account", "va"]
            .into_iter()
            .filter(|name| *name == "account" || path.contains("{va}"))
            .map(parameter)
            .collect();
        let mut object = json!({ "application/json": { "schema": { "type": "object" } } });
        let mut responses = errors();
        responses.insert("200".into(), json!({ "description": "Done, or `status` has the reason", "content": object }));
        let mut call = json!({
            "operationId": format!("incumbent{number}"), "tags": ["incumbent"], "deprecated": true, "summary": summary,
            "parameters": parameters, "responses": responses, "security": [{ "bearer": [] }],
        });
        let verb = if example.is_empty() { "get" } else { "post" };
        if let Ok(example) = serde_json::from_str(example) {
            object["application/json"]["example"] = example;
            call["requestBody"] = json!({ "content": object });
            // The lists use POST too, and only they are directly below the account.
            if path.contains('/') {
                super::idempotency::describe(&mut call);
            }
        }
        document["paths"][format!("/api/v1/accounts/{{account}}/{path}")][verb] = call;
    }
}
