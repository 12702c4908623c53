//! The vendor root that this server trusts. An administrator chooses it, as a file or by its hash.

use license::{Command, State, Vendor};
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

    /// Stands for a root that has not arrived. No certificate chains to it.
    #[must_use]
    pub const fn awaited() -> Self {
        Self { der: Vec::new() }
    }

    /// `None` unless `der` is the certificate with this SHA-256.
    #[must_use]
    pub fn with_hash(der: &[u8], hash: &[u8; 32]) -> Option<Self> {
        (pki::sha256(der) == *hash && ca::certificate_key(der).is_ok()).then(|| Self { der: der.to_vec() })
    }

    /// A vendor's name until its root tells the real one.
    #[must_use]
    pub fn provisional_name(hash: &[u8; 32]) -> String {
        format!("Vendor {:08X}", u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]))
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

    /// The command that gives this root to a vendor that has awaited it, with the name in it unless that is taken.
    #[must_use]
    pub fn arrival(&self, state: &State, vendor: Vendor<'_>, url: &str) -> Command {
        let own_name = self.vendor_name();
        let is_provisional = vendor.name == Self::provisional_name(&pki::sha256(&self.der));
        let is_free = !own_name.is_empty() && state.vendors().all(|other| !input::name::same(other.name, &own_name));
        let name = if is_provisional && is_free { own_name } else { vendor.name.to_owned() };
        Command::SetVendor {
            vendor: Some(vendor.id),
            name,
            root: self.pem(),
            url: url.to_owned(),
            adopted: Vec::new(),
            root_hash: None,
        }
    }

    /// An operator compares this with the fingerprint that the vendor has published.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        ca::fingerprint(&self.der)
    }
}
