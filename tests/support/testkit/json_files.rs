//! Checks types that are stored as JSON.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Checks that `T` can read `first`, and `first` with new fields of a later version. `first` is a file of the first
/// version, which must be readable for ever: do not change it.
pub fn readable<T: Serialize + DeserializeOwned>(first: &str) {
    let later = first.replace("{\"", "{\"new\":[0],\"");
    for file in [first, &later] {
        let read: T = serde_json::from_str(file).unwrap_or_else(|error| panic!("{error}: {file}"));
        let (read, first) = (serde_json::to_value(read).unwrap(), serde_json::from_str(first).unwrap());
        assert!(contains(&read, &first), "{read} does not have everything from {first}");
    }
}

fn contains(all: &Value, part: &Value) -> bool {
    match (all, part) {
        (Value::Object(all), Value::Object(part)) => {
            part.iter().all(|(name, part)| all.get(name).is_some_and(|all| contains(all, part)))
        }
        (Value::Array(all), Value::Array(part)) => {
            all.len() == part.len() && all.iter().zip(part).all(|(all, part)| contains(all, part))
        }
        _ => all == part,
    }
}
