//! The certificates of the whole server. Those that nodes renew by themselves are left out.

use super::{Expiry, open_severity};
use crate::service::Service;
use crate::settings::value;
use license::{AlertKey, AlertKind, MAX_NAME, Millis, Severity, State, warning};
use pki::ca;
use std::collections::BTreeMap;
use std::ops::Range;

/// How long the alert about a CA outlasts it, if the server cannot see whether anybody still relies on that CA.
const EXPIRED_SHOWN: u64 = 30 * Millis::DAY;

impl Service {
    pub(super) fn certificate_expiries(&self, state: &State, now: Millis) -> Vec<Expiry> {
        let mut all = of_ports(state);
        all.extend(oldest_connection_strings(state, now));
        let mut add = |source: String, valid: Range<Millis>, effect: &'static str, action: &str| {
            all.push(Expiry {
                severity: warning::severity(valid.clone(), now),
                alert: Some(AlertKey { kind: AlertKind::CredentialExpiring, source: source.clone() }),
                ..Expiry::of_server(format!("The {source}"), valid.end, effect, action)
            });
        };
        if let Some(valid) = self.own_authority().and_then(|authority| validity(authority.cert_der())) {
            let effect = "After that, nodes and browsers no longer trust this server.";
            add("cluster CA".into(), valid, effect, "Replace it with `licraft cert rotate-keys`.");
        }
        if let Some(valid) = previous_cluster_ca(state).filter(|valid| now < valid.end.plus(EXPIRED_SHOWN)) {
            let effect = "After that, connection strings from before the last key rotation stop working.";
            add("previous cluster CA".into(), valid, effect, "Give those products a new connection string.");
        }
        // An identity that has expired cannot be extended, and its user is told why it fails.
        for identity in state.admin_identities().filter(|identity| identity.live(now)) {
            let effect = "After that, remote commands with it fail.";
            let action = "Replace it with `licraft admin-identity create`, and revoke the old one.";
            add(format!("admin identity {}", identity.name), identity.created..identity.expires, effect, action);
        }
        for vendor in state.vendors() {
            for valid in authorities(vendor.root).into_values() {
                let of = if state.has_several_vendors() { format!(" of {}", vendor.name) } else { String::new() };
                let action =
                    "Ask the vendor for its new root, and import it with `licraft vendor set VENDOR --root FILE`.";
                add(format!("vendor root{of}"), valid, "After that, its accounts cannot synchronize.", action);
            }
        }
        // A company's bundle often keeps CAs that expired long ago.
        let trusted = authorities(value(state.settings(), "trusted-ca"));
        for (name, valid) in trusted.into_iter().filter(|(_, valid)| now < valid.end.plus(EXPIRED_SHOWN)) {
            let effect = "After that, servers with its certificates may no longer be reached.";
            let action = "Replace or remove it with `licraft settings set trusted-ca @FILE`.";
            add(format!("trusted CA {name}"), valid, effect, action);
        }
        all
    }
}

fn of_ports(state: &State) -> Vec<Expiry> {
    let open = |source: &str| open_severity(state, AlertKind::CertificateExpiring, source);
    let mut all = Vec::new();
    if let Some(certificate) = state.browser_certificate() {
        let effect = "After that, browsers get a certificate from the cluster CA.";
        let action = "Import a new one with `licraft cert import-browser FILE`.";
        let expiry = Expiry::of_server("The certificate for browsers", certificate.not_after, effect, action);
        all.push(Expiry { severity: open("browser certificate"), ..expiry });
    }
    if let Some(certificate) = &state.server_certificate().current
        && !state.server_certificate().is_last()
    {
        let effect = "After that, products get a certificate from the cluster CA.";
        let action = "A synchronization renews it.";
        let expiry = Expiry::of_server("The certificate for products", certificate.not_after, effect, action);
        all.push(Expiry { severity: open("server certificate"), ..expiry });
    }
    all
}

/// How long products that know only the previous cluster CA reach the server, if no central renews its certificate.
fn previous_cluster_ca(state: &State) -> Option<Range<Millis>> {
    let certificate = state.server_certificate();
    let is_renewed = !certificate.is_last() && !certificate.expiring(state.now());
    // The lineage has the CA that was replaced last, unless that was before data version 10.
    if is_renewed || !state.ca_lineage().is_empty() {
        return None;
    }
    let bridge = validity(certificate.cluster_ca.as_ref()?.bridges.first()?)?;
    Some(bridge.start..bridge.end.max(certificate.current.as_ref()?.not_after))
}

/// The connection strings whose cluster CA leaves the product port's chain at the next key rotation.
fn oldest_connection_strings(state: &State, now: Millis) -> Option<Expiry> {
    let replaced = state.ca_lineage().get(state.former_cas_presented())?.replaced?;
    let is_in_use = state.all_tokens().any(|token| token.created < replaced && token.end(now).is_none());
    let effect = "After that, new installations, jobs and agents older than 0.6.0 cannot connect with it.";
    let action = "Give those products the connection string of a new token, and revoke the tokens from that time.";
    let subject = format!("A connection string from before the key rotation on {}", replaced.day());
    Some(Expiry {
        due: None,
        shortage: Some("works until the next key rotation".into()),
        severity: is_in_use.then_some(Severity::Minor),
        alert: Some(AlertKey { kind: AlertKind::CredentialExpiring, source: "oldest cluster CA".into() }),
        ..Expiry::of_server(subject, now, effect, action)
    })
}

/// The longest validity of each CA in a stored PEM text, by name. A renewed CA keeps its name.
fn authorities(pem: &str) -> BTreeMap<String, Range<Millis>> {
    let named = |der: Vec<u8>| {
        let name = ca::subject(&der).ok()?.replace(char::is_control, " ");
        Some((name[..name.floor_char_boundary(MAX_NAME)].to_owned(), validity(&der)?))
    };
    let mut all: Vec<_> = ca::certificates_from_pem(pem.as_bytes()).into_iter().flatten().filter_map(named).collect();
    all.sort_by_key(|(_, valid)| valid.end);
    all.into_iter().collect()
}

/// Each certificate was checked before it was stored.
fn validity(der: &[u8]) -> Option<Range<Millis>> {
    Some(ca::not_before(der).ok()?..ca::not_after(der).ok()?)
}
