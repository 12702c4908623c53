//! Terms in months, late renewals, confirmations, and the replay of orders after a restore.

use super::customer_pages::{edit_fields, hidden_fields};
use super::pages::signed_in;
use super::rest::Rest;
use super::shop::*;
use super::*;

impl Shop {
    pub fn book(&self, action: Value, options: Value) -> Result<OrderReply, String> {
        self.ask(json!({"book": {"action": action, "options": options}}))
            .map(|reply| serde_json::from_value(reply).unwrap())
    }
}

fn sale(reference: &str, mut line: Value) -> Value {
    line["tag"] = "X".into();
    line["quantity"] = 10.into();
    json!({"add": of_customer(json!({"reference": reference, "lines": [line]}))})
}

fn last_day(shop: &Shop, action: Value) -> String {
    shop.book(action, json!({})).unwrap().order.lines[0].last_day.unwrap().to_string()
}

#[test]
fn months_and_years_keep_their_day_through_short_months() {
    let shop = Shop::new();
    for (first, unit, ends) in [
        ("2031-01-01", "months", ["2031-01-31", "2031-02-28", "2031-03-31", "2031-04-30"]),
        ("2031-01-31", "months", ["2031-02-28", "2031-03-30", "2031-04-30", "2031-05-30"]),
        ("2031-12-30", "months", ["2032-01-29", "2032-02-29", "2032-03-29", "2032-04-29"]),
        ("2031-03-01", "years", ["2032-02-29", "2033-02-28", "2034-02-28", "2035-02-28"]),
        ("2032-02-29", "years", ["2033-02-28", "2034-02-28", "2035-02-28", "2036-02-28"]),
    ] {
        assert_eq!(last_day(&shop, sale(first, json!({"first_day": first, unit: 1}))), ends[0]);
        for end in &ends[1..] {
            assert_eq!(last_day(&shop, json!({"renew": [first, {unit: 1}]})), *end);
        }
    }
    for (line, why) in [
        (json!({"months": 0}), "from one month"),
        (json!({"years": u64::MAX}), "from one month"),
        (json!({"years": 1, "days": 1}), "only one of"),
        (json!({"years": 1, "first_day": "9999-06-01"}), "after the year 9999"),
    ] {
        refuses(shop.book(sale("wrong", line), json!({})), why);
    }
}

#[test]
fn a_late_renewal_sells_past_days_only_openly() {
    let shop = Shop::new();
    last_day(&shop, sale("A", json!({"months": 1})));
    shop.go_to("2030-04-01");
    let preview = |renewal: Value| shop.book(json!({"renew": ["A", renewal]}), json!({"dry_run": true}));
    let warnings = |renewal| preview(renewal).unwrap().quote.unwrap().warnings.concat();
    refuses(preview(json!({"days": 30})), "only past days");
    assert!(warnings(json!({"days": 1, "first_day": "2030-02-09"})).contains("already ordered until 2030-02-09"));
    assert!(warnings(json!({"days": 30, "first_day": "2030-02-10"})).contains("has already ended"));
    assert!(warnings(json!({"years": 1})).contains("starts in the past"));
    assert_eq!(last_day(&shop, json!({"renew": ["A", {"months": 1, "first_day": "2030-04-01"}]})), "2030-04-30");
    assert_eq!(shop.ask(json!({"show-order": {"order": "A"}})).unwrap()["renewals"][0]["id"], "ord_2");
}

#[tokio::test]
async fn a_quote_warns_of_a_shortage_and_expires_when_its_result_changes() {
    let shop = Shop::new();
    last_day(&shop, sale("A", json!({"years": 1})));
    let cut = json!({"change": ["A", {"quantity": 1}]});
    let quote = || shop.book(cut.clone(), json!({"dry_run": true})).unwrap().quote.unwrap();
    let unused = quote();
    assert_eq!(unused.effects[0].to_string(), "X from 2030-01-10: 10 before, 1 after");

    shop.register().await;
    let mut request = shop.next_request().await;
    request.usage = serde_json::from_value(json!([{"tag": "X", "in_use": 9}])).unwrap();
    shop.send(&mut request);
    refuses(shop.book(cut.clone(), json!({"quote": unused.id})), "no longer the one that you confirmed");
    assert!(quote().warnings[0].starts_with("9 of X were in use"));
    assert_eq!(shop.has(["2030-02-01"]), [10]);
    shop.book(cut.clone(), json!({"quote": quote().id})).unwrap();
    assert_eq!(shop.has(["2030-02-01"]), [1]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_web_ui_asks_again_after_a_concurrent_renewal() {
    let central = Central::start().await;
    let mut ann = signed_in(&central, &["ann"]).await;
    ann.post("/accounts/new", &[("smart", "Nordlys A/S"), ("va", "R/D")]).await.says(&central.url());
    assert!(ann.get("/vendor-root.pem").await.text.contains("BEGIN CERTIFICATE"));
    let order = [
        ("smart", "Nordlys A/S"),
        ("va", "R/D"),
        ("status", "active"),
        ("tag", "BASE"),
        ("quantity", "5"),
        ("last", "2997-12-31"),
        ("subscription", "INV-77"),
        ("confirmed", "once"),
    ];
    assert_eq!(ann.post("/subscriptions/set", &order).await.status, 303);
    ann.get("/search?q=inv-7").await.says("INV-77 Nordlys A/S R/D");
    let mut other = signed_in(&central, &["bob", "--smart-account", "Example"]).await;
    for text in ["inv-7", "nordlys", "ord_2"] {
        other.get(&format!("/search?q={text}")).await.says("No customer, subscription or license");
    }

    let renew = "/subscriptions/set?order=INV-77";
    let until = |day: &'static str| vec![("tag", "BASE"), ("quantity", "5"), ("status", "active"), ("last", day)];
    let form = ann.get(renew).await;
    let first = ann.post(renew, &[edit_fields(&form), until("2998-12-31")].concat()).await;
    let second = ann.post(renew, &[edit_fields(&form), until("2999-12-31")].concat()).await;
    assert_eq!(ann.post(renew, &hidden_fields(&first)).await.status, 303);
    let form = ann.post(renew, &hidden_fields(&second)).await;
    form.says("has changed since you opened this form");
    assert!(!ann.get("/orders/show?order=INV-77").await.text.contains("2999-12-31"));
    let again = ann.post(renew, &[edit_fields(&form), until("2999-12-31")].concat()).await;
    again.says("BASE 2999-01-01 0 5");
    assert_eq!(ann.post(renew, &hidden_fields(&again)).await.status, 303);
    ann.get("/orders/show?order=INV-77").await.says("2999-01-01 2999-12-31");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_billing_token_sells_by_id_and_touches_no_server() {
    let central = Central::start().await;
    let mut rest = Rest::new(&central, &["--billing"]);
    rest.ok("POST", "/customers", Some(json!({"name": "A/S", "virtual_accounts": ["V"]}))).await;
    let account = rest.ok("GET", "/accounts/A%2FS", None).await["customer"]["accounts"][0].clone();
    let renamed = "Я".repeat(200);
    rest.ok("PATCH", "/accounts/A%2FS", Some(json!({"name": renamed}))).await;
    let mut order = json!({"smart_account": "A/S", "virtual_account": "V", "virtual_account_id": account["virtual_account_id"],
        "reference": "R", "lines": [{"tag": "BASE", "quantity": 1, "years": 1}]});
    let quote = rest.ok("POST", "/orders?dry_run=true", Some(order.clone())).await["order"]["quote"]["id"].clone();
    assert_eq!(rest.refused("POST", "/orders?quote=other", Some(order.clone())).await.0, 412);
    rest.ok("POST", &format!("/orders?quote={}", quote.as_str().unwrap()), Some(order.clone())).await;
    order["smart_account"] = renamed.into();
    assert_eq!(rest.ok("POST", "/orders", Some(order.clone())).await["order"]["repeated"], true);
    for event in rest.ok("GET", "/events", None).await["events"].as_array().unwrap().iter().rev().take(4) {
        assert_eq!(event["smart_account_id"], account["smart_account_id"], "{event}");
    }
    // A mistyped length must not sell a perpetual license.
    order["lines"] = json!([{"tag": "BASE", "quantity": 1, "year": 1}]);
    assert!(rest.refused("POST", "/orders", Some(order)).await.1.contains("unknown field"));

    rest.key = Some("key");
    for call in [
        "GET /servers",
        "GET /registrations",
        "GET /audit",
        "GET /webhooks",
        "POST /servers/x/revoke",
        "POST /servers/x/readopt",
        "DELETE /servers/x/accounts/y",
        "POST /registrations/x/approve",
        "POST /answer",
        "DELETE /catalog/BASE",
        "PATCH /accounts/Example/virtual-accounts/Default/offline",
    ] {
        let (method, path) = call.split_once(' ').unwrap();
        assert_eq!(rest.refused(method, path, (method != "GET").then(|| json!({}))).await.0, 403, "{call}");
    }
}

#[test]
fn lost_orders_can_be_replayed_on_any_later_day() {
    let mut shop = Shop::new();
    let requests = [
        ("2030-01-10", sale("A", json!({"days": 5}))),
        ("2030-01-11", sale("B", json!({"years": 3}))),
        ("2030-01-12", json!({"renew": ["A", {"reference": "C", "months": 1}]})),
        ("2030-01-13", json!({"change": ["B", {"reference": "D", "quantity": 4}]})),
        ("2030-01-14", json!({"cancel": ["C", {"reference": "E", "from": "2030-02-01"}]})),
    ];
    let copy = shop.dir.path().join("copy");
    shop.book(requests[0].1.clone(), json!({})).unwrap();
    central::internals::unpack(central::take_backup(&shop.service, &operator(), "a test").unwrap(), &copy).unwrap();
    for (day, action) in &requests {
        shop.go_to(day);
        shop.book(action.clone(), json!({})).unwrap();
    }
    refuses(shop.book(sale("F", json!({})), json!({"ordered_on": "2030-01-11"})), "no restore has lost");
    let restored = Service::open(&copy, shop.ledger.clock()).unwrap();
    shop.go_to("2031-06-01");
    let lines = |shop: &Shop| {
        ["A", "B", "C"].map(|order| shop.ask(json!({"show-order": {"order": order}})).unwrap()["lines"].clone())
    };
    let expected = lines(&shop);

    shop.service = restored;
    for (n, (day, action)) in requests.into_iter().enumerate() {
        // The last request has a date of its own.
        let reply = shop.book(action, json!({"ordered_on": (n < 4).then_some(day)})).unwrap();
        assert_eq!(reply.repeated, n == 0);
    }
    assert_eq!(lines(&shop), expected);
}

#[tokio::test]
async fn a_repeated_response_says_that_it_lacks_newer_orders() {
    let shop = Shop::new();
    shop.register().await;
    let request = shop.request_file().await;
    let warning = || {
        let response = String::from_utf8(shop.service.answer(&request).unwrap()).unwrap();
        shop.ask(json!({"check-response": {"document": response}})).unwrap()
    };
    assert_eq!([warning(), warning()], ["", ""]);
    shop.go_to("2030-01-11");
    last_day(&shop, sale("A", json!({"years": 1})));
    assert!(warning().as_str().unwrap().contains("lacks newer orders"));
}

#[test]
fn a_renewal_closes_the_gap_of_a_refund() {
    let shop = Shop::new();
    let book = |action| shop.book(action, json!({})).map(|reply| reply.quote.unwrap().warnings.concat());
    book(sale("A", json!({"first_day": "2030-01-01", "years": 1}))).unwrap();
    for reference in ["B", "C"] {
        book(json!({"renew": ["A", {"years": 1, "reference": reference}]})).unwrap();
    }
    let gap = "a gap from 2031-01-01 to 2031-12-31";
    assert!(book(json!({"cancel": ["B", {}]})).unwrap().contains(gap));
    assert!(book(json!({"renew": ["A", {"years": 2}]})).unwrap().contains(gap));
    let too_long = json!({"renew": ["A", {"years": 1, "first_day": "2031-02-01"}]});
    let preview = shop.book(too_long, json!({"dry_run": true})).unwrap();
    assert_eq!(preview.order.lines[0].last_day.unwrap().to_string(), "2031-12-31", "no day is sold twice");
    shop.go_to("2031-01-05");
    assert_eq!(last_day(&shop, json!({"renew": ["A", {"months": 6}]})), "2031-06-30");
    assert_eq!(book(json!({"renew": ["A", {"months": 6, "first_day": "2031-07-01"}]})).unwrap(), "");
    assert_eq!(shop.has(["2031-01-05", "2031-12-31", "2032-01-01", "2034-12-31"]), [10; 4]);

    book(sale("D", json!({"first_day": "2035-01-01", "years": 1}))).unwrap();
    assert!(book(json!({"renew": ["A", {"years": 1}]})).unwrap().contains("Subscription D already has 10 of X"));
}

#[test]
fn a_repeated_sale_is_recognized_after_a_rename() {
    let shop = Shop::new();
    let add = |name, reference, years| {
        let mut action = sale(reference, json!({"years": years}));
        action["add"]["smart_account"] = json!(name);
        shop.book(action, json!({})).map(|reply| reply.repeated)
    };
    assert_eq!(add("Example", "A", 1), Ok(false));
    shop.ask(json!({"rename-account": {"smart_account": "Example", "name": "New"}})).unwrap();
    assert_eq!([add("Example", "A", 1), add("New", "A", 1)], [Ok(true), Ok(true)]);
    assert!(add("New", "A", 2).unwrap_err().contains("another request"));
    assert!(add("Other", "A", 1).unwrap_err().contains("another request"));
    assert!(add("Example", "B", 1).unwrap_err().contains("renamed to New"));
}
