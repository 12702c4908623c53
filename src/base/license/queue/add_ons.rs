//! Products that hold seats and wait for more. Their seats come back only after they were served.

use super::forecast::Forecast;
use super::{Demand, Waiter};
use crate::basics::{LicenseId, VirtualAccountId};
use crate::products::Instance;
use crate::state::State;
use std::collections::BTreeSet;

impl State {
    /// The waiters that hold leased seats of a license.
    fn waiting_holders(&self, va: VirtualAccountId, license: LicenseId) -> impl Iterator<Item = (&Instance, &Waiter)> {
        let stalled = self.index.holdings.stalled.instances(va, license);
        let waiting = stalled.filter_map(|id| self.waiter(id).and_then(|waiter| Some((self.instance(id)?, waiter))));
        waiting.filter(move |(holder, _)| holder.leases(license))
    }
}

/// A forecast in which waiting holders are served and finish one after the other, as in the banker's algorithm.
pub(crate) struct Unwinding<'a> {
    state: &'a State,
    forecast: Forecast<'a>,
    /// The licenses of which no further holder can finish.
    exhausted: BTreeSet<LicenseId>,
}

impl<'a> Unwinding<'a> {
    pub const fn new(state: &'a State, forecast: Forecast<'a>) -> Self {
        Self { state, forecast, exhausted: BTreeSet::new() }
    }

    /// A license that a demand lacks in whatever order the waiting holders are served.
    pub fn obstacle(&mut self, demand: &Demand<'a>) -> Option<LicenseId> {
        let state = self.state;
        let missing = self.forecast.missing(demand.instance, &demand.counts);
        let mut scarce: BTreeSet<_> = state.with_substitutes(&missing).collect();
        let mut progress = true;
        while std::mem::take(&mut progress) {
            for license in &scarce - &self.exhausted {
                for (holder, waiter) in state.waiting_holders(demand.instance.va, license) {
                    if self.forecast.held(holder, license) == 0 {
                        continue;
                    }
                    let missing = self.forecast.missing(holder, &waiter.counts);
                    state.with_substitutes(&missing).for_each(|license| progress |= scarce.insert(license));
                    if missing.is_empty() {
                        holder.leased().for_each(|seat| self.forecast.assume(holder, seat.license, 0));
                        progress = true;
                        if self.forecast.fits(demand.instance, &demand.counts) {
                            return None;
                        }
                    }
                }
            }
        }
        self.exhausted.extend(scarce);
        self.forecast.missing(demand.instance, &demand.counts).first().map(|(license, _)| *license)
    }
}

/// The part of the queue that cannot move before some waiting holders were served.
#[derive(Default)]
pub(crate) struct Jam {
    /// The licenses that jammed demands wait for.
    awaited: BTreeSet<LicenseId>,
    /// The licenses that waiting holders must give back first.
    scarce: BTreeSet<LicenseId>,
}

impl Jam {
    /// Whether the jam waits for seats of this instance.
    pub fn needs(&self, instance: &Instance) -> bool {
        instance.leased().any(|seat| self.scarce.contains(&seat.license))
    }

    /// Adds the next demand of the queue if it needs `stalled` seats, or is behind a demand that does.
    pub fn catches<'a>(&mut self, state: &'a State, stalled: &mut Forecast<'a>, demand: &Demand<'a>) -> bool {
        let missing = stalled.missing(demand.instance, &demand.counts);
        let is_behind = demand.counts.iter().any(|(license, _)| self.awaited.contains(license));
        if missing.is_empty() && (!is_behind || self.needs(demand.instance)) {
            return false;
        }
        self.awaited.extend(state.with_substitutes(&demand.counts));
        let mut found: Vec<_> = state.with_substitutes(&missing).collect();
        while let Some(license) = found.pop() {
            if self.scarce.insert(license) {
                for (holder, waiter) in state.waiting_holders(demand.instance.va, license) {
                    found.extend(state.with_substitutes(&stalled.missing(holder, &waiter.counts)));
                }
            }
        }
        true
    }
}
