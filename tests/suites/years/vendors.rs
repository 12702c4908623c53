//! A second vendor on the same server, with the same tags and the same name for its customer. The model of the first
//! vendor does not know it.
//!
//! Never: a vendor learns the other's names or usage, or changes the other's licenses or the issuer that products trust.
//! Eventually: each vendor's sales arrive, even while the other central is away, and the certificate is renewed.

use super::life::Life;
use super::model::TAGS;
use super::rig::{Rig, counts, purchase};
use agent::Call;
use central::Service;
use central::admin::{Caller, NewLine, Reply, Request};
use license::{Account, AccountId, AccountRequest, Command, Outcome, Settings, State, VendorId};
use pki::jws::Jws;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use upstream::{Upstream, VendorRoot};

const ACCOUNT: &str = "Rival account";
/// Its virtual account comes after those of the model.
const PLACE: usize = super::PLACES.len();

pub struct Rival {
    central: Service,
    upstream: Upstream,
    account: AccountId,
    sold: BTreeMap<&'static str, u64>,
    issuer: Vec<u8>,
    random: StdRng,
    idle_days: u64,
}

fn created(rig: &Rig, command: Command) -> u64 {
    let Outcome::Created(id) = rig.ledger.must(command) else { panic!() };
    id
}

fn add_vendor(rig: &Rig, central: &Service) -> (VendorId, VendorRoot) {
    let root = VendorRoot::from_pem(central.keys().root()).unwrap();
    let command = Command::SetVendor {
        vendor: None,
        name: root.vendor_name(),
        root: root.pem(),
        url: String::new(),
        adopted: Vec::new(),
        root_hash: None,
    };
    let vendor = VendorId(created(rig, command));
    rig.ledger.must(Command::ShareDemand { vendor, is_shared: true });
    (vendor, root)
}

fn payload(document: &[u8]) -> String {
    String::from_utf8(serde_json::from_slice::<Jws>(document).unwrap().payload_unverified().unwrap()).unwrap()
}

/// All that a vendor decides about an account.
fn decided(state: &State, account: AccountId) -> impl PartialEq + use<> {
    let licenses: Vec<_> = state.licenses(account).cloned().collect();
    let pools = state.virtual_accounts(account).flat_map(|va| state.pools(va.id));
    let terms: Vec<_> = pools.map(|pool| pool.terms.clone()).collect();
    (state.account(account).unwrap().keys.clone(), licenses, terms, state.server_certificate().current.clone())
}

impl Rival {
    pub fn join(rig: &mut Rig, seed: u64) -> Self {
        let settings = Settings { host_common_name: "server.invalid".into(), ..rig.state().settings().clone() };
        rig.ledger.must(Command::SetSettings { settings });
        // As a server from before release 0.6.0, which keeps renewing its certificate from central.
        rig.runtime.block_on(rig.upstream.want_certificate()).unwrap();
        add_vendor(rig, &rig.central);
        rig.synchronize();
        let operator = Caller::operator("shop");
        let central =
            Service::create(&rig.dir.path().join("rival"), "Rival", None, &operator, rig.ledger.clock()).unwrap();
        let (vendor, root) = add_vendor(rig, &central);
        let customer =
            Request::CreateAccount { smart_account: "Example".into(), virtual_accounts: vec!["Site".into()] };
        central.request(&operator, customer).unwrap();
        let code = Request::AddCode { smart_account: "Example".into(), virtual_account: "Site".into(), days: 1 };
        let Ok(Reply::Code { code, .. }) = central.request(&operator, code) else { panic!() };
        let request = AccountRequest {
            name: ACCOUNT.into(),
            smart_account: "Example".into(),
            virtual_account: "Site".into(),
            code: Some(rig.context.sealer.seal(Account::CODE_CONTEXT, code.as_bytes())),
            ..AccountRequest::default()
        };
        let account = AccountId(created(rig, Command::RequestVendorAccount { vendor, request }));
        rig.places.push(rig.state().account(account).unwrap().default_va);
        let upstream = Upstream::new(rig.ledger.clone(), rig.context.sealer.clone(), root, rig.ledger.clock());
        let upstream = upstream.unwrap().for_vendor(vendor, Default::default());
        // It has no URL.
        rig.runtime.block_on(upstream.approve_account(account, "admin")).unwrap_err();
        let issuer = rig.state().server_certificate().issuer().unwrap().to_vec();
        let random = StdRng::seed_from_u64(seed);
        let rival = Self { central, upstream, account, sold: BTreeMap::new(), issuer, random, idle_days: 0 };
        rival.synchronize(rig);
        rival
    }

    pub fn live_a_day(&mut self, life: &mut Life) {
        let state = life.rig.state();
        assert_eq!(state.server_certificate().issuer(), Some(&*self.issuer));
        assert!(!state.server_certificate().expiring(state.now()), "the first vendor renews the certificate");
        self.idle_days += 1;
        if self.idle_days < 60 && !self.random.random_bool(0.02) {
            return;
        }
        self.idle_days = 0;
        life.rig.ledger.must(Command::PassTime);
        let before = decided(&life.rig.state(), life.rig.account);
        self.sell_and_use(&mut life.rig);
        assert!(
            before == decided(&life.rig.state(), life.rig.account),
            "the rival has changed the first vendor's data"
        );
        life.model.count("forged response", true);
    }

    fn sell_and_use(&mut self, rig: &mut Rig) {
        let tag = *TAGS.choose(&mut self.random).unwrap();
        // More than the first vendor ever sells.
        let quantity = self.random.random_range(100..200);
        let line = NewLine { tag: tag.into(), name: Some(tag.into()), quantity, perpetual: true, ..NewLine::default() };
        self.ask(Request::Book(purchase(&rig.now().to_string(), vec![line]).into()));
        *self.sold.entry(tag).or_default() += quantity;
        self.synchronize(rig);
        let mut product = rig.install(PLACE, &[]);
        rig.call(&mut product, Call::Request(counts(tag, quantity))).unwrap();
        assert_eq!(rig.status(&product).count(tag), quantity);
        self.synchronize(rig);

        let state = rig.state();
        let pools = || state.pools(rig.places[PLACE]).map(|pool| (&*state.license(pool.license).unwrap().tag, pool));
        assert_eq!(pools().map(|(tag, pool)| (tag, pool.purchased)).collect::<BTreeMap<_, _>>(), self.sold);
        let Reply::Accounts(rows) = self.ask(Request::ListAccounts) else { panic!() };
        let told: BTreeMap<_, _> = rows[0].usage.iter().map(|usage| (&*usage.tag, usage.in_use)).collect();
        assert_eq!(told, pools().map(|(tag, pool)| (tag, pool.in_use)).filter(|(_, count)| *count > 0).collect());
    }

    fn ask(&self, request: Request) -> Reply {
        self.central.request(&Caller::operator("shop"), request).unwrap()
    }

    /// Before each genuine response, the first vendor tries the same one with its own signature.
    fn synchronize(&self, rig: &Rig) {
        rig.runtime.block_on(async {
            self.upstream.request(rig.account, "admin").await.unwrap_err();
            let request = self.upstream.request(self.account, "admin").await.unwrap().document;
            let sent = payload(&request).replace('\\', "");
            assert!(sent.contains(ACCOUNT));
            for foreign in ["TEST", "tls_issuer", "certificate", "server.invalid", "unmet"] {
                assert!(!sent.contains(&format!("\"{foreign}\"")), "{foreign} in {sent}");
            }
            let response = self.central.answer(&request).unwrap();
            let header = serde_json::from_slice::<Jws>(&response).unwrap().header().unwrap();
            let keys = rig.central.keys();
            let (key, chain) = keys.signer();
            let forged = Jws::sign(key, header.with_chain(chain), payload(&response).as_bytes()).unwrap();
            for upstream in [&self.upstream, &rig.upstream] {
                upstream.import(&serde_json::to_vec(&forged).unwrap(), false, "admin").await.unwrap_err();
            }
            self.upstream.import(&response, false, "admin").await.unwrap();
        });
    }
}
