//! What central signs for products, and what it learns about licenses that were freed early.

use super::shop::*;
use super::*;
use pki::jws::Jws;

/// The payload of a proof that leads to the vendor root.
fn proof(shop: &Shop, proofs: &Proofs, tag: &str) -> Value {
    let chain: [Der; 2] = serde_json::from_value(json!(proofs.chain)).unwrap();
    let ([signer, issuing], root) = (chain.map(|der| der.0), shop.service.keys().root().to_vec());
    chain::verify(&signer, &[issuing], &[root], Millis(shop.now()), chain::Use::DocumentSigner).unwrap();
    let jws = Jws::from_compact(&proofs.licenses[tag]).unwrap();
    assert!(proofs.licenses[tag].len() <= MAX_PROOF && jws.header().unwrap().typ.unwrap() == "licraft-proof+jws");
    serde_json::from_slice(&jws.verify(&ca::certificate_key(&signer).unwrap()).unwrap()).unwrap()
}

#[tokio::test]
async fn a_proof_has_the_policy_and_the_terms_of_all_that_cover_the_license() {
    let shop = Shop::new();
    let policy = json!({"grace_days": 10, "borrow_days": 120, "attributes": {"edition": "pro"}});
    let lines = json!([
        {"tag": "TOP", "name": "Top", "quantity": 1, "perpetual": true},
        {"tag": "MID", "name": "Mid", "quantity": 2, "days": 5, "covered_by": ["TOP"]},
        {"tag": "X", "quantity": 3, "days": 14, "covered_by": ["MID"], "policy": policy},
    ]);
    shop.add("A", lines).unwrap();
    let (sent, now) = (shop.register().await, shop.now());
    let terms = [(2, Some("2030-01-15")), (1, None), (3, Some("2030-01-24"))].map(
        |(quantity, end)| json!({"quantity": quantity, "start": midnight("2030-01-10"), "end": end.map(midnight)}),
    );
    let expected = json!({
        "account": ca::uris(&sent.ca_chain[0].0).unwrap()[0], "tag": "X", "issued": now,
        "expires": now + 210 * Millis::DAY, "policy": shop.license().policy, "terms": terms,
        "rules_change": midnight("2030-02-03"),
    });
    assert_eq!((sent.version, proof(&shop, &sent.proofs, "X")), (3, expected));
    assert_eq!(proof(&shop, &sent.proofs, "TOP")["terms"], json!([terms[1]]));

    let mut request = shop.next_request().await;
    shop.go_to("2031-06-01");
    let sent = shop.send(&mut request);
    assert_eq!(proof(&shop, &sent.proofs, "X")["terms"], json!(terms[1..]), "the last ended term stays");
    assert_eq!(sent.entitlements[2].terms.len(), 1, "also for the server, which would otherwise grant overage");
}

#[tokio::test]
async fn many_terms_are_merged_in_the_favour_of_the_customer() {
    let shop = Shop::new();
    shop.add("A", (1..300).map(|days| json!({"tag": "X", "quantity": 1, "days": days})).collect()).unwrap();
    let signed = proof(&shop, &shop.register().await.proofs, "X");
    let (terms, license) = (signed["terms"].as_array().unwrap(), shop.license());
    assert_eq!(terms.len(), 64);
    for at in (0..180).map(|days| shop.now() + days * Millis::DAY) {
        let running = terms.iter().filter(|term| (term["start"].as_u64()..term["end"].as_u64()).contains(&Some(at)));
        let proven: u64 = running.map(|term| term["quantity"].as_u64().unwrap()).sum();
        let sold = license.purchased_at(Millis(at));
        assert!((sold..sold + 5).contains(&proven), "{proven} for {sold}");
    }
}

#[tokio::test]
async fn the_largest_catalog_fits_into_a_response_with_its_proofs() {
    let shop = Shop::new();
    let policy = json!({"attributes": {"a": "a".repeat(1_000)}});
    let line = |n| json!({"tag": format!("{n:0>128}"), "name": "N", "quantity": 1, "days": 9, "policy": policy});
    let order = |n: &u32| shop.add(&n.to_string(), (1..MAX_LICENSES_PER_ACCOUNT).map(line).collect());
    refuses((0..20).try_for_each(|n| order(&n).map(drop)), "more than one synchronization can carry");
    assert_eq!(shop.register().await.proofs.licenses.len(), MAX_LICENSES_PER_ACCOUNT);
}

#[tokio::test]
async fn each_increase_of_licenses_that_were_freed_early_is_on_record() {
    let shop = Shop::new();
    shop.register().await;
    let mut request = shop.next_request().await;
    // The server is restored before it reports 1.
    for (reported, total, events) in [(2, 2, 1), (2, 2, 1), (5, 5, 2), (1, 5, 2), (2, 6, 3)] {
        request.freed_early = [("X".into(), reported), ("UNKNOWN".into(), 1)].into();
        shop.send(&mut request);
        assert_eq!((&shop.customer()["freed_early"], shop.events("freed-early").len()), (&json!({"X": total}), events));
    }
    assert!(shop.events("freed-early")[1].as_str().unwrap().contains("Example/Default freed 3 of X"));
}

#[tokio::test]
async fn the_server_warns_before_and_after_its_proofs_expire() {
    let shop = Shop::new();
    shop.add("A", json!([{"tag": "X", "quantity": 1, "perpetual": true}])).unwrap();
    shop.register().await;
    let on = |day| shop.warnings_at(shop.now() + day * Millis::DAY);
    assert_eq!(on(119), []);
    assert_eq!(on(120), [(AlertKind::ProofExpiring, Severity::Minor)]);
    assert_eq!(on(166), [(AlertKind::ProofExpiring, Severity::Major)]);
    assert_eq!(on(180), [(AlertKind::ProofExpired, Severity::Major)]);
    shop.ask(json!({"readopt": {"server": SERVER}})).unwrap();
    shop.sync().await;
    assert_eq!(on(181), []);
}

#[tokio::test]
async fn the_proof_of_an_expired_subscription_causes_no_warning() {
    let shop = Shop::new();
    shop.add("A", json!([{"tag": "X", "quantity": 1, "days": 30}])).unwrap();
    shop.register().await;
    assert_eq!(shop.warnings_at(shop.now() + 181 * Millis::DAY), []);
}

fn allow_offline(shop: &Shop, terms: Value) {
    shop.ask(json!({"set-offline-terms": of_customer(json!({"terms": terms}))})).unwrap();
}

#[tokio::test]
async fn proofs_follow_the_offline_period() {
    let shop = Shop::new();
    shop.add("A", json!([{"tag": "X", "quantity": 1, "perpetual": true}])).unwrap();
    allow_offline(&shop, json!({"days": 400}));
    assert_eq!(proof(&shop, &shop.register().await.proofs, "X")["expires"], shop.now() + 490 * Millis::DAY);
    assert_eq!(shop.warnings_at(shop.now() + 400 * Millis::DAY), []);
}

/// An operator answers the server's request file. Returns for how many days the proof of X lasts.
async fn exchange_files(shop: &Shop) -> Result<u64, String> {
    let document = String::from_utf8(shop.request_file().await).unwrap();
    let response = shop.ask(json!({"answer": {"document": document}}))?;
    let response = response.as_str().unwrap().as_bytes();
    shop.node.import(response, false, "admin").await.unwrap();
    let state = shop.ledger.state();
    let signed = Jws::from_compact(&state.license_by_tag(shop.account, "X").unwrap().proof).unwrap();
    let proof: Value = serde_json::from_slice(&signed.payload_unverified().unwrap()).unwrap();
    Ok((proof["expires"].as_u64().unwrap() - shop.ledger.now().0).div_ceil(Millis::DAY))
}

async fn air_gapped(line: Value) -> Shop {
    let shop = Shop::new();
    shop.add("A", json!([line])).unwrap();
    shop.node.approve_account(shop.account, "admin").await.unwrap_err();
    shop.service.answer(&shop.request_file().await).unwrap_err();
    let waiting = shop.service.request(&operator(), Request::ListRegistrations).unwrap();
    approvals(waiting).for_each(|approval| drop(shop.service.request(&operator(), approval).unwrap()));
    shop
}

#[tokio::test]
async fn a_response_file_lasts_for_the_paid_term_and_its_server_is_accepted_as_long() {
    for (line, days) in [
        (json!({"tag": "X", "quantity": 1, "days": 365}), 455),
        (json!({"tag": "X", "quantity": 1, "days": 30}), 180),
        (json!({"tag": "X", "quantity": 1, "perpetual": true}), 3_650),
        (json!({"tag": "X", "quantity": 1, "days": 365, "billing": "usage"}), 180),
    ] {
        let shop = air_gapped(line).await;
        assert_eq!(exchange_files(&shop).await, Ok(days));
        let start = shop.now();
        let status = |day: u64| {
            shop.advance_to(start + day * Millis::DAY);
            let overdue = shop.ledger.state().alerts().any(|alert| alert.key.kind == AlertKind::SynchronizationOverdue);
            (shop.ask(json!({"list-servers": {"closed": false}})).unwrap()[0]["status"].clone(), overdue)
        };
        assert_eq!(status(days - 61), (json!("active"), false));
        assert_eq!(status(days - 1), (json!("active"), true));
        assert_eq!(status(days).0, "silent");
    }
}

#[tokio::test]
async fn the_rules_of_a_short_order_do_not_shorten_the_offline_period() {
    let short = |policy: Value| json!({"tag": "X", "quantity": 1, "days": 14, "policy": policy});
    let converted = air_gapped(short(json!({"grace_days": 0}))).await;
    converted.act("renew", "A", json!({"reference": "B", "days": 351})).unwrap();
    let upgraded = air_gapped(json!({"tag": "X", "quantity": 1, "days": 365})).await;
    upgraded.add("B", json!([short(json!({"attributes": {"edition": "pro"}}))])).unwrap();
    for (shop, proven) in [(converted, 365), (upgraded, 194)] {
        assert_eq!(exchange_files(&shop).await, Ok(proven));
        shop.advance_to(shop.now() + 454 * Millis::DAY);
        exchange_files(&shop).await.unwrap();
    }
}

#[tokio::test]
async fn a_server_that_comes_online_has_the_usual_periods_again() {
    let shop = air_gapped(json!({"tag": "X", "quantity": 1, "days": 730})).await;
    exchange_files(&shop).await.unwrap();
    shop.advance_to(shop.now() + 200 * Millis::DAY);
    assert_eq!(exchange_files(&shop).await, Ok(620));
    assert_eq!(proof(&shop, &shop.sync().await.proofs, "X")["expires"], shop.now() + 380 * Millis::DAY);
    shop.advance_to(shop.now() + 290 * Millis::DAY);
    refuses(exchange_files(&shop).await, "inactive for 90 days");
}

#[tokio::test]
async fn the_vendor_can_shorten_the_life_of_a_response_file() {
    let shop = air_gapped(json!({"tag": "X", "quantity": 1, "perpetual": true})).await;
    allow_offline(&shop, json!({"days": 90}));
    assert_eq!(exchange_files(&shop).await, Ok(180));
    shop.advance_to(shop.now() + 90 * Millis::DAY);
    refuses(exchange_files(&shop).await, "inactive for 90 days");
}

#[tokio::test]
async fn overdue_alerts_follow_the_offline_period() {
    let shop = Shop::new();
    allow_offline(&shop, json!({"days": 400}));
    shop.register().await;
    for (period, next_period) in [(400, 200), (200, 90), (90, 90)] {
        let start = shop.ledger.now().0;
        let alert_after = |days: u64| {
            shop.advance_to(start + days * Millis::DAY);
            let state = shop.ledger.state();
            state
                .alerts()
                .find(|alert| alert.key.kind == AlertKind::SynchronizationOverdue)
                .map(|alert| alert.message.clone())
        };
        assert_eq!(alert_after(period - 61), None);
        assert!(alert_after(period - 59).unwrap().contains(&format!("After {period} days")));
        shop.sync().await;
        allow_offline(&shop, json!({"days": next_period}));
        shop.sync().await;
    }
}

#[tokio::test]
async fn a_permanent_proof_makes_no_subscription_perpetual() {
    let shop = Shop::new();
    let subscription = json!({"tag": "SUB", "name": "Sub", "quantity": 1, "last_day": "2032-12-31"});
    shop.add("A", json!([{"tag": "X", "quantity": 2, "perpetual": true}, subscription])).unwrap();
    shop.add("B", (1..100).map(|days| json!({"tag": "X", "quantity": 1, "days": days})).collect()).unwrap();
    allow_offline(&shop, json!({"permanent_proof": true}));
    let proofs = shop.register().await.proofs;
    let mixed = proof(&shop, &proofs, "X");
    assert!(mixed["expires"].as_u64() > Some(midnight("2130-01-01")));
    assert_eq!(mixed["terms"][63], json!({"quantity": 2, "start": midnight("2030-04-19"), "end": null}));
    assert_eq!(proof(&shop, &proofs, "SUB")["expires"], midnight("2033-01-01") + 90 * Millis::DAY);
    assert_eq!(shop.warnings_at(midnight("2039-01-01")), []);
    let about_account_ca = (AlertKind::SynchronizationNeeded, Severity::Minor);
    assert_eq!(shop.warnings_at(midnight("2039-12-01")), [about_account_ca]);
}

#[tokio::test]
async fn a_temporary_upgrade_is_announced_and_not_proven_for_ever() {
    let shop = Shop::new();
    shop.add("A", json!([{"tag": "X", "quantity": 2, "perpetual": true}])).unwrap();
    let policy = json!({"attributes": {"edition": "pro"}});
    shop.add("B", json!([{"tag": "X", "quantity": 1, "last_day": "2030-02-28", "policy": policy}])).unwrap();
    allow_offline(&shop, json!({"permanent_proof": true}));
    let end = midnight("2030-03-01");
    assert_eq!(proof(&shop, &shop.register().await.proofs, "X")["expires"], end + 180 * Millis::DAY);
    assert_eq!(shop.warnings_at(end), [(AlertKind::SynchronizationNeeded, Severity::Major)]);
    assert!(proof(&shop, &shop.sync().await.proofs, "X")["expires"].as_u64() > Some(midnight("2130-01-01")));
    assert_eq!(shop.warnings_at(end), []);
}
