//! The causes that libraries name, in words for people. Logs and the command line keep the exact ones.

use license::Action::{self, ManageAccounts, ManageInstances, ManageLicenses, ManageTokens};
use std::borrow::Cow;

/// How the name of a certificate's fault begins, and what it means.
const CERTIFICATES: [(&[&str], &str); 7] = [
    (&["UnknownIssuer"], "the certificate was issued by a CA that this server does not trust"),
    (&["Expired", "CertExpired", "certificate expired"], "the certificate has expired, or a clock is wrong"),
    (
        &["NotValidYet", "CertNotValidYet", "certificate not valid yet"],
        "the certificate is not valid yet; check the clocks",
    ),
    (&["NotValidForName", "CertNotValidForName"], "the certificate does not match the host name in the URL"),
    (&["BadSignature", "InvalidSignature"], "the certificate was not signed by the trusted CA of that name"),
    (&["Revoked", "CertRevoked"], "the certificate is revoked"),
    (
        &["Other(OtherError(CaUsedAsEndEntity", "CaUsedAsEndEntity"],
        "the certificate is a CA certificate, not a server certificate",
    ),
];

/// How a clause begins, and what stands for all of it.
const CLAUSES: [(&str, &str); 7] = [
    ("dns error", "its name is not known in DNS"),
    ("failed to lookup address", "its name is not known in DNS"),
    ("received corrupt message", "it does not use TLS on this port"),
    ("received fatal alert", "it has refused the TLS connection"),
    ("peer is incompatible", "it offers no secure version of TLS"),
    ("peer closed connection without", "it has closed the connection"),
    ("tls handshake eof", "it has closed the connection"),
];

/// From here on, a message is for the author of a program that signs.
const SIGNED: [&str; 4] = ["the body is not a flattened JWS", "a compact JWS", "the JWS ", "the protected header"];

const PHRASES: [(&str, &str); 15] = [
    ("over-use is ", "overage is "),
    ("name of the receiver", "name of the channel"),
    (" receivers, the maximum", " channels, the maximum"),
    ("error sending request: ", ""),
    ("client error (Connect): ", ""),
    ("client error (SendRequest): ", ""),
    ("tcp connect error: ", ""),
    ("invalid peer certificate: ", ""),
    ("deadline has elapsed", "no answer in time"),
    ("to `trusted-ca`", "to the trusted CAs in Settings"),
    ("; sign the bytes protected + \".\" + payload with the key in the header's jwk", ""),
    ("licraft-account-registration-request", "request to central"),
    ("licraft-account-registration-response", "response to a registration"),
    ("licraft-sync-request", "request to central"),
    ("licraft-sync-response", "response to a synchronization"),
];

/// How stored denials send a product's user to an administrator, what that administrator must be allowed to do, and
/// what such a reader sees instead.
const REFERRALS: [(&str, Action, &str); 11] = [
    ("ask an administrator (`licraft seat rules`)", ManageInstances, "see `licraft rules list`"),
    ("ask an administrator (`licraft seat list`)", ManageInstances, "see `licraft seat list`"),
    ("ask an administrator to transfer", ManageLicenses, "transfer"),
    ("ask an administrator to extend it, or to create", ManageTokens, "extend it, or create"),
    ("ask an administrator for a valid token", ManageTokens, "use a valid token"),
    ("ask an administrator to activate", ManageAccounts, "activate"),
    ("ask an administrator to remove", ManageInstances, "remove"),
    ("Ask an administrator to remove", ManageInstances, "Remove"),
    ("is over; ask an administrator.", ManageInstances, "is over; renew or replace them."),
    (", or ask an administrator.", ManageInstances, ", or change the rule."),
    ("; ask an administrator.", ManageInstances, "."),
];

/// A text that was written for a product's user, as the user of this page should read it.
pub(crate) fn for_reader(text: &str) -> Cow<'_, str> {
    let mut text = Cow::Borrowed(text);
    for (referral, action, step) in REFERRALS {
        if text.contains(referral) && super::preferences::role_allows(action) {
            text = text.replace(referral, step).into();
        }
    }
    text
}

/// Only for errors and alerts: in the record of a change, a name must not hide what follows it.
#[must_use]
pub fn plain(text: &str) -> String {
    let mut text = text.to_owned();
    for start in ["invalid peer certificate: ", "the certificate is not trusted: "] {
        let Some((_, fault)) = text.split_once(start) else { continue };
        let known = CERTIFICATES.iter().find(|(names, _)| names.iter().any(|name| fault.starts_with(name)));
        let other = fault.starts_with(char::is_uppercase).then_some("the certificate is not valid for this use");
        if let Some(words) = known.map(|(_, words)| *words).or(other) {
            replace_clause(&mut text, start, words);
        }
    }
    for (start, words) in CLAUSES {
        replace_clause(&mut text, start, words);
    }
    if let Some(at) = SIGNED.iter().filter_map(|start| text.find(start)).min() {
        text.replace_range(at.., "it is another kind of file, or it was changed or cut short");
    }
    while let Some((before, rest)) = text.split_once(" (os error ") {
        text = [before, rest.split_once(')').map_or("", |(_, after)| after)].concat();
    }
    PHRASES.iter().fold(text, |text, (old, new)| if text.contains(old) { text.replace(old, new) } else { text })
}

/// License rules in the terms of the web UI. The stored and released texts call overage `over-use`.
#[must_use]
pub fn rules(text: &str) -> String {
    text.replace("over-use", "overage")
}

fn replace_clause(text: &mut String, start: &str, words: &str) {
    let Some(at) = text.find(start) else { return };
    let end = text[at..].find("; ").map_or(text.len(), |length| at + length);
    text.replace_range(at..end, words);
}

/// Spells out the characters that would reverse the text after them. Products can send them in any name.
#[must_use]
pub fn without_reordering(text: &str) -> Cow<'_, str> {
    let reorders = |c: char| matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    if !text.contains(reorders) {
        return text.into();
    }
    text.chars().map(|c| if reorders(c) { format!("[U+{:04X}]", u32::from(c)) } else { c.to_string() }).collect()
}

#[cfg(test)]
mod tests {
    use crate::preferences::PagePreferences;
    use license::{Cause, Denial, Preferences, RefusedLicense, Role};

    #[tokio::test]
    async fn only_readers_without_the_right_are_sent_to_an_administrator() {
        let causes = [Cause::Reserved, Cause::HeldBack, Cause::Elsewhere, Cause::GraceOver];
        let unavailable = causes.map(|cause| Denial::Unavailable { free: 0, cause });
        let by_rule = [Denial::ByRule, Denial::BorrowingByRule, Denial::UserCapped { cap: 2 }];
        for reason in unavailable.into_iter().chain(by_rule) {
            let text = RefusedLicense { tag: "SOLVER".into(), count: 1, reason }.to_string();
            for (role, is_referred) in [(Role::SystemOperator, false), (Role::ReadOnly, true)] {
                let reader = PagePreferences::of(&Preferences::INITIAL).with_role(role);
                let shown = reader.around(async { super::for_reader(&text) }).await;
                assert_eq!(shown.contains("administrator"), is_referred, "{role}: {shown}");
            }
        }
    }

    #[test]
    fn only_the_cause_is_replaced() {
        for (text, expected) in [
            (
                "a: client error (Connect): tcp connect error: Connection refused (os error 111).",
                "a: Connection refused.",
            ),
            ("a: invalid peer certificate: Revoked; ask", "a: the certificate is revoked; ask"),
            ("the certificate is not trusted: BadDer", "the certificate is not valid for this use"),
            ("Tolerated over-use is 1 to 9 percent.", "Tolerated overage is 1 to 9 percent."),
            ("Account UnknownIssuer is active.", "Account UnknownIssuer is active."),
        ] {
            assert_eq!(super::plain(text), expected);
        }
    }
}
