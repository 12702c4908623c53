//! The rules that data version 9 has replaced.

use crate::basics::{LicenseId, Millis, VirtualAccountId};
use crate::pools::Pool;
use crate::state::{Apply, State};
use crate::terms::License;

/// A shortage dates from the last end that a command has brought, even if an earlier one has caused it.
pub fn shortage_began(apply: &Apply<'_>, va: VirtualAccountId, license: LicenseId) -> Millis {
    let related = apply.ended.iter().filter(|(own, id, _)| *own == va && apply.state.group(&license).contains(id));
    related.map(|(.., end)| *end).max().unwrap_or(apply.now)
}

/// If the terms were never enough together, the grace period dates from the last end.
pub fn unpaid_since<'a>(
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
    let lost = coverage.lost.filter(|lost| now < lost.plus(grace));
    lost.or_else(|| pools.flat_map(|pool| pool.recent_ends(grace, now)).max())
}
