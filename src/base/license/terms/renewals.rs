//! Which virtual account gets a new term. It is called a place here, and the last place is the default one.
//!
//! A term follows its own series. The first term of a series continues any term that has ended without a successor,
//! because a shop may sell a renewal as a new order. If the ended term is renewed later, that order was a bridge, and
//! the place has both.

use super::{RENEWAL_GAP, Term, normal};
use crate::basics::Millis;
use crate::state::{State, overridable};
use std::cmp::Reverse;
use std::collections::BTreeSet;

const NEVER: Millis = Millis(u64::MAX);

/// Whether an order that starts in the gap before a renewal may last beyond the gap.
#[derive(Clone, Copy)]
pub(crate) enum Bridge {
    MayOverlap,
    /// A transfer must not move more than its quantity on any day.
    MustFit,
}

/// Licenses that a place lacks from the end of a term.
struct Vacancy {
    place: usize,
    quantity: u64,
    from: Millis,
    /// When a late renewal fills it.
    until: Millis,
}

/// A term, and its place if it already has one.
pub(crate) type Placed = (Option<usize>, Term);

/// Adds each `new` term to the places with a term that it continues, and the rest to the last place.
pub(crate) fn place_renewals(
    state: &State,
    mut places: Vec<Vec<Term>>,
    new: Vec<Term>,
    bridge: Bridge,
) -> Vec<Vec<Term>> {
    overridable!(state, place_renewals(places, new, bridge));
    let new = normal(new);
    if new.is_empty() {
        return places;
    }
    let placed = places.iter_mut().enumerate().flat_map(|(n, terms)| terms.drain(..).map(move |term| (Some(n), term)));
    let all = placed.chain(new.into_iter().map(|term| (None, term))).collect();
    let mut vacancies = Vec::new();
    for series in by_series(all) {
        place_series(series, &mut places, &mut vacancies, bridge);
    }
    places.into_iter().map(normal).collect()
}

/// Each series in the order of time, and the series in the order of their first terms.
pub(crate) fn by_series(mut all: Vec<Placed>) -> Vec<Vec<Placed>> {
    all.sort_by_key(|(place, term)| (term.start, place.is_none(), Reverse(end(term))));
    let mut series: Vec<Vec<Placed>> = Vec::new();
    for placed in all {
        match series.iter_mut().rfind(|terms| terms[0].1.same_series(&placed.1)) {
            Some(terms) => terms.push(placed),
            None => series.push(vec![placed]),
        }
    }
    series
}

/// Places one series. Its first terms fill `vacancies`, and it adds those that it leaves.
fn place_series(series: Vec<Placed>, places: &mut [Vec<Term>], vacancies: &mut Vec<Vacancy>, bridge: Bridge) {
    let spans: Vec<_> = series.iter().map(|(_, term)| (term.start, end(term))).collect();
    let paid_until = |before: Millis| spans.iter().filter(|(start, _)| *start < before).map(|(_, end)| *end).max();
    let (Some(&(first, _)), Some(last)) = (spans.first(), paid_until(NEVER)) else { return };
    let needed_until = match bridge {
        Bridge::MayOverlap => first.plus(1),
        Bridge::MustFit => last,
    };
    vacancies.retain(|vacancy| vacancy.quantity > 0 && first <= vacancy.from.plus(RENEWAL_GAP));
    let (mut own, mut gaps) = (Vec::new(), Vec::new());
    let mut series = series.into_iter().peekable();
    let mut unmatched = 0;
    while let Some((place, mut term)) = series.next() {
        let (start, before) = (term.start, paid_until(term.start));
        let continues = |vacancy: &&mut Vacancy| {
            let is_in_time = match before {
                None => needed_until <= vacancy.until,
                // After a pause of the whole series, its length does not matter.
                Some(paused) => vacancy.from == paused || start <= vacancy.from.plus(RENEWAL_GAP),
            };
            vacancy.quantity > 0 && vacancy.from <= start && is_in_time
        };
        let open = if before.is_none() { &mut *vacancies } else { &mut own };
        let mut continued: Vec<_> = open.iter_mut().filter(continues).collect();
        continued.sort_by_key(|vacancy| (Reverse(vacancy.from), vacancy.place));
        let gap = |vacancy: &Vacancy, quantity| before.map(|_| Vacancy { quantity, until: start, ..*vacancy });
        let mut parts = Vec::new();
        for vacancy in continued.iter_mut().filter(|vacancy| place.is_none_or(|n| n == vacancy.place)) {
            let part = term.take(&mut vacancy.quantity);
            gaps.extend(gap(vacancy, part.quantity));
            parts.push((vacancy.place, vacancy.until, part));
        }
        // A renewal that was transferred away leaves no vacancy. That shows after each place has taken its own part.
        unmatched += if place.is_some() { term.quantity } else { 0 };
        if series.peek().is_none_or(|(place, next)| place.is_none() || next.start > start) {
            for vacancy in continued.iter_mut().filter(|vacancy| vacancy.until == NEVER) {
                let transferred = vacancy.quantity.min(unmatched);
                vacancy.quantity -= transferred;
                unmatched -= transferred;
                gaps.extend(gap(vacancy, transferred));
            }
            unmatched = 0;
        }
        parts.push((place.unwrap_or(places.len().saturating_sub(1)), NEVER, term));
        for (place, until, part) in parts {
            own.extend(part.end.map(|from| Vacancy { place, quantity: part.quantity, from, until }));
            places[place].push(part);
        }
    }
    vacancies.extend(own.into_iter().chain(gaps));
}

/// A reduction ends the latest raise, in whichever place that is. So the renewal from `start`, which has shrunk since
/// `before`, must shrink in the places that have lost its previous term, and not in the last one.
pub(super) fn follow_reduction(before: &[Vec<Term>], places: &mut [Vec<Term>], series: u64, start: Millis) {
    let earlier = before.iter().flatten().filter(|term| term.series == series && term.start < start);
    let Some(previous_end) = earlier.map(|term| end(term).min(start)).max() else { return };
    let loss = |place: usize, at: Millis| {
        let quantity = |terms: &[Term]| -> u64 {
            terms.iter().filter(|term| term.series == series && term.in_force(at)).map(|term| term.quantity).sum()
        };
        quantity(&before[place]).saturating_sub(quantity(&places[place]))
    };
    let last_moment = Millis(previous_end.0.saturating_sub(1));
    let losses: Vec<_> = (0..places.len()).map(|place| (loss(place, last_moment), loss(place, start))).collect();
    let mut spare: Vec<_> = losses.iter().map(|(previous, renewal)| previous.saturating_sub(*renewal)).collect();
    for (place, (previous, renewal)) in losses.into_iter().enumerate() {
        let mut wanted = renewal.saturating_sub(previous);
        if wanted == 0 {
            continue;
        }
        let mut moved = Vec::new();
        for (terms, spare) in places.iter_mut().zip(&mut spare).rev() {
            for term in terms.iter_mut().filter(|term| term.series == series && term.start == start) {
                let part = term.take(&mut wanted.min(*spare));
                wanted -= part.quantity;
                *spare -= part.quantity;
                moved.push(part);
            }
        }
        places[place].extend(moved);
    }
    for terms in places {
        *terms = normal(std::mem::take(terms));
    }
}

/// What a place has of a series just before one of its terms starts, and from then on.
#[derive(Clone, Copy)]
struct Handover {
    previous: u64,
    next: u64,
}

impl Handover {
    fn of(places: &[Vec<Term>], series: u64, start: Millis) -> Vec<Self> {
        let earlier = places.iter().flatten().filter(|term| term.series == series && term.start < start);
        let last_moment = earlier.map(|term| Millis(end(term).min(start).0.saturating_sub(1))).max();
        let quantity = |terms: &[Term], at: Millis| -> u64 {
            terms.iter().filter(|term| term.series == series && term.in_force(at)).map(|term| term.quantity).sum()
        };
        let handover = |terms: &Vec<Term>| Self {
            previous: last_moment.map_or(0, |at| quantity(terms, at)),
            next: quantity(terms, start),
        };
        places.iter().map(handover).collect()
    }

    const fn lost(self) -> u64 {
        self.previous.saturating_sub(self.next)
    }

    const fn gained(self) -> u64 {
        self.next.saturating_sub(self.previous)
    }

    /// How many licenses change their place.
    fn moving(all: &[Self]) -> u64 {
        all.iter().map(|one| one.lost()).sum::<u64>().min(all.iter().map(|one| one.gained()).sum())
    }
}

/// Divides the future renewals again where a change since `before` has separated them from their previous terms. An
/// administrator may have transferred a renewal, so only the last place and those whose previous term has shrunk give
/// any away. A term that was `kept` with another series or start stays, because its past cannot be compared.
pub(super) fn follow_previous_terms(before: &[Vec<Term>], kept: &[Vec<Term>], places: &mut [Vec<Term>], now: Millis) {
    if places.len() < 2 || *places == *before {
        return;
    }
    let starts = |places: &[Vec<Term>]| {
        let future = places.iter().flatten().filter(|term| term.series != 0 && term.start > now);
        future.map(|term| (term.series, term.start)).collect::<BTreeSet<_>>()
    };
    let renamed = &starts(kept) - &starts(before);
    for (series, start) in &starts(places) - &renamed {
        let old = Handover::of(before, series, start);
        let new = Handover::of(places, series, start);
        let mut wanted = Handover::moving(&new).saturating_sub(Handover::moving(&old));
        let mut taken = Vec::new();
        for (place, terms) in places.iter_mut().enumerate().rev() {
            let shrunk = old[place].previous.saturating_sub(new[place].previous);
            let mut spare = if place + 1 == new.len() { new[place].gained() } else { new[place].gained().min(shrunk) };
            for term in terms.iter_mut().filter(|term| term.series == series && term.start == start) {
                let part = term.take(&mut wanted.min(spare));
                wanted -= part.quantity;
                spare -= part.quantity;
                taken.push(part);
            }
        }
        for (terms, handover) in places.iter_mut().zip(new) {
            let mut lost = handover.lost();
            terms.extend(taken.iter_mut().map(|term| term.take(&mut lost)));
            *terms = normal(std::mem::take(terms));
        }
    }
}

fn end(term: &Term) -> Millis {
    term.end.unwrap_or(NEVER)
}
