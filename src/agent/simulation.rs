//! Shortcuts for the load generator, which runs hundreds of thousands of cores beside the server that it measures.

use crate::message::RefusedLicense;
use crate::record::{Key, Record};
use crate::{AgentError, Core, Now, Product, Settings, Setup};
use crypto::jws::SigningKey;

impl Core {
    /// A product that trusts its clock, and the signer that `other` has checked. Its key comes from its serial number.
    /// It is not secret, so such a product must hold nothing of value.
    ///
    /// # Errors
    /// When a setting is wrong.
    pub fn simulated(settings: Settings, product: Product, other: Option<&Self>, now: Now) -> Result<Self, AgentError> {
        // RFC 8410: a PKCS#8 Ed25519 key is these bytes and the 32 bytes of the key.
        let mut der = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20".to_vec();
        der.extend(crypto::sha256(product.sn.as_bytes()));
        let mut record = Record::new(Key(SigningKey::from_pkcs8_der(&der)?.into()), now);
        record.trust = other.map(|other| other.record.trust.clone()).unwrap_or_default();
        let mut core = Self { simulated: true, ..Self::with(record, Setup::new(settings, Some(product)), now)? };
        // It keeps no proofs.
        core.record.needs_proof = false;
        Ok(core)
    }

    /// Forgets the usage records, and sets whether the next signatures are checked.
    pub fn next_turn(&mut self, verify: bool) {
        self.record.usage.records.clear();
        self.record.trust.skips_signature = !verify;
    }

    /// Whether the product has a license, and the first one that was refused.
    #[must_use]
    pub fn holds(&self) -> (bool, Option<&RefusedLicense>) {
        (!self.record.licenses().is_empty(), self.record.authorization.as_ref().and_then(|last| last.refused.first()))
    }
}
