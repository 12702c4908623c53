//! What a customer has follows from the orders.

use super::shop::*;
use super::*;
use rand::{RngExt, SeedableRng};

fn year(quantity: u64) -> Value {
    json!({"tag": "X", "quantity": quantity, "last_day": "2030-12-31"})
}

#[test]
fn a_renewal_starts_when_the_last_term_ends() {
    let shop = Shop::new();
    shop.add("A", json!([year(10), {"tag": "X", "quantity": 100, "perpetual": true}])).unwrap();
    shop.act("change", "A", json!({"line": 1, "quantity": 12, "from": "2030-06-01"})).unwrap();
    shop.act("renew", "A", json!({"reference": "B", "last_day": "2031-12-31"})).unwrap();
    shop.act("renew", "A", json!({"reference": "C", "days": 31, "quantity": 5})).unwrap();
    assert_eq!(shop.has(["2030-12-31", "2031-01-01", "2032-01-31", "2032-02-01"]), [112, 112, 105, 100]);
    assert_eq!(shop.customer()["purchased"]["X"], 110, "only terms in force count");
    let terms = shop.license().terms;
    assert!(terms.iter().all(|term| term.series != 0 && (term.series == terms[0].series) == term.end.is_some()));
    let again = shop.act("renew", "A", json!({"last_day": "2031-12-31"})).unwrap();
    assert_eq!(again.quote.unwrap().warnings, ["X is already ordered until 2031-12-31 or later."]);
    refuses(shop.act("change", "B", json!({"last_day": "2032-01-01"})), "its renewal ord_3 starts on 2032-01-01");

    // A renewal is refunded, and bought again.
    let cancelled = shop.act("cancel", "C", json!({})).unwrap().done;
    assert!(cancelled.contains("cancelled before its start on 2032-01-01"), "{cancelled}");
    assert_eq!(shop.has(["2031-12-31", "2032-01-01"]), [112, 100]);
    shop.act("renew", "C", json!({"days": 1})).unwrap();
    assert_eq!(shop.has(["2032-01-01", "2032-01-02"]), [112, 100]);
    shop.go_to("2031-02-01");
    refuses(shop.act("cancel", "A", json!({"line": 1})), "its last renewal is order ord_4");
}

#[tokio::test]
async fn changes_and_cancellations_leave_the_past_and_the_other_lines() {
    let shop = Shop::new();
    let (start, end) = (midnight("2030-01-10"), Some(midnight("2031-01-01")));
    shop.add("A", json!([year(10), {"tag": "X", "quantity": 100, "perpetual": true}])).unwrap();
    let raised = shop.act("change", "A", json!({"line": 2, "quantity": 110, "from": "2030-01-17"})).unwrap();
    assert!(raised.done.ends_with("has 110 of X (Ex) today, and 120 from 2030-01-17."), "{}", raised.done);
    shop.go_to("2030-01-12");
    shop.act("change", "A", json!({"line": 1, "quantity": 4})).unwrap();
    let sent = shop.register().await.entitlements.remove(0).terms;
    assert_eq!(
        sent.iter().map(|term| (term.quantity, term.start, term.end)).collect::<Vec<_>>(),
        [(4, start, end), (100, start, None), (10, midnight("2030-01-17"), None), (6, start, Some(shop.now()))]
    );
    shop.act("cancel", "A", json!({"line": 1, "from": "2030-03-01"})).unwrap();
    shop.act("change", "A", json!({"line": 1, "quantity": 5})).unwrap();
    assert_eq!(shop.has(["2030-02-28", "2030-03-01"]), [115, 110]);
    shop.act("change", "A", json!({"line": 1, "last_day": "2030-03-01"})).unwrap();
    assert_eq!(shop.has(["2030-03-01", "2030-03-02"]), [115, 110]);
    assert_eq!(shop.act("cancel", "A", json!({"line": 1})).unwrap().order.lines[0].status, "cancelled");
    shop.sync().await;
    assert_eq!(purchased(&shop.ledger, shop.account, "X"), 100);
}

#[test]
fn random_changes_give_the_ordered_quantity_on_each_day() {
    let (shop, mut random, mut model) = (Shop::new(), rand::rngs::StdRng::seed_from_u64(1), [9; 70]);
    let noons: Vec<_> = (0..70).map(|n| Millis(shop.now() + n * Millis::DAY)).collect();
    shop.add("A", json!([year(9)])).unwrap();
    for today in 0..60 {
        shop.go_to(&noons[today].day());
        let (from, quantity) = (today + random.random_range(0..6), random.random_range(1..20));
        shop.act("change", "A", json!({"from": noons[from].day(), "quantity": quantity})).unwrap();
        model[from..].fill(quantity);
        let license = shop.license();
        assert_eq!(noons[today..].iter().map(|at| license.purchased_at(*at)).collect::<Vec<_>>(), model[today..]);
    }
}

#[test]
fn a_reference_is_carried_out_once() {
    let shop = Shop::new();
    let all = |shop: &Shop, name| {
        let replies = [
            shop.add("A", json!([year(10)])),
            shop.act("renew", name, json!({"reference": "B", "days": 30})),
            shop.act("change", name, json!({"reference": "C", "quantity": 3, "from": "2030-01-10"})),
            shop.act("cancel", name, json!({"reference": "D", "from": "2030-06-01"})),
        ];
        replies.map(|reply| reply.unwrap().repeated)
    };
    assert_eq!(all(&shop, "A"), [false; 4]);
    let shop = shop.with_store(|_| {});
    shop.go_to("2030-05-01");
    let stored = || [json!({"order-book": {}}), json!({"audit": {"after": 0}})].map(|list| shop.ask(list).unwrap());
    let before = stored();
    assert_eq!(all(&shop, "ord_1"), [true; 4]);
    refuses(shop.add("A", json!([year(11)])), "used for another request, in order ord_1 of Example/Default: adds 10");
    refuses(shop.act("cancel", "A", json!({"reference": "B"})), "used for another request");
    refuses(shop.act("cancel", "C", json!({})), "no order has the id or reference");
    assert_eq!(stored(), before);
}

#[test]
fn an_order_restricts_no_earlier_one() {
    let shop = Shop::new();
    let add = |reference, policy: Value| {
        shop.add(reference, json!([{"tag": "X", "quantity": 1, "perpetual": true, "policy": policy}]))
    };
    add("A", json!({"versions": "2.x"})).unwrap();
    for policy in [json!({"versions": "3.x"}), json!({"grace_days": 0}), json!({"over_use": "refuse"})] {
        refuses(add("B", policy), "would also restrict the earlier orders");
    }
    add("B", json!({"versions": "2..3"})).unwrap();
    assert_eq!(shop.has(["2031-01-01"]), [2]);
}

#[test]
fn a_wrong_order_changes_nothing() {
    let shop = Shop::new();
    shop.add("A", json!([year(10), {"tag": "X", "quantity": 1, "perpetual": true}])).unwrap();
    let before = shop.customer();
    for (line, why) in [
        (year(0), "at least 1"),
        (json!({"tag": "X", "quantity": 1}), "X has no end"),
        (json!({"tag": "X", "quantity": 1, "days": 1, "perpetual": true}), "not both"),
        (year(u64::MAX), "at most"),
        (year(MAX_COUNT), "would have more than"),
        (json!({"tag": "NEW", "quantity": 1, "perpetual": true}), "needs a license name"),
        (json!({"tag": "X", "quantity": 1, "last_day": "2030-01-09"}), "must end after it starts"),
        (json!({"tag": "X", "quantity": 1, "last_day": "2031-01-01", "days": 1}), "not both"),
        (json!({"tag": "X", "quantity": 1, "days": u64::MAX}), "a term has 1 to"),
        (json!({"tag": "X", "quantity": 1, "perpetual": true, "policy": {"grace_days": 366}}), "365"),
        (
            json!({"tag": "X", "quantity": 1, "perpetual": true, "policy": {"maintenance_until": "2030-02-30"}}),
            "expected a date",
        ),
    ] {
        refuses(shop.add("B", json!([year(1), line])), why);
    }
    for (verb, body, why) in [
        ("change", json!({"quantity": 2}), "choose a line of order ord_1: 1 for X, 2 for X"),
        ("change", json!({"line": 1}), "give a new quantity"),
        ("change", json!({"line": 1, "quantity": 2, "from": "2031-01-01"}), "has the last day 2030-12-31"),
        ("cancel", json!({"line": 3}), "choose a line"),
        ("cancel", json!({"from": "2030-01-09"}), "in the past"),
        ("cancel", json!({"reference": "ord_9"}), "looks like an order's id"),
        ("renew", json!({"line": 2, "days": 1}), "perpetual"),
        ("renew", json!({}), "needs its last day"),
    ] {
        refuses(shop.act(verb, "A", body), why);
    }
    assert_eq!(shop.customer(), before);
    assert_eq!(shop.add("B", json!([year(1)])).unwrap().order.id, "ord_2");
}

#[tokio::test]
async fn ended_terms_and_many_increases_reach_no_limit_of_an_older_server() {
    let shop = Shop::new();
    shop.add("A", json!([{"tag": "X", "quantity": 10, "days": 1}])).unwrap();
    for perpetual in 1..=40 {
        shop.act("renew", "A", json!({"days": 1})).unwrap();
        shop.go_to(&Millis(shop.now() + Millis::DAY).day());
        shop.entitle(json!({"quantity": perpetual, "perpetual": true})).unwrap();
    }
    let sent = shop.register().await;
    assert_eq!((sent.version, sent.entitlements[0].terms.len()), (1, MAX_TERMS));
    assert_eq!(purchased(&shop.ledger, shop.account, "X"), 50);
    shop.add("B", (2..40).map(|days| json!({"tag": "X", "quantity": 1, "days": days})).collect()).unwrap();
    assert_eq!((shop.sync().await.version, purchased(&shop.ledger, shop.account, "X")), (3, 88));
    refuses(shop.add("C", json!(vec![year(1); MAX_OPEN_TERMS])), "running and future terms");
}

#[test]
fn entitle_changes_one_term_and_keeps_what_it_is_not_told() {
    let shop = Shop::new();
    let set = |members: Value| (0..2).for_each(|_| drop(shop.entitle(members.clone()).unwrap()));
    let policy = json!({"grace_days": 0, "versions": "4.x", "maintenance_until": "2031-06-30"});
    set(json!({"quantity": 90, "perpetual": true, "billing": "usage", "export_controlled": true, "policy": policy}));
    let before = shop.license();
    set(json!({"quantity": 100}));
    let mut after = shop.license();
    after.terms[0].quantity -= 10;
    assert!(after == before && after.export_controlled && after.policy.grace_days == Some(0), "{after:?}");

    // All of these mean the same last day.
    shop.add("A", json!([year(3), year(4)])).unwrap();
    set(json!({"quantity": 2, "term_end": midnight("2031-01-01") - 1}));
    set(json!({"quantity": 10, "term_end": midnight("2031-01-01")}));
    set(json!({"quantity": 15, "first_day": "2030-01-17", "last_day": "2030-12-31"}));
    set(json!({"quantity": 7, "first_day": "2031-01-01", "last_day": "2031-12-31"}));
    assert_eq!(shop.has(["2030-01-16", "2030-12-31", "2031-01-01"]), [110, 115, 107]);
    let terms = shop.license().terms;
    assert_eq!(terms[1].series, terms[3].series, "a term that follows another one renews it");

    refuses(shop.entitle(json!({"quantity": 0, "last_day": "2030-12-30"})), "has no term with this last day");
    set(json!({"quantity": 0, "last_day": "2030-12-31"}));
    let policy = json!({"grace_days": "default", "versions": "any", "maintenance_until": "none"});
    let said = shop.entitle(json!({"export_controlled": false, "policy": policy})).unwrap();
    assert_eq!(
        said,
        "Example/Default has 100 of X (Ex) today, and 107 from 2031-01-01. Rules: over-use: allow (no limit); grace: 90 days."
    );
    set(json!({"quantity": 0}));
    assert_eq!(shop.license().terms, []);
}

#[test]
fn orders_follow_a_new_name_and_outlive_their_account() {
    let shop = Shop::new();
    shop.add("A", json!([year(10)])).unwrap();
    let customer = Caller { actor: "bob".into(), smart_account: Some("Example".into()), ..operator() };
    let show = |caller| shop.ask_as(caller, json!({"show-order": {"order": "A"}}));
    shop.ask(json!({"rename-virtual-account": of_customer(json!({"name": "V"}))})).unwrap();
    assert_eq!(show(&customer).unwrap()["holdings"][0]["today"], 10);
    shop.ask(json!({"rename-account": {"smart_account": "Example", "name": "S"}})).unwrap();
    let delete = || shop.ask(json!({"delete-virtual-account": {"smart_account": "S", "virtual_account": "V"}}));
    refuses(delete(), "cancel their orders first");
    shop.go_to("2031-01-01");
    delete().unwrap();
    shop.ask(json!({"delete-account": {"smart_account": "S"}})).unwrap();
    let kept = shop.ask(json!({"order-book": {"smart_account": "S", "virtual_account": "V"}})).unwrap();
    assert_eq!(kept[0]["lines"][0]["status"], "ended");
    refuses(shop.act("renew", "A", json!({"days": 1})), "was deleted");

    // Another customer gets the name.
    shop.create_customer();
    refuses(show(&customer), "no order has");
    for list in [json!({"order-book": {}}), json!({"orders": {"limit": 9}})] {
        assert_eq!(shop.ask_as(&customer, list).unwrap(), json!([]));
    }
}

#[test]
fn the_terms_of_format_1_become_orders_once_also_in_a_backup() {
    let term = |quantity, start, end: Option<&str>| json!({"quantity": quantity, "start": midnight(start), "end": end.map(midnight), "billing": "usage"});
    let terms = [
        term(10, "2030-01-01", Some("2031-01-01")),
        term(8, "2029-01-01", Some("2030-01-01")),
        term(100, "2028-05-05", None),
        term(12, "2031-01-01", Some("2032-01-01")),
    ];
    let [own, copied] = [(false, "ord_4"), (true, "ord_1000004")].map(|(copy, newest)| {
        let shop = Shop::new().with_store(|store| {
            let (mut batch, mut meta) = (central::Batch::default(), store.get::<Value>("meta").unwrap().unwrap());
            (meta["format"], meta["copy"]) = (1.into(), copy.into());
            batch.put("meta", &meta);
            let license = json!({"tag": "X", "name": "Ex", "export_controlled": true, "terms": terms});
            batch.put("entitlement\0Example\0Default\0X", &of_customer(json!({"license": license})));
            store.commit(batch).unwrap();
        });
        assert!(shop.service.upgraded().unwrap().contains("before-upgrade.backup"));
        let shop = shop.with_store(|_| {});
        assert_eq!(shop.service.upgraded(), None);
        let orders = shop.ask(json!({"order-book": {}})).unwrap();
        assert_eq!((orders.as_array().unwrap().len(), &orders[0]["id"]), (4, &json!(newest)));
        shop.act("renew", orders[2]["id"].as_str().unwrap(), json!({"days": 1})).unwrap();
        assert_eq!(shop.has(["2030-01-10", "2031-01-01", "2032-01-01", "2032-01-02"]), [110, 112, 112, 100]);
        shop.license()
    });
    assert!(own == copied && own.export_controlled && own.terms[0].start == midnight("2028-05-05"));
}

#[test]
fn a_store_of_the_previous_format_is_converted_once() {
    let shop = Shop::new().with_store(|store| {
        let mut meta = store.get::<Value>("meta").unwrap().unwrap();
        meta["format"] = (central::STORE_FORMAT - 1).into();
        let mut batch = central::Batch::default();
        batch.put("meta", &meta);
        store.commit(batch).unwrap();
    });
    assert!(shop.service.upgraded().unwrap().contains("before-upgrade.backup"));
    let shop = shop.with_store(|store| {
        assert_eq!(store.get::<Value>("meta").unwrap().unwrap()["format"], central::STORE_FORMAT);
    });
    assert_eq!(shop.service.upgraded(), None);
}

#[test]
fn conversions_and_waiting_servers_of_format_4_are_recognized_by_their_words() {
    let shop = Shop::new();
    for reference in ["A", "B"] {
        shop.add(reference, json!([year(1)])).unwrap();
    }
    let shop = shop.with_store(|store| {
        let mut batch = central::Batch::default();
        let mut meta = store.get::<Value>("meta").unwrap().unwrap();
        meta["format"] = 4.into();
        batch.put("meta", &meta);

        let key = store.keys(&["order-book"]).unwrap().remove(0);
        let mut order = store.get::<Value>(&key).unwrap().unwrap();
        order["history"][0]["what"] = "converts a dongle to 1 of X".into();
        batch.put(&key, &order);

        let life = json!({"incarnation": 1, "since": 5});
        let refused = ["it has synchronized after the backup of central", "its keys were replaced"]
            .map(|why| json!({"at": 7, "life": life, "account": "TEST", "request": "ab".repeat(32), "why": why}));
        let server = json!({"uid": "00ff", "life": life, "chosen": false, "retired": [], "revoked": false,
            "registered": 5, "last_contact": 6, "refused": refused, "silence_noted": false});
        batch.put("server\x0000ff", &server);
        store.commit(batch).unwrap();
    });
    shop.with_store(|store| {
        let orders = store.scan::<Value>(&["order-book"]).unwrap();
        assert_eq!([0, 1].map(|n| orders[n]["is_conversion"] == true), [true, false]);
        let servers = store.scan::<Value>(&["server"]).unwrap();
        assert_eq!([0, 1].map(|n| servers[0]["refused"][n]["is_ahead"] == true), [true, false]);
    });
}

#[test]
fn a_quoted_idempotency_key_is_the_same_key() {
    let shop = Shop::new();
    let add = json!({"smart_account": "Example", "virtual_account": "Default", "lines": [{"tag": "X", "quantity": 1, "perpetual": true}]});
    let repeated = |key: &str| {
        shop.ask(json!({"keyed": {"key": key, "request": {"order": {"add": add}}}})).unwrap()["repeated"] == true
    };
    assert_eq!(["k1", "\"k1\"", "\"k2\"", "k2"].map(repeated), [false, true, false, true]);
    // The first one stores the key with its quotes, as earlier releases did.
    assert_eq!([r#""\"old\"""#, "\"old\"", "old"].map(repeated), [false, true, true]);
}

#[test]
fn a_second_restore_of_one_backup_uses_new_numbers() {
    let [first, second] = ["2030-01-11", "2030-01-12"].map(|day| {
        let shop = Shop::new();
        shop.go_to(day);
        let shop = shop.with_store(|store| {
            let mut meta = store.get::<Value>("meta").unwrap().unwrap();
            meta["copy"] = true.into();
            meta["tidied"] = midnight("2030-01-10").into();
            let mut batch = central::Batch::default();
            batch.put("meta", &meta);
            store.commit(batch).unwrap();
        });
        let order = shop.add("A", json!([{"tag": "X", "quantity": 1, "perpetual": true}])).unwrap();
        let events = shop.ask(all_events()).unwrap();
        (order.order.id, events.as_array().unwrap().last().unwrap()["seq"].as_u64())
    });
    assert!(first.0 != second.0 && first.1 < second.1, "{first:?}, {second:?}");
}
