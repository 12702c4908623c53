//! A subscription is one thing: a billing system names it by one reference for years, and in any order.

use super::rest::Rest;
use super::shop::*;
use super::*;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

/// Has SUB: 10 of X for a month, from 2030-01-10 until 2030-02-09.
pub fn subscribed() -> Shop {
    let shop = Shop::new();
    let sale = json!({"reference": "SUB", "lines": [{"tag": "X", "quantity": 10, "months": 1}]});
    shop.book(json!({"add": of_customer(sale)}), json!({})).unwrap();
    shop
}

fn action(verb: &str, body: &Value) -> Value {
    json!({"subscription": ["SUB", {verb: body}]})
}

/// Returns the warnings.
#[track_caller]
fn send(shop: &Shop, verb: &str, body: Value) -> String {
    shop.book(action(verb, &body), json!({})).unwrap().quote.map(|quote| quote.warnings.concat()).unwrap_or_default()
}

#[test]
fn the_first_reference_changes_and_cancels_later_terms() {
    let shop = subscribed();
    send(&shop, "renew", json!({"months": 1}));
    shop.go_to("2030-02-20");
    refuses(shop.act("change", "SUB", json!({"quantity": 3})), "licraft central subscription");
    send(&shop, "change", json!({"quantity": 12}));
    send(&shop, "change", json!({"quantity": 4, "at_term_end": true}));
    assert_eq!(shop.has(["2030-02-20", "2030-03-09", "2030-03-10"]), [12, 12, 0]);
    send(&shop, "renew", json!({"months": 1}));
    assert_eq!(shop.has(["2030-03-09", "2030-03-10", "2030-04-09"]), [12, 4, 4]);
    send(&shop, "cancel", json!({"from": "2030-03-01"}));
    assert_eq!(shop.has(["2030-02-28", "2030-03-01", "2030-03-10"]), [12, 0, 0]);
    send(&shop, "reactivate", json!({}));
    assert_eq!(shop.has(["2030-03-01", "2030-03-10", "2030-04-10"]), [12, 4, 0]);
}

#[test]
fn a_cancelled_subscription_goes_on_with_its_next_payment() {
    let shop = subscribed();
    send(&shop, "cancel", json!({"at_term_end": true}));
    assert_eq!(shop.has(["2030-02-09"]), [10]);
    shop.go_to("2030-06-15");
    assert!(send(&shop, "reactivate", json!({})).contains("Renew the subscription"));
    send(&shop, "cancel", json!({}));
    send(&shop, "renew", json!({"months": 1}));
    assert_eq!(shop.has(["2030-06-15", "2030-07-14", "2030-07-15"]), [10, 10, 0]);
}

#[test]
fn a_suspension_outlasts_a_renewal_and_moves_no_day() {
    let shop = subscribed();
    shop.go_to("2030-01-20");
    let suspended = shop.book(action("suspend", &json!({})), json!({})).unwrap();
    assert_eq!(suspended.holdings[0].products_stop.unwrap().to_string(), "2030-01-20", "no grace period follows");
    assert_eq!(send(&shop, "suspend", json!({})), "");
    send(&shop, "renew", json!({"months": 1}));
    assert_eq!(shop.has(["2030-01-21", "2030-02-15"]), [0, 0]);
    shop.go_to("2030-02-15");
    send(&shop, "resume", json!({}));
    assert_eq!(shop.has(["2030-02-15", "2030-03-09", "2030-03-10"]), [10, 10, 0]);
    assert_eq!(["order-suspended", "order-resumed"].map(|kind| shop.events(kind).len()), [1, 1]);
}

#[test]
fn a_suspended_upgrade_loses_its_rules() {
    let shop = Shop::new();
    shop.add("BASE", json!([{"tag": "X", "quantity": 1, "perpetual": true}])).unwrap();
    shop.add(
        "SUB",
        json!([{"tag": "X", "quantity": 1, "perpetual": true, "policy": {"attributes": {"edition": "pro"}}}]),
    )
    .unwrap();
    for (verb, has_edition) in [("suspend", false), ("resume", true)] {
        send(&shop, verb, json!({}));
        assert_eq!(shop.license().policy.attributes.contains_key("edition"), has_edition);
    }
}

#[test]
fn another_license_replaces_the_first_from_its_day() {
    let shop = subscribed();
    refuses(shop.book(action("change", &json!({"tag": "Y"})), json!({})), "the catalog has no license");
    shop.sales(json!({"set-catalog": {"tag": "Y", "name": "Why"}})).unwrap();
    send(&shop, "change", json!({"tag": "Y", "at_term_end": true}));
    send(&shop, "renew", json!({"months": 1}));
    assert_eq!(shop.has(["2030-02-09", "2030-02-10"]), [10, 0]);
    shop.go_to("2030-02-15");
    assert_eq!(shop.customer()["purchased"]["Y"], 10);
    send(&shop, "change", json!({"tag": "X"}));
    assert_eq!(shop.has(["2030-02-15", "2030-03-09", "2030-03-10"]), [10, 10, 0]);
}

#[test]
fn events_give_the_same_licenses_in_any_order_and_twice() {
    let events = [
        ("renew", json!({"last_day": "2030-03-09"})),
        ("change", json!({"quantity": 7})),
        ("suspend", json!({})),
        ("cancel", json!({"at_term_end": true})),
        ("resume", json!({})),
        ("reactivate", json!({})),
        ("change", json!({"quantity": 5})),
        ("renew", json!({"last_day": "2030-04-09"})),
        ("change", json!({"quantity": 2, "from": "2030-04-01"})),
    ];
    for seed in 0..if testkit::all() { 300 } else { 12 } {
        let shop = subscribed();
        shop.go_to("2030-01-30");
        let mut deliveries: Vec<_> = (0..events.len()).chain([seed as usize % events.len()]).collect();
        deliveries.shuffle(&mut StdRng::seed_from_u64(seed));
        for &n in &deliveries {
            let (verb, mut body) = events[n].clone();
            body["reference"] = format!("evt-{n}").into();
            body["event_time"] = format!("2030-01-2{n}T10:00:00Z").into();
            send(&shop, verb, body);
        }
        let days = ["2030-01-31", "2030-02-10", "2030-03-31", "2030-04-01", "2030-04-09", "2030-04-10"];
        assert_eq!(shop.has(days), [5, 5, 5, 2, 2, 0], "{deliveries:?}");
    }
}

#[test]
fn renewals_keep_their_quantities_in_any_order() {
    let days = ["2030-02-10", "2030-03-09", "2030-03-10", "2030-04-09", "2030-04-10", "2030-05-09"];
    for (quantities, [a, b, c]) in [
        ([Some(20), Some(5), Some(8)], [20, 5, 8]),
        ([None, Some(5), None], [10, 5, 5]),
        ([Some(20), None, Some(8)], [20, 20, 8]),
    ] {
        for order in [[0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
            let shop = subscribed();
            for n in order {
                let time = format!("2030-01-10T0{n}:00:00Z");
                send(
                    &shop,
                    "renew",
                    json!({"last_day": days[2 * n + 1], "quantity": quantities[n], "event_time": time}),
                );
            }
            assert_eq!(shop.has(days), [a, a, b, b, c, c], "{quantities:?} in the order {order:?}");
        }
    }
}

#[test]
fn a_late_payment_does_not_undo_a_newer_cancellation() {
    let shop = subscribed();
    shop.go_to("2030-01-20");
    send(&shop, "cancel", json!({"event_time": "2030-01-19T10:00:00Z"}));
    let warning = send(&shop, "renew", json!({"months": 1, "event_time": "2030-01-18T10:00:00Z"}));
    assert!(warning.contains("newer cancellation"), "{warning}");
    assert_eq!(shop.has(["2030-01-21", "2030-02-15"]), [0, 0]);
    let future = action("resume", &json!({"event_time": "2031-01-01T00:00:00Z"}));
    refuses(shop.book(future, json!({})), "in the future");
}

#[test]
fn a_term_in_another_time_zone_is_never_cut_short() {
    let shop = subscribed();
    for (end, last, after) in [
        ("2030-03-09T17:00:00-08:00", "2030-03-10", "2030-03-11"),
        ("2030-04-10T01:00:00+09:00", "2030-04-10", "2030-04-11"),
    ] {
        send(&shop, "renew", json!({"last_day": end}));
        assert_eq!(shop.has([last, after]), [10, 0], "{end}");
    }
}

#[test]
fn a_paid_renewal_of_a_trial_has_the_rules_of_the_catalog() {
    for (rules, grace) in [(json!(null), None), (json!("keep"), Some(0))] {
        let shop = Shop::new();
        let policy = json!({"grace_days": 0, "attributes": {"edition": "trial"}});
        shop.add("SUB", json!([{"tag": "X", "quantity": 1, "days": 14, "policy": policy}])).unwrap();
        send(&shop, "renew", json!({"years": 1, "rules": rules}));
        shop.go_to("2030-02-01");
        let policy = shop.license().policy;
        assert_eq!((policy.grace_days, policy.attributes.contains_key("edition")), (grace, grace.is_some()));
    }
}

#[test]
fn a_sale_shows_its_policy_and_names_an_exception_or_a_similar_reference() {
    let shop = Shop::new();
    let sale = shop.add("H2", json!([{"tag": "X", "quantity": 1, "perpetual": true}])).unwrap();
    assert!(sale.done.contains("over-use: allow (no limit); grace: 90 days"), "{}", sale.done);
    assert_eq!(sale.quote.unwrap().warnings, [""; 0]);
    let line = json!({"tag": "NEW", "name": "New", "quantity": 2, "perpetual": true, "policy": {"over_use": "refuse"}});
    let warnings = shop.add("h2", json!([line])).unwrap().quote.unwrap().warnings.concat();
    assert!(warnings.contains("now has an exception for NEW") && warnings.contains("H2"), "{warnings}");
}

#[test]
fn every_kind_of_lost_request_can_be_replayed_after_the_term() {
    for names_its_day in [true, false] {
        let mut shop = subscribed();
        shop.add("B", json!([{"tag": "X", "quantity": 100, "last_day": "2030-01-31"}])).unwrap();
        let copy = shop.dir.path().join("copy");
        let backup = central::take_backup(&shop.service, &central::admin::Caller::operator("shop"), "a test").unwrap();
        central::internals::unpack(backup, &copy).unwrap();
        let events = [
            ("renew", json!({"years": 3})),
            ("change", json!({"quantity": 4, "at_term_end": true})),
            ("suspend", json!({})),
            ("resume", json!({})),
            ("cancel", json!({})),
            ("reactivate", json!({})),
        ];
        let events = events.into_iter().zip(11..).map(|((verb, mut body), day)| {
            body["reference"] = verb.into();
            body["event_time"] = format!("2030-01-{day}T12:00:00Z").into();
            (format!("2030-01-{day}"), action(verb, &body))
        });
        let extension = json!({"change": ["B", {"reference": "more", "last_day": "2031-12-31"}]});
        let requests: Vec<_> = events.chain([("2030-01-20".into(), extension)]).collect();
        for (day, action) in &requests {
            shop.go_to(day);
            shop.book(action.clone(), json!({})).unwrap();
        }
        shop.service = Service::open(&copy, shop.ledger.clock()).unwrap();
        shop.go_to("2030-03-01");
        for (day, action) in requests {
            shop.book(action, json!({"ordered_on": names_its_day.then_some(day)})).unwrap();
        }
        assert_eq!(shop.has(["2030-03-01", "2031-12-31", "2032-01-01", "2033-02-10"]), [104, 104, 4, 0]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_billing_token_follows_a_subscription_over_rest() {
    let central = Central::start().await;
    let rest = Rest::new(&central, &["--billing"]);
    let line = json!({"tag": "BASE", "quantity": 1, "first_day": "2080-01-15T10:00:00Z", "months": 1});
    let reply = rest.ok("POST", "/orders", Some(of_customer(json!({"lines": [line]})))).await;
    assert_eq!(reply["order"]["lines"][0]["last_day"], "2080-02-15", "the length counts from the time");
    let sale = of_customer(json!({"reference": "sub/1", "lines": [{"tag": "BASE", "quantity": 3, "months": 1}]}));
    rest.ok("POST", "/orders", Some(sale)).await;
    for (verb, body, status) in [
        ("renew", json!({"last_day": "2090-12-31T23:00:00-05:00"}), "active"),
        ("change", json!({"quantity": 5, "at_term_end": true}), "active"),
        ("suspend", json!({"reference": "dispute"}), "suspended"),
        ("resume", json!({}), "active"),
        ("suspend", json!({"reference": "dispute"}), "active"),
        ("cancel", json!({}), "cancelled"),
        ("reactivate", json!({}), "active"),
    ] {
        let reply = rest.ok("POST", &format!("/subscriptions/sub%2F1/{verb}"), Some(body)).await;
        assert_eq!(reply["subscription"]["status"], status, "{verb}: {reply}");
    }
    assert_eq!(rest.ok("GET", "/subscriptions/sub%2F1", None).await["subscription"]["last_day"], "2091-01-01");
    assert_eq!(rest.refused("GET", "/subscriptions/none", None).await.0, 404);
    for (body, why) in
        [(json!({"event_time": 1_900_000_000}), "looks like seconds"), (json!({"at_end": true}), "unknown field")]
    {
        let (_, detail) = rest.refused("POST", "/subscriptions/sub%2F1/cancel", Some(body)).await;
        assert!(detail.contains(why), "{detail}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_end_of_a_term_can_be_a_date_but_not_seconds() {
    let central = Central::start().await;
    let rest = Rest::new(&central, &[]);
    let total = |end: Value| Some(of_customer(json!({"tag": "BASE", "quantity": 7, "term_end": end})));
    assert!(rest.refused("POST", "/entitlements", total(3_000_000_000_u64.into())).await.1.contains("seconds"));
    // The description keeps the type that generated clients have.
    assert_eq!(
        rest.request("POST", "/entitlements").json(&total("2088-12-31".into())).send().await.unwrap().status(),
        200
    );
    assert!(rest.ok("GET", "/order-book", None).await.to_string().contains(r#""last_day":"2088-12-31""#));
}
