//! Products without a network, and the messages for borrowing, reports and the time.

use super::agent::{any_vendor, product, want};
use super::client::{Client, authorize, now, register};
use super::server::{BASE, Site, TOKEN, TestClock};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD as B64};
use client::{Agent, AgentError};
use license::{Command, InstanceId, Millis};
use pki::ca::certificate_key;
use pki::jws::{Algorithm, SigningKey};
use pki::sha256;
use serde_json::json;

/// What one QR code can hold.
const QR: usize = 2_331;

async fn written(agent: &mut Agent, call: impl AsyncFnOnce(&mut Agent) -> Result<(), AgentError>) -> Vec<u8> {
    let stick = tempfile::tempdir().unwrap();
    call(agent.by_file(stick.path().join("request")).unwrap()).await.unwrap();
    let file = std::fs::read(stick.path().join("request")).unwrap();
    assert!(file.len() < QR);
    file
}

fn has(agent: &Agent) -> u64 {
    agent.status().licenses.iter().map(|license| license.count).sum()
}

#[tokio::test]
async fn a_product_with_a_wrong_clock_never_uses_by_files_what_the_server_counts_as_free() {
    let (site, dir, clock) = (Site::new(), tempfile::tempdir().unwrap(), TestClock::default());
    clock.back(3_650 * Millis::DAY);
    let read = clock.product();
    let clocks = Box::new(move || client::Now { uptime: read().wall, ..read() });
    let mut agent =
        Agent::from(client::Client::open_with_clock(dir.path(), any_vendor(), Some(product("SN1")), clocks).unwrap());
    let answer = async |file: &[u8]| site.files().answer(file).await.unwrap().document.into_bytes();
    let wait = |days| {
        [&clock, &site.clock].iter().for_each(|clock| clock.forward(days * Millis::DAY));
        site.ledger.apply(Command::PassTime);
    };
    let registration = written(&mut agent, async |agent| agent.register(TOKEN).await).await;
    agent.import(&answer(&registration).await).await.unwrap();

    let request = written(&mut agent, async |agent| agent.borrow(want(&[(BASE, 2)]), 10).await).await;
    wait(3);
    let (lost, granted) = (answer(&request).await, answer(&request).await);
    assert!(agent.import(&granted[..200]).await.unwrap_err().to_string().contains("incomplete"));
    agent.import(&granted).await.unwrap();
    assert_eq!((has(&agent), site.in_use(BASE), granted.len() < QR), (2, 2, true));

    let returned = written(&mut agent, async |agent| agent.release(&[]).await).await;
    assert!(
        agent.import(&lost).await.is_err()
            && agent.import(&granted).await.is_err()
            && agent.import(&returned).await.is_err()
    );
    assert_eq!((has(&agent), site.in_use(BASE)), (0, 2));
    answer(&returned).await;
    answer(&request).await;
    assert_eq!(site.in_use(BASE), 0, "an old request takes nothing");

    let request = written(&mut agent, async |agent| agent.borrow(want(&[(BASE, 1)]), 10).await).await;
    agent.import(&answer(&request).await).await.unwrap();
    answer(&returned).await;
    answer(&registration).await;
    wait(9);
    assert_eq!((has(&agent), site.in_use(BASE)), (1, 1), "an old return frees nothing");
    wait(2);
    assert_eq!((has(&agent), site.in_use(BASE)), (0, 0));

    let request = written(&mut agent, async |agent| agent.borrow(want(&[(BASE, 1)]), 10).await).await;
    agent.import(&answer(&request).await).await.unwrap();
    site.ledger
        .apply(Command::RemoveInstance { instance: InstanceId(agent.status().instance.unwrap().parse().unwrap()) });
    answer(&returned).await;
    assert_eq!(site.in_use(BASE), 1);
    let request = written(&mut agent, async |agent| agent.deregister().await).await;
    answer(&request).await;
    agent.import(&answer(&request).await).await.unwrap();
    assert_eq!((agent.status().instance, site.in_use(BASE)), (None, 0));
}

#[tokio::test]
async fn a_client_without_ed25519_asks_for_the_time_reports_and_borrows() {
    let site = Site::new();
    let (client, key) = (Client::new(&site.serve().await), SigningKey::generate(Algorithm::Es256).unwrap());
    let hash = B64.encode(sha256(TOKEN.as_bytes()));
    let question = json!({"type": "time", "protocol": 1, "nonce": hash, "time": 0, "token_hash": hash});
    let time = client.request(&key, None, &question).await;
    assert_eq!((&time.value["type"], &time.header["alg"]), (&json!("time"), &json!("ES256")));
    for certificate in time.header["x5c"].as_array().unwrap() {
        assert_eq!(
            certificate_key(&STANDARD.decode(certificate.as_str().unwrap()).unwrap()).unwrap().algorithm(),
            Algorithm::Es256
        );
    }

    let mut report = json!({
        "type": "report", "protocol": 1, "nonce": hash, "time": now(), "udi": {"pid": "P", "sn": "1"},
        "product_type": "Router", "records": [{"sequence": 1, "tag": BASE, "amount": 5, "from": 1, "to": 2}],
    });
    let (before, without_token) = (site.records(), report.clone());
    assert_eq!((client.request(&key, None, &report).await.code(), site.records()), ("token-unknown", before));
    report["token"] = json!(TOKEN);
    for report in [&report, &without_token] {
        assert_eq!(client.request(&key, None, report).await.value["waiting"], 1);
    }
    let stranger = SigningKey::generate(Algorithm::Es256).unwrap();
    assert_eq!(client.request(&stranger, None, &without_token).await.code(), "token-unknown");

    assert_eq!(client.request(&stranger, None, &report).await.code(), "device-registered");

    let registered = client.request(&key, None, &register(&key, "SN1")).await.value;
    let mut request = authorize(1, &[(BASE, 1)]);
    request["borrow_days"] = json!(400);
    let answer = client.request(&key, registered["instance"].as_str(), &request).await.value;
    assert_eq!(answer["licenses"][0]["borrowed_until"], answer["authorized"].as_u64().unwrap() + 90 * Millis::DAY);
}

#[tokio::test]
async fn the_response_for_a_qr_code_lacks_only_the_proofs_wherever_they_stand() {
    let site = Site::new();
    let dir = tempfile::tempdir().unwrap();
    let mut agent = Agent::open(dir.path(), any_vendor(), Some(product("SN1"))).unwrap();
    let registration = written(&mut agent, async |agent| agent.register(TOKEN).await).await;
    let mut file = site.files().answer(&registration).await.unwrap();
    let proofs = json!({"chain": ["A".repeat(QR)], "licenses": {}});
    file.document = file.document.replacen('{', &format!(r#"{{"proofs": {proofs}, "#), 1);

    let short = file.without_proofs().unwrap();

    assert!(!short.contains("proofs"), "{short}");
    agent.import(short.as_bytes()).await.unwrap();
}
