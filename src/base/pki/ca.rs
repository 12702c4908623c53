//! Certificate authorities (X.509, RFC 5280): the vendor root, central's issuing CA, account CAs and the cluster CA
//! are all an [`Authority`].

mod derived;

use super::PkiError;
use super::jws::{Algorithm, SigningKey};
pub use crypto::certificate::{
    ACCOUNT_URI, certificate_key, certificates_from_pem, csr, fingerprint, fingerprint_of_hash, uris,
};
use crypto::certificate::{cert_error, key_pair, name, validity};
use license::{CERTIFICATE_BACKDATE, Millis, Revocation, RevocationList, RevocationReason};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CertificateSigningRequestParams, CidrSubnet,
    CrlDistributionPoint, ExtendedKeyUsagePurpose, GeneralSubtree, IsCa, Issuer, KeyIdMethod, KeyPair, KeyUsagePurpose,
    NameConstraints, RevokedCertParams, SanType, SerialNumber,
};
use rustls_pki_types::{CertificateDer, CertificateSigningRequestDer, PrivatePkcs8KeyDer};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use zeroize::Zeroizing;

/// id-kp-documentSigning (RFC 9336). This is the purpose of certificates that
/// sign answers and documents.
const DOCUMENT_SIGNING_ARCS: &[u64] = &[1, 3, 6, 1, 5, 5, 7, 3, 36];

/// The purpose of an end-entity certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// A server that browsers and products connect to.
    Server,
    /// A client (a product instance, an administrator).
    Client,
    /// A cluster node: both ends of mTLS with other nodes and command lines. Browsers do not accept it for a server.
    Node,
    /// Signs answers or documents.
    DocumentSigner,
}

/// An end-entity certificate to issue. The issuer decides the names: they come from here, never from the request.
#[derive(Clone, Debug)]
pub struct Leaf {
    pub common_name: String,
    pub purpose: Purpose,
    /// DNS names and IP addresses for the subjectAltName.
    pub hosts: Vec<String>,
    /// URIs for the subjectAltName.
    pub uris: Vec<String>,
    /// The URL of the issuer's revocation list.
    pub crl: Option<String>,
    pub serial: [u8; 16],
    pub not_before: Millis,
    pub not_after: Millis,
}

/// The highest number of successive authorities that others can trust through an older one.
pub const MAX_BRIDGES: usize = 4;

/// A certificate and its private key, which may issue other certificates.
pub struct Authority {
    cert_der: Vec<u8>,
    key_pkcs8: Zeroizing<Vec<u8>>,
    issuer: Issuer<'static, IssuerKey>,
}

/// Always makes the same signature, so that each node can make a certificate or a revocation list again.
struct IssuerKey(KeyPair, Option<p256::ecdsa::SigningKey>);

impl rcgen::PublicKeyData for IssuerKey {
    fn der_bytes(&self) -> &[u8] {
        self.0.der_bytes()
    }

    fn algorithm(&self) -> &'static rcgen::SignatureAlgorithm {
        self.0.algorithm()
    }
}

impl rcgen::SigningKey for IssuerKey {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        match &self.1 {
            Some(key) => Ok(super::jws::ecdsa(key, message).to_der().as_bytes().to_vec()),
            None => self.0.sign(message),
        }
    }
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Authority")
    }
}

impl Authority {
    /// Creates a self-signed root with a new P-256 key.
    ///
    /// # Errors
    /// When the name is not allowed in a certificate.
    pub fn self_signed(common_name: &str, valid_days: u64, now: Millis) -> Result<Self, PkiError> {
        let key_pkcs8 = SigningKey::generate(Algorithm::Es256)?.to_pkcs8_der()?;
        let key = key_pair(&key_pkcs8)?;
        let params = ca_params(common_name, super::random::bytes(), now, valid_days, None)?;
        let cert = params.self_signed(&key).map_err(cert_error)?;
        Self::from_parts(cert.der().to_vec(), key_pkcs8)
    }

    /// Creates an authority that replaces this one, and a bridge to it: the new key, certified by this authority for
    /// `bridge_days`. There can be up to [`MAX_BRIDGES`] successors in a row.
    ///
    /// # Errors
    /// When the name is not allowed in a certificate.
    pub fn successor(
        &self,
        common_name: &str,
        valid_days: u64,
        bridge_days: u64,
        now: Millis,
    ) -> Result<(Self, Vec<u8>), PkiError> {
        let next = Self::self_signed(common_name, valid_days, now)?;
        let bridge = self.cross_sign(&next, now, bridge_days, MAX_BRIDGES as u8 - 1)?;
        Ok((next, bridge))
    }

    /// Certifies the name and the key of another authority, so that whoever trusts this one also trusts that one.
    ///
    /// # Errors
    /// When its name is not allowed in a certificate.
    pub fn cross_sign(&self, other: &Self, now: Millis, valid_days: u64, path_len: u8) -> Result<Vec<u8>, PkiError> {
        let name = subject(&other.cert_der)?;
        let request = csr(&SigningKey::from_pkcs8_der(&other.key_pkcs8)?, &name)?;
        self.issue_ca(&request, &name, now, valid_days, path_len)
    }

    /// Reads a stored certificate (DER) and key (PKCS#8 DER).
    ///
    /// # Errors
    /// When one of them cannot be parsed.
    pub fn from_parts(cert_der: Vec<u8>, key_pkcs8: Zeroizing<Vec<u8>>) -> Result<Self, PkiError> {
        let key = IssuerKey(key_pair(&key_pkcs8)?, SigningKey::from_pkcs8_der(&key_pkcs8)?.deterministic()?);
        let issuer = Issuer::from_ca_cert_der(&CertificateDer::from(cert_der.as_slice()), key).map_err(cert_error)?;
        Ok(Self { cert_der, key_pkcs8, issuer })
    }

    #[must_use]
    pub fn cert_der(&self) -> &[u8] {
        &self.cert_der
    }

    #[must_use]
    pub fn key_pkcs8(&self) -> &[u8] {
        &self.key_pkcs8
    }

    /// Certifies a subordinate CA from its PKCS#10 request (RFC 2986). The request must have a valid self-signature.
    ///
    /// # Errors
    /// When the request is malformed or its signature is wrong.
    pub fn issue_ca(
        &self,
        csr_der: &[u8],
        common_name: &str,
        now: Millis,
        valid_days: u64,
        path_len: u8,
    ) -> Result<Vec<u8>, PkiError> {
        self.certify_ca(csr_der, &ca_params(common_name, super::random::bytes(), now, valid_days, Some(path_len))?)
    }

    /// Certifies the CA of account number `account`. This CA may certify document signers and clients, but no servers
    /// and no other authorities: its certificates may have no host name and no address.
    ///
    /// # Errors
    /// When the request is malformed or its signature is wrong.
    pub fn issue_account_ca(
        &self,
        csr_der: &[u8],
        common_name: &str,
        account: u64,
        now: Millis,
        valid_days: u64,
    ) -> Result<Vec<u8>, PkiError> {
        let mut params = ca_params(common_name, super::random::bytes(), now, valid_days, Some(0))?;
        params.subject_alt_names =
            vec![SanType::URI(format!("{ACCOUNT_URI}{account}").try_into().map_err(cert_error)?)];
        params.extended_key_usages = vec![document_signing(), ExtendedKeyUsagePurpose::ClientAuth];
        let all = |address: IpAddr| GeneralSubtree::IpAddress(CidrSubnet::from_addr_prefix(address, 0));
        let names = GeneralSubtree::DnsName(String::new());
        let excluded_subtrees = vec![names, all(Ipv4Addr::UNSPECIFIED.into()), all(Ipv6Addr::UNSPECIFIED.into())];
        params.name_constraints = Some(NameConstraints { permitted_subtrees: Vec::new(), excluded_subtrees });
        self.certify_ca(csr_der, &params)
    }

    fn certify_ca(&self, csr_der: &[u8], params: &CertificateParams) -> Result<Vec<u8>, PkiError> {
        let csr = parse_csr(csr_der)?;
        Ok(params.signed_by(&csr.public_key, &self.issuer).map_err(cert_error)?.der().to_vec())
    }

    /// Certifies an end entity from its PKCS#10 request. Everything except the key comes from `leaf`. The result
    /// always has the same bytes.
    ///
    /// # Errors
    /// When the request is malformed, its signature is wrong, or a name in `leaf` is not allowed.
    pub fn issue_leaf(&self, csr_der: &[u8], leaf: &Leaf) -> Result<Vec<u8>, PkiError> {
        self.issue_for_key(&parse_csr(csr_der)?.public_key, leaf)
    }

    /// Like [`Self::issue_leaf`], for the key of a request that [`csr_public_key`] has already checked.
    ///
    /// # Errors
    /// When a name in `leaf` is not allowed.
    pub fn issue_for_key(&self, key: &impl rcgen::PublicKeyData, leaf: &Leaf) -> Result<Vec<u8>, PkiError> {
        Ok(leaf_params(leaf)?.signed_by(key, &self.issuer).map_err(cert_error)?.der().to_vec())
    }

    /// Signs a list of revoked certificates (RFC 5280, section 5), as DER. The result always has the same bytes.
    ///
    /// # Errors
    /// When a date is out of range.
    pub fn issue_crl<'a>(
        &self,
        list: RevocationList,
        revoked: impl Iterator<Item = &'a Revocation>,
    ) -> Result<Vec<u8>, PkiError> {
        let entry = |revoked: &Revocation| {
            Ok::<_, PkiError>(RevokedCertParams {
                serial_number: positive(revoked.serial),
                revocation_time: date(revoked.at)?,
                reason_code: Some(reason_code(revoked.reason)),
                invalidity_date: None,
            })
        };
        let params = CertificateRevocationListParams {
            this_update: date(list.issued)?,
            next_update: date(list.next_update())?,
            crl_number: SerialNumber::from(list.number),
            issuing_distribution_point: None,
            revoked_certs: revoked.map(entry).collect::<Result<_, _>>()?,
            key_identifier_method: KeyIdMethod::Sha256,
        };
        Ok(params.signed_by(&self.issuer).map_err(cert_error)?.der().to_vec())
    }
}

/// The start date of a certificate.
///
/// # Errors
/// When it cannot be parsed.
pub fn not_before(cert_der: &[u8]) -> Result<Millis, PkiError> {
    validity(cert_der).map(|[start, _]| Millis(start))
}

/// The end date of a certificate.
///
/// # Errors
/// When it cannot be parsed.
pub fn not_after(cert_der: &[u8]) -> Result<Millis, PkiError> {
    validity(cert_der).map(|[_, end]| Millis(end))
}

/// The common name of a certificate, or its whole subject if it has none.
///
/// # Errors
/// When the certificate cannot be parsed.
pub fn subject(cert_der: &[u8]) -> Result<String, PkiError> {
    Ok(crate::import::name(&crypto::certificate::parse(cert_der)?))
}

/// [`csr`] in PEM (RFC 7468, section 7).
///
/// # Errors
/// When the name is not allowed.
pub fn csr_pem(key: &SigningKey, common_name: &str) -> Result<String, PkiError> {
    let mut pem = String::new();
    push_pem(&mut pem, "CERTIFICATE REQUEST", &csr(key, common_name)?);
    Ok(pem)
}

/// Checks the signature of a PKCS#10 request, and returns its public key.
///
/// # Errors
/// When the request is malformed, its signature is wrong, or its type of key is not supported.
pub fn csr_public_key(csr_der: &[u8]) -> Result<super::jws::PublicKey, PkiError> {
    use rcgen::PublicKeyData;
    super::jws::PublicKey::from_spki_der(&parse_csr(csr_der)?.public_key.subject_public_key_info())
}

/// PEM (RFC 7468) of certificates, in the order given.
#[must_use]
pub fn certificates_pem<'a>(ders: impl IntoIterator<Item = &'a [u8]>) -> String {
    let mut pem = String::new();
    ders.into_iter().for_each(|der| push_pem(&mut pem, "CERTIFICATE", der));
    pem
}

/// PEM (RFC 7468, section 10) of a private key in PKCS#8.
#[must_use]
pub fn key_pem(pkcs8: &[u8]) -> Zeroizing<String> {
    // Allocate enough, so that it never moves while it grows. An old copy would not be cleared.
    let mut pem = Zeroizing::new(String::with_capacity(2 * pkcs8.len() + 128));
    push_pem(&mut pem, "PRIVATE KEY", pkcs8);
    pem
}

/// PEM of a certificate and its private key in PKCS#8, as `--identity` needs it.
#[must_use]
pub fn identity_pem(certificate: &[u8], pkcs8: &[u8]) -> Zeroizing<String> {
    let mut pem = Zeroizing::new(String::with_capacity(2 * (certificate.len() + pkcs8.len()) + 256));
    push_pem(&mut pem, "CERTIFICATE", certificate);
    push_pem(&mut pem, "PRIVATE KEY", pkcs8);
    pem
}

/// The private key of a PEM file, as PKCS#8 DER.
///
/// # Errors
/// When there is no key, or it is damaged.
pub fn key_from_pem(pem: &[u8]) -> Result<Zeroizing<Vec<u8>>, PkiError> {
    use rustls_pki_types::pem::PemObject;
    let key = PrivatePkcs8KeyDer::from_pem_slice(pem);
    let key = key.map_err(|_| PkiError::Key("expected a PRIVATE KEY in PEM (RFC 7468, section 10)"))?;
    Ok(Zeroizing::new(key.secret_pkcs8_der().to_vec()))
}

fn push_pem(pem: &mut String, label: &str, der: &[u8]) {
    use base64::Engine;
    let text = Zeroizing::new(base64::engine::general_purpose::STANDARD.encode(der));
    pem.push_str(&format!("-----BEGIN {label}-----\n"));
    for line in text.as_bytes().chunks(64) {
        pem.push_str(std::str::from_utf8(line).expect("base64 is ASCII"));
        pem.push('\n');
    }
    pem.push_str(&format!("-----END {label}-----\n"));
}

fn parse_csr(der: &[u8]) -> Result<CertificateSigningRequestParams, PkiError> {
    CertificateSigningRequestParams::from_der(&CertificateSigningRequestDer::from(der)).map_err(cert_error)
}

fn date(at: Millis) -> Result<time::OffsetDateTime, PkiError> {
    let seconds = i64::try_from(at.0 / 1000).unwrap_or(i64::MAX);
    time::OffsetDateTime::from_unix_timestamp(seconds)
        .map_err(|_| PkiError::Certificate("a date is beyond the year 9999".into()))
}

fn ca_params(
    common_name: &str,
    serial: [u8; 16],
    now: Millis,
    valid_days: u64,
    path_len: Option<u8>,
) -> Result<CertificateParams, PkiError> {
    let mut params = CertificateParams::default();
    params.distinguished_name = name(common_name);
    params.serial_number = Some(positive(serial));
    params.not_before = date(Millis(now.0.saturating_sub(CERTIFICATE_BACKDATE)))?;
    params.not_after = date(now.plus(valid_days * Millis::DAY))?;
    params.is_ca = IsCa::Ca(path_len.map_or(BasicConstraints::Unconstrained, BasicConstraints::Constrained));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign, KeyUsagePurpose::DigitalSignature];
    params.use_authority_key_identifier_extension = true;
    Ok(params)
}

fn leaf_params(leaf: &Leaf) -> Result<CertificateParams, PkiError> {
    let mut params = CertificateParams::new(leaf.hosts.clone()).map_err(cert_error)?;
    for uri in &leaf.uris {
        let uri = uri.clone().try_into().map_err(cert_error)?;
        params.subject_alt_names.push(SanType::URI(uri));
    }
    params.distinguished_name = name(&leaf.common_name);
    params.serial_number = Some(positive(leaf.serial));
    params.not_before = date(leaf.not_before)?;
    params.not_after = date(leaf.not_after)?;
    params.crl_distribution_points =
        leaf.crl.iter().map(|url| CrlDistributionPoint { uris: vec![url.clone()] }).collect();
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = match leaf.purpose {
        Purpose::Server => vec![ExtendedKeyUsagePurpose::ServerAuth],
        Purpose::Client | Purpose::Node => vec![ExtendedKeyUsagePurpose::ClientAuth],
        Purpose::DocumentSigner => vec![document_signing()],
    };
    params.use_authority_key_identifier_extension = true;
    Ok(params)
}

fn document_signing() -> ExtendedKeyUsagePurpose {
    ExtendedKeyUsagePurpose::Other(DOCUMENT_SIGNING_ARCS.to_vec())
}

const fn reason_code(reason: RevocationReason) -> rcgen::RevocationReason {
    match reason {
        RevocationReason::Superseded => rcgen::RevocationReason::Superseded,
        RevocationReason::CessationOfOperation => rcgen::RevocationReason::CessationOfOperation,
        RevocationReason::PrivilegeWithdrawn => rcgen::RevocationReason::PrivilegeWithdrawn,
    }
}

/// RFC 5280, 4.1.2.2: a serial number is a positive integer.
fn positive(mut serial: [u8; 16]) -> SerialNumber {
    serial[0] = serial[0] & 0x7f | 0x40;
    SerialNumber::from_slice(&serial)
}
