//! Central and its hosting cluster as real processes. The model states the manual's promises: each sale reaches the
//! cluster, and a customer keeps the token of their connection string until it is revoked or hosting stops, even through
//! a restore. `LICRAFT_HOSTING_FIRST` is the first seed.

use ::central::internals::AccountRecord;
use ::central::{Batch, Store};
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::Command;
use testkit::pins::Site;
use testkit::wait::until;

const CUSTOMERS: [&str; 3] = ["North", "South", "West"];
const SET_CLUSTER: &str =
    "central hosting set --endpoint https://$host.primary-node:$port.admin --identity hosting.pem --cluster-ca ca.pem";
const SET_UP_CENTRAL: &str = "central settings set public-host $host.central:$port.central
                              central catalog set BASE --name Base
                              start central";
const START_CLUSTER: &str = "start primary-node\nuntil cluster=standalone ha status";

#[derive(Clone, Copy, Debug)]
enum Step {
    Sell,
    Host,
    RevokeToken,
    RotateKeys,
    SellDuringOutage,
    SellBeforeCrash,
    Stop,
    Restore,
}

struct Model {
    site: Site,
    sold: BTreeMap<&'static str, u64>,
    /// The last connection string of each hosted customer, and whether its token is valid.
    hosted: BTreeMap<&'static str, (Value, bool)>,
}

impl Model {
    fn new() -> Self {
        let mut site = Site::new(testkit::program().as_ref());
        site.play(
            "write password.txt correct horse battery staple
             central init --name Example-Vendor --root-key root-key.pem
             central backup copy --passphrase-file password.txt
             start primary-node
             init --password-file password.txt
             admin-identity create hosting --role system-administrator --days 366 --out hosting.pem --ca-out ca.pem",
        );
        site.play(SET_UP_CENTRAL);
        site.play(SET_CLUSTER);
        let mut model = Self { site, sold: BTreeMap::new(), hosted: BTreeMap::new() };
        for customer in CUSTOMERS {
            model.sell(customer, 1);
        }
        model.host(CUSTOMERS[0]);
        model
    }

    fn sell(&mut self, customer: &'static str, quantity: u64) {
        self.site.play(&format!(
            "central subscription set {customer} --customer {customer} --item BASE={quantity} --perpetual --yes"
        ));
        self.sold.insert(customer, quantity);
    }

    fn host(&mut self, customer: &'static str) {
        let connection = self.site.json(&format!("central hosting add {customer}"))["connection"].take();
        // The cluster computes the string, so it follows a rotation of the keys. Only its token stays.
        let shown = self.site.json(&format!("token list --account {customer} --reveal"));
        assert!(shown.as_array().unwrap().iter().any(|token| token["connection"] == connection), "{shown}");
        let token = |connection: &Value| connection.as_str().unwrap().split('@').next().unwrap().to_owned();
        if let Some((previous, is_valid)) = self.hosted.insert(customer, (connection.clone(), true)) {
            assert_eq!(token(&connection) == token(&previous), is_valid, "{customer}");
        }
    }

    fn revoke_token(&mut self, customer: &'static str) {
        self.host(customer);
        let tokens = self.site.json(&format!("token list --account {customer}"));
        let active: Vec<_> = tokens.as_array().unwrap().iter().filter(|token| token["status"] == "active").collect();
        assert_eq!(active.len(), 1, "{tokens}");
        self.site.play(&format!("token revoke {} --yes", active[0]["id"]));
        self.hosted.get_mut(customer).unwrap().1 = false;
    }

    /// Loses central, and follows the manual. The backup is from before the first customer.
    fn restore(&mut self, has_backup: bool) {
        self.site.play("stop central");
        std::fs::remove_dir_all(self.site.path("central")).unwrap();
        let source = if has_backup { "copy --passphrase-file password.txt" } else { "root-key.pem" };
        self.site.play(&format!("central restore {source}"));
        self.site.play(SET_UP_CENTRAL);
        self.site.play(SET_CLUSTER);
        for (customer, quantity) in self.sold.clone() {
            self.sell(customer, quantity);
            if self.hosted.contains_key(customer) {
                self.host(customer);
            }
        }
        self.site.play("central server resume --yes");
    }

    fn take(&mut self, step: Step, customer: &'static str, quantity: u64) {
        match step {
            Step::Sell => self.sell(customer, quantity),
            Step::Host => self.host(customer),
            Step::RevokeToken => self.revoke_token(customer),
            Step::Stop => {
                self.site.play(&format!("central hosting stop {customer} --force --yes"));
                self.hosted.remove(customer);
            }
            Step::Restore => self.restore(quantity.is_multiple_of(2)),
            Step::RotateKeys => self.site.play("cert rotate-keys --yes"),
            Step::SellDuringOutage => {
                self.site.play("stop primary-node");
                self.sell(customer, quantity);
                self.site.play(START_CLUSTER);
            }
            Step::SellBeforeCrash => {
                self.sell(customer, quantity);
                self.site.play("kill central\nstart central");
            }
        }
    }

    /// Once central shows no pending change, the cluster must have every sale.
    fn check(&mut self) {
        self.site.play("until pending=[] central hosting show");
        assert_eq!(self.site.json("account list").as_array().unwrap().len(), self.hosted.len());
        for customer in self.hosted.keys() {
            let licenses = self.site.json(&format!("license list --account {customer}"));
            assert_eq!(licenses[0]["purchased"], self.sold[customer], "{customer}: {licenses}");
        }
    }

    fn pass_days(&mut self, days: u32) {
        (0..days).for_each(|_| self.site.pass_a_day());
        self.site.play("start central");
        self.site.play(START_CLUSTER);
    }
}

#[test]
fn each_sale_reaches_the_cluster_and_a_connection_string_stays() {
    use Step::*;
    let first = std::env::var("LICRAFT_HOSTING_FIRST").map_or(0, |text| text.parse().unwrap());
    for seed in first..first + if testkit::all() { 10 } else { 1 } {
        let mut model = Model::new();
        let mut random = StdRng::seed_from_u64(seed);
        let mut steps =
            [Sell, Sell, Host, Host, RevokeToken, RotateKeys, SellDuringOutage, SellBeforeCrash, Stop, Restore]
                .repeat(2);
        steps.shuffle(&mut random);
        for step in steps {
            let customer = CUSTOMERS[random.random_range(0..CUSTOMERS.len())];
            let quantity = random.random_range(1..100);
            println!("seed {seed}: {step:?} {customer} {quantity}");
            model.take(step, customer, quantity);
            // The other steps meet a delivery that is still running.
            if random.random() {
                model.check();
            }
        }
        model.check();
    }
}

/// Posts to central's REST API, and returns the status and the body. The site's clock is years behind, so curl
/// would not accept its certificate.
fn post(site: &Site, path: &str, key: &str, body: &str) -> String {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--insecure", "--noproxy", "*", "--write-out", " %{http_code}", "--data-binary", body]);
    curl.args(["--header", &format!("Idempotency-Key: {key}"), "--oauth2-bearer", &site.fill("$shop.token")]);
    crate::rest::said(curl.arg(site.fill(&format!("https://$host.central:$port.central/api/v1{path}"))))
}

#[test]
fn a_retried_stop_leaves_the_customers_new_account_alone() {
    let mut site = Model::new().site;
    site.play("shop = central token create");
    let stop = |site: &Site| post(site, "/hosting/stop", "stop", r#"{"customer": "North", "force": true}"#);
    let host = |site: &Site| post(site, "/hosting/customers", "host", r#"{"customer": "North"}"#);
    let stopped = stop(&site);
    let hosted = host(&site);
    assert!(stopped.ends_with(" 200") && hosted.ends_with(" 200"), "{stopped} {hosted}");
    site.play("kill central\nstart central");
    assert_eq!(stop(&site), stopped);
    assert_eq!(site.json("account list").as_array().unwrap().len(), 1);

    site.play("central hosting stop North --force --yes");
    assert_eq!(host(&site), hosted);
    assert_eq!(site.json("account list"), serde_json::json!([]));
    let token = hosted.split_once("://").unwrap().1.split_once('@').unwrap().0;
    let store = std::fs::read(site.path("central/store.redb")).unwrap();
    assert!(!String::from_utf8_lossy(&store).contains(token), "the stored reply must be encrypted");
}

/// The file of the old cluster CA works for only 90 days.
#[test]
fn hosting_outlasts_a_key_rotation_of_the_cluster() {
    let mut model = Model::new();
    model.site.play("cert rotate-keys --yes");
    model.pass_days(50);
    until("the new cluster CA", || model.site.json("central audit export").to_string().contains("hosting-ca-changed"));
    model.host(CUSTOMERS[0]);
    model.pass_days(50);
    model.host(CUSTOMERS[1]);
    model.sell(CUSTOMERS[0], 7);
    model.check();
}

#[test]
fn only_customers_whose_licenses_have_ended_are_stopped_together() {
    let mut model = Model::new();
    let today = license::Millis(model.site.time().unsigned_abs() * 1_000).day();
    for (customer, state) in [
        ("Ended", format!("--status trial --paid-until {today}")),
        ("Late", format!("--paid-until {today}")),
        ("Suspended", "--paid-until 2090-01-01".to_owned()),
        ("Suspended", "--status suspended --paid-until 2090-01-01".to_owned()),
    ] {
        model.site.play(&format!(
            "central subscription set {customer} --customer {customer} --item BASE=1 {state} --yes
             {customer} = central hosting add {customer}"
        ));
    }
    model.site.play(
        "until pending=[] central hosting show
         agent register --dir product --connection $Ended.connection --sn P
         agent request --dir product --license BASE=1",
    );
    model.pass_days(3);
    assert!(model.site.attempt("central hosting stop Late --yes").1.unwrap().contains("--force"));
    let accounts_after = |site: &mut Site, command: &str| {
        site.play(command);
        let accounts = site.json("account list");
        accounts
            .as_array()
            .unwrap()
            .iter()
            .map(|account| account["name"].as_str().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    let site = &mut model.site;
    assert_eq!(accounts_after(site, "central hosting stop --ended --days 30 --yes").len(), 4);
    assert_eq!(accounts_after(site, "central hosting stop --ended --yes"), ["Late", "North", "Suspended"]);
    assert!(!site.json("alert list").to_string().contains("Ended"));
    assert_eq!(accounts_after(site, "central hosting stop Ended --yes").len(), 3);

    model.sell("Ended", 4);
    model.host("Ended");
    assert_eq!(model.site.json("license list --account Ended")[0]["purchased"], 4);
}

#[test]
fn central_warns_before_the_cluster_is_full() {
    let mut site = Model::new().site;
    site.play("stop central");
    for (accounts, warnings) in [(799, 0), (800, 1)] {
        // Hosting so many customers would take minutes, so these are copies of the one that is hosted.
        let store = Store::open(&site.path("central")).unwrap();
        let hosted = store.scan::<AccountRecord>(&["account"]).unwrap().remove(0);
        let mut batch = Batch::default();
        for number in 1..accounts {
            let copy = AccountRecord { name: format!("Trial {number}"), ..hosted.clone() };
            batch.put(&AccountRecord::key(&copy.server, &copy.name), &copy);
        }
        store.commit(batch).unwrap();
        drop(store);
        let hosting = site.json("central hosting show");
        assert_eq!(hosting["accounts"], accounts);
        assert_eq!(hosting["warnings"].to_string().matches("hosting stop --ended").count(), warnings);
    }
}
