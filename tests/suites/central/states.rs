//! A billing system sends the whole state of a subscription, late, twice and in any order.

use super::rest::Rest;
use super::shop::*;
use super::*;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};

const TAGS: [&str; 3] = ["X", "Y", "Z"];

fn shop() -> Shop {
    let shop = Shop::new();
    for tag in &TAGS[1..] {
        shop.ask(json!({"sales": {"set-catalog": {"tag": tag, "name": tag}}})).unwrap();
    }
    shop
}

fn state(status: &str, items: &[(&str, u64)], paid_until: &str) -> Value {
    let items: Vec<_> = items.iter().map(|(tag, quantity)| json!({"tag": tag, "quantity": quantity})).collect();
    json!({"customer_name": "Example", "status": status, "items": items, "paid_until": paid_until})
}

fn with(mut state: Value, name: &str, value: impl Into<Value>) -> Value {
    state[name] = value.into();
    state
}

impl Shop {
    fn set(&self, id: &str, state: &Value) -> Result<OrderReply, String> {
        self.book(json!({"set": [id, state]}), json!({}))
    }

    fn verb(&self, verb: &str, body: Value, options: Value) -> OrderReply {
        self.book(json!({"subscription": ["SUB", {verb: body}]}), options).unwrap()
    }
}

/// The quantity of today, and the day on which products stop.
fn holding(reply: &OrderReply, tag: &str) -> (u64, Option<String>) {
    let holding = reply.holdings.iter().find(|holding| holding.tag == tag);
    holding.map_or((0, None), |holding| (holding.today, holding.products_stop.map(String::from)))
}

fn has(quantity: u64, stop: &str) -> (u64, Option<String>) {
    (quantity, Some(stop.into()))
}

#[test]
fn one_call_sells_a_trial_add_ons_plans_months_and_a_perpetual_license() {
    let shop = shop();
    let set = |state: Value| shop.set("SUB", &state).unwrap();
    assert_eq!(holding(&set(state("trial", &[("X", 5)], "2030-01-23")), "X"), has(5, "2030-01-24"));
    shop.go_to("2030-01-15");
    let paid = set(state("active", &[("X", 3)], "2031-01-14"));
    assert_eq!(holding(&paid, "X"), has(3, "2031-04-15"));
    assert!(paid.done.contains("products stop using X on 2031-04-15"), "{}", paid.done);
    shop.go_to("2030-12-20");
    let add_on = set(state("active", &[("X", 3), ("Y", 1), ("Y", 1)], "2031-01-14"));
    assert_eq!(holding(&add_on, "Y"), has(2, "2031-04-15"));
    shop.go_to("2030-12-21");
    let other_plan = set(state("active", &[("Z", 3), ("Y", 2)], "2031-01-14"));
    assert_eq!(["X", "Z"].map(|tag| holding(&other_plan, tag)), [has(0, "2030-12-21"), has(3, "2031-04-15")]);
    shop.go_to("2031-01-14");
    let month = set(with(state("active", &[("Z", 3)], "2031-02-14"), "billing_period", "monthly"));
    assert_eq!(holding(&month, "Z"), has(3, "2031-04-15"), "the year keeps its grace period");
    let perpetual = set(with(with(state("active", &[("Z", 3)], ""), "paid_until", Value::Null), "perpetual", true));
    assert_eq!(holding(&perpetual, "Z"), (3, None));
    // The trial, the year, the month and the perpetual license.
    assert_eq!(perpetual.renewals.len(), 3);
    assert_eq!(shop.events("subscription-changed").len(), 6);
}

#[test]
fn an_early_renewal_that_takes_paid_days_away_says_so() {
    let shop = shop();
    shop.set("SUB", &state("active", &[("X", 5), ("Y", 1)], "2030-02-09")).unwrap();
    shop.go_to("2030-02-01");
    let warnings = shop.set("SUB", &state("active", &[("X", 5)], "2030-03-09")).unwrap().quote.unwrap().warnings;
    assert!(warnings.len() == 1 && warnings[0].starts_with("1 of Y are paid until 2030-02-09"), "{warnings:?}");
}

#[test]
fn a_failed_charge_leaves_the_trial_and_the_year_as_they_were() {
    let shop = shop();
    for (tag, status) in [("X", "trial"), ("Y", "active")] {
        shop.set(tag, &state(status, &[(tag, 5)], "2031-01-09")).unwrap();
    }
    shop.go_to("2031-01-09");
    for (tag, stop) in [("X", "2031-01-10"), ("Y", "2031-04-10")] {
        shop.set(tag, &state("active", &[(tag, 5)], "2032-01-09")).unwrap();
        assert_eq!(holding(&shop.set(tag, &state("active", &[(tag, 5)], "2031-01-09")).unwrap(), tag), has(5, stop));
    }
}

#[test]
fn the_six_verbs_work_on_a_subscription_that_was_set() {
    let shop = shop();
    shop.set("SUB", &state("active", &[("X", 10)], "2030-02-09")).unwrap();
    shop.set("SUB", &state("active", &[("X", 10), ("Y", 2)], "2030-02-09")).unwrap();
    let renewed = shop.verb("renew", json!({"years": 1}), json!({}));
    assert_eq!(["X", "Y"].map(|tag| holding(&renewed, tag)), [has(10, "2031-05-11"), has(2, "2031-05-11")]);
    shop.go_to("2030-03-01");
    let changed = shop.verb("change", json!({"quantity": 1, "line": 2}), json!({}));
    assert_eq!(holding(&changed, "Y").0, 1);
    assert_eq!(holding(&shop.verb("suspend", json!({}), json!({})), "X"), has(0, "2030-03-01"));
    assert_eq!(holding(&shop.verb("resume", json!({}), json!({})), "X").0, 10);
    let at_term_end = || json!({"at_term_end": true});
    assert_eq!(holding(&shop.verb("cancel", at_term_end(), json!({"final": true})), "X"), has(10, "2031-02-10"));
    assert_eq!(holding(&shop.verb("reactivate", json!({}), json!({})), "X"), has(10, "2031-05-11"));
    assert_eq!(holding(&shop.verb("cancel", at_term_end(), json!({})), "X"), has(10, "2031-02-10"));
    // A state that was recorded before these calls must not undo them.
    let late = with(state("active", &[("X", 99)], "2032-01-01"), "event_time", "2030-02-15T00:00:00Z");
    assert_eq!(holding(&shop.set("SUB", &late).unwrap(), "X").0, 10);
}

#[test]
fn a_change_needs_no_line_after_a_change_of_plan() {
    let shop = shop();
    for tag in ["X", "Y"] {
        shop.set("SUB", &state("active", &[(tag, 10)], "2030-02-09")).unwrap();
    }
    let changed = shop.verb("change", json!({"quantity": 12}), json!({}));
    assert_eq!(["X", "Y"].map(|tag| holding(&changed, tag).0), [0, 12]);
}

#[test]
fn a_state_takes_over_a_subscription_that_was_ordered() {
    let shop = shop();
    shop.add("SUB", json!([{"tag": "X", "quantity": 5, "days": 30, "policy": {"grace_days": 0}}])).unwrap();
    shop.go_to("2030-01-20");
    let paid = shop.set("SUB", &state("active", &[("X", 5)], "2030-02-19")).unwrap();
    assert_eq!(holding(&paid, "X"), has(5, "2030-05-21"));
}

#[test]
fn a_wrong_state_changes_nothing() {
    let shop = shop();
    let good = with(state("active", &[("X", 1)], "2030-02-09"), "customer", "cus_1");
    for (name, value, why) in [
        ("paid_until", Value::Null, "or choose perpetual"),
        ("perpetual", true.into(), "not both"),
        ("items", json!([{"tag": "X", "quantity": 1}, {"tag": "x2", "quantity": 1}]), "the catalog has no license"),
        ("event_time", "2031-01-01T00:00:00Z".into(), "in the future"),
        ("items", json!([{"tag": "X", "quantity": u64::MAX}, {"tag": "X", "quantity": 2}]), "at most"),
    ] {
        refuses(shop.set("SUB", &with(good.clone(), name, value)), why);
    }
    assert_eq!(shop.ask(json!("list-accounts")).unwrap().as_array().unwrap().len(), 1);
    // The name is taken by a customer without this external ID.
    assert_eq!(shop.set("SUB", &good).unwrap().order.smart_account, "Example (cus_1)");
    refuses(shop.set("SUB", &with(good, "customer", "cus_2")), "belongs to Example (cus_1)/Default");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_billing_token_previews_and_sets_a_state_over_rest() {
    let central = Central::start().await;
    let rest = Rest::new(&central, &["--billing"]);
    let items = json!([{"tag": "BASE", "quantity": 2}]);
    let state = json!({"customer": "cus_9", "status": "trial", "items": items, "paid_until": "2090-01-14T10:00:00Z"});
    let preview = rest.ok("PUT", "/subscriptions/sub_9?dry_run=true", Some(state.clone())).await;
    assert_eq!(preview["subscription"]["holdings"][0]["products_stop"], "2090-01-15");
    assert_eq!(rest.ok("GET", "/customers?external_id=cus_9", None).await["customers"], json!([]));
    for is_repeat in [false, true] {
        let set = &rest.ok("PUT", "/subscriptions/sub_9", Some(state.clone())).await["subscription"];
        assert_eq!([&set["trial"], &set["repeated"]], [true, is_repeat]);
    }
    let in_seconds = Some(with(state, "paid_until", 3_800_000_000_u64));
    assert!(rest.refused("PUT", "/subscriptions/sub_9", in_seconds).await.1.contains("seconds"));
}

fn random_state(random: &mut StdRng, day: u64, second: u64) -> Value {
    let status = ["trial", "active", "active", "active", "suspended", "cancelled"][random.random_range(0..6)];
    let items = TAGS.map(|tag| (tag, random.random_range(0..4)));
    let paid_until = Millis((day + [2, 14, 30, 365][random.random_range(0..4)]) * Millis::DAY).day();
    let state = with(state(status, &items, &paid_until), "ends", random.random_bool(0.2));
    with(state, "event_time", day * Millis::DAY + second * 1_000)
}

/// The table of the manual, for a state whose day has not passed.
fn judge(state: &Value, reply: &OrderReply, today: u64) {
    let end = midnight(state["paid_until"].as_str().unwrap()) + Millis::DAY;
    for (n, tag) in TAGS.into_iter().enumerate() {
        let (quantity, stop) = holding(reply, tag);
        let stop = stop.map_or(0, |day| midnight(&day));
        let gives = matches!(state["status"].as_str(), Some("trial" | "active"));
        let wanted = state["items"][n]["quantity"].as_u64().filter(|_| gives).unwrap_or(0);
        assert_eq!(quantity, wanted, "{tag} of {state}");
        let is_right = match wanted {
            0 => stop <= today,
            _ if state["status"] == "trial" || state["ends"] == true => stop == end,
            _ => stop == end + 90 * Millis::DAY,
        };
        assert!(is_right, "{tag} stops on {} with {state}: {:#?}", Millis(stop).day(), (&reply.order, &reply.renewals));
    }
}

#[test]
fn the_newest_state_wins_whatever_came_before() {
    let first = std::env::var("LICRAFT_STATES_FIRST").map_or(0, |seed| seed.parse().unwrap());
    let shop = shop();
    let seeds = first..first + if testkit::all() { 200 } else { 12 };
    let mut day = shop.now() / Millis::DAY;
    for seed in seeds {
        println!("seed {seed}");
        let (random, id) = (&mut StdRng::seed_from_u64(seed), format!("SUB-{seed}"));
        let mut sent = Vec::new();
        for _ in 0..12 {
            day += [0, 1, 1, 10, 40][random.random_range(0..5)];
            shop.go_to(&Millis(day * Millis::DAY).day());
            let seconds = sent.len() as u64..sent.len() as u64 + random.random_range(1..4);
            sent.extend(seconds.map(|second| with(random_state(random, day, second), "customer", id.clone())));
            // The newest one arrives among some repeats and older ones. The others are lost.
            let newest = sent.last().unwrap();
            let mut batch: Vec<_> =
                sent.iter().rev().take(5).filter(|_| random.random_bool(0.6)).chain([newest]).collect();
            batch.shuffle(random);
            batch.into_iter().for_each(|state| _ = shop.set(&id, state).unwrap());
            let again = shop.set(&id, newest).unwrap();
            assert!(again.done.contains("nothing to change"), "{}", again.done);
            judge(newest, &again, day * Millis::DAY);
        }
    }
}

#[test]
fn states_with_the_same_time_give_the_same_result_in_both_orders() {
    let random = &mut StdRng::seed_from_u64(1);
    let shop = shop();
    let day = shop.now() / Millis::DAY;
    for n in 0..20 {
        let states = [(); 2].map(|()| random_state(random, day, 0));
        let [one, other] = [[0, 1], [1, 0]].map(|order| {
            let id = format!("SUB-{n}-{}", order[0]);
            let [_, last] = order.map(|n| shop.set(&id, &with(states[n].clone(), "customer", id.clone())).unwrap());
            TAGS.map(|tag| holding(&last, tag).0)
        });
        assert_eq!(one, other, "{states:?}");
    }
}
