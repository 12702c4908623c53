//! The rules that data version 8 has replaced.

use super::version_3;
use crate::basics::RefusedLicense;
use crate::demand::DemandKind;
use crate::products::Instance;
use crate::state::{Apply, State};
use crate::terms::License;

/// The reservations of a substitute can take away the instance's own.
pub fn unreserved(state: &State, instance: &Instance, license: &License, free: u64) -> u64 {
    if !state.has_orders() {
        return version_3::unreserved(state, instance, license, free);
    }
    state.beside_reservations(instance, license, free).0
}

/// Without records of denials, only the first attempt of a requester counts.
pub fn note_denial(apply: &mut Apply<'_>, instance: &Instance, denied: &RefusedLicense, has_waited: bool) {
    let key = instance.demand_key(&denied.tag);
    let is_first = !apply.state.unmet_demands.contains_key(&key);
    let Some((license, missing)) = apply.store_demand(instance, denied, key) else { return };
    if is_first {
        apply.totals((instance.va, license)).denials += 1;
        if !has_waited && denied.reason.is_shortage() {
            apply.log_denial(instance, license, DemandKind::Denied, missing, None);
        }
    }
}
