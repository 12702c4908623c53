//! Licenses, and the terms for which central has sold them.

use super::{MAX_COVERS, MAX_LICENSES_PER_ACCOUNT, MAX_PROOF, OverUse, Policy, TermEnd};
use crate::basics::{
    AccountId, LicenseId, MAX_CHAIN, MAX_COUNT, MAX_TAG, MAX_TEXT, Millis, Reason, Refusal, inputs, invalid, names,
    refuse,
};
use crate::synchronization::Shortfall;
use serde::{Deserialize, Serialize};

/// How a quantity is paid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Billing {
    Prepaid,
    Usage,
}

/// One purchased quantity. Without `end`, it is perpetual.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Term {
    pub quantity: u64,
    pub start: Millis,
    pub end: Option<Millis>,
    pub billing: Billing,
    /// The same for a line of an order, its changes and its renewals. 0: unknown.
    pub series: u64,
}

impl Term {
    /// Whether the term is valid at `at`.
    #[must_use]
    pub fn in_force(&self, at: Millis) -> bool {
        self.start <= at && self.end.is_none_or(|end| at < end)
    }
}

/// A license that this server knows from the catalog of central.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct License {
    pub id: LicenseId,
    pub account: AccountId,
    /// The entitlement tag that products use. Unique within the account.
    pub tag: String,
    /// The name for people.
    pub name: String,
    pub export_controlled: bool,
    /// Entitlement tags of the licenses that can cover this one, in order of preference.
    pub covered_by: Vec<String>,
    /// Labels of operators to find the license, sorted, at most [`crate::MAX_LABELS`]. Central does not know them.
    pub labels: Vec<String>,
    pub policy: Policy,
    /// Counts the changes by the vendor, so that holders of seats ask again.
    pub revision: u64,
    /// See [`crate::Proofs`]. Both are empty if central has sent none.
    pub proof: String,
    pub proof_chain: Vec<String>,
    /// How many administrators have freed while a product could still use them, in spite of a limit.
    pub freed_early: u64,
    /// The same when the newest synchronization began.
    pub freed_early_sent: u64,
    /// The customer's own limit; see [`Self::over_use`].
    pub overage_limit: OverUse,
    /// What was lacking when the newest synchronization began.
    pub shortfall_sent: Option<Shortfall>,
    /// Sorted. A term that has no entry is followed by the policy's grace period.
    pub ends: Vec<TermEnd>,
    /// The products that have taken its seats for a whole state directory although it is counted by run. Each is a
    /// product ID with its version, and has the last day (since the epoch) on which it did.
    pub sharing_products: std::collections::BTreeMap<String, u64>,
    /// The recent ones of these products when the newest synchronization began.
    pub sharing_products_sent: Vec<String>,
}

/// The purchased terms of a license from central, for the default virtual account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entitlement {
    pub tag: String,
    pub name: String,
    pub export_controlled: bool,
    /// Empty: the license is in the catalog, but nothing was purchased.
    pub terms: Vec<Term>,
    /// See [`License::covered_by`].
    pub covered_by: Vec<String>,
    pub policy: Policy,
}

/// What central has signed for products about each license. The server only passes it on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Proofs {
    /// The signer and its issuing CA, base64 of DER.
    pub chain: Vec<String>,
    /// A compact JWS for each entitlement tag.
    pub licenses: std::collections::BTreeMap<String, String>,
}

impl Proofs {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.licenses.is_empty()
    }
}

impl License {
    /// The limit for new requests: the stricter one of the vendor's and the customer's. Only the vendor's takes
    /// licenses away from their holders.
    #[must_use]
    pub fn over_use(&self) -> OverUse {
        if self.overage_limit.is_stricter_than(self.policy.over_use) {
            self.overage_limit
        } else {
            self.policy.over_use
        }
    }
}

/// Proofs are copied into JSON as they are.
pub(crate) fn check_proofs(Proofs { chain, licenses }: &Proofs) -> Result<(), Refusal> {
    let sound = |text: &String| {
        text.len() <= MAX_PROOF && text.bytes().all(|c| c.is_ascii_alphanumeric() || b"+/=-_.".contains(&c))
    };
    if chain.len() <= MAX_CHAIN && chain.iter().chain(licenses.values()).all(sound) {
        return Ok(());
    }
    Err(invalid(format!("A proof is base64 of at most {MAX_PROOF} bytes, with at most {MAX_CHAIN} certificates.")))
}

/// Checks the purchased licenses from central: no tag occurs twice, terms are valid, and sums stay in range.
pub(crate) fn check_entitlements(entitlements: &[Entitlement], max_terms: usize) -> Result<(), Refusal> {
    if entitlements.len() > MAX_LICENSES_PER_ACCOUNT {
        let message = format!("{} licenses; an account has at most {MAX_LICENSES_PER_ACCOUNT}.", entitlements.len());
        return Err(refuse(Reason::Limit, message));
    }
    let mut tags = std::collections::BTreeSet::new();
    for entitlement in entitlements {
        let tag = &entitlement.tag;
        inputs::text("entitlement tag", tag, MAX_TAG)?;
        inputs::text("license name", &entitlement.name, MAX_TEXT)?;
        if tag.is_empty() || !tags.insert(tag.as_str()) {
            return Err(invalid(format!("The entitlement tag \"{tag}\" is empty or comes twice.")));
        }
        if entitlement.terms.len() > max_terms {
            let message = format!("\"{tag}\" has {} terms; at most {max_terms}.", entitlement.terms.len());
            return Err(refuse(Reason::Limit, message));
        }
        let covers = &entitlement.covered_by;
        covers.iter().try_for_each(|cover| inputs::text("entitlement tag", cover, MAX_TAG))?;
        if covers.len() > MAX_COVERS || covers.contains(tag) {
            return Err(invalid(format!("\"{tag}\" is covered by itself, or by more than {MAX_COVERS} licenses.")));
        }
        entitlement.policy.check()?;
        let total = entitlement.terms.iter().fold(0u64, |sum, t| sum.saturating_add(t.quantity));
        let backwards = entitlement.terms.iter().any(|t| t.end.is_some_and(|end| end <= t.start));
        if total > MAX_COUNT || backwards {
            return Err(invalid(format!(
                "A term of \"{tag}\" ends before it starts, or its quantities are too large."
            )));
        }
    }
    Ok(())
}

names!(Billing {
    Self::Prepaid => "prepaid",
    Self::Usage => "usage",
});
