//! A year with the defaults: the README's product works exactly as long as it is paid for, and nothing surprises the
//! administrator. `LICRAFT_DEFAULTS_SEED` chooses how the billing system pays.

mod billing;
mod credentials;
mod site;

use billing::Subscription;
use credentials::Credential;
use jiff::ToSpan;
use jiff::civil::{Date, Weekday, date};
use jiff::tz::TimeZone;
use rand::SeedableRng;
use rand::rngs::StdRng;
use site::Site;
use std::collections::BTreeMap;
use std::process::Child;
use std::time::Duration;
use testkit::wait::{PATIENCE, poll, until};

const FIRST_DAY: Date = date(2030, 1, 7);
const DAYS: usize = 400;
/// The policies of the manual: none, and that of the SDK guide.
const CATALOG: [(&str, &str); 2] = [("CONSOLE", ""), ("SEAT", "--lease 60 --overage refuse")];
/// A start that is denied must bring a new purchase within this time.
const PURCHASE_MINUTES: i64 = 7;

fn at(day: Date, hour: i8) -> i64 {
    day.at(hour, 0, 0, 0).to_zoned_datetime(TimeZone::UTC).unwrap().timestamp().as_second()
}

/// One product, with what has happened to it.
struct Product {
    subscription: Subscription,
    is_stopped: bool,
    denials: u32,
}

impl Product {
    fn resumes(&self, today: Date) -> bool {
        self.is_stopped && today <= self.subscription.last_day()
    }
}

struct Year {
    site: Site,
    products: [Product; 2],
    credentials: Vec<Credential>,
    /// The first day on which each alert was seen, by its message.
    announced: BTreeMap<String, Date>,
}

#[test]
fn the_product_of_the_readme_works_exactly_as_long_as_it_is_paid_for() {
    let first = std::env::var("LICRAFT_DEFAULTS_SEED").map_or(1, |seed| seed.parse().unwrap());
    for seed in first..first + if testkit::all() { 2 } else { 1 } {
        println!("seed {seed}");
        live(&mut StdRng::seed_from_u64(seed));
    }
}

fn live(random: &mut StdRng) {
    let mut site = Site::new(at(FIRST_DAY, 7));
    let products = CATALOG.map(|(tag, policy)| {
        let subscription = Subscription::new(tag, FIRST_DAY, random);
        site.run(&format!("central catalog set {tag} --name {tag} {policy}"));
        site.run(&subscription.trial(FIRST_DAY));
        Product { subscription, is_stopped: false, denials: 0 }
    });
    site.connect();
    let credentials = credentials::create(&site);
    let mut year = Year { site, products, credentials, announced: BTreeMap::new() };
    for today in FIRST_DAY.series(1.day()).take(DAYS) {
        if !matches!(today.weekday(), Weekday::Saturday | Weekday::Sunday) {
            year.site.go_to(at(today, 9));
            year.work(today);
            year.let_credentials_expire(today);
            year.read_alerts(today);
        }
        let commands = year.products.iter_mut().flat_map(|product| product.subscription.bill(today, random));
        let commands: Vec<_> = commands.collect();
        if !commands.is_empty() {
            year.site.go_to(at(today, 15));
        }
        for command in commands {
            year.site.run(&command);
            // A refund counts from when it has reached the server.
            if command.contains("--status cancelled") {
                year.site.run("sync now");
            }
        }
    }
    assert!(year.credentials.is_empty() && year.site.admits_a_newcomer());
    for Product { subscription, is_stopped, denials } in year.products {
        assert!(subscription.has_had_every_payment() && denials > 0 && !is_stopped, "{}", subscription.tag);
    }
}

impl Year {
    /// Starts and closes each product.
    fn work(&mut self, today: Date) {
        // Otherwise, the alert about an earlier denial could pass for today's first request.
        for tag in self.products.iter().filter(|product| product.resumes(today)).map(|one| one.subscription.tag) {
            until("the end of the last denial", || !self.is_denied(tag));
        }
        let starts = self.products.each_ref().map(|Product { subscription, .. }| {
            self.site.start_product(subscription.tag, today > subscription.last_day())
        });
        for (n, mut start) in starts.into_iter().enumerate() {
            if self.products[n].resumes(today) {
                start = self.let_purchase_arrive(n, start);
            }
            if poll(PATIENCE, || start.try_wait().unwrap()).is_none() {
                start.kill().unwrap();
            }
            let output = start.wait_with_output().unwrap();
            self.judge_start(n, today, output.stdout == b"solved\n", &String::from_utf8_lossy(&output.stderr));
        }
    }

    fn is_denied(&self, tag: &str) -> bool {
        self.site.alerts().iter().any(|(kind, text)| kind == "licenses-denied" && text.contains(tag))
    }

    /// The server may not know yet that a stopped customer has paid. The denial must make it ask. A product that has not
    /// waited for that is started again.
    fn let_purchase_arrive(&mut self, n: usize, mut start: Child) -> Child {
        let tag = self.products[n].subscription.tag;
        until("the first request", || start.try_wait().unwrap().is_some() || self.is_denied(tag));
        self.site.go_to(self.site.now() + PURCHASE_MINUTES * 60);
        let status = poll(PATIENCE, || start.try_wait().unwrap());
        if status.is_some_and(|status| !status.success()) { self.site.start_product(tag, false) } else { start }
    }

    fn judge_start(&mut self, n: usize, today: Date, has_worked: bool, said: &str) {
        let Product { subscription, is_stopped, denials } = &mut self.products[n];
        let (tag, last_day) = (subscription.tag, subscription.last_day());
        let context = format!("{today}, {tag}, unpaid from {}: {said}", subscription.unpaid_from);
        assert_eq!(has_worked, today <= last_day, "it works while it is paid for or in its grace period: {context}");
        if has_worked && today >= subscription.unpaid_from {
            assert!(said.contains(&last_day.to_string()), "the user is told the date: {context}");
        }
        if !has_worked {
            // The warning of a final end comes a week before, but nobody reads it on a weekend.
            let lead = if subscription.is_final { 5 } else { 7 };
            let is_warning = |(message, day): (&String, &Date)| {
                let dates = [format!("expires on {last_day}"), format!("stop on {}", last_day + 1.day())];
                message.contains(tag)
                    && dates.iter().any(|date| message.contains(date))
                    && *day + lead.days() <= last_day
            };
            let is_announced = subscription.is_refunded || self.announced.iter().any(is_warning);
            assert!(is_announced, "an alert has named the date in time: {context}");
            assert!(said.contains("Ask your license administrator"), "the denial says what to do: {context}");
            assert!(!self.site.looks_healthy(tag), "{context}");
            *denials += 1;
        }
        *is_stopped = !has_worked;
    }

    fn read_alerts(&mut self, today: Date) {
        // The server cannot know that a trial will be paid for.
        let is_excused = |message: &str| {
            self.products.iter().any(|Product { subscription, .. }| {
                let lead = if subscription.is_final { 8 } else { 0 };
                message.contains(subscription.tag) && today + lead.days() >= subscription.unpaid_from
            })
        };
        let mut alerts = Vec::new();
        let is_quiet = poll(Duration::from_secs(20), || {
            alerts = self.site.alerts();
            let is_due = |message: &str| self.credentials.iter().any(|one| one.may_warn(message, today));
            let has_warned = self.credentials.iter().all(|one| one.has_warned(&alerts, today));
            (has_warned && alerts.iter().all(|(_, message)| is_excused(message) || is_due(message))).then_some(())
        });
        assert!(is_quiet.is_some(), "{today}: a site that is paid up has alerts exactly for what expires: {alerts:?}");
        for (_, message) in alerts {
            self.announced.entry(message).or_insert(today);
        }
    }
}
