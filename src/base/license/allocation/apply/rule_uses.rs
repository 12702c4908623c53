//! Records which rules apply to products, and which ones products bypass.

use crate::allocation::limits::RULE_USE_INTERVAL;
use crate::allocation::{AllocationRule, Bypass, MemberKind, Occasion, RuleUse};
use crate::basics::{LicenseId, Millis, RefusedLicense};
use crate::products::{Instance, Sender};
use crate::state::Apply;

/// A rule that a request for a license bypasses if it is granted.
pub(crate) struct PendingBypass {
    license: LicenseId,
    missing: MemberKind,
    rule: AllocationRule,
}

impl Apply<'_> {
    /// Notes the rules that apply to what a request adds or borrows.
    pub fn note_matches(
        &mut self,
        instance: &Instance,
        wanted: &[(LicenseId, u64)],
        sender: &Sender,
    ) -> Vec<PendingBypass> {
        let mut bypasses = Vec::new();
        if self.state.index.rules.is_empty() {
            return bypasses;
        }
        let state = &*self.state;
        let borrowing = sender.borrow_days.map(|_| Occasion::Borrowing);
        let mut matched = Vec::new();
        for &(license, count) in wanted.iter().filter(|(id, count)| borrowing.is_some() || *count > instance.count(*id))
        {
            for rules in state.supplying(instance, license, count).filter_map(|id| state.rules(instance.va, id)) {
                for occasion in [Occasion::Request].into_iter().chain(borrowing) {
                    rules.each_applying(occasion, instance, |rule| {
                        if self.is_outdated(state.last_match(rule)) {
                            matched.push(rule.clone());
                        }
                    });
                    if let Some((missing, rule)) = rules.bypassed(occasion, instance)
                        && self.is_outdated(self.last_bypass(rule))
                    {
                        bypasses.push(PendingBypass { license, missing, rule: rule.clone() });
                    }
                }
            }
        }
        matched.iter().for_each(|rule| self.note_match(rule));
        bypasses
    }

    pub fn note_match(&mut self, rule: &AllocationRule) {
        self.rule_use(rule).matched = Some(self.now);
    }

    pub fn note_bypasses(&mut self, instance: &Instance, bypasses: Vec<PendingBypass>, refused: &[RefusedLicense]) {
        for PendingBypass { license, missing, rule } in bypasses {
            if refused.iter().all(|denied| denied.tag != self.state.rule_tag(license)) {
                self.rule_use(&rule).bypass = Some(Bypass { at: self.now, license, product: instance.name(), missing });
            }
        }
    }

    fn last_bypass(&self, rule: &AllocationRule) -> Option<Millis> {
        Some(self.state.rule_uses.get(&rule.key())?.bypass.as_ref()?.at)
    }

    fn is_outdated(&self, stored: Option<Millis>) -> bool {
        stored.is_none_or(|at| at.plus(RULE_USE_INTERVAL) <= self.now)
    }

    fn rule_use(&mut self, rule: &AllocationRule) -> &mut RuleUse {
        let (va, license, kind, target) = rule.key();
        let unused = || RuleUse { va, license, kind, target, matched: None, bypass: None };
        self.state.rule_uses.edit_or(rule.key(), unused, self.changes)
    }
}
