//! The licenses of a book, in the form in which a server receives them.

use super::policy::policy_at;
use crate::book::Book;
use crate::catalog::with_covers;
use crate::line::OrderLine;
use documents::{LicenseTerms, TermTerms};
use license::{MAX_TERMS, Millis};
use std::collections::BTreeMap;

impl Book {
    /// The licenses with all their terms, past and future ones too, sorted by tag. Their rules are those of `now`.
    pub fn licenses(&self, now: Millis) -> Vec<LicenseTerms> {
        let mut lines = BTreeMap::<_, Vec<_>>::new();
        for (_, line) in self.all_lines() {
            lines.entry(&line.tag).or_default().push(line);
        }
        let mut licenses: Vec<_> = self.held.values().cloned().collect();
        for license in &mut licenses {
            let own = lines.get(&license.tag).into_iter().flatten().copied();
            license.terms.extend(own.clone().flat_map(OrderLine::terms));
            license.policy = policy_at(&license.policy, own, now);
            join_layers(&mut license.terms, now);
        }
        licenses
    }

    /// The same without the terms that have ended.
    pub fn open_licenses(&self, now: Millis) -> Vec<LicenseTerms> {
        let mut licenses = self.licenses(now);
        licenses.iter_mut().for_each(|license| license.terms.retain(|term| !term.has_ended(now)));
        licenses
    }

    /// `tag`, and all licenses that can cover it, also through others.
    pub fn with_covers<'a>(&'a self, tag: &'a str) -> Vec<&'a str> {
        with_covers(&self.held, tag)
    }
}

/// Many increases or conversions must not need more terms than every server accepts. So the newest running terms join
/// older ones that end with them. That changes only the past. Terms that can be renewed keep their series.
pub(crate) fn join_layers(terms: &mut Vec<TermTerms>, now: Millis) {
    let open = terms.iter().filter(|term| !term.has_ended(now)).count();
    let kind = |term: &TermTerms| (term.end, term.billing.as_str(), term.end.map(|_| term.series));
    let runs = |term: &TermTerms| term.start <= now.0 && !term.has_ended(now);
    let mut newest = BTreeMap::new();
    let running = terms.iter().enumerate().filter(|(_, term)| runs(term));
    let pairs: Vec<_> = running.filter_map(|(top, term)| Some((top, newest.insert(kind(term), top)?))).collect();
    let mut stays = vec![true; terms.len()];
    for (top, below) in pairs.into_iter().rev().take(open.saturating_sub(MAX_TERMS)) {
        terms[below].quantity += terms[top].quantity;
        stays[top] = false;
    }
    let mut stays = stays.into_iter();
    terms.retain(|_| stays.next() == Some(true));
}
