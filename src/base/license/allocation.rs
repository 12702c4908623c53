//! Allocation rules: who may have a license, how many, and what is kept for whom. `docs/allocation.md` states them.
//!
//! A request looks up the rules of its own user, label and groups, so its cost does not grow with the number of rules.

mod groups;
mod reservations;

pub(super) use groups::{Memberships, fold};
pub(super) use reservations::{Reservations, Reserved, Unused};

use super::*;
use smallvec::SmallVec;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A license in a virtual account.
pub(super) type PoolKey = (VirtualAccountId, LicenseId);

/// The user, the label and the groups of a product, sorted.
pub(super) type Targets = SmallVec<[RuleTarget; 6]>;

/// How many rules a denial names.
const NAMED_RULES: usize = 3;

/// The index of the rules of one pool.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PoolRules {
    /// One map for each [`RuleKind`].
    by_kind: [BTreeMap<RuleTarget, Arc<AllocationRule>>; 4],
    seat_rules: SeatRules,
    /// Whether a rule depends on the user, and on the label.
    pub names_users: bool,
    pub names_labels: bool,
}

impl PoolRules {
    /// Reads the table of either data version. `None` if the pool has no rules.
    pub fn read(state: &State, (va, license): PoolKey) -> Option<Self> {
        let legacy = state.seat_rules.get(&(va, license)).into_iter().flat_map(|rules| &rules.counts);
        let legacy = legacy.map(|((rule, name), count)| {
            let (kind, target) = rule.generalized(name);
            Arc::new(AllocationRule { va, license, kind, target, name: name.clone(), count: *count })
        });
        let stored = state.allocation_rules.range((va, license, RuleKind::Reserve, RuleTarget::FIRST)..);
        let stored = stored.map(|(_, rule)| rule.clone()).take_while(|rule| (rule.va, rule.license) == (va, license));
        let seat_rules = SeatRules { va, license, counts: BTreeMap::new() };
        let mut rules = Self { by_kind: Default::default(), seat_rules, names_users: false, names_labels: false };
        for rule in legacy.chain(stored) {
            match rule.target {
                RuleTarget::Label(_) => rules.names_labels = true,
                RuleTarget::User(_) | RuleTarget::Group(_) => rules.names_users = true,
            }
            rules.seat_rules.counts.extend(rule.seat_rule().map(|kind| ((kind, rule.name.clone()), rule.count)));
            rules.by_kind[rule.kind as usize].insert(rule.target.clone(), rule);
        }
        (rules.names_users || rules.names_labels).then_some(rules)
    }

    pub fn all(&self) -> impl Iterator<Item = &AllocationRule> {
        self.by_kind.iter().flat_map(BTreeMap::values).map(|rule| &**rule)
    }

    pub fn of(&self, kind: RuleKind) -> impl Iterator<Item = &AllocationRule> {
        self.by_kind[kind as usize].values().map(|rule| &**rule)
    }

    pub fn get(&self, kind: RuleKind, target: &RuleTarget) -> Option<&AllocationRule> {
        self.by_kind[kind as usize].get(target).map(|rule| &**rule)
    }

    pub fn matching(&self, kind: RuleKind, instance: &Instance) -> impl Iterator<Item = &AllocationRule> {
        instance.targets().filter_map(move |target| self.get(kind, &target))
    }

    pub fn reserved(&self) -> Reserved {
        Arc::new(self.of(RuleKind::Reserve).map(|rule| (rule.target.clone(), rule.count)).collect())
    }

    fn user_cap(&self, user: &RuleTarget) -> Option<&AllocationRule> {
        self.get(RuleKind::Cap, user).or_else(|| self.get(RuleKind::Cap, &RuleTarget::EACH_USER))
    }
}

impl State {
    /// The rules of a virtual account, by license and kind.
    pub fn allocation_rules(&self, va: VirtualAccountId) -> impl Iterator<Item = &AllocationRule> {
        self.rules_in(va).flat_map(PoolRules::all)
    }

    /// Only its reservations for labels and caps for users.
    pub fn seat_rules(&self, va: VirtualAccountId) -> impl Iterator<Item = &SeatRules> {
        self.rules_in(va).map(|rules| &rules.seat_rules).filter(|rules| !rules.counts.is_empty())
    }

    /// How many the products of a rule's target have together.
    #[must_use]
    pub fn held_under(&self, rule: &AllocationRule) -> u64 {
        self.index.holders.sum((rule.va, rule.license), &rule.target)
    }

    /// How many the products with this user or label have together.
    #[must_use]
    pub fn held(&self, va: VirtualAccountId, license: LicenseId, rule: SeatRule, name: &str) -> u64 {
        self.index.holders.sum((va, license), &self.folded(&rule.generalized(name).1))
    }

    pub(super) fn folded(&self, target: &RuleTarget) -> RuleTarget {
        match target {
            RuleTarget::User(name) if self.has_allocation() => RuleTarget::User(fold(name).into()),
            other => other.clone(),
        }
    }

    pub(super) fn target_name<'a>(&'a self, target: &'a RuleTarget) -> &'a str {
        match target {
            RuleTarget::User(name) | RuleTarget::Label(name) => name,
            RuleTarget::Group(id) => self.allocation_group(*id).map_or("", |group| &group.name),
        }
    }

    fn rules_in(&self, va: VirtualAccountId) -> impl Iterator<Item = &PoolRules> {
        self.index.rules.range((va, LicenseId(0))..=(va, LicenseId(u64::MAX))).map(|(_, rules)| &**rules)
    }

    pub(super) fn rules(&self, va: VirtualAccountId, license: LicenseId) -> Option<&PoolRules> {
        self.index.rules.get(&(va, license)).map(|rules| &**rules)
    }

    /// Whether a deny rule matches, or the license has allow rules and none matches.
    pub(super) fn is_excluded(&self, instance: &Instance, license: LicenseId) -> bool {
        self.rules(instance.va, license).is_some_and(|rules| {
            let matches = |kind| rules.matching(kind, instance).next().is_some();
            matches(RuleKind::Deny) || (rules.of(RuleKind::Allow).next().is_some() && !matches(RuleKind::Allow))
        })
    }

    /// The cap of the instance's user. Without a user, the cap for each user.
    pub(super) fn cap(&self, instance: &Instance, license: LicenseId) -> Option<u64> {
        Some(self.rules(instance.va, license)?.user_cap(&RuleTarget::User(instance.user_key().into()))?.count)
    }

    /// A rule that a request would escape because it has no user. A device needs none unless each user has a cap.
    pub(super) fn rule_needing_user(&self, instance: &Instance, license: LicenseId) -> Option<&AllocationRule> {
        let rules = self.rules(instance.va, license)?;
        let has_fixed_group = instance.holder.as_ref().is_some_and(|holder| holder.fixed_group.is_some());
        let is_for_users = |rule: &&AllocationRule| match rule.target {
            RuleTarget::User(_) => true,
            RuleTarget::Group(id) => {
                !has_fixed_group && self.group_members(id).next().is_some_and(|first| first.kind == MemberKind::User)
            }
            RuleTarget::Label(_) => false,
        };
        let each_user = rules.get(RuleKind::Cap, &RuleTarget::EACH_USER);
        if !instance.ephemeral || !self.has_allocation() {
            return each_user;
        }
        each_user.or_else(|| rules.of(RuleKind::Deny).chain(rules.of(RuleKind::Cap)).find(is_for_users))
    }

    /// All caps that apply to an instance, each with the target whose products it counts.
    pub(super) fn caps(
        &self,
        instance: &Instance,
        license: LicenseId,
    ) -> impl Iterator<Item = (RuleTarget, &AllocationRule)> {
        self.rules(instance.va, license).into_iter().flat_map(move |rules| {
            instance.targets().filter_map(move |target| {
                let rule = match target {
                    RuleTarget::User(_) => rules.user_cap(&target),
                    RuleTarget::Label(_) | RuleTarget::Group(_) => rules.get(RuleKind::Cap, &target),
                };
                Some((target, rule?))
            })
        })
    }

    /// The lowest cap that this count would exceed.
    pub(super) fn exceeded_cap(&self, instance: &Instance, license: LicenseId, count: u64) -> Option<&AllocationRule> {
        let held_by_others = |target: &RuleTarget| {
            let stored = self.instance(instance.id).filter(|stored| stored.targets().any(|own| own == *target));
            self.index.holders.sum((instance.va, license), target) - stored.map_or(0, |stored| stored.count(license))
        };
        let exceeded =
            self.caps(instance, license).filter(|(target, rule)| held_by_others(target) + count > rule.count);
        exceeded.map(|(_, rule)| rule).min_by_key(|rule| rule.count)
    }

    /// The rule behind a denial, as text. `None` if no rule of an administrator has decided.
    pub(super) fn deciding_rule(&self, instance: &Instance, denied: &RefusedLicense) -> Option<String> {
        let license = self.license_by_tag(self.virtual_account(instance.va)?.account, &denied.tag)?;
        let rules = self.rules(instance.va, license.id);
        let reservations = || {
            let pools = [license.id].into_iter().chain(self.lenders(license.id));
            let all = pools.filter_map(|id| self.rules(instance.va, id)).flat_map(|rules| rules.of(RuleKind::Reserve));
            let mut others: Vec<_> = all.filter(|rule| instance.targets().all(|own| own != rule.target)).collect();
            let first_idle = others.iter().position(|rule| self.held_under(rule) < rule.count);
            others.rotate_left(first_idle.unwrap_or(0));
            listed(others.into_iter())
        };
        match denied.reason {
            Denial::ByRule => listed(rules?.matching(RuleKind::Deny, instance))
                .or_else(|| Some(format!("only {}", listed(rules?.of(RuleKind::Allow))?))),
            Denial::UserCapped { .. } => Some(self.exceeded_cap(instance, license.id, denied.count)?.to_string()),
            Denial::UserMissing => Some(self.rule_needing_user(instance, license.id)?.to_string()),
            Denial::Unavailable { cause: Cause::Reserved, .. } => reservations(),
            Denial::Unavailable { cause: Cause::NeverEnough, .. } => self
                .pool(instance.va, license.id)
                .filter(|pool| pool.purchased >= denied.count)
                .and_then(|_| reservations()),
            Denial::Unavailable { cause: Cause::GraceOver | Cause::Overage, .. } => None,
            reason if reason.is_shortage() && license.over_use() != license.policy.over_use => {
                Some(format!("overage limit ({})", license.overage_limit))
            }
            _ => None,
        }
    }
}

fn listed<'a>(mut rules: impl Iterator<Item = &'a AllocationRule>) -> Option<String> {
    let mut texts: Vec<_> = rules.by_ref().take(NAMED_RULES).map(ToString::to_string).collect();
    texts.extend(rules.next().map(|_| "and others".to_owned()));
    (!texts.is_empty()).then(|| texts.join(", "))
}
