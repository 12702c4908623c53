//! Messages as JSON, and from the texts of a URL.

use license::Millis;
use proto::admin::{Account, AccountStatus, ListAccountsRequest};
use proto::{DynamicMessage, from_json, from_text, to_json};
use serde_json::Value as Json;
use serde_json::json;

fn read(json: Json) -> Result<ListAccountsRequest, String> {
    let mut message = DynamicMessage::new(to_json(&ListAccountsRequest::default()).0);
    from_json(&mut message, &json)?;
    message.transcode_to().map_err(|error| error.to_string())
}

#[test]
fn a_message_has_all_its_fields_in_order_and_null_for_unknown_values() {
    let account = Account {
        id: u64::MAX,
        name: "TEST".into(),
        status: AccountStatus::Active.into(),
        requested: proto::time(Millis(1_764_000_000_120)),
        ..Account::default()
    };
    let text = serde_json::to_string(&to_json(&account)).unwrap();
    assert!(
        text.starts_with(r#"{"id":18446744073709551615,"name":"TEST","requestedBy":"","smartAccount":"""#),
        "{text}"
    );
    assert!(
        text.contains(r#""status":"active","statusReason":"","requested":"2025-11-24T16:00:00.120Z","changed":null"#),
        "{text}"
    );
    assert!(text.contains(r#""synchronizationStatus":null"#), "{text}");
}

#[test]
fn only_valid_json_is_read() {
    let read_all = read(json!({"search": "x", "status": ["active", "inactive"], "limit": 5, "sort": null})).unwrap();
    assert_eq!((read_all.search.as_str(), read_all.status.len(), read_all.limit), ("x", 2, 5));
    for (json, why) in [
        (json!({"serach": "x"}), "search"),
        (json!({"search": 5}), "must be a text, not 5"),
        (json!({"limit": -1}), "whole number"),
        (json!({"limit": 1.5}), "whole number"),
        (json!({"limit": "5"}), "whole number"),
        (json!({"status": "active"}), "array"),
        (json!({"status": ["gone"]}), "requested or approved"),
        (json!([]), "object"),
    ] {
        let error = read(json.clone()).unwrap_err();
        assert!(error.contains(why), "{json}: {error}");
    }
}

#[test]
fn a_url_can_have_texts_and_numbers() {
    let mut message = DynamicMessage::new(to_json(&ListAccountsRequest::default()).0);
    for (name, text) in [("search", "12"), ("limit", "12"), ("status", "active"), ("status", "rejected")] {
        from_text(&mut message, name, text).unwrap();
    }
    let asked: ListAccountsRequest = message.transcode_to().unwrap();
    assert_eq!((asked.search.as_str(), asked.limit, asked.status.len()), ("12", 12, 2));
    assert!(from_text(&mut message, "limit", "many").unwrap_err().contains("\"many\""));
}
