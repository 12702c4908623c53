//! Nothing grows for ever, and nothing is lost or counted twice because of that.

use super::shop::*;
use super::*;

#[track_caller]
fn holds<const N: usize>(shop: Shop, tables: [(&str, usize); N]) -> Shop {
    shop.with_store(|store| assert_eq!(tables.map(|(table, _)| (table, store.keys(&[table]).unwrap().len())), tables))
}

fn live_until(shop: &Shop, month: &str) {
    shop.go_to(&format!("{month}-01"));
    shop.go_to(&format!("{month}-02"));
}

#[tokio::test]
async fn forgotten_usage_records_stay_in_the_sums_and_do_not_count_again() {
    let shop = Shop::new();
    shop.register().await;
    let mut request = shop.next_request().await;
    let mut report = |shop: &Shop, records: &[(u64, u64, &str)]| {
        let records = records.iter().map(|&(sequence, amount, day)| {
            let at = Millis(midnight(day));
            UsageRecord { sequence, tag: "X".into(), amount, from: at, to: at }
        });
        request.reports = vec![documents::DeviceRecords { udi: Udi::new("P", "1"), records: records.collect() }];
        shop.send(&mut request).receipts.totals
    };
    let first = [(1, 1, "2029-12-01"), (2, 2, "2030-01-05"), (3, 4, "2099-01-01")];
    assert_eq!(report(&shop, &first), [1, 3, 7]);
    live_until(&shop, "2031-02");
    let shop = holds(shop, [("device-sum", 4)]);
    live_until(&shop, "2031-03");
    let shop = holds(shop, [("device-sum", 1), ("forgotten", 1)]);
    assert_eq!((report(&shop, &first), shop.events("old-usage-repeated").len()), (vec![7; 3], 1));
    // A record that comes very late, and one of a restored product that uses a number again.
    assert_eq!(report(&shop, &[(4, 8, "2030-01-04"), (2, 16, "2031-03-01")]), [15, 31]);

    live_until(&shop, "2040-06");
    live_until(&shop, "2042-01");
    let shop = holds(shop, [("device-sum", 0), ("forgotten", 0), ("meter", 1), ("account", 1)]);
    let sum = &shop.ask(json!("metered")).unwrap()[0];
    assert_eq!(json!([sum["period"], sum["amount"], sum["records"]]), json!(["earlier", 31, 5]));
}

#[tokio::test]
async fn orders_and_closed_accounts_stay_ten_years_after_their_end() {
    let shop = Shop::new();
    shop.add("ends", json!([{"tag": "X", "quantity": 1, "last_day": "2030-12-31"}])).unwrap();
    let add = of_customer(json!({"reference": "stays", "lines": [{"tag": "X", "quantity": 5, "perpetual": true}]}));
    shop.ask(json!({"keyed": {"key": "k", "request": {"order": {"add": add}}}})).unwrap();
    shop.register().await;
    shop.send(&mut SyncRequest { closing: true, usage: vec![], ..shop.next_request().await });
    // The clock is wrong for a moment.
    shop.go_to("2099-01-01");
    live_until(&shop, "2030-02");
    let shop = holds(shop, [("order-book", 2), ("kept-reply", 1), ("server", 1), ("account", 1)]);
    live_until(&shop, "2040-12");
    let shop = holds(shop, [("order-book", 2), ("kept-reply", 0), ("server", 0), ("account", 0), ("sync-response", 0)]);
    live_until(&shop, "2041-02");
    let shop = holds(shop, [("order-book", 1), ("order-number", 1), ("order-reference", 1), ("registration", 0)]);
    assert_eq!(shop.customer()["purchased"]["X"], 5);
}

/// Replaces the audit log with one of `count` entries in the ring of format 6.
fn with_old_audit_log(shop: Shop, count: u64) -> Shop {
    let at = Millis(shop.now());
    shop.with_store(|store| {
        let mut batch = central::Batch::default();
        let mut hash = [0; 32];
        for seq in 1..=count {
            let mut entry = AuditEntry { seq, at, actor: "a".into(), action: "b".into(), detail: "c".into(), hash };
            entry.hash = entry.expected_hash(&hash);
            hash = entry.hash;
            batch.put(&format!("audit\0{:06}", seq % 100_000), &entry);
        }
        let mut meta = store.get::<Value>("meta").unwrap().unwrap();
        meta["format"] = 6.into();
        meta["last_audit"] = count.into();
        meta["audit_head"] = json!(documents::Digest(hash));
        batch.put("meta", &meta);
        store.commit(batch).unwrap();
    })
}

fn first_audit_entry(shop: &Shop) -> Value {
    assert_eq!(shop.ask(json!("verify-audit")).unwrap()["fault"], 0);
    shop.ask(json!({"audit": {"after": 0}})).unwrap()[0].take()
}

#[test]
fn no_number_of_audit_entries_pushes_out_the_older_ones() {
    let shop = with_old_audit_log(Shop::new(), 100_002);
    shop.add("R", json!([{"tag": "X", "quantity": 1, "perpetual": true}])).unwrap();
    assert_eq!(first_audit_entry(&shop)["seq"], 3);
}

#[test]
fn audit_entries_stay_as_long_as_the_orders_of_their_time() {
    let shop = Shop::new();
    shop.go_to("2031-01-01");
    shop.add("long", json!([{"tag": "X", "quantity": 1, "last_day": "2035-12-31"}])).unwrap();
    live_until(&shop, "2039-12");
    assert_eq!(first_audit_entry(&shop)["seq"], 1);
    live_until(&shop, "2045-12");
    assert!(first_audit_entry(&shop)["action"].as_str().unwrap().starts_with("order"));
    shop.add("new", json!([{"tag": "X", "quantity": 1, "perpetual": true}])).unwrap();
    live_until(&shop, "2046-02");
    assert_eq!(first_audit_entry(&shop)["at"], midnight("2045-12-02") + Millis::DAY / 2);
}
