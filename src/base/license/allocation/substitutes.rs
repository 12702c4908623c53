//! The rules of a license also bind the products that get it as a substitute for another one.
//!
//! Pools lend to pools, so nobody knows which product has a substitute. A request takes one if it raises a loan. A cap
//! counts all that its products hold of the covered license, up to the size of the loan.

use super::RuleTarget;
use crate::basics::{Cause, Denial, LicenseId, VirtualAccountId};
use crate::pools::{Loan, highest};
use crate::products::Instance;
use crate::state::{State, overridable};
use std::collections::BTreeMap;

/// A request for a license that substitution connects with others.
pub(crate) struct Substitution<'a> {
    pub state: &'a State,
    pub instance: &'a Instance,
    pub license: LicenseId,
    /// What each connected pool has left of its own licenses.
    pub balances: &'a BTreeMap<LicenseId, i64>,
    /// How many of a license the products of a target hold.
    pub held: &'a dyn Fn(LicenseId, &RuleTarget) -> u64,
}

impl Substitution<'_> {
    fn loans(&self, more: u64) -> Vec<Loan> {
        let balance = |id| self.balances[&id].saturating_sub_unsigned(if id == self.license { more } else { 0 });
        self.state.substituted(self.state.connected(self.license), balance).0
    }

    /// The denial of a request that takes `more` from the pools, without the number of free licenses.
    pub fn denial(&self, more: u64) -> Option<Denial> {
        if more == 0 {
            return None;
        }
        let Self { state, instance, license, .. } = *self;
        let before = self.loans(0);
        let after = self.loans(more);
        let held = |id, target: &RuleTarget| (self.held)(id, target) + if id == license { more } else { 0 };
        state.connected(license).iter().find_map(|&lender| {
            let lent =
                |loans: &[Loan]| loans.iter().filter(|loan| loan.from == lender).map(|loan| loan.count).sum::<u64>();
            let exceeded = state.caps(instance, lender).find(|(target, cap)| {
                let loans = after.iter().filter(|loan| loan.from == lender);
                let substitutes: u64 = loans.map(|loan| loan.count.min(held(loan.to, target))).sum();
                substitutes > 0 && held(lender, target) + substitutes > cap.count
            });
            if lender == license {
                return exceeded.map(|(_, cap)| Denial::UserCapped { cap: cap.count });
            }
            let is_taken =
                lent(&after) > lent(&before) && after.iter().any(|loan| (loan.from, loan.to) == (lender, license));
            let is_forbidden = is_taken && (exceeded.is_some() || state.barring_rule(instance, lender).is_some());
            is_forbidden.then_some(Denial::Unavailable { free: 0, cause: Cause::Substitute(lender) })
        })
    }

    /// How many of `most` the rules allow.
    pub fn room(&self, most: u64) -> u64 {
        if self.denial(most).is_none() { most } else { highest(most, |more| self.denial(more).is_none()) }
    }
}

impl State {
    /// Whether a [`Substitution`] can deny a request for a license.
    pub(crate) fn has_substitute_rules(&self, va: VirtualAccountId, license: LicenseId) -> bool {
        overridable!(self, has_substitute_rules());
        self.connected(license).iter().any(|id| self.rules(va, *id).is_some())
    }

    /// A license, and the substitutes that cover it once an instance has `count`.
    pub(crate) fn supplying(
        &self,
        instance: &Instance,
        license: LicenseId,
        count: u64,
    ) -> impl Iterator<Item = LicenseId> + use<> {
        let mut loans = Vec::new();
        if self.has_substitute_rules(instance.va, license) {
            let more = self.lacking(instance, license, count);
            let balance = |id| {
                let own = self.pool(instance.va, id).map_or(0, |pool| self.most_usable(pool)).cast_signed();
                own.saturating_sub_unsigned(self.in_use(instance.va, id) + if id == license { more } else { 0 })
            };
            loans = self.substituted(self.connected(license), balance).0;
        }
        [license].into_iter().chain(loans.into_iter().filter(move |loan| loan.to == license).map(|loan| loan.from))
    }
}
