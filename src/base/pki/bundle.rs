//! Reads certificates and keys as Windows, Java and OpenSSL write them: PEM, DER, PKCS#7 (RFC 2315) and PKCS#12
//! (RFC 7292). The content decides, not the name of the file or the label of a block.

mod key;

use crate::import::{ImportError, Result, name, parse, public_key};
use crate::tls::Identity;
use input::pem::Block;
use p12_keystore::error::Error as Pkcs12Error;
use p12_keystore::{Pkcs12Archive, Pkcs12Limits};
use x509_parser::asn1_rs::{Any, FromBer};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::ParsedExtension;
use zeroize::Zeroizing;

const INTEGER: u8 = 0x02;
const BITS: u8 = 0x03;
const OCTETS: u8 = 0x04;
const OID: u8 = 0x06;
const SEQUENCE: u8 = 0x30;
/// `[0]`
const FIRST: u8 = 0xa0;

/// The password of Java's trust stores, which nobody changes.
const JAVA_PASSWORD: &str = "changeit";
/// Sorting compares each certificate with each other one.
const MAX_SORTED: usize = 32;

/// PKCS#8, DER.
type Key = Zeroizing<Vec<u8>>;

/// An ASN.1 value: its tag, its content, and all its bytes.
type Element<'a> = (u8, &'a [u8], &'a [u8]);

fn elements(mut bytes: &[u8]) -> Result<Vec<Element<'_>>> {
    let mut all = Vec::new();
    // Some programs end even a binary file with a line end or a zero.
    while !bytes.iter().all(|byte| b"\0\r\n".contains(byte)) {
        let (rest, any) = Any::from_ber(bytes).map_err(|_| ImportError::Damaged)?;
        all.push((bytes[0], any.data, &bytes[..bytes.len() - rest.len()]));
        bytes = rest;
    }
    Ok(all)
}

/// The elements in the first one that has this tag.
fn inside<'a>(all: &[Element<'a>], tag: u8) -> Result<Vec<Element<'a>>> {
    elements(all.iter().find(|element| element.0 == tag).ok_or(ImportError::NoCertificate)?.1)
}

#[derive(Default)]
struct Bundle {
    certificates: Vec<Vec<u8>>,
    /// They are opened only if a key is wanted.
    keys: Vec<Block>,
    has_request: bool,
}

impl Bundle {
    fn read(file: &[u8], password: &str) -> Result<Self> {
        let blocks = input::pem::blocks(file).map_err(|error| match error {
            input::Unusable::NotText => ImportError::OtherBinary,
            error => ImportError::Unreadable(error.to_string()),
        })?;
        if blocks.is_empty() {
            return Err(ImportError::OtherText);
        }
        let mut bundle = Self::default();
        for block in blocks {
            match block.label.as_str() {
                "OPENSSH PRIVATE KEY" => return Err(ImportError::BadKey("a key for SSH".into())),
                label if label.ends_with("PRIVATE KEY") => bundle.keys.push(block),
                label if ["PARAMETERS", "PUBLIC KEY", "CRL"].iter().any(|end| label.ends_with(end)) => {}
                label => {
                    // OpenSSL's own trust settings follow such a certificate.
                    let count = if label == "TRUSTED CERTIFICATE" { 1 } else { usize::MAX };
                    for element in elements(&block.der)?.into_iter().take(count) {
                        bundle.add(element, password)?;
                    }
                }
            }
        }
        Ok(bundle)
    }

    fn add(&mut self, (_, content, der): Element<'_>, password: &str) -> Result<()> {
        let parts = elements(content)?;
        match parts[..] {
            [(SEQUENCE, signed, _), (SEQUENCE, ..), (BITS, ..)] => match elements(signed)?[..] {
                [(INTEGER, ..), _, _, (FIRST, ..)] => self.has_request = true,
                _ => self.add_certificate(der)?,
            },
            [(OID, ..), (FIRST, ..)] => {
                for (.., der) in inside(&inside(&inside(&parts, FIRST)?, SEQUENCE)?, FIRST)? {
                    self.add_certificate(der)?;
                }
            }
            [(INTEGER, [3], _), (SEQUENCE, ..), ..] => {
                let archive = pkcs12(der, password)?;
                archive.keys.iter().for_each(|bag| self.add_key(bag.key.as_der()));
                archive.certs.iter().try_for_each(|bag| self.add_certificate(bag.cert.as_der()))?;
            }
            [(INTEGER, ..), ..] | [(SEQUENCE, ..), (OCTETS, ..)] => self.add_key(der),
            _ => return Err(ImportError::Damaged),
        }
        Ok(())
    }

    fn add_certificate(&mut self, der: &[u8]) -> Result<()> {
        parse(der)?;
        if self.certificates.iter().all(|known| known != der) {
            self.certificates.push(der.to_vec());
        }
        Ok(())
    }

    fn add_key(&mut self, der: &[u8]) {
        self.keys.push(Block::from_der(der));
    }

    fn certificates(&self) -> Result<Vec<Vec<u8>>> {
        match (self.certificates.is_empty(), self.has_request) {
            (true, true) => Err(ImportError::Request),
            (true, false) => Err(ImportError::NoCertificate),
            (false, _) => Ok(self.certificates.clone()),
        }
    }

    fn key(&self, password: &str) -> Result<Key> {
        match &self.keys[..] {
            [] => Err(ImportError::NoKey),
            [one] => key::open(one, password),
            many => Err(ImportError::ManyKeys(many.len())),
        }
    }
}

fn pkcs12(der: &[u8], password: &str) -> Result<Pkcs12Archive> {
    let mut passwords = vec![password, input::typed::trim(password), "", JAVA_PASSWORD];
    passwords.dedup();
    // The library limits the rounds, but with scrypt, a file could take 1 GiB of memory.
    let limits = Pkcs12Limits::default().allow_scrypt(false);
    let mut errors = Vec::new();
    for password in passwords {
        match Pkcs12Archive::from_pkcs12_with_limits(der, password, &limits) {
            Ok(archive) => return Ok(archive),
            Err(error) => errors.push(error),
        }
    }
    // In a file without a MAC, a wrong password shows as a bad padding, and now and then as any other error.
    let is_wrong_password = errors.iter().all(|error| matches!(error, Pkcs12Error::MacError(_)))
        || errors.iter().any(|error| matches!(error, Pkcs12Error::UnpadError | Pkcs12Error::Pkcs5Error(_)));
    Err(if is_wrong_password { ImportError::Password } else { ImportError::Pkcs12 })
}

/// Every certificate of a file, once, in its order. Keys in it are not read.
///
/// # Errors
/// When it has none, or a part of it cannot be read.
pub fn certificates(file: &[u8]) -> Result<Vec<Vec<u8>>> {
    match Bundle::read(file, "") {
        Err(ImportError::Password) => Err(ImportError::Locked),
        bundle => bundle?.certificates(),
    }
}

/// The root of the chain in a file: the last certificate that no other one in it has issued.
///
/// # Errors
/// As [`certificates`].
pub fn root(file: &[u8]) -> Result<Vec<u8>> {
    let all = certificates(file)?;
    let parsed = all.iter().map(|der| parse(der)).collect::<Result<Vec<_>>>()?;
    let is_top = |n: &usize| (0..all.len()).all(|other| other == *n || !has_issued(&parsed[other], &parsed[*n]));
    Ok(all[(0..all.len()).rfind(is_top).unwrap_or(all.len() - 1)].clone())
}

/// The one private key of a file, as PKCS#8 DER.
///
/// # Errors
/// When there is not exactly one, or it cannot be opened.
pub fn private_key(file: &[u8], password: &str) -> Result<Key> {
    Bundle::read(file, password)?.key(password)
}

/// A key, with its certificate first, then each one's issuer, then all other certificates. `key` is the file with the
/// key, if `file` does not have it.
///
/// # Errors
/// When a file cannot be read, or key and certificates do not belong together.
pub fn identity(file: &[u8], key: Option<&[u8]>, password: &str) -> Result<Identity> {
    let (mut identity, others) = sorted(file, key, password)?;
    identity.chain.extend(others);
    Ok(identity)
}

/// As [`identity`], with the other certificates apart.
pub(crate) fn sorted(file: &[u8], key: Option<&[u8]>, password: &str) -> Result<(Identity, Vec<Vec<u8>>)> {
    let mut bundle = Bundle::read(file, password)?;
    if let Some(key) = key {
        let second = Bundle::read(key, password).map_err(|error| match error {
            ImportError::Password => error,
            other => ImportError::KeyFile(Box::new(other)),
        })?;
        second.certificates.iter().try_for_each(|der| bundle.add_certificate(der))?;
        if !second.keys.is_empty() {
            bundle.keys = second.keys;
        }
    }
    let (all, key_pkcs8) = (bundle.certificates()?, bundle.key(password)?);
    if all.len() > MAX_SORTED {
        return Err(ImportError::TooMany(all.len()));
    }
    let (public, parsed) = (public_key(&key_pkcs8)?, all.iter().map(|der| parse(der)).collect::<Result<Vec<_>>>()?);
    let mut order: Vec<usize> = Vec::new();
    loop {
        let follows = |n: &usize| match order.last() {
            None => parsed[*n].public_key().raw == public,
            Some(&last) => !has_issued(&parsed[last], &parsed[last]) && has_issued(&parsed[*n], &parsed[last]),
        };
        // Of a certificate and its renewal, the renewal.
        let candidates = (0..all.len()).filter(|n| !order.contains(n)).filter(follows);
        let Some(next) = candidates.max_by_key(|n| parsed[*n].validity().not_after.timestamp()) else { break };
        order.push(next);
    }
    if order.is_empty() {
        return Err(ImportError::OtherKey(parsed.iter().map(name).collect::<Vec<_>>().join(", ")));
    }
    let others = (0..all.len()).filter(|n| !order.contains(n)).map(|n| all[n].clone()).collect();
    Ok((Identity { chain: order.iter().map(|n| all[*n].clone()).collect(), key_pkcs8 }, others))
}

/// By the names and the ids of the keys. The signature is not checked.
pub(crate) fn has_issued(issuer: &X509Certificate<'_>, certificate: &X509Certificate<'_>) -> bool {
    let has = issuer.extensions().iter().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::SubjectKeyIdentifier(id) => Some(id.0),
        _ => None,
    });
    let wanted = certificate.extensions().iter().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::AuthorityKeyIdentifier(authority) => authority.key_identifier.as_ref().map(|id| id.0),
        _ => None,
    });
    issuer.subject().as_raw() == certificate.issuer().as_raw() && has.zip(wanted).is_none_or(|(a, b)| a == b)
}
