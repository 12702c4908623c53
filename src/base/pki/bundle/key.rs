//! Decrypts a private key, and converts it to PKCS#8.

use super::{Element, INTEGER, Key, OCTETS, SEQUENCE, elements, inside};
use crate::import::{ImportError, Result};
use aws_lc_rs::encoding::{AsDer, Pkcs8V1Der};
use aws_lc_rs::rsa;
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_ASN1_SIGNING, ECDSA_P384_SHA384_ASN1_SIGNING, ECDSA_P521_SHA512_ASN1_SIGNING, EcdsaKeyPair,
    EcdsaSigningAlgorithm,
};
use input::pem::Block;
use pkcs5::EncryptionScheme;
use zeroize::Zeroizing;

/// The ECDSA curves that TLS supports (RFC 8446, section 4.2.3).
const CURVES: [&EcdsaSigningAlgorithm; 3] =
    [&ECDSA_P256_SHA256_ASN1_SIGNING, &ECDSA_P384_SHA384_ASN1_SIGNING, &ECDSA_P521_SHA512_ASN1_SIGNING];

/// The file decides how often its password is hashed. `p12-keystore` has the same limit, which takes about a second.
const MAX_ROUNDS: u32 = 1_000_000;

pub(super) fn open(block: &Block, password: &str) -> Result<Key> {
    if block.has_dek_info {
        return Err(ImportError::Cipher);
    }
    match parts(&block.der)[..] {
        [(SEQUENCE, _, scheme), (OCTETS, data, _)] => pkcs8(&decrypt(scheme, data, password)?),
        _ => pkcs8(&block.der),
    }
}

/// Opens an `EncryptedPrivateKeyInfo` (RFC 5958, section 3).
fn decrypt(scheme: &[u8], data: &[u8], password: &str) -> Result<Key> {
    let Ok(EncryptionScheme::Pbes2(scheme)) = EncryptionScheme::try_from(scheme) else {
        return Err(ImportError::Cipher);
    };
    // With scrypt, the file would also decide how much memory it takes.
    if scheme.kdf.pbkdf2().is_none_or(|kdf| kdf.iteration_count > MAX_ROUNDS) {
        return Err(ImportError::Cipher);
    }
    for password in [password, input::typed::trim(password)] {
        // One wrong password in 256 gives a valid padding.
        if let Ok(plain) = scheme.decrypt(password, data).map(Zeroizing::new)
            && parts(&plain).len() > 1
        {
            return Ok(plain);
        }
    }
    Err(ImportError::EncryptedKey)
}

/// The elements of a sequence. Other bytes have none.
fn parts(der: &[u8]) -> Vec<Element<'_>> {
    elements(der).and_then(|all| inside(&all, SEQUENCE)).unwrap_or_default()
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
