//! What terms add up to, and in which virtual account each one stays when central changes it.

use super::renewals::{follow_previous_terms, follow_reduction};
use super::{Billing, Bridge, Term, place_renewals};
use crate::basics::Millis;
use crate::state::{State, overridable};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// What is purchased at a time. Central and servers both count with this.
#[must_use]
pub fn quantity_at(terms: &[Term], at: Millis) -> u64 {
    terms.iter().filter(|term| term.in_force(at)).map(|term| term.quantity).sum()
}

/// The first time after `at` with another quantity, and that quantity.
#[must_use]
pub fn next_change(terms: &[Term], at: Millis) -> Option<(Millis, u64)> {
    let present = quantity_at(terms, at);
    let later = terms.iter().flat_map(|term| term.end.into_iter().chain([term.start])).filter(|time| *time > at);
    later.map(|time| (time, quantity_at(terms, time))).filter(|(_, quantity)| *quantity != present).min()
}

/// Sorts terms, adds up equal ones and removes empty ones.
pub fn normal(mut terms: Vec<Term>) -> Vec<Term> {
    terms.retain(|term| term.quantity > 0);
    terms.sort_by_key(Term::key);
    terms.dedup_by(|term, kept| {
        let same = term.key() == kept.key();
        kept.quantity += if same { term.quantity } else { 0 };
        same
    });
    terms
}

impl Term {
    const fn key(&self) -> (Millis, Option<Millis>, Billing, u64) {
        (self.start, self.end, self.billing, self.series)
    }

    pub(crate) const fn same_series(&self, other: &Self) -> bool {
        self.series != 0 && self.series == other.series
    }

    /// Splits off up to `wanted`, and lowers that by as many.
    pub(crate) fn take(&mut self, wanted: &mut u64) -> Self {
        let quantity = self.quantity.min(*wanted);
        self.quantity -= quantity;
        *wanted -= quantity;
        Self { quantity, ..self.clone() }
    }
}

/// Whether a term from central is one that the server has, the surest sign first.
type Sign = fn(&Term, &Term) -> bool;
const BY_SERIES: [Sign; 3] = [
    |old, new| old.key() == new.key(),
    |old, new| old.same_series(new) && old.start == new.start,
    |old, new| old.same_series(new) && (old.in_force(new.start) || new.in_force(old.start)),
];
pub(crate) const BY_DATES: [Sign; 2] = [
    |old, new| (old.start, old.end, old.billing) == (new.start, new.end, new.billing),
    |old, new| (old.start, old.billing) == (new.start, new.billing),
];

/// By how much the same number of months can differ in length, with a first day that has already begun.
const LENGTH_TOLERANCE: u64 = 4 * Millis::DAY;
/// A replayed order may start at another moment. It has the same last day, or the same length.
const BY_REPLAY: [Sign; 2] = [
    |old, new| old.end == new.end,
    |old, new| {
        let length = |term: &Term| term.end.map(|end| end.0.saturating_sub(term.start.0));
        let same_length = length(old).zip(length(new)).is_some_and(|(old, new)| old.abs_diff(new) <= LENGTH_TOLERANCE);
        same_length && (old.in_force(new.start) || new.in_force(old.start))
    },
];

/// Takes from `terms` what each place has `held` before. What is not recognized stays in `held`.
pub(crate) fn recognize(
    held: &mut [Vec<Term>],
    terms: &mut [Term],
    signs: &[impl Fn(&Term, &Term) -> bool],
) -> Vec<Vec<Term>> {
    let mut kept = vec![Vec::new(); held.len()];
    for same in signs {
        for (held, kept) in held.iter_mut().zip(&mut kept) {
            for old in held.iter_mut().filter(|old| old.quantity > 0) {
                let mut wanted = old.quantity;
                kept.extend(terms.iter_mut().filter(|new| same(old, new)).map(|new| new.take(&mut wanted)));
                old.quantity = wanted;
            }
        }
    }
    kept.into_iter().map(normal).collect()
}

/// The same for orders that were replayed after a restore of central: their series is gone, and a new one has appeared.
pub(crate) fn recognize_replayed(held: &mut [Vec<Term>], terms: &mut [Term], now: Millis) -> Vec<Vec<Term>> {
    let before: BTreeSet<u64> = held.iter().flatten().map(|term| term.series).collect();
    let after: BTreeSet<u64> = terms.iter().map(|term| term.series).collect();
    let replaces = |old: &Term, new: &Term| {
        let is_lost = old.series != 0 && !after.contains(&old.series);
        is_lost && !before.contains(&new.series) && old.billing == new.billing
    };
    // A place with a running term must not get a future one instead. Central's clock may be a little ahead.
    let is_future = |term: &Term| term.start > now.plus(Millis::HOUR);
    let same_phase = |old: &Term, new: &Term| is_future(old) == is_future(new);
    let signs = BY_REPLAY
        .map(|same| move |old: &Term, new: &Term| same(old, new) && same_phase(old, new) && replaces(old, new));
    recognize(held, terms, &signs)
}

/// Takes from `terms` what each place has `held` before, by series and by dates.
pub(crate) fn recognize_known(held: &mut [Vec<Term>], terms: &mut [Term]) -> Vec<Vec<Term>> {
    // Of a term that was split, the earlier places keep the part that lasts longer.
    terms.sort_by_key(|term| Reverse(term.end.unwrap_or(Millis(u64::MAX))));
    recognize(held, terms, &[&BY_SERIES[..], &BY_DATES].concat())
}

/// Distributes the terms of central among places that have `held` others. The last place is the default one.
pub(crate) fn share_terms(state: &State, mut held: Vec<Vec<Term>>, mut terms: Vec<Term>) -> Vec<Vec<Term>> {
    overridable!(state, share_terms(state, held, terms));
    let before = held.clone();
    let known = recognize_known(&mut held, &mut terms);
    let replayed = recognize_replayed(&mut held, &mut terms, state.now());
    let kept = known.into_iter().zip(replayed).map(|(known, replayed)| normal([known, replayed].concat()));
    let kept: Vec<_> = kept.collect();
    let mut places = place_renewals(state, kept.clone(), terms, Bridge::MayOverlap);
    let lost = held.iter().flatten().filter(|term| term.quantity > 0 && term.series != 0);
    for (series, start) in lost.map(|term| (term.series, term.start)).collect::<BTreeSet<_>>() {
        follow_reduction(&before, &mut places, series, start);
    }
    if state.is_upgraded() {
        follow_previous_terms(&before, &kept, &mut places, state.now());
    }
    places
}

/// Splits `quantity` off the terms that start on the day of `start`, or else off those in force. Returns the part and
/// the rest, or the quantity of these terms if it is too low.
pub(crate) fn take_terms(
    mut terms: Vec<Term>,
    quantity: u64,
    start: Option<Millis>,
    now: Millis,
) -> Result<[Vec<Term>; 2], u64> {
    let is_chosen = |term: &&mut Term| match start {
        Some(start) => term.start.0 / Millis::DAY == start.0 / Millis::DAY && term.in_force(now.max(term.start)),
        None => term.in_force(now),
    };
    let mut wanted = quantity;
    let taken = terms.iter_mut().filter(is_chosen).map(|term| term.take(&mut wanted)).collect();
    if wanted > 0 { Err(quantity - wanted) } else { Ok([taken, terms].map(normal)) }
}
