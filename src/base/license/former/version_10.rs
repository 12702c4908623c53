//! The rules that data version 11 has replaced.

use super::upgrades;
use crate::basics::Millis;
use crate::command::Command;
use crate::history::{Severity, Subjects};
use crate::state::{Apply, Done, Outcome, Overrides};
use crate::terms::{Bridge, Placed, RENEWAL_GAP, Term, by_series, normal};
use std::cmp::Reverse;

pub const RULES: Overrides = Overrides {
    carry_out: Some(carry_out),
    place_renewals: Some(place_renewals),
    // The queue is in the order of arrival.
    deal_turn: Some(|| (0, 0)),
    ..Overrides::NONE
};

pub fn carry_out(apply: &mut Apply<'_>, command: &Command) -> Done {
    match command {
        // Release 0.7.0 begins its log with these two commands too, so its replicas need the very same events.
        Command::Resume { node_id, cause, .. } if apply.state.members.is_empty() => {
            let outcome = apply.carry_out(command)?;
            let newest = apply.state.meta.last_event;
            if let Some(event) = apply.state.events.edit(&newest, apply.changes) {
                event.message = format!("Node {node_id} is active: {cause}.");
                event.values = None;
            }
            Ok(outcome)
        }
        Command::Initialize { server_uid, administrator, data_version: 0 } => {
            apply.take_identity(server_uid, administrator)?;
            let message = format!("Server {server_uid} was initialised by \"{}\".", administrator.name);
            apply.store_event(Severity::Informational, None, "initialized", message, None, Subjects::new());
            Ok(Outcome::Done)
        }
        Command::Initialize { .. } => {
            apply.state.overrides = None;
            apply.carry_out(command)
        }
        Command::UseDataVersion { version } if apply.state.is_initialized() => upgrades::raise(apply, *version),
        command => apply.carry_out(command),
    }
}

const NEVER: Millis = Millis(u64::MAX);

/// Licenses that a place lacks from the end of a term, until a late renewal.
struct Vacancy {
    place: usize,
    quantity: u64,
    from: Millis,
    until: Millis,
}

/// A renewal that was transferred away leaves a vacancy.
fn place_renewals(mut places: Vec<Vec<Term>>, new: Vec<Term>, bridge: Bridge) -> Vec<Vec<Term>> {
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

fn place_series(series: Vec<Placed>, places: &mut [Vec<Term>], vacancies: &mut Vec<Vacancy>, bridge: Bridge) {
    let spans: Vec<_> = series.iter().map(|(_, term)| (term.start, term.end.unwrap_or(NEVER))).collect();
    let paid_until = |before: Millis| spans.iter().filter(|(start, _)| *start < before).map(|(_, end)| *end).max();
    let (Some(&(first, _)), Some(last)) = (spans.first(), paid_until(NEVER)) else { return };
    let needed_until = match bridge {
        Bridge::MayOverlap => first.plus(1),
        Bridge::MustFit => last,
    };
    vacancies.retain(|vacancy| vacancy.quantity > 0 && first <= vacancy.from.plus(RENEWAL_GAP));
    let (mut own, mut gaps) = (Vec::new(), Vec::new());
    for (place, mut term) in series {
        let (start, before) = (term.start, paid_until(term.start));
        let continues = |vacancy: &&mut Vacancy| {
            let is_in_time = match before {
                None => needed_until <= vacancy.until,
                Some(paused) => vacancy.from == paused || start <= vacancy.from.plus(RENEWAL_GAP),
            };
            vacancy.quantity > 0 && vacancy.from <= start && is_in_time && place.is_none_or(|n| n == vacancy.place)
        };
        let open = if before.is_none() { &mut *vacancies } else { &mut own };
        let mut continued: Vec<_> = open.iter_mut().filter(continues).collect();
        continued.sort_by_key(|vacancy| (Reverse(vacancy.from), vacancy.place));
        let mut parts = Vec::new();
        for vacancy in continued {
            let part = term.take(&mut vacancy.quantity);
            gaps.extend(before.map(|_| Vacancy { quantity: part.quantity, until: start, ..*vacancy }));
            parts.push((vacancy.place, vacancy.until, part));
        }
        parts.push((place.unwrap_or(places.len().saturating_sub(1)), NEVER, term));
        for (place, until, part) in parts {
            own.extend(part.end.map(|from| Vacancy { place, quantity: part.quantity, from, until }));
            places[place].push(part);
        }
    }
    vacancies.extend(own.into_iter().chain(gaps));
}
