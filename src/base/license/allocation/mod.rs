//! Allocation rules: who may have a license, how many, and what is kept for whom. `docs/allocation.md` states them.
//!
//! A request looks up the rules of its own user, label and groups, and `holders.rs` keeps the sums for each of these.
//! So the cost of a request grows neither with the number of rules nor with the number of holders.

mod apply;
mod borrowing;
mod changes;
mod groups;
mod holders;
mod identity;
mod limits;
mod lookup;
mod machines;
mod records;
mod reservations;
mod substitutes;
mod transfers;
mod warnings;

pub use changes::{Members, NamedRule, RuleChanges, RuleDifference};
pub(crate) use groups::Memberships;
pub use holders::differences;
pub(crate) use holders::{Holders, adjust};
pub(crate) use identity::{Domains, fold};
pub use limits::MEMBERS_PER_COMMAND;
pub(crate) use lookup::PoolRules;
pub use machines::InstanceMachine;
pub(crate) use records::Occasion;
pub use records::{
    AllocationGroup, AllocationRule, Bypass, GroupMember, MemberKind, NamedTarget, Regrouping, RuleKind, RuleRevision,
    RuleTarget, RuleUse, RuleValue, SeatRule, SeatRules,
};
pub(crate) use reservations::{Reservations, Reserved, Unused};
pub(crate) use substitutes::Substitution;

use crate::basics::{AccountId, Cause, Denial, LicenseId, Millis, PoolKey, RefusedLicense, VirtualAccountId};
use crate::frozen::version_11;
use crate::products::Instance;
use crate::state::State;
use lookup::Exclusion;
use smallvec::SmallVec;

/// The user, the label and the groups of a product, sorted.
pub(crate) type Targets = SmallVec<RuleTarget, 6>;

/// How many rules a denial names.
const NAMED_RULES: usize = 3;

impl State {
    /// The rules of a virtual account, by license and kind.
    pub fn allocation_rules(&self, va: VirtualAccountId) -> impl Iterator<Item = &AllocationRule> {
        self.rules_in(va).flat_map(PoolRules::all)
    }

    /// The rule with this key, in any spelling of a user.
    #[must_use]
    pub fn allocation_rule(&self, pool: PoolKey, kind: RuleKind, target: &RuleTarget) -> Option<&AllocationRule> {
        self.stored_rules(pool)?.get(kind, &self.folded(target))
    }

    /// The tag of a rule's license, or `*`.
    #[must_use]
    pub fn rule_tag(&self, license: LicenseId) -> &str {
        if license == LicenseId::ALL { "*" } else { self.license(license).map_or("", |license| &license.tag) }
    }

    /// When a rule last applied to a product.
    #[must_use]
    pub fn last_match(&self, rule: &AllocationRule) -> Option<Millis> {
        self.rule_uses.get(&rule.key())?.matched
    }

    /// Rises with each change of an account's groups, rules and overage limits.
    #[must_use]
    pub fn rule_revision(&self, account: AccountId) -> u64 {
        self.rule_revisions.get(&account).map_or(0, |revision| revision.number)
    }

    /// How many the products of a rule's target have together. A reservation counts a shared license once.
    #[must_use]
    pub fn held_under(&self, rule: &AllocationRule) -> u64 {
        let pool = (rule.va, rule.license);
        match self.index.holders.reservations(pool) {
            Some(reservations)
                if rule.kind == RuleKind::Reserve && reservations.reserved.contains_key(&rule.target) =>
            {
                reservations.used_by(&rule.target)
            }
            _ => self.index.holders.sum(pool, &rule.target),
        }
    }

    /// How many the products with this user or label have together.
    #[must_use]
    pub fn held(&self, va: VirtualAccountId, license: LicenseId, rule: SeatRule, name: &str) -> u64 {
        self.index.holders.sum((va, license), &self.folded(&rule.generalized(name).1))
    }

    pub(crate) fn folded(&self, target: &RuleTarget) -> RuleTarget {
        match target {
            RuleTarget::User(name) => RuleTarget::User(self.user_key(name).into()),
            other => other.clone(),
        }
    }

    pub(crate) fn target_name<'a>(&'a self, target: &'a RuleTarget) -> &'a str {
        match target {
            RuleTarget::User(name) | RuleTarget::Label(name) => name,
            RuleTarget::Group(id) => self.allocation_group(*id).map_or("", |group| &group.name),
            RuleTarget::Everyone => "",
        }
    }

    fn rules_in(&self, va: VirtualAccountId) -> impl Iterator<Item = &PoolRules> {
        self.index.rules.range((va, LicenseId(0))..=(va, LicenseId(u64::MAX))).map(|(_, rules)| &**rules)
    }

    pub(crate) fn is_excluded(&self, instance: &Instance, license: LicenseId) -> bool {
        self.rules(instance.va, license).is_some_and(|rules| rules.exclusion(Occasion::Request, instance).is_some())
    }

    /// Whether only an allow rule is missing, and the administrator may be about to add it.
    pub(crate) fn may_soon_be_allowed(&self, instance: &Instance, license: LicenseId, now: Millis) -> bool {
        let exclusion = self.rules(instance.va, license).and_then(|rules| rules.exclusion(Occasion::Request, instance));
        let revision = self.license(license).and_then(|license| self.rule_revisions.get(&license.account));
        matches!(exclusion, Some(Exclusion::NotAllowed(_))) && revision.is_some_and(|revision| now < revision.settles)
    }

    /// A deny rule or a cap that a request would escape because it has no user.
    pub(crate) fn rule_needing_user(&self, instance: &Instance, license: LicenseId) -> Option<&AllocationRule> {
        if !self.is_upgraded() {
            return version_11::rule_needing_user(self, instance, license);
        }
        self.rules(instance.va, license)?.requiring(MemberKind::User, Occasion::Request, instance)
    }

    /// All caps that apply to an instance, each with the target whose products it counts.
    pub(crate) fn caps(
        &self,
        instance: &Instance,
        license: LicenseId,
    ) -> impl Iterator<Item = (RuleTarget, &AllocationRule)> {
        self.rules(instance.va, license).into_iter().flat_map(move |rules| {
            instance.targets().filter_map(move |target| {
                let rule = rules.cap(&target)?;
                Some((target, rule))
            })
        })
    }

    /// How many the products of a target hold, without the instance.
    pub(crate) fn held_by_others(&self, instance: &Instance, license: LicenseId, target: &RuleTarget) -> u64 {
        let stored = self.instance(instance.id).filter(|stored| stored.targets().any(|own| own == *target));
        self.index.holders.sum((instance.va, license), target) - stored.map_or(0, |stored| stored.count(license))
    }

    /// The reservations that keep a license and its substitutes from an instance, as text.
    pub(crate) fn reservations_of_others(&self, instance: &Instance, license: LicenseId) -> Option<String> {
        let pools = [license].into_iter().chain(self.lenders(license));
        let all = pools.filter_map(|id| self.rules(instance.va, id)).flat_map(|rules| rules.of(RuleKind::Reserve));
        let mut others: Vec<_> = all.filter(|rule| instance.targets().all(|own| own != rule.target)).collect();
        let first_idle = others.iter().position(|rule| self.held_under(rule) < rule.count);
        others.rotate_left(first_idle.unwrap_or(0));
        listed(others.into_iter())
    }

    /// The rule that denies an instance any of a license, as text.
    pub(crate) fn barring_rule(&self, instance: &Instance, license: LicenseId) -> Option<String> {
        let excluding = self.rules(instance.va, license)?.excluding(Occasion::Request, instance);
        if excluding.is_none() && instance.user_key().is_empty() {
            return self.rule_needing_user(instance, license).map(ToString::to_string);
        }
        excluding
    }

    /// The lowest cap that this count would exceed.
    pub(crate) fn exceeded_cap(&self, instance: &Instance, license: LicenseId, count: u64) -> Option<&AllocationRule> {
        let caps = self.caps(instance, license);
        let exceeded =
            caps.filter(|(target, rule)| self.held_by_others(instance, license, target) + count > rule.count);
        exceeded.map(|(_, rule)| rule).min_by_key(|rule| rule.count)
    }

    /// The rule behind a denial, as text. `None` if no rule of an administrator has decided.
    pub(crate) fn deciding_rule(&self, instance: &Instance, denied: &RefusedLicense) -> Option<String> {
        let license = self.license_by_tag(self.virtual_account(instance.va)?.account, &denied.tag)?;
        let reservations = || self.reservations_of_others(instance, license.id);
        let caps = |license| self.caps(instance, license).map(|(_, rule)| rule);
        match denied.reason {
            Denial::ByRule => self.rules(instance.va, license.id)?.excluding(Occasion::Request, instance),
            Denial::BorrowingByRule => self.rule_against_borrowing(instance, license, denied.count),
            Denial::Unavailable { cause: Cause::Substitute(lender), .. } => {
                let rule = self.barring_rule(instance, lender).or_else(|| listed(caps(lender)))?;
                Some(format!("{rule} (\"{}\")", self.rule_tag(lender)))
            }
            Denial::UserCapped { cap } => self.deciding_cap(instance, license.id, denied.count, cap),
            Denial::Queued { .. } => {
                if let Some(cap) = self.exceeded_cap(instance, license.id, denied.count) {
                    return Some(cap.to_string());
                }
                let free = self.free(instance.va, license.id)?;
                let lacking = denied.count.saturating_sub(instance.count(license.id));
                if lacking <= free && self.unreserved(instance, license, free) < lacking {
                    reservations()
                } else {
                    None
                }
            }
            Denial::UserMissing => Some(self.rule_needing_user(instance, license.id)?.to_string()),
            Denial::Unavailable { cause: Cause::Reserved, .. } => reservations(),
            Denial::Unavailable { cause: Cause::NeverEnough, .. } => self
                .pool(instance.va, license.id)
                .filter(|pool| pool.purchased >= denied.count)
                .and_then(|_| reservations()),
            Denial::Unavailable { cause: Cause::GraceOver | Cause::Suspended | Cause::Overage, .. } => None,
            reason if reason.is_shortage() && license.over_use() != license.policy.over_use => {
                Some(format!("overage limit ({})", license.overage_limit))
            }
            _ => None,
        }
    }

    fn deciding_cap(&self, instance: &Instance, license: LicenseId, count: u64, cap: u64) -> Option<String> {
        let exceeded = self.exceeded_cap(instance, license, count).map(ToString::to_string);
        if exceeded.is_some() {
            return exceeded;
        }
        // Its use as a substitute has filled the cap.
        listed(self.caps(instance, license).map(|(_, rule)| rule).filter(|rule| rule.count == cap))
    }
}

pub(crate) fn listed<'a>(mut rules: impl Iterator<Item = &'a AllocationRule>) -> Option<String> {
    let mut texts: Vec<_> = rules.by_ref().take(NAMED_RULES).map(ToString::to_string).collect();
    texts.extend(rules.next().map(|_| "and others".to_owned()));
    (!texts.is_empty()).then(|| texts.join(", "))
}
