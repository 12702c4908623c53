//! One string with all that a server needs to know about a vendor.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use pki::{ca, sha256};
use std::fmt;
use std::str::FromStr;

const SCHEME: &str = "licraft+vendor://";
/// The bytes of the root's SHA-256 that follow it. A certificate with a changed character can still be parsed.
const CHECKSUM: usize = 4;

/// A vendor string: `licraft+vendor://HOST:PORT/ROOT`. It is no secret. It contains the root itself, so it also works
/// on an air-gapped server.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct VendorString {
    /// The `https` URL of central.
    pub url: String,
    /// The vendor's root certificate, as DER.
    pub root: Vec<u8>,
}

impl VendorString {
    #[must_use]
    pub fn new(url: &str, root: &[u8]) -> Self {
        Self { url: url.trim_end_matches('/').to_owned(), root: root.to_vec() }
    }
}

impl fmt::Display for VendorString {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = self.url.split_once("://").map_or(&*self.url, |(_, place)| place);
        let root = B64.encode([&self.root, &sha256(&self.root)[..CHECKSUM]].concat());
        write!(formatter, "{SCHEME}{place}/{root}")
    }
}

impl FromStr for VendorString {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const DAMAGED: &str = "it is incomplete, or a character was changed";
        let text = input::typed::token(text);
        // Mail programs put angle brackets around a URL, and a sentence may end after it.
        let text = text.trim_matches(['<', '>', '.']);
        let rest = match text.split_at_checked(SCHEME.len()) {
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case(SCHEME) => rest,
            _ => return Err("it does not start with licraft+vendor://"),
        };
        let (place, encoded) = rest.rsplit_once('/').ok_or(DAMAGED)?;
        let bytes = B64.decode(encoded).map_err(|_| DAMAGED)?;
        let (root, checksum) = bytes.split_last_chunk::<CHECKSUM>().ok_or(DAMAGED)?;
        if !sha256(root).starts_with(checksum) || ca::certificate_key(root).is_err() {
            return Err(DAMAGED);
        }
        Ok(Self::new(&format!("https://{place}"), root))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn example() -> VendorString {
        let root = ca::Authority::self_signed("Acme Vendor Root", 1, license::Millis(1 << 40)).unwrap();
        VendorString::new("https://[fd00::1]:9444/my-central/", root.cert_der())
    }

    #[test]
    fn a_string_survives_an_email() {
        let string = example();
        let pasted = format!(" “<{}>”.\r\n", string.to_string().replace('-', "–").replace('A', "A\r\n  "));
        assert_eq!(pasted.parse(), Ok(string));
    }

    #[test]
    fn a_truncated_or_changed_root_is_refused() {
        let whole = example().to_string();
        for at in whole.rfind('/').unwrap()..whole.len() {
            let other = if &whole[at..=at] == "A" { 'Q' } else { 'A' };
            assert!(whole[..at].parse::<VendorString>().is_err());
            assert!(format!("{}{other}{}", &whole[..at], &whole[at + 1..]).parse::<VendorString>().is_err());
        }
    }
}
