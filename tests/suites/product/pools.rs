//! The summary of the pool query, and the former hashes of a machine.

use super::client::{Client, authorize, now, register};
use super::server::{BASE, SECRET, Site, TOKEN};
use ::client::pools::POOL_QUERY_TYP;
use license::{CountedBy, OverUse, Policy};
use pki::jws::{Algorithm, Header, Jws, SigningKey};
use serde_json::{Value, json};

fn new_key() -> SigningKey {
    SigningKey::generate(Algorithm::Es256).unwrap()
}

/// The status and the body of the response to a summary query with these further fields.
async fn summary(client: &Client, key: &SigningKey, kid: Option<&str>, mut query: Value) -> (u16, Value) {
    query["protocol"] = 1.into();
    query["summary"] = true.into();
    query.as_object_mut().unwrap().entry("time").or_insert(now().into());
    let mut header = Header::typ(POOL_QUERY_TYP).with_key(&key.public_key());
    if let Some(kid) = kid {
        header = header.with_kid(kid);
    }
    let signed = Jws::sign(key, header, query.to_string().as_bytes()).unwrap();
    let request = client.http.post(format!("{}/SmartTransport", client.base));
    let response = request.body(serde_json::to_vec(&signed).unwrap()).send().await.unwrap();
    let status = response.status().as_u16();
    (status, serde_json::from_slice(&response.bytes().await.unwrap()).unwrap())
}

/// The tag, the purchased count and the available count of each license.
fn counts((status, body): (u16, Value)) -> Value {
    assert_eq!(status, 200, "{body}");
    let pools = body["pools"].as_array().unwrap();
    assert!(pools.iter().all(|pool| pool["holders"] == json!([]) && pool["queue"] == json!([])));
    pools.iter().map(|pool| json!([pool["tag"], pool["purchased"], pool["available"]])).collect()
}

async fn registered(client: &Client, key: &SigningKey, sn: &str) -> String {
    client.request(key, None, &register(key, sn)).await.value["instance"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn a_summary_changes_nothing_and_has_no_rate_limit_for_a_valid_sender() {
    let site = Site::new();
    let node = site.serve().await;
    let client = Client::new(&node);
    let key = new_key();
    let instance = registered(&client, &key, "SN1").await;
    let kid = Some(instance.as_str());
    client.request(&key, kid, &authorize(1, &[(BASE, 1)])).await;
    let before = site.records();

    assert_eq!(counts(summary(&client, &key, kid, json!({})).await), json!([[BASE, 2, 2], [SECRET, 5, 0]]));
    assert_eq!(summary(&client, &new_key(), kid, json!({})).await.1["code"], "instance-unknown");
    assert_eq!(summary(&client, &key, None, json!({"token": "wrong"})).await.1["code"], "token-unknown");
    // Twice the burst of the rate limit, from a product whose clock is wrong.
    for _ in 0..200 {
        let response = summary(&client, &key, None, json!({"token": TOKEN, "time": 0})).await;
        assert_eq!(counts(response), json!([[BASE, 2, 1], [SECRET, 5, 0]]));
    }
    assert!(site.records() == before);
}

#[tokio::test]
async fn a_newer_agent_finds_and_shares_the_licenses_of_its_former_machine() {
    let site = Site::new();
    site.set_policy(Policy { over_use: OverUse::Refuse, counted_by: CountedBy::Device, ..Policy::default() });
    let node = site.serve().await;
    let client = Client::new(&node);
    let keys = [new_key(), new_key()];
    let instances = [registered(&client, &keys[0], "SN1").await, registered(&client, &keys[1], "SN2").await];
    let ask = async |product: usize, number: u64, machine: &str, former: &[&str]| {
        let mut request = authorize(number, &[(BASE, 2)]);
        request["machine"] = machine.into();
        request["former_machines"] = json!(former);
        client.unchecked(&keys[product], Some(instances[product].as_str()), &request).await.value
    };
    assert_eq!(ask(0, 1, "old", &[]).await["licenses"][0]["count"], 2);

    for (former, available) in [(json!([]), 0), (json!(["old"]), 2)] {
        let query = json!({"token": TOKEN, "tag": BASE, "machine": "new", "former_machines": former});
        assert_eq!(counts(summary(&client, &keys[1], None, query).await), json!([[BASE, 2, available]]));
    }
    let long = "a".repeat(129);
    for former in [&["a", "b", "c"][..], &[long.as_str()][..], &[""][..]] {
        assert_eq!(ask(1, 1, "new", former).await["code"], "malformed-request");
    }
    assert_eq!(ask(1, 1, "new", &["old"]).await["licenses"][0]["count"], 2);
    assert_eq!(ask(0, 2, "old", &[]).await["licenses"][0]["count"], 2);
    assert_eq!(site.in_use(BASE), 2);
}
