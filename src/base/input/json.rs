//! Limits JSON that is read into a tree, where each value takes up to 600 bytes, however short it is.

/// The longest list in a request has 20,000 members of a group.
pub const MAX_VALUES: usize = 100_000;

/// Whether a text has more than [`MAX_VALUES`] values. It need not be valid.
#[must_use]
pub fn has_too_many_values(json: &[u8]) -> bool {
    let mut bytes = json.iter();
    let mut values = 0;
    let mut in_string = false;
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' if in_string => _ = bytes.next(),
            b'"' => in_string = !in_string,
            b',' | b'[' | b'{' if !in_string => values += 1,
            _ => {}
        }
    }
    values > MAX_VALUES
}
