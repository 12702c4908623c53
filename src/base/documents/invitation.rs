//! One string with all that a server needs to get a customer's licenses from a vendor.

use crate::{VendorString, pasted, vendor_string};
use pki::ca;
use pki::registration::RegistrationCode;
use std::fmt;
use std::str::FromStr;

const SCHEME: &str = "licraft+invite://";
/// `licraft connect`, after the blanks are removed.
const COMMAND: &str = "licraftconnect";
const CONNECTION_SCHEMES: [&str; 2] = ["licraft://", "licraft+job://"];
/// Ends each text in the data. No URL, code or name has a control character.
const END: u8 = b'\n';

/// An invitation: `licraft+invite://HOST:PORT/DATA`. It is a secret, because it contains a registration code.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Invitation {
    pub vendor: VendorString,
    pub code: RegistrationCode,
    pub smart_account: String,
    pub virtual_account: String,
}

/// Why a text is not an invitation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvitationError {
    #[error("it is incomplete, or a character was changed; copy the whole invitation again")]
    Damaged,
    #[error("it is a vendor string, which has no registration code; ask the vendor for an invitation")]
    VendorString,
    #[error("it is a registration code, which does not name the vendor; ask the vendor for an invitation")]
    RegistrationCode,
    #[error("it is a connection string, which is for a product; an invitation starts with {SCHEME}")]
    ConnectionString,
    #[error("it does not start with {SCHEME}")]
    Unknown,
}

impl Invitation {
    #[must_use]
    pub fn new(vendor: VendorString, code: RegistrationCode, smart_account: &str, virtual_account: &str) -> Self {
        Self { vendor, code, smart_account: smart_account.to_owned(), virtual_account: virtual_account.to_owned() }
    }

    /// Shows a reader whose invitation it is. The exact URL is in the data, because a shell would expand the
    /// brackets of an IPv6 address.
    fn place(&self) -> String {
        let is_plain = |c: &char| c.is_ascii_alphanumeric() || ".:/-_".contains(*c);
        pasted::place(&self.vendor.url).chars().filter(is_plain).collect()
    }

    fn decode(after_scheme: &str) -> Option<Self> {
        let (place, data) = pasted::read(after_scheme)?;
        let mut parts = data.splitn(5, |byte| *byte == END);
        let mut text = || str::from_utf8(parts.next()?).ok();
        let url = format!("https://{}", text()?);
        let code = RegistrationCode::parse(text()?).ok()?;
        let smart_account = text()?;
        let virtual_account = text()?;
        let root = parts.next()?;
        ca::certificate_key(root).ok()?;
        let invitation = Self::new(VendorString::new(&url, root), code, smart_account, virtual_account);
        invitation.place().eq_ignore_ascii_case(place).then_some(invitation)
    }
}

impl InvitationError {
    /// What a text without the scheme is instead.
    fn of_other(text: &str) -> Self {
        let starts_with = |scheme: &str| pasted::after_scheme(scheme, text).is_some();
        if starts_with(vendor_string::SCHEME) {
            Self::VendorString
        } else if CONNECTION_SCHEMES.into_iter().any(starts_with) {
            Self::ConnectionString
        } else if RegistrationCode::parse(text).is_ok() {
            Self::RegistrationCode
        } else {
            Self::Unknown
        }
    }
}

impl fmt::Display for Invitation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let code = self.code.to_string();
        let mut data = Vec::new();
        for text in [pasted::place(&self.vendor.url), &code, &self.smart_account, &self.virtual_account] {
            data.extend(text.as_bytes());
            data.push(END);
        }
        data.extend(&self.vendor.root);
        formatter.write_str(&pasted::write(SCHEME, &self.place(), &data))
    }
}

impl FromStr for Invitation {
    type Err = InvitationError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        // The vendor sends a whole command, and the customer may paste all of it.
        let text = input::typed::token(text);
        let command = text.split_once(COMMAND).filter(|(before, _)| !before.contains("://"));
        let text = command.map_or(text.as_str(), |(_, argument)| argument);
        let rest = pasted::after_scheme(SCHEME, text).ok_or_else(|| InvitationError::of_other(text))?;
        Self::decode(&rest).ok_or(InvitationError::Damaged)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn example() -> Invitation {
        let root = ca::Authority::self_signed("Acme Vendor Root", 1, license::Millis(1 << 40)).unwrap();
        let vendor = VendorString::new("https://[fd00::1]:9444/my-central/", root.cert_der());
        Invitation::new(vendor, RegistrationCode::generate(), "Müller & O'Neil / $HOME", "R&D “West”")
    }

    #[test]
    fn an_invitation_survives_an_email_and_a_shell() {
        let invitation = example();
        let text = invitation.to_string();
        assert_eq!(input::shell::word(&text), text);
        let pasted = format!(" “<{}>”.\r\n", text.replace('-', "–").replace('A', "A\r\n  "));
        for pasted in [pasted, format!("licraft connect {text}"), format!("$ sudo licraft  connect\n'{text}'")] {
            assert_eq!(pasted.parse(), Ok(invitation.clone()));
        }
    }

    #[test]
    fn a_truncated_or_changed_invitation_is_refused() {
        let whole = example().to_string();
        for at in SCHEME.len()..whole.len() {
            let other = if whole[at..=at].eq_ignore_ascii_case("A") { 'Q' } else { 'A' };
            let changed = format!("{}{other}{}", &whole[..at], &whole[at + 1..]);
            assert_eq!(whole[..at].parse::<Invitation>(), Err(InvitationError::Damaged));
            assert_eq!(changed.parse::<Invitation>(), Err(InvitationError::Damaged));
        }
    }

    #[test]
    fn other_strings_are_recognized() {
        let Invitation { vendor, code, .. } = example();
        for (text, error) in [
            (vendor.to_string(), InvitationError::VendorString),
            (code.to_string(), InvitationError::RegistrationCode),
            ("licraft://token@licenses.example.com".to_owned(), InvitationError::ConnectionString),
            ("hello".to_owned(), InvitationError::Unknown),
        ] {
            assert_eq!(text.parse::<Invitation>(), Err(error));
        }
    }

    #[test]
    fn debug_hides_the_code() {
        let invitation = example();
        assert!(!format!("{invitation:?}").contains(&invitation.code.to_string()));
    }
}
