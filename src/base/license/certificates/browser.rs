//! The certificate for browsers, if an administrator has imported one.

use super::SERVER_CERTIFICATE_EXPIRING;
use crate::basics::Millis;
use crate::secrets::Sealed;
use crate::state::State;
use serde::{Deserialize, Serialize};

/// There is at most one record. Without it, browsers receive a certificate of the cluster CA.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrowserCertificate {
    pub common_name: String,
    /// The names and addresses in the certificate.
    pub hosts: Vec<String>,
    /// The chain as DER, with the server's certificate first.
    pub chain: Vec<Vec<u8>>,
    /// Encrypted for [`BrowserCertificate::KEY_CONTEXT`].
    pub key: Sealed,
    /// When the first certificate in the chain to expire does so.
    pub not_after: Millis,
    pub imported: Millis,
}

impl BrowserCertificate {
    pub const KEY_CONTEXT: &'static str = "browser tls key";

    /// Whether it expires so soon that an alert is needed.
    #[must_use]
    pub fn expiring(&self, now: Millis) -> bool {
        now.plus(SERVER_CERTIFICATE_EXPIRING) >= self.not_after
    }
}

impl State {
    #[must_use]
    pub fn browser_certificate(&self) -> Option<&BrowserCertificate> {
        self.browser_certificate.as_deref()
    }
}
