//! Compares what the old program showed with what the present one shows. Every old value must be there.

use serde_json::Value;

/// The words of events, alerts and the audit log.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Words {
    Then,
    /// Some were made again from the log, in today's words.
    Today,
}

/// Command, old name, and the present one if it is not the old one in camelCase. Empty: it is not compared, because it
/// has another shape, or is something that the conversion changes.
const NAMES: &[(&str, &str, &str)] = &[
    ("account list", "account_status", "status"),
    ("account list", "instances", "productInstances"),
    ("va list", "virtual_account", "name"),
    ("va list", "instances", "productInstances"),
    ("instance", "sn", "serialNumber"),
    ("instance", "status", "inCompliance"),
    ("user list", "user", "name"),
    ("user list", "status", "disabled"),
    ("user list", "code", "secondFactor"),
    ("user list", "places", ""),
    ("user list", "sessions", ""),
    ("admin-identity list", "status", "expired"),
    ("event list", "seq", "number"),
    ("audit export", "seq", "number"),
    ("audit export", "at_ms", ""),
    ("alert list", "due", "actionDue"),
    ("settings get", "setting", "key"),
    ("settings get", "description", ""),
    ("sync status", "name", "account"),
    ("sync status", "last_synchronization", "lastSuccess"),
    ("sync status", "synchronization_due", "due"),
    ("sync status", "reason", "lastFailureReason"),
    ("sync status", "next_synchronization", "next"),
    ("sync status", "alerts", ""),
    ("sync status", "sequence", ""),
    ("sync status", "outstanding", ""),
    ("cert show", "browser_names", "browsers/names"),
    ("cert show", "browser_expires", "browsers/expires"),
    ("cert show", "browser_imported", "browsers/imported"),
    ("cert show", "browsers_see", ""),
    ("cert show", "names", ""),
    ("cert show", "pending_common_name", ""),
    ("cert show", "pending_names", ""),
    ("cert show", "pending_since", ""),
    ("backup verify", "version", ""),
];

/// Lists that the conversion adds to.
const GROWING: [&str; 7] = [
    "alert list --history",
    "event list",
    "audit export",
    "server events",
    "ha history",
    "settings get",
    "license usage",
];

/// `shown` has the old output by command. `show` returns the present one.
pub fn compare(shown: &Value, words: Words, show: impl Fn(&str) -> Value) {
    let mut faults = Vec::new();
    for (command, old) in shown.as_object().unwrap() {
        let rows = |value: &Value| value.as_array().cloned().unwrap_or_else(|| vec![value.clone()]);
        let (mut old, new) = (rows(old), rows(&show(&command.replace("va list", "virtual-account list"))));
        old.retain(|row| !is_gone(command, row));
        if old.len() != new.len() && !GROWING.iter().any(|list| command.starts_with(list)) {
            faults.push(format!("{command}: {} rows, then {}", old.len(), new.len()));
        }
        for row in &old {
            let nearest = new.iter().map(|new| differences(command, words, row, new)).min_by_key(Vec::len);
            if nearest.as_ref().is_none_or(|differences| !differences.is_empty()) {
                faults.push(format!("{command}: {row}: {nearest:?}"));
            }
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

/// Three settings are gone, `sync status` lists only registered accounts, and the alert for a term of one month comes
/// only in its last days.
fn is_gone(command: &str, row: &Value) -> bool {
    match command {
        "settings get" => {
            ["heartbeat-ms", "election-min-ms", "election-max-ms"].iter().any(|key| row["setting"] == *key)
        }
        "alert list" => row["source"] == "TEST/Default/PLUS" && row["kind"] == "licenses-expiring",
        "sync status" => row["last_synchronization"].is_null(),
        _ => false,
    }
}

fn differences(command: &str, words: Words, old: &Value, new: &Value) -> Vec<String> {
    let mut found = Vec::new();
    for (name, value) in old.as_object().unwrap() {
        let renamed = NAMES.iter().find(|(of, old, _)| command.starts_with(of) && old == name);
        let present = match renamed {
            Some((.., present)) => (*present).to_owned(),
            None if command == "account list" && name == "account" && new.get("account").is_none() => "name".into(),
            None => camel_case(name),
        };
        // Central's list of users has kept its names.
        let now = new.pointer(&format!("/{present}")).or(new.get(name)).unwrap_or(&Value::Null);
        // Open alerts about pools get today's words with the data format version.
        let is_reworded = words == Words::Today || command.starts_with("alert list");
        let worded = is_reworded && ["message", "action", "detail", "hash"].contains(&name.as_str());
        // The end of a term can now come before the regular time.
        let is_earlier = name == "next_synchronization" && now.is_string() && now.as_str() < value.as_str();
        // Today's history keeps the name of a deleted account.
        let is_remembered = words == Words::Today && command == "event list" && name == "account" && value.is_null();
        if !present.is_empty()
            && !is_earlier
            && !is_remembered
            && !(worded && (command != "audit export" || name != "action"))
            && !same(command, words, value, now)
        {
            found.push(format!("{name} is {now}"));
        }
    }
    found
}

fn same(command: &str, words: Words, old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Object(_), Value::Object(_)) => differences(command, words, old, new).is_empty(),
        (Value::Array(old), Value::Array(new)) => {
            old.len() == new.len() && old.iter().zip(new).all(|(old, new)| same(command, words, old, new))
        }
        (Value::Number(millis), Value::String(time)) if time.ends_with('Z') => {
            time.parse().ok().map(jiff::Timestamp::as_millisecond) == millis.as_i64()
        }
        _ => plain(old) == plain(new),
    }
}

/// A value without the ways in which only its spelling has changed.
fn plain(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::Array(values) => values.iter().map(plain).collect::<Vec<_>>().join(", "),
        Value::String(text) => match (text.as_str(), text.parse::<jiff::Timestamp>()) {
            (_, Ok(time)) => time.to_string(),
            ("In Compliance" | "in-compliance" | "disabled" | "asked for", _) => "true".into(),
            ("Out Of Compliance" | "out-of-compliance" | "enabled" | "not asked for" | "valid", _) => "false".into(),
            ("Insufficient Licenses", _) => "false".into(),
            (udi, _) if udi.starts_with("UDI_PID:") => udi.trim_end_matches(';').into(),
            // The default has changed.
            ("on Sundays at 02:00 UTC", _) => "daily at 02:00 UTC".into(),
            ("unlimited", _) => "0".into(),
            _ => text.clone(),
        },
        other => other.to_string(),
    }
}

fn camel_case(name: &str) -> String {
    let mut parts = name.split('_');
    let first = parts.next().unwrap().to_owned();
    parts.fold(first, |name, part| name + &part[..1].to_uppercase() + &part[1..])
}
