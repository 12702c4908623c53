//! Checks of the values in commands. They are the same on every replica.

use super::{MAX_BLOB, MAX_CHAIN, MAX_NAME, RESERVED_ACTORS, Refusal, invalid};

/// `text` with at most `max` bytes, cut between characters.
pub fn cut(text: &str, max: usize) -> &str {
    &text[..text.floor_char_boundary(max)]
}

/// Checks a text for people: one line with at most `max` bytes.
pub fn text(what: &str, text: &str, max: usize) -> Result<(), Refusal> {
    if text.len() > max {
        return Err(invalid(format!("The {what} is {} bytes long; at most {max} are allowed.", text.len())));
    }
    if text.chars().any(char::is_control) {
        return Err(invalid(format!("The {what} contains a control character; use printable ones only.")));
    }
    Ok(())
}

/// Checks a name. It also cannot be empty, have spaces at its ends, or contain `/`, which separates names in paths.
pub fn name(what: &str, name: &str) -> Result<(), Refusal> {
    text(what, name, MAX_NAME)?;
    if name.is_empty() || name.trim() != name || name.contains('/') {
        return Err(invalid(format!("The {what} must not be empty, begin or end with a space, or contain \"/\".")));
    }
    if matches!(name, "." | "..") {
        return Err(invalid(format!("The {what} must not be \"{name}\", because browsers remove it from an address.")));
    }
    Ok(())
}

pub fn blob(what: &str, bytes: &[u8]) -> Result<(), Refusal> {
    if bytes.is_empty() || bytes.len() > MAX_BLOB {
        return Err(invalid(format!("The {what} has {} bytes; it must have 1 to {MAX_BLOB}.", bytes.len())));
    }
    Ok(())
}

pub fn chain(certificates: &[Vec<u8>]) -> Result<(), Refusal> {
    if certificates.len() > MAX_CHAIN {
        return Err(invalid(format!("The chain has {} certificates; at most {MAX_CHAIN}.", certificates.len())));
    }
    certificates.iter().try_for_each(|c| blob("certificate", c))
}

/// Checks the name of an actor. Names that stand for the server's own work in events and the audit log are reserved.
pub fn person(what: &str, person: &str) -> Result<(), Refusal> {
    name(what, person)?;
    if RESERVED_ACTORS.contains(&person) {
        return Err(invalid(format!("The name \"{person}\" is reserved for the server itself; choose another name.")));
    }
    Ok(())
}

/// Days in this form compare like texts.
pub fn day(what: &str, text: &str) -> Result<(), Refusal> {
    let day = text.parse::<jiff::civil::Date>().ok().filter(|day| day.year() >= 0 && day.to_string() == text);
    day.map(drop).ok_or_else(|| invalid(format!("The {what} is no day; write it like 2030-12-31.")))
}
