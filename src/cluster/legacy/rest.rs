//! The members of REST requests that had another name or shape in that program. `call` is the full name of the gRPC
//! call. A request in today's form stays as it is.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};

/// Gives the parameters of a query today's names.
///
/// # Errors
/// What is wrong with an old parameter, in words for the user.
pub fn query(call: &str, named: &mut Vec<(String, String)>) -> Result<(), String> {
    // An empty cursor was the first page.
    named.retain(|(name, value)| name != "after" || !value.is_empty());
    for (name, value) in named {
        match (call, name.as_str()) {
            ("licraft.admin.Licenses.List", "label") => *name = "labels".into(),
            ("licraft.admin.Licenses.List", "sort") => {
                sort(value, &[("billingType", "billing"), ("quantity", "purchased"), ("available", "balance")]);
            }
            ("licraft.admin.Instances.List", "status") => {
                let complies = match value.as_str() {
                    "in-compliance" => true,
                    "out-of-compliance" => false,
                    _ => return Err("status must be in-compliance or out-of-compliance".into()),
                };
                (*name, *value) = ("inCompliance".into(), complies.to_string());
            }
            _ => {}
        }
    }
    Ok(())
}

fn sort(value: &mut String, columns: &[(&str, &str)]) {
    if let Some((old, new)) = columns.iter().find(|(old, _)| *old == value.trim_start_matches('-')) {
        *value = value.replace(old, new);
    }
}

/// Gives the members of a body today's names and places.
///
/// # Errors
/// When a value is given in both forms.
pub fn body(call: &str, body: &mut Value) -> Result<(), String> {
    let Value::Object(members) = body else { return Ok(()) };
    match call {
        "licraft.admin.Users.Create" => {
            // The role and its places were an object of their own.
            if let Some(Value::Object(role)) = members.get("role").cloned() {
                members.remove("role");
                role.into_iter().try_for_each(|(name, value)| put(members, &name, value))?;
            }
        }
        "licraft.admin.Certificates.ImportBrowser" => certificate(members)?,
        _ => {}
    }
    // An empty role was the default one.
    members.retain(|name, value| name != "role" || value != "");
    Ok(())
}

/// `pem` and `key` were text, and `pkcs12` was Base64. Today `file` and `key` are Base64.
fn certificate(members: &mut Map<String, Value>) -> Result<(), String> {
    let encoded = |value: Value| value.as_str().map(|text| STANDARD.encode(text).into()).unwrap_or(value);
    let mut take = |name: &str| members.remove(name).filter(|value| !value.is_null());
    let file = match (take("pem"), take("pkcs12")) {
        (None, None) => return Ok(()),
        (Some(pem), None) => encoded(pem),
        (None, Some(pkcs12)) => pkcs12,
        (Some(_), Some(_)) => return Err("give either pem or pkcs12".into()),
    };
    if let Some(key) = take("key") {
        put(members, "key", encoded(key))?;
    }
    put(members, "file", file)
}

fn put(members: &mut Map<String, Value>, name: &str, value: Value) -> Result<(), String> {
    members.insert(name.to_owned(), value).map_or(Ok(()), |_| Err(format!("{name} is given twice")))
}
