//! Random requests of all ways to sell, as the JSON that programs send.

use license::Millis;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

pub const TAGS: [&str; 3] = ["BASE", "PRO", "ADDON"];
const HOUR: u64 = 3_600_000;
const DAY: u64 = Millis::DAY;
/// 2030-01-01, 09:00 UTC.
pub const START: Millis = Millis(21_915 * DAY + 9 * HOUR);

pub enum Request {
    /// An `OrderAction`.
    Book(Value),
    /// A `SetLicense`.
    Entitle(Value),
}

/// A vendor whose people and programs use every way to sell on one customer, in any order.
pub struct Vendor {
    random: StdRng,
    pub now: Millis,
    /// Some vendors only send whole states, and others mix all ways.
    share_of_states: f64,
    /// The last days of earlier requests, which later ones must often name to have an effect.
    last_days: Vec<u64>,
}

impl Vendor {
    pub fn new(seed: u64) -> Self {
        let share_of_states = [1.0, 0.6, 0.3, 0.0][seed as usize % 4];
        Self { random: StdRng::seed_from_u64(seed), now: START, share_of_states, last_days: vec![START.0] }
    }

    fn pick<T: Clone>(&mut self, values: &[T]) -> T {
        values[self.random.random_range(0..values.len())].clone()
    }

    fn sometimes(&mut self, probability: f64, value: impl FnOnce(&mut Self) -> Value) -> Value {
        if self.random.random_bool(probability) { value(self) } else { Value::Null }
    }

    fn quantity(&mut self) -> Value {
        json!(self.pick(&[1, 2, 5, 5, 10]))
    }

    fn day(&mut self, offsets: &[i64]) -> Value {
        json!(Millis(self.now.0.saturating_add_signed(self.pick(offsets) * DAY as i64)).day())
    }

    fn last_day(&mut self) -> Value {
        let recent = self.last_days[self.last_days.len().saturating_sub(3)..].to_vec();
        if self.random.random_bool(0.5) {
            return json!(Millis(self.pick(&recent)).day());
        }
        let offset: i64 = self.pick(&[-20, -1, 0, 1, 14, 30, 30, 60, 365]);
        self.last_days.push(self.now.0.saturating_add_signed(offset * DAY as i64));
        json!(Millis(*self.last_days.last().unwrap()).day())
    }

    /// Billing systems deliver some events late.
    fn event_time(&mut self) -> Value {
        self.sometimes(0.6, |vendor| json!(vendor.now.0 - vendor.pick(&[0, 0, 0, HOUR, 3 * DAY, 40 * DAY])))
    }

    fn with_length(&mut self, mut request: Value) -> Value {
        match self.random.random_range(0..6) {
            0 | 1 => request["months"] = json!(1),
            2 => request["years"] = json!(1),
            3 => request["days"] = json!(14),
            _ => request["last_day"] = self.last_day(),
        }
        request
    }

    fn policy(&mut self) -> Value {
        let policies =
            [json!({"grace_days": 0}), json!({"attributes": {"edition": "trial"}}), json!({"grace_days": 7})];
        if self.random.random_bool(0.2) { self.pick(&policies) } else { json!({}) }
    }

    fn state(&mut self) -> Value {
        let mut items = Vec::new();
        for (tag, share) in TAGS.into_iter().zip([0.8, 0.3, 0.2]) {
            if self.random.random_bool(share) {
                items.push(json!({"tag": tag, "quantity": self.quantity()}));
            }
        }
        let status = self.pick(&["trial", "active", "active", "active", "active", "suspended", "cancelled"]);
        let perpetual = self.random.random_bool(0.03);
        json!({
            "customer_name": "Example",
            "items": items,
            "status": status,
            "paid_until": if perpetual { Value::Null } else { self.last_day() },
            "perpetual": perpetual,
            "ends": self.random.random_bool(0.15),
            "event_time": self.event_time(),
            "first_day": self.sometimes(0.15, |vendor| vendor.day(&[-10, 0, 5, 40])),
            "maintenance_until": self.sometimes(0.1, |vendor| vendor.day(&[-10, 365])),
            "billing_period": self.billing_period(),
        })
    }

    fn billing_period(&mut self) -> Value {
        self.sometimes(0.4, |vendor| json!(vendor.pick(&["monthly", "monthly", "yearly"])))
    }

    fn sale(&mut self) -> Value {
        let lines = (0..self.pick(&[1, 1, 2])).map(|_| {
            let perpetual = self.random.random_bool(0.1);
            let line = json!({
                "perpetual": perpetual,
                "tag": self.pick(&TAGS),
                "quantity": self.quantity(),
                "first_day": self.sometimes(0.3, |vendor| vendor.day(&[-10, 0, 5, 40])),
                "policy": self.policy(),
            });
            if perpetual { line } else { self.with_length(line) }
        });
        let lines = Vec::from_iter(lines);
        json!({"smart_account": "Example", "virtual_account": "Default", "lines": lines, "billing_period": self.billing_period()})
    }

    fn renewal(&mut self, mut request: Value) -> Value {
        request["quantity"] = self.sometimes(0.3, Self::quantity);
        request["first_day"] = self.sometimes(0.2, |vendor| vendor.day(&[-10, 0, 20, 70]));
        self.with_length(request)
    }

    fn event(&mut self, line: Value) -> Value {
        let mut event = json!({"event_time": self.event_time(), "line": line});
        let name = self.pick(&["renew", "renew", "change", "change", "cancel", "reactivate", "suspend", "resume"]);
        if matches!(name, "change" | "cancel") {
            match self.random.random_range(0..4) {
                0 => event["at_term_end"] = json!(true),
                1 => event["from"] = self.day(&[-3, 5, 45]),
                _ => {}
            }
        }
        match name {
            "renew" => event = self.renewal(event),
            "change" if self.random.random_bool(0.3) => event["tag"] = json!(self.pick(&TAGS)),
            "change" => event["quantity"] = self.quantity(),
            _ => {}
        }
        json!({name: event})
    }

    fn entitlement(&mut self) -> Value {
        let last_day = self.sometimes(0.8, Self::last_day);
        json!({
            "smart_account": "Example",
            "virtual_account": "Default",
            "tag": self.pick(&TAGS),
            "quantity": self.pick(&[0, 3, 5, 20]),
            "first_day": self.sometimes(0.3, |vendor| vendor.day(&[-30, -1, 10])),
            "perpetual": last_day.is_null() && self.random.random_bool(0.7),
            "last_day": last_day,
            "policy": self.policy(),
        })
    }

    /// Lets time pass, and returns the next request. `orders` are the IDs of the orders so far.
    pub fn next(&mut self, orders: &[String]) -> Request {
        self.now = self.now.plus(self.pick(&[0, 1_000, HOUR, HOUR, DAY, 5 * DAY, 15 * DAY, 30 * DAY]));
        if self.random.random_bool(self.share_of_states) {
            // A state also takes over what another way has sold.
            let id = self.pick(&["sub_1", "sub_1", "sub_2", orders.last().map_or("sub_1", String::as_str)]);
            return Request::Book(json!({"set": [id, self.state()]}));
        }
        let kind = if orders.is_empty() { 0 } else { self.random.random_range(0..16) };
        if kind == 0 {
            return Request::Book(json!({"add": self.sale()}));
        }
        let order = self.pick(&orders[orders.len().saturating_sub(4)..]);
        let line = self.sometimes(0.5, |vendor| json!(vendor.pick(&[1, 1, 2])));
        let from = self.sometimes(0.4, |vendor| vendor.day(&[0, 5, 45]));
        match kind {
            1 | 2 => Request::Entitle(self.entitlement()),
            3 | 4 => Request::Book(json!({"renew": [order, self.renewal(json!({"line": line}))]})),
            5 => {
                let change = json!({"line": line, "from": from, "quantity": self.quantity()});
                Request::Book(json!({"change": [order, change]}))
            }
            6 => Request::Book(json!({"change": [order, {"line": line, "last_day": self.last_day()}]})),
            7 => Request::Book(json!({"cancel": [order, {"line": line, "from": from}]})),
            _ => Request::Book(json!({"subscription": [order, self.event(line)]})),
        }
    }
}
