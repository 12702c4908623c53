//! Vendors, expiry dates and the extension of tokens.

use super::*;
use documents::VendorString;
use fixtures::rig::{activate, catalog, keys};

/// A vendor whose root expires after so many days.
fn vendor(name: &str, days: u64) -> VendorString {
    let root = pki::ca::Authority::self_signed(&format!("{name} Vendor Root"), days, NOW).unwrap();
    VendorString::new(&format!("https://{name}.invalid"), root.cert_der())
}

fn pem(vendor: &VendorString) -> String {
    pki::ca::certificates_pem([&*vendor.root])
}

impl Gui {
    async fn saves(&self, path: &str, cookie: &str, form: &[(&str, &str)]) {
        assert_eq!(self.submit(path, cookie, form).await.status(), StatusCode::SEE_OTHER, "{path}");
    }

    /// An account of the first vendor, certified by `vendor`.
    fn certified_account(&self, vendor: &VendorString) -> license::Account {
        let request = license::AccountRequest {
            name: "Design".into(),
            smart_account: "S".into(),
            virtual_account: "V".into(),
            ..Default::default()
        };
        let account = AccountId(self.done(Command::RequestAccount(request)));
        self.done(Command::ApproveAccount { account, keys: keys() });
        let mut command = activate(account, catalog(1));
        let Command::ActivateAccount { ca_chain, .. } = &mut command else { panic!() };
        ca_chain.push(vendor.root.clone());
        self.done(command);
        self.ledger.state().account(account).unwrap().clone()
    }
}

#[tokio::test]
async fn a_replaced_root_needs_a_confirmation_and_its_vendor_gets_the_accounts_back() {
    let gui = Gui::new();
    let cookie = gui.sign_in("admin", PASSWORD).await;
    let [acme, bolt] = [vendor("Acme", 10), vendor("Bolt", 1_000)];
    let string = acme.to_string();
    gui.saves("/settings", &cookie, &[("vendor-root", &pem(&acme))]).await;
    gui.certified_account(&acme);
    gui.get("/licenses", &cookie).await.lacks("Acme");

    gui.submit("/settings", &cookie, &[("vendor-root", &pem(&bolt))]).await.says("Design would get no more purchases");
    assert_eq!(gui.ledger.state().settings().vendor_root, pem(&acme));
    gui.saves("/settings", &cookie, &[("vendor-root", &pem(&bolt)), ("force", "yes")]).await;
    gui.submit("/vendors", &cookie, &[("vendor-string", &string[..200])]).await.says("incomplete");
    gui.saves("/vendors", &cookie, &[("vendor-string", &string)]).await;
    for page in ["/licenses", "/accounts", "/inventory", "/reports/position"] {
        gui.get(page, &cookie).await.says("(Acme)");
    }
    let dates = gui.get("/alerts/expiry?q=root+of+Acme", &cookie).await;
    dates.says("The vendor root of Acme");
    dates.says("Minor");
    gui.saves("/vendors/0", &cookie, &[("name", "Nuts")]).await;
    gui.get("/accounts/requests", &cookie).await.says("Nuts");
}

#[tokio::test]
async fn demand_is_shared_only_with_the_vendors_for_which_it_is_checked() {
    let gui = Gui::new();
    let cookie = gui.sign_in("admin", PASSWORD).await;
    let shared = || {
        let state = gui.ledger.state();
        Vec::from_iter(state.vendors().map(|vendor| state.shares_demand(vendor.id)))
    };
    let [acme, bolt] = ["Acme", "Bolt"].map(|name| vendor(name, 1_000).to_string());
    gui.saves("/vendors", &cookie, &[("vendor-string", &acme)]).await;
    gui.saves("/vendors", &cookie, &[("vendor-string", &bolt), ("share-demand", "yes")]).await;
    assert_eq!(shared(), [false, true]);
    gui.get("/vendors", &cookie).await.says("Not shared");

    gui.submit("/vendors/0", &cookie, &[("name", "Bolt"), ("share-demand", "yes")]).await.says("another name");
    assert_eq!(shared(), [false, true], "a refused form changes nothing");
    gui.saves("/vendors/0", &cookie, &[("name", "Acme"), ("share-demand", "yes")]).await;
    gui.get("/vendors", &cookie).await.lacks("Not shared");
    gui.saves("/vendors/0", &cookie, &[("name", "Acme")]).await;
    assert_eq!(shared(), [false, true]);
}

#[tokio::test]
async fn a_trusted_ca_keeps_its_warning_for_a_month_after_it_has_expired() {
    let gui = Gui::new();
    let cookie = gui.sign_in("admin", PASSWORD).await;
    let expired = [("Recent", 5), ("Ancient", 50)].map(|(name, days_ago)| {
        pki::ca::Authority::self_signed(name, 100, Millis(NOW.0 - (100 + days_ago) * Millis::DAY)).unwrap()
    });
    let bundle = pki::ca::certificates_pem(expired.iter().map(|ca| ca.cert_der()));
    gui.saves("/settings", &cookie, &[("trusted-ca", &bundle)]).await;
    let dates = gui.get("/alerts/expiry?q=trusted", &cookie).await;
    dates.says("The trusted CA Recent");
    dates.says("Major");
    dates.lacks("Ancient");
}

#[tokio::test]
async fn a_token_that_runs_out_is_listed_until_it_is_extended() {
    let gui = Gui::new();
    let cookie = gui.sign_in("admin", PASSWORD).await;
    let tokens = format!("/inventory/{}/tokens", gui.certified_account(&vendor("Acme", 1_000)).default_va);
    gui.submit(&tokens, &cookie, &[("description", "desktops"), ("uses", "5")]).await.says("expires on 2026-12-23");
    let token = gui.ledger.state().all_tokens().last().unwrap().clone();
    let mut issuer = fixtures::rig::Rig::new();
    issuer.now = NOW.0;
    for device in 1..=4 {
        gui.get("/alerts/expiry", &cookie).await.lacks("uses left");
        gui.ledger.must(fixtures::rig::register(token.hash, device, issuer.certificate(device)));
    }
    gui.get("/alerts/expiry", &cookie).await.says("has 1 of 5 uses left");
    let extend = format!("{tokens}/{}/extend", token.id);
    gui.submit(&extend, &cookie, &[("days", "2")]).await.says("would shorten");
    gui.saves(&extend, &cookie, &[("no-expiry", "yes"), ("uses", "0")]).await;
    gui.get("/alerts/expiry", &cookie).await.lacks("desktops");
}
