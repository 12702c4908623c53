//! A self-signed authority whose lost key can be derived again, from a secret and its certificate.

use super::{Authority, ca_params, cert_error, certificate_key, key_pair, not_before};
use crate::jws::{Algorithm, SigningKey};
use crate::{PkiError, hmac_sha256, random};
use license::{CERTIFICATE_BACKDATE, Millis};
use zeroize::Zeroizing;

/// PKCS#8 of an Ed25519 key, up to its 32 bytes (RFC 8410, section 10.3).
const ED25519_PKCS8: &[u8] = &[0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// The P-256 key for a certificate that starts at `not_before`. Certificates have whole seconds.
fn key(secret: &[u8], not_before: Millis) -> Result<SigningKey, PkiError> {
    let seed = Zeroizing::new(hmac_sha256(secret, &(not_before.0 / 1_000).to_be_bytes()));
    SigningKey::from_pkcs8_der(&Zeroizing::new([ED25519_PKCS8, &*seed].concat()))?.for_answers(Algorithm::Es256)
}

impl Authority {
    /// As [`Self::self_signed`], with a key that follows from `secret` and `now`.
    ///
    /// # Errors
    /// When the name is not allowed in a certificate.
    pub fn derived(secret: &[u8], common_name: &str, valid_days: u64, now: Millis) -> Result<Self, PkiError> {
        let key_pkcs8 = key(secret, Millis(now.0.saturating_sub(CERTIFICATE_BACKDATE)))?.to_pkcs8_der()?;
        let params = ca_params(common_name, random::bytes(), now, valid_days, None)?;
        let cert = params.self_signed(&key_pair(&key_pkcs8)?).map_err(cert_error)?;
        Self::from_parts(cert.der().to_vec(), key_pkcs8)
    }

    /// The authority with this certificate. `None` if it was not derived from `secret`.
    ///
    /// # Errors
    /// When the certificate cannot be parsed.
    pub fn recovered(secret: &[u8], cert_der: &[u8]) -> Result<Option<Self>, PkiError> {
        let key = key(secret, not_before(cert_der)?)?;
        if key.public_key() != certificate_key(cert_der)? {
            return Ok(None);
        }
        Self::from_parts(cert_der.to_vec(), key.to_pkcs8_der()?).map(Some)
    }
}
