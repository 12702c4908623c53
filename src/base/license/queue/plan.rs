//! For which waiters free seats are kept. The others are passed, as by Slurm's backfill.
//!
//! Run times are unknown, so leased seats count as coming back soon, and borrowed ones as not coming back. A plan is
//! made for one question, and reads the queue only until the answer is known.

use super::Demand;
use super::add_ons::{Jam, Unwinding};
use super::forecast::Forecast;
use crate::basics::{LicenseId, VirtualAccountId};
use crate::state::{State, overridable};
use smallvec::SmallVec;
use std::collections::BTreeSet;

/// What is kept for the front of the queue.
pub(crate) struct Plan<'a> {
    state: &'a State,
    va: VirtualAccountId,
    /// The present pools, with the kept seats.
    pub now: Forecast<'a>,
    /// The pools after all leases have ended, with the kept seats.
    next_round: Forecast<'a>,
    /// The pools after the holders that do not wait have finished.
    stalled: Forecast<'a>,
    unwinding: Unwinding<'a>,
    /// Whether a demand needs the seats of a waiting holder.
    pub is_jammed: bool,
    /// If set, nothing is kept for the demands in it.
    pub jam: Option<Jam>,
}

impl<'a> Plan<'a> {
    pub fn new(state: &'a State, va: VirtualAccountId) -> Self {
        let holdings = &state.index.holdings;
        Self {
            state,
            va,
            now: Forecast::now(state, va),
            next_round: Forecast::keeping(state, va, &holdings.borrowed),
            stalled: Forecast::keeping(state, va, &holdings.stalled),
            unwinding: Unwinding::new(state, Forecast::keeping(state, va, &holdings.stalled)),
            is_jammed: false,
            jam: None,
        }
    }

    /// Keeps seats for the demands before `own` in the queues of `licenses`, while enough is left. Returns whether
    /// enough was left to the end.
    pub fn keep_before(
        &mut self,
        own: &Demand<'a>,
        mut licenses: BTreeSet<LicenseId>,
        is_enough: impl Fn(&mut Forecast<'a>) -> bool,
    ) -> bool {
        let state = self.state;
        'again: loop {
            let mut passed = None;
            for demand in state.demands(self.va, licenses.clone(), own.spot) {
                if demand.order() >= own.order() {
                    break;
                }
                if passed.as_ref().is_some_and(|passed| demand.is_like(passed)) || self.has_no_cap_left(&demand) {
                    continue;
                }
                if is_barred(state, &demand) {
                    continue;
                }
                // What is kept for this demand depends on its other queues, too.
                if demand.counts.iter().any(|(license, _)| !licenses.contains(license)) {
                    licenses.extend(state.with_substitutes(&demand.counts));
                    *self = Self::new(state, self.va);
                    continue 'again;
                }
                if self.collects(&demand) {
                    self.keep(&demand);
                    if !is_enough(&mut self.now) {
                        return false;
                    }
                } else {
                    passed = Some(demand);
                }
            }
            return true;
        }
    }

    /// The shortcut past thousands of jobs of a capped user or group: nothing would be kept for them.
    fn has_no_cap_left(&mut self, demand: &Demand<'a>) -> bool {
        let caps: SmallVec<_, 4> =
            demand.counts.iter().flat_map(|(license, _)| self.now.caps(demand.instance, *license)).collect();
        let first = caps.iter().map(|cap| &cap.rank).min();
        caps.iter().filter(|cap| Some(&cap.rank) == first).map(|cap| cap.left).max() == Some(0)
    }

    /// Whether a demand can be served without the seats that stay in use.
    pub fn collects(&mut self, demand: &Demand<'a>) -> bool {
        if !self.stalled.fits(demand.instance, &demand.counts) {
            if self.unwinding.obstacle(demand).is_some() {
                return false;
            }
            self.is_jammed = true;
        }
        !self.jam.as_mut().is_some_and(|jam| jam.catches(self.state, &mut self.stalled, demand))
    }

    /// Whether the rules of a substitute block a demand, before or after the earlier ones are served.
    fn lacks_substitute(&mut self, Demand { instance, counts, .. }: &Demand<'a>) -> bool {
        counts.iter().any(|(license, _)| self.state.has_substitute_rules(self.va, *license))
            && (self.now.forbids_substitute(instance, counts)
                || Forecast::now(self.state, self.va).forbids_substitute(instance, counts))
    }

    /// Keeps what is due to a demand, and returns the licenses of which it has kept seats.
    pub fn keep(&mut self, demand: &Demand<'a>) -> SmallVec<LicenseId, 2> {
        let instance = demand.instance;
        let blocking_cap =
            demand.counts.iter().filter_map(|&(license, count)| self.now.blocking_cap(instance, license, count)).min();
        // If earlier waiters must finish first, the demand's other licenses would be idle for their whole run.
        let bottlenecks = match demand.counts.len() {
            1 => Default::default(),
            _ => self.next_round.missing(instance, &demand.counts),
        };
        // Seats that it may not take would only be idle.
        let is_blocked = blocking_cap.is_some() || self.lacks_substitute(demand);
        let mut kept = SmallVec::new();
        for &(license, count) in &demand.counts {
            let is_due = bottlenecks.is_empty() || bottlenecks.iter().any(|(scarce, _)| *scarce == license);
            if is_due && !is_blocked {
                self.now.keep(instance, license, count);
                self.next_round.keep(instance, license, count);
                kept.push(license);
            } else {
                self.now.keep_caps(instance, license, count, blocking_cap.as_ref());
            }
        }
        kept
    }
}

/// Whether a rule denies the demand, so that nothing is kept for it.
fn is_barred(state: &State, demand: &Demand<'_>) -> bool {
    overridable!(state, is_barred());
    state.excluded(demand).next().is_some()
}
