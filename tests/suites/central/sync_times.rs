//! When a server synchronizes by itself, and what it says when it cannot.

use super::shop::*;
use super::*;
use upstream::Deadlines;

/// The Tuesday after the last day of [`subscriber`].
const END: &str = "2030-01-29";

impl Shop {
    fn next_sync(&self) -> Option<u64> {
        let state = self.ledger.state();
        schedule::next(&state, state.account(self.account).unwrap()).map(u64::from)
    }

    /// Moves the clock of both central and the server.
    pub fn advance_to(&self, time: u64) {
        self.ledger.ahead.store(time - self.now(), Ordering::SeqCst);
        self.ledger.must(Command::PassTime);
    }

    /// Follows the schedule, and returns the times of its synchronizations.
    async fn run_until(&self, end: u64) -> Vec<u64> {
        let mut times = Vec::new();
        while let Some(time) = self.next_sync().filter(|time| *time <= end) {
            assert!(time >= self.ledger.now().0 && times.len() < 50, "{time} after {times:?}");
            self.advance_to(time);
            self.sync().await;
            times.push(time);
        }
        self.advance_to(end);
        times
    }

    /// The alerts that the active node raises at that time.
    pub fn warnings_at(&self, time: u64) -> Vec<(AlertKind, Severity)> {
        self.advance_to(time);
        let state = self.ledger.state();
        let account = state.account(self.account).unwrap();
        let alerts = Deadlines::of_account(&state, account).alerts(&state, account, Millis(time));
        for alert in &alerts {
            assert_eq!(self.ledger.must(alert.command()), Outcome::Done);
        }
        alerts.iter().map(|alert| (alert.key.kind, alert.severity)).collect()
    }

    fn default_va(&self) -> VirtualAccountId {
        self.ledger.state().account(self.account).unwrap().default_va
    }

    fn purchased_on_server(&self) -> u64 {
        self.ledger.state().pools(self.default_va()).map(|pool| pool.purchased).sum()
    }

    fn new_product_requests(&self, serial: u8, tag: &str, count: u64) {
        let instance = product(&self.ledger, self.default_va(), serial);
        let action = InstanceAction::Authorize { usage: vec![(tag.into(), count)] };
        let sender = Sender::default();
        self.ledger.must(Command::Numbered { instance, number: 1, digest: [serial; 32], action, sender });
    }

    /// Keeps the regular synchronizations out of the way of those that a test counts.
    fn synchronize_weekly(&self) {
        let schedule = Schedule::Weekly { weekday: 6, minute: 120 };
        self.ledger.must(Command::SetSyncSchedule { account: self.account, schedule });
    }

    fn renew_subscription(&self) {
        self.act("renew", "A", json!({"reference": "B", "days": 60})).unwrap();
    }
}

async fn subscriber() -> Shop {
    let shop = Shop::new();
    shop.add("A", json!([{"tag": "X", "quantity": 10, "days": 19, "policy": {"over_use": "refuse"}}])).unwrap();
    shop.register().await;
    shop.synchronize_weekly();
    shop
}

#[tokio::test]
async fn a_server_synchronizes_daily_by_default() {
    let shop = Shop::new();
    shop.add("A", json!([{"tag": "X", "quantity": 1, "perpetual": true}])).unwrap();
    shop.register().await;
    shop.run_until(midnight("2030-01-14")).await;
    assert_eq!(shop.run_until(midnight("2030-01-21")).await.len(), 7);
}

#[tokio::test]
async fn new_overage_fetches_a_purchase_within_minutes_and_lasting_overage_backs_off() {
    let shop = Shop::new();
    shop.add("A", json!([{"tag": "X", "quantity": 1, "perpetual": true}])).unwrap();
    shop.register().await;
    let start = midnight("2030-01-14") + 8 * Millis::HOUR;
    shop.run_until(start).await;
    shop.new_product_requests(1, "X", 3);
    let times = shop.run_until(start + Millis::DAY).await;
    assert!((9..=13).contains(&times.len()) && times[0] < start + Millis::MINUTE, "{times:?}");
    assert!(times.array_windows().all(|[a, b]| b - a >= 5 * Millis::MINUTE), "{times:?}");

    // More overage is new too, but waits for the brake.
    shop.sync().await;
    let synchronized = shop.ledger.now().0;
    shop.advance_to(synchronized + Millis::MINUTE);
    shop.add("B", json!([{"tag": "X", "quantity": 4, "perpetual": true}])).unwrap();
    shop.new_product_requests(2, "X", 2);
    let times = shop.run_until(synchronized + 12 * Millis::HOUR).await;
    assert!(matches!(times[..], [time] if (4..7).contains(&((time - synchronized) / Millis::MINUTE))), "{times:?}");
    assert_eq!(shop.purchased_on_server(), 5);
    assert!(shop.ledger.state().alerts().all(|alert| alert.key.kind != AlertKind::InsufficientLicenses));
}

#[tokio::test]
async fn a_renewal_in_the_last_minutes_arrives_before_the_term_expires() {
    let shop = subscriber().await;
    shop.run_until(midnight(END) - 10 * Millis::MINUTE).await;
    shop.renew_subscription();
    shop.run_until(midnight(END)).await;
    assert_eq!(shop.purchased_on_server(), 10);
    assert_eq!(shop.run_until(midnight("2030-02-03")).await.len(), 1, "only for the start of the new term");
}

#[tokio::test]
async fn a_lapsed_customer_asks_less_and_less_often() {
    let shop = subscriber().await;
    shop.run_until(midnight(END)).await;
    assert_eq!(shop.run_until(midnight("2030-01-30")).await.len(), 5);
    assert_eq!(shop.run_until(midnight("2030-02-03")).await.len(), 3);
    shop.run_until(midnight("2030-02-15")).await;
    assert_eq!(shop.run_until(midnight("2030-03-01")).await.len(), 2, "only on Sundays");
}

#[tokio::test]
async fn a_resumed_subscription_arrives_within_hours_during_and_after_the_grace_period() {
    for day in ["2030-02-04", "2030-04-15"] {
        let shop = Shop::new();
        shop.add("A", json!([{"tag": "X", "quantity": 10, "days": 365}])).unwrap();
        shop.register().await;
        shop.advance_to(midnight("2030-01-11"));
        shop.book(json!({"subscription": ["A", {"suspend": {}}]}), json!({})).unwrap();
        shop.advance_to(midnight("2030-02-01"));
        shop.sync().await;
        shop.new_product_requests(1, "X", 1);
        shop.advance_to(midnight(day));
        shop.sync().await;
        assert_eq!(shop.purchased_on_server(), 0);
        shop.book(json!({"subscription": ["A", {"resume": {}}]}), json!({})).unwrap();
        shop.run_until(midnight(day) + 5 * Millis::HOUR).await;
        assert_eq!(shop.purchased_on_server(), 10, "{day}");
    }
}

#[tokio::test]
async fn a_server_that_was_down_catches_up_once() {
    let shop = subscriber().await;
    shop.run_until(midnight(END) - 12 * Millis::HOUR).await;
    shop.renew_subscription();
    shop.advance_to(midnight("2030-01-31"));
    let state = shop.ledger.state();
    assert!(schedule::is_due(&state, state.account(shop.account).unwrap(), state.now()));
    shop.sync().await;
    assert_eq!(shop.purchased_on_server(), 10);
    assert!(shop.next_sync() >= Some(midnight("2030-02-03")));
}

#[tokio::test]
async fn a_denial_causes_synchronizations_that_back_off() {
    for (tag, count) in [("X", 11), ("NEW", 1)] {
        let shop = subscriber().await;
        let denied = midnight("2030-01-14");
        shop.run_until(denied).await;
        shop.new_product_requests(1, tag, count);
        let times = shop.run_until(denied + Millis::DAY).await;
        assert!(times[0] < denied + Millis::MINUTE && (9..=12).contains(&times.len()), "{times:?}");
        assert!(times.array_windows().all(|[a, b]| b - a >= 5 * Millis::MINUTE), "{times:?}");

        shop.new_product_requests(2, tag, count);
        assert!(shop.next_sync().unwrap() <= denied + Millis::DAY + 61 * Millis::MINUTE);
        shop.ledger.must(Command::SetSyncSchedule { account: shop.account, schedule: Schedule::Off });
        assert_eq!(shop.next_sync(), None);
    }
}

#[tokio::test]
async fn a_site_that_synchronizes_manually_is_warned_before_a_term_expires() {
    let shop = subscriber().await;
    let needed = [(AlertKind::SynchronizationNeeded, Severity::Major)];
    assert_eq!(shop.warnings_at(midnight("2030-01-14")), []);
    assert_eq!(shop.warnings_at(midnight("2030-01-15")), needed);
    point_at(&shop.ledger, "https://central.invalid");
    assert_eq!(shop.warnings_at(midnight("2030-01-16")), []);
    shop.ledger.must(Command::SetSyncSchedule { account: shop.account, schedule: Schedule::Off });
    assert_eq!(shop.warnings_at(midnight("2030-01-17")), needed);
    shop.renew_subscription();
    shop.sync().await;
    assert_eq!(shop.warnings_at(midnight("2030-01-18")), []);
}
