//! A model of the manual's promise: an invitation connects one server until it expires or is revoked, and a virtual
//! account has at most one server. `LICRAFT_INVITATIONS_FIRST` is the first seed.

use super::shop::{Shop, json};
use super::*;
use documents::Invitation;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};

const SITES: [&str; 3] = ["North", "South", "West"];

struct Issued {
    invitation: Invitation,
    id: String,
    expires: u64,
    is_revoked: bool,
    is_used: bool,
}

struct Model {
    shop: Shop,
    issued: Vec<Issued>,
    /// The server of each site that has one.
    servers: BTreeMap<String, String>,
    seen: BTreeSet<&'static str>,
}

impl Model {
    fn new() -> Self {
        let shop = Shop::new();
        shop.ask(json!({"operate": {"set-settings": [["public-host", "central.example.com"]]}})).unwrap();
        shop.ask(json!({"create-account": {"smart_account": "Corp", "virtual_accounts": SITES}})).unwrap();
        Self { shop, issued: Vec::new(), servers: BTreeMap::new(), seen: BTreeSet::new() }
    }

    fn invite(&mut self, site: &str, days: Option<u64>) {
        let new = json!({"customer_name": "Corp", "virtual_account": site, "days": days});
        let invited = self.shop.ask(json!({"invitation": {"create": new}})).unwrap();
        assert_eq!(invited["warning"].is_string(), self.servers.contains_key(site), "{invited}");
        self.issued.push(Issued {
            invitation: invited["invitation"].as_str().unwrap().parse().unwrap(),
            id: invited["id"].as_str().unwrap().into(),
            expires: self.shop.now() + days.unwrap_or(180) * Millis::DAY,
            is_revoked: false,
            is_used: false,
        });
    }

    fn revoke(&mut self, index: usize) {
        let issued = &mut self.issued[index];
        let result = self.shop.ask(json!({"revoke-registration": {"id": issued.id}}));
        // A release of its server has removed a used one.
        assert!(result.is_ok() || issued.is_revoked || issued.is_used, "{result:?}");
        issued.is_revoked = true;
    }

    fn release(&mut self, site: &str) {
        if let Some(server) = self.servers.remove(site) {
            self.shop.ask(json!({"release": {"server": server, "account": "MINE"}})).unwrap();
        }
    }

    /// A new server tries the invitation, and repeats its request as after a lost response.
    async fn connect(&mut self, index: usize, uid: String) {
        let Issued { invitation, expires, is_revoked, is_used, .. } = &mut self.issued[index];
        let site = &invitation.virtual_account;
        let (case, expected) = if *is_revoked {
            ("revoked", Err(RefusalReason::CodeInvalid))
        } else if *is_used {
            ("used", Err(RefusalReason::CodeInvalid))
        } else if self.shop.now() >= *expires {
            ("expired", Err(RefusalReason::CodeInvalid))
        } else if self.servers.contains_key(site) {
            ("second server", Err(RefusalReason::VirtualAccountBound))
        } else {
            ("connected", Ok(()))
        };

        let (ledger, sealer) = (Memory::new(self.shop.ledger.clock(), Begun::default()), Sealer::generate());
        begin(&ledger, &uid, "");
        let code = Some(sealer.seal(Account::CODE_CONTEXT, invitation.code.to_string().as_bytes()));
        let request = AccountRequest { smart_account: invitation.smart_account.clone(), code, ..request("MINE", site) };
        let account = make_account(&ledger, request);
        let node = node(
            &ledger,
            &sealer,
            VendorRoot::with_hash(self.shop.service.keys().root(), &invitation.root_hash).unwrap(),
        );
        node.approve_locally(account, "admin").await.unwrap();
        let document = node.registration_request(account).unwrap();
        let [first, repeated] = [(); 2].map(|()| {
            self.shop.service.answer(&document).map_err(|error| match error {
                CentralError::Refused(refusal) => refusal.reason,
                other => panic!("{other}"),
            })
        });
        assert_eq!([first.map(drop), repeated.clone().map(drop)], [expected; 2], "{case}");
        if let Ok(response) = repeated {
            node.import(&response, false, "admin").await.unwrap();
            self.servers.insert(site.clone(), uid);
            *is_used = true;
        }
        self.seen.insert(case);
    }
}

#[tokio::test]
async fn an_invitation_connects_one_server_until_it_expires_or_is_revoked() {
    let first = std::env::var("LICRAFT_INVITATIONS_FIRST").map_or(0, |text| text.parse().unwrap());
    let mut seen = BTreeSet::new();
    for seed in first..first + if testkit::all() { 30 } else { 3 } {
        println!("seed {seed}");
        let (mut model, mut random) = (Model::new(), StdRng::seed_from_u64(seed));
        model.invite(SITES[0], None);
        for step in 0..60_u32 {
            let site = SITES[random.random_range(0..SITES.len())];
            let recent = random.random_range(model.issued.len().saturating_sub(4)..model.issued.len());
            match random.random_range(0..12) {
                0..3 => model.invite(site, [None, Some(1), Some(30)][random.random_range(0..3)]),
                3 => model.revoke(recent),
                4 => model.release(site),
                5 | 6 => {
                    let days = [1, 29, 30, 179, 180][random.random_range(0..5)];
                    model.shop.go_to(&Millis(model.shop.now() + days * Millis::DAY).day().to_string());
                }
                _ => model.connect(recent, format!("{:032x}", step + 1)).await,
            }
        }
        seen.append(&mut model.seen);
    }
    assert_eq!(Vec::from_iter(seen), ["connected", "expired", "revoked", "second server", "used"]);
}
