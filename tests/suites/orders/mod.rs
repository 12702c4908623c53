//! The order book alone, under random requests of all ways to sell. It asserts its invariants after each edit.
//!
//! `LICRAFT_ORDERS_FIRST` is the first seed, and `LICRAFT_ORDERS_SEEDS` the number of seeds.

#![allow(clippy::unwrap_used)] // A test that panics has failed, as it should.

mod files;
mod requests;

use documents::LicenseTerms;
use license::Millis;
use licraft_orders::refusal::Refusal;
use licraft_orders::{
    Book, Catalog, Context, Day, OrderAction, OrderRecord, Owner, SubscriptionAction, SubscriptionState,
    SubscriptionStatus,
};
use requests::{Request, TAGS, Vendor};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const REQUESTS: usize = 40;

#[derive(Clone)]
struct Central {
    book: Book,
    catalog: Catalog,
    last_order_number: u64,
}

impl Central {
    fn new() -> Self {
        let licenses = TAGS.map(|tag| LicenseTerms { tag: tag.into(), name: tag.into(), ..LicenseTerms::default() });
        let owner = Owner {
            smart_account_id: 1,
            smart_account: "Example".into(),
            virtual_account_id: 2,
            virtual_account: "Default".into(),
        };
        Self { book: Book::new(owner, Vec::new()), catalog: Catalog::new(licenses.into()), last_order_number: 0 }
    }

    /// The index of the order that `action` changes.
    fn find(&self, action: &OrderAction) -> Option<usize> {
        let name = action.subject()?;
        let is_named = |order: &OrderRecord| order.id() == name || order.reference.as_deref() == Some(name);
        let order = self.book.orders().iter().position(is_named)?;
        Some(if matches!(action, OrderAction::Subscription(..) | OrderAction::Set(..)) {
            self.book.first_order(order)
        } else {
            order
        })
    }

    /// Central after the request.
    fn after(&self, request: &Request, now: Millis) -> Result<Self, Refusal> {
        let mut next = self.clone();
        let mut context = Context { now, actor: "billing", last_order_number: &mut next.last_order_number };
        match request {
            Request::Book(action) => {
                let action = serde_json::from_value(action.clone()).unwrap();
                if let OrderAction::Set(_, state) = &action {
                    state.check(now)?;
                }
                next.book.book(&action, self.find(&action), &mut next.catalog, &mut context)?;
            }
            Request::Entitle(license) => {
                next.book.entitle(serde_json::from_value(license.clone()).unwrap(), &mut next.catalog, &mut context)?;
            }
        }
        Ok(next)
    }

    /// By tag, what the subscription with this first order grants.
    fn of_subscription(&self, first: usize, at: Millis) -> BTreeMap<String, u64> {
        let mut quantities = BTreeMap::new();
        for (_, line) in self.book.orders()[first].lines.iter().flat_map(|item| self.book.series(item)) {
            *quantities.entry(line.tag.clone()).or_default() += line.granted(at);
        }
        quantities.retain(|_, quantity| *quantity > 0);
        quantities
    }

    /// By tag, the day on which products stop. `None`: never.
    fn stops(&self, now: Millis) -> BTreeMap<String, Option<Day>> {
        let tags = TAGS.map(String::from);
        let holdings = self.book.holdings(&tags.each_ref(), now);
        holdings.into_iter().map(|holding| (holding.tag, holding.products_stop)).collect()
    }

    /// What the customer's server is told about each license.
    fn purchased(&self, at: Millis) -> Vec<u64> {
        let licenses = self.book.licenses(at);
        let purchased = |tag| licenses.iter().find(|license| license.tag == tag).map_or(0, |one| one.purchased_at(at));
        TAGS.map(purchased).into()
    }
}

/// "`items` lists all licenses of the subscription", and "`paid_until` is the last paid day".
fn assert_has_state(central: &Central, first: usize, state: &SubscriptionState, now: Millis, latest_start: Millis) {
    let gives_licenses = matches!(state.status, SubscriptionStatus::Trial | SubscriptionStatus::Active);
    let items: BTreeMap<_, _> = state.items.iter().map(|item| (item.tag.clone(), item.quantity)).collect();
    let end = state.paid_until.map_or(Millis(u64::MAX), Day::end);
    for days in [0, 1, 13, 29, 59, 364, 1_000] {
        let at = now.plus(days * Millis::DAY);
        // "The first day applies only to what is not yet ordered", and a future subscription keeps its own.
        if gives_licenses && at < latest_start {
            continue;
        }
        let expected = if gives_licenses && at < end { items.clone() } else { BTreeMap::new() };
        assert_eq!(central.of_subscription(first, at), expected, "{days} days later: {}", terms(central, first));
    }
}

/// "A later paid day never makes products stop earlier", whatever the billing period.
fn assert_extension_stops_no_earlier(central: &Central, first: usize, set: &Value, paid_until: Day, now: Millis) {
    for (days, period) in [(1, "monthly"), (14, "monthly"), (14, "yearly")] {
        let mut later = set.clone();
        later["set"][1]["paid_until"] = json!(Day::of(paid_until.start().plus(days * Millis::DAY)));
        later["set"][1]["billing_period"] = json!(period);
        let extended = central.after(&Request::Book(later), now).unwrap();
        for (tag, stop) in central.stops(now) {
            let after = extended.stops(now)[&tag];
            let is_earlier = stop > Some(Day::of(now)) && after.is_some() && after < stop;
            let all_terms = || [central, &extended].map(|central| terms(central, first)).join("\n");
            assert!(!is_earlier, "{tag}, {days} more days, {period}: {stop:?} became {after:?}{}", all_terms());
        }
    }
}

/// "A row opens the form with its state": saving it changes nothing of today.
fn assert_form_keeps_today(central: &Central, first: usize, now: Millis) {
    let state = central.book.state_of(first, now);
    let request = Request::Book(json!({"set": [central.book.orders()[first].id(), state]}));
    let Ok(saved) = central.after(&request, now) else { return };
    let (before, after) = (central.of_subscription(first, now), saved.of_subscription(first, now));
    let keeps = |(tag, quantity): (&String, &u64)| after.get(tag) >= Some(quantity);
    assert!(before.iter().all(keeps), "{before:?} became {after:?} by {state:?}: {}", terms(central, first));
}

/// The terms of a subscription, for the message of a failure.
fn terms(central: &Central, first: usize) -> String {
    let lines = central.book.orders()[first].lines.iter().flat_map(|item| central.book.series(item));
    lines.map(|(_, line)| format!("\n{}", serde_json::to_string(line).unwrap())).collect()
}

/// Whether the request says nothing about days that have passed.
fn is_about_the_future(action: &OrderAction) -> bool {
    match action {
        OrderAction::Change(..) | OrderAction::Cancel(..) => true,
        OrderAction::Subscription(_, action) => !matches!(action, SubscriptionAction::Renew(_)),
        _ => false,
    }
}

fn live(seed: u64, seen: &mut BTreeMap<&'static str, u64>) {
    let mut vendor = Vendor::new(seed);
    let mut central = Central::new();
    for _ in 0..REQUESTS {
        let request = vendor.next(&Vec::from_iter(central.book.orders().iter().map(OrderRecord::id)));
        let now = vendor.now;
        let (Request::Book(json) | Request::Entitle(json)) = &request;
        println!("seed {seed}, {} ({}): {json}", now.day(), now.0);
        central = checked(central, &request, now, seen);
    }
}

/// Central after the request, which must keep the promises unless it is refused.
fn checked(central: Central, request: &Request, now: Millis, seen: &mut BTreeMap<&'static str, u64>) -> Central {
    let Ok(next) = central.after(request, now) else { return central };
    let mut count = |what| *seen.entry(what).or_default() += 1;

    next.book.check().unwrap();
    let stored = serde_json::to_string(next.book.orders()).unwrap();
    assert_eq!(serde_json::from_str::<Vec<OrderRecord>>(&stored).unwrap(), next.book.orders());

    let subscriptions = next.book.subscription_orders();
    let mut listed = subscriptions.concat();
    listed.sort_unstable();
    assert_eq!(listed, Vec::from_iter(0..next.book.orders().len()), "each order is in one subscription");

    if let Request::Book(json) = request {
        let action: OrderAction = serde_json::from_value(json.clone()).unwrap();
        if let Some(order) = next.find(&action) {
            assert_form_keeps_today(&next, next.book.first_order(order), now);
        }
        if is_about_the_future(&action) {
            count("change");
            for days in [0, 1, 10, 45] {
                let at = Millis(Day::of(now).start().0 - 1 - days * Millis::DAY);
                assert_eq!(next.purchased(at), central.purchased(at), "the past stays, {days} days ago");
            }
        }
        // A state of this moment is the newest one.
        if let OrderAction::Set(_, state) = &action
            && state.event_time.is_none()
        {
            count("state");
            let first = next.find(&action).unwrap();
            // Without a first day, an item that has not begun keeps its own.
            let items = central.book.orders().get(first).into_iter().flat_map(|order| &order.lines);
            let starts = items.filter_map(|item| {
                central.book.series(item).filter(|(_, line)| !line.is_void()).map(|(_, line)| line.start).min()
            });
            let latest_start = state.first_day.map(Day::start).or(starts.max()).unwrap_or(now);
            assert_has_state(&next, first, state, now, latest_start);
            // A payment after a trial is no extension: it replaces the trial.
            let lines = next.book.orders()[first].row(now).lines;
            let was_trial = lines.iter().flat_map(|line| &line.rules).any(|rule| rule.contains("edition=trial"));
            if let Some(paid_until) = state.paid_until
                && state.status == SubscriptionStatus::Active
                && !was_trial
            {
                count("extension");
                assert_extension_stops_no_earlier(&next, first, json, paid_until, now);
            }
            let repeated = next.after(request, now).unwrap();
            assert_eq!(repeated.book.news(&next.book), [""; 0], "a repeated state changes nothing");
        }
    }
    next
}

/// Sets these states of one subscription, each at its hour from 2030-01-01 on.
fn set_in_turn(states: &[(u64, Value)]) {
    let (mut central, mut seen) = (Central::new(), BTreeMap::new());
    for (hour, state) in states {
        let request = Request::Book(json!({"set": ["sub_1", state]}));
        central = checked(central, &request, Millis(21_915 * Millis::DAY + hour * 3_600_000), &mut seen);
    }
    assert_eq!(seen["state"], states.len() as u64, "a state was refused");
}

#[test]
fn a_payment_for_today_counts_after_a_trial_was_cancelled_today() {
    let state = |status, paid_until| json!({"status": status, "paid_until": paid_until, "items": [{"tag": "BASE", "quantity": 5}]});
    set_in_turn(&[
        (1, state("trial", "2030-01-30")),
        (2, state("cancelled", "2030-01-30")),
        (3, state("active", "2030-01-01")),
    ]);
}

#[test]
fn every_way_to_sell_keeps_the_invariants_and_the_promises_of_the_manual() {
    let setting = |name, default: u64| std::env::var(name).map_or(default, |text: String| text.parse().unwrap());
    let first = setting("LICRAFT_ORDERS_FIRST", 0);
    let seeds =
        setting("LICRAFT_ORDERS_SEEDS", if std::env::var_os("LICRAFT_TEST_ALL").is_some() { 5_000 } else { 200 });
    let mut seen = BTreeMap::new();
    (first..first + seeds).for_each(|seed| live(seed, &mut seen));
    assert!(
        seeds < 4 || ["change", "state", "extension"].iter().all(|what| seen[what] > seeds),
        "too little happened: {seen:?}"
    );
}
