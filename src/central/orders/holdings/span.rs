//! A term as central signs it for products.

use crate::book::Book;
use documents::TermTerms;
use license::{Millis, Term, TermEnd};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A term in a proof or a license file. `proto/product.md` defines its JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub quantity: u64,
    pub start: Millis,
    pub end: Option<Millis>,
    /// See [`TermEnd::grace_until`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace_until: Option<Millis>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub trial: bool,
}

impl Span {
    /// The most for one license. With the largest policy, a proof then stays below [`license::MAX_PROOF`].
    pub const MAX: usize = 64;

    #[must_use]
    pub fn of(term: &TermTerms, ends: &[TermEnd], trial: bool) -> Self {
        let term = Term::from(term);
        let grace_until = TermEnd::of(&term, ends).and_then(|end| end.grace_until);
        Self { quantity: term.quantity, start: term.start, end: term.end, grace_until, trial }
    }

    #[must_use]
    pub fn in_force(&self, at: Millis) -> bool {
        self.start <= at && self.end.is_none_or(|end| at < end)
    }

    /// When products stop using it, if the policy gives `grace`. `None`: it is perpetual.
    #[must_use]
    pub fn stop(&self, grace: u64) -> Option<Millis> {
        let end = self.end?;
        Some(self.grace_until.map_or(end.plus(grace), |limit| limit.clamp(end, end.plus(grace))))
    }
}

impl Book {
    /// The tag, the series and the end of each term of a trial.
    #[must_use]
    pub fn trial_terms(&self) -> BTreeSet<(&str, u64, Option<u64>)> {
        let trials = self.all_lines().map(|(_, line)| line).filter(|line| line.is_trial());
        let terms =
            trials.flat_map(|line| line.terms().into_iter().map(move |term| (&*line.tag, term.series, term.end)));
        terms.collect()
    }
}
