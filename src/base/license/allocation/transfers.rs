//! What a transfer of licenses means for the rules, which stay in their virtual account.

use super::{AllocationRule, RuleKind, listed};
use crate::accounts::VirtualAccount;
use crate::basics::{LicenseId, VirtualAccountId};
use crate::state::State;
use std::collections::BTreeSet;

impl State {
    /// Sentences about the rules of a license, for the state after a transfer.
    #[must_use]
    pub fn transfer_warnings(&self, license: LicenseId, [from, to]: [&VirtualAccount; 2]) -> Vec<String> {
        let in_force = |va: VirtualAccountId| {
            self.rules(va, license).into_iter().flat_map(|rules| RuleKind::all().flat_map(move |kind| rules.of(kind)))
        };
        let tag = self.rule_tag(license);
        let mut warnings = Vec::new();
        let reservations = listed(in_force(from.id).filter(|rule| rule.kind == RuleKind::Reserve));
        if let Some(((reserved, purchased), rules)) = self.overbooking(from.id, license).zip(reservations) {
            warnings
                .push(format!("{} is left with {purchased} of {tag}, but reserves {reserved} ({rules}).", from.name));
        }
        let content = |rule: &AllocationRule| (rule.kind, rule.named_target(), rule.count);
        let at_target: BTreeSet<_> = in_force(to.id).map(content).collect();
        let is_left = |rule: &&AllocationRule| rule.kind != RuleKind::Reserve && !at_target.contains(&content(rule));
        warnings.extend(listed(in_force(from.id).filter(is_left)).map(|rules| {
            format!("These rules for {tag} stay in {}, and do not apply in {}: {rules}.", from.name, to.name)
        }));
        warnings
    }

    /// The reserved and the purchased quantity, if more are reserved.
    pub(crate) fn overbooking(&self, va: VirtualAccountId, license: LicenseId) -> Option<(u64, u64)> {
        let reserved = self.stored_rules((va, license))?.reserved_total;
        let purchased = self.pool(va, license).map_or(0, |pool| pool.purchased);
        (reserved > purchased).then_some((reserved, purchased))
    }
}
