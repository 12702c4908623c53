//! The vendor root that this server trusts. It is imported from a file and never downloaded.

use pki::{PkiError, ca};
use std::path::Path;

/// The vendor's root certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VendorRoot {
    der: Vec<u8>,
}

impl VendorRoot {
    /// # Errors
    /// When `pem` does not contain exactly one certificate.
    pub fn from_pem(pem: &[u8]) -> Result<Self, PkiError> {
        let certificates = pki::bundle::certificates(pem).map_err(|why| PkiError::Certificate(why.to_string()))?;
        let [der] = certificates.as_slice() else {
            let why = "the file of the vendor root must contain one certificate, the root itself";
            return Err(PkiError::Certificate(why.into()));
        };
        ca::certificate_key(der)?;
        Ok(Self { der: der.clone() })
    }

    /// # Errors
    /// When the file cannot be read, or does not contain exactly one certificate.
    pub fn from_file(path: &Path) -> Result<Self, PkiError> {
        let what = || format!("reading the vendor root {}", path.display());
        let file = input::file::bytes(path, input::pem::MAX_FILE).map_err(std::io::Error::other);
        Self::from_pem(&file.map_err(|source| PkiError::Io { what: what(), source })?)
    }

    #[must_use]
    pub fn der(&self) -> &[u8] {
        &self.der
    }

    #[must_use]
    pub fn pem(&self) -> String {
        ca::certificates_pem([self.der.as_slice()])
    }

    /// The vendor's name in the certificate, as far as a name on this server can have it.
    #[must_use]
    pub fn vendor_name(&self) -> String {
        let subject = ca::subject(&self.der).unwrap_or_default();
        // Central forms the subject of each root this way.
        let name = subject.strip_suffix(" Vendor Root").unwrap_or(&subject);
        let name = name.replace(|c: char| c.is_control() || c == '/', " ");
        name[..name.floor_char_boundary(license::MAX_NAME)].trim().to_owned()
    }

    /// An operator compares this with the fingerprint that the vendor has published.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        ca::fingerprint(&self.der)
    }
}
