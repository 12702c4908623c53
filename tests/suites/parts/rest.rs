//! The values in a REST request.

use prost_reflect::DynamicMessage;
use proto::POOL;
use rest::internals::{add_path, flag, json_body, number};
use serde::Deserialize;
use serde_json::json;

#[tokio::test]
async fn a_body_may_have_a_byte_order_mark_or_be_utf_16() {
    for body in [b"\xef\xbb\xbf7".to_vec(), b"\xff\xfe7\0".to_vec()] {
        let request = http::Request::post("/").header("content-type", "application/json");
        assert_eq!(json_body::<u8>(request.body(body.into()).unwrap(), 9).await.ok(), Some(7));
    }
}

#[test]
fn values_in_a_path_can_have_any_type() {
    let message = |name: &str| DynamicMessage::new(POOL.get_message_by_name(name).unwrap());
    let mut token = message("licraft.admin.TokenRef");
    add_path(&mut token, [("account", "TEST"), ("id", "7")]).unwrap();
    assert_eq!(token.get_field_by_name("id").unwrap().as_u64(), Some(7));
    assert!(add_path(&mut token, [("id", "8")]).unwrap_err().detail.contains("leave it out elsewhere"));
    let wrong = add_path(&mut message("licraft.admin.TokenRef"), [("id", "seven")]).unwrap_err();
    assert!(wrong.status == 400 && wrong.detail.contains("a whole number"), "{wrong:?}");
}

#[derive(Deserialize)]
struct Days(#[serde(deserialize_with = "number")] Option<i64>);
#[derive(Deserialize)]
struct Flag(#[serde(deserialize_with = "flag")] bool);

#[test]
fn numbers_can_have_the_formats_of_spreadsheets_and_texts() {
    for (json, days) in [
        (json!(30), Some(30)),
        (json!(30.0), Some(30)),
        (json!("365"), Some(365)),
        (json!("30.0"), Some(30)),
        (json!(""), None),
        (json!(null), None),
        (json!(-1), Some(-1)),
    ] {
        assert_eq!(serde_json::from_value::<Days>(json.clone()).unwrap().0, days, "{json}");
    }
    assert!(serde_json::from_value::<Days>(json!(1.5)).is_err() && serde_json::from_value::<Days>(json!("x")).is_err());
}

#[test]
fn flags_can_be_words_and_numbers() {
    for (json, set) in [
        (json!("Allowed"), true),
        (json!("Not Allowed"), false),
        (json!(1), true),
        (json!("0"), false),
        (json!(true), true),
    ] {
        assert_eq!(serde_json::from_value::<Flag>(json.clone()).unwrap().0, set, "{json}");
    }
    assert!(serde_json::from_value::<Flag>(json!("perhaps")).is_err());
}
