//! Values that people type, or paste from a mail, a document or a dialog.

/// Characters without a shape: soft hyphen, joiners, marks of direction, and the end mark of DOS.
pub(crate) fn is_invisible(c: char) -> bool {
    matches!(c, '\u{1a}' | '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{180e}' | '\u{feff}')
        || matches!(c, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{206f}')
}

pub(crate) fn is_blank(c: char) -> bool {
    c.is_whitespace() || is_invisible(c)
}

/// What word processors make of `-`.
pub(crate) fn is_dash(c: char) -> bool {
    matches!(c, '\u{2010}'..='\u{2015}' | '\u{2212}')
}

fn is_quote(c: char) -> bool {
    matches!(c, '"' | '\'' | '`' | '<' | '>' | '«' | '»' | '\u{2018}'..='\u{201f}')
}

/// Names the first character that looks like ASCII or like nothing, as web pages and word processors write them.
#[must_use]
pub fn lookalike(text: &str) -> Option<String> {
    text.chars().filter(|c| !c.is_ascii()).find_map(|c| {
        let name = match c {
            '\u{a0}' | '\u{202f}' => "a no-break space",
            _ if c.is_whitespace() => "a typographic space",
            _ if is_invisible(c) => "an invisible character",
            _ if is_dash(c) => "a typographic dash",
            _ if is_quote(c) => "a typographic quote",
            _ => return None,
        };
        Some(format!("{name} (U+{:04X})", u32::from(c)))
    })
}

/// Without spaces and invisible characters at its ends.
#[must_use]
pub fn trim(text: &str) -> &str {
    text.trim_matches(is_blank)
}

/// Without blanks and quotes. Case and dashes are a part of a token.
#[must_use]
pub fn token(text: &str) -> String {
    text.chars().filter(|c| !is_blank(*c) && !is_quote(*c)).map(|c| if is_dash(c) { '-' } else { c }).collect()
}

/// Only the digits of a code, in lower case.
#[must_use]
pub fn code(text: &str) -> String {
    token(text).replace(['-', ':'], "").to_ascii_lowercase()
}

/// A SHA-256 in hexadecimal digits, as licraft, OpenSSL, keytool or Windows show it.
#[must_use]
pub fn fingerprint(text: &str) -> Option<[u8; 32]> {
    let code = code(text);
    let digits = code.trim_start_matches("sha256").trim_start_matches("fingerprint").trim_start_matches('=');
    hex::FromHex::from_hex(digits).ok()
}

/// Fingerprints with commas or semicolons between them.
#[must_use]
pub fn fingerprints(text: &str) -> Option<Vec<[u8; 32]>> {
    text.split([',', ';']).map(fingerprint).collect()
}
