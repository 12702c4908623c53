//! How much of the licenses of a virtual account fits into one response.

use documents::{LicenseTerms, MAX_DOCUMENT_BYTES};
use serde::Serialize;

/// The bytes for terms and proofs. A document is in base64, and also has certificates and receipts.
pub const ROOM: usize = MAX_DOCUMENT_BYTES / 4 * 3 - 256 * 1024;

/// The bytes that the least detail adds to a license, without its tag and its policy.
const LEAST_DETAIL_BYTES: usize = 750;

pub fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("plain structs with string keys always serialise")
}

/// An upper bound for the bytes of these open terms and their proofs, with the least detail.
pub fn least_size(licenses: &[LicenseTerms]) -> usize {
    let proof = |license: &LicenseTerms| to_json(&(&license.tag, &license.tag, &license.policy)).len() * 4 / 3;
    to_json(&licenses).len() + licenses.iter().map(|license| proof(license) + LEAST_DETAIL_BYTES).sum::<usize>()
}
