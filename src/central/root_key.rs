//! The file with the key of the vendor root. It also has the root's certificate, so that this file alone can start a
//! new central.

use pki::ca::{self, Authority};
use pki::import::ImportError;
use pki::jws::SigningKey;
use pki::{PkiError, bundle};
use zeroize::Zeroizing;

/// The name of a vendor root is the vendor's name with this end.
pub const ROOT_SUFFIX: &str = " Vendor Root";
/// The PEM label of the certificate. Readers of certificates skip it, so that a product that is given this file
/// instead of `vendor-root.pem` fails, and is not shipped with the key.
const LABEL: &str = "VENDOR ROOT PARAMETERS";

/// Why a file cannot start a new central.
#[derive(Debug, thiserror::Error)]
pub enum RootKeyError {
    #[error("the key is encrypted, and the passphrase is missing or wrong")]
    Encrypted,
    /// Releases up to 0.6.0 wrote only the key.
    #[error("it has the root key, but not the certificate of the vendor root")]
    NoCertificate,
    #[error("the key does not belong to this vendor root")]
    OtherRoot,
    #[error(transparent)]
    Unreadable(ImportError),
    #[error(transparent)]
    Unusable(#[from] PkiError),
}

pub fn root_key_text(root: &Authority) -> Zeroizing<String> {
    let certificate = ca::certificates_pem([root.cert_der()]).replace("CERTIFICATE-", &format!("{LABEL}-"));
    Zeroizing::new([ca::key_pem(root.key_pkcs8()).as_str(), &certificate].concat())
}

/// Reads a saved root key. `certificate` is the vendor root as DER, for a file that lacks it.
///
/// # Errors
/// See [`RootKeyError`].
pub fn read_root_key(file: &[u8], passphrase: &str, certificate: Option<Vec<u8>>) -> Result<Authority, RootKeyError> {
    let key = bundle::private_key(file, passphrase).map_err(|error| match error {
        ImportError::Password | ImportError::EncryptedKey => RootKeyError::Encrypted,
        error => RootKeyError::Unreadable(error),
    })?;
    // The file was readable a moment ago.
    let mut blocks = input::pem::blocks(file).into_iter().flatten();
    let included = blocks.find(|block| block.label == LABEL || block.label == "CERTIFICATE");
    let certificate = certificate.or(included.map(|block| block.der.to_vec())).ok_or(RootKeyError::NoCertificate)?;
    if ca::certificate_key(&certificate)? != SigningKey::from_pkcs8_der(&key)?.public_key() {
        return Err(RootKeyError::OtherRoot);
    }
    Ok(Authority::from_parts(certificate, key)?)
}
