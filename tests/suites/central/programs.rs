//! What a shop needs of REST: ids, pages of lists, conditions, numbered events, and a description that tools accept.

use super::rest::Rest;
use super::shop::{Shop, Value, json, of_customer};
use super::*;
use crate::rest::{SCHEMATHESIS, generated_client, said};

/// One member of all rows, by the links from page to page.
async fn pages(rest: &Rest, first: &str, member: &str) -> Value {
    let (mut next, mut pages) = (Some(first.to_owned()), Vec::new());
    while let Some(path) = next {
        let answer = rest.request("GET", &path).send().await.unwrap();
        let link = answer.headers().get("link").map(|link| link.to_str().unwrap());
        next = link.map(|link| link.strip_circumfix("</api/v1", ">; rel=\"next\"").unwrap().into());
        let body: Value = answer.json().await.unwrap();
        rest.check("GET", &path, None, &body).await;
        let rows = body.as_object().unwrap().values().next().unwrap().as_array().unwrap();
        pages.push(rows.iter().map(|row| row[member].clone()).collect::<Value>());
        assert!(pages.len() < 10);
    }
    pages.into()
}

async fn header(rest: &Rest, path: &str, name: &str) -> String {
    rest.request("GET", path).send().await.unwrap().headers()[name].to_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shop_finds_customers_by_id_and_reads_lists_in_pages() {
    let scene = Scene::new().await;
    let (mut rest, mut paths) = (Rest::new(&scene.central, &[]), Vec::new());
    for name in ["Süd 1", "Nord", "Süd 2", "Süd 3"] {
        let made = rest.ok("POST", "/customers", Some(json!({"name": name, "virtual_accounts": ["A"]}))).await;
        paths.push(format!("/customers/{}", made["customer"]["id"]));
        let lines = json!([{"tag": "BASE", "quantity": 1, "days": 30, "policy": {"grace_days": 3}}]);
        rest.ok("POST", "/orders", Some(json!({"smart_account": name, "virtual_account": "A", "lines": lines}))).await;
    }
    assert_eq!(
        rest.refused("POST", "/customers", Some(json!({"name": "Nord", "virtual_accounts": ["B"]}))).await.0,
        409
    );
    rest.ok("PATCH", "/accounts/Nord", Some(json!({"name": "North"}))).await;
    let north = rest.ok("GET", &paths[1], None).await;
    assert_eq!(north["customer"]["orders"][0]["id"], "ord_3");
    assert_eq!(north, rest.ok("GET", "/accounts/North", None).await);

    for (list, member) in [("customers", "name"), ("accounts", "smart_account")] {
        let path = format!("/{list}?search=SÜD&limit=2");
        assert_eq!(pages(&rest, &path, member).await, json!([["Süd 1", "Süd 2"], ["Süd 3"]]));
        assert_eq!(header(&rest, &path, "x-total-count").await, "3");
    }
    assert_eq!(
        pages(&rest, "/order-book?limit=2&offset=1", "id").await,
        json!([["ord_4", "ord_3"], ["ord_2", "ord_1"]])
    );
    assert_eq!(pages(&rest, "/order-book?limit=1&search=north", "id").await, json!([["ord_3"]]));
    assert_eq!(
        pages(&rest, "/events?after=1&limit=3&search=order-added", "order").await,
        json!([["ord_1", "ord_2", "ord_3"], ["ord_4", "ord_5"]])
    );
    assert_eq!(pages(&rest, "/events?after=1&limit=5", "seq").await[1], json!([7, 8, 9, 10, 11]));
    assert_eq!(pages(&rest, &format!("/events?after={}", u64::MAX), "seq").await, json!([[]]));

    assert_eq!(rest.ok("GET", "/renewals", None).await["renewals"]["ending"].as_array().unwrap().len(), 4);
    for account in rest.ok("GET", "/renewals", None).await["renewals"]["ending"].as_array().unwrap() {
        let exception = json!({"smart_account": account["smart_account"], "virtual_account": "A", "tag": "BASE",
            "policy": {"grace_days": 77}});
        rest.ok("PATCH", "/entitlements", Some(exception)).await;
    }
    rest.ok("DELETE", "/accounts/North/virtual-accounts/A/exceptions/BASE", None).await;
    let reach = rest.ok("POST", "/catalog", Some(json!({"tag": "BASE", "policy": {"grace_days": 9}}))).await;
    assert!(reach["reach"]["customers"] == 2 && reach["reach"]["excepted"] == 3, "{reach}");
    assert_eq!(rest.ok("GET", "/catalog", None).await["catalog"][0]["policy"]["grace_days"], 9);

    rest.key = Some("code");
    let code = || {
        rest.ok("POST", "/registrations", Some(json!({"smart_account": "North", "virtual_account": "A", "days": 1})))
    };
    assert_eq!(code().await, code().await);

    let user = json!({"name": "ann", "smart_account": "Example", "password_hash": "h", "must_change": false});
    scene.central.ask(serde_json::from_value(json!({"create-user": user})).unwrap()).await;
    assert_eq!(rest.ok("GET", "/customers/1", None).await["customer"]["users"][0]["name"], "ann");
    let own = Rest::new(&scene.central, &["--smart-account", "Example"]);
    assert_eq!(pages(&own, "/customers", "id").await, json!([[1]]));
    for (path, status) in [(&*paths[0], 404), ("/accounts/North", 404), ("/events?after=0", 403), ("/webhooks", 403)] {
        assert_eq!(own.refused("GET", path, None).await.0, status, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_all_who_have_read_a_record_only_one_changes_it() {
    let central = Central::start().await;
    let rest = Rest::new(&central, &[]);
    let send = async |method, path, tag: &str, key: &str, body: Value| {
        let request = rest.request(method, path).header("if-match", tag).header("idempotency-key", key);
        request.json(&body).send().await.unwrap().status().as_u16()
    };
    let (first, customer) = (header(&rest, "/orders/ord_1", "etag").await, header(&rest, "/customers/1", "etag").await);
    let known = rest.request("GET", "/orders/ord_1").header("if-none-match", format!("W/{first}"));
    assert_eq!(known.send().await.unwrap().status(), 304);
    let change =
        async |n: u64| send("POST", "/orders/ord_1/change", &first, &n.to_string(), json!({"quantity": n})).await;
    let answers = futures::future::join_all((1..=8).map(&change)).await;
    assert_eq!([200, 412].map(|status| answers.iter().filter(|answer| **answer == status).count()), [1, 7]);
    let winner = rest.ok("GET", "/orders/ord_1", None).await["order"]["lines"][0]["quantity"].as_u64().unwrap();
    assert_eq!(change(winner).await, 200, "a repeat with its key");

    let order = || of_customer(json!({"reference": "R", "lines": [{"tag": "BASE", "quantity": 1, "perpetual": true}]}));
    let now = header(&rest, "/accounts/Example", "etag").await;
    assert_eq!(send("POST", "/orders", &format!("{customer}, W/{now}"), "a", order()).await, 412);
    assert_eq!(send("POST", "/orders", &format!("{customer}, {now}"), "a", order()).await, 200);
    assert_eq!(send("POST", "/orders", &now, "b", order()).await, 200, "a repeat with its reference");
    for (tag, key, status) in [(&*now, "c", 412), ("*", "d", 200), ("*", "e", 404)] {
        assert_eq!(send("PATCH", "/accounts/Example", tag, key, json!({"name": "New"})).await, status);
    }
    let catalog = header(&rest, "/catalog", "etag").await;
    for (name, status) in [("f", 200), ("g", 412)] {
        assert_eq!(send("POST", "/catalog", &catalog, name, json!({"tag": "BASE", "name": name})).await, status);
    }
    assert_eq!(send("POST", "/customers", "*", "h", json!({"name": "X"})).await, 400, "a condition is never ignored");
}

#[test]
fn numbers_of_events_only_grow_through_a_full_ring_of_release_0_1_and_a_restore() {
    let shop = Shop::new().with_store(|store| {
        let (mut batch, mut meta) = (central::Batch::default(), store.get::<Value>("meta").unwrap().unwrap());
        for seq in 6..=10_005 {
            let event =
                json!({"at": 20_000 - seq, "kind": "old", "server": "", "account": "", "message": seq.to_string()});
            batch.put(&format!("event\0{:05}", seq % 10_000), &event);
        }
        (meta["last_event"], meta["copy"]) = (10_005.into(), true.into());
        batch.put("meta", &meta);
        store.commit(batch).unwrap();
    });
    for _ in 0..2 {
        shop.add("R", json!([{"tag": "X", "quantity": 1, "perpetual": true}])).unwrap();
    }
    let after = |after: u64, member: &str| -> Value {
        let events = shop.ask(json!({"event-feed": {"after": after, "limit": 3}})).unwrap();
        events.as_array().unwrap().iter().map(|event| event[member].clone()).collect()
    };
    assert_eq!([after(0, "seq"), after(9_999, "message")], [json!([9, 10, 11]), json!(["10000", "10001", "10002"])]);
    assert_eq!(after(10_004, "seq"), json!([10_005, 1_010_006, 1_010_007]));
    // The shop has seen 500 events that the backup does not have.
    assert_eq!(after(10_505, "kind"), json!(["restored", "order-added", "subscription-changed"]));
}

const CLIENT: &str = r#"
import io, sys
from licraft_client import AuthenticatedClient
from licraft_client.api.customers import add_a_customer, import_a_spreadsheet, show_a_customer
from licraft_client.api.events import list_events
from licraft_client.api.orders import add_an_order
from licraft_client.models import AddOrder, NewCustomer, NewLine
from licraft_client.types import File

client = AuthenticatedClient(base_url=sys.argv[1], token=sys.argv[2], verify_ssl=sys.argv[3], raise_on_unexpected_status=True)
made = add_a_customer.sync(client=client, body=NewCustomer(name="New", virtual_accounts=["A"])).customer
order = AddOrder(smart_account="New", virtual_account="A", lines=[NewLine(tag="BASE", quantity=3, days=30)])
assert [add_an_order.sync(client=client, body=order, idempotency_key="1").order.repeated for _ in "12"] == [False, True]
assert add_an_order.sync(client=client, body=order, if_match='"old"').code == "changed"
import_a_spreadsheet.sync(client=client, body=File(io.BytesIO(b"Customer,License,Quantity,Days\nNew,BASE,4,30")))
[account] = show_a_customer.sync(made.id, client=client).customer.accounts
print(account.purchased["BASE"], list_events.sync(client=client, after=1).events[-1].kind)
"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(feature = "system-tests"), ignore = "needs PyPI or npm: tests/run --system")]
async fn other_tools_read_the_description_and_generate_a_client() {
    let central = Central::start().await;
    let rest = Rest::new(&central, &[]);
    let description = rest.request("GET", "/openapi.json").send().await.unwrap().text().await.unwrap();
    let mut python = generated_client(&description, central.dir.path());
    python
        .args(["-W", "ignore", "-c", CLIENT, &central.url(), &rest.token])
        .arg(central.home().join("vendor-root.pem"));
    assert_eq!(said(&mut python), "7 imported\n");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long: thousands of requests"]
async fn the_schema_fuzzer_finds_no_failure_and_no_undescribed_answer() {
    let Scene { central, .. } = Scene::new().await;
    let rest = Rest::new(&central, &[]);
    // With these values, most requests find an object.
    let given =
        "[parameters]\n\"path.smart_account\" = \"Example\"\n\"path.order\" = \"ord_1\"\n\"path.customer\" = 1\n";
    std::fs::write(central.dir.path().join("schemathesis.toml"), given).unwrap();
    let said = said(
        Process::new(testkit::tools::python(SCHEMATHESIS).join("bin/schemathesis"))
            .current_dir(central.dir.path())
            .args(["run", &format!("{}/api/v1/openapi.json", central.url()), "--no-color", "--seed", "7"])
            .args(["--header", &format!("Authorization: Bearer {}", rest.token), "--max-examples", "15"])
            .args(["--tls-verify", "central/vendor-root.pem", "--phases", "coverage,fuzzing"])
            .args(["--checks", "not_a_server_error,status_code_conformance,content_type_conformance"])
            .args(["--checks", "response_schema_conformance,response_headers_conformance,unsupported_method"])
            // Central would send its events to random addresses.
            .args(["--exclude-name", "POST /api/v1/webhooks"]),
    );
    let tested: u32 = said.split_once("Tested: ").unwrap().1.split_whitespace().next().unwrap().parse().unwrap();
    assert!(said.contains(&format!("Selected: {tested}/{}", tested + 1)), "only one is excluded: {said}");
    assert_eq!(rest.ok("GET", "/webhooks", None).await["webhooks"], json!([]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_description_has_no_links_to_rust_items() {
    let central = Central::start().await;
    let response = Rest::new(&central, &[]).request("GET", "/openapi.json").send().await.unwrap();
    let description = response.error_for_status().unwrap().text().await.unwrap();
    let leaks: Vec<_> = description.split('"').filter(|text| text.contains("[`")).collect();
    assert!(leaks.is_empty(), "{leaks:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shop_is_told_of_dropped_events() {
    let mut central = Central::start().await;
    central.stop().await;
    drop(reopen(&central.home()).await);
    let store = central::Store::open(&central.home()).unwrap();
    let mut batch = central::Batch::default();
    for seq in 6..=10_005 {
        let event = json!({"seq": seq, "at": seq, "kind": "imported", "server": "", "account": "", "message": ""});
        batch.put(&format!("event\0{:05}", seq % 10_000), &event);
    }
    let mut meta = store.get::<Value>("meta").unwrap().unwrap();
    meta["last_event"] = 10_005.into();
    batch.put("meta", &meta);
    store.commit(batch).unwrap();
    drop(store);
    central.serve().await;

    let rest = Rest::new(&central, &[]);
    let gap = rest.request("GET", "/events?after=4&limit=1").send().await.unwrap();
    assert_eq!(gap.status(), 410);
    let gap: Value = gap.json().await.unwrap();
    assert_eq!((&gap["code"], &gap["resumeAfter"]), (&json!("events-dropped"), &json!(10_005)));
    for after in [0, 5] {
        assert_eq!(rest.ok("GET", &format!("/events?after={after}&limit=1"), None).await["events"][0]["seq"], 6);
    }
}
