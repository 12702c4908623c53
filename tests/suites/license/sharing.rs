//! Whether a vendor sees denials, waits and the purchase advice.

use super::vendors::Site;
use fixtures::workloads::{JobPool, TAG};
use license::*;
use std::assert_matches;

const FIRST: VendorId = VendorId::FIRST;

fn set_vendor(vendor: Option<VendorId>, name: &str) -> Command {
    Command::SetVendor {
        vendor,
        name: name.into(),
        root: name.into(),
        url: String::new(),
        adopted: Vec::new(),
        root_hash: None,
    }
}

fn set_root(state: &State, root: &str) -> Command {
    Command::SetSettings { settings: Settings { vendor_root: root.into(), ..state.settings().clone() } }
}

const fn share(vendor: VendorId, is_shared: bool) -> Command {
    Command::ShareDemand { vendor, is_shared }
}

/// The choice for each vendor, oldest first.
fn shared(site: &Site) -> Vec<bool> {
    site.0.vendors().map(|vendor| site.0.shares_demand(vendor.id)).collect()
}

#[test]
fn a_new_vendor_sees_no_demand_until_it_is_shared() {
    let mut site = Site::new();
    site.created(set_vendor(None, "a"));
    let second = VendorId(site.created(set_vendor(None, "b")));
    assert_eq!(shared(&site), [false, false]);
    assert_eq!(site.created(share(second, true)), second.0);
    site.created(set_vendor(Some(FIRST), "c"));
    site.created(set_vendor(Some(second), "d"));
    assert_eq!(shared(&site), [false, true], "a new name or root keeps the choice");

    site.run(Command::RemoveVendor { vendor: second });
    let outcome = site.run(share(second, true));
    assert_matches!(outcome, Outcome::Refused(Refusal { reason: Reason::NotFound, .. }));
}

#[test]
fn a_first_vendor_from_the_settings_sees_no_demand() {
    let mut site = Site::new();
    site.run(set_root(&site.0, "a"));
    assert_eq!(shared(&site), [false]);
    assert_eq!(site.0.vendor(FIRST).unwrap().name, Vendor::UNNAMED);
    site.created(share(FIRST, true));
    site.run(set_root(&site.0, "b"));
    assert_eq!(shared(&site), [true], "a new root keeps the choice");

    site.run(Command::RemoveVendor { vendor: FIRST });
    site.run(set_root(&site.0, "c"));
    assert_eq!(shared(&site), [false]);
}

/// What the outstanding synchronization tells the vendor: the denials, and how many licenses to buy.
fn sent(pool: &JobPool) -> (Option<u64>, Option<u64>) {
    let shortfall = pool.state.license(pool.license).unwrap().shortfall_sent;
    (shortfall.map(|shortfall| shortfall.denials), pool.state.sent_advice(pool.license).map(|advice| advice.to_buy))
}

#[test]
fn the_choice_applies_from_the_next_synchronization_that_begins() {
    let mut pool = JobPool::new(1);
    let account = pool.state.virtual_account(pool.va).unwrap().account;
    pool.run(set_vendor(None, "a"));
    pool.run(share(FIRST, true));
    let [ann, bob] = ["desk-1", "desk-2"].map(|host| pool.start(host, ""));
    assert!(pool.request(ann, "ann", (TAG, 1), false).is_none());
    assert!(pool.request(bob, "bob", (TAG, 1), false).is_some());
    let advice = VendorAdvice { to_buy: 1, ..VendorAdvice::default() };
    pool.run(Command::NoteAdvice { advice: vec![(pool.license, advice)] });
    pool.run(Command::BeginSync { account });

    pool.run(share(FIRST, false));
    pool.run(Command::BeginSync { account });
    assert_eq!(sent(&pool), (Some(1), Some(1)), "an outstanding request keeps its bytes");
    pool.sell(vec![JobPool::seats(TAG, 1)]);
    pool.run(Command::BeginSync { account });
    assert_eq!(sent(&pool), (None, None));

    pool.run(share(FIRST, true));
    assert_eq!(sent(&pool), (None, None), "an outstanding request keeps its bytes");
    pool.sell(vec![JobPool::seats(TAG, 1)]);
    pool.run(Command::BeginSync { account });
    assert_eq!(sent(&pool).0, Some(1));
}
