//! One string with all that a server needs to get a customer's licenses from a vendor.
//!
//! Its data is the byte [`SHORT`], the SHA-256 of the vendor root, the code, and the texts. Releases 0.6.0 and 0.7.0 have
//! also issued a long form, which has the texts and then the whole root. That form is only read.

use crate::{VendorString, pasted, vendor_string};
use pki::registration::RegistrationCode;
use pki::{ca, sha256};
use std::fmt;
use std::str::FromStr;

const SCHEME: &str = "licraft+invite://";
const CONNECTION_SCHEMES: [&str; 2] = ["licraft://", "licraft+job://"];
/// Separates the texts in the data. No URL, code or name has a control character.
const END: u8 = b'\n';
/// The long form begins with a URL, so never with this byte.
const SHORT: u8 = 1;
/// The short form has the URL only in its place, so this many bytes of its hash protect it.
const PLACE_CHECK: usize = 2;

/// An invitation: `licraft+invite://HOST:PORT/DATA`. It is a secret, because it contains a registration code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invitation {
    /// The `https` URL of central.
    pub url: String,
    /// The SHA-256 of the vendor root.
    pub root_hash: [u8; 32],
    /// The vendor root as DER. Only the long form has it.
    pub root: Option<Vec<u8>>,
    pub code: RegistrationCode,
    pub smart_account: String,
    pub virtual_account: String,
}

/// Why a text is not an invitation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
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
    #[error("it contains several different invitations; copy only the one for this server")]
    Several,
}

impl Invitation {
    #[must_use]
    pub fn new(vendor: VendorString, code: RegistrationCode, smart_account: &str, virtual_account: &str) -> Self {
        Self {
            url: vendor.url,
            root_hash: sha256(&vendor.root),
            root: None,
            code,
            smart_account: smart_account.to_owned(),
            virtual_account: virtual_account.to_owned(),
        }
    }

    /// Shows a reader whose invitation it is. It lacks the brackets of an IPv6 address, which a shell would expand.
    fn place(&self) -> String {
        let is_plain = |c: &char| c.is_ascii_alphanumeric() || ".:/-_".contains(*c);
        pasted::place(&self.url).chars().filter(is_plain).collect()
    }

    fn encode(&self) -> Vec<u8> {
        let exact_place = pasted::place(&self.url);
        let place = self.place();
        let mut texts = vec![self.smart_account.as_str(), &self.virtual_account];
        if exact_place != place.to_ascii_lowercase() {
            texts.push(exact_place);
        }
        [&[SHORT][..], &self.root_hash, self.code.as_bytes(), &place_check(&place), texts.join("\n").as_bytes()]
            .concat()
    }

    fn decode(after_scheme: &str) -> Option<Self> {
        let (place, data) = pasted::read(after_scheme)?;
        let invitation = match data.split_first()? {
            (&SHORT, data) => Self::decode_short(place, data)?,
            _ => Self::decode_long(&data)?,
        };
        invitation.place().eq_ignore_ascii_case(place).then_some(invitation)
    }

    fn decode_short(place: &str, data: &[u8]) -> Option<Self> {
        let (root_hash, data) = data.split_first_chunk()?;
        let (code, data) = data.split_first_chunk()?;
        let mut texts = str::from_utf8(data.strip_prefix(&place_check(place))?).ok()?.split(char::from(END));
        let smart_account = texts.next()?.to_owned();
        let virtual_account = texts.next()?.to_owned();
        let url = format!("https://{}", texts.next().unwrap_or(&place.to_ascii_lowercase()));
        let code = RegistrationCode::from_bytes(*code);
        Some(Self { url, root_hash: *root_hash, root: None, code, smart_account, virtual_account })
    }

    fn decode_long(data: &[u8]) -> Option<Self> {
        let mut parts = data.splitn(5, |byte| *byte == END);
        let mut text = || str::from_utf8(parts.next()?).ok();
        let url = format!("https://{}", text()?);
        let code = RegistrationCode::parse(text()?).ok()?;
        let smart_account = text()?;
        let virtual_account = text()?;
        let root = parts.next()?;
        ca::certificate_key(root).ok()?;
        let invitation = Self::new(VendorString::new(&url, root), code, smart_account, virtual_account);
        Some(Self { root: Some(root.to_vec()), ..invitation })
    }
}

fn place_check(place: &str) -> [u8; PLACE_CHECK] {
    let [first, second, ..] = sha256(place.to_ascii_lowercase().as_bytes());
    [first, second]
}

impl InvitationError {
    /// What a text without the scheme is instead.
    fn of_other(text: &str) -> Self {
        let has = |scheme: &str| !pasted::after_scheme(scheme, text).is_empty();
        if has(vendor_string::SCHEME) {
            Self::VendorString
        } else if CONNECTION_SCHEMES.into_iter().any(has) {
            Self::ConnectionString
        } else if RegistrationCode::parse(&input::typed::token(text)).is_ok() {
            Self::RegistrationCode
        } else {
            Self::Unknown
        }
    }
}

impl fmt::Display for Invitation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&pasted::write(SCHEME, &self.place(), &self.encode()))
    }
}

impl FromStr for Invitation {
    type Err = InvitationError;

    /// Finds the invitation in a text, such as the vendor's whole mail.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let candidates = pasted::after_scheme(SCHEME, text);
        if candidates.is_empty() {
            return Err(InvitationError::of_other(text));
        }
        let mut found = candidates.iter().filter_map(|candidate| Self::decode(candidate));
        let first = found.next().ok_or(InvitationError::Damaged)?;
        if found.any(|other| other.to_string() != first.to_string()) {
            return Err(InvitationError::Several);
        }
        Ok(first)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One invitation in both forms, from the binary of release 0.7.0.
    const SHORT_OF_0_7: &str = "\
        licraft+invite://central.example.com:38473/ARv7eOF5s3qpRMvFvBAn46-3TuU7VNfbWuxkfNu7Ea1O8mlHldRo9KCBOeA3MB5Od\
        VMrF78VIUV4YW1wbGUKRGVmYXVsdMY5OT4";
    const LONG_OF_0_7: &str = "\
        licraft+invite://central.example.com:38473/Y2VudHJhbC5leGFtcGxlLmNvbTozODQ3MwpZOU1NLUY1RU0tRDNUQS0xMDlTLVcwV\
        kstMDdKRS1FTjlKLVA1WFoKRXhhbXBsZQpEZWZhdWx0CjCCAZowggE_oAMCAQICEGZzG077M4tQojkWxG3sGG0wCgYIKoZIzj0EAwIwGzEZM\
        BcGA1UEAwwQVGVzdCBWZW5kb3IgUm9vdDAgFw0yNzAxMDcwOTU5NTVaGA8yMDU2MTIzMTA5NTk1NVowGzEZMBcGA1UEAwwQVGVzdCBWZW5kb\
        3IgUm9vdDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABFMotfvfc1dm1B5InPlw0C7CJBp1ELzbO5em72lwpI9xGMN_Y9iomXwFCusAEjuYr\
        X67YJrTOXewbNKFisWm7jKjYzBhMB8GA1UdIwQYMBaAFKstAFMY4sOlbNIGVL_91Kaou-E1MA4GA1UdDwEB_wQEAwIBhjAdBgNVHQ4EFgQUq\
        y0AUxjiw6Vs0gZUv_3Upqi74TUwDwYDVR0TAQH_BAUwAwEB_zAKBggqhkjOPQQDAgNJADBGAiEA5c0arW3ccsMM0q7fs2xQbWlDJ00WR5p1z\
        NyBq7T3aN4CIQCzK6q27Q9IcsgzuvCktX55rNmDIB_rgjAufjCnMJ4dpVqcHMo";

    fn example(url: &str, smart_account: &str, virtual_account: &str) -> Invitation {
        let root = ca::Authority::self_signed("Acme Vendor Root", 1, license::Millis(1 << 40)).unwrap();
        let vendor = VendorString::new(url, root.cert_der());
        Invitation::new(vendor, RegistrationCode::generate(), smart_account, virtual_account)
    }

    fn examples() -> [Invitation; 2] {
        [
            example("https://[fd00::1]:9444/my-Central/", "Müller & O'Neil / $HOME", "R&D “West”"),
            example("https://central.example.com:9444", "Example", "Default"),
        ]
    }

    #[test]
    fn a_usual_invitation_fits_on_two_lines_of_a_mail() {
        let [.., usual] = examples();
        assert!(usual.to_string().len() <= 2 * 72, "{usual}");
    }

    #[test]
    fn an_invitation_survives_an_email_and_a_shell() {
        for invitation in examples() {
            let text = invitation.to_string();
            assert_eq!(input::shell::word(&text), text);
            for pasted in [
                format!(" “<{}>”.\r\n", text.replace('-', "–").replace('A', "A\r\n  ")),
                format!("$ sudo licraft  connect\n'{text}'"),
                format!("Hello,\nsee https://example.com/a and run licraft connect {text}\nKind regards\nSam"),
                format!("{text}, then call us.\n--\nhttps://example.com/support"),
                format!("> > {}\n> \n> {text}", text.replace('A', "A\n> > ")),
                format!("{}=\r\n{}\r\nGr=C3=BC=C3=9Fe", &text[..75], &text[75..]),
                format!("It starts with {SCHEME}, like this: {text}"),
            ] {
                assert_eq!(pasted.parse(), Ok(invitation.clone()), "{pasted}");
            }
        }
    }

    #[test]
    fn a_truncated_or_changed_invitation_is_refused() {
        for whole in examples().iter().map(Invitation::to_string).chain([LONG_OF_0_7.to_owned()]) {
            for at in SCHEME.len()..whole.len() {
                // The first bit of a digit is data, even in the last one. The case of a host does not matter.
                let other = if ('A'..='f').contains(&char::from(whole.as_bytes()[at])) { '9' } else { 'A' };
                let changed = format!("{}{other}{}", &whole[..at], &whole[at + 1..]);
                assert_eq!(whole[..at].parse::<Invitation>(), Err(InvitationError::Damaged));
                assert_eq!(changed.parse::<Invitation>(), Err(InvitationError::Damaged), "{changed}");
            }
        }
    }

    #[test]
    fn both_released_forms_are_read() {
        let short: Invitation = SHORT_OF_0_7.parse().unwrap();
        let long: Invitation = LONG_OF_0_7.parse().unwrap();
        assert_eq!(short.to_string(), SHORT_OF_0_7);
        assert_eq!(long.root.as_deref().map(sha256), Some(short.root_hash));
        assert_eq!(Invitation { root: None, ..long.clone() }, short);
        assert_eq!(format!("{LONG_OF_0_7}\n{SHORT_OF_0_7}").parse(), Ok(long));
    }

    #[test]
    fn other_strings_are_recognized() {
        let long: Invitation = LONG_OF_0_7.parse().unwrap();
        let [short, other] = examples();
        for (text, error) in [
            (VendorString::new(&long.url, &long.root.unwrap()).to_string(), InvitationError::VendorString),
            (short.code.to_string(), InvitationError::RegistrationCode),
            ("licraft://token@licenses.example.com".to_owned(), InvitationError::ConnectionString),
            ("hello".to_owned(), InvitationError::Unknown),
            (format!("{short}\n{other}"), InvitationError::Several),
        ] {
            assert_eq!(text.parse::<Invitation>(), Err(error));
        }
    }

    #[test]
    fn debug_hides_the_code() {
        let [invitation, ..] = examples();
        assert!(!format!("{invitation:?}").contains(&invitation.code.to_string()));
    }
}
