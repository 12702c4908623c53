//! Why a rule does not have the effect that its author probably expects. These texts are not part of the state.

use super::limits::BYPASS_MEMORY;
use super::{AllocationRule, Bypass, MemberKind, Occasion, RuleKind, RuleTarget};
use crate::basics::{GroupId, LicenseId, Millis, VirtualAccountId};
use crate::pools::Pool;
use crate::server::Settings;
use crate::state::State;
use crate::terms::OverUse;

/// How many members of each kind are checked. A larger group is an export, which has one spelling.
const SAMPLED_MEMBERS: usize = 100;

impl State {
    /// Whether a virtual account has, will have or uses a license. For [`LicenseId::ALL`], any license counts.
    #[must_use]
    pub fn has_license(&self, va: VirtualAccountId, license: LicenseId) -> bool {
        let is_live =
            |pool: &Pool| pool.in_use > 0 || self.most_usable(pool) > 0 || pool.next_start(pool.evaluated).is_some();
        if license == LicenseId::ALL {
            return self.pools(va).any(is_live);
        }
        self.lenders(license).into_iter().chain([license]).filter_map(|id| self.pool(va, id)).any(is_live)
    }

    /// The rules that products have bypassed lately, and still can.
    pub fn bypassed_rules(&self, now: Millis) -> impl Iterator<Item = (&AllocationRule, &Bypass)> {
        let keys = self.rule_uses.iter().filter(|(_, used)| used.bypass.is_some()).map(|(key, _)| key);
        let rules = keys.filter_map(|key| self.allocation_rules.get(key));
        rules.filter_map(move |rule| Some((&**rule, self.bypass(rule, now)?)))
    }

    fn bypass(&self, rule: &AllocationRule, now: Millis) -> Option<&Bypass> {
        let bypass = self.rule_uses.get(&rule.key())?.bypass.as_ref()?;
        let license = if rule.license == LicenseId::ALL { bypass.license } else { rule.license };
        let is_required = rule.kind.requires_names() && bypass.missing != MemberKind::Subnet;
        let is_closed =
            (is_required && self.is_upgraded()) || self.rules(rule.va, license)?.has(RuleKind::DenyUnidentified);
        (!is_closed && now < bypass.at.plus(BYPASS_MEMORY)).then_some(bypass)
    }

    /// A sentence about a rule that has no effect, or less than it seems to have.
    #[must_use]
    pub fn rule_warning(&self, rule: &AllocationRule) -> Option<String> {
        if let Some(cause) = self.unsuitable_license(rule).or_else(|| self.overriding(rule)) {
            return Some(format!("It has no effect, because {cause}."));
        }
        let bypass = |Bypass { at, product, missing, .. }: &Bypass| {
            format!("{product} bypassed it on {}, because that product has no {}.", at.day(), missing.attribute())
        };
        self.bypass(rule, self.now()).map(bypass).or_else(|| self.doubtful_target(rule))
    }

    fn unsuitable_license(&self, rule: &AllocationRule) -> Option<String> {
        let license = self.license(rule.license);
        if !self.has_license(rule.va, rule.license) {
            let tag = license.map_or("licenses", |license| &license.tag);
            return Some(format!("virtual account {} has no {tag}", self.virtual_account(rule.va)?.name));
        }
        let license = license?;
        let days = license.policy.longest_borrow();
        if rule.kind.occasion() == Occasion::Borrowing && days == 0 {
            Some("the vendor does not allow borrowing".to_owned())
        } else if rule.kind == RuleKind::MaxBorrow && rule.count > days * Millis::DAY / 1_000 {
            Some(format!("the vendor's limit of {days}d is shorter"))
        } else if rule.kind == RuleKind::IdleTimeout && license.policy.lease_seconds == 0 {
            Some("the license is not a floating seat".to_owned())
        } else if rule.kind == RuleKind::Reserve && license.over_use() == OverUse::Allow {
            Some("the license has no overage limit".to_owned())
        } else {
            None
        }
    }

    fn overriding(&self, rule: &AllocationRule) -> Option<String> {
        let rules = self.rules(rule.va, rule.license)?;
        let kinds: &[RuleKind] = match rule.kind {
            RuleKind::Reserve | RuleKind::Cap | RuleKind::Allow | RuleKind::IdleTimeout => &[RuleKind::Deny],
            RuleKind::AllowBorrow | RuleKind::MaxBorrow | RuleKind::Keep => &[RuleKind::Deny, RuleKind::DenyBorrow],
            RuleKind::Deny | RuleKind::DenyBorrow | RuleKind::DenyUnidentified => &[],
        };
        let mut targets = self.wider_targets(rule).chain([RuleTarget::Everyone]);
        let denial = targets.find_map(|target| kinds.iter().find_map(|kind| rules.get(*kind, &target)))?;
        Some(format!("the rule \"{denial}\" overrides it"))
    }

    /// The target of a rule, and the groups that list it.
    fn wider_targets(&self, rule: &AllocationRule) -> impl Iterator<Item = RuleTarget> {
        let groups = match &rule.target {
            RuleTarget::User(user) => self.groups_listing(rule.va, user),
            RuleTarget::Label(_) | RuleTarget::Group(_) | RuleTarget::Everyone => &[],
        };
        [rule.target.clone()].into_iter().chain(groups.iter().copied().map(RuleTarget::Group))
    }

    /// The groups that list a user, by [`Self::user_key`].
    #[must_use]
    pub fn groups_listing(&self, va: VirtualAccountId, user: &str) -> &[GroupId] {
        self.index.memberships.get(&va).map_or(&[], |memberships| memberships.of_user(user))
    }

    fn doubtful_target(&self, rule: &AllocationRule) -> Option<String> {
        let AllocationRule { va, name, target, .. } = rule;
        if let Some(warning) = self.unusable_reservation(rule) {
            return Some(warning);
        }
        match target {
            RuleTarget::Group(id) if self.group_members(*id).next().is_none() => {
                self.tokens(*va).all(|token| token.group != Some(*id)).then(|| format!("Group {name} has no members."))
            }
            // Products do send this name.
            _ if self.last_match(rule).is_some() || self.held_under(rule) > 0 => None,
            RuleTarget::Group(id) => {
                let first = |kind| {
                    let members = self.group_members.range((*id, kind, String::new())..);
                    members.take_while(|(_, member)| member.group == *id).take(SAMPLED_MEMBERS)
                };
                let mut samples = self.member_kinds(*id).into_iter().flat_map(first);
                samples.find_map(|(_, member)| self.doubtful_name(member.kind, &member.value))
            }
            RuleTarget::User(_) | RuleTarget::Label(_) if self.allocation_group_by_name(*va, name).is_some() => {
                Some(format!("It is for the {target} {name}, not for the group with that name."))
            }
            RuleTarget::Label(_) if !self.groups_listing(*va, &self.user_key(name)).is_empty() => {
                Some(format!("It is for the label {name}, not for the user with that name."))
            }
            RuleTarget::User(_) if name != "*" && (name.contains([',', '*']) || name.starts_with('@')) => {
                Some(format!("It is for one user who is called \"{name}\". Put several users into a group."))
            }
            RuleTarget::User(_) => self.doubtful_name(MemberKind::User, name),
            RuleTarget::Label(_) | RuleTarget::Everyone => None,
        }
    }

    fn unusable_reservation(&self, rule: &AllocationRule) -> Option<String> {
        if rule.kind != RuleKind::Reserve {
            return None;
        }
        if let Some((reserved, purchased)) = self.overbooking(rule.va, rule.license) {
            return Some(format!("The reservations add up to {reserved}, but the purchased quantity is {purchased}."));
        }
        let rules = self.rules(rule.va, rule.license)?;
        let mut caps = self.wider_targets(rule).filter_map(|target| rules.cap(&target));
        if let Some(cap) = caps.find(|cap| cap.count < rule.count) {
            return Some(format!("The rule \"{cap}\" keeps some of the reserved licenses idle."));
        }
        let is_allowed = self.wider_targets(rule).any(|target| rules.get(RuleKind::Allow, &target).is_some());
        (rules.has(RuleKind::Allow) && !is_allowed && self.held_under(rule) == 0)
            .then(|| format!("No allow rule names {}, so its products must match another one.", rule.named_target()))
    }

    /// A name with a domain that most products do not send.
    fn doubtful_name(&self, kind: MemberKind, name: &str) -> Option<String> {
        let needs_domain = match kind {
            MemberKind::User => name.contains(['\\', '@']) && self.user_key(name).contains(['\\', '@']),
            MemberKind::Host => name
                .strip_prefix("*.")
                .is_some_and(|domain| self.index.domains.primary().is_none_or(|primary| !primary.ends_with(domain))),
            MemberKind::Subnet => false,
        };
        needs_domain.then(|| {
            format!("{name} matches only products that send this domain. See the setting {}.", Settings::SITE_DOMAINS)
        })
    }
}
