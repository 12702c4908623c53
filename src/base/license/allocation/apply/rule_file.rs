//! Applies the changes of a rule file at once.

use super::groups::check_group_name;
use crate::allocation::changes::{ExternalChange, GroupChange, RuleChange};
use crate::allocation::groups::Replaced;
use crate::allocation::limits::{CHANGES_PER_RULE_FILE, MAX_ALLOCATION_RULES};
use crate::allocation::{AllocationRule, NamedTarget, RuleChanges, RuleRevision, RuleTarget};
use crate::basics::{MAX_TEXT, Millis, Reason, Refusal, inputs, refuse};
use crate::state::{Apply, Changes, Done, Outcome};
use std::collections::BTreeSet;

impl Apply<'_> {
    /// Only the final set of rules can be checked, so the changes are made on a copy.
    pub fn apply_rules(&mut self, changes: &RuleChanges) -> Done {
        self.settle_pools();
        let mut copy = self.state.clone();
        let mut keys = Changes::new();
        let mut apply = Apply::new(&mut copy, &mut keys, self.actor, self.now);
        apply.change_rules(changes)?;
        // Otherwise the copy's pools would never be settled.
        debug_assert!(apply.unsettled.is_empty());
        *self.state = copy;
        self.changes.extend(keys);
        Ok(Outcome::Done)
    }

    /// After a refusal, the state must be discarded.
    pub fn change_rules(&mut self, changes: &RuleChanges) -> Result<(), Refusal> {
        self.check_changes(changes)?;
        for &(license, limit) in &changes.overage {
            self.limit_overage(license, limit)?;
        }
        // Removals come first, to make room.
        for change in changes.rules.iter().filter(|change| change.after.is_none()) {
            self.store_rule(self.changed_rule(change)?, false);
        }
        for &(va, id) in &changes.deleted_groups {
            let group = self.group_in(va, id)?.clone();
            self.delete_unused_group(&group)
                .map_err(|refusal| about(&format!("no group \"{}\"", group.name), &refusal))?;
        }
        for GroupChange { va, name, add, remove } in &changes.groups {
            check_group_name(name).map_err(|refusal| about(&format!("group \"{name}\""), &refusal))?;
            self.change_members(*va, name, add, remove, Replaced::Nothing)?;
        }
        for ExternalChange { va, name, kinds } in &changes.external {
            self.set_external_kinds(*va, name, kinds)?;
        }
        let mut raised = Vec::new();
        for change in changes.rules.iter().filter(|change| change.after.is_some()) {
            let rule = self.changed_rule(change).map_err(|refusal| self.about_rule(change, &refusal))?;
            raised.extend((change.after > change.before).then(|| (change, rule.clone())));
            self.store_rule(rule, true);
        }
        let vas = changes.virtual_accounts();
        let indexed = self.state.index.rules.keys().copied().filter(|(va, _)| vas.contains(va));
        for pool in BTreeSet::from_iter(indexed.chain(changes.rules.iter().map(|rule| (rule.va, rule.license)))) {
            self.index_rules(pool);
            if self.state.stored_rules(pool).is_some_and(|rules| rules.len() > MAX_ALLOCATION_RULES) {
                let tag = self.state.rule_tag(pool.1);
                return Err(refuse(Reason::Limit, format!("{tag} can have {MAX_ALLOCATION_RULES} rules; use groups.")));
            }
        }
        for (change, rule) in raised {
            let checked = self.check_target(&rule).and_then(|()| self.check_count(&rule));
            checked.map_err(|refusal| self.about_rule(change, &refusal))?;
        }
        if !vas.is_empty() || !changes.overage.is_empty() {
            let revision = RuleRevision { account: changes.account, number: changes.revision + 1, settles: Millis(0) };
            self.state.rule_revisions.put(revision, self.changes);
        }
        Ok(())
    }

    fn check_changes(&self, changes: &RuleChanges) -> Result<(), Refusal> {
        // With the same revision, the changes lead to exactly the file, so no rule can name a deleted group.
        if changes.revision != self.state.rule_revision(self.account(changes.account)?.id) {
            return Err(Refusal::changed());
        }
        changes.virtual_accounts().into_iter().try_for_each(|va| self.va(va).map(drop))?;
        let members: usize = changes.groups.iter().map(|group| group.add.len() + group.remove.len()).sum();
        if members + changes.rules.len() > CHANGES_PER_RULE_FILE {
            let message = format!(
                "At most {CHANGES_PER_RULE_FILE} rules and members change at once; apply some of the groups first."
            );
            return Err(refuse(Reason::Limit, message));
        }
        Ok(())
    }

    fn changed_rule(&self, change: &RuleChange) -> Result<AllocationRule, Refusal> {
        let target = match &change.target {
            NamedTarget::Everyone => RuleTarget::Everyone,
            NamedTarget::User(name) => RuleTarget::User(name.into()),
            NamedTarget::Label(name) => RuleTarget::Label(name.into()),
            NamedTarget::Group(name) => {
                RuleTarget::Group(self.state.allocation_group_by_name(change.va, name).ok_or_else(Refusal::changed)?.id)
            }
        };
        self.new_rule((change.va, change.license), change.kind, &target, change.after)
    }

    fn about_rule(&self, change: &RuleChange, refusal: &Refusal) -> Refusal {
        let rule = change.kind.describe(&change.target, change.after.unwrap_or(0));
        let va = self.state.virtual_account(change.va).map_or("", |va| &va.name);
        about(&format!("\"{rule}\" for {} in {va}", self.state.rule_tag(change.license)), refusal)
    }
}

/// Names the part of the file that was refused.
fn about(part: &str, refusal: &Refusal) -> Refusal {
    let part = inputs::cut(part, MAX_TEXT).replace(char::is_control, "?");
    Refusal { message: format!("The file has {part}. {}", refusal.message), ..*refusal }
}
