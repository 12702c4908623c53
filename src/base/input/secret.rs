//! Passwords, passphrases and keys in files.

use crate::{Unusable, text, typed};
use zeroize::Zeroizing;

/// A larger file is something else.
pub const MAX_FILE: usize = 4 * 1024;

/// A passphrase without the blanks around it. It can have several lines, as from `openssl rand -base64 64`.
///
/// # Errors
/// When the file is not text.
pub fn phrase(bytes: &[u8]) -> Result<Zeroizing<String>, Unusable> {
    let text = Zeroizing::new(text::decode(bytes)?);
    Ok(Zeroizing::new(typed::trim(&text).to_owned()))
}

/// A password or a key without the blanks around it.
///
/// # Errors
/// When the file is not one line of text.
pub fn line(bytes: &[u8]) -> Result<Zeroizing<String>, Unusable> {
    let secret = phrase(bytes)?;
    match secret.lines().filter(|line| !line.is_empty()).count() {
        0 | 1 => Ok(secret),
        lines => Err(Unusable::Lines(lines)),
    }
}

/// All of a file but its last line end, to open something with its [`spellings`]. Release 0.1 locked with this.
///
/// # Errors
/// When the file is not text.
pub fn verbatim(bytes: &[u8]) -> Result<Zeroizing<String>, Unusable> {
    let Ok(text) = str::from_utf8(bytes) else { return phrase(bytes) };
    let text = text.strip_suffix('\n').unwrap_or(text);
    Ok(Zeroizing::new(text.strip_suffix('\r').unwrap_or(text).to_owned()))
}

/// What a file may have been locked with: the secret as given, the clean one, and that with what editors add unseen.
#[must_use]
pub fn spellings(given: &str) -> Vec<Zeroizing<String>> {
    let mut all = vec![Zeroizing::new(given.to_owned())];
    if let Ok(clean) = phrase(given.as_bytes()) {
        let around = [("", ""), (text::BOM, ""), ("", "\n"), ("", "\r\n")];
        let others = around.map(|(before, after)| Zeroizing::new([before, clean.as_str(), after].concat()));
        all.extend(others.into_iter().filter(|other| other.as_str() != given));
    }
    all
}
