//! The rules that data version 12 has replaced.

use crate::allocation::{AllocationRule, MemberKind, RuleKind, RuleTarget};
use crate::basics::{LicenseId, Millis};
use crate::products::Instance;
use crate::state::State;
use crate::synchronization::Schedule;
use crate::terms::License;

/// In the night to Sunday.
pub const DEFAULT_SCHEDULE: Schedule = Schedule::Weekly { weekday: 6, minute: 120 };

/// Overage that begins during the grace period of the last term outlasts it, unless that term has less grace than the
/// policy gives.
pub fn stop_after(state: &State, license: &License, since: Millis) -> Millis {
    let stop = since.plus(license.policy.grace());
    if state.group(&license.id).iter().all(|id| state.license(*id).is_none_or(|license| license.ends.is_empty())) {
        return stop;
    }
    let shortened = state.account_lapse(license).filter(|last| last.stop < last.end.plus(license.policy.grace()));
    shortened.map_or(stop, |last| last.stop.min(stop))
}

/// Only a job needs a user, unless each user has a cap.
pub fn rule_needing_user<'a>(state: &'a State, instance: &Instance, license: LicenseId) -> Option<&'a AllocationRule> {
    let rules = state.rules(instance.va, license)?;
    let each_user = rules.get(RuleKind::Cap, &RuleTarget::EACH_USER);
    if !state.has_allocation() || !instance.ephemeral {
        return each_user;
    }
    let has_fixed_group = instance.holder.as_ref().is_some_and(|holder| holder.fixed_group.is_some());
    let is_for_users = |rule: &&AllocationRule| match rule.target {
        RuleTarget::User(_) => true,
        RuleTarget::Group(id) => {
            !has_fixed_group && state.group_members(id).next().is_some_and(|first| first.kind == MemberKind::User)
        }
        RuleTarget::Label(_) | RuleTarget::Everyone => false,
    };
    each_user.or_else(|| rules.of(RuleKind::Deny).chain(rules.of(RuleKind::Cap)).find(is_for_users))
}
