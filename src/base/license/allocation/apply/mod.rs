//! Changes of allocation rules and of the overage limit.

mod groups;
mod holders;
mod machines;
mod rule_events;
mod rule_file;
mod rule_uses;

use super::limits::{MAX_ALLOCATION_RULES, RULES_SETTLE};
use super::{AllocationRule, Domains, Memberships, PoolRules, RuleKind, RuleRevision, RuleTarget, RuleValue};
use crate::basics::{
    AccountId, LicenseId, MAX_COUNT, MAX_NAME, PoolKey, Reason, Refusal, VirtualAccountId, at, inputs, refuse,
};
use crate::history::{Severity, Subject};
use crate::messages::{EventValues, Spelling};
use crate::state::{Apply, Done, Outcome, State};
use crate::terms::{MAX_TOLERATED, OverUse};

impl Refusal {
    /// Whether a reservation was refused because its license has no overage limit. A stored refusal cannot tell.
    #[must_use]
    pub fn needs_overage_limit(&self) -> bool {
        (self.reason, self.field) == (Reason::State, "license")
    }
}

impl Apply<'_> {
    /// Sets a rule. `None` removes it.
    pub fn set_rule(&mut self, pool: PoolKey, (kind, target): (RuleKind, RuleTarget), count: Option<u64>) -> Done {
        let rule = self.new_rule(pool, kind, &target, count)?;
        let before = self.state.allocation_rule(pool, kind, &target).map(|rule| rule.count);
        if before.or(count).is_none() {
            let license = self.state.license(rule.license).map_or("*", |license| &license.name);
            let name = if rule.name.is_empty() { "everyone" } else { &rule.name };
            return Err(refuse(Reason::NotFound, format!("\"{license}\" has no such rule for {name}.")));
        }
        if before.is_none() {
            self.check_room_for_rule(pool)?;
        }
        if count > before {
            self.check_target(&rule)?;
            self.check_not_overridden(&rule)?;
            self.check_count(&rule)?;
        }
        if count != before {
            self.revise_rules(self.va(rule.va)?.account);
        }
        self.store_rule(rule, count.is_some());
        self.index_rules(pool);
        Ok(Outcome::Done)
    }

    /// A rule as it is stored, if all that it names exists.
    pub fn new_rule(
        &self,
        (va, license): PoolKey,
        kind: RuleKind,
        target: &RuleTarget,
        count: Option<u64>,
    ) -> Result<AllocationRule, Refusal> {
        if let RuleTarget::Group(id) = target {
            self.group_in(va, *id)?;
        }
        let name = self.state.target_name(target).to_owned();
        let target = self.state.folded(target);
        let is_for_everyone = target == RuleTarget::Everyone;
        inputs::text("user or label", &name, MAX_NAME).map_err(at("name"))?;
        if (self.state.target_name(&target).is_empty() && !is_for_everyone) || count > Some(MAX_COUNT) {
            return Err(
                refuse(Reason::Invalid, format!("Name a user or a label, and a count up to {MAX_COUNT}.")).at("name")
            );
        }
        if !kind.accepts(is_for_everyone) {
            let advice = if is_for_everyone { "needs a user, group or label" } else { "is for everyone; name nobody" };
            return Err(refuse(Reason::Invalid, format!("The rule \"{kind}\" {advice}.")).at("name"));
        }
        if kind.value() == RuleValue::Seconds && count == Some(0) {
            return Err(refuse(Reason::Invalid, "A duration is at least one second.").at("count"));
        }
        let account = self.va(va)?.account;
        if license != LicenseId::ALL && self.state.license(license).is_none_or(|known| known.account != account) {
            return Err(refuse(Reason::NotFound, format!("There is no license {license}.")));
        }
        Ok(AllocationRule { va, license, kind, target, name, count: count.unwrap_or(0) })
    }

    fn check_room_for_rule(&self, pool: PoolKey) -> Result<(), Refusal> {
        let rules = self.state.stored_rules(pool).map_or(0, PoolRules::len);
        if rules >= MAX_ALLOCATION_RULES {
            return Err(refuse(
                Reason::Limit,
                format!("A license has at most {MAX_ALLOCATION_RULES} rules; use groups."),
            ));
        }
        Ok(())
    }

    /// Checks for whom a rule is.
    pub fn check_target(&self, rule: &AllocationRule) -> Result<(), Refusal> {
        if rule.target == RuleTarget::EACH_USER && rule.kind != RuleKind::Cap {
            let message = "Only a cap can be for each user (*). To deny all but some users, add allow rules for those.";
            return Err(refuse(Reason::Invalid, message).at("name"));
        }
        let is_list = rule.name.contains([',', '*']) || rule.name.starts_with('@');
        if is_list && matches!(rule.target, RuleTarget::User(_)) && rule.seat_rule().is_none() {
            return Err(refuse(
                Reason::Invalid,
                "A rule names one user, without wildcards. Put several users into a group.",
            )
            .at("name"));
        }
        Ok(())
    }

    fn check_not_overridden(&self, rule: &AllocationRule) -> Result<(), Refusal> {
        let denial = self.state.rules(rule.va, rule.license).and_then(|rules| rules.get(RuleKind::Deny, &rule.target));
        if let Some(denial) = denial.filter(|_| matches!(rule.kind, RuleKind::Reserve | RuleKind::Allow)) {
            return Err(refuse(
                Reason::State,
                format!("The rule \"{denial}\" would override this one; remove it first."),
            )
            .at("name"));
        }
        Ok(())
    }

    /// Checks a count that is new or higher. The rule may be stored already.
    pub fn check_count(&self, rule: &AllocationRule) -> Result<(), Refusal> {
        if rule.kind.value() == RuleValue::None && rule.count > 0 {
            let message = "Allow and deny rules have no count; leave it out, or set a cap.";
            return Err(refuse(Reason::Invalid, message).at("count"));
        }
        if rule.kind != RuleKind::Reserve {
            return Ok(());
        }
        let Some(license) = self.state.license(rule.license) else {
            let message = "A reservation needs purchased licenses, so it cannot cover all; name each license.";
            return Err(refuse(Reason::Invalid, message).at("license"));
        };
        if license.over_use() == OverUse::Allow {
            let message = format!(
                "\"{}\" needs no reservation: every product receives it. To reserve it, set an overage limit first.",
                license.name
            );
            return Err(refuse(Reason::State, message).at("license"));
        }
        let purchased = self.state.pool(rule.va, license.id).map_or(0, |pool| pool.purchased);
        let others = self.state.stored_rules((rule.va, license.id)).map_or(0, |rules| {
            rules.reserved_total - rules.get(rule.kind, &rule.target).map_or(0, |stored| stored.count)
        });
        let reserved = rule.count + others;
        if reserved > purchased {
            let message = format!("{reserved} would be reserved, but only {purchased} are purchased; reserve fewer.");
            return Err(refuse(Reason::Limit, message).at("count"));
        }
        Ok(())
    }

    /// Records a change to which further commands may belong.
    pub fn revise_rules(&mut self, account: AccountId) {
        let number = self.state.rule_revision(account) + 1;
        self.state
            .rule_revisions
            .put(RuleRevision { account, number, settles: self.now.plus(RULES_SETTLE) }, self.changes);
    }

    /// Writes or removes a rule. [`Self::index_rules`] must follow.
    pub fn store_rule(&mut self, rule: AllocationRule, exists: bool) {
        let key = rule.key();
        if exists {
            self.state.allocation_rules.put(rule, self.changes);
        } else {
            self.state.allocation_rules.remove(&key, self.changes);
            self.state.rule_uses.remove(&key, self.changes);
        }
    }

    pub fn index_rules(&mut self, pool: PoolKey) {
        let rules = PoolRules::read(self.state, pool);
        self.state.index.set_rules(pool, rules);
    }

    pub fn drop_rules(&mut self, va: VirtualAccountId) {
        for rule in Vec::from_iter(self.state.allocation_rules(va).cloned()) {
            self.state.index.set_rules((va, rule.license), None);
            self.store_rule(rule, false);
        }
    }

    /// Indexes all rules of a virtual account again.
    pub fn index_rules_in(&mut self, va: VirtualAccountId) {
        let pools = self.state.index.rules.range((va, LicenseId(0))..=(va, LicenseId(u64::MAX)));
        for pool in Vec::from_iter(pools.map(|(pool, _)| *pool)) {
            self.index_rules(pool);
        }
    }

    /// Identifies the users of rules, groups and holders again, if the site's domains have changed.
    pub fn follow_domains(&mut self) {
        let domains = Domains::of(&self.state.settings);
        if domains == self.state.index.domains {
            return;
        }
        self.state.index.memberships = Memberships::of(self.state, &domains);
        self.state.index.domains = domains;
        let target = |state: &State, rule: &AllocationRule| state.folded(&RuleTarget::User(rule.name.as_str().into()));
        let of_users = self.state.allocation_rules.values().filter(|rule| matches!(rule.target, RuleTarget::User(_)));
        let moved = of_users.filter(|rule| target(self.state, rule) != rule.target);
        let moved = Vec::from_iter(moved.map(|rule| AllocationRule::clone(rule)));
        moved.iter().for_each(|rule| self.store_rule(rule.clone(), false));
        for rule in moved {
            self.merge_rule(AllocationRule { target: target(self.state, &rule), ..rule }, Spelling::Domain);
        }
        for pool in Vec::from_iter(self.state.index.rules.keys().copied()) {
            self.index_rules(pool);
        }
        for account in Vec::from_iter(self.state.accounts.keys().copied()) {
            self.revise_rules(account);
        }
        self.refold_names();
        self.regroup_all();
    }

    /// Stores a rule whose user has a new key. Of two rules for one user, that with the lower count stays.
    pub fn merge_rule(&mut self, mut rule: AllocationRule, ignored: Spelling) {
        if let Some(stored) = self.state.allocation_rules.get(&rule.key()) {
            let mut replaced = AllocationRule::clone(stored);
            if replaced.count <= rule.count {
                std::mem::swap(&mut replaced, &mut rule);
            }
            let values = EventValues::RulesMerged { kept: (&rule).into(), replaced: (&replaced).into(), ignored };
            let account = self.state.virtual_account(rule.va).map(|va| va.account);
            let license = self.state.license(rule.license).map(|license| Subject::License(license.id));
            let concerns = [Subject::VirtualAccount(rule.va)].into_iter().chain(license).collect();
            self.event_about(Severity::Minor, account, values, concerns);
        }
        self.store_rule(rule, true);
    }

    pub fn limit_overage(&mut self, id: LicenseId, limit: OverUse) -> Done {
        let license = self.license(id)?;
        let vendor = license.policy.over_use;
        if limit != OverUse::Allow && vendor.is_stricter_than(limit) {
            let message = format!(
                "The vendor's overage limit for \"{}\" is \"{vendor}\"; yours can only be stricter.",
                license.name
            );
            return Err(refuse(Reason::Invalid, message).at("limit"));
        }
        if matches!(limit, OverUse::Tolerate(percent) if percent > MAX_TOLERATED) {
            return Err(refuse(Reason::Invalid, format!("An overage limit is at most {MAX_TOLERATED} %.")).at("limit"));
        }
        if license.overage_limit != limit {
            self.revise_rules(license.account);
        }
        self.change_license(id, |license| license.overage_limit = limit);
        Ok(Outcome::Done)
    }
}
