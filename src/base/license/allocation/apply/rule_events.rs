//! The events for changes of rules and groups. Unlike the audit log, everybody who sees the license can read them.

use crate::allocation::changes::{GroupChange, RuleChange};
use crate::allocation::groups::Replaced;
use crate::allocation::{AllocationRule, MemberKind, RuleChanges, RuleKind, RuleTarget};
use crate::basics::{AccountId, GroupId, LicenseId, MAX_MESSAGE};
use crate::command::Command;
use crate::history::{Subject, Subjects};
use crate::messages::{EventValues, GroupEntry, Rule, Text};
use crate::state::{Apply, State};
use crate::terms::OverUse;
use smallvec::SmallVec;

/// The events of one rule file, and the members that one event names.
const MAX_RULE_EVENTS: usize = 50;
const NAMED_MEMBERS: usize = 8;

/// An event that follows if its command succeeds.
pub(crate) struct RuleEvent {
    account: AccountId,
    values: EventValues,
    concerns: Subjects,
}

impl State {
    /// For the state before the command.
    pub(crate) fn rule_events(&self, command: &Command) -> Vec<RuleEvent> {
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
            let values = EventValues::RuleFileApplied { changes: total as u64, listed: MAX_RULE_EVENTS as u64 };
            events.push(RuleEvent { account: *account, values, concerns: Subjects::new() });
        }
        events
    }

    fn rule_event(&self, change: &RuleChange) -> Option<RuleEvent> {
        let va = self.virtual_account(change.va)?;
        if change.before == change.after {
            return None;
        }
        let [before, after] =
            [change.before, change.after].map(|count| Some(Rule::new(change.kind, &change.target, count?)));
        let license = self.license(change.license);
        let name = license.map(|license| Text::new(&license.name));
        let values = EventValues::RuleChanged { virtual_account: va.into(), license: name, before, after };
        let mut concerns: Subjects = SmallVec::from([Subject::VirtualAccount(va.id)]);
        concerns.extend(license.map(|license| Subject::License(license.id)));
        Some(RuleEvent { account: va.account, values, concerns })
    }

    fn overage_event(&self, id: LicenseId, limit: OverUse) -> Option<RuleEvent> {
        let license = self.license(id).filter(|license| license.overage_limit != limit)?;
        let values = EventValues::OverageLimitChanged { license: Text::new(&license.name), limit };
        Some(RuleEvent { account: license.account, values, concerns: SmallVec::from([Subject::License(id)]) })
    }

    fn group_event(&self, GroupChange { va, name, add, remove }: &GroupChange) -> Option<RuleEvent> {
        let is_new = self.allocation_group_by_name(*va, name).is_none();
        if !is_new && add.is_empty() && remove.is_empty() {
            return None;
        }
        let va = self.virtual_account(*va)?;
        let values = EventValues::GroupChanged {
            virtual_account: va.into(),
            group: Text::new(name),
            is_new,
            added: first_members(add),
            added_count: add.len() as u64,
            removed: first_members(remove),
            removed_count: remove.len() as u64,
        };
        Some(RuleEvent { account: va.account, values, concerns: SmallVec::from([Subject::VirtualAccount(va.id)]) })
    }

    fn deletion_event(&self, id: GroupId) -> Option<RuleEvent> {
        let group = self.allocation_group(id)?;
        let va = self.virtual_account(group.va)?;
        let values = EventValues::GroupDeleted { virtual_account: va.into(), group: Text::new(&group.name) };
        Some(RuleEvent { account: va.account, values, concerns: SmallVec::from([Subject::VirtualAccount(va.id)]) })
    }
}

/// As many as fit into a message, so that a block of events stays small.
fn first_members(all: &[(MemberKind, String)]) -> Vec<GroupEntry> {
    let mut length = 0;
    let fits = |(_, value): &&(MemberKind, String)| {
        let has_room = length <= MAX_MESSAGE;
        length += value.len();
        has_room
    };
    all.iter().take(NAMED_MEMBERS).take_while(fits).map(|(kind, value)| GroupEntry::new(*kind, value)).collect()
}

impl Apply<'_> {
    pub fn add_rule_events(&mut self, events: Vec<RuleEvent>) {
        for RuleEvent { account, values, concerns } in events {
            self.inform_about(account, values, concerns);
        }
    }
}
