//! A license and its terms, as documents have them.

use super::body::is_zero;
use license::{Billing, Entitlement, Millis, Policy, Term};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One license of the catalog and its purchased terms. No terms: nothing is purchased.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "License")]
pub struct LicenseTerms {
    pub tag: String,
    pub name: String,
    pub export_controlled: bool,
    pub terms: Vec<TermTerms>,
    /// Tags of the licenses whose spare ones cover missing licenses of this one, in order of preference.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub covered_by: Vec<String>,
    #[serde(default, skip_serializing_if = "Policy::is_default")]
    pub policy: Policy,
}

impl LicenseTerms {
    /// The sum of all terms, past and future ones too. What a customer has is [`Self::purchased_at`].
    #[must_use]
    pub fn purchased(&self) -> u64 {
        self.terms.iter().map(|term| term.quantity).sum()
    }

    #[must_use]
    pub fn purchased_at(&self, at: Millis) -> u64 {
        license::quantity_at(&self.counted(), at)
    }

    /// When the quantity changes next, and to what.
    #[must_use]
    pub fn next_change(&self, at: Millis) -> Option<(Millis, u64)> {
        license::next_change(&self.counted(), at)
    }

    fn counted(&self) -> Vec<Term> {
        self.terms.iter().map(Term::from).collect()
    }

    /// The purchased terms and the policy as text.
    #[must_use]
    pub fn in_words(&self) -> String {
        self.in_words_at(Millis(u64::MAX))
    }

    /// The same, with the first day of each term that starts after `at`.
    #[must_use]
    pub fn in_words_at(&self, at: Millis) -> String {
        [vec![self.terms_in_words_at(at)], self.policy.in_words()].concat().join("; ")
    }

    #[must_use]
    pub fn terms_in_words(&self) -> String {
        self.terms_in_words_at(Millis(u64::MAX))
    }

    /// Terms that read the same are added up.
    #[must_use]
    pub fn terms_in_words_at(&self, at: Millis) -> String {
        let mut sums: Vec<(u64, String)> = Vec::new();
        for term in &self.terms {
            let from = if term.start > at.0 { format!(" from {}", Millis(term.start).day()) } else { String::new() };
            let days = match term.end {
                None => format!(" perpetual{from}"),
                Some(end) => format!("{from} until {}", Millis(end).last_day()),
            };
            match sums.iter_mut().find(|(_, known)| *known == days) {
                Some((sum, _)) => *sum += term.quantity,
                None => sums.push((term.quantity, days)),
            }
        }
        let terms: Vec<_> = sums.iter().map(|(sum, days)| format!("{sum}{days}")).collect();
        if terms.is_empty() { "nothing".into() } else { terms.join(", ") }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Term")]
pub struct TermTerms {
    pub quantity: u64,
    pub start: u64,
    /// The first moment after the term.
    pub end: Option<u64>,
    pub billing: BillingKind,
    /// The same for a line of an order, its changes and its renewals. 0: unknown.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub series: u64,
}

impl TermTerms {
    #[must_use]
    pub fn has_ended(&self, at: Millis) -> bool {
        self.end.is_some_and(|end| end <= at.0)
    }
}

/// [`Billing`] by its name in documents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub enum BillingKind {
    Prepaid,
    Usage,
}

impl BillingKind {
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Prepaid => "prepaid",
            Self::Usage => "usage",
        }
    }
}

impl From<&TermTerms> for Term {
    fn from(term: &TermTerms) -> Self {
        Self {
            quantity: term.quantity,
            start: Millis(term.start),
            end: term.end.map(Millis),
            billing: match term.billing {
                BillingKind::Prepaid => Billing::Prepaid,
                BillingKind::Usage => Billing::Usage,
            },
            series: term.series,
        }
    }
}

impl From<LicenseTerms> for Entitlement {
    fn from(license: LicenseTerms) -> Self {
        Self {
            terms: license.counted(),
            tag: license.tag,
            name: license.name,
            export_controlled: license.export_controlled,
            covered_by: license.covered_by,
            policy: license.policy,
        }
    }
}
