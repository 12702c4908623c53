//! The rules that data version 10 has replaced.

use crate::basics::Millis;
use crate::terms::{RENEWAL_GAP, Term, normal};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// An order that starts in the gap before a renewal takes the places, and the renewal goes to the last one.
pub fn place_renewals(mut places: Vec<Vec<Term>>, new: Vec<Term>) -> Vec<Vec<Term>> {
    let (last, new) = (places.len().saturating_sub(1), normal(new));
    if new.is_empty() {
        return places;
    }
    let placed = places.iter_mut().enumerate().flat_map(|(n, terms)| terms.drain(..).map(move |term| (Some(n), term)));
    let mut all: Vec<_> = placed.chain(new.into_iter().map(|term| (None, term))).collect();
    all.sort_by_key(|(_, term)| Reverse(term.start));
    let starts: BTreeMap<_, _> = all.iter().map(|(_, term)| (term.series, term.start)).collect();
    let is_first = |term: &Term| term.series == 0 || starts[&term.series] == term.start;
    let longest = |term: &Term| Reverse(term.end.unwrap_or(Millis(u64::MAX)));
    all.sort_by_key(|(place, term)| (term.start, is_first(term), place.is_none(), longest(term)));
    // The terms that nothing has continued yet.
    let mut open: Vec<(usize, Term)> = Vec::new();
    for (own, mut term) in all {
        open.retain(|(_, old)| old.quantity > 0 && old.end.is_some_and(|end| term.start <= end.plus(RENEWAL_GAP)));
        let continued = |(place, old): &&mut (usize, Term)| {
            own.is_none_or(|own| own == *place)
                && old.end <= Some(term.start)
                && (old.same_series(&term) || is_first(&term))
        };
        let mut earlier: Vec<_> = open.iter_mut().filter(continued).collect();
        earlier.sort_by_key(|(place, old)| (!old.same_series(&term), Reverse(old.end), *place));
        let mut parts: Vec<_> =
            earlier.into_iter().map(|(place, old)| (*place, term.take(&mut old.quantity))).collect();
        parts.push((own.unwrap_or(last), term));
        parts.iter().for_each(|(place, part)| places[*place].push(part.clone()));
        open.extend(parts);
    }
    places.into_iter().map(normal).collect()
}
