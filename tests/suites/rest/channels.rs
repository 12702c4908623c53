//! Notification channels.

use super::*;

#[test]
fn omitted_filters_are_kept_and_empty_ones_are_cleared() {
    let api = Api::new();
    let token = api.token(&["--server", "--role", "system-administrator"]);
    let put = |body: Value| {
        let saved = api.call(Method::PUT, "/api/v1/receivers/siem", &token, &body).ok();
        json!([saved["severity"], saved["kinds"]])
    };
    put(json!({ "url": "syslog://a.example", "severity": "major", "kinds": ["disk-space"] }));
    assert_eq!(put(json!({ "url": "syslog://b.example" })), json!(["major", ["disk-space"]]));
    assert_eq!(put(json!({ "url": "syslog://b.example", "kinds": [] })), json!(["major", []]));
}
