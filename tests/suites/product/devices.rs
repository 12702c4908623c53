//! Blanks around the identity of a device.

use super::client::{Client, authorize, now, register};
use super::server::{BASE, Site, TOKEN};
use license::{Command, IdCertificate, Udi};
use pki::jws::{Algorithm, SigningKey};
use pki::sha256;
use raft::Ledger;
use serde_json::json;

#[tokio::test]
async fn blanks_make_no_second_device_and_padded_instances_keep_working() {
    let site = Site::new();
    let node = site.serve().await;
    let client = Client::new(&node);
    let key = SigningKey::generate(Algorithm::Es256).unwrap();
    let registered = async |pid: &str, sn: &str| {
        let mut request = register(&key, "any");
        request["udi"] = json!({"pid": pid, "sn": sn});
        client.request(&key, None, &request).await.value["instance"].as_str().unwrap().to_owned()
    };
    let instance = registered("P", "AB1  ").await;
    for (pid, sn) in [("P", "AB1"), (" P", "AB1"), ("P\u{a0}", "\u{200b}AB1")] {
        assert_eq!(registered(pid, sn).await, instance);
    }
    let padded = json!({"pid": "P", "sn": "AB1  "});
    let mut request = authorize(1, &[(BASE, 1)]);
    request["device"] = padded.clone();
    assert_eq!(client.request(&key, Some(instance.as_str()), &request).await.value["type"], "authorized");
    let report = json!({
        "type": "report", "protocol": 1, "nonce": "0".repeat(24), "time": now(), "udi": padded,
        "product_type": "Router", "records": [{"sequence": 1, "tag": BASE, "amount": 5, "from": 1, "to": 2}],
    });
    assert_eq!(client.request(&key, None, &report).await.value["waiting"], 1);

    // As an earlier release stored it.
    let certificate = site.ledger.state().instances(None).next().unwrap().certificate.clone();
    site.ledger.apply(Command::Register {
        token_hash: sha256(TOKEN.as_bytes()),
        udi: Udi::new("P", "OLD "),
        host_name: None,
        product_type: "Router".into(),
        software_version: "3.1".into(),
        certificate: IdCertificate { serial: [7; 16], ..certificate },
        devices: Vec::new(),
        former_key: None,
        first_request: None,
    });
    assert_eq!(site.instances(), 2);
    assert_eq!(registered("P", "OLD ").await, registered("P", "OLD").await);
    assert_eq!(site.instances(), 2);
}
