//! Text in the encodings and with the line ends of any system.

use crate::{Unusable, kind, pem, typed};
use std::borrow::Cow;

/// The byte order mark.
pub const BOM: &str = "\u{feff}";

/// The same characters in UTF-8, without a byte order mark. Bytes that are not UTF-16 are not checked.
#[must_use]
pub fn utf8(bytes: &[u8]) -> Cow<'_, [u8]> {
    let (little, units) = match bytes {
        [0xff, 0xfe, rest @ ..] => (true, rest),
        [0xfe, 0xff, rest @ ..] => (false, rest),
        [1..=0xff, 0, 1..=0xff, 0, ..] => (true, bytes),
        [0, 1..=0xff, 0, 1..=0xff, ..] => (false, bytes),
        _ => return bytes.strip_prefix(BOM.as_bytes()).unwrap_or(bytes).into(),
    };
    let (pairs, odd) = units.as_chunks::<2>();
    let units = pairs.iter().map(|pair| if little { u16::from_le_bytes(*pair) } else { u16::from_be_bytes(*pair) });
    match char::decode_utf16(units).collect::<Result<String, _>>() {
        Ok(text) if odd.trim_ascii().is_empty() => text.into_bytes().into(),
        _ => bytes.into(),
    }
}

/// As [`utf8`], but refuses what is not text.
pub(crate) fn plain(bytes: &[u8]) -> Result<Cow<'_, [u8]>, Unusable> {
    kind::refuse_other_kinds(bytes)?;
    let text = utf8(bytes);
    if text.iter().any(|byte| *byte < b'\t') {
        let kind = if pem::is_der(bytes) { "a certificate or a key" } else { "not a text file" };
        return Err(Unusable::Kind { kind, advice: kind::OTHER });
    }
    Ok(text)
}

/// The [`clean`] text of a file.
///
/// # Errors
/// When it is another kind of file, or has an old code page: its letters could only be guessed.
pub fn decode(bytes: &[u8]) -> Result<String, Unusable> {
    let text = plain(bytes)?;
    let line = |at: usize| text[..at].split(|byte| *byte == b'\n').count();
    str::from_utf8(&text).map(clean).map_err(|error| Unusable::Encoding(line(error.valid_up_to())))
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
    const INCOMPLETE: Unusable = Unusable::Kind { kind: "an incomplete file", advice: "copy the whole file again" };
    // UTF-16 can be cut within a character.
    let whole_units = &bytes[..bytes.len() - bytes.len() % 2];
    match unwrapped(bytes) {
        Ok(text) if is_cut_short(&text) => Err(INCOMPLETE),
        Err(_) if unwrapped(whole_units).is_ok_and(|text| is_cut_short(&text)) => Err(INCOMPLETE),
        result => result,
    }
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

fn unwrapped(bytes: &[u8]) -> Result<String, Unusable> {
    let text = decode(bytes)?;
    if text.trim_start().starts_with("-----BEGIN") {
        return Err(Unusable::Kind { kind: "a certificate or a key", advice: kind::OTHER });
    }
    Ok(text.lines().map(|line| line.trim_start_matches(|c| c == '>' || typed::is_blank(c))).collect())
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
