//! Text in Unicode, with the line ends of any system.

use crate::{Unusable, typed};
use encoding_rs::{Encoding, UTF_8};
use std::borrow::Cow;

/// The byte order mark.
pub const BOM: &str = "\u{feff}";

/// The characters of a file, in the encoding that its byte order mark names, or else in `encoding`.
///
/// # Errors
/// When it is not text, or not valid in that encoding.
pub fn in_encoding<'a>(bytes: &'a [u8], encoding: &'static Encoding) -> Result<Cow<'a, str>, Unusable> {
    let (text, _, is_malformed) = encoding.decode(bytes);
    refuse_binary(&text)?;
    if is_malformed {
        let valid = text.chars().take_while(|c| *c != char::REPLACEMENT_CHARACTER);
        return Err(Unusable::Encoding(1 + valid.filter(|c| *c == '\n').count()));
    }
    Ok(text)
}

/// The characters of a file in UTF-8, or in UTF-16 with a byte order mark.
///
/// # Errors
/// When it is not text, or has a legacy code page: its letters could only be guessed.
pub fn unicode(bytes: &[u8]) -> Result<Cow<'_, str>, Unusable> {
    in_encoding(bytes, UTF_8)
}

/// As [`unicode`], with U+FFFD for what is invalid. It is for finding ASCII among remarks in any encoding.
///
/// # Errors
/// When it is not text.
pub fn lossy(bytes: &[u8]) -> Result<Cow<'_, str>, Unusable> {
    let (text, ..) = UTF_8.decode(bytes);
    refuse_binary(&text)?;
    Ok(text)
}

/// A binary file, or UTF-16 without its mark, can be valid UTF-8.
fn refuse_binary(text: &str) -> Result<(), Unusable> {
    if text.bytes().any(|byte| byte < b'\t') { Err(Unusable::NotText) } else { Ok(()) }
}

/// The [`clean`] text of a file.
///
/// # Errors
/// As [`unicode`].
pub fn decode(bytes: &[u8]) -> Result<String, Unusable> {
    Ok(clean(&unicode(bytes)?))
}

/// With LF between the lines, and without blanks at the end of a line or of the text. Lines keep their numbers.
#[must_use]
pub fn clean(text: &str) -> String {
    let mut clean = String::with_capacity(text.len() + 1);
    for line in text.split('\n').flat_map(|line| line.trim_end_matches('\r').split('\r')) {
        // Files that were joined have a mark at the start of each.
        clean.push_str(line.trim_start_matches(BOM).trim_end_matches(typed::is_blank));
        clean.push('\n');
    }
    clean.truncate(clean.trim_end().len());
    clean
}

/// A signed file, without the line breaks and the `>` of a mail program.
///
/// # Errors
/// As [`decode`], or when its end is missing.
pub fn signed(bytes: &[u8]) -> Result<String, Unusable> {
    let text = decode(bytes)?;
    if text.trim_start().starts_with("-----BEGIN") {
        return Err(Unusable::Kind { kind: "a certificate or a key", advice: "check that it is the right file" });
    }
    let text: String = text.lines().map(|line| line.trim_start_matches(|c| c == '>' || typed::is_blank(c))).collect();
    if is_cut_short(&text) {
        return Err(Unusable::Kind { kind: "an incomplete file", advice: "copy the whole file again" });
    }
    Ok(text)
}

/// Whether the text begins a JSON object that never ends.
fn is_cut_short(text: &str) -> bool {
    let Some(rest) = text.strip_prefix('{') else { return false };
    let mut bytes = rest.bytes();
    let mut depth = 1_usize;
    let mut in_string = false;
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => in_string = !in_string,
            _ if in_string => {}
            b'{' => depth += 1,
            b'}' if depth == 1 => return false,
            b'}' => depth -= 1,
            _ => {}
        }
    }
    true
}

/// The most results of [`spellings`].
pub const MAX_SPELLINGS: usize = 7;

/// The file itself, and then what it may have been before it got other line ends or another encoding.
#[must_use]
pub fn spellings(bytes: &[u8]) -> Vec<Vec<u8>> {
    let mut texts = Vec::new();
    if !bytes.contains(&0) {
        texts.push(bytes.to_vec());
    }
    if let Ok(text) = decode(bytes) {
        texts.extend(["\n", ""].map(|end| [text.trim_start_matches('\n'), end].concat().into_bytes()));
    }
    let mut all = vec![bytes.to_vec()];
    for text in &texts {
        for end in ["\n", "\r\n"] {
            let spelling = with_line_ends(text, end);
            if !all.contains(&spelling) {
                all.push(spelling);
            }
        }
    }
    all
}

fn with_line_ends(text: &[u8], end: &str) -> Vec<u8> {
    let mut joined = Vec::with_capacity(text.len() + end.len());
    for line in text.split(|byte| *byte == b'\n') {
        joined.extend_from_slice(line.strip_suffix(b"\r").unwrap_or(line));
        joined.extend_from_slice(end.as_bytes());
    }
    joined.truncate(joined.len() - end.len());
    joined.shrink_to_fit();
    joined
}
