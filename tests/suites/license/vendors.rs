//! Several vendors, and the one certificate that their products share.

use fixtures::rig::*;
use license::*;

/// The rig's auditor knows only one vendor, so this has the state alone.
pub struct Site(pub State);

impl Site {
    pub fn new() -> Self {
        Self(Rig::initialized().state)
    }

    pub fn run_at(&mut self, at: Millis, command: Command) -> Outcome {
        let mut image: std::collections::BTreeMap<_, _> = self.0.records().collect();
        let mut changes = Changes::new();
        let outcome = self.0.apply(Stamp::at(at), &Request { id: None, actor: "ann".into(), command }, &mut changes);
        for key in changes.iter() {
            image.remove(key);
            image.extend(self.0.record(key).map(|record| (key.clone(), record)));
        }
        assert!(State::from_records(image) == self.0, "each changed record is stored");
        assert_eq!(self.0.check(), [""; 0]);
        outcome
    }

    pub fn run(&mut self, command: Command) -> Outcome {
        self.run_at(self.0.now(), command)
    }

    pub fn created(&mut self, command: Command) -> u64 {
        match self.run(command) {
            Outcome::Created(id) => id,
            other => panic!("{other:?}"),
        }
    }

    fn refusal(&mut self, command: Command) -> String {
        let Outcome::Refused(refusal) = self.run(command) else { panic!() };
        refusal.message
    }

    /// A vendor with one registered account.
    pub fn vendor(&mut self, name: &str) -> AccountId {
        let vendor = VendorId(self.created(add(name, name, &format!("https://{name}"))));
        let request = AccountRequest {
            name: name.into(),
            smart_account: "Corp".into(),
            virtual_account: "Site".into(),
            ..Default::default()
        };
        let account = AccountId(self.created(Command::RequestVendorAccount { vendor, request }));
        self.run(Command::ApproveAccount { account, keys: keys() });
        assert_eq!(self.run(activate(account, catalog(1))), Outcome::Done);
        account
    }

    /// The account's central sends a certificate from `issuer`. Returns whether the server uses it.
    fn takes_certificate(&mut self, account: AccountId, issuer: u8) -> bool {
        let names = ServerNames { common_name: "a".into(), hosts: vec!["a".into()] };
        let leaf = self.0.meta().last_event.to_be_bytes().to_vec();
        self.run(Command::WantServerCertificate { names, csr: leaf.clone(), key: sealed(1) });
        let Outcome::SyncBegun { seq } = self.run(Command::BeginSync { account }) else { panic!() };
        let mut response = complete(account, seq, catalog(1));
        let Command::CompleteSync { signed, .. } = &mut response else { panic!() };
        let chain = vec![leaf, vec![issuer]];
        *signed = Some(SignedCertificate { chain: chain.clone(), not_after: self.0.now().plus(CERTIFICATE_LIFE) });
        assert_eq!(self.run(response), Outcome::Done);
        self.0.server_certificate().current.as_ref().unwrap().chain == chain
    }

    fn remove(&mut self, account: AccountId) {
        let remove = Command::RemoveVendor { vendor: self.0.account(account).unwrap().vendor };
        assert!(self.refusal(remove.clone()).contains("delete its accounts first"));
        self.run(Command::DeactivateAccount { account, reason: String::new() });
        self.run(Command::AbandonAccount { account });
        assert_eq!(self.run(remove), Outcome::Done);
    }
}

fn add(name: &str, root: &str, url: &str) -> Command {
    Command::SetVendor {
        vendor: None,
        name: name.into(),
        root: root.into(),
        url: url.into(),
        adopted: Vec::new(),
        root_hash: None,
    }
}

#[test]
fn the_first_vendor_is_in_the_settings_and_no_two_share_a_central() {
    let mut site = Site::new();
    let first = site.vendor("a");
    assert_eq!((&*site.0.settings().central_url, site.0.shown_vendor(first)), ("https://a", None));
    let second = site.vendor("b");
    assert_eq!(
        [first, second].map(|id| (site.0.central_url(id), site.0.shown_vendor(id).unwrap())),
        [("https://a", "a"), ("https://b", "b")]
    );
    assert!(site.refusal(add("c", "a", "")).contains("root certificate of vendor \"a\""));
    assert!(site.refusal(add("a", "c", "")).contains("another name"));
    let settings = Settings { central_url: "https://B/".into(), ..site.0.settings().clone() };
    assert!(site.refusal(Command::SetSettings { settings }).contains("central URL of vendor \"b\""));
}

#[test]
fn no_vendor_replaces_the_issuer_on_which_the_products_of_another_rely() {
    let mut site = Site::new();
    let first = site.vendor("a");
    assert!(site.takes_certificate(first, 1) && site.takes_certificate(first, 2), "alone, it may");
    let second = site.vendor("b");
    assert!(!site.takes_certificate(second, 2) && !site.takes_certificate(second, 3));
    assert!(!site.takes_certificate(first, 1));
    assert!(site.takes_certificate(first, 2), "it still renews");

    site.remove(first);
    assert!(!site.takes_certificate(second, 3));
    site.run_at(site.0.now().plus(CERTIFICATE_LIFE), Command::PassTime);
    assert!(site.0.alerts().all(|alert| alert.key.kind != AlertKind::CertificateExpiring), "nobody could renew it");
    site.remove(second);
    let third = site.vendor("c");
    assert!(site.takes_certificate(third, 4));
}
