//! Invitations. The exchange with a real central is in `network/connect.rs`.

use super::*;
use documents::{Invitation, VendorString};

#[test]
fn only_an_administrator_adds_a_vendor_and_an_operator_repeats_the_call() {
    const PATH: &str = "/api/v1/invitations/accept";
    let api = Api::new();
    let root = pki::ca::Authority::self_signed("Acme Vendor Root", 1, license::Millis(1 << 40)).unwrap();
    let vendor = VendorString::new("https://central.invalid", root.cert_der());
    let invitation = Invitation::new(vendor, pki::registration::RegistrationCode::generate(), "Corp A/S", "Lab");
    let body = json!({ "invitation": invitation.to_string(), "offline": true });
    let token = |role| api.token(&["--server", "--role", role]);
    let (administrator, operator) = (token("system-administrator"), token("system-operator"));
    for denied in [&token("read-only"), &api.token(&["--account", "TEST"]), &operator] {
        api.post(PATH, denied, &body).problem(403);
    }
    assert!(api.post(PATH, &administrator, &json!({ "invitation": "hello" })).problem(400).contains("licraft+invite"));

    let first = api.post(PATH, &administrator, &body).ok();
    assert_eq!(first["vendor"]["fingerprint"], pki::ca::fingerprint(root.cert_der()));
    assert_eq!(first["account"]["name"], "Corp A S - Lab");
    assert!(first["connection"].as_str().unwrap().starts_with("licraft://"), "{first}");
    assert_eq!(api.post(PATH, &operator, &body).ok(), first);
}
