//! The rules that data version 9 has replaced.

use super::version_9;
use crate::basics::{LicenseId, VirtualAccountId};
use crate::state::{Apply, Overrides};

/// A shortage dates from the last end that a command has brought, even if an earlier one has caused it.
pub const RULES: Overrides = Overrides {
    shortage_began: Some(|apply, va, license| {
        version_9::earliest_date(apply, va, license, || apply.learned_ends(va, license).max().unwrap_or(apply.now))
    }),
    note_grant: Some(note_grant),
    ..version_9::RULES
};

/// If the terms were never enough together, the grace period dates from the last end.
fn note_grant(apply: &mut Apply<'_>, va: VirtualAccountId, id: LicenseId) {
    let state = &*apply.state;
    let Some(license) = state.license(id).filter(|license| state.in_grace_period(va, license) > 0) else { return };
    let coverage = state.present_coverage(va, id);
    if coverage.is_enough {
        return;
    }
    let now = state.meta.expiry;
    let grace = license.policy.grace();
    let last_end = || state.serving_pools(va, id).flat_map(|pool| pool.recent_ends(grace, now)).max();
    let began = coverage.lost.filter(|lost| now < lost.plus(grace)).or_else(last_end);
    apply.ended.extend(began.map(|at| (va, id, at)));
}
