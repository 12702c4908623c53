//! Reads the PKCS#12 files that the crate `p12-keystore` cannot:
//!
//! - Firefox and Bouncy Castle write BER, with indefinite lengths and strings in pieces.
//! - Windows derives keys from no password at all. An empty password is two zero bytes (RFC 7292, appendix B.1).

use super::key::{Decrypt, Opener, algorithm, in_cbc, parts, pbes2, rounds_of};
use super::{Element, FIRST, INTEGER, Key, OCTETS, SEQUENCE, elements};
use crate::import::{ImportError, Result};
use aws_lc_rs::{digest, hmac};
use zeroize::Zeroizing;

/// The bit of a tag that marks a value made of other values.
const CONSTRUCTED: u8 = 0x20;
const OCTETS_IN_PIECES: u8 = OCTETS | CONSTRUCTED;

const DATA: &str = "1.2.840.113549.1.7.1";
const ENCRYPTED_DATA: &str = "1.2.840.113549.1.7.6";
const KEY_BAG: &str = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG: &str = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG: &str = "1.2.840.113549.1.12.10.1.3";
const WITH_3DES: &str = "1.2.840.113549.1.12.1.3";
const WITH_RC2_40: &str = "1.2.840.113549.1.12.1.6";

/// What derived bytes are for (appendix B.3).
#[derive(Clone, Copy)]
enum Purpose {
    Key = 1,
    Iv = 2,
    Mac = 3,
}

/// The keys and certificates of a PKCS#12 file, in DER.
#[derive(Default)]
pub(super) struct Contents {
    pub keys: Vec<Key>,
    pub certificates: Vec<Vec<u8>>,
}

/// Verifies and decrypts a file.
pub(super) fn open(ber: &[u8], password: Option<&str>) -> Result<Contents> {
    let file = parts(ber);
    let safes = file.get(1).and_then(|safes| octets(algorithm(safes.1)?.1)).ok_or(ImportError::Pkcs12)?;
    if let Some(mac) = file.get(2)
        && !mac_matches(mac.1, &safes, password).ok_or(ImportError::Pkcs12)?
    {
        return Err(ImportError::Password);
    }
    read_safes(&safes, password).ok_or(ImportError::Pkcs12)
}

fn read_safes(ber: &[u8], password: Option<&str>) -> Option<Contents> {
    let [(SEQUENCE, safes, _)] = elements(ber).ok()?[..] else { return None };
    let mut contents = Contents::default();
    for (_, safe, _) in elements(safes).ok()? {
        let (kind, content) = algorithm(safe)?;
        match kind.as_str() {
            DATA => contents.add_bags(&octets(content)?, password)?,
            ENCRYPTED_DATA => {
                let encrypted = elements(parts(content).get(1)?.1).ok()?;
                let [_, (SEQUENCE, scheme, _), data] = encrypted[..] else { return None };
                contents.add_bags(&decrypt(scheme, &joined(data)?, password)?, password)?;
            }
            _ => return None,
        }
    }
    Some(contents)
}

impl Contents {
    fn add_bags(&mut self, der: &[u8], password: Option<&str>) -> Option<()> {
        let [(SEQUENCE, bags, _)] = elements(der).ok()?[..] else { return None };
        for (_, bag, _) in elements(bags).ok()? {
            let (kind, value) = algorithm(bag)?;
            match kind.as_str() {
                KEY_BAG => self.keys.push(Zeroizing::new(value.to_vec())),
                ENCRYPTED_KEY_BAG => {
                    let [(SEQUENCE, scheme, _), data] = parts(value)[..] else { return None };
                    self.keys.push(decrypt(scheme, &joined(data)?, password)?);
                }
                CERTIFICATE_BAG => {
                    let [_, (FIRST, certificate, _)] = parts(value)[..] else { return None };
                    self.certificates.push(octets(certificate)?.to_vec());
                }
                _ => {}
            }
        }
        Some(())
    }
}

fn octets(ber: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
    let [string @ (OCTETS | OCTETS_IN_PIECES, ..)] = elements(ber).ok()?[..] else { return None };
    joined(string)
}

/// The bytes of a string, which BER may split into pieces.
fn joined((tag, content, _): Element<'_>) -> Option<Zeroizing<Vec<u8>>> {
    if tag & CONSTRUCTED == 0 {
        return Some(Zeroizing::new(content.to_vec()));
    }
    let pieces = elements(content).ok()?.into_iter().map(|(tag, piece, _)| (tag == OCTETS).then_some(piece));
    Some(Zeroizing::new(pieces.collect::<Option<Vec<_>>>()?.concat()))
}

/// `None` if the MAC is damaged or of an unknown kind.
fn mac_matches(mac: &[u8], data: &[u8], password: Option<&str>) -> Option<bool> {
    let mac = elements(mac).ok()?;
    let [(SEQUENCE, checksum, _), (OCTETS, salt, _), ..] = mac[..] else { return None };
    let [(SEQUENCE, hash, _), (OCTETS, tag, _)] = elements(checksum).ok()?[..] else { return None };
    let rounds = match mac.get(2) {
        Some(rounds) => rounds_of(rounds.1)?.get(),
        None => 1,
    };
    let keyed_hash = match algorithm(hash)?.0.as_str() {
        "1.3.14.3.2.26" => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        "2.16.840.1.101.3.4.2.1" => hmac::HMAC_SHA256,
        "2.16.840.1.101.3.4.2.2" => hmac::HMAC_SHA384,
        "2.16.840.1.101.3.4.2.3" => hmac::HMAC_SHA512,
        _ => return None,
    };
    let hash = keyed_hash.digest_algorithm();
    let key = derive(hash, Purpose::Mac, salt, password, rounds, hash.output_len());
    Some(hmac::verify(&hmac::Key::new(keyed_hash, &key), data, tag).is_ok())
}

fn decrypt(scheme: &[u8], data: &[u8], password: Option<&str>) -> Option<Zeroizing<Vec<u8>>> {
    let (id, parameters) = algorithm(scheme)?;
    let opener = match id.as_str() {
        WITH_3DES => legacy(parameters, in_cbc::<des::TdesEde3>, 24, password),
        WITH_RC2_40 => legacy(parameters, in_cbc::<rc2::Rc2>, 5, password),
        _ => pbes2(scheme, password.unwrap_or_default()),
    }?;
    // Without a MAC, a wrong key can give a valid padding.
    (opener.decrypt)(&opener.key, &opener.iv, data).map(Zeroizing::new).filter(|plain| plain.first() == Some(&SEQUENCE))
}

/// The ciphers of appendix C.
fn legacy(parameters: &[u8], decrypt: Decrypt, key_length: usize, password: Option<&str>) -> Option<Opener> {
    let [(OCTETS, salt, _), (INTEGER, rounds, _)] = elements(parameters).ok()?[..] else { return None };
    let rounds = rounds_of(rounds)?.get();
    let key = derive(&digest::SHA1_FOR_LEGACY_USE_ONLY, Purpose::Key, salt, password, rounds, key_length);
    let iv = derive(&digest::SHA1_FOR_LEGACY_USE_ONLY, Purpose::Iv, salt, password, rounds, 8);
    Some(Opener { decrypt, key: Zeroizing::new(key), iv })
}

/// Appendix B.2.
fn derive(
    hash: &'static digest::Algorithm,
    purpose: Purpose,
    salt: &[u8],
    password: Option<&str>,
    rounds: u32,
    length: usize,
) -> Vec<u8> {
    let block = hash.block_len();
    let mut seed = Zeroizing::new(vec![purpose as u8; block]);
    seed.extend(salt.iter().cycle().take(salt.len().next_multiple_of(block)));
    if let Some(password) = password {
        let bytes = password.encode_utf16().chain([0]).flat_map(u16::to_be_bytes);
        let padded_length = bytes.clone().count().next_multiple_of(block);
        seed.extend(bytes.cycle().take(padded_length));
    }
    let mut derived = Vec::new();
    while derived.len() < length {
        let hashed = (1..rounds).fold(digest::digest(hash, &seed), |last, _| digest::digest(hash, last.as_ref()));
        let hashed: &[u8] = hashed.as_ref();
        derived.extend_from_slice(hashed);
        // Each block of the salt and the password is a big-endian number, and grows by the repeated hash plus one.
        for number in seed[block..].chunks_mut(block) {
            let mut carry = 1_u8;
            for (index, byte) in number.iter_mut().enumerate().rev() {
                let sum = u16::from(*byte) + u16::from(hashed[index % hashed.len()]) + u16::from(carry);
                [carry, *byte] = sum.to_be_bytes();
            }
        }
    }
    derived.truncate(length);
    derived
}
