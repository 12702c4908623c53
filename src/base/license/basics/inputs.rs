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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::basics::Millis;
    use crate::basics::Reason;

    #[test]
    fn names_are_short_printable_and_without_separators() {
        for good in ["a", "TEST 1", "Zürich", &"x".repeat(MAX_NAME)] {
            assert!(name("name", good).is_ok(), "{good}");
        }
        for bad in ["", " a", "a ", "a/b", "a\nb", "a\0", &"x".repeat(MAX_NAME + 1)] {
            assert_eq!(name("name", bad).unwrap_err().reason, Reason::Invalid, "{bad:?}");
        }
    }

    #[test]
    fn days_have_one_spelling_and_end_with_the_year_9999() {
        for good in ["0000-01-01", "2028-02-29", "9999-12-31"] {
            assert!(day("day", good).is_ok(), "{good}");
        }
        for bad in ["2030-02-29", "2030-1-01", "20300101", "2030-01-01T00:00", "-000001-01-01", "+002030-01-01"] {
            assert!(day("day", bad).is_err(), "{bad}");
        }
        let days = [0, Millis::DAY - 1, Millis::DAY, 253_402_300_799_999, u64::MAX].map(|at| Millis(at).day());
        assert_eq!(days, ["1970-01-01", "1970-01-01", "1970-01-02", "9999-12-31", "9999-12-31"]);
    }

    #[test]
    fn texts_are_cut_between_characters() {
        assert_eq!((cut("abc", 2), cut("aü", 2), cut("ab", 9)), ("ab", "a", "ab"));
    }
}
