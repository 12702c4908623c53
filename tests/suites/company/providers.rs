//! What AD FS, Entra ID and others do unlike a plain OpenID provider, imitated by `cloud.cjs` behind a real proxy.

use super::*;
use std::collections::BTreeMap;

#[test]
fn a_session_ends_only_when_the_provider_or_a_rule_says_so() {
    let lab = Lab::start();
    let (_cloud, _proxy) = (lab.cloud(), lab.proxy(&[CLOUD]));
    for (key, value) in [
        ("oidc-issuer", format!("https://127.0.0.1:{}", port(CLOUD)).as_str()),
        ("oidc-client-id", "licraft"),
        ("oidc-client-secret", "client secret&"),
        ("directory-roles", "staff => read-only"),
        ("directory-check-seconds", "1"),
    ] {
        lab.set(key, value);
    }
    let caller = Caller::new(&lab, 1);
    let behave = |how: &Value| drop(lab.write("cloud.json", &how.to_string()));
    let come_back = |how: &Value| {
        behave(how);
        let begun = caller.get("/sign-in/provider", "");
        let page = url::Url::parse(begun.header(http::header::LOCATION)).unwrap();
        let asked: BTreeMap<String, String> = page.query_pairs().into_owned().collect();
        assert_eq!(asked["scope"], "openid profile");
        caller.get(&format!("/sign-in/back?code={}&state={}", asked["nonce"], asked["state"]), begun.cookie())
    };
    let sign_in = |how: &Value| {
        let back = come_back(how);
        assert_eq!(back.status, StatusCode::OK, "{}", back.text);
        back.header(http::header::SET_COOKIE).split(';').next().unwrap().to_owned()
    };
    let lasts = |cookie: &str| caller.get("/", cookie).status == StatusCode::OK;
    // The first one is complete when the second one begins.
    let two_checks = |file: &str| {
        let before = lab.read(file).len();
        until("two checks", || lab.read(file).len() >= before + 2);
    };

    let too_many = come_back(&json!({ "claims": { "_claim_names": { "groups": "src1" } } }));
    assert!(too_many.text.contains("more than 200"), "{}", too_many.text);
    assert!(lab.tunnels(CLOUD) > 0);

    let staff = json!({ "claims": { "groups": ["staff"] } });
    let cookie = sign_in(&staff);
    lab.run(PRIMARY, &["cert", "rotate-keys", "--yes"]);
    for how in [
        json!({ "claims": { "groups": ["staff"] }, "keys": [503] }),
        json!({ "refusal": [503, { "error": "access_denied" }] }),
        json!({ "info": [200, { "sub": "dora" }] }),
        json!({}),
    ] {
        behave(&how);
        two_checks("grants");
        assert!(lasts(&cookie), "{how}");
    }
    lab.set("directory-roles", "staff => system-operator");
    until("the end after a new rule", || !lasts(&cookie));

    for how in [json!({ "claims": {} }), json!({ "refusal": [400, { "error": "invalid_grant" }] })] {
        let cookie = sign_in(&staff);
        assert!(lasts(&cookie));
        behave(&how);
        until(&format!("the end after {how}"), || !lasts(&cookie));
    }

    let cookie = sign_in(&json!({ "claims": { "groups": "staff" }, "noRefresh": true }));
    two_checks("got-info");
    assert!(lasts(&cookie));
    let cookie = sign_in(&json!({ "claims": { "groups": "staff" }, "noRefresh": true, "life": "1" }));
    until("the end of the access token", || !lasts(&cookie));
}
