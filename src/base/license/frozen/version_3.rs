//! The rules that data version 4 has replaced.

use crate::basics::{LicenseId, Millis, VirtualAccountId};
use crate::products::Instance;
use crate::state::State;
use crate::terms::{BY_DATES, License, Term, normal, recognize};

/// All unused reservations of others count, even beyond what their pool has.
pub fn unreserved(state: &State, instance: &Instance, license: &License, free: u64) -> u64 {
    let covering = license.covered_by.iter().filter_map(|tag| state.license_by_tag(license.account, tag));
    let all = covering.chain([license]).filter_map(|license| state.reservations_with(instance, license.id));
    free.saturating_sub(all.map(|reservations| reservations.unused(instance).others).sum())
}

/// What another virtual account lacks of any connected license is not free.
pub fn free(state: &State, va: VirtualAccountId, license: LicenseId) -> Option<u64> {
    let missing = state.group(&license).iter().filter_map(|id| state.missing_elsewhere(va, *id));
    Some(missing.fold(state.free_in(va, license)?, u64::saturating_sub))
}

/// The ring is all that is kept of events.
pub fn events_lost(state: &State) -> Option<Millis> {
    state.events.get_min().filter(|(seq, _)| *seq > 1).map(|(_, oldest)| oldest.at)
}

/// Terms are known by their dates alone, and renewals go to the default place.
pub fn share_terms(mut held: Vec<Vec<Term>>, mut terms: Vec<Term>) -> Vec<Vec<Term>> {
    held.pop();
    let mut kept = recognize(&mut held, &mut terms, &BY_DATES);
    kept.push(normal(terms));
    kept
}
