//! The store of central. Its records are JSON, and only three kinds lack members.

use super::{Result, damaged};
use serde_json::{Map, Value, json};

const META: &str = "meta";

/// A key of the store, with its parts separated by zero bytes, and its value.
pub type Entry = (String, Vec<u8>);

/// Whether that program has written the store with this record of counters. Its format has the same number as today's.
#[must_use]
pub fn is_older(meta: &[u8]) -> bool {
    object(META, meta).is_ok_and(|meta| meta.get("format") == Some(&json!(1)) && !meta.contains_key("copy"))
}

/// The new values of the entries that change. `all` are all entries of the store.
///
/// # Errors
/// When one of them is damaged.
pub fn convert(all: &[Entry]) -> Result<Vec<Entry>> {
    let meta = all.iter().find(|(key, _)| key == META).ok_or_else(|| damaged("its counters are missing"))?;
    let mut meta = object(META, &meta.1)?;
    let mut last_id = meta.get("last_id").and_then(Value::as_u64).ok_or_else(|| damaged("its last id is missing"))?;
    let mut changed = Vec::new();
    for (key, value) in all {
        let record = match key.split('\0').next() {
            Some("server") => server(object(key, value)?),
            Some("account" | "closed") => {
                last_id += 1;
                account(object(key, value)?, last_id)
            }
            _ => continue,
        };
        changed.push((key.clone(), Value::from(record).to_string().into_bytes()));
    }
    meta.extend([("copy".into(), false.into()), ("last_id".into(), last_id.into())]);
    changed.push((META.into(), Value::from(meta).to_string().into_bytes()));
    Ok(changed)
}

/// A server has no key yet. It sends one with its first request, which the key of an account signs.
fn server(mut server: Map<String, Value>) -> Map<String, Value> {
    let refused = match server.remove("refused") {
        Some(Value::Object(mut twin)) => {
            twin.insert("why".into(), "it was refused before the upgrade of central".into());
            vec![twin]
        }
        _ => Vec::new(),
    };
    server.extend([("key".into(), Value::Null), ("chosen".into(), false.into()), ("refused".into(), json!(refused))]);
    server
}

fn account(mut account: Map<String, Value>, id: u64) -> Map<String, Value> {
    if let Some(Value::Object(line)) = account.get_mut("line") {
        // Zeros: the response before the last one is not known.
        line.insert("previous".into(), "00".repeat(32).into());
    }
    account.extend([("id".into(), id.into()), ("former_signers".into(), json!([]))]);
    account
}

fn object(key: &str, value: &[u8]) -> Result<Map<String, Value>> {
    serde_json::from_slice(value).map_err(|error| damaged(format!("the record {}: {error}", key.replace('\0', "/"))))
}
