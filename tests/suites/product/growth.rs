//! The protocol can grow: unknown members are ignored and named, unless they must be understood.

use super::client::{Client, authorize, register};
use super::server::{BASE, Site};
use pki::jws::{Algorithm, SigningKey};
use serde_json::json;

#[tokio::test]
async fn a_newer_agent_learns_what_this_server_knows() {
    let site = Site::new();
    let client = Client::new(&site.serve().await);
    let key = SigningKey::generate(Algorithm::EdDsa).unwrap();
    let registered = client.request(&key, None, &register(&key, "SN1")).await;
    let id = registered.value["instance"].as_str();
    let mut request = authorize(7, &[(BASE, 1)]);
    request["can"] = json!(["teleport"]);
    request["colour"] = json!({"new": true});
    request["licenses"][0]["size"] = json!(3);
    request["product_type"] = json!("Router");
    request["must_understand"] = json!(["licenses", "colour"]);
    let refused = client.request(&key, id, &request).await;
    assert_eq!((refused.code(), refused.signed, site.in_use(BASE)), ("not-understood", true, 0));
    assert!(refused.detail().contains("colour"), "{refused:?}");

    request["must_understand"] = json!(["licenses", "seats"]);
    let answer = client.request(&key, id, &request).await.value;
    let mut ignored: Vec<String> = serde_json::from_value(answer["ignored"].clone()).unwrap();
    ignored.sort();
    assert_eq!(ignored, ["colour", "licenses.0.size", "product_type"]);
    assert_eq!((&answer["can"], site.in_use(BASE)), (&json!(["borrow", "chain", "proof", "reports", "seats"]), 1));
    assert_eq!(client.request(&key, None, &register(&key, "SN1")).await.value["number"], 7, "a repeated registration");
}
