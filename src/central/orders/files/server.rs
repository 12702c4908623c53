//! What license files leave for the customer's server.

use super::split::{Split, Taken, split};
use crate::book::Book;
use crate::holdings::join_layers;
use crate::line::OrderLine;
use documents::{LicenseTerms, TermTerms};
use license::{Millis, Term};
use std::collections::{BTreeMap, BTreeSet};

/// What all files of one subscription hold of one license.
#[derive(Default)]
struct Hold {
    count: u64,
    /// When a file last took some.
    since: Millis,
    is_from_server: bool,
}

impl Hold {
    /// A term of one millisecond with a final end, which tells a server that the licenses have gone. If they only
    /// vanished, their holders would keep them for a grace period. And a license without any term looks as if it was
    /// never sold, so products could use it as overage.
    fn handover(&self, taken: &TermTerms) -> TermTerms {
        let start = self.since.0.saturating_sub(1);
        TermTerms { quantity: self.count, start, end: Some(start + 1), ..taken.clone() }
    }
}

impl Book {
    /// By tag, and by the first order of the subscription.
    fn holds(&self) -> BTreeMap<&str, BTreeMap<usize, Hold>> {
        let mut holds = BTreeMap::<_, BTreeMap<_, Hold>>::new();
        for (first, order) in self.orders().iter().enumerate() {
            for file in order.files.iter().filter(|file| file.is_held()) {
                for (tag, count) in &file.counts {
                    let hold = holds.entry(tag.as_str()).or_default().entry(first).or_default();
                    hold.count += count;
                    hold.since = hold.since.max(file.taken);
                    hold.is_from_server |= file.is_taken_from_server;
                }
            }
        }
        holds
    }

    /// As [`Self::licenses`], without what license files hold.
    #[must_use]
    pub fn server_licenses(&self, now: Millis) -> Vec<LicenseTerms> {
        let holds = self.holds();
        let mut licenses = self.licenses(now);
        for license in &mut licenses {
            if let Some(holds) = holds.get(license.tag.as_str()) {
                license.terms = self.server_terms(&license.tag, holds);
                join_layers(&mut license.terms, now);
            }
        }
        licenses
    }

    fn server_terms(&self, tag: &str, holds: &BTreeMap<usize, Hold>) -> Vec<TermTerms> {
        let mut lines: Vec<_> = self.lines(tag).map(|(_, line)| line).collect();
        let mut terms = Vec::new();
        let mut any_handover = None;
        for (first, hold) in holds {
            let items = self.item_keys(*first);
            let own = lines.extract_if(.., |line| items.contains(&line.item()));
            let Split { taken, rest } = split(&Vec::from_iter(own.flat_map(OrderLine::terms)), hold.count);
            terms.extend(rest);
            let was_running = |taken: &&Taken| Term::from(&taken.term).in_force(hold.since);
            if hold.is_from_server {
                terms.extend(taken.iter().find(was_running).map(|taken| hold.handover(&taken.term)));
            }
            any_handover = any_handover.or(taken.first().map(|taken| hold.handover(&taken.term)));
        }
        terms.extend(lines.into_iter().flat_map(OrderLine::terms));
        if terms.is_empty() {
            terms.extend(any_handover);
        }
        terms
    }

    /// The tag and the start of each term that [`Hold::handover`] can make.
    pub(crate) fn handovers(&self) -> BTreeSet<(&str, u64)> {
        let mut starts = BTreeSet::new();
        for (tag, holds) in self.holds() {
            starts.extend(holds.values().map(|hold| (tag, hold.since.0.saturating_sub(1))));
        }
        starts
    }

    /// For each license that files hold: how many of those that are in force at `at`.
    #[must_use]
    pub fn in_files(&self, at: Millis) -> BTreeMap<String, u64> {
        let of_subscription = |tag: &str, first: usize, hold: &Hold| {
            let lines = self.subscription_lines(first).into_iter().filter(|line| line.tag == tag);
            lines.map(|line| line.granted(at)).sum::<u64>().min(hold.count)
        };
        let totals = self.holds().into_iter().map(|(tag, holds)| {
            (tag.to_owned(), holds.iter().map(|(first, hold)| of_subscription(tag, *first, hold)).sum::<u64>())
        });
        totals.collect()
    }

    /// When a file last took licenses or gave them back.
    #[must_use]
    pub fn last_file_change(&self) -> Option<Millis> {
        let files = self.orders().iter().flat_map(|order| &order.files);
        files.map(|file| file.retired.unwrap_or(file.taken)).max()
    }
}
