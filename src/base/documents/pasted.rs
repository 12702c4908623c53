//! The form of the strings that a vendor sends by mail: `SCHEME://PLACE/DATA`, with a checksum at the end of the data.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use pki::sha256;

/// The bytes of the data's SHA-256 that follow it. A certificate with a changed character can still be parsed.
const CHECKSUM: usize = 4;

pub fn write(scheme: &str, place: &str, data: &[u8]) -> String {
    format!("{scheme}{place}/{}", B64.encode([data, &sha256(data)[..CHECKSUM]].concat()))
}

/// The URL without its scheme.
pub fn place(url: &str) -> &str {
    url.split_once("://").map_or(url, |(_, place)| place)
}

/// What follows the scheme, or `None` if the text does not start with it.
pub fn after_scheme(scheme: &str, text: &str) -> Option<String> {
    let text = input::typed::token(text);
    // Mail programs put angle brackets around a URL, and a sentence may end after it.
    let (start, rest) = text.trim_matches(['<', '>', '.']).split_at_checked(scheme.len())?;
    start.eq_ignore_ascii_case(scheme).then(|| rest.to_owned())
}

/// The place and the data, or `None` if the data is damaged.
pub fn read(after_scheme: &str) -> Option<(&str, Vec<u8>)> {
    let (place, encoded) = after_scheme.rsplit_once('/')?;
    let bytes = B64.decode(encoded).ok()?;
    let (data, checksum) = bytes.split_last_chunk::<CHECKSUM>()?;
    sha256(data).starts_with(checksum).then(|| (place, data.to_vec()))
}
