//! Checks a certificate for browsers that an administrator imports.

use super::{bundle, tls};
use license::{MAX_BLOB, MAX_CHAIN, Millis};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use std::time::Duration;
use webpki::{EndEntityCert, KeyUsage};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use zeroize::Zeroizing;

/// A chain with its key that is ready for browsers.
pub struct Brought {
    pub common_name: String,
    /// The names and addresses in the certificate.
    pub hosts: Vec<String>,
    /// DER, the certificate of the server first.
    pub chain: Vec<Vec<u8>>,
    /// PKCS#8, DER.
    pub key_pkcs8: Zeroizing<Vec<u8>>,
    /// The earliest expiry date in the chain.
    pub not_after: Millis,
    /// The names of the certificates in the file that are not a part of the chain.
    pub left_out: Vec<String>,
}

impl std::fmt::Debug for Brought {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Brought({})", self.common_name)
    }
}

/// Why the certificate is refused, and what to do.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ImportError {
    #[error("{0}")]
    Unreadable(String),
    #[error(
        "this text contains no certificate and no key; use a file in PEM, DER, PKCS#7 or PKCS#12, and decode Base64 \
         that has no BEGIN line with `base64 -di FILE > new.der`"
    )]
    OtherText,
    #[error(
        "this is not a text file, and not DER, PKCS#7 or PKCS#12; save PEM as plain text in UTF-8, and convert a Java \
         KeyStore with `keytool -importkeystore -srckeystore FILE -destkeystore new.p12`"
    )]
    OtherBinary,
    #[error("a certificate or a key in the file is damaged or cut short; export or copy it again")]
    Damaged,
    #[error("in the key file: {0}")]
    KeyFile(Box<ImportError>),
    #[error("the PKCS#12 file cannot be opened with this password; use the password of this file")]
    Password,
    #[error(
        "this PKCS#12 file has a password, and only its certificates are needed; export them as .cer or .p7b, or with \
         `openssl pkcs12 -nokeys -in FILE`"
    )]
    Locked,
    #[error(
        "this PKCS#12 file has the encoding of Firefox (BER), a rare encryption or too many iterations; convert it with \
         `openssl pkcs12 -legacy -noenc -in FILE -out new.pem`, and use new.pem"
    )]
    Pkcs12,
    #[error("the file contains no certificate; use the file from your CA, not the key file")]
    NoCertificate,
    #[error("this is a request for a certificate (CSR); use the certificate that your CA issued for it")]
    Request,
    #[error("there is no private key; add it to the file, or use a separate key file")]
    NoKey,
    #[error("there are {0} private keys; keep only the one of the server's certificate")]
    ManyKeys(usize),
    #[error(
        "the private key has an old or rare encryption, or too many iterations; decrypt it with \
         `openssl pkey -provider default -provider legacy -in FILE -out new.key`, and use new.key as the key file"
    )]
    Cipher,
    #[error("the private key is encrypted, and its password is missing or wrong")]
    EncryptedKey,
    #[error(
        "the private key is of a kind that cannot be used here ({0}); use RSA of 2048 bits or more, P-256 or P-384"
    )]
    BadKey(String),
    #[error("the private key belongs to none of the certificates ({0}); use the key that it was requested with")]
    OtherKey(String),
    #[error("the issuer of {name}, {issuer}, is not in the file; add its certificate")]
    Incomplete { name: String, issuer: String },
    #[error(
        "there are {0} certificates in the chain, and at most {MAX_CHAIN} are allowed; remove certificates that are \
         not its issuers"
    )]
    TooMany(usize),
    #[error("{0} has more than {MAX_BLOB} bytes; no browser needs one so large")]
    TooLarge(&'static str),
    #[error("{name} expired on {date}; use a valid one")]
    Ended { name: String, date: String },
    #[error("{name} is only valid from {date}; import it then, or correct the clock")]
    Early { name: String, date: String },
    #[error("the certificate does not cover {missing}, by which browsers reach this server; it covers {covered}")]
    Name { missing: String, covered: String },
    #[error("the chain is not valid ({0}); use the certificate of the server with those of its issuers")]
    Chain(String),
    #[error(
        "{0} is not for servers; request a certificate with the extended key usage \"server authentication\" and the key \
         usage \"digital signature\""
    )]
    Purpose(String),
}

impl ImportError {
    pub(crate) fn unsupported_key() -> Self {
        Self::BadKey("too short, or a rare algorithm or curve".into())
    }
}

pub(crate) type Result<T> = std::result::Result<T, ImportError>;

/// Reads and checks an imported certificate for a server that browsers reach by `names`. `key` is the key file, if
/// `file` does not contain the key.
///
/// # Errors
/// When a check fails. The error says what is wrong and what to do.
pub fn brought(file: &[u8], key: Option<&[u8]>, password: &str, names: &[String], now: Millis) -> Result<Brought> {
    let (tls::Identity { chain, key_pkcs8: key }, others) = bundle::sorted(file, key, password)?;
    if chain.len() > MAX_CHAIN {
        return Err(ImportError::TooMany(chain.len()));
    }
    for (what, der) in chain.iter().map(|der| ("a certificate", der)).chain([("the private key", &*key)]) {
        if der.len() > MAX_BLOB {
            return Err(ImportError::TooLarge(what));
        }
    }
    let parsed = chain.iter().map(|der| parse(der)).collect::<Result<Vec<_>>>()?;
    let leaf = parsed.first().ok_or(ImportError::NoCertificate)?;
    if parsed.len() == 1 && !bundle::has_issued(leaf, leaf) {
        return Err(ImportError::Incomplete { name: name(leaf), issuer: leaf.issuer().to_string() });
    }
    for certificate in &parsed {
        check_dates(certificate, now)?;
    }
    // Without these extensions, a certificate is for every purpose.
    let is_for_servers = leaf.extended_key_usage().ok().flatten().is_none_or(|usage| usage.value.server_auth);
    let may_sign = leaf.key_usage().ok().flatten().is_none_or(|usage| usage.value.digital_signature());
    if !is_for_servers || !may_sign {
        return Err(ImportError::Purpose(name(leaf)));
    }
    // Before the names, because a certificate that cannot be parsed covers none.
    check_path(&chain, now).map_err(|error| ImportError::Chain(in_words(&error).into()))?;
    check_names(&chain[0], leaf, names)?;
    let not_after = parsed.iter().map(|c| milliseconds(c.validity().not_after.timestamp())).min().unwrap_or_default();
    let (common_name, hosts) = (name(leaf), hosts(leaf));
    let left_out = others.iter().map(|der| Ok(name(&parse(der)?))).collect::<Result<_>>()?;
    Ok(Brought { common_name, hosts, key_pkcs8: key, not_after, chain, left_out })
}

/// The last certificate is trusted, because browsers know it or its issuer.
fn check_path(chain: &[Vec<u8>], now: Millis) -> std::result::Result<(), webpki::Error> {
    let chain: Vec<_> = chain.iter().map(|der| CertificateDer::from(der.as_slice())).collect();
    let leaf = EndEntityCert::try_from(&chain[0])?;
    let [_, middle @ .., last] = chain.as_slice() else { return Ok(()) };
    let (roots, now) =
        ([webpki::anchor_from_trusted_cert(last)?], UnixTime::since_unix_epoch(Duration::from_millis(now.0)));
    leaf.verify_for_usage(webpki::ALL_VERIFICATION_ALGS, &roots, middle, now, KeyUsage::server_auth(), None, None)?;
    Ok(())
}

fn in_words(error: &webpki::Error) -> &'static str {
    use webpki::Error::*;
    match error {
        CaUsedAsEndEntity => "the key belongs to a CA",
        EndEntityUsedAsCa | PathLenConstraintViolated => "an issuer may not issue such certificates",
        NameConstraintViolation => "an issuer may not issue certificates for these names",
        RequiredEkuNotFoundContext(_) => "an issuer may not issue certificates for servers",
        InvalidSignatureForPublicKey | UnknownIssuer => "a signature is not that of the issuer in the file",
        UnsupportedSignatureAlgorithmContext(_) | UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
            "a signature has SHA-1 or another algorithm that browsers refuse"
        }
        UnsupportedCertVersion => "a certificate has the old version 1",
        UnsupportedCriticalExtension => "a certificate has a critical extension that browsers do not know",
        _ => "a certificate does not follow the rules for TLS",
    }
}

fn check_dates(certificate: &X509Certificate<'_>, now: Millis) -> Result<()> {
    let validity = certificate.validity();
    let date = |at: x509_parser::time::ASN1Time| at.to_datetime().date().to_string();
    if now >= milliseconds(validity.not_after.timestamp()) {
        return Err(ImportError::Ended { name: name(certificate), date: date(validity.not_after) });
    }
    if now < milliseconds(validity.not_before.timestamp()) {
        return Err(ImportError::Early { name: name(certificate), date: date(validity.not_before) });
    }
    Ok(())
}

/// Whether a certificate is valid for this host name or address.
#[must_use]
pub fn covers(der: &[u8], name: &str) -> bool {
    let der = CertificateDer::from(der);
    let (certificate, name) = (EndEntityCert::try_from(&der), ServerName::try_from(name));
    certificate.is_ok_and(|c| name.is_ok_and(|name| c.verify_is_valid_for_subject_name(&name).is_ok()))
}

fn check_names(der: &[u8], leaf: &X509Certificate<'_>, names: &[String]) -> Result<()> {
    match names.iter().find(|wanted| !covers(der, wanted)) {
        None => Ok(()),
        Some(missing) => {
            let covered = hosts(leaf).join(", ");
            let covered = if covered.is_empty() {
                "no name at all, because browsers read only the subject alternative names".to_owned()
            } else {
                covered
            };
            Err(ImportError::Name { missing: missing.clone(), covered })
        }
    }
}

pub(crate) fn parse(der: &[u8]) -> Result<X509Certificate<'_>> {
    let parsed = x509_parser::parse_x509_certificate(der);
    parsed.map(|(_, certificate)| certificate).map_err(|_| ImportError::Damaged)
}

/// The SubjectPublicKeyInfo of a private key, DER.
pub(crate) fn public_key(key: &[u8]) -> Result<Vec<u8>> {
    let key = PrivateKeyDer::try_from(key).map_err(|_| ImportError::Damaged)?.clone_key();
    let key = tls::provider().key_provider.load_private_key(key).map_err(|_| ImportError::unsupported_key())?;
    let public = key.public_key().ok_or_else(ImportError::unsupported_key)?;
    Ok(public.to_vec())
}

/// The common name, or the whole subject if there is none.
pub(crate) fn name(certificate: &X509Certificate<'_>) -> String {
    let subject = certificate.subject();
    let common = subject.iter_common_name().next().and_then(|name| name.as_str().ok());
    let name = common.map_or_else(|| subject.to_string(), str::to_owned);
    if name.is_empty() { "a certificate without a subject".to_owned() } else { name }
}

/// DNS names and addresses in the subjectAltName.
fn hosts(certificate: &X509Certificate<'_>) -> Vec<String> {
    let names = certificate.subject_alternative_name().ok().flatten();
    let names = names.map(|names| names.value.general_names.as_slice()).unwrap_or_default();
    names.iter().filter_map(host).collect()
}

fn host(name: &GeneralName<'_>) -> Option<String> {
    match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(*bytes).map(std::net::IpAddr::from);
            let v6 = || <[u8; 16]>::try_from(*bytes).map(std::net::IpAddr::from);
            v4.or_else(|_| v6()).ok().map(|ip| ip.to_string())
        }
        _ => None,
    }
}

fn milliseconds(seconds: i64) -> Millis {
    Millis(u64::try_from(seconds).unwrap_or(0).saturating_mul(1_000))
}

#[cfg(test)]
mod tests;
