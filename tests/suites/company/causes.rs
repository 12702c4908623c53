//! One expired subscription, from the sale at central to the channels, the CLI and REST.

use super::receivers::{got, works};
use super::*;
use http::Method;
use license::Millis;

const TAGS: [&str; 3] = ["CAD", "CAM", "FEM"];

fn sell(lab: &Lab, first_day: i64, last_day: i64) {
    let now = machine::wall_clock()().0;
    let [first_day, last_day] =
        [first_day, last_day].map(|days| Millis(now.saturating_add_signed(days * Millis::DAY.cast_signed())).day());
    let account = &lab.json(PRIMARY, &["account", "list"])[0];
    let [smart, va] = ["smartAccount", "virtualAccount"].map(|field| account[field].as_str().unwrap());
    for tag in TAGS {
        let rest = format!("--license {tag} --name {tag} --quantity 5 --first-day {first_day} --last-day {last_day}");
        let order = ["order", "add", "--smart-account", smart, "--virtual-account", va];
        lab.central(&[&order[..], &Vec::from_iter(rest.split(' '))].concat());
    }
    works(lab, "sync now");
}

fn expired(lab: &Lab) -> Vec<Value> {
    let alerts = lab.json(PRIMARY, &["alert", "list"]);
    alerts.as_array().unwrap().iter().filter(|alert| alert["kind"] == "licenses-expired").cloned().collect()
}

#[test]
fn an_expired_subscription_is_one_notification_and_one_acknowledgement() {
    let lab = Lab::start();
    let _cloud = lab.cloud();
    let at = format!("127.0.0.1:{}", port(CLOUD));
    lab.write("hook-key", HOOK_KEY.trim_start_matches("whsec_"));
    lab.write("routing-key", &"k".repeat(32));
    for channel in [
        format!("hook https://{at}/signed --secret-file hook-key"),
        format!("slack slack://{at}/slack/hidden-part"),
        format!("duty pagerduty://{at} --secret-file routing-key"),
    ] {
        works(&lab, &format!("notification set {channel} --kind licenses-expired"));
    }

    sell(&lab, -370, -5);
    until("the notifications", || ["signed", "slack", "v2"].iter().all(|path| !got(&lab, path).is_empty()));
    let hook = got(&lab, "signed").remove(0);
    assert!(
        hook["subject"].as_str().unwrap().starts_with("The subscription for 15 licenses of 3 types expired on "),
        "{hook}"
    );
    let licenses = Vec::from_iter(hook["alerts"].as_array().unwrap().iter().map(|alert| &alert["values"]["license"]));
    assert_eq!(json!(licenses), json!(TAGS));

    // Programs still get a row for each license.
    let rows = expired(&lab);
    let caller = Caller::new(&lab, 1);
    let token = caller.token(&["--server", "--role", "read-only"]);
    let by_rest = caller.send(caller.call(Method::GET, "/api/v1/alerts", &token, &Value::Null)).json();
    for row in &rows {
        assert_eq!((&row["values"]["type"], &row["values"]["quantity"]), (&json!("licenses-expired"), &json!(5)));
        assert!(by_rest.as_array().unwrap().iter().any(|one| one["values"] == row["values"]), "{by_rest}");
    }
    assert_eq!(rows.iter().filter(|row| !row["belongsTo"].is_null()).count(), 2, "{rows:?}");
    assert_eq!(lab.run(PRIMARY, &["alert", "list"]).matches("licenses-expired").count(), 1);

    lab.run(PRIMARY, &["alert", "ack", "licenses-expired", rows[0]["source"].as_str().unwrap()]);
    assert_eq!(Vec::from_iter(expired(&lab).iter().map(|row| row["acknowledged"] == true)), [true; 3]);

    sell(&lab, -4, 360);
    let incident = got(&lab, "v2").remove(0)["dedup_key"].clone();
    let resolves = |event: &Value| event["event_action"] == "resolve" && event["dedup_key"] == incident;
    until("the end of the incident", || got(&lab, "v2").iter().any(resolves));
    until("the all-clear", || ["signed", "slack"].iter().all(|path| got(&lab, path).len() > 1));
    assert_eq!(["signed", "slack"].map(|path| got(&lab, path).len()), [2, 2]);
    assert_eq!(got(&lab, "v2").len(), 2, "one trigger and one resolve");
}
