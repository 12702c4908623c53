//! Reads certificates, and makes requests for them.

use super::PkiError;
use super::jws::SigningKey;
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair};
use rustls_pki_types::PrivatePkcs8KeyDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;

/// The start of the URI name in the certificate of an account's CA. A number follows, which central assigns only once.
pub const ACCOUNT_URI: &str = "licraft:account:";
/// The URI name in the certificate with which central signs.
pub const CENTRAL_URI: &str = "licraft:central";

/// The start and the end of a certificate.
///
/// # Errors
/// When it cannot be parsed.
pub fn validity(cert_der: &[u8]) -> Result<[u64; 2], PkiError> {
    let dates = parse(cert_der)?.validity().clone();
    Ok([dates.not_before, dates.not_after]
        .map(|date| u64::try_from(date.timestamp()).unwrap_or(0).saturating_mul(1_000)))
}

pub fn parse(cert_der: &[u8]) -> Result<X509Certificate<'_>, PkiError> {
    let parsed = x509_parser::parse_x509_certificate(cert_der);
    parsed.map(|(_, cert)| cert).map_err(|e| PkiError::Certificate(e.to_string()))
}

/// The URI names of a certificate.
///
/// # Errors
/// When it cannot be parsed.
pub fn uris(cert_der: &[u8]) -> Result<Vec<String>, PkiError> {
    let cert = parse(cert_der)?;
    let names = cert.subject_alternative_name().map_err(|e| PkiError::Certificate(e.to_string()))?;
    let uri = |name: &GeneralName<'_>| match name {
        GeneralName::URI(uri) => Some((*uri).to_owned()),
        _ => None,
    };
    Ok(names.iter().flat_map(|names| &names.value.general_names).filter_map(uri).collect())
}

/// Creates a PKCS#10 request for `key`.
///
/// # Errors
/// When the name is not allowed.
pub fn csr(key: &SigningKey, common_name: &str) -> Result<Vec<u8>, PkiError> {
    let key = key_pair(&key.to_pkcs8_der()?)?;
    let mut params = CertificateParams::default();
    params.distinguished_name = name(common_name);
    Ok(params.serialize_request(&key).map_err(cert_error)?.der().to_vec())
}

/// The certificates of a PEM file, as DER.
///
/// # Errors
/// When there is no certificate, or one is damaged.
pub fn certificates_from_pem(pem: &[u8]) -> Result<Vec<Vec<u8>>, PkiError> {
    let unusable = |error: input::Unusable| PkiError::Certificate(error.to_string());
    // An agent stores its CA as the product gave it.
    let text = input::pem::stored(&input::text::lossy(pem).map_err(unusable)?);
    let blocks = input::pem::blocks(text.as_bytes()).map_err(unusable)?;
    if let Some(other) = blocks.iter().find(|block| matches!(&*block.label, "PKCS7" | "CMS" | "TRUSTED CERTIFICATE")) {
        return Err(PkiError::Certificate(format!("it has a block {}; export it as plain certificates", other.label)));
    }
    let certs = blocks.iter().filter(|block| block.label.ends_with("CERTIFICATE"));
    let certs: Vec<_> = certs.map(|block| block.der.to_vec()).collect();
    if certs.is_empty() {
        return Err(PkiError::Certificate("the PEM text contains no certificate".into()));
    }
    Ok(certs)
}

/// SHA-256 fingerprint of a certificate in the format that people compare: `AB:CD:…`.
#[must_use]
pub fn fingerprint(cert_der: &[u8]) -> String {
    fingerprint_of_hash(&super::sha256(cert_der))
}

/// [`fingerprint`], from the SHA-256 of the certificate.
#[must_use]
pub fn fingerprint_of_hash(hash: &[u8; 32]) -> String {
    let bytes: Vec<String> = hash.iter().map(|b| format!("{b:02X}")).collect();
    bytes.join(":")
}

/// The public key of a certificate.
///
/// # Errors
/// When it cannot be parsed, or its type of key is not supported.
pub fn certificate_key(cert_der: &[u8]) -> Result<super::jws::PublicKey, PkiError> {
    super::jws::PublicKey::from_spki_der(parse(cert_der)?.public_key().raw)
}

pub fn cert_error(e: rcgen::Error) -> PkiError {
    PkiError::Certificate(e.to_string())
}

pub fn key_pair(pkcs8: &[u8]) -> Result<KeyPair, PkiError> {
    KeyPair::try_from(&PrivatePkcs8KeyDer::from(pkcs8)).map_err(|_| PkiError::Key("expected PKCS#8 for a certificate"))
}

pub fn name(common_name: &str) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, common_name);
    name
}
