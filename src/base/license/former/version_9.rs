//! The rules that data version 10 has replaced.

use super::version_10;
use crate::allocation::Reservations;
use crate::basics::{Denial, InstanceId, LicenseId, Millis, VendorId, VirtualAccountId};
use crate::command::Command;
use crate::pools::Pool;
use crate::products::{Instance, LastAnswer, LastRequest};
use crate::state::{Apply, Done, Overrides, State};
use crate::terms::{License, RENEWAL_GAP, Term, normal, recognize_known, recognize_replayed};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

pub const RULES: Overrides = Overrides {
    carry_out: Some(carry_out),
    share_terms: Some(share_terms),
    place_renewals: Some(|places, new, _| place_renewals(places, new)),
    // Every term has the policy's grace period, and borrowing does not reach into it.
    grace_ends: Some(|state, va, license, rank| {
        Some(state.allowed_until(va, license, rank)?.plus(license.policy.grace()))
    }),
    borrowable_until: Some(State::allowed_until),
    shortage_by_term: Some(shortage_by_term),
    shortage_began: Some(|apply, va, license| {
        earliest_date(apply, va, license, || date_of_changes(apply, va, license))
    }),
    note_grant: Some(date_grant),
    reservations_with: Some(reservations_with),
    ..version_10::RULES
};

pub fn carry_out(apply: &mut Apply<'_>, command: &Command) -> Done {
    match command {
        // No license requires a release date, and a missing one is before all others.
        Command::Numbered { sender, .. } if sender.release_date.is_empty() => {
            let mut dated = command.clone();
            if let Command::Numbered { sender, .. } = &mut dated {
                sender.release_date = "1970-01-01".into();
            }
            version_10::carry_out(apply, &dated)
        }
        Command::FreeSeat { instance, .. } => {
            version_10::carry_out(apply, command).inspect(|_| unmark(apply, *instance))
        }
        // Every vendor learns of the demand.
        Command::SetVendor { .. } | Command::SetSettings { .. } => {
            let had_record = apply.state.vendors.contains_key(&VendorId::FIRST);
            let outcome = version_10::carry_out(apply, command);
            if !had_record && matches!(command, Command::SetSettings { .. }) {
                apply.state.vendors.remove(&VendorId::FIRST, apply.changes);
            }
            apply.state.vendors.revise(apply.changes, |vendor| vendor.hides_demand = false);
            outcome
        }
        command => version_10::carry_out(apply, command),
    }
}

/// A product can take a freed seat again at once.
fn unmark(apply: &mut Apply<'_>, id: InstanceId) {
    let Some(mut instance) = apply.state.instance(id).cloned() else { return };
    if let Some(LastRequest { answer: LastAnswer::Authorized { refused, .. }, .. }) = &mut instance.last_request {
        let mut denials = refused.to_vec();
        for denial in denials.iter_mut().filter(|denial| matches!(denial.reason, Denial::FreedByAdministrator { .. })) {
            denial.reason = Denial::SeatFreed;
        }
        *refused = denials.into();
    }
    apply.put_instance(instance);
}

/// Each instance counts in a reservation, even if it shares its license with others.
fn reservations_with(state: &State, instance: &Instance, license: LicenseId) -> Option<Reservations> {
    let pool = (instance.va, license);
    let mut reservations = state.index.holders.reservations(pool)?.clone();
    for sharers in state.index.holders.sharers_in(pool) {
        sharers.remove_from(&mut reservations);
        for ((count, targets), instances) in &sharers.0 {
            reservations.adjust(targets.iter().cloned(), 0, count * instances);
        }
    }
    if let Some(stored) = state.instance(instance.id) {
        reservations.adjust(stored.targets(), stored.count(license), 0);
        reservations.adjust(instance.targets(), 0, instance.count(license));
    }
    Some(reservations)
}

/// A renewal shrinks in the last place, wherever its previous term was reduced.
fn share_terms(state: &State, mut held: Vec<Vec<Term>>, mut terms: Vec<Term>) -> Vec<Vec<Term>> {
    let known = recognize_known(&mut held, &mut terms);
    let replayed = recognize_replayed(&mut held, &mut terms, state.now());
    let kept = known.into_iter().zip(replayed).map(|(known, replayed)| normal([known, replayed].concat()));
    place_renewals(kept.collect(), terms)
}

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

/// A shortage has one stored date, which only moves back: a refund can be older than the shortage.
pub fn earliest_date(
    apply: &Apply<'_>,
    va: VirtualAccountId,
    license: LicenseId,
    new: impl FnOnce() -> Millis,
) -> Option<Millis> {
    let pool = apply.state.pool(va, license).filter(|pool| pool.shortage() > 0)?;
    pool.out_of_compliance_since.into_iter().chain([new()]).min()
}

/// The date of a shortage that the unsettled changes have caused.
fn date_of_changes(apply: &Apply<'_>, va: VirtualAccountId, license: LicenseId) -> Millis {
    let state = &*apply.state;
    let ends = || apply.learned_ends(va, license);
    // Of several ends, a later one may only have added to the shortage.
    let cause = |last| {
        let lost = state.present_coverage(va, license).lost;
        lost.filter(|lost| ends().any(|end| end == *lost)).unwrap_or(last)
    };
    let since = ends().max().map_or(apply.now, cause);
    let takers =
        apply.taken.iter().filter(|(own, id)| *id != license && *own == va && state.group(&license).contains(id));
    let began = |id| grace_began_by(state, va, state.license(license)?, state.license(id)?);
    takers.filter_map(|(_, id)| began(*id)).fold(since, Millis::min)
}

/// Each start begins a new shortage, which must not begin a new grace period.
fn date_grant(apply: &mut Apply<'_>, va: VirtualAccountId, id: LicenseId) {
    let Some(license) = apply.state.license(id) else { return };
    apply.ended.extend(grace_began(apply.state, va, license).map(|at| (va, id, at)));
    if !apply.state.connected(id).is_empty() {
        apply.taken.push((va, id));
    }
}

/// When the grace period of the present use began. `None` if the use is paid for, or has no grace period.
fn grace_began(state: &State, va: VirtualAccountId, license: &License) -> Option<Millis> {
    if state.in_grace_period(va, license) == 0 {
        return None;
    }
    unpaid_since(state, va, license, license.policy.grace(), state.serving_pools(va, license.id))
}

/// The same for a license that has lost a substitute to a grant of `taken`. Its grace period lasts no longer than the
/// one that made room for the grant.
fn grace_began_by(state: &State, va: VirtualAccountId, license: &License, taken: &License) -> Option<Millis> {
    let own = license.policy.grace();
    let grace = own.max(taken.policy.grace());
    let pools = || state.connected(license.id).iter().filter_map(|id| state.pool(va, *id));
    if pools().all(|pool| state.graced(pool, grace) == 0) {
        return None;
    }
    Some(unpaid_since(state, va, license, grace, pools())?.plus(grace - own))
}

/// When, within `grace`, the terms stopped being enough for the present use. For overage: the last end.
fn unpaid_since<'a>(
    state: &State,
    va: VirtualAccountId,
    license: &License,
    grace: u64,
    pools: impl Iterator<Item = &'a Pool>,
) -> Option<Millis> {
    let now = state.meta.expiry;
    let coverage = state.present_coverage(va, license.id);
    if coverage.is_enough {
        return None;
    }
    coverage.lost.filter(|lost| now < lost.plus(grace)).or_else(|| {
        // The grace periods of substitutes add up, even if their terms have never been in force together.
        let ends: BTreeSet<_> = pools.flat_map(|pool| pool.recent_ends(grace, now)).collect();
        let fits = |grace| fits_grace(state, va, license, grace);
        let needed = || ends.iter().find(|end| !fits(now.0 - end.0));
        fits(grace).then(needed).flatten().or(ends.last()).copied()
    })
}

/// Whether the present use is within the limit, with the terms that have ended within `grace`.
fn fits_grace(state: &State, va: VirtualAccountId, license: &License, grace: u64) -> bool {
    let usable = |id| state.pool(va, id).map_or(0, |pool| pool.purchased + state.graced(pool, grace));
    let own = |id| usable(id).cast_signed() - state.in_use(va, id).cast_signed();
    let balance = state.substituted(state.group(&license.id), own).1[&license.id];
    balance.saturating_add_unsigned(license.policy.over_use.beyond(usable(license.id)).unwrap_or(0)) >= 0
}

/// The part of a shortage that the end of a term has caused, and no transfer of it or of its renewal.
fn shortage_by_term(state: &State, pool: &Pool) -> u64 {
    let Some((since, &License { account, .. })) = pool.out_of_compliance_since.zip(state.license(pool.license)) else {
        return 0;
    };
    let (now, group) = (state.meta.expiry, &[vec![pool.license], state.lenders(pool.license)].concat());
    let terms = |va| group.iter().filter_map(move |id| state.pool(va, *id)).flat_map(|pool| &pool.terms);
    let renewed_elsewhere = |term: &Term| {
        let others = state.virtual_accounts(account).filter(|other| other.id != pool.va);
        let next = |other: &Term| (other.series, Some(other.start)) == (term.series, term.end);
        let gained =
            |other: &Term| i64::from(next(other)) - i64::from((other.series, other.end) == (term.series, term.end));
        let sum: i64 = others.flat_map(|other| terms(other.id)).map(|t| gained(t) * t.quantity.cast_signed()).sum();
        sum.max(0).unsigned_abs()
    };
    let ended = terms(pool.va).filter(|term| term.end.is_some_and(|end| since <= end && end <= now));
    let lost: u64 = ended.map(|term| term.quantity.saturating_sub(renewed_elsewhere(term))).sum();
    let new: u64 = terms(pool.va).filter(|term| (since..=now).contains(&term.start)).map(|term| term.quantity).sum();
    lost.saturating_sub(new).min(pool.shortage())
}
