//! How many licenses and terms a server accepts, and how many fit into one response.

use crate::book::Book;
use crate::refusal::{Result, refused};
use documents::{LicenseTerms, MAX_DOCUMENT_BYTES, RefusalReason};
use license::{MAX_COUNT, MAX_LICENSES_PER_ACCOUNT, MAX_OPEN_TERMS, Millis};
use serde::Serialize;

/// The bytes for terms and proofs. A document is in base64, and also has certificates and receipts.
pub const ROOM: usize = MAX_DOCUMENT_BYTES / 4 * 3 - 256 * 1024;

/// The bytes that the least detail adds to a license, without its tag and its policy.
const LEAST_DETAIL_BYTES: usize = 750;

pub fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("plain structs with string keys always serialise")
}

/// An upper bound for the bytes of these open terms and their proofs, with the least detail.
fn least_size(licenses: &[LicenseTerms]) -> usize {
    let proof = |license: &LicenseTerms| to_json(&(&license.tag, &license.tag, &license.policy)).len() * 4 / 3;
    to_json(&licenses).len() + licenses.iter().map(|license| proof(license) + LEAST_DETAIL_BYTES).sum::<usize>()
}

impl Book {
    /// Refuses what the customer's server could not take. Ended terms count against no limit.
    pub fn check_limits(&self, before: &Self, now: Millis) -> Result<()> {
        let full = |what: String| {
            let message = format!("{} would have more than {what}; use another virtual account", self.customer());
            Err(refused(RefusalReason::Invalid, message))
        };
        let licenses = self.open_licenses(now);
        if licenses.len() > MAX_LICENSES_PER_ACCOUNT {
            return full(format!("{MAX_LICENSES_PER_ACCOUNT} licenses"));
        }
        if let Some(license) = licenses.iter().find(|license| license.terms.len() > MAX_OPEN_TERMS) {
            return full(format!("{MAX_OPEN_TERMS} running and future terms of {}", license.tag));
        }
        if let Some(license) = licenses.iter().find(|license| license.purchased() > MAX_COUNT) {
            return full(format!("{MAX_COUNT} of {}", license.tag));
        }
        let size = least_size(&licenses);
        if size > ROOM && size > least_size(&before.open_licenses(now)) {
            return full(format!("one synchronization can carry ({ROOM} bytes of licenses, terms and proofs)"));
        }
        Ok(())
    }
}
