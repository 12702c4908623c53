//! Counting by run and named users: how a vendor sells them, and how it learns who still shares.

use super::pages::signed_in;
use super::selling::{json_of, run};
use super::shop::*;
use super::*;

const RUNS: &str = "over-use: refuse; lease: 60 s; counted by: run";
const NAMED: &str = "over-use: refuse; counted by: user; holding time: 30 days";

impl Shop {
    fn set_catalog_policy(&self, tag: &str, policy: &Value) -> Result<String, String> {
        let reach = self.sales(json!({"set-catalog": {"tag": tag, "name": tag, "policy": policy}}))?;
        Ok(reach["done"].as_str().unwrap().to_owned())
    }

    /// Sells two perpetual licenses with this policy, and returns the warnings.
    fn sell_with(&self, tag: &str, policy: &Value) -> Vec<String> {
        let line = json!({"tag": tag, "name": tag, "quantity": 2, "perpetual": true, "policy": policy});
        let reply = self.ask(json!({"order": {"add": of_customer(json!({"lines": [line]}))}})).unwrap();
        serde_json::from_value(reply["quote"]["warnings"].clone()).unwrap()
    }

    fn set_own_policy(&self, tag: &str, policy: &Value) -> Result<Value, String> {
        self.ask(json!({"set-license": of_customer(json!({"tag": tag, "name": tag, "policy": policy}))}))
    }

    /// The tag, cause and products of each license that the customer's server still shares.
    fn still_shared(&self) -> Vec<String> {
        let customer = self.sales(json!({"customer": {"smart_account": "Example"}})).unwrap();
        let all = customer["servers"][0]["still_shared"].as_array().into_iter().flatten();
        all.map(|one| format!("{} {} {}", one["tag"], one["cause"], one["products"]).replace('"', "")).collect()
    }

    /// A product takes a seat for its whole state directory.
    fn share_a_seat(&self, serial: u8, tag: &str) {
        let va = self.ledger.state().account(self.account).unwrap().default_va;
        let instance = product(&self.ledger, va, serial);
        let action = InstanceAction::Authorize { usage: vec![(tag.into(), 1)] };
        let sender = Sender { seats: Some(Vec::new()), ..Sender::default() };
        self.ledger.must(Command::Numbered { instance, number: 1, digest: [serial; 32], action, sender });
    }
}

#[test]
fn each_way_to_create_a_license_has_the_same_defaults() {
    let cases = [
        (json!({"lease_seconds": 60}), RUNS),
        (json!({"lease_seconds": 60, "counted_by": "instance"}), "over-use: refuse; lease: 60 s"),
        (json!({"counted_by": "user"}), NAMED),
        (json!({"counted_by": "user", "lease_seconds": 60}), "over-use: refuse; lease: 60 s; counted by: user"),
        (json!({"counted_by": "user", "hold_days": 7, "over_use": "allow"}), "counted by: user; holding time: 7 days"),
        (json!({"counted_by": "device"}), "counted by: device"),
    ];
    for (policy, expected) in cases {
        let shop = Shop::new();
        shop.set_catalog_policy("LISTED", &policy).unwrap();
        shop.sell_with("LISTED", &json!({}));
        shop.sell_with("ORDERED", &policy);
        shop.set_catalog_policy("LINE", &json!({})).unwrap();
        shop.sell_with("LINE", &policy);
        shop.set_own_policy("ENTITLED", &policy).unwrap();
        for tag in ["LISTED", "ORDERED", "LINE", "ENTITLED"] {
            assert_eq!(shop.rules_of("Example", tag), expected, "{tag} with {policy}");
        }
        let old = json!({"sha256": "ab".repeat(32), "description": "Old", "tag": "OLD", "name": "Old", "quantity": 1,
            "perpetual": true, "policy": policy});
        shop.ask(json!({"set-old-license": old})).unwrap();
        let Reply::OldLicenses(all) = shop.service.request(&operator(), Request::OldLicenses).unwrap() else {
            panic!("no list of legacy licenses")
        };
        assert_eq!(all[0].becomes[0].policy.in_words().join("; "), expected, "a conversion with {policy}");
    }
}

#[test]
fn a_sold_license_keeps_its_counting_when_it_gets_a_lease() {
    let shop = Shop::new();
    let lease = json!({"lease_seconds": 60});
    let tags = ["LISTED", "ENTITLED", "ORDERED"];
    for tag in tags {
        shop.set_catalog_policy(tag, &json!({"over_use": "refuse"})).unwrap();
        shop.sell_with(tag, &json!({}));
    }
    shop.set_catalog_policy("LISTED", &lease).unwrap();
    shop.set_own_policy("ENTITLED", &lease).unwrap();
    shop.sell_with("ORDERED", &lease);
    assert_eq!(tags.map(|tag| shop.rules_of("Example", tag)), ["over-use: refuse; lease: 60 s"; 3]);
}

#[test]
fn a_second_order_keeps_the_defaults_that_the_first_one_got() {
    for (policy, expected) in [(json!({"lease_seconds": 60}), RUNS), (json!({"counted_by": "user"}), NAMED)] {
        let shop = Shop::new();
        shop.set_catalog_policy("S", &json!({})).unwrap();
        shop.add("first", json!([{"tag": "S", "quantity": 1, "days": 10, "policy": policy}])).unwrap();
        shop.sell_with("S", &policy);
        shop.go_to("2031-01-10");
        assert_eq!(shop.rules_of("Example", "S"), expected);
    }
}

#[test]
fn runs_need_a_lease_and_a_holding_time_needs_users() {
    let shop = Shop::new();
    refuses(shop.set_catalog_policy("S", &json!({"counted_by": "run"})), "give the license a lease");
    refuses(shop.set_own_policy("X", &json!({"counted_by": "run"})), "give the license a lease");
    for policy in [json!({"hold_days": 5}), json!({"hold_days": 5, "counted_by": "device"})] {
        refuses(shop.set_catalog_policy("S", &policy), "count it by user");
    }
    refuses(shop.set_catalog_policy("S", &json!({"hold_days": 366, "counted_by": "user"})), "at most 365 days");

    let steps = [
        (json!({"lease_seconds": 60, "counted_by": "run"}), (CountedBy::Instance, true, 0)),
        (json!({"counted_by": "user", "hold_days": 9}), (CountedBy::User, false, 9)),
        (json!({"counted_by": "user"}), (CountedBy::User, false, 9)),
        (json!({"counted_by": "run"}), (CountedBy::Instance, true, 0)),
        (json!({"lease_seconds": 0}), (CountedBy::Instance, false, 0)),
    ];
    for (change, expected) in steps {
        shop.set_own_policy("X", &change).unwrap();
        let policy = shop.license().policy;
        assert_eq!((policy.counted_by, policy.counts_runs, policy.hold_days), expected, "{change}");
    }
}

#[test]
fn an_exception_keeps_the_whole_counting_when_the_catalog_changes() {
    let shop = Shop::new();
    shop.set_catalog_policy("S", &json!({"lease_seconds": 60})).unwrap();
    shop.sell_to("Example", json!({"tag": "S", "policy": {"counted_by": "instance"}}));
    shop.sell_to("Other", json!({"tag": "S"}));
    shop.set_catalog_policy("S", &json!({"counted_by": "user", "hold_days": 5})).unwrap();
    assert_eq!(shop.rules_of("Example", "S"), "over-use: refuse; lease: 60 s");
    assert_eq!(shop.rules_of("Other", "S"), "over-use: refuse; lease: 60 s; counted by: user; holding time: 5 days");
}

#[tokio::test]
async fn a_server_that_cannot_count_is_named_until_it_can() {
    let shop = Shop::new();
    shop.sell_with("S", &json!({"lease_seconds": 60, "counted_by": "instance"}));
    shop.register().await;
    let mut request = SyncRequest { counts_runs: false, ..shop.next_request().await };
    shop.send(&mut request);
    assert_eq!((shop.still_shared().len(), shop.events("still-shared").len()), (0, 0), "nothing is sold by run");

    let done = shop.set_own_policy("S", &json!({"counted_by": "run"})).unwrap();
    assert!(done.as_str().unwrap().contains(SERVER), "{done}");
    shop.set_catalog_policy("U", &json!({})).unwrap();
    shop.sell_with("U", &json!({}));
    assert!(shop.set_catalog_policy("U", &json!({"counted_by": "user", "hold_days": 9})).unwrap().contains(SERVER));
    assert!(shop.sell_with("V", &json!({"lease_seconds": 60})).concat().contains(SERVER));
    let expected = ["S server-without-runs []", "U server-without-named-users []", "V server-without-runs []"];
    assert_eq!(shop.still_shared(), expected);
    assert_eq!(shop.sales(json!("catalog")).unwrap()[0]["still_shared"][0]["server"], SERVER);

    request.counts_runs = true;
    shop.send(&mut request);
    assert_eq!(shop.still_shared(), [""; 0]);
    // It is restored from a backup of the older release.
    request.counts_runs = false;
    for _ in 0..2 {
        shop.send(&mut request);
        assert_eq!(shop.events("still-shared").len(), 1);
    }
}

#[tokio::test]
async fn a_product_that_shares_is_reported_for_30_days() {
    let shop = Shop::new();
    shop.sell_with("S", &json!({"lease_seconds": 60}));
    shop.sell_with("SHARED", &json!({"lease_seconds": 60, "counted_by": "instance"}));
    shop.register().await;
    let begun = shop.next_request().await;
    shop.share_a_seat(1, "S");
    shop.share_a_seat(2, "SHARED");
    assert_eq!(shop.next_request().await, begun, "an outstanding request keeps its bytes");
    shop.sync().await;
    assert_eq!(shop.still_shared(), [""; 0]);

    shop.sync().await;
    assert_eq!(shop.still_shared(), ["S products [ROUTER 1]"]);
    shop.advance_to(shop.now() + 30 * Millis::DAY);
    shop.sync().await;
    assert_eq!((shop.still_shared().len(), shop.events("still-shared").len()), (1, 1));
    shop.advance_to(shop.now() + 31 * Millis::DAY);
    shop.sync().await;
    assert_eq!(shop.still_shared(), [""; 0]);
}

#[tokio::test]
async fn central_keeps_only_a_limited_number_of_printable_products() {
    let shop = Shop::new();
    shop.sell_with("S", &json!({"lease_seconds": 60}));
    shop.register().await;
    let mut request = shop.next_request().await;
    let bad = ["two\nlines".to_owned(), "x".repeat(10_000)];
    let products: Vec<_> = bad.into_iter().chain((0..1_000).map(|number| format!("P{number}"))).collect();
    request.sharing_products = [("A".into(), products.clone()), ("S".into(), products)].into();
    shop.send(&mut request);
    let kept = Vec::from_iter((0..MAX_SHARING_PRODUCTS_SENT).map(|number| format!("P{number}")));
    assert_eq!(shop.still_shared(), [format!("S products [{}]", kept.join(","))]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_web_ui_and_the_commands_set_the_counting_and_show_who_still_shares() {
    const POLICY: &str = "/policy?smart=Example&va=Default&tag=BASE";
    let scene = Scene::new().await;
    let central = &scene.central;
    let document = scene.node.request(scene.account, "admin").await.unwrap().document;
    let request: SyncRequest = Unverified::parse(&document).unwrap().claims().unwrap();
    central.post(&scene.forge(&SyncRequest { counts_runs: false, ..request })).await.unwrap();
    let mut ann = signed_in(central, &["ann"]).await;

    let named = [("tag", "NAMED"), ("name", "Named"), ("counted-by", "user"), ("hold", "30")];
    ann.get("/catalog/edit?kind=named").await.says("Holding time");
    assert_eq!(ann.post("/catalog/edit?kind=named", &named).await.status, 303);
    run(central, "catalog set WEEK --name Week --counted-by user --hold 7");
    run(central, "catalog set DAY --name Day --counted-by user --hold 1");
    let catalog = json_of(central, "catalog list");
    let rules = |tag: &str| &catalog.as_array().unwrap().iter().find(|row| row["license"] == tag).unwrap()["rules"];
    assert_eq!(rules("NAMED"), NAMED);
    assert_eq!(rules("DAY"), "over-use: refuse; counted by: user; holding time: 1 day");
    assert_eq!(rules("WEEK"), "over-use: refuse; counted by: user; holding time: 7 days");

    assert_eq!(ann.post(POLICY, &[("counted-by", "run"), ("lease", "0"), ("hold", "0")]).await.status, 422);
    assert_eq!(ann.post(POLICY, &[("counted-by", "run"), ("lease", "60"), ("hold", "0")]).await.status, 303);
    assert_eq!(json_of(central, "customer show Example")["licenses"][0]["policy"]["countedBy"], "run");
    for page in [POLICY, "/customer?name=Example", "/catalog/~BASE"] {
        ann.get(page).await.says("Example/Default still shares BASE");
    }
    ann.get("/servers").await.says("Still shares BASE");
    for command in ["server list", "customer show Example", "catalog list"] {
        assert!(run(central, command).contains("Example/Default still shares BASE"), "{command}");
    }
    assert_eq!(json_of(central, "server list")[0]["stillShared"][0]["cause"], "server-without-runs");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_prefilled_holding_time_ends_with_the_counting_by_user() {
    const POLICY: &str = "/policy?smart=Example&va=Default&tag=BASE";
    let scene = Scene::new().await;
    let central = &scene.central;
    let mut ann = signed_in(central, &["ann"]).await;
    assert_eq!(ann.post(POLICY, &[("counted-by", "user"), ("hold", "7")]).await.status, 303);
    assert_eq!(ann.post(POLICY, &[("counted-by", "device"), ("hold", "9")]).await.status, 422);
    assert_eq!(ann.post(POLICY, &[("counted-by", "device"), ("hold", "7")]).await.status, 303);
    assert_eq!(json_of(central, "customer show Example")["licenses"][0]["policy"]["countedBy"], "device");

    run(central, "catalog set WEEK --name Week --counted-by user --hold 7");
    ann.post("/catalog/edit?tag=WEEK", &[("counted-by", "device"), ("hold", "7")]).await.says("Review the result");
}
