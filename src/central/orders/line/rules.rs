//! The rules that a line has sold.

use crate::catalog::Rule;
use documents::LicenseTerms;
use license::Policy;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LineRules {
    /// Only these parts of `policy` count.
    pub named: BTreeSet<Rule>,
    pub policy: Policy,
}

/// `policy` with one rule as in `from`.
pub(crate) fn with_rule(policy: Policy, rule: Rule, from: &Policy) -> Policy {
    let [mut to, from] = [policy, from.clone()].map(|policy| LicenseTerms { policy, ..LicenseTerms::default() });
    rule.copy(&from, &mut to);
    to.policy
}

impl LineRules {
    /// Returns those of `rules` that it had.
    pub(super) fn remove(&mut self, rules: &BTreeSet<Rule>) -> Vec<Rule> {
        self.named.extract_if(.., |rule| rules.contains(rule)).collect()
    }

    pub fn applied_to(&self, policy: Policy) -> Policy {
        self.named.iter().fold(policy, |policy, rule| with_rule(policy, *rule, &self.policy))
    }

    pub fn in_words(&self) -> Vec<String> {
        let words = |&rule: &Rule| match with_rule(Policy::default(), rule, &self.policy).in_words() {
            // Without the lease, this rule would read like the default.
            _ if rule == Rule::CountedBy && self.policy.is_counted_by_run() => vec!["counted by: run".to_owned()],
            words if words.is_empty() => vec![format!("{}: default", rule.in_words())],
            words => words,
        };
        self.named.iter().flat_map(words).collect()
    }
}
