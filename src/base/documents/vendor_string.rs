//! One string with all that a server needs to know about a vendor.

use crate::pasted;
use pki::ca;
use std::fmt;
use std::str::FromStr;

pub(crate) const SCHEME: &str = "licraft+vendor://";

/// A vendor string: `licraft+vendor://HOST:PORT/ROOT`. It is no secret. It contains the root itself, so it also works
/// on an air-gapped server.
#[derive(Clone, Debug, PartialEq, Eq)]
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
        formatter.write_str(&pasted::write(SCHEME, pasted::place(&self.url), &self.root))
    }
}

impl FromStr for VendorString {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const DAMAGED: &str = "it is incomplete, or a character was changed";
        let rest = pasted::after_scheme(SCHEME, text).into_iter().next();
        let rest = rest.ok_or("it does not start with licraft+vendor://")?;
        let (place, root) = pasted::read(&rest).ok_or(DAMAGED)?;
        ca::certificate_key(&root).map_err(|_| DAMAGED)?;
        Ok(Self::new(&format!("https://{place}"), &root))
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
            // The first bit of a digit is data, even in the last one.
            let other = if ('A'..='f').contains(&char::from(whole.as_bytes()[at])) { 'w' } else { 'A' };
            assert!(whole[..at].parse::<VendorString>().is_err());
            assert!(format!("{}{other}{}", &whole[..at], &whole[at + 1..]).parse::<VendorString>().is_err());
        }
    }
}
