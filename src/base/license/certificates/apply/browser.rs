//! The certificate for browsers: imported, removed, and about to expire.

use crate::alerts::{Alert, AlertKey, AlertKind};
use crate::basics::{MAX_TEXT, Refusal, inputs, invalid};
use crate::certificates::{BrowserCertificate, MAX_BROWSER_HOSTS};
use crate::history::Severity;
use crate::state::{Apply, Done, Outcome};
use std::sync::Arc;

impl Apply<'_> {
    /// Uses a certificate that the leader has checked. `None`: browsers receive that of the cluster CA again.
    pub fn set_browser_certificate(&mut self, certificate: Option<&BrowserCertificate>) -> Done {
        if let Some(certificate) = certificate {
            check_browser_certificate(certificate)?;
            self.check_sealed("key", &certificate.key)?;
        }
        let certificate = certificate.map(|c| BrowserCertificate { imported: self.now, ..c.clone() });
        *self.state.browser_certificate.edit(self.changes) = certificate.map(Arc::new);
        self.drop_alert(&about_browser());
        self.mark_browser_expiring();
        Ok(Outcome::Done)
    }

    /// Raises an alert when it expires soon, because only an administrator can import a new one.
    pub fn mark_browser_expiring(&mut self) {
        let certificate = self.state.browser_certificate.get().clone();
        let Some(certificate) = certificate.filter(|certificate| certificate.expiring(self.state.meta.expiry)) else {
            return;
        };
        let expires = self.expiry_in_words(certificate.not_after);
        let message = format!("The certificate for browsers, of {}, {expires}.", certificate.common_name);
        let action = "Import a new one: `licraft cert import-browser FILE`. If it expires, browsers get a certificate \
                      from the cluster CA.";
        self.put_alert(Alert {
            key: about_browser(),
            severity: Severity::Major,
            account: None,
            raised: self.now,
            due: Some(certificate.not_after),
            message,
            action: action.to_owned(),
            acknowledged: None,
        });
    }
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
