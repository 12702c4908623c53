//! Follows the server's TLS CA through key rotations.

use crate::AgentError;
use crate::message::SHA256;
use crate::record::Record;
use crate::trust::untrusted;
use input::typed::{fingerprint, fingerprints};
use serde::{Deserialize, Serialize};

/// The field `tls_ca` of a signed response. A server sends it after its first key rotation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TlsCaUpdate {
    /// The fingerprint to trust from now on.
    pub current: String,
    /// The fingerprints to trust no longer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retired: Vec<String>,
}

impl TlsCaUpdate {
    /// From certificates in DER.
    pub fn new<'a>(current: &[u8], retired: impl Iterator<Item = &'a [u8]>) -> Self {
        let pin = |der: &[u8]| format!("{SHA256}{}", hex::encode(crypto::sha256(der)));
        Self { current: pin(current), retired: retired.map(pin).collect() }
    }
}

impl Record {
    /// The CAs that the agent trusts now: PEM, or fingerprints.
    pub(super) fn tls_ca(&self) -> &str {
        self.learned_tls_ca.as_deref().unwrap_or(&self.tls_ca_pem)
    }

    /// Takes the operator's setting. What the agent has learned holds only for the setting that it started from.
    pub(super) fn set_tls_ca(&mut self, setting: String) {
        if setting != self.tls_ca_pem {
            if !self.knows_ca(&setting) {
                self.has_untried_server = true;
                self.learned = crate::addresses::Learned::default();
            }
            self.learned_tls_ca = None;
        }
        self.tls_ca_pem = setting;
    }

    /// Applies an update, and returns whether anything has changed. Certificates in PEM are the operator's to replace.
    pub(super) fn learn_tls_ca(&mut self, update: &TlsCaUpdate) -> Result<bool, AgentError> {
        let read = |text: &String| fingerprint(text).ok_or_else(|| untrusted("its tls_ca has a malformed fingerprint"));
        let current = read(&update.current)?;
        let retired = update.retired.iter().map(read).collect::<Result<Vec<_>, _>>()?;
        Ok(self.change_tls_ca(&[current], &retired))
    }

    /// Trusts the operator's setting again, because the server may have been restored from an older backup.
    pub(super) fn restore_tls_ca(&mut self) {
        self.change_tls_ca(&fingerprints(&self.tls_ca_pem).unwrap_or_default(), &[]);
    }

    fn change_tls_ca(&mut self, added: &[[u8; 32]], removed: &[[u8; 32]]) -> bool {
        let Some(before) = fingerprints(self.tls_ca()) else { return false };
        let mut trusted = before.clone();
        trusted.retain(|pin| added.contains(pin) || !removed.contains(pin));
        trusted.extend(added.iter().filter(|pin| !before.contains(pin)));
        if trusted == before {
            return false;
        }
        let pins: Vec<_> = trusted.iter().map(|pin| format!("{SHA256}{}", hex::encode(pin))).collect();
        self.learned_tls_ca = Some(pins.join(","));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::pins;

    fn named(names: &str) -> String {
        pins(&names.bytes().map(|name| vec![name]).collect::<Vec<_>>())
    }

    fn update(current: &str, retired: &str) -> TlsCaUpdate {
        TlsCaUpdate::new(current.as_bytes(), retired.as_bytes().chunks(1))
    }

    #[test]
    fn the_agent_follows_the_server_until_the_operator_says_otherwise() {
        let mut record = Record::default();
        record.set_tls_ca(named("ax"));
        assert!(record.learn_tls_ca(&update("b", "")).unwrap());
        assert!(record.learn_tls_ca(&update("c", "a")).unwrap());
        assert!(!record.learn_tls_ca(&update("c", "a")).unwrap());
        record.set_tls_ca(named("ax"));
        assert_eq!(record.tls_ca(), named("xbc"));
        record.restore_tls_ca();
        assert_eq!(record.tls_ca(), named("xbca"));
        record.set_tls_ca(named("d"));
        assert_eq!(record.tls_ca(), named("d"));
    }

    #[test]
    fn certificates_in_pem_stay() {
        let mut record = Record::default();
        record.set_tls_ca("-----BEGIN CERTIFICATE-----".into());
        assert!(!record.learn_tls_ca(&update("b", "a")).unwrap());
    }
}
