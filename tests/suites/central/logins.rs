//! A login inside a URL is refused, and a stored one moves to its secret setting.

use super::*;
use central::{Batch, Store};
use serde_json::{Value, json};

#[test]
fn a_login_in_a_url_is_refused_or_moved_by_the_upgrade() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path().join("central");
    assert_eq!(central_cli(&home, &["init"]).0, 0);
    for (key, url) in [("oidc-issuer", "https://ann:sesame@a.example"), ("ldap-url", "ldap://ann:sesame@a.example")] {
        let (code, _, error) = central_cli(&home, &["settings", "set", key, url]);
        assert!(code != 0 && error.contains("login") && !error.contains("sesame"), "{error}");
    }

    let store = Store::open(&home).unwrap();
    let mut meta: Value = store.get("meta").unwrap().unwrap();
    meta["format"] = 6.into();
    let named = json!({
        "ldap-url": "ldaps://ann%40corp.example:sesame@a.example",
        "oidc-issuer": "https://licraft:sesame@login.example",
    });
    let mut batch = Batch::default();
    batch.put("meta", &meta);
    batch.put("settings", &json!({ "named": named }));
    store.commit(batch).unwrap();
    drop(store);
    let shown = central_cli(&home, &["settings", "get", "-o", "plain"]).1;
    for row in [
        "ldap-url\tldaps://a.example\t",
        "ldap-bind-dn\tann@corp.example\t",
        "ldap-bind-password\tset\t",
        "oidc-issuer\thttps://login.example\t",
        "oidc-client-secret\tset\t",
    ] {
        assert!(shown.contains(row), "{row}: {shown}");
    }
}
