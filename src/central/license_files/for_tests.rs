//! License files for the tests of a product. Their root is made for them alone, and its key is never stored.

use super::document::{Claims, document};
use crate::keys::Keys;
use crate::refusal::{Result, check_text, invalid};
use license::{MAX_COUNT, Millis, OverUse, Policy};
use orders::{Attributes, Day, FileLicense, Span};
use pki::ca::{self, Authority};
use std::collections::BTreeSet;

const VENDOR: &str = "licraft test licenses";
const ROOT_NAME: &str = "licraft test root - for tests only";
const CUSTOMER: &str = "Test Customer";
/// The files are checked into a repository, so they must keep their meaning for longer than a product lives.
const CENTURY_DAYS: u64 = 36_525;

/// A root certificate in PEM, and the texts of license files that work on any machine.
pub struct TestLicenses {
    pub root: String,
    /// Perpetual.
    pub valid: String,
    pub trial: String,
    /// The term has ended, and the grace period runs.
    pub grace: String,
    pub expired: String,
}

/// Whether a file has only a root that [`test_licenses`] has made.
#[must_use]
pub fn is_test_root(pem: &[u8]) -> bool {
    let is_ours = |certificate: &Vec<u8>| ca::subject(certificate).is_ok_and(|name| name.contains(ROOT_NAME));
    ca::certificates_from_pem(pem).is_ok_and(|all| !all.is_empty() && all.iter().all(is_ours))
}

/// Makes the files for these tags and counts.
///
/// # Errors
/// When a tag, a count or an attribute is not valid.
pub fn test_licenses(counts: &[(String, u64)], attributes: &Attributes, now: Millis) -> Result<TestLicenses> {
    let mut tags = BTreeSet::new();
    for (tag, count) in counts {
        check_text("license tag", tag)?;
        if !(1..=MAX_COUNT).contains(count) || !tags.insert(tag) {
            return Err(invalid("items", format!("name {tag} once, with a count from 1 to {MAX_COUNT}")));
        }
    }
    let policy = Policy { over_use: OverUse::Refuse, attributes: attributes.clone(), ..Policy::default() };
    policy.check().map_err(|refusal| invalid("attribute", refusal.message))?;

    let root = Authority::self_signed(ROOT_NAME, CENTURY_DAYS, now)?;
    let keys = Keys::generate(&root, Keys::FIRST, VENDOR, now)?;
    let today = Day::of(now).start();
    let days_ago = |days: u64| Millis(today.0.saturating_sub(days * Millis::DAY));
    let file = |term: Span, grace_days: Option<u64>| {
        let licenses = counts.iter().map(|(tag, count)| FileLicense {
            tag: tag.clone(),
            name: tag.clone(),
            policy: Policy { grace_days, ..policy.clone() },
            terms: vec![Span { quantity: *count, ..term }],
        });
        let licenses: Vec<_> = licenses.collect();
        let claims =
            Claims { customer: CUSTOMER, machine: crypto::machine_code::ANY, issued: now, licenses: &licenses };
        document(&keys, VENDOR, Some("only for products that trust test-root.pem"), false, &claims)
    };
    let perpetual = Span { quantity: 0, start: days_ago(400), end: None, grace_until: None, trial: false };
    let far_end = Some(today.plus(CENTURY_DAYS * Millis::DAY));
    Ok(TestLicenses {
        root: ca::certificates_pem([root.cert_der()]),
        valid: file(perpetual, None)?,
        trial: file(Span { end: far_end, grace_until: far_end, trial: true, ..perpetual }, None)?,
        grace: file(Span { end: Some(days_ago(1)), ..perpetual }, Some(CENTURY_DAYS))?,
        expired: file(Span { end: Some(days_ago(35)), ..perpetual }, Some(30))?,
    })
}
