//! Central's webhooks, with a receiver that uses the official library of Standard Webhooks.

use super::rest::Rest;
use super::shop::{Shop, Value, json, of_customer};
use super::*;
use central::{Batch, Store};
use testkit::wait::until;

struct Receiver {
    dir: tempfile::TempDir,
    program: Child,
    url: String,
}

impl Receiver {
    fn start() -> Self {
        let (dir, new) = (tempfile::tempdir().unwrap(), "openssl req -x509 -newkey ec -pkeyopt group:P-256 -nodes");
        let certify = format!(
            "{new} -subj /CN=shop -keyout ca.key -out ca.pem && {new} -subj /CN=host -CA ca.pem -CAkey ca.key -addext \
             subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE -keyout key.pem -out cert.pem"
        );
        crate::rest::said(Process::new("sh").args(["-c", &certify]).current_dir(&dir));
        let mut program = Process::new("node")
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/suites/central/webhooks.cjs"))
            .arg(testkit::tools::module("standardwebhooks@1.4.2"))
            .current_dir(&dir)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let port = BufReader::new(program.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        Self { dir, program, url: format!("https://127.0.0.1:{port}") }
    }

    fn answer(&self, name: &str, secret: &Value, status: u16) {
        let new = self.dir.path().join("new");
        std::fs::write(&new, json!({"secret": secret, "status": status}).to_string()).unwrap();
        std::fs::rename(new, self.dir.path().join(format!("{name}.json"))).unwrap();
    }

    /// Waits for an event of the kind `last`, and returns all that got this status, without repeats.
    fn events(&self, name: &str, status: u16, last: &str) -> Vec<Value> {
        let mut events = Vec::<Value>::new();
        until(last, || {
            let log = std::fs::read_to_string(self.dir.path().join(format!("{name}.log"))).unwrap_or_default();
            events = log.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
            events.retain(|event| event["status"] == status);
            events.iter().any(|event| event["type"] == last)
        });
        events.dedup();
        events
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.program.kill().and_then(|()| self.program.wait()).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(feature = "system-tests"), ignore = "needs PyPI or npm: tests/run --system")]
async fn other_tools_check_events_that_arrive_in_order_through_failures_and_a_kill() {
    let (mut central, shop) = (Central::start().await, Receiver::start());
    let (rest, home) = (Rest::new(&central, &[]), central.home());
    let run = |args: &[&str]| {
        let (code, shown, said) = central_cli(&home, &[args, &["-o", "json"]].concat());
        assert_eq!(code, 0, "{said}");
        serde_json::from_str::<Value>(&shown).unwrap()
    };
    let url = |name| format!("{}/{name}", shop.url);
    for wrong in [
        json!({"name": "a", "url": url("a").replace("https", "http")}),
        json!({"name": "a", "url": url("a"), "kinds": ["x"]}),
    ] {
        assert_eq!(rest.refused("POST", "/webhooks", Some(wrong)).await.0, 400);
    }
    let all = &rest.ok("POST", "/webhooks", Some(json!({"name": "all", "url": url("all")}))).await["webhook"]["secret"];
    let refunds = &run(&["webhook", "add", "refunds", "--url", &url("refunds"), "--kind", "order-cancelled"])["secret"];
    assert!(rest.refused("POST", "/webhooks/all/test", None).await.1.contains("certificate"));
    let customer = Rest::new(&central, &["--smart-account", "Example"]);
    assert_eq!(customer.refused("POST", "/webhooks/all/test", None).await.0, 403);

    central.stop().await;
    drop(reopen(&home).await);
    let authority = shop.dir.path().join("ca.pem");
    run(&["settings", "set", "trusted-ca", &format!("@{}", authority.display())]);
    let start = || CentralProcess::start(&home);
    let process = start();
    let rest = rest.at(&process.url);
    shop.answer("all", refunds, 200);
    assert!(rest.refused("POST", "/webhooks/all/test", None).await.1.contains("401"), "the library sees a wrong key");

    shop.answer("all", all, 503);
    shop.answer("refunds", refunds, 200);
    let order = of_customer(json!({"reference": "Ü-1", "lines": [{"tag": "BASE", "quantity": 5, "days": 9}]}));
    rest.ok("POST", "/orders", Some(order)).await;
    rest.ok("POST", "/orders/ord_2/cancel", None).await;
    let [refund] = &shop.events("refunds", 200, "order-cancelled")[..] else { panic!("it wants only one") };
    assert!(refund["data"]["reference"] == "Ü-1" && refund["data"]["smart_account"] == "Example", "{refund}");
    let [refused] = &shop.events("all", 503, "order-added")[..] else { panic!("the second one must wait") };
    let listed = rest.ok("GET", "/webhooks", None).await;
    assert!(listed["webhooks"][0]["failure"].is_string() && !listed.to_string().contains("whsec_"), "{listed}");

    drop(process);
    shop.answer("all", all, 502);
    let process = start();
    shop.events("all", 502, "order-added");
    shop.answer("all", all, 200);
    let rest = rest.at(&process.url);
    let events = rest.ok("GET", &format!("/events?after={}", listed["webhooks"][0]["after"]), None).await;
    let mut taken = Vec::new();
    until("all events", || {
        taken = shop.events("all", 200, "order-cancelled");
        taken.len() >= events["events"].as_array().unwrap().len()
    });
    assert_eq!(taken.iter().map(|event| event["data"].clone()).collect::<Value>(), events["events"]);
    assert_eq!(taken[0]["id"], refused["id"]);

    shop.answer("all", all, 410);
    run(&["customer", "create", "New"]);
    until("the stop", || run(&["webhook", "list"])[0]["status"] == "stopped");
    shop.answer("all", all, 204);
    run(&["webhook", "test", "all"]);
    assert_eq!(shop.events("all", 204, "customer-created")[0]["type"], "test");
    run(&["webhook", "delete", "all", "--yes"]);
    rest.ok("DELETE", "/webhooks/refunds", None).await;
    assert_eq!(run(&["webhook", "list"]), json!([]));
}

#[test]
fn new_and_upgraded_secrets_are_stored_only_encrypted() {
    let add = json!({"shop": {"add-webhook": {"name": "billing", "url": "https://127.0.0.1/"}}});
    let request = json!({"keyed": {"key": "first", "request": add}});
    let shop = Shop::new();
    let reply = shop.ask(request.clone()).unwrap();
    let secret = &reply["webhook"]["secret"];
    assert!(secret.as_str().unwrap().starts_with("whsec_"));
    assert_eq!(shop.ask(request.clone()).unwrap(), reply);
    let sealed_records = |store: &Store| {
        ["webhook", "kept-reply"].map(|table| {
            let key = store.keys(&[table]).unwrap().remove(0);
            let mut record: Value = store.get(&key).unwrap().unwrap();
            assert!(!record.to_string().contains("whsec_"), "{record}");
            record.as_object_mut().unwrap().remove("sealed_secret").unwrap();
            (key, record)
        })
    };
    let to_format_2 = |store: &Store| {
        let [(hook_key, mut hook), (kept_key, mut kept)] = sealed_records(store);
        let mut meta: Value = store.get("meta").unwrap().unwrap();
        meta["format"] = 2.into();
        hook["secret"] = secret.clone();
        kept["reply"]["shop"] = reply.clone();
        let mut batch = Batch::default();
        batch.put("meta", &meta);
        batch.put(&hook_key, &hook);
        batch.put(&kept_key, &kept);
        store.commit(batch).unwrap();
    };
    let shop = shop.with_store(to_format_2).with_store(|store| drop(sealed_records(store)));
    assert_eq!(shop.ask(request).unwrap(), reply);
    assert_eq!(shop.ask(json!({"shop": "webhooks"})).unwrap()["webhooks"][0]["name"], "billing");
}
