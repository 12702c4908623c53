//! The one-time pairing code. 80 random bits prove that the new node comes from the operator. 80 bits of the hash of
//! the cluster CA key let the new node check that it talks to the right cluster, before it sends anything.

use super::{random, typed};
use aws_lc_rs::hmac;

/// The bytes of each half. This is enough that no attacker can find one in the 30 minutes of a code's life.
const HALF: usize = 10;

/// A pairing code.
#[derive(Clone, PartialEq, Eq)]
pub struct PairingCode {
    secret: [u8; HALF],
    ca_hash: [u8; HALF],
}

impl std::fmt::Debug for PairingCode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("PairingCode")
    }
}

impl PairingCode {
    /// Creates a code for the cluster whose CA certificate has this key hash (SHA-256 of its SubjectPublicKeyInfo).
    #[must_use]
    pub fn generate(ca_key_hash: &[u8; 32]) -> Self {
        let mut ca_hash = [0; HALF];
        ca_hash.copy_from_slice(&ca_key_hash[..HALF]);
        Self { secret: random::bytes(), ca_hash }
    }

    /// A code that only makes proofs, from a secret that the nodes share before there is a CA.
    #[must_use]
    pub fn from_secret(shared: &str) -> Self {
        let mut secret = [0; HALF];
        secret.copy_from_slice(&super::sha256(shared.as_bytes())[..HALF]);
        Self { secret, ca_hash: [0; HALF] }
    }

    /// Reads a code that a user has typed, see `typed::read`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let bytes = typed::read(text)?;
        let (secret, ca_hash) = bytes.split_at(HALF);
        Some(Self { secret: secret.try_into().ok()?, ca_hash: ca_hash.try_into().ok()? })
    }

    /// Whether the code belongs to this CA key.
    #[must_use]
    pub fn matches_ca(&self, ca_key_hash: &[u8; 32]) -> bool {
        super::equal_secrets(&self.ca_hash, &ca_key_hash[..HALF])
    }

    /// Proves the secret for one TLS connection (its exporter, RFC 9266) and one message. `label` names the
    /// side that makes the proof.
    #[must_use]
    pub fn proof(&self, label: &str, exporter: &[u8], message: &[u8]) -> [u8; 32] {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &self.secret);
        let mut context = hmac::Context::with_key(&key);
        for part in [label.as_bytes(), exporter, message] {
            context.update(&(part.len() as u64).to_be_bytes());
            context.update(part);
        }
        let mut out = [0; 32];
        out.copy_from_slice(context.sign().as_ref());
        out
    }
}

impl std::fmt::Display for PairingCode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&typed::write(&[self.secret, self.ca_hash].concat()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typed_code_is_read_correctly() {
        let code = PairingCode::generate(&[7; 32]);
        let text = code.to_string();
        assert_eq!(text.len(), 39);
        assert_eq!(PairingCode::parse(&text), Some(code.clone()));
        assert_eq!(PairingCode::parse(&text.to_lowercase().replace('-', " ")), Some(code.clone()));
        assert!(code.matches_ca(&[7; 32]));
        assert!(!code.matches_ca(&[8; 32]));
        assert_eq!(PairingCode::parse(&text[1..]), None);
        assert_eq!(PairingCode::parse(&text.replacen(&text[..1], "U", 1)), None);
    }

    #[test]
    fn a_proof_is_valid_only_for_its_secret_connection_and_message() {
        let code = PairingCode::generate(&[7; 32]);
        let proof = code.proof("joiner", b"exporter", b"csr");
        assert_ne!(proof, code.proof("primary", b"exporter", b"csr"));
        assert_ne!(proof, code.proof("joiner", b"exporterc", b"sr"));
        assert_ne!(proof, PairingCode::generate(&[7; 32]).proof("joiner", b"exporter", b"csr"));
    }
}
