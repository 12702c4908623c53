//! Takes a count out of the terms of a license, at each moment of their timeline.
//!
//! The count comes from the terms that last longest. What is left of a term can then start later, but always ends when
//! that term does, so it keeps its grace period. With two terms of one license each, and a count of 1:
//!
//! ```text
//! sold    |------ A ------|                  taken   |-- A --|------ B ------|
//!                 |------ B ------|          rest            |-- A --|
//! ```

use documents::TermTerms;
use license::Millis;
use std::cmp::Reverse;
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct Split {
    pub taken: Vec<Taken>,
    pub rest: Vec<TermTerms>,
}

/// The part of a term that the count takes.
pub(super) struct Taken {
    pub term: TermTerms,
    /// When it passes to the rest, because a longer term starts.
    pub until: Option<Millis>,
}

pub(super) fn split(terms: &[TermTerms], count: u64) -> Split {
    let mut terms: Vec<_> = terms.iter().collect();
    terms.sort_by_key(|term| (Reverse(term.end.unwrap_or(u64::MAX)), term.start));
    let mut split = Split::default();
    for (n, &term) in terms.iter().enumerate() {
        // None of these ends before `term`, so its share can only shrink.
        let longer: Vec<_> = terms[..n].iter().filter(|other| !term.has_ended(Millis(other.start))).collect();
        let share_at = |at: u64| {
            let served: u64 = longer.iter().filter(|other| other.start <= at).map(|other| other.quantity).sum();
            count.saturating_sub(served).min(term.quantity)
        };
        let part = |quantity| TermTerms { quantity, ..term.clone() };
        let mut share = share_at(term.start);
        split.rest.push(part(term.quantity - share));
        let starts: BTreeSet<_> = longer.iter().map(|other| other.start).filter(|start| *start > term.start).collect();
        for start in starts {
            let freed = share - share_at(start);
            share -= freed;
            split.taken.push(Taken { term: part(freed), until: Some(Millis(start)) });
            split.rest.push(TermTerms { start, ..part(freed) });
        }
        split.taken.push(Taken { term: part(share), until: None });
    }
    split.taken.retain(|taken| taken.term.quantity > 0);
    split.rest.retain(|term| term.quantity > 0);
    split.rest.sort_by_key(|term| term.start);
    split
}
