//! The administrator's limits on borrowing. Nobody can free a borrowed seat, so a holder must pass all rules again.

use super::{AllocationRule, Occasion, RuleKind, RuleTarget};
use crate::basics::LicenseId;
use crate::products::Instance;
use crate::state::{State, overridable};
use crate::terms::License;

impl State {
    /// The rule that keeps an instance from borrowing `count`, as text.
    pub(crate) fn rule_against_borrowing(&self, instance: &Instance, license: &License, count: u64) -> Option<String> {
        overridable!(self, rule_against_borrowing());
        let named =
            |id, rule: String| if id == license.id { rule } else { format!("{rule} (\"{}\")", self.rule_tag(id)) };
        let excluding = |id| {
            let rules = self.rules(instance.va, id)?;
            self.barring_rule(instance, id).or_else(|| rules.excluding(Occasion::Borrowing, instance))
        };
        self.supplying(instance, license.id, count)
            .find_map(|id| Some(named(id, excluding(id)?)))
            .or_else(|| self.broken_keep(instance, license.id, count).map(|(id, rule)| named(id, rule.to_string())))
            .or_else(|| self.exceeded_cap(instance, license.id, count).map(ToString::to_string))
            .or_else(|| self.occupied_reservations(instance, license))
    }

    /// The longest borrowing period that the rules allow a holder, in milliseconds.
    pub(crate) fn borrowing_limit(&self, instance: &Instance, license: LicenseId) -> Option<u64> {
        let pools = self.supplying(instance, license, instance.count(license));
        let rules = pools.filter_map(|id| self.rules(instance.va, id)?.period(RuleKind::MaxBorrow, instance));
        rules.map(|rule| rule.count.saturating_mul(1_000)).min()
    }

    /// A license of which too few would stay, counting its substitutes, if an instance borrowed `count` of `license`
    /// and all else that it has.
    fn broken_keep(&self, instance: &Instance, license: LicenseId, count: u64) -> Option<(LicenseId, &AllocationRule)> {
        let not_borrowed = |id| {
            let own = if id == license { count } else { instance.count(id) };
            let borrowed = self.index.holdings.borrowed_with(self.instance(instance.id), instance, id, own);
            self.pool(instance.va, id).map_or(0, |pool| pool.purchased).cast_signed().saturating_sub_unsigned(borrowed)
        };
        let group = self.group(&license);
        group.iter().find_map(|&kept| {
            let rule = self.rules(instance.va, kept)?.get(RuleKind::Keep, &RuleTarget::Everyone)?;
            let sources = [vec![kept], self.lenders(kept)].concat();
            let (_, left) = self.substituted(group, not_borrowed);
            let staying: u64 = sources.iter().map(|id| left[id].max(0).unsigned_abs()).sum();
            let is_drained = self.supplying(instance, license, count).any(|id| sources.contains(&id));
            (is_drained && staying < rule.count).then_some((kept, rule))
        })
    }

    /// The reservations that lack the seats which an instance took before they were made, as text.
    pub(crate) fn occupied_reservations(&self, instance: &Instance, license: &License) -> Option<String> {
        // Without a lease, it does not come back anyway.
        if license.policy.lease_seconds == 0 {
            return None;
        }
        let held = self.instance(instance.id)?.count(license.id).min(instance.count(license.id));
        let held = self.adds(instance, license.id, held);
        let others = instance.usage.iter().copied().filter(|(id, _)| *id != license.id);
        let released = Instance { usage: others.collect(), ..instance.clone() };
        let free = self.free(instance.va, license.id)? + self.adds(instance, license.id, instance.count(license.id));
        if self.unreserved(&released, license, free) >= held {
            return None;
        }
        self.reservations_of_others(instance, license.id)
    }
}
