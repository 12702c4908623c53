//! An exported audit log. Its entries and their hashes are the same as today.

use serde_json::Value;

/// Gives a line today's names. Returns its time in milliseconds, which is the one that its hash covers. `None` if a
/// later version has written the line.
pub fn line(line: &mut Value) -> Option<u64> {
    let members = line.as_object_mut().filter(|members| !members.contains_key("number"))?;
    let number = members.remove("seq")?;
    members.insert("number".into(), number);
    members.remove("at_ms")?.as_u64()
}
