//! Certificates are requested, signed or imported, and raise an alert before they expire.

use super::{
    BrowserCertificate, CaGeneration, CaLineage, CurrentCertificate, MAX_BROWSER_HOSTS, MAX_FORMER_CAS,
    MAX_SERVER_HOSTS, ServerCertificate, ServerKey, ServerNames, ServerRequest, SignedCertificate, WantedCertificate,
};
use crate::alerts::{AlertKey, AlertKind};
use crate::basics::{AccountId, MAX_TEXT, Refusal, VendorId, inputs, invalid};
use crate::command::{CaLink, Command};
use crate::history::Severity;
use crate::messages::{AlertValues, EventValues, NewAlert, Text};
use crate::secrets::Sealed;
use crate::state::{Apply, Done, Outcome};
use std::sync::Arc;

/// The source of the alerts about it.
const SOURCE: &str = "server certificate";

impl Apply<'_> {
    /// The leader has made a key and a request. Central signs the request in its response to the next synchronization
    /// of any account of [`ServerCertificate::vendor`].
    pub fn want_server_certificate(&mut self, names: &ServerNames, csr: &[u8], key: &Sealed) -> Done {
        check_server_names(names)?;
        inputs::blob("certificate request", csr)?;
        self.check_sealed("key", key)?;
        let wanted = WantedCertificate { names: names.clone(), csr: csr.to_vec(), key: key.clone(), since: self.now };
        self.change_server_certificate(|certificate| (certificate.wanted, certificate.renew) = (Some(wanted), false));
        Ok(Outcome::Done)
    }

    /// The request that the central of an account must sign now.
    pub fn server_request(&self, account: AccountId) -> Option<ServerRequest> {
        if !self.state.server_certificate.is_issued_by(self.state.account(account)?.vendor) {
            return None;
        }
        let wanted = self.state.server_certificate.wanted.as_ref()?;
        Some(ServerRequest { names: wanted.names.clone(), csr: wanted.csr.clone() })
    }

    pub fn keep_server_key(&mut self, key: &Sealed) -> Done {
        self.check_sealed("server key", key)?;
        if self.state.server_certificate.own_key.is_none() {
            let key = ServerKey { key: key.clone(), before: Vec::new() };
            self.change_server_certificate(|certificate| certificate.own_key = Some(key));
        }
        Ok(Outcome::Done)
    }

    /// Uses the certificate that central has signed for `request`, unless another one is wanted now.
    pub fn take_server_certificate(&mut self, account: AccountId, request: &ServerRequest, signed: &SignedCertificate) {
        let certificate = &self.state.server_certificate;
        let Some(wanted) = certificate.wanted.clone().filter(|wanted| wanted.csr == request.csr) else { return };
        let Some(vendor) = self.state.account(account).map(|account| account.vendor) else { return };
        let is_new_issuer = certificate.issuer().is_some_and(|old| signed.chain.last().is_none_or(|new| new != old));
        if is_new_issuer && self.state.serves_others_than(vendor) {
            self.event(Severity::Minor, Some(account), EventValues::ProductCertificateUnused {});
            return;
        }
        let former_name = certificate.current.as_ref().map(|current| Text::new(&current.names.common_name));
        let name = Text::new(&wanted.names.common_name);
        let (chain, not_after) = (signed.chain.clone(), signed.not_after);
        let current = CurrentCertificate { names: wanted.names, chain, key: wanted.key, not_after };
        self.change_server_certificate(|certificate| {
            (certificate.wanted, certificate.current) = (None, Some(current));
            certificate.vendor = vendor;
        });
        self.inform(None, EventValues::ProductCertificateIssued { name, former_name });
    }

    /// A vendor is removed. While products may rely on its issuer, no other vendor takes its place: they would not
    /// trust that vendor's issuer, but they do trust the cluster CA.
    pub fn release_server_certificate(&mut self, vendor: VendorId) {
        let is_in_use = self.state.serves_others_than(vendor);
        self.change_server_certificate(|certificate| {
            if !is_in_use {
                certificate.current = None;
            } else if certificate.vendor == vendor {
                certificate.vendor = VendorId::REMOVED;
                certificate.wanted = None;
            }
        });
    }

    /// Rotates the keys, and adds the new cluster CA to [`crate::State::ca_lineage`].
    pub fn rotate_with_link(&mut self, CaLink { former, link }: &CaLink, rotation: &Command) -> Done {
        inputs::blob("certificate of the former cluster CA", former)?;
        inputs::blob("certificate of the cluster CA", link)?;
        let before = self.state.server_certificate.cluster_ca.clone();
        let outcome = self.begin_resealing(rotation)?;
        // A repeated rotation replaces nothing.
        if self.state.server_certificate.cluster_ca == before {
            return Ok(outcome);
        }
        let mut generations = self.state.ca_lineage().to_vec();
        if generations.is_empty() {
            generations.push(CaGeneration { certificate: former.clone(), replaced: None });
        }
        generations[0].replaced = Some(self.now);
        generations.truncate(MAX_FORMER_CAS);
        generations.insert(0, CaGeneration { certificate: link.clone(), replaced: None });
        *self.state.ca_lineage.edit(self.changes) = Some(Arc::new(CaLineage { generations }));
        Ok(outcome)
    }

    pub fn change_server_certificate(&mut self, change: impl FnOnce(&mut ServerCertificate)) {
        change(Arc::make_mut(self.state.server_certificate.edit(self.changes)));
        if !self.state.server_certificate.expiring(self.state.meta.expiry) {
            self.drop_alert(&about_server(AlertKind::CertificateExpiring));
        }
        self.mark_expiring();
    }

    /// Raises an alert when the current certificate expires soon. It should have been replaced much earlier.
    pub fn mark_expiring(&mut self) {
        if !self.state.server_certificate.expiring(self.state.meta.expiry) {
            return;
        }
        let Some(current) = self.state.server_certificate.current.clone() else { return };
        let vendor = self.state.vendor(self.state.server_certificate.vendor);
        let values = AlertValues::ProductCertificateExpiring {
            name: Text::new(&current.names.common_name),
            expires: current.not_after,
            is_expired: current.not_after <= self.now,
            vendor: if self.state.has_several_vendors() { vendor.map(|vendor| Text::new(vendor.name)) } else { None },
        };
        self.put_alert(NewAlert::new(SOURCE, Severity::Major, values).due(current.not_after));
    }

    /// Uses a certificate that the leader has checked. `None`: browsers receive that of the cluster CA again.
    pub fn set_browser_certificate(&mut self, certificate: Option<&BrowserCertificate>) -> Done {
        if let Some(certificate) = certificate {
            check_browser_certificate(certificate)?;
            self.check_sealed("key", &certificate.key)?;
        }
        let certificate = certificate.map(|c| BrowserCertificate { imported: self.now, ..c.clone() });
        *self.state.browser_certificate.edit(self.changes) = certificate.map(Arc::new);
        self.review_browser_certificate();
        Ok(Outcome::Done)
    }

    /// The certificate for browsers, or the time, has changed.
    pub fn review_browser_certificate(&mut self) {
        self.drop_alert(&about_browser());
        self.mark_browser_expiring();
    }

    /// Raises an alert when it expires soon, because only an administrator can import a new one.
    pub fn mark_browser_expiring(&mut self) {
        let certificate = self.state.browser_certificate.get().clone();
        let Some(certificate) = certificate.filter(|certificate| certificate.expiring(self.state.meta.expiry)) else {
            return;
        };
        let expires = certificate.not_after;
        let name = Text::new(&certificate.common_name);
        let values = AlertValues::BrowserCertificateExpiring { name, expires, is_expired: expires <= self.now };
        self.put_alert(NewAlert::new(about_browser().source, Severity::Major, values).due(expires));
    }
}

fn about_server(kind: AlertKind) -> AlertKey {
    AlertKey { kind, source: SOURCE.to_owned() }
}

fn check_server_names(names: &ServerNames) -> Result<(), Refusal> {
    let ServerNames { common_name, hosts } = names;
    if hosts.len() > MAX_SERVER_HOSTS || !hosts.contains(common_name) || common_name.is_empty() {
        return Err(invalid(format!("A certificate has 1 to {MAX_SERVER_HOSTS} names, the common name among them.")));
    }
    hosts.iter().try_for_each(|host| inputs::text("host name", host, MAX_TEXT))
}

fn about_browser() -> AlertKey {
    AlertKey { kind: AlertKind::CertificateExpiring, source: "browser certificate".to_owned() }
}

fn check_browser_certificate(certificate: &BrowserCertificate) -> Result<(), Refusal> {
    inputs::text("common name", &certificate.common_name, MAX_TEXT)?;
    if certificate.hosts.len() > MAX_BROWSER_HOSTS {
        return Err(invalid(format!("A certificate for browsers has at most {MAX_BROWSER_HOSTS} names.")));
    }
    certificate.hosts.iter().try_for_each(|host| inputs::text("host name", host, MAX_TEXT))?;
    inputs::chain(&certificate.chain)
}
