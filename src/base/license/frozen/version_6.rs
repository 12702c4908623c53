//! The rules that data version 7 has replaced.

use crate::basics::Millis;
use crate::pools::{LICENSES_EXPIRED_SHOWN, Pool};
use crate::state::State;

/// A pool is evaluated when a term starts or ends, will end soon, or its end is no longer news.
pub fn next_boundary(state: &State, pool: &Pool) -> Option<Millis> {
    let lead = state.settings.licenses_expiring();
    let ends = pool.ends().flat_map(|end| [Millis(end.0.saturating_sub(lead)), end, end.plus(LICENSES_EXPIRED_SHOWN)]);
    ends.filter(|at| *at > pool.evaluated).chain(pool.next_start(pool.evaluated)).min()
}
