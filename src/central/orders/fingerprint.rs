//! Recognizes a repeated request.

use documents::Digest;
use serde::Serialize;
use serde_json::{Value, json};

/// The digest of what a request says. Values that are not given do not count, so a later version with more of them
/// still knows a repeat.
pub fn fingerprint(request: &impl Serialize) -> Digest {
    Digest::of(given_values(request).to_string().as_bytes())
}

/// The JSON of a request without its null fields.
fn given_values(request: &impl Serialize) -> Value {
    fn trim(value: &mut Value) {
        match value {
            Value::Object(members) => {
                members.retain(|_, member| !member.is_null());
                members.sort_keys();
                members.values_mut().for_each(trim);
            }
            Value::Array(items) => items.iter_mut().for_each(trim),
            _ => {}
        }
    }
    let mut value = json!(request);
    trim(&mut value);
    value
}
