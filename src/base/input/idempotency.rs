//! The `Idempotency-Key` header. Some clients send the key bare, others as a quoted string (RFC 8941, section 3.3.3).

/// The key in a header value. A value that is not a quoted key is the key itself.
#[must_use]
pub fn key(header: &str) -> String {
    unquoted(header).filter(|key| !key.is_empty() && key.trim() == key.as_str()).unwrap_or_else(|| header.to_owned())
}

/// The names under which a response may be stored. Earlier releases stored the header value as it came.
#[must_use]
pub fn spellings(header: &str) -> [String; 2] {
    let key = key(header);
    let other = if key == header { format!("\"{}\"", key.replace('\\', r"\\").replace('"', "\\\"")) } else { key };
    [header.to_owned(), other]
}

fn unquoted(header: &str) -> Option<String> {
    let mut chars = header.strip_prefix('"')?.strip_suffix('"')?.chars();
    let mut key = String::new();
    while let Some(c) = chars.next() {
        key.push(match c {
            '\\' => chars.next().filter(|escaped| matches!(escaped, '\\' | '"'))?,
            '"' => return None,
            _ => c,
        });
    }
    Some(key)
}
