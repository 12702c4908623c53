//! Changes of allocation rules and of the overage limit (see `../allocation.rs`).

use super::*;
use crate::allocation::{PoolKey, PoolRules};

impl Apply<'_> {
    /// Sets a rule. `None` removes it.
    pub fn set_rule(
        &mut self,
        (va, license): PoolKey,
        (kind, target): (RuleKind, RuleTarget),
        count: Option<u64>,
    ) -> Done {
        if let RuleTarget::Group(id) = target {
            self.group_in(va, id)?;
        }
        let name = self.state.target_name(&target).to_owned();
        let target = self.state.folded(&target);
        inputs::text("user or label", &name, MAX_NAME).map_err(at("name"))?;
        if self.state.target_name(&target).is_empty() || count > Some(MAX_COUNT) {
            return Err(
                refuse(Reason::Invalid, format!("Name a user or a label, and a count up to {MAX_COUNT}.")).at("name")
            );
        }
        let account = self.va(va)?.account;
        let known = self.state.license(license).filter(|known| known.account == account);
        let known = known.ok_or_else(|| refuse(Reason::NotFound, format!("There is no license {license}.")))?;
        let before = self.state.rules(va, license).and_then(|rules| rules.get(kind, &target)).map(|rule| rule.count);
        if before.or(count).is_none() {
            return Err(refuse(Reason::NotFound, format!("\"{}\" has no such rule for {name}.", known.name)));
        }
        let rule = AllocationRule { va, license, kind, target, name, count: count.unwrap_or(0) };
        if count > before {
            self.check_rule(&rule, known, before)?;
        }
        self.store_rule(rule, count.is_some());
        self.index_rules((va, license));
        Ok(Outcome::Done)
    }

    /// Checks a rule that is new, or has a higher count than `before`.
    fn check_rule(&self, rule: &AllocationRule, license: &License, before: Option<u64>) -> Result<(), Refusal> {
        let rules = || self.state.rules(rule.va, license.id).into_iter().flat_map(PoolRules::all);
        let (limit, what) = if self.state.has_allocation() {
            (MAX_ALLOCATION_RULES, "rules; use groups")
        } else {
            (MAX_SEAT_RULES, "reservations and caps")
        };
        if before.is_none() && rules().count() >= limit {
            return Err(refuse(Reason::Limit, format!("A license has at most {limit} {what}.")));
        }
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
        let denial = self.state.rules(rule.va, license.id).and_then(|rules| rules.get(RuleKind::Deny, &rule.target));
        if let Some(denial) = denial.filter(|_| matches!(rule.kind, RuleKind::Reserve | RuleKind::Allow)) {
            return Err(refuse(
                Reason::State,
                format!("The rule \"{denial}\" would override this one; remove it first."),
            )
            .at("name"));
        }
        match rule.kind {
            RuleKind::Allow | RuleKind::Deny if rule.count > 0 => {
                Err(refuse(Reason::Invalid, "Allow and deny rules have no count; leave it out, or set a cap.")
                    .at("count"))
            }
            RuleKind::Reserve if license.over_use() == OverUse::Allow => {
                let mut message = format!("\"{}\" needs no reservation: every product receives it.", license.name);
                message.extend(self.state.has_allocation().then_some(" To reserve it, set an overage limit first."));
                Err(refuse(Reason::State, message).at("license"))
            }
            RuleKind::Reserve => {
                let purchased = self.state.pool(rule.va, license.id).map_or(0, |pool| pool.purchased);
                let others = rules().filter(|other| other.kind == rule.kind && other.target != rule.target);
                let reserved = rule.count + others.map(|other| other.count).sum::<u64>();
                let message =
                    format!("{reserved} would be reserved, but only {purchased} are purchased; reserve fewer.");
                if reserved > purchased { Err(refuse(Reason::Limit, message).at("count")) } else { Ok(()) }
            }
            RuleKind::Allow | RuleKind::Deny | RuleKind::Cap => Ok(()),
        }
    }

    /// Writes or removes a rule in the table of the present data version. [`Self::index_rules`] must follow.
    fn store_rule(&mut self, rule: AllocationRule, exists: bool) {
        let AllocationRule { va, license, kind, .. } = rule;
        if let Some(kind) = rule.seat_rule().filter(|_| !self.state.has_allocation()) {
            let mut counts =
                self.state.seat_rules.remove(&(va, license)).map(|old| old.counts.clone()).unwrap_or_default();
            match exists {
                true => counts.insert((kind, rule.name), rule.count),
                false => counts.remove(&(kind, rule.name)),
            };
            if !counts.is_empty() {
                self.state.seat_rules.insert((va, license), Arc::new(SeatRules { va, license, counts }));
            }
            self.changes.insert(RecordKey::SeatRules(va, license));
            return;
        }
        let key = (va, license, kind, rule.target.clone());
        self.changes.insert(RecordKey::AllocationRule(va, license, kind, rule.target.clone()));
        match exists {
            true => self.state.allocation_rules.insert(key, Arc::new(rule)),
            false => self.state.allocation_rules.remove(&key),
        };
    }

    fn index_rules(&mut self, pool: PoolKey) {
        let rules = PoolRules::read(self.state, pool);
        self.state.index.set_rules(pool, rules);
    }

    pub fn drop_rules(&mut self, va: VirtualAccountId) {
        for rule in Vec::from_iter(self.state.allocation_rules(va).cloned()) {
            self.state.index.set_rules((va, rule.license), None);
            self.store_rule(rule, false);
        }
    }

    /// Converts the rules and users of data version 5. Of two caps whose users differ only in case, the lower stays.
    pub fn begin_allocation(&mut self) {
        for (pool @ (va, license), _) in std::mem::take(&mut self.state.seat_rules) {
            self.changes.insert(RecordKey::SeatRules(va, license));
            let mut rules = Vec::from_iter(self.state.rules(va, license).into_iter().flat_map(PoolRules::all).cloned());
            rules.sort_by_key(|rule| rule.count);
            for rule in rules {
                let target = self.state.folded(&rule.target);
                let Some(lower) = self.state.allocation_rules.get(&(va, license, rule.kind, target.clone())) else {
                    self.store_rule(AllocationRule { target, ..rule }, true);
                    continue;
                };
                let message = format!("User names ignore case now, so \"{lower}\" replaces \"{rule}\".");
                let account = self.state.license(license).map(|license| license.account);
                let concerns = smallvec![Subject::VirtualAccount(va), Subject::License(license)];
                self.event_about(Severity::Minor, account, "rules-merged", message, concerns);
            }
            self.index_rules(pool);
        }
        for va in Vec::from_iter(self.state.virtual_accounts.keys().copied()) {
            self.begin_regrouping(va);
        }
    }

    pub fn limit_overage(&mut self, id: LicenseId, limit: OverUse) -> Done {
        let license =
            self.state.license(id).ok_or_else(|| refuse(Reason::NotFound, format!("There is no license {id}.")))?;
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
        self.change_license(id, |license| license.overage_limit = limit);
        Ok(Outcome::Done)
    }
}
