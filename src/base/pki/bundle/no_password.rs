//! PKCS#12 files whose keys are derived from no password at all, as Windows writes them. The crate `p12-keystore` can
//! only use an empty password, which is two zero bytes (RFC 7292, appendix B.1).

use super::key::{Decrypt, Opener, algorithm, in_cbc, parts, pbes2, rounds_of};
use super::{FIRST, INTEGER, Key, OCTETS, SEQUENCE, elements};
use aws_lc_rs::{digest, hmac};
use zeroize::Zeroizing;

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

/// `None` if the file has a password, or is damaged.
pub(super) fn open(der: &[u8]) -> Option<Contents> {
    let file = parts(der);
    let safes = octets(algorithm(file.get(1)?.1)?.1)?;
    if let Some(mac) = file.get(2) {
        verify(mac.1, safes)?;
    }
    let mut contents = Contents::default();
    for (_, safe, _) in parts(safes) {
        let (kind, content) = algorithm(safe)?;
        match kind.as_str() {
            DATA => contents.add_bags(octets(content)?)?,
            ENCRYPTED_DATA => {
                let encrypted = elements(parts(content).get(1)?.1).ok()?;
                let [_, (SEQUENCE, scheme, _), (_, data, _)] = encrypted[..] else { return None };
                contents.add_bags(&decrypt(scheme, data)?)?;
            }
            _ => return None,
        }
    }
    Some(contents)
}

impl Contents {
    fn add_bags(&mut self, der: &[u8]) -> Option<()> {
        let [(SEQUENCE, bags, _)] = elements(der).ok()?[..] else { return None };
        for (_, bag, _) in elements(bags).ok()? {
            let (kind, value) = algorithm(bag)?;
            match kind.as_str() {
                KEY_BAG => self.keys.push(Zeroizing::new(value.to_vec())),
                ENCRYPTED_KEY_BAG => {
                    let [(SEQUENCE, scheme, _), (OCTETS, data, _)] = parts(value)[..] else { return None };
                    self.keys.push(decrypt(scheme, data)?);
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

fn octets(der: &[u8]) -> Option<&[u8]> {
    let [(OCTETS, content, _)] = elements(der).ok()?[..] else { return None };
    Some(content)
}

fn verify(mac: &[u8], data: &[u8]) -> Option<()> {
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
    let key = derive(hash, Purpose::Mac, salt, rounds, hash.output_len());
    hmac::verify(&hmac::Key::new(keyed_hash, &key), data, tag).ok()
}

fn decrypt(scheme: &[u8], data: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
    let (id, parameters) = algorithm(scheme)?;
    let opener = match id.as_str() {
        WITH_3DES => legacy(parameters, in_cbc::<des::TdesEde3>, 24),
        WITH_RC2_40 => legacy(parameters, in_cbc::<rc2::Rc2>, 5),
        _ => pbes2(scheme, ""),
    }?;
    // Without a MAC, a wrong key can give a valid padding.
    (opener.decrypt)(&opener.key, &opener.iv, data).map(Zeroizing::new).filter(|plain| plain.first() == Some(&SEQUENCE))
}

/// The ciphers of appendix C.
fn legacy(parameters: &[u8], decrypt: Decrypt, key_length: usize) -> Option<Opener> {
    let [(OCTETS, salt, _), (INTEGER, rounds, _)] = elements(parameters).ok()?[..] else { return None };
    let rounds = rounds_of(rounds)?.get();
    let key = derive(&digest::SHA1_FOR_LEGACY_USE_ONLY, Purpose::Key, salt, rounds, key_length);
    let iv = derive(&digest::SHA1_FOR_LEGACY_USE_ONLY, Purpose::Iv, salt, rounds, 8);
    Some(Opener { decrypt, key: Zeroizing::new(key), iv })
}

/// Appendix B.2, with only the salt as its input.
fn derive(hash: &'static digest::Algorithm, purpose: Purpose, salt: &[u8], rounds: u32, length: usize) -> Vec<u8> {
    let block = hash.block_len();
    let mut seed = vec![purpose as u8; block];
    seed.extend(salt.iter().cycle().take(salt.len().next_multiple_of(block)));
    let mut derived = Vec::new();
    while derived.len() < length {
        let hashed = (1..rounds).fold(digest::digest(hash, &seed), |last, _| digest::digest(hash, last.as_ref()));
        let hashed: &[u8] = hashed.as_ref();
        derived.extend_from_slice(hashed);
        // Each block of the salt is a big-endian number, and grows by the repeated hash plus one.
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
