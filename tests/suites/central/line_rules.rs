//! Rules start and end with the order line that has sold them.

use super::shop::*;
use super::*;

fn sell(shop: &Shop, reference: &str, [first, last]: [&str; 2], policy: Value) {
    let line = json!({"tag": "X", "quantity": 1, "first_day": first, "last_day": last, "policy": policy});
    shop.add(reference, json!([line])).unwrap();
}

fn policy_on(shop: &Shop, day: &str) -> Policy {
    shop.go_to(day);
    shop.license().policy
}

#[test]
fn an_upgrade_starts_and_ends_with_its_line_and_its_renewals() {
    let shop = Shop::new();
    shop.entitle(json!({"quantity": 100, "perpetual": true, "policy": {"versions": "4.x", "over_use": "refuse"}}))
        .unwrap();
    let standard = shop.license().policy;
    let upgrade = json!({"versions": "4..5", "over_use": "allow", "attributes": {"edition": "enterprise"}});
    sell(&shop, "refunded", ["2030-01-15", "2030-12-31"], upgrade.clone());
    shop.act("cancel", "refunded", json!({})).unwrap();
    sell(&shop, "A", ["2030-02-01", "2030-02-28"], upgrade);
    shop.act("renew", "A", json!({"reference": "B", "days": 90})).unwrap();
    assert_eq!(policy_on(&shop, "2030-01-31"), standard);
    let upgraded = policy_on(&shop, "2030-02-01");
    assert_eq!((upgraded.over_use, upgraded.attributes["edition"].as_str()), (OverUse::Allow, "enterprise"));
    assert_eq!(policy_on(&shop, "2030-03-01"), upgraded);

    // The policy form sends all values. Only the changed one is for all orders.
    shop.entitle(json!({"policy": {"versions": "4..5", "over_use": {"tolerate": 10}}})).unwrap();
    let over_use = shop.license().policy.over_use;
    assert_eq!(over_use, OverUse::Tolerate(10));
    shop.act("cancel", "B", json!({})).unwrap();
    assert_eq!(shop.license().policy, Policy { over_use, ..standard });
}

#[test]
fn the_limits_of_a_trial_hold_until_a_purchase() {
    let shop = Shop::new();
    sell(&shop, "trial", ["2030-02-01", "2030-02-14"], json!({"over_use": "refuse", "grace_days": 0}));
    sell(&shop, "purchase", ["2030-06-01", "2030-12-31"], json!({}));
    for day in ["2030-01-31", "2030-02-14", "2030-05-31"] {
        let policy = policy_on(&shop, day);
        assert_eq!((policy.over_use, policy.grace_days), (OverUse::Refuse, Some(0)), "{day}");
    }
    for day in ["2030-06-01", "2031-01-01"] {
        assert_eq!(policy_on(&shop, day), Policy::default(), "{day}");
    }
}

#[test]
fn paid_maintenance_and_the_grace_period_outlast_a_line() {
    let shop = Shop::new();
    shop.entitle(json!({"policy": {"versions": "4.x", "maintenance_until": "2029-12-31"}})).unwrap();
    let versions = shop.license().policy.versions;
    sell(&shop, "A", ["2030-01-01", "2030-01-31"], json!({"versions": "4..5", "maintenance_until": "2030-01-31"}));
    let sold = shop.license().policy;
    assert_eq!(policy_on(&shop, "2030-05-01"), sold);
    assert_eq!(policy_on(&shop, "2030-05-02"), Policy { versions, ..sold });
}
