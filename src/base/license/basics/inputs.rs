//! Checks of the values in commands. They are the same on every replica.

use super::{
    CERTIFICATE_BACKDATE, CERTIFICATE_LIFE, CERTIFICATE_SKEW, LEASE_SECONDS, LIST_ROWS, MAX_ADDRESSES,
    MAX_ATTRIBUTE_BYTES, MAX_ATTRIBUTES, MAX_BLOB, MAX_BORROW_DAYS, MAX_BROWSER_HOSTS, MAX_CHAIN, MAX_COUNT,
    MAX_COVERS, MAX_DEVICES, MAX_GRACE_DAYS, MAX_LABEL, MAX_LICENSES_EXPIRING_DAYS, MAX_LICENSES_PER_ACCOUNT,
    MAX_MESSAGE_OF_THE_DAY, MAX_NAME, MAX_PASSWORD_BYTES, MAX_PEM, MAX_PROOF, MAX_REPORT_DAYS, MAX_SERVER_HOSTS,
    MAX_TAG, MAX_TEXT, MAX_TIME_ZONE, MAX_TOLERATED, MIN_PASSWORD_BYTES, Millis, RESERVED_ACTORS, Reason, Refusal,
};
use crate::access::Preferences;
use crate::certificates::{BrowserCertificate, ServerNames};
use crate::command::{Access, Entitlement, Proofs};
use crate::dispatch::{at, refuse};
use crate::metering::UsageRecord;
use crate::products::{Device, IdCertificate, Udi};
use crate::server::Settings;
use crate::terms::{Meter, OverUse, Policy};
use std::net::IpAddr;

/// `text` with at most `max` bytes, cut between characters.
pub fn cut(text: &str, max: usize) -> &str {
    &text[..text.floor_char_boundary(max)]
}

fn invalid(message: String) -> Refusal {
    refuse(Reason::Invalid, message)
}

/// Checks a text for people: one line with at most `max` bytes.
pub fn text(what: &str, text: &str, max: usize) -> Result<(), Refusal> {
    if text.len() > max {
        return Err(invalid(format!("The {what} is {} bytes long; at most {max} are allowed.", text.len())));
    }
    if text.chars().any(char::is_control) {
        return Err(invalid(format!("The {what} contains a control character; use printable ones only.")));
    }
    Ok(())
}

/// Checks a name. It also cannot be empty, have spaces at its ends, or contain `/`, which separates names in paths.
pub fn name(what: &str, name: &str) -> Result<(), Refusal> {
    text(what, name, MAX_NAME)?;
    if name.is_empty() || name.trim() != name || name.contains('/') {
        return Err(invalid(format!("The {what} must not be empty, begin or end with a space, or contain \"/\".")));
    }
    if matches!(name, "." | "..") {
        return Err(invalid(format!("The {what} must not be \"{name}\", because browsers remove it from an address.")));
    }
    Ok(())
}

pub fn blob(what: &str, bytes: &[u8]) -> Result<(), Refusal> {
    if bytes.is_empty() || bytes.len() > MAX_BLOB {
        return Err(invalid(format!("The {what} has {} bytes; it must have 1 to {MAX_BLOB}.", bytes.len())));
    }
    Ok(())
}

pub fn chain(certificates: &[Vec<u8>]) -> Result<(), Refusal> {
    if certificates.len() > MAX_CHAIN {
        return Err(invalid(format!("The chain has {} certificates; at most {MAX_CHAIN}.", certificates.len())));
    }
    certificates.iter().try_for_each(|c| blob("certificate", c))
}

pub fn browser_certificate(certificate: &BrowserCertificate) -> Result<(), Refusal> {
    text("common name", &certificate.common_name, MAX_TEXT)?;
    if certificate.hosts.len() > MAX_BROWSER_HOSTS {
        return Err(invalid(format!("A certificate for browsers has at most {MAX_BROWSER_HOSTS} names.")));
    }
    certificate.hosts.iter().try_for_each(|host| text("host name", host, MAX_TEXT))?;
    chain(&certificate.chain)
}

pub fn server_names(names: &ServerNames) -> Result<(), Refusal> {
    let ServerNames { common_name, hosts } = names;
    if hosts.len() > MAX_SERVER_HOSTS || !hosts.contains(common_name) || common_name.is_empty() {
        return Err(invalid(format!("A certificate has 1 to {MAX_SERVER_HOSTS} names, the common name among them.")));
    }
    hosts.iter().try_for_each(|host| text("host name", host, MAX_TEXT))
}

pub fn udi(udi: &Udi) -> Result<(), Refusal> {
    text("product id", &udi.pid, MAX_NAME)?;
    text("serial number", &udi.sn, MAX_NAME)?;
    if udi.pid.is_empty() || udi.sn.is_empty() {
        return Err(invalid("The device identity needs a product id and a serial number.".into()));
    }
    Ok(())
}

/// Checks the additional devices of a product with the device `own`: each may occur only once.
pub fn devices(own: &Udi, devices: &[Device]) -> Result<(), Refusal> {
    if devices.len() > MAX_DEVICES {
        let message = format!("{} further devices; a product has at most {MAX_DEVICES}.", devices.len());
        return Err(refuse(Reason::Limit, message));
    }
    let mut seen = std::collections::BTreeSet::from([own]);
    for device in devices {
        udi(&device.udi)?;
        device.host_name.iter().try_for_each(|h| text("host name", h, MAX_TEXT))?;
        if !seen.insert(&device.udi) {
            return Err(invalid(format!("The device {}:{} is named twice.", device.udi.pid, device.udi.sn)));
        }
    }
    Ok(())
}

/// Checks a label. It has no commas, because they separate labels on the command line.
pub fn label(label: &str) -> Result<(), Refusal> {
    name("label", label)?;
    if label.len() > MAX_LABEL || label.contains(',') {
        return Err(invalid(format!("A label has at most {MAX_LABEL} bytes and no comma.")));
    }
    Ok(())
}

/// Checks the name of an actor. Names that stand for the server's own work in events and the audit log are reserved.
pub fn person(what: &str, person: &str) -> Result<(), Refusal> {
    name(what, person)?;
    if RESERVED_ACTORS.contains(&person) {
        return Err(invalid(format!("The name \"{person}\" is reserved for the server itself; choose another name.")));
    }
    Ok(())
}

pub fn access(access: &Access) -> Result<(), Refusal> {
    match access {
        Access::TokensShown { of } => text("place of the tokens", of, MAX_TEXT + 1),
        Access::PairingOpened { .. } => Ok(()),
        Access::SignInFailed { user, source } => {
            text("user name", user.as_deref().unwrap_or_default(), MAX_NAME)?;
            text("source", source, MAX_TEXT)
        }
        Access::TokenIssued { user, client, source } => {
            text("user name", user, MAX_NAME)?;
            text("client id", client, MAX_NAME)?;
            text("source", source, MAX_TEXT)
        }
    }
}

pub fn preferences(preferences: &Preferences) -> Result<(), Refusal> {
    if !LIST_ROWS.contains(&preferences.rows) {
        let choices = LIST_ROWS.map(|rows| rows.to_string()).join(", ");
        return Err(invalid(format!("A page of a list can have {choices} rows, not {}.", preferences.rows)).at("rows"));
    }
    text("time zone", &preferences.time_zone, MAX_TIME_ZONE)
}

/// Checks the dates of a certificate that the leader made for a command with the time `now`: its length and its start.
pub fn certificate(certificate: &IdCertificate, now: Millis) -> Result<(), Refusal> {
    let from = certificate.not_before.0;
    let expected = now.0.saturating_sub(CERTIFICATE_BACKDATE);
    let life = certificate.not_after.0.saturating_sub(from);
    if life == 0 || life > CERTIFICATE_LIFE + CERTIFICATE_SKEW || from.abs_diff(expected) > CERTIFICATE_SKEW {
        let message = format!(
            "The ID certificate is dated {from} to {} (ms), which does not fit the time of this request ({} ms).",
            certificate.not_after.0, now.0
        );
        return Err(invalid(message));
    }
    Ok(())
}

/// Accepts an empty text, an address, or a host name (RFC 1123, section 2.1).
fn common_name(name: &str) -> Result<(), Refusal> {
    let label = |label: &str| {
        let inner = label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
        (1..=63).contains(&label.len()) && inner && !label.starts_with('-') && !label.ends_with('-')
    };
    if name.is_empty() || name.parse::<IpAddr>().is_ok() || name.len() <= 253 && name.split('.').all(label) {
        return Ok(());
    }
    Err(invalid(format!("\"{name}\" is not a valid host name or address; enter it as in the URL of the products.")))
}

pub fn settings(settings: &Settings) -> Result<(), Refusal> {
    common_name(&settings.host_common_name).map_err(at("host-common-name"))?;
    text("central address", &settings.central_url, MAX_TEXT).map_err(at("central-url"))?;
    text("proxy", &settings.proxy, MAX_TEXT).map_err(at("proxy"))?;
    if settings.proxy.contains('@') {
        return Err(invalid(
            "The URL of the proxy must not contain a name or a password, because it is shown and logged. Set them in \
             `proxy-login`."
                .into(),
        )
        .at("proxy"));
    }
    let message = &settings.message_of_the_day;
    let length = message.chars().count();
    if length > MAX_MESSAGE_OF_THE_DAY || message.chars().any(|c| c.is_control() && c != '\n') {
        return Err(invalid(format!(
            "The message of the day has {length} characters; at most {MAX_MESSAGE_OF_THE_DAY} are allowed, and line \
             breaks are the only control characters."
        ))
        .at("message-of-the-day"));
    }
    if settings.vendor_root.len() > MAX_PEM {
        return Err(invalid(format!(
            "The vendor root has more than {MAX_PEM} bytes; give the file of one certificate."
        ))
        .at("vendor-root"));
    }
    settings.vip.iter().try_for_each(|v| text("virtual address", v, MAX_TEXT))?;
    if settings.vip.len() > MAX_ADDRESSES {
        return Err(invalid(format!("At most {MAX_ADDRESSES} virtual addresses are allowed.")));
    }
    // Products use the same URL with IPv4 and IPv6.
    let families = |v6| settings.vip.iter().any(|vip| vip.parse::<IpAddr>().is_ok_and(|ip| ip.is_ipv6() == v6));
    if families(false) && families(true) && settings.host_common_name.parse::<IpAddr>().is_ok() {
        return Err(invalid(format!(
            "With an IPv4 and an IPv6 virtual address the host common name must be a host name (FQDN), not {}.",
            settings.host_common_name
        ))
        .at("host-common-name"));
    }
    let shortest = settings.min_password_bytes;
    // It would be hard to choose a new password if the minimum were near the maximum.
    if !(MIN_PASSWORD_BYTES..=MAX_PASSWORD_BYTES / 4).contains(&shortest) {
        return Err(invalid(format!(
            "The minimum length of passwords can be {MIN_PASSWORD_BYTES} to {} bytes, not {shortest}.",
            MAX_PASSWORD_BYTES / 4
        ))
        .at("min-password-bytes"));
    }
    let days = settings.licenses_expiring_days;
    if !(1..=MAX_LICENSES_EXPIRING_DAYS).contains(&days) {
        return Err(invalid(format!(
            "The alert about expiring licenses can come 1 to {MAX_LICENSES_EXPIRING_DAYS} days before, not {days}."
        ))
        .at("licenses-expiring-days"));
    }
    Ok(())
}

impl Policy {
    /// # Errors
    /// When a value is out of range.
    pub fn check(&self) -> Result<(), Refusal> {
        if matches!(self.over_use, OverUse::Tolerate(percent) if !(1..=MAX_TOLERATED).contains(&percent)) {
            return Err(invalid(format!("Tolerated over-use is 1 to {MAX_TOLERATED} percent.")));
        }
        if self.lease_seconds > 0 && !LEASE_SECONDS.contains(&self.lease_seconds) {
            let (shortest, longest) = LEASE_SECONDS.into_inner();
            return Err(invalid(format!("A lease is {shortest} to {longest} seconds, or 0 for none.")));
        }
        if self.longest_borrow() > MAX_BORROW_DAYS {
            return Err(invalid(format!("A license can be borrowed for at most {MAX_BORROW_DAYS} days.")));
        }
        if self.grace_days > Some(MAX_GRACE_DAYS) {
            return Err(invalid(format!("A grace period has at most {MAX_GRACE_DAYS} days.")));
        }
        if let Some(range) = self.versions.as_ref().filter(|range| !range.is_sound()) {
            return Err(invalid(format!("{range} is no range of versions; write it like 2..4.")));
        }
        self.maintenance_until.iter().try_for_each(|until| day("end of the maintenance", until))?;
        if let Some(Meter { unit, first_report_days, report_days, .. }) = &self.meter {
            name("unit of the meter", unit)?;
            text("unit of the meter", unit, MAX_LABEL)?;
            if [first_report_days, report_days].iter().any(|days| !(1..=MAX_REPORT_DAYS).contains(days)) {
                return Err(invalid(format!("A report is due after 1 to {MAX_REPORT_DAYS} days.")));
            }
        }
        let bytes: usize = self.attributes.iter().map(|(name, value)| name.len() + value.len()).sum();
        if bytes > MAX_ATTRIBUTE_BYTES || self.attributes.len() > MAX_ATTRIBUTES {
            return Err(invalid(format!(
                "A license has at most {MAX_ATTRIBUTES} attributes, with {MAX_ATTRIBUTE_BYTES} bytes together."
            )));
        }
        self.attributes.iter().try_for_each(|(key, value)| {
            if key.is_empty() || !key.bytes().all(|c| c.is_ascii_alphanumeric() || b"_-.".contains(&c)) {
                return Err(invalid(format!(
                    "{key:?} is no name for an attribute; use letters, digits, _, - and dots."
                )));
            }
            text("value of an attribute", value, MAX_ATTRIBUTE_BYTES)
        })
    }
}

impl UsageRecord {
    /// Checks a record of this device.
    ///
    /// # Errors
    /// When a value is out of range.
    pub fn check(&self, device: &Udi) -> Result<(), Refusal> {
        /// The start of the year 3000.
        const LATEST: Millis = Millis(32_503_680_000_000);
        udi(device)?;
        text("entitlement tag", &self.tag, MAX_TAG)?;
        if self.tag.is_empty() || self.amount > MAX_COUNT || self.from > self.to || self.to > LATEST {
            return Err(invalid(format!(
                "A usage record needs a tag, an amount up to {MAX_COUNT}, and a start that is not after its end."
            )));
        }
        Ok(())
    }
}

/// Days in this form compare like texts.
pub fn day(what: &str, text: &str) -> Result<(), Refusal> {
    let read = || {
        let month = text.get(5..7)?.parse::<u8>().ok()?.try_into().ok()?;
        ::time::Date::from_calendar_date(text.get(..4)?.parse().ok()?, month, text.get(8..)?.parse().ok()?).ok()
    };
    let day = read().filter(|day| day.to_string() == text);
    day.map(drop).ok_or_else(|| invalid(format!("The {what} is no day; write it like 2030-12-31.")))
}

/// Proofs are copied into JSON as they are.
pub fn proofs(Proofs { chain, licenses }: &Proofs) -> Result<(), Refusal> {
    let sound = |text: &String| {
        text.len() <= MAX_PROOF && text.bytes().all(|c| c.is_ascii_alphanumeric() || b"+/=-_.".contains(&c))
    };
    if chain.len() <= MAX_CHAIN && chain.iter().chain(licenses.values()).all(sound) {
        return Ok(());
    }
    Err(invalid(format!("A proof is base64 of at most {MAX_PROOF} bytes, with at most {MAX_CHAIN} certificates.")))
}

/// Checks the purchased licenses from central: no tag occurs twice, terms are valid, and sums stay in range.
pub fn entitlements(entitlements: &[Entitlement], max_terms: usize) -> Result<(), Refusal> {
    if entitlements.len() > MAX_LICENSES_PER_ACCOUNT {
        let message = format!("{} licenses; an account has at most {MAX_LICENSES_PER_ACCOUNT}.", entitlements.len());
        return Err(refuse(Reason::Limit, message));
    }
    let mut tags = std::collections::BTreeSet::new();
    for entitlement in entitlements {
        let tag = &entitlement.tag;
        text("entitlement tag", tag, MAX_TAG)?;
        text("license name", &entitlement.name, MAX_TEXT)?;
        if tag.is_empty() || !tags.insert(tag.as_str()) {
            return Err(invalid(format!("The entitlement tag \"{tag}\" is empty or comes twice.")));
        }
        if entitlement.terms.len() > max_terms {
            let message = format!("\"{tag}\" has {} terms; at most {max_terms}.", entitlement.terms.len());
            return Err(refuse(Reason::Limit, message));
        }
        let covers = &entitlement.covered_by;
        covers.iter().try_for_each(|cover| text("entitlement tag", cover, MAX_TAG))?;
        if covers.len() > MAX_COVERS || covers.contains(tag) {
            return Err(invalid(format!("\"{tag}\" is covered by itself, or by more than {MAX_COVERS} licenses.")));
        }
        entitlement.policy.check()?;
        let total = entitlement.terms.iter().fold(0u64, |sum, t| sum.saturating_add(t.quantity));
        let backwards = entitlement.terms.iter().any(|t| t.end.is_some_and(|end| end <= t.start));
        if total > MAX_COUNT || backwards {
            return Err(invalid(format!(
                "A term of \"{tag}\" ends before it starts, or its quantities are too large."
            )));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_short_printable_and_without_separators() {
        for good in ["a", "TEST 1", "Zürich", &"x".repeat(MAX_NAME)] {
            assert!(name("name", good).is_ok(), "{good}");
        }
        for bad in ["", " a", "a ", "a/b", "a\nb", "a\0", &"x".repeat(MAX_NAME + 1)] {
            assert_eq!(name("name", bad).unwrap_err().reason, Reason::Invalid, "{bad:?}");
        }
    }

    #[test]
    fn texts_are_cut_between_characters() {
        assert_eq!((cut("abc", 2), cut("aü", 2), cut("ab", 9)), ("ab", "a", "ab"));
    }

    #[test]
    fn a_certificate_fits_the_time_of_its_command() {
        let now = Millis(1_000 * Millis::DAY);
        let dated = |from: u64, life: u64| IdCertificate {
            serial: [1; 16],
            key_hash: [2; 32],
            not_before: Millis(from),
            not_after: Millis(from + life),
        };
        let from = now.0 - CERTIFICATE_BACKDATE;
        assert!(certificate(&dated(from, CERTIFICATE_LIFE), now).is_ok());
        for (from, life) in [(from, 0), (from, 2 * CERTIFICATE_LIFE), (0, CERTIFICATE_LIFE), (2 * from, 1)] {
            assert!(certificate(&dated(from, life), now).is_err(), "{from} {life}");
        }
    }

    #[test]
    fn settings_are_within_their_limits() {
        assert!(settings(&Settings::default()).is_ok());
        let saying = |message_of_the_day| settings(&Settings { message_of_the_day, ..Settings::default() });
        assert!(saying(format!("two\n{}", "\u{e4}".repeat(MAX_MESSAGE_OF_THE_DAY - 4))).is_ok());
        assert!(saying("x".repeat(MAX_MESSAGE_OF_THE_DAY + 1)).is_err() && saying("a\tb".into()).is_err());
    }
}
