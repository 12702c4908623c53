//! The advice over weeks of use that is held overnight and released at weekends, against `docs/reference/demand.md`.

use super::Scene;
use fixtures::rig::{create_token, entitlement, register, without_expiry};
use fixtures::workloads::{JobPool, TAG};
use license::{
    Command, CountedBy, Entitlement, IdCertificate, InstanceId, Millis, Outcome, OverUse, Place, Policy,
    VirtualAccountId,
};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use reports::{Advice, Forecast, Scope};

const SEAT: u64 = 60;
const NO_LEASE: u64 = 0;

fn policy(lease_seconds: u64, over_use: OverUse) -> Policy {
    Policy { over_use, lease_seconds, ..Policy::default() }
}

/// A site with one license, whose products stay registered.
struct Site {
    pool: JobPool,
    products: Vec<InstanceId>,
    /// Days since the Unix epoch. The term starts then.
    first_day: u64,
}

impl Site {
    fn new(policy: Policy, quantity: u64, days: u64, products: u8) -> Self {
        let mut pool = JobPool::new(0);
        pool.next_morning();
        let terms = vec![pool.subscribe(quantity, 0, days)];
        pool.sell(vec![Entitlement { policy, ..entitlement(TAG, terms) }]);
        let token = [9; 32];
        pool.run(without_expiry(create_token(pool.va, token, 30, 0, false)));
        let products = (0..products).map(|n| {
            let not_before = Millis(pool.now);
            let not_after = not_before.plus(365 * Millis::DAY);
            let certificate = IdCertificate { serial: [n; 16], key_hash: [n; 32], not_before, not_after };
            let Outcome::Registered(product) = pool.run(register(token, n.into(), certificate)) else { panic!() };
            product.instance
        });
        let products = products.collect();
        Self { first_day: pool.state.today(), pool, products }
    }

    fn go_to(&mut self, day: u64, hour: u64) {
        self.pool.pass((self.first_day + day) * Millis::DAY + hour * Millis::HOUR - self.pool.now);
    }

    /// A count of 0 releases the license.
    fn request(&mut self, product: usize, count: u64) {
        let licenses = Vec::from_iter((count > 0).then_some((TAG, count)));
        self.pool.request_all(self.products[product], "ann", &licenses, false);
    }

    /// The first product works from 9:00 to 17:00.
    fn work(&mut self, day: u64, count: u64) {
        self.go_to(day, 9);
        self.request(0, count);
        self.go_to(day, 17);
        self.request(0, 0);
    }

    fn add_lab(&mut self) -> VirtualAccountId {
        let account = self.pool.state.virtual_account(self.pool.va).unwrap().account;
        let command = Command::CreateVirtualAccount { account, name: "Lab".into() };
        let Outcome::Created(lab) = self.pool.run(command) else { panic!() };
        VirtualAccountId(lab)
    }

    /// What to buy and to renew. The order list, the forecast and the vendor must have the same.
    fn order(&mut self) -> (u64, u64) {
        self.pool.summarize();
        let scope = Scope::of_server(&self.pool.state);
        let license = self.pool.state.license(self.pool.license).unwrap();
        let advice = Advice::of(&scope, license);
        let order = (advice.to_buy, advice.to_renew);
        let listed = Advice::all(&scope).into_iter().find(|listed| listed.license.id == license.id);
        assert_eq!(listed.map_or((0, 0), |listed| (listed.to_buy, listed.to_renew)), order, "the order list");
        let forecasts = Forecast::of_group(&scope, license, Place::Server);
        let forecast = forecasts.iter().find(|forecast| forecast.advice.license.id == license.id).unwrap();
        assert_eq!((forecast.advice.to_buy, forecast.advice.to_renew), order, "the forecast");
        assert_eq!(advice.for_vendor().to_buy, advice.to_buy + advice.expired, "the vendor");
        order
    }
}

#[tokio::test]
async fn a_peak_of_eleven_days_is_renewed_although_one_license_is_in_use_now() {
    let mut site = Site::new(Policy::default(), 4, 5, 1);
    site.request(0, 3);
    site.go_to(10, 9);
    site.request(0, 1);
    assert_eq!(site.order(), (0, 3));
    let scene = Scene::of(&site.pool).await;
    for path in ["/reports/order-list?format=csv", "/reports/forecast?format=csv", &scene.page] {
        let page = scene.get(path).await;
        page.says("Renew 3: a term expired");
        page.says("products needed 3 in the last week, and need 1 now");
    }
    assert_eq!(scene.first_row("order-list?").await[8], "3");
    assert_eq!(scene.first_row("forecast?").await[6], "3");
    site.go_to(40, 9);
    assert_eq!(site.order(), (0, 3), "after a quiet month");
}

#[tokio::test]
async fn a_release_does_not_take_a_license_off_the_order_list() {
    let mut site = Site::new(Policy::default(), 40, 28, 1);
    site.request(0, 33);
    site.go_to(7, 9);
    assert_eq!(site.order(), (0, 33));
    site.request(0, 0);
    assert_eq!(site.order(), (0, 33));
    site.go_to(25, 9);
    assert_eq!(site.order(), (0, 33), "after a vacation");
    let busiest_day = Millis((site.first_day + 7) * Millis::DAY).day();
    let overview = Scene::of(&site.pool).await.get("/").await;
    overview.says(&format!("products need 0, and needed up to 33 on {busiest_day}"));
}

#[tokio::test]
async fn a_release_does_not_change_the_forecast_of_a_growing_use() {
    let mut site = Site::new(Policy::default(), 40, 77, 1);
    for day in 0..56 {
        site.go_to(day, 9);
        site.request(0, 6 + day / 2);
    }
    let morning = Scene::of(&site.pool).await.first_row("forecast?").await;
    assert!(morning[6].parse::<u64>().unwrap() > 33, "the renewal and the growth: {morning:?}");
    site.request(0, 0);
    site.go_to(55, 23);
    let evening = Scene::of(&site.pool).await.first_row("forecast?").await;
    assert_eq!(evening[4..8], morning[4..8]);
}

#[test]
fn a_quiet_day_does_not_lower_the_renewal_of_seats() {
    for busy_days in 1..=5 {
        let mut site = Site::new(policy(SEAT, OverUse::Refuse), 10, 60, 1);
        for week in 0..busy_days {
            site.work(7 * week, 9);
        }
        site.go_to(31, 9);
        assert_eq!(site.order(), (0, 9));
        for day in 32..38 {
            site.work(day, 1);
            assert_eq!(site.order(), (0, 9), "{busy_days} busy days, day {day}");
        }
    }
}

#[test]
fn overage_in_a_virtual_account_without_licenses_is_ordered_after_its_release() {
    let mut site = Site::new(Policy::default(), 5, 300, 1);
    let lab = site.add_lab();
    site.pool.run(Command::transfer(site.pool.license, [site.pool.va, lab], 5, None));
    for day in 0..3 {
        site.work(day, 20);
    }
    site.go_to(4, 9);
    assert_eq!(site.order(), (15, 0), "the other 5 are spare in Lab");
}

#[test]
fn a_denial_that_lasts_all_week_is_ordered_at_the_weekend() {
    let mut site = Site::new(policy(NO_LEASE, OverUse::Refuse), 10, 300, 2);
    site.request(0, 10);
    site.request(1, 2);
    site.go_to(4, 17);
    assert_eq!(site.order(), (2, 0));
    site.request(0, 0);
    site.request(1, 0);
    site.go_to(6, 9);
    assert_eq!(site.order(), (2, 0));
    site.go_to(12, 9);
    assert_eq!(site.order(), (0, 0));
}

#[test]
fn two_denied_products_of_one_user_need_one_license() {
    let by_user = Policy { counted_by: CountedBy::User, ..policy(NO_LEASE, OverUse::Refuse) };
    let mut site = Site::new(by_user, 1, 300, 3);
    site.pool.request(site.products[0], "bob", (TAG, 1), false);
    site.request(1, 1);
    site.request(2, 1);
    assert_eq!(site.order(), (1, 0));
}

#[test]
fn a_product_that_an_administrator_moves_or_removes_takes_its_need_along() {
    let mut site = Site::new(Policy::default(), 10, 60, 2);
    site.request(0, 6);
    site.request(1, 4);
    site.go_to(7, 9);
    let lab = site.add_lab();
    site.pool.run(Command::TransferInstance { instance: site.products[1], to: lab });
    assert_eq!(site.order(), (0, 10), "a transfer of licenses covers it");
    site.pool.run(Command::transfer(site.pool.license, [site.pool.va, lab], 4, None));
    assert_eq!(site.order(), (0, 10));
    site.pool.run(Command::RemoveInstance { instance: site.products[0] });
    assert_eq!(site.order(), (0, 4));
    site.pool.fail_over();
    assert_eq!(site.pool.state.check(), [""; 0]);
}

#[test]
fn a_denied_product_that_is_moved_to_free_licenses_needs_no_purchase() {
    let mut site = Site::new(policy(NO_LEASE, OverUse::Refuse), 5, 300, 1);
    let lab = site.add_lab();
    site.pool.run(Command::transfer(site.pool.license, [site.pool.va, lab], 5, None));
    site.request(0, 5);
    site.go_to(3, 9);
    site.pool.run(Command::TransferInstance { instance: site.products[0], to: lab });
    site.request(0, 5);
    assert_eq!(site.order(), (0, 0));
}

#[test]
fn products_that_change_to_the_substitute_need_no_purchase() {
    let mut site = Site::new(Policy::default(), 10, 300, 1);
    let terms = site.pool.state.pool(site.pool.va, site.pool.license).unwrap().terms.clone();
    let lite = Entitlement { covered_by: vec![TAG.into()], ..entitlement("LITE", Vec::new()) };
    site.pool.sell(vec![entitlement(TAG, terms), lite]);
    site.pool.request(site.products[0], "ann", ("LITE", 10), false);
    site.go_to(3, 9);
    site.request(0, 10);
    let scope = Scope::of_server(&site.pool.state);
    let account = site.pool.state.virtual_account(site.pool.va).unwrap().account;
    assert_eq!(Advice::of(&scope, site.pool.state.license_by_tag(account, "LITE").unwrap()).to_buy, 0);
}

const PURCHASED: u64 = 10;
const TERM_DAYS: u64 = 42;

/// What a product requests at 9:00, and whether it keeps that overnight. It keeps nothing over a weekend.
type Day = (u64, bool);

/// The advice of each evening, which is checked against the manual and against that of other times of the day.
fn evenings(lease: u64, days: &[Day]) -> Vec<(u64, u64)> {
    let mut site = Site::new(policy(lease, OverUse::Allow), PURCHASED, TERM_DAYS, 1);
    let mut needs = Vec::new();
    let mut orders = Vec::new();
    let mut at_midnight = 0;
    for (day, &(count, is_kept)) in (0..).zip(days) {
        needs.push(count.max(at_midnight));
        site.go_to(day, 9);
        site.request(0, count);
        let order = site.order();
        assert_eq!(order, promised(lease, &needs), "day {day} of {needs:?}");
        site.go_to(day, 17);
        at_midnight = if is_kept && day % 7 < 4 { count } else { 0 };
        site.request(0, at_midnight);
        assert_eq!(site.order(), order, "after the release on day {day}");
        site.go_to(day, 23);
        assert_eq!(site.order(), order, "late on day {day}");
        orders.push(order);
    }
    orders
}

/// What the manual says to buy and to renew, given the need of each day since the first use, with which the term began.
fn promised(lease: u64, needs: &[u64]) -> (u64, u64) {
    let nth_busiest = |n: usize, period: usize| {
        let mut recent = Vec::from_iter(needs.iter().rev().take(period).copied());
        recent.sort_unstable();
        recent.into_iter().nth_back(n - 1).unwrap_or(0)
    };
    let required = if lease == SEAT { nth_busiest(3, 30) } else { nth_busiest(2, 8).max(nth_busiest(1, 1)) };
    let mut renewal = nth_busiest(1, 365).min(PURCHASED).max(required);
    if lease == SEAT {
        renewal = renewal.max(nth_busiest(5, 365));
        if needs.len() as u64 * 2 <= TERM_DAYS {
            renewal = renewal.max(PURCHASED);
        }
    }
    let to_buy = required.saturating_sub(PURCHASED);
    (to_buy, renewal - to_buy)
}

#[test]
fn the_advice_is_as_promised_at_each_hour_and_more_use_never_lowers_it() {
    const DAYS: usize = 35;
    // Sites that are rarely busy have the fewest days to go by, and some never reach the purchased quantity.
    let site = (1..=8_u32, 2..=PURCHASED + 4).prop_flat_map(|(idleness, most)| {
        let count = prop_oneof![idleness => Just(0_u64), 1 => Just(1_u64), 2 => 1..=most];
        proptest::collection::vec((count, any::<bool>()), DAYS)
    });
    let cases = (site, 1..DAYS, prop_oneof![Just(1_u64), 1..=PURCHASED + 4]);
    let config = Config { cases: 16, max_shrink_iters: 100, failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let result = runner.run(&cases, |(mut days, added_day, added)| {
        for (day, (count, _)) in days.iter_mut().enumerate() {
            if day % 7 >= 5 {
                *count = 0;
            }
        }
        days[0].0 = days[0].0.max(1);
        let mut busier = days.clone();
        busier[added_day].0 += added;
        for lease in [NO_LEASE, SEAT] {
            for (before, after) in evenings(lease, &days).into_iter().zip(evenings(lease, &busier)) {
                assert!(after.0 >= before.0, "fewer to buy: {before:?}, {after:?}");
                assert!(after.0 + after.1 >= before.0 + before.1, "fewer in all: {before:?}, {after:?}");
            }
        }
        Ok(())
    });
    result.unwrap();
}
