//! What the rules of a pool leave to one user, and whom a first allow rule excludes.

use super::Inquiry;
use crate::allocation::{AllocationRule, MemberKind, RuleKind, RuleTarget};
use crate::basics::{LicenseId, Millis, VirtualAccountId};
use crate::products::Instance;
use crate::state::State;
use crate::tokens::Token;
use std::collections::BTreeSet;
use std::sync::Arc;

/// How many days back somebody counts as a user of a license.
const RECENT_DAYS: u64 = 30;

/// The rule that limits a user most.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Allowance {
    /// 0 if the user is denied the license.
    pub limit: u64,
    /// By all who share the limit.
    pub in_use: u64,
    pub rule: String,
}

impl State {
    /// A product that does not exist, as the rules would see it.
    #[must_use]
    pub fn imagined(&self, va: VirtualAccountId, inquiry: &Inquiry) -> Instance {
        let token = inquiry.token.and_then(|id| self.token(id));
        let mut instance = Instance {
            va,
            host_name: (!inquiry.host.is_empty()).then(|| inquiry.host.as_str().into()),
            export_controlled: token.is_none_or(|token| token.export_controlled),
            ephemeral: token.is_some_and(|token| token.ephemeral),
            ..Instance::default()
        };
        let mut holder = token.and_then(Token::holder).map(Arc::unwrap_or_clone).unwrap_or_default();
        if !holder.has_fixed_user {
            holder.user.clone_from(&inquiry.user);
        }
        holder.label.clone_from(&inquiry.label);
        holder.address.clone_from(&inquiry.address);
        instance.holder = self.identified(&instance, holder).map(Arc::new);
        instance
    }

    /// `None` if no rule limits the user, label and groups of an instance.
    #[must_use]
    pub fn allowance(&self, instance: &Instance, license: LicenseId) -> Option<Allowance> {
        if let Some(rule) = self.barring_rule(instance, license) {
            return Some(Allowance { limit: 0, in_use: 0, rule });
        }
        let caps = self.caps(instance, license).map(|(target, rule)| Allowance {
            limit: rule.count,
            in_use: self.index.holders.sum((instance.va, license), &target),
            rule: rule.to_string(),
        });
        caps.min_by_key(|cap| cap.limit.saturating_sub(cap.in_use))
    }

    /// The holders, waiters and recent users who lose a license by a new rule of `after`. `None` unless that is the
    /// first allow rule of its license. This reads all product instances of the virtual account.
    #[must_use]
    pub fn excluded_by_first_allow(&self, after: &Self, rule: &AllocationRule) -> Option<BTreeSet<String>> {
        let has_allow = self.rules(rule.va, rule.license).is_some_and(|rules| rules.has(RuleKind::Allow));
        if rule.kind != RuleKind::Allow || has_allow {
            return None;
        }
        let loses =
            |instance: &Instance, license| after.is_excluded(instance, license) && !self.is_excluded(instance, license);
        let mut names = BTreeSet::new();
        for instance in self.instances_of(rule.va, None) {
            let awaited = self.waiter(instance.id).into_iter().flat_map(|waiter| &waiter.counts);
            if instance.usage.iter().chain(awaited).any(|(license, _)| loses(instance, *license)) {
                let user = instance.user_key();
                names.insert(if user.is_empty() { instance.name() } else { user.to_owned() });
            }
        }
        // The sums of past use have no hosts, by which such a group might admit them.
        if let RuleTarget::Group(group) = rule.target
            && self.member_kinds(group).iter().any(|kind| *kind != MemberKind::User)
        {
            return Some(names);
        }
        let sums = self.seat_use((self.now().0 / Millis::DAY).saturating_sub(RECENT_DAYS));
        let recent: BTreeSet<_> = sums.filter(|sum| sum.va == rule.va).map(|sum| (&sum.names, sum.license)).collect();
        for ((user, label), license) in recent {
            let inquiry = Inquiry { user: user.clone(), label: label.clone(), ..Inquiry::default() };
            if !["", "*"].contains(&user.as_str()) && loses(&self.imagined(rule.va, &inquiry), license) {
                names.insert(user.clone());
            }
        }
        Some(names)
    }
}
