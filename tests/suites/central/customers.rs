//! A customer's external id and contact, and a site that moves to another customer.

use super::pages::signed_in;
use super::rest::Rest;
use super::shop::*;
use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_external_id_and_the_contact_are_wherever_the_customer_is() {
    let central = Central::start().await;
    let rest = Rest::new(&central, &["--billing"]);
    let new = |name| Some(json!({"name": name, "virtual_accounts": ["V"], "external_id": "cus_42"}));
    let id = rest.ok("POST", "/customers", new("North")).await["customer"]["id"].clone();
    assert_eq!(rest.refused("POST", "/customers", new("South")).await.0, 409);
    rest.ok("PATCH", &format!("/customers/{id}"), Some(json!({"contact": "it@north.example"}))).await;
    let sale = json!({"smart_account": "North", "virtual_account": "V", "lines": [{"tag": "BASE", "quantity": 1, "perpetual": true}]});
    rest.ok("POST", "/orders", Some(sale)).await;

    let found = rest.ok("GET", "/customers?external_id=cus_42", None).await["customers"].clone();
    assert_eq!((found.as_array().unwrap().len(), &found[0]["contact"]), (1, &json!("it@north.example")));
    assert_eq!(rest.ok("GET", "/customers?external_id=cus_4", None).await["customers"], json!([]));
    let events = rest.ok("GET", "/events", None).await["events"].clone();
    let last = events.as_array().unwrap().last_chunk::<2>().unwrap();
    for (event, kind) in last.iter().zip(["order-added", "subscription-changed"]) {
        assert_eq!([&event["kind"], &event["external_id"], &event["contact"]], [kind, "cus_42", "it@north.example"]);
    }

    let mut ann = signed_in(&central, &["ann"]).await;
    for text in ["cus_42", "it@north"] {
        ann.get(&format!("/search?q={text}")).await.says("North");
    }
    assert!(ann.get("/orders?format=csv").await.text.contains("cus_42"));
    let listed = central_cli(&central.home(), &["customer", "list", "-o", "json"]).1;
    assert!(listed.contains("cus_42") && listed.contains("it@north.example"), "{listed}");
}

#[tokio::test]
async fn a_site_moves_with_its_server_and_its_subscription() {
    let shop = super::subscriptions::subscribed();
    shop.register().await;
    shop.ask(json!({"create-account": {"smart_account": "Parent", "virtual_accounts": ["Default"]}})).unwrap();
    let move_as = |name: Value| {
        let destination = json!({"to": "Parent", "name": name});
        shop.ask(json!({"customer": {"move": of_customer(json!({"destination": destination}))}}))
    };
    refuses(move_as(json!(null)), "already has a virtual account Default");
    move_as(json!("Berlin")).unwrap();
    shop.book(json!({"subscription": ["SUB", {"renew": {"months": 1}}]}), json!({})).unwrap();
    shop.ask(json!({"delete-account": {"smart_account": "Example"}})).unwrap();

    shop.go_to("2030-02-20");
    shop.sync().await;
    assert_eq!(shop.ledger.state().account(shop.account).unwrap().smart_account, "Parent");
    assert_eq!(purchased(&shop.ledger, shop.account, "X"), 10);
    let order = shop.ask(json!({"show-order": {"order": "SUB"}})).unwrap();
    assert_eq!([&order["smart_account"], &order["virtual_account"]], ["Parent", "Berlin"]);
}
