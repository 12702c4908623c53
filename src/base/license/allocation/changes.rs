//! The difference between the stored groups and rules of an account, and those of a file.

use super::{AllocationRule, MemberKind, NamedTarget, RuleKind, fold};
use crate::basics::{AccountId, GroupId, LicenseId, VirtualAccountId};
use crate::state::State;
use crate::terms::{License, OverUse};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// How many changes the audit log names. The file has the rest.
const AUDITED: usize = 50;

/// The members of a group, each in its [`MemberKind::canonical`] spelling.
pub type Members = BTreeSet<(MemberKind, String)>;

/// The key of a rule in a file.
pub type NamedRule = (LicenseId, RuleKind, NamedTarget);

/// Changes of groups, rules and overage limits that are made together.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleChanges {
    pub(crate) account: AccountId,
    /// The [`State::rule_revision`] from which they start.
    pub(crate) revision: u64,
    pub(crate) overage: Vec<(LicenseId, OverUse)>,
    pub(crate) groups: Vec<GroupChange>,
    pub(crate) rules: Vec<RuleChange>,
    pub(crate) deleted_groups: Vec<(VirtualAccountId, GroupId)>,
    pub(crate) external: Vec<ExternalChange>,
}

/// The new [`super::AllocationGroup::external`] of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExternalChange {
    pub va: VirtualAccountId,
    pub name: String,
    pub kinds: Vec<MemberKind>,
}

/// A new group, or the changed members of one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GroupChange {
    pub va: VirtualAccountId,
    pub name: String,
    pub add: Vec<(MemberKind, String)>,
    pub remove: Vec<(MemberKind, String)>,
}

/// A rule with its count before and after. `None`: it does not exist.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RuleChange {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    pub kind: RuleKind,
    pub target: NamedTarget,
    pub before: Option<u64>,
    pub after: Option<u64>,
}

/// One line of a difference. A changed count is a removal and an addition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleDifference {
    /// `None` for an overage limit.
    pub va: Option<VirtualAccountId>,
    pub is_added: bool,
    pub text: String,
}

impl RuleChanges {
    /// No changes yet.
    #[must_use]
    pub fn new(state: &State, account: AccountId) -> Self {
        Self { account, revision: state.rule_revision(account), ..Self::default() }
    }

    /// The first license that gets a new or higher reservation, but would have no overage limit.
    #[must_use]
    pub fn reserved_without_limit<'a>(&self, state: &'a State) -> Option<&'a License> {
        let raised = self.rules.iter().filter(|rule| rule.kind == RuleKind::Reserve && rule.after > rule.before);
        raised.filter_map(|rule| state.license(rule.license)).find(|license| {
            let changed = self.overage.iter().find(|(id, _)| *id == license.id);
            let limit = changed.map_or(license.overage_limit, |(_, limit)| *limit);
            limit == OverUse::Allow && license.policy.over_use == OverUse::Allow
        })
    }

    /// Sets the customer's overage limit. Returns whether that is a change.
    pub fn limit_overage(&mut self, license: &License, limit: OverUse) -> bool {
        let is_changed = license.overage_limit != limit;
        self.overage.extend(is_changed.then_some((license.id, limit)));
        is_changed
    }

    /// Gives a virtual account exactly these groups and rules. A group that only a rule names stays as it is. Each of
    /// the `groups` keeps its members of the kinds that `external` has for its name.
    ///
    /// # Errors
    /// If a group or rule is given twice, or a rule names a group that neither is given nor exists.
    pub fn replace(
        &mut self,
        state: &State,
        va: VirtualAccountId,
        groups: &BTreeMap<String, Members>,
        external: &BTreeMap<String, BTreeSet<MemberKind>>,
        rules: impl IntoIterator<Item = (NamedRule, u64)>,
    ) -> Result<(), String> {
        let mut names = self.replace_groups(state, va, groups, external)?;
        let key = |license: LicenseId, kind: RuleKind, target: &NamedTarget| match target {
            NamedTarget::User(name) => (license, kind, NamedTarget::User(state.user_key(name).into_owned())),
            NamedTarget::Group(name) => (license, kind, NamedTarget::Group(fold(name).into_owned())),
            NamedTarget::Label(_) | NamedTarget::Everyone => (license, kind, target.clone()),
        };
        let mut all = BTreeMap::new();
        for rule @ &AllocationRule { license, kind, count, .. } in state.allocation_rules(va) {
            let change =
                RuleChange { va, license, kind, target: rule.named_target(), before: Some(count), after: None };
            all.insert(key(license, kind, &change.target), change);
        }
        for ((license, kind, target), count) in rules {
            let text = || format!("the rule \"{}\" of {}", kind.describe(&target, count), state.rule_tag(license));
            if let NamedTarget::Group(name) = &target {
                let is_defined = !names.insert(fold(name).into_owned());
                if !is_defined && state.allocation_group_by_name(va, name).is_none() {
                    return Err(format!("{} names a group that is neither in the file nor on the server", text()));
                }
            }
            let new = || RuleChange { va, license, kind, target: target.clone(), before: None, after: None };
            let change = all.entry(key(license, kind, &target)).or_insert_with(new);
            if let Some(other) = change.after.replace(count).filter(|other| *other != count) {
                return Err(format!("{} contradicts \"{}\"", text(), kind.describe(&change.target, other)));
            }
        }
        let deleted = state.allocation_groups(va).filter(|group| !names.contains(&*fold(&group.name)));
        self.deleted_groups.extend(deleted.map(|group| (va, group.id)));
        self.rules.extend(all.into_values().filter(|change| change.before != change.after));
        Ok(())
    }

    /// Returns the folded names of the groups.
    fn replace_groups(
        &mut self,
        state: &State,
        va: VirtualAccountId,
        groups: &BTreeMap<String, Members>,
        external: &BTreeMap<String, BTreeSet<MemberKind>>,
    ) -> Result<BTreeSet<String>, String> {
        let mut names = BTreeSet::new();
        for (name, members) in groups {
            if !names.insert(fold(name).into_owned()) {
                return Err(format!("the group \"{name}\" is defined twice, because group names ignore case"));
            }
            let known = state.allocation_group_by_name(va, name);
            let stored = known.into_iter().flat_map(|group| state.group_members(group.id));
            let kinds = Vec::from_iter(external.get(name).into_iter().flatten().copied());
            let owned = stored.filter(|member| !kinds.contains(&member.kind));
            let stored: Members = owned.map(|member| (member.kind, member.value.clone())).collect();
            if known.is_none() || stored != *members {
                let add = members.difference(&stored).cloned().collect();
                let remove = stored.difference(members).cloned().collect();
                self.groups.push(GroupChange { va, name: name.clone(), add, remove });
            }
            if kinds != external_kinds(state, va, name) {
                self.external.push(ExternalChange { va, name: name.clone(), kinds });
            }
        }
        Ok(names)
    }

    /// The virtual accounts whose groups or rules change.
    #[must_use]
    pub fn virtual_accounts(&self) -> BTreeSet<VirtualAccountId> {
        let of_groups = self.groups.iter().map(|group| group.va).chain(self.deleted_groups.iter().map(|(va, _)| *va));
        of_groups
            .chain(self.external.iter().map(|change| change.va))
            .chain(self.rules.iter().map(|rule| rule.va))
            .collect()
    }

    /// The changes in words, for the state before them: overage limits, rules, then groups.
    pub fn differences(&self, state: &State) -> impl Iterator<Item = RuleDifference> {
        let line = |va, is_added, text| RuleDifference { va, is_added, text };
        let licenses = self.overage.iter().filter_map(|(id, limit)| Some((state.license(*id)?, *limit)));
        let overage = licenses.flat_map(move |(license, limit)| {
            let sides = [(false, license.overage_limit), (true, limit)].into_iter();
            let limits = sides.filter(|(_, limit)| *limit != OverUse::Allow);
            limits
                .map(move |(is_added, limit)| line(None, is_added, format!("{}: overage limit ({limit})", license.tag)))
        });
        let rules = self.rules.iter().flat_map(move |rule| {
            [(false, rule.before), (true, rule.after)].into_iter().filter_map(move |(is_added, count)| {
                let text = format!("{}: {}", state.rule_tag(rule.license), rule.kind.describe(&rule.target, count?));
                Some(line(Some(rule.va), is_added, text))
            })
        });
        let deleted = self.deleted_groups.iter().filter_map(|(_, id)| state.allocation_group(*id));
        let deleted = deleted.map(move |group| line(Some(group.va), false, format!("group {}", group.name)));
        let groups = self.groups.iter().flat_map(move |GroupChange { va, name, add, remove }| {
            let is_new = state.allocation_group_by_name(*va, name).is_none();
            let members = remove.iter().map(|member| (false, member)).chain(add.iter().map(|member| (true, member)));
            let members = members.map(move |(is_added, (kind, value))| {
                line(Some(*va), is_added, format!("group {name}: {kind} {value}"))
            });
            is_new.then(|| line(Some(*va), true, format!("group {name}"))).into_iter().chain(members)
        });
        let mut external = Vec::new();
        for ExternalChange { va, name, kinds } in &self.external {
            let before = external_kinds(state, *va, name);
            let removed = before.iter().filter(|kind| !kinds.contains(kind));
            let added = kinds.iter().filter(|kind| !before.contains(kind));
            let text = |kind: &MemberKind| format!("group {name}: external {kind}s");
            external.extend(removed.map(|kind| line(Some(*va), false, text(kind))));
            external.extend(added.map(|kind| line(Some(*va), true, text(kind))));
        }
        overage.chain(rules).chain(deleted).chain(groups).chain(external)
    }

    /// One line for each of the first changes. `None` if nothing changes.
    pub(crate) fn audit_text(&self, state: &State) -> Option<String> {
        let account = &state.account(self.account)?.name;
        let mut differences = self.differences(state);
        let mut lines = Vec::new();
        for RuleDifference { va, is_added, text } in differences.by_ref().take(AUDITED) {
            let va = va.and_then(|id| state.virtual_account(id)).map(|va| format!("/{}", va.name)).unwrap_or_default();
            lines.push(format!("{account}{va}: {} {text}", if is_added { "added" } else { "removed" }));
        }
        let rest = differences.count();
        lines.extend((rest > 0).then(|| format!("{account}: and {rest} more")));
        (!lines.is_empty()).then(|| lines.join("\n"))
    }
}

fn external_kinds<'a>(state: &'a State, va: VirtualAccountId, name: &str) -> &'a [MemberKind] {
    state.allocation_group_by_name(va, name).map_or(&[], |group| group.external.as_slice())
}
