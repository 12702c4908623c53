//! Every sale is a subscription, whichever way it was made, and central guesses nothing about it.
//!
//! `LICRAFT_SALES_FIRST` is the first seed of the model.

use super::shop::*;
use super::*;
use central::import::{Import, Reading};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

fn state(quantity: u64, paid_until: &str) -> Value {
    let items = json!([{"tag": "X", "quantity": quantity}]);
    json!({"customer_name": "Example", "status": "active", "items": items, "paid_until": paid_until})
}

fn with(mut state: Value, members: Value) -> Value {
    state.as_object_mut().unwrap().extend(members.as_object().unwrap().clone());
    state
}

fn set(shop: &Shop, id: &str, state: Value) -> Result<OrderReply, String> {
    shop.book(json!({"set": [id, state]}), json!({}))
}

fn verb(shop: &Shop, id: &str, verb: &str, body: Value) -> OrderReply {
    shop.book(json!({"subscription": [id, {verb: body}]}), json!({})).unwrap()
}

fn show(shop: &Shop, id: &str) -> OrderReply {
    serde_json::from_value(shop.ask(json!({"show-subscription": {"order": id}})).unwrap()).unwrap()
}

fn stop(reply: &OrderReply) -> String {
    reply.holdings[0].products_stop.unwrap().into()
}

fn list(shop: &Shop) -> Vec<Value> {
    shop.ask(json!({"subscriptions": {}})).unwrap().as_array().unwrap().clone()
}

/// The subscriptions in Renewals with their last days, and whether only their maintenance ends.
fn renewals(shop: &Shop) -> Value {
    let ending = shop.sales(json!({"renewals": {"days": 90}})).unwrap()["ending"].take();
    ending
        .as_array()
        .unwrap()
        .iter()
        .map(|row| json!([row["subscription"], row["last_day"], row["maintenance"]]))
        .collect()
}

/// What the manual says about one sale.
#[derive(Debug)]
struct Sale {
    name: String,
    quantity: u64,
    /// Counted from 1970. Each sale has its own, so that `entitle` can name it.
    last_day: u64,
    is_cancelled: bool,
    is_suspended: bool,
    history: usize,
}

fn day(number: u64) -> String {
    Millis(number * Millis::DAY).day()
}

/// Returns the ID of the new subscription.
fn sell(shop: &Shop, way: u64, id: String, quantity: u64, last_day: &str) -> String {
    match way {
        0 => drop(set(shop, &id, state(quantity, last_day)).unwrap()),
        1 => drop(shop.add(&id, json!([{"tag": "X", "quantity": quantity, "last_day": last_day}])).unwrap()),
        2 => {
            let file =
                format!("Customer,Reference,License,Quantity,Paid until\nExample,{id},X,{quantity},{last_day}\n");
            // The second import must find what the first has sold.
            for _ in 0..2 {
                let import = Import { file: Der(file.clone().into()), reading: Reading::default(), dry_run: false };
                shop.service.request(&operator(), Request::Import(import)).unwrap();
            }
        }
        _ => {
            shop.entitle(json!({"quantity": quantity, "last_day": last_day})).unwrap();
            return list(shop).last().unwrap()["id"].as_str().unwrap().to_owned();
        }
    }
    id
}

/// Changes a sale by one of the ways that mean the same. Returns the kind of the event that must follow.
fn change(shop: &Shop, random: &mut StdRng, sale: &mut Sale, later_day: u64) -> &'static str {
    let id = sale.name.clone();
    let way = random.random_range(0..3);
    let by_state = |sale: &Sale, status: &str| {
        drop(set(shop, &id, with(state(sale.quantity, &day(sale.last_day)), json!({"status": status}))).unwrap());
    };
    if sale.is_suspended {
        sale.is_suspended = false;
        if way == 0 {
            by_state(sale, "active")
        } else {
            drop(verb(shop, &id, "resume", json!({})))
        }
        return "order-resumed";
    }
    match random.random_range(0..8) {
        0..3 => {
            sale.last_day = later_day;
            match way {
                0 => by_state(sale, "active"),
                1 => drop(verb(shop, &id, "renew", json!({"last_day": day(later_day)}))),
                _ => drop(shop.act("renew", &id, json!({"last_day": day(later_day)})).unwrap()),
            }
            "order-renewed"
        }
        3..6 => {
            sale.quantity = (sale.quantity + random.random_range(0..8)) % 9 + 1;
            match way {
                0 => by_state(sale, "active"),
                1 if show(shop, &id).renewals.is_empty() => {
                    shop.entitle(json!({"quantity": sale.quantity, "last_day": day(sale.last_day)})).unwrap();
                }
                _ => drop(verb(shop, &id, "change", json!({"quantity": sale.quantity}))),
            }
            "order-changed"
        }
        6 => {
            sale.is_suspended = true;
            if way == 0 {
                by_state(sale, "suspended")
            } else {
                drop(verb(shop, &id, "suspend", json!({})))
            }
            "order-suspended"
        }
        _ => {
            sale.is_cancelled = true;
            match way {
                0 => by_state(sale, "cancelled"),
                1 if show(shop, &id).renewals.is_empty() => drop(shop.act("cancel", &id, json!({})).unwrap()),
                _ => drop(verb(shop, &id, "cancel", json!({}))),
            }
            "order-cancelled"
        }
    }
}

fn live(seed: u64) {
    let (shop, random) = (Shop::new(), &mut StdRng::seed_from_u64(seed));
    let mut today = shop.now() / Millis::DAY;
    let mut sales = Vec::<Sale>::new();
    for step in 0..24 {
        today += random.random_range(1..4);
        shop.go_to(&day(today));
        let later_day = today + 100 + step;
        let known_events = shop.ask(all_events()).unwrap().as_array().unwrap().len();
        let running: Vec<_> = (0..sales.len()).filter(|n| !sales[*n].is_cancelled).collect();
        let (index, kind) = if running.is_empty() || random.random_bool(0.25) {
            let quantity = random.random_range(1..10);
            let name = sell(&shop, random.random_range(0..4), format!("S-{step}"), quantity, &day(later_day));
            sales.push(Sale {
                name,
                quantity,
                last_day: later_day,
                is_cancelled: false,
                is_suspended: false,
                history: 0,
            });
            (sales.len() - 1, "order-added")
        } else {
            let index = running[random.random_range(0..running.len())];
            (index, change(&shop, random, &mut sales[index], later_day))
        };
        let about = format!("seed {seed}, step {step}, {kind} of {}: {sales:#?}", sales[index].name);

        let events = shop.ask(all_events()).unwrap();
        let kinds = events.as_array().unwrap()[known_events..].iter().map(|event| event["kind"].as_str().unwrap());
        let kinds: Vec<_> =
            kinds.filter(|kind| kind.starts_with("order-") || kind.starts_with("subscription")).collect();
        assert_eq!(kinds, [kind, "subscription-changed"], "the same webhooks; {about}");

        let rows = list(&shop);
        assert_eq!(rows.len(), sales.len(), "one list; {about}");
        for (row, sale) in rows.iter().zip(&sales).filter(|(_, sale)| !sale.is_cancelled) {
            let status = if sale.is_suspended { "suspended" } else { "active" };
            let expected = json!([status, [{"tag": "X", "quantity": sale.quantity}], day(sale.last_day)]);
            assert_eq!(json!([row["status"], row["items"], row["last_day"]]), expected, "{about}");
        }

        let shown = central::admin::Subscription::from(show(&shop, &sales[index].name));
        let known = std::mem::replace(&mut sales[index].history, shown.history().len());
        assert!(sales[index].history > known, "one history; {about}");

        let giving = || sales.iter().filter(|sale| !sale.is_cancelled && !sale.is_suspended);
        for at in [today, today + 60, today + 110] {
            let paid: u64 = giving().filter(|sale| at <= sale.last_day).map(|sale| sale.quantity).sum();
            assert_eq!(shop.has([&day(at)]), [paid], "no double license on {}; {about}", day(at));
        }
        let last_stop = giving().map(|sale| sale.last_day + 91).max();
        match last_stop {
            Some(last_stop) => assert_eq!(stop(&show(&shop, &sales[index].name)), day(last_stop), "{about}"),
            None => assert!(stop(&show(&shop, &sales[index].name)) <= day(today), "a chosen end is final; {about}"),
        }
    }
}

#[test]
fn every_way_to_sell_gives_one_list_one_history_and_no_double_license() {
    let first = std::env::var("LICRAFT_SALES_FIRST").map_or(0, |seed| seed.parse().unwrap());
    (first..first + if testkit::all() { 200 } else { 10 }).for_each(live);
}

#[test]
fn only_the_stated_period_makes_a_subscription_monthly() {
    let shop = Shop::new();
    assert_eq!(stop(&set(&shop, "S", state(5, "2030-01-31")).unwrap()), "2030-05-02");
    assert_eq!(stop(&set(&shop, "S", state(5, "2030-02-14")).unwrap()), "2030-05-16");
    assert_eq!(renewals(&shop), json!([["S", "2030-02-14", false]]));

    // The earlier terms keep their grace period.
    let monthly = with(state(5, "2030-03-14"), json!({"billing_period": "monthly"}));
    assert_eq!(stop(&set(&shop, "S", monthly).unwrap()), "2030-05-16");
    assert_eq!(renewals(&shop), json!([]));
    assert_eq!(stop(&verb(&shop, "S", "renew", json!({"last_day": "2030-04-30"}))), "2030-05-31");
    let year = set(&shop, "S", state(5, "2031-04-30")).unwrap();
    assert!(stop(&year) == "2031-05-31" && year.quote.unwrap().warnings.concat().contains("billed monthly"));
    let corrected = with(state(5, "2031-04-30"), json!({"billing_period": "yearly"}));
    assert_eq!(stop(&set(&shop, "S", corrected).unwrap()), "2031-07-30");
    let late = json!({"last_day": "2030-05-31", "billing_period": "monthly", "event_time": "2030-01-09T00:00:00Z"});
    assert_eq!(stop(&verb(&shop, "S", "renew", late)), "2031-07-30");
}

#[test]
fn a_state_has_a_first_day_and_keeps_it() {
    let shop = Shop::new();
    let from = |day: &str| with(state(5, "2030-12-31"), json!({"first_day": day}));
    set(&shop, "S", from("2030-03-01")).unwrap();
    set(&shop, "S", state(7, "2030-12-31")).unwrap();
    assert_eq!(shop.has(["2030-02-28", "2030-03-01"]), [0, 7]);
    set(&shop, "S", from("2030-02-01")).unwrap();
    assert_eq!(shop.has(["2030-01-31", "2030-02-01"]), [0, 5]);
    refuses(set(&shop, "S", from("2031-01-01")), "but starts on 2031-01-01");

    shop.go_to("2030-06-01");
    set(&shop, "S", with(from("2031-02-01"), json!({"paid_until": "2031-12-31"}))).unwrap();
    assert_eq!(shop.has(["2030-06-01", "2030-12-31", "2031-01-31", "2031-02-01"]), [5, 5, 0, 5]);
}

#[test]
fn maintenance_is_sold_renewed_and_listed() {
    let shop = Shop::new();
    let perpetual = |members| with(with(state(5, ""), json!({"paid_until": null, "perpetual": true})), members);
    let until = || shop.license().policy.maintenance_until;
    set(&shop, "OLD", perpetual(json!({"maintenance_until": "2030-03-31"}))).unwrap();
    set(&shop, "OLD", perpetual(json!({}))).unwrap();
    assert_eq!((until().unwrap(), renewals(&shop)), ("2030-03-31".into(), json!([["OLD", "2030-03-31", true]])));

    set(&shop, "NEW", perpetual(json!({"maintenance_until": "2030-12-31"}))).unwrap();
    assert_eq!(until().unwrap(), "2030-12-31");
    set(&shop, "OLD", perpetual(json!({"maintenance_until": "2031-03-31"}))).unwrap();
    assert_eq!((until().unwrap(), renewals(&shop)), ("2031-03-31".into(), json!([])));
    refuses(set(&shop, "OLD", perpetual(json!({"maintenance_until": "soon"}))), "expected a date");
    set(&shop, "OLD", perpetual(json!({"maintenance_until": "none"}))).unwrap();
    assert_eq!(until(), None);
}

#[test]
fn nothing_is_perpetual_or_ended_by_omission() {
    let shop = Shop::new();
    refuses(shop.add("A", json!([{"tag": "X", "quantity": 1}])), "has no end");
    refuses(shop.entitle(json!({"quantity": 1})), "has no end");
    assert_eq!(shop.has(["2030-01-10"]), [0]);

    shop.sales(json!({"set-catalog": {"tag": "Y", "name": "Why"}})).unwrap();
    let lines = json!([{"tag": "X", "quantity": 3, "perpetual": true}, {"tag": "Y", "quantity": 1, "years": 1}]);
    shop.add("A", lines).unwrap();
    let asks = |items: Value| {
        let state = with(state(0, "2032-01-09"), json!({"items": items}));
        shop.book(json!({"set": ["A", state]}), json!({"dry_run": true})).unwrap().quote.unwrap().ends_paid_licenses
    };
    let [x, y] = [json!({"tag": "X", "quantity": 3}), json!({"tag": "Y", "quantity": 1})];
    let for_ever = with(x.clone(), json!({"paid_until": "perpetual"}));
    assert_eq!([json!([for_ever, y]), json!([for_ever]), json!([x, y])].map(asks), [false, true, true]);
}

#[test]
fn a_refunded_renewal_ends_the_subscription_but_a_failed_payment_does_not() {
    let shop = Shop::new();
    for id in ["FAILED", "REFUNDED"] {
        set(&shop, id, state(1, "2030-01-31")).unwrap();
        verb(&shop, id, "renew", json!({"years": 1, "reference": format!("{id}-2")}));
    }
    assert!(set(&shop, "FAILED", state(1, "2030-01-31")).unwrap().quote.unwrap().ends_paid_licenses);
    shop.act("cancel", "REFUNDED-2", json!({})).unwrap();
    let standing = || Value::from_iter(list(&shop).iter().map(|row| json!([row["status"], row["cancelled"]])));
    assert_eq!(standing(), json!([["active", false], ["active", true]]));
    shop.go_to("2030-02-05");
    assert_eq!(standing(), json!([["ended", false], ["cancelled", true]]));
}

#[test]
fn an_id_belongs_to_its_customer() {
    let shop = Shop::new();
    let first = set(&shop, "S", state(5, "2030-12-31")).unwrap().order.id;
    for id in ["S", &first] {
        for name in ["customer", "customer_name"] {
            let mut foreign = with(state(1, "2030-01-31"), json!({"customer_name": null}));
            foreign[name] = "Other".into();
            refuses(set(&shop, id, foreign), "belongs to Example/Default");
        }
    }
    assert_eq!(shop.has(["2030-06-01"]), [5]);
    // A script goes on with the name that the customer had.
    shop.ask(json!({"rename-account": {"smart_account": "Example", "name": "Renamed"}})).unwrap();
    set(&shop, "S", state(6, "2030-12-31")).unwrap();
    assert_eq!(shop.has(["2030-06-01"]), [6]);
}

#[test]
fn the_orders_of_format_6_keep_their_grace_periods_and_their_period() {
    let shop = Shop::new();
    for tag in ["A", "B", "C"] {
        shop.sales(json!({"set-catalog": {"tag": tag, "name": tag}})).unwrap();
        shop.add(tag, json!([{"tag": tag, "quantity": 1, "last_day": "2030-01-31"}])).unwrap();
    }
    let cancelled = midnight("2030-01-20");
    let shop = shop.with_store(|store| {
        let mut batch = central::Batch::default();
        batch.put("meta", &with(store.get("meta").unwrap().unwrap(), json!({"format": 6})));
        let as_stored = [
            json!({"cancelled": cancelled}),
            json!({"cancelled": cancelled, "final_ends": [cancelled]}),
            json!({"kind": "monthly"}),
        ];
        for (key, members) in store.keys(&["order-book"]).unwrap().iter().zip(as_stored) {
            let mut order = store.get::<Value>(key).unwrap().unwrap();
            order["lines"][0] = with(order["lines"][0].take(), members);
            batch.put(key, &order);
        }
        store.commit(batch).unwrap();
    });
    assert_eq!(["A", "B", "C"].map(|id| stop(&show(&shop, id))), ["2030-04-20", "2030-01-20", "2030-03-03"]);
    assert_eq!(stop(&verb(&shop, "C", "renew", json!({"last_day": "2030-02-28"}))), "2030-03-31");
    assert_eq!(stop(&verb(&shop, "A", "cancel", json!({"from": "2030-01-20"}))), "2030-01-20");
}
