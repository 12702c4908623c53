//! Decrypts a private key, and converts it to PKCS#8.

use super::{Element, INTEGER, Key, OCTETS, OID, SEQUENCE, elements, inside};
use crate::import::{ImportError, Result};
use aws_lc_rs::encoding::{AsDer, Pkcs8V1Der};
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_ASN1_SIGNING, ECDSA_P384_SHA384_ASN1_SIGNING, ECDSA_P521_SHA512_ASN1_SIGNING, EcdsaKeyPair,
    EcdsaSigningAlgorithm,
};
use aws_lc_rs::{pbkdf2, rsa};
use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, KeyInit, KeyIvInit};
use input::pem::Block;
use md5::{Digest, Md5};
use std::num::NonZeroU32;
use x509_parser::asn1_rs::Oid;
use zeroize::Zeroizing;

/// The ECDSA curves that TLS supports (RFC 8446, section 4.2.3).
const CURVES: [&EcdsaSigningAlgorithm; 3] =
    [&ECDSA_P256_SHA256_ASN1_SIGNING, &ECDSA_P384_SHA384_ASN1_SIGNING, &ECDSA_P521_SHA512_ASN1_SIGNING];

/// The file decides how often its password is hashed. This takes about a second.
const MAX_ROUNDS: u32 = 2_000_000;

/// Takes the key, the initialization vector and the data.
pub(super) type Decrypt = fn(&[u8], &[u8], &[u8]) -> Option<Vec<u8>>;

/// Each with its name in PEM, its object identifier, and the bytes of its key.
const CIPHERS: [(&str, &str, usize, Decrypt); 4] = [
    ("DES-EDE3-CBC", "1.2.840.113549.3.7", 24, in_cbc::<des::TdesEde3>),
    ("AES-128-CBC", "2.16.840.1.101.3.4.1.2", 16, in_cbc::<aes::Aes128>),
    ("AES-192-CBC", "2.16.840.1.101.3.4.1.22", 24, in_cbc::<aes::Aes192>),
    ("AES-256-CBC", "2.16.840.1.101.3.4.1.42", 32, in_cbc::<aes::Aes256>),
];
const PBES2: &str = "1.2.840.113549.1.5.13";
const PBKDF2: &str = "1.2.840.113549.1.5.12";

pub(super) fn in_cbc<C: BlockCipherDecrypt + KeyInit>(key: &[u8], iv: &[u8], data: &[u8]) -> Option<Vec<u8>> {
    cbc::Decryptor::<C>::new_from_slices(key, iv).ok()?.decrypt_padded_vec::<Pkcs7>(data).ok()
}

/// A cipher with the key from a password.
pub(super) struct Opener {
    pub decrypt: Decrypt,
    pub key: Zeroizing<Vec<u8>>,
    pub iv: Vec<u8>,
}

pub(super) fn open(block: &Block, password: &str) -> Result<Key> {
    for password in [password, input::typed::trim(password)] {
        let (opener, data) = match &block.cipher {
            Some(header) => (traditional(header, password), block.der.as_slice()),
            None => match parts(&block.der)[..] {
                [(SEQUENCE, scheme, _), (OCTETS, data, _)] => (pbes2(scheme, password), data),
                _ => return pkcs8(&block.der),
            },
        };
        let Opener { decrypt, key, iv } = opener.ok_or(ImportError::Cipher)?;
        // One wrong password in 256 gives a valid padding.
        if let Some(plain) = decrypt(&key, &iv, data).map(Zeroizing::new).filter(|plain| parts(plain).len() > 1) {
            return pkcs8(&plain);
        }
    }
    Err(ImportError::EncryptedKey)
}

/// The elements of a sequence. Other bytes have none.
pub(super) fn parts(der: &[u8]) -> Vec<Element<'_>> {
    elements(der).and_then(|all| inside(&all, SEQUENCE)).unwrap_or_default()
}

/// OpenSSL's `EVP_BytesToKey` with MD5 and one round. The salt is the start of the initialization vector.
fn traditional(header: &str, password: &str) -> Option<Opener> {
    let (name, iv) = header.split_once(',')?;
    let (iv, (.., length, decrypt)) = (hex::decode(iv).ok()?, CIPHERS.into_iter().find(|cipher| cipher.0 == name)?);
    let mut key = Zeroizing::new(Vec::with_capacity(32));
    for _ in 0..2 {
        let hash = Md5::new().chain_update(key.as_slice()).chain_update(password).chain_update(iv.get(..8)?).finalize();
        key.extend_from_slice(hash.as_slice());
    }
    key.truncate(length);
    Some(Opener { decrypt, key, iv })
}

/// The object identifier of an algorithm, and the content of its parameters.
pub(super) fn algorithm(content: &[u8]) -> Option<(String, &[u8])> {
    let all = elements(content).ok()?;
    let [(OID, id, _), ..] = all[..] else { return None };
    let id = (!id.is_empty()).then(|| Oid::new(id.into()).to_id_string())?;
    Some((id, all.get(1).map(|parameters| parameters.1).unwrap_or_default()))
}

/// An iteration count, if it is within [`MAX_ROUNDS`].
pub(super) fn rounds_of(integer: &[u8]) -> Option<NonZeroU32> {
    let rounds = integer.iter().fold(0_u32, |sum, byte| sum.saturating_mul(256).saturating_add(u32::from(*byte)));
    NonZeroU32::new(rounds).filter(|rounds| rounds.get() <= MAX_ROUNDS)
}

/// RFC 8018, appendices A.2 and A.4.
pub(super) fn pbes2(scheme: &[u8], password: &str) -> Option<Opener> {
    let scheme = elements(algorithm(scheme).filter(|(id, _)| id == PBES2)?.1).ok()?;
    let [(SEQUENCE, derivation, _), (SEQUENCE, cipher, _)] = scheme[..] else { return None };
    let derivation = elements(algorithm(derivation).filter(|(id, _)| id == PBKDF2)?.1).ok()?;
    let [(OCTETS, salt, _), (INTEGER, rounds, _), ..] = derivation[..] else { return None };
    let rounds = rounds_of(rounds)?;
    let hash = derivation.iter().find(|element| element.0 == SEQUENCE).and_then(|element| algorithm(element.1));
    let hash = match hash.as_ref().map(|(id, _)| id.as_str()) {
        None | Some("1.2.840.113549.2.7") => pbkdf2::PBKDF2_HMAC_SHA1,
        Some("1.2.840.113549.2.9") => pbkdf2::PBKDF2_HMAC_SHA256,
        Some("1.2.840.113549.2.10") => pbkdf2::PBKDF2_HMAC_SHA384,
        Some("1.2.840.113549.2.11") => pbkdf2::PBKDF2_HMAC_SHA512,
        Some(_) => return None,
    };
    let (id, iv) = algorithm(cipher)?;
    let (.., length, decrypt) = CIPHERS.into_iter().find(|cipher| cipher.1 == id)?;
    let mut key = Zeroizing::new(vec![0; length]);
    pbkdf2::derive(hash, rounds, salt, password.as_bytes(), key.as_mut_slice());
    Some(Opener { decrypt, key, iv: iv.to_vec() })
}

/// Converts the older formats PKCS#1 and SEC 1.
fn pkcs8(der: &[u8]) -> Result<Key> {
    let converted = match parts(der)[..] {
        [(INTEGER, ..), (SEQUENCE, ..), (OCTETS, ..), ..] => Some(der.to_vec()),
        [(INTEGER, ..), (INTEGER, ..), ..] => rsa::KeyPair::from_der(der).ok().and_then(|pair| {
            let der: Pkcs8V1Der<'_> = pair.as_der().ok()?;
            Some(der.as_ref().to_vec())
        }),
        [(INTEGER, ..), (OCTETS, ..), ..] => CURVES.into_iter().find_map(|curve| {
            Some(EcdsaKeyPair::from_private_key_der(curve, der).ok()?.to_pkcs8v1().ok()?.as_ref().to_vec())
        }),
        _ => return Err(ImportError::Damaged),
    };
    converted.map(Zeroizing::new).ok_or_else(ImportError::unsupported_key)
}
