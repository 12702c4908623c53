//! How a term ends. The policy's grace period is for a late payment, so central names each term that has less of it.

use super::{License, MAX_OPEN_TERMS, Term};
use crate::basics::{Millis, Reason, Refusal, refuse};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What central says about the terms of one series that end at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TermEnd {
    pub series: u64,
    pub end: Millis,
    /// The grace period is over at this time at the latest. If that is `end`, the end is final.
    pub grace_until: Option<Millis>,
    /// The vendor has suspended the subscription, and has not resumed it yet.
    pub is_suspended: bool,
    /// The subscription has gained another license in its place, as after an upgrade. Since data version 11.
    #[serde(default)]
    pub is_replaced: bool,
}

/// The ends of an account's terms, by entitlement tag.
pub type TermEnds = BTreeMap<String, Vec<TermEnd>>;

impl TermEnd {
    /// Finds the entry of a term in a sorted list.
    #[must_use]
    pub fn of<'a>(term: &Term, ends: &'a [Self]) -> Option<&'a Self> {
        let key = (term.series, term.end?);
        ends.get(ends.binary_search_by_key(&key, |known| (known.series, known.end)).ok()?)
    }
}

impl Term {
    /// When products stop using it, if the policy gives `grace`. `None`: it is perpetual.
    #[must_use]
    pub fn stop(&self, ends: &[TermEnd], grace: u64) -> Option<Millis> {
        let end = self.end?;
        let limit = TermEnd::of(self, ends).and_then(|known| known.grace_until);
        Some(limit.map_or(end.plus(grace), |limit| limit.clamp(end, end.plus(grace))))
    }
}

impl License {
    /// When products stop using one of its terms. `None`: it is perpetual.
    #[must_use]
    pub fn stop(&self, term: &Term) -> Option<Millis> {
        term.stop(&self.ends, self.policy.grace())
    }

    /// Whether one of its terms ends with no grace period, although the policy may have one.
    #[must_use]
    pub fn is_final(&self, term: &Term) -> bool {
        TermEnd::of(term, &self.ends).is_some_and(|known| known.grace_until.is_some_and(|until| until <= known.end))
    }

    /// Whether another license has taken the place of one of its terms.
    pub(crate) fn is_replaced(&self, term: &Term) -> bool {
        TermEnd::of(term, &self.ends).is_some_and(|known| known.is_replaced)
    }

    /// Whether one of its terms has ended by a suspension that still lasts.
    #[must_use]
    pub fn is_suspended(&self, term: &Term) -> bool {
        TermEnd::of(term, &self.ends).is_some_and(|known| known.is_suspended)
    }
}

pub(crate) fn check_term_ends(ends: &TermEnds) -> Result<(), Refusal> {
    match ends.iter().find(|(_, ends)| ends.len() > MAX_OPEN_TERMS || !ends.is_sorted()) {
        Some((tag, _)) => {
            Err(refuse(Reason::Invalid, format!("The ends of \"{tag}\" are not sorted, or are too many.")))
        }
        None => Ok(()),
    }
}
