//! The events for changes of rules and groups. Unlike the audit log, everybody who sees the license can read them.

use crate::allocation::changes::{GroupChange, RuleChange};
use crate::allocation::groups::Replaced;
use crate::allocation::{AllocationRule, MemberKind, RuleChanges, RuleKind, RuleTarget};
use crate::basics::{AccountId, GroupId, LicenseId, MAX_MESSAGE, VirtualAccountId, inputs};
use crate::command::Command;
use crate::history::{Subject, Subjects};
use crate::state::{Apply, State};
use crate::terms::OverUse;
use smallvec::smallvec;

/// The events of one rule file, and the members that one event names.
const MAX_RULE_EVENTS: usize = 50;
const NAMED_MEMBERS: usize = 8;

/// An event that follows if its command succeeds.
pub(crate) struct RuleEvent {
    account: AccountId,
    kind: &'static str,
    message: String,
    concerns: Subjects,
}

impl State {
    /// For the state before the command.
    pub(crate) fn rule_events(&self, command: &Command) -> Vec<RuleEvent> {
        if !self.has_rule_files() {
            return Vec::new();
        }
        let of_rule = |va, license, (kind, target): (RuleKind, RuleTarget), after| {
            let before = self.allocation_rule((va, license), kind, &target).map(|rule| rule.count);
            let name = self.target_name(&target).to_owned();
            let target = AllocationRule { va, license, kind, target, name, count: 0 }.named_target();
            self.rule_event(&RuleChange { va, license, kind, target, before, after })
        };
        Vec::from_iter(match command {
            Command::SetSeatRule { va, license, rule, name, count } => {
                of_rule(*va, *license, rule.generalized(name), *count)
            }
            Command::SetAllocationRule { va, license, kind, target, count } => {
                of_rule(*va, *license, (*kind, target.clone()), *count)
            }
            Command::ChangeGroup { va, name, add, remove, replace } => {
                let change = self.member_changes(*va, name, add, remove, Replaced::all_if(*replace));
                change.ok().and_then(|change| self.group_event(&change))
            }
            Command::SetExternalMembers { va, name, members } => {
                let change = self.member_changes(*va, name, members, &[], Replaced::GivenKinds);
                change.ok().and_then(|change| self.group_event(&change))
            }
            Command::DeleteGroup { group } => self.deletion_event(*group),
            Command::LimitOverage { license, limit } => self.overage_event(*license, *limit),
            Command::ApplyRules { changes } => return self.file_events(changes),
            _ => None,
        })
    }

    fn file_events(&self, changes: &RuleChanges) -> Vec<RuleEvent> {
        let RuleChanges { account, overage, groups, rules, deleted_groups, .. } = changes;
        let all = (overage.iter().map(|(license, limit)| self.overage_event(*license, *limit)))
            .chain(groups.iter().map(|change| self.group_event(change)))
            .chain(rules.iter().map(|change| self.rule_event(change)))
            .chain(deleted_groups.iter().map(|(_, group)| self.deletion_event(*group)));
        let mut events = Vec::from_iter(all.take(MAX_RULE_EVENTS).flatten());
        let total = overage.len() + groups.len() + rules.len() + deleted_groups.len();
        if total > MAX_RULE_EVENTS {
            let message =
                format!("A rule file changed {total} rules and groups. The first {MAX_RULE_EVENTS} are listed.");
            events.push(RuleEvent { account: *account, kind: "rule-changed", message, concerns: Subjects::new() });
        }
        events
    }

    fn rule_event(&self, change: &RuleChange) -> Option<RuleEvent> {
        let va = self.virtual_account(change.va)?;
        let text = |count| change.kind.describe(&change.target, count);
        let (rule, result) = match (change.before, change.after) {
            (None, Some(after)) => (text(after), "added".to_owned()),
            (Some(before), None) => (text(before), "removed".to_owned()),
            (Some(before), Some(after)) if before != after => (text(before), format!("changed to \"{}\"", text(after))),
            _ => return None,
        };
        let license = self.license(change.license);
        let name = license.map_or_else(|| "all licenses".to_owned(), |license| format!("\"{}\"", license.name));
        let message = format!("The rule \"{rule}\" for {name} in {} was {result}.", va.name);
        let mut concerns: Subjects = smallvec![Subject::VirtualAccount(va.id)];
        concerns.extend(license.map(|license| Subject::License(license.id)));
        Some(RuleEvent { account: va.account, kind: "rule-changed", message, concerns })
    }

    fn overage_event(&self, id: LicenseId, limit: OverUse) -> Option<RuleEvent> {
        let license = self.license(id).filter(|license| license.overage_limit != limit)?;
        let result = if limit == OverUse::Allow { "removed".to_owned() } else { format!("set to \"{limit}\"") };
        let message = format!("The overage limit of \"{}\" was {result}.", license.name);
        Some(RuleEvent {
            account: license.account,
            kind: "rule-changed",
            message,
            concerns: smallvec![Subject::License(id)],
        })
    }

    fn group_event(&self, GroupChange { va, name, add, remove }: &GroupChange) -> Option<RuleEvent> {
        let is_new = self.allocation_group_by_name(*va, name).is_none();
        if !is_new && add.is_empty() && remove.is_empty() {
            return None;
        }
        let result = if is_new { "created" } else { "changed" };
        self.about_group(*va, name, &format!("{result}.{}{}", members("Added", add), members("Removed", remove)))
    }

    fn deletion_event(&self, id: GroupId) -> Option<RuleEvent> {
        let group = self.allocation_group(id)?;
        self.about_group(group.va, &group.name, "deleted.")
    }

    fn about_group(&self, va: VirtualAccountId, name: &str, result: &str) -> Option<RuleEvent> {
        let va = self.virtual_account(va)?;
        let message = format!("Group \"{name}\" in {} was {result}", va.name);
        let concerns = smallvec![Subject::VirtualAccount(va.id)];
        Some(RuleEvent { account: va.account, kind: "group-changed", message, concerns })
    }
}

fn members(verb: &str, all: &[(MemberKind, String)]) -> String {
    if all.is_empty() {
        return String::new();
    }
    let mut named = Vec::from_iter(all.iter().take(NAMED_MEMBERS).map(|(kind, value)| format!("{kind} {value}")));
    named.extend((all.len() > NAMED_MEMBERS).then(|| format!("and {} more", all.len() - NAMED_MEMBERS)));
    format!(" {verb}: {}.", named.join(", "))
}

impl Apply<'_> {
    pub fn add_rule_events(&mut self, events: Vec<RuleEvent>) {
        for RuleEvent { account, kind, message, concerns } in events {
            self.inform_about(account, kind, inputs::cut(&message, MAX_MESSAGE).to_owned(), concerns);
        }
    }
}
