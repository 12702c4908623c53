//! What a running site answers, as facts: JSON and metrics.

use super::commands::spellings;
use serde_json::Value;
use testkit::pins::{Facts, Site, assert_breaks, assert_grows};

/// A row is found again by each of these members that it has, whatever its place in the list and its new members.
const KEYS: &str = "id key accountId number time raised date name user tag license account";

/// Calls `leaf` with each value and its path. `row` gives the names of a row in a list.
fn walk(path: &str, value: &Value, row: fn(&Value) -> Vec<String>, leaf: &mut dyn FnMut(&str, &Value)) {
    leaf(path, value);
    match value {
        Value::Object(members) => members.iter().for_each(|(name, of)| walk(&format!("{path}.{name}"), of, row, leaf)),
        Value::Array(rows) => {
            for of in rows {
                row(of).iter().for_each(|name| walk(&format!("{path}[{name}]"), of, row, leaf));
            }
        }
        _ => {}
    }
}

/// The names in an answer, and their types.
pub fn names(of: &str, answer: &Value) -> Facts {
    let mut facts = Facts::new();
    walk(&format!("{of} "), answer, |_| vec![String::new()], &mut |path, value| {
        let kind = match value {
            Value::Null => None,
            Value::Bool(_) => Some("boolean"),
            Value::Number(_) => Some("number"),
            Value::String(_) => Some("string"),
            Value::Array(_) => Some("list"),
            Value::Object(_) => Some("object"),
        };
        facts.extend([path.trim_end().to_owned()].into_iter().chain(kind.map(|kind| format!("{path}: {kind}"))));
    });
    facts
}

/// The names in all that the commands of a site have printed, for each spelling of the command.
pub fn printed(site: &Site) -> Facts {
    let root = licraft::cli::definition();
    let mut facts = Facts::new();
    for (line, answer) in &site.printed {
        let mut command = &root;
        let mut paths = vec![String::new()];
        for inner in line.split(' ').map_while(|word| command.find_subcommand(word).inspect(|inner| command = inner)) {
            paths = paths.iter().flat_map(|path| spellings(inner).map(move |name| format!("{path} {name}"))).collect();
        }
        facts.extend(paths.iter().flat_map(|path| names(path.trim_start(), answer)));
    }
    facts
}

/// A new command must be part of the story before it is released.
pub fn assert_has_all_commands(site: &Site) {
    const WITHOUT_JSON: [&str; 7] = ["central serve", "central start", "check", "completion", "demo", "man", "node"];
    let root = licraft::cli::definition();
    let printed = printed(site);
    let mut pending = vec![(String::new(), &root)];
    let mut missing = Facts::new();
    while let Some((name, command)) = pending.pop() {
        pending.extend(command.get_subcommands().map(|inner| (format!("{name} {}", inner.get_name()), inner)));
        if !command.has_subcommands() && !printed.contains(name.trim()) {
            missing.insert(name.trim().to_owned());
        }
    }
    // It is another name for `ha status`.
    missing.remove("status");
    assert_eq!(Vec::from_iter(missing), WITHOUT_JSON, "story.txt must run each command that prints JSON");
}

/// The values in an answer.
pub fn values(of: &str, answer: &Value) -> Facts {
    let row = |row: &Value| {
        let keys: Vec<_> = KEYS.split(' ').filter_map(|key| row.get(key)).filter(|key| !key.is_null()).collect();
        // On a server, a license has a row for each virtual account.
        let place =
            row.get("virtualAccountId").filter(|_| row.get("purchased").is_some() && row.get("smartAccount").is_none());
        let name = |key: Option<&Value>| {
            let parts = key.into_iter().chain(place).map(|key| key.to_string().replace('"', ""));
            parts.collect::<Vec<_>>().join("/")
        };
        if keys.is_empty() { vec![name(None)] } else { keys.into_iter().map(|key| name(Some(key))).collect() }
    };
    let mut facts = Facts::new();
    walk(&format!("{of} "), answer, row, &mut |path, value| {
        if !value.is_object() && !value.is_array() {
            // With this word, the line would be a demand.
            facts.insert(format!("{path} = {value}").replace(" needs ", " needs\\u0020"));
        }
    });
    facts
}

/// The types of the metrics, and the labels of their series.
pub fn metrics(page: &str) -> Facts {
    let mut facts = Facts::new();
    for line in page.lines() {
        if let Some(typed) = line.strip_prefix("# TYPE ") {
            facts.insert(typed.replace(' ', ": "));
        } else if let Some((name, labels)) = line.split_once('{').filter(|_| !line.starts_with('#')) {
            let labels = labels.split("\",").map(|label| label.split('=').next().unwrap());
            facts.extend(labels.map(|label| format!("{name}: label {label}")));
        }
    }
    facts
}

#[test]
fn changed_json_is_noticed() {
    let after = |text: &str| names("list", &serde_json::from_str(text).unwrap());
    let before = after(r#"[{"id": 1, "due": null}]"#);
    assert_grows(&before, &after(r#"[{"id": 2, "due": "soon", "new": true}]"#));
    assert_breaks(&before, &after(r#"[{"id": 1}]"#), "gone: list [].due");
    assert_breaks(&before, &after(r#"[{"id": "1", "due": null}]"#), "gone: list [].id: number");
    assert_breaks(&before, &after(r#"{"rows": [{"id": 1, "due": null}]}"#), "gone: list : list");
}

#[test]
fn a_changed_metric_is_noticed() {
    let before = metrics("# TYPE a gauge\na{node=\"x\"} 1");
    assert_grows(&before, &metrics("# TYPE a gauge\na{new=\"y\",node=\"x\"} 2\n# TYPE b gauge\nb 1"));
    assert_breaks(&before, &metrics("# TYPE b gauge\nb{node=\"x\"} 1"), "gone: a: gauge");
    assert_breaks(&before, &metrics("# TYPE a counter\na{node=\"x\"} 1"), "gone: a: gauge");
    assert_breaks(&before, &metrics("# TYPE a gauge\na{host=\"x\"} 1"), "gone: a: label node");
}
