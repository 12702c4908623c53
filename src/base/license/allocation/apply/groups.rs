//! Changes of groups.

use crate::allocation::changes::GroupChange;
use crate::allocation::groups::{Replaced, kinds_of};
use crate::allocation::limits::{MAX_GROUP_MEMBERS, MAX_GROUPS};
use crate::allocation::{AllocationGroup, GroupMember, MEMBERS_PER_COMMAND, MemberKind, Regrouping, RuleTarget, fold};
use crate::basics::{GroupId, InstanceId, Reason, Refusal, VirtualAccountId, at, inputs, refuse};
use crate::products::Instance;
use crate::state::{Apply, Done, Outcome};
use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) fn check_group_name(name: &str) -> Result<(), Refusal> {
    inputs::name("group name", name).and_then(|()| inputs::name("group name", &fold(name))).map_err(at("name"))
}

impl Apply<'_> {
    pub fn change_group(
        &mut self,
        va: VirtualAccountId,
        name: &str,
        add: &[(MemberKind, String)],
        remove: &[(MemberKind, String)],
        replace: bool,
    ) -> Done {
        self.edit_group(va, name, add, remove, Replaced::all_if(replace))
    }

    fn edit_group(
        &mut self,
        va: VirtualAccountId,
        name: &str,
        add: &[(MemberKind, String)],
        remove: &[(MemberKind, String)],
        replaced: Replaced,
    ) -> Done {
        self.va(va)?;
        check_group_name(name)?;
        if add.len() + remove.len() > MEMBERS_PER_COMMAND {
            let message = format!("At most {MEMBERS_PER_COMMAND} members change at once; add them in several steps.");
            return Err(refuse(Reason::Limit, message));
        }
        let kinds = self.state.allocation_group_by_name(va, name).map(|group| self.state.member_kinds(group.id));
        let group = self.change_members(va, name, add, remove, replaced)?;
        // The index knows which rules need a user, a host or an address.
        if kinds.is_some_and(|kinds| kinds != self.state.member_kinds(group)) {
            self.index_rules_in(va);
        }
        Ok(Outcome::Created(group.0))
    }

    pub fn set_external_members(&mut self, va: VirtualAccountId, name: &str, members: &[(MemberKind, String)]) -> Done {
        let outcome = self.edit_group(va, name, members, &[], Replaced::GivenKinds)?;
        let earlier = self.state.allocation_group_by_name(va, name).into_iter().flat_map(|group| &group.external);
        let kinds: BTreeSet<MemberKind> = earlier.copied().chain(kinds_of(members)).collect();
        self.set_external_kinds(va, name, &Vec::from_iter(kinds))?;
        Ok(outcome)
    }

    pub fn set_external_kinds(
        &mut self,
        va: VirtualAccountId,
        name: &str,
        kinds: &[MemberKind],
    ) -> Result<(), Refusal> {
        let group = self.state.allocation_group_by_name(va, name).ok_or_else(Refusal::changed)?;
        if group.external != kinds {
            let group = AllocationGroup { external: kinds.to_vec(), ..group.clone() };
            self.state.allocation_groups.put(group, self.changes);
            self.revise_rules(self.va(va)?.account);
        }
        Ok(())
    }

    /// The rules that name the group must be indexed again afterwards.
    pub fn change_members(
        &mut self,
        va: VirtualAccountId,
        name: &str,
        add: &[(MemberKind, String)],
        remove: &[(MemberKind, String)],
        replaced: Replaced,
    ) -> Result<GroupId, Refusal> {
        let known = self.state.allocation_group_by_name(va, name).map(|group| group.id);
        let GroupChange { add, remove, .. } = self.state.member_changes(va, name, add, remove, replaced)?;
        let groups = self.state.allocation_groups.len() + usize::from(known.is_none());
        if groups > MAX_GROUPS || self.state.group_members.len() + add.len() - remove.len() > MAX_GROUP_MEMBERS {
            let message = format!(
                "A server has at most {MAX_GROUPS} groups with {MAX_GROUP_MEMBERS} members in all; remove some first."
            );
            return Err(refuse(Reason::Limit, message));
        }
        if known.is_none() || !add.is_empty() || !remove.is_empty() {
            self.revise_rules(self.va(va)?.account);
        }
        let group = known.unwrap_or_else(|| self.create_group(va, name));
        for (members, is_member) in [(remove, false), (add, true)] {
            members
                .into_iter()
                .for_each(|(kind, value)| self.set_member(va, GroupMember { group, kind, value }, is_member));
        }
        self.begin_regrouping(va);
        Ok(group)
    }

    fn create_group(&mut self, va: VirtualAccountId, name: &str) -> GroupId {
        let id = GroupId(self.next_id());
        self.state.index.memberships.entry(va).or_default().groups.insert(fold(name).into_owned(), id);
        self.state
            .allocation_groups
            .put(AllocationGroup { id, va, name: name.to_owned(), external: Vec::new() }, self.changes);
        id
    }

    fn set_member(&mut self, va: VirtualAccountId, member: GroupMember, is_member: bool) {
        self.state.index.memberships.entry(va).or_default().set(&member, is_member, &self.state.index.domains);
        match is_member {
            true => self.state.group_members.put(member, self.changes),
            false => self.state.group_members.remove(&(member.group, member.kind, member.value), self.changes),
        };
    }

    pub fn group_in(&self, va: VirtualAccountId, id: GroupId) -> Result<&AllocationGroup, Refusal> {
        self.state.allocation_group(id).filter(|group| group.va == va).ok_or_else(|| no_group(id))
    }

    /// Deleting its rules with it could open a license to everybody.
    pub fn delete_group(&mut self, id: GroupId) -> Done {
        let group = self.state.allocation_group(id).ok_or_else(|| no_group(id))?.clone();
        if let Some(rule) = self.state.allocation_rules(group.va).find(|rule| rule.target == RuleTarget::Group(id)) {
            let license = self.state.license(rule.license).map_or("*", |license| &license.name);
            return Err(refuse(
                Reason::NotEmpty,
                format!("\"{license}\" still has the rule \"{rule}\"; remove it first."),
            ));
        }
        self.delete_unused_group(&group)
    }

    /// Deletes a group that no rule names.
    pub fn delete_unused_group(&mut self, group: &AllocationGroup) -> Done {
        if let Some(token) =
            self.state.tokens(group.va).find(|token| token.group == Some(group.id) && token.end(self.now).is_none())
        {
            return Err(refuse(
                Reason::NotEmpty,
                format!("Token {} is for group \"{}\"; revoke it first.", token.id, group.name),
            ));
        }
        self.revise_rules(self.va(group.va)?.account);
        self.drop_group(group);
        self.begin_regrouping(group.va);
        Ok(Outcome::Done)
    }

    pub fn drop_group(&mut self, group: &AllocationGroup) {
        for member in Vec::from_iter(self.state.group_members(group.id).cloned()) {
            self.set_member(group.va, member, false);
        }
        let groups = &mut self.state.index.memberships.entry(group.va).or_default().groups;
        groups.remove(&*fold(&group.name));
        if groups.is_empty() {
            self.state.index.memberships.remove(&group.va);
        }
        self.state.allocation_groups.remove(&group.id, self.changes);
    }

    pub fn regroup_all(&mut self) {
        for va in Vec::from_iter(self.state.virtual_accounts.keys().copied()) {
            self.begin_regrouping(va);
        }
    }

    pub fn begin_regrouping(&mut self, va: VirtualAccountId) {
        if self.state.instances_of(va, None).next().is_some() || self.state.names_in(va, None).next().is_some() {
            self.state.regroupings.put(Regrouping { va, done: None }, self.changes);
        }
    }

    /// Counts instances and named users for their present groups, a few at a time. A request does that at once for its
    /// own instance.
    pub fn regroup_instances(&mut self, mut at_most: usize) {
        while let Some(&Regrouping { va, done }) = self.state.regroupings.get_min().map(|(_, first)| &**first) {
            let mut ids = Vec::from_iter(self.state.instances_of(va, done).take(at_most).map(|instance| instance.id));
            ids.extend(self.state.names_in(va, done).take(at_most).map(|name| name.id));
            ids.sort_unstable();
            ids.truncate(at_most);
            for &id in &ids {
                self.regroup_instance(id);
                self.regroup_name(va, id);
            }
            at_most -= ids.len();
            if at_most == 0 {
                self.state.regroupings.put(Regrouping { va, done: ids.last().copied() }, self.changes);
                break;
            }
            self.state.regroupings.remove(&va, self.changes);
        }
    }

    pub fn regroup_instance(&mut self, id: InstanceId) {
        let Some(old) = self.state.instance(id) else { return };
        let holder = self.state.identified(old, old.holder.as_deref().cloned().unwrap_or_default());
        if holder.as_ref() != old.holder.as_deref() {
            let before = self.state.counted(old);
            let mut instance = Instance { holder: holder.map(Arc::new), ..old.clone() };
            self.recount(&mut instance, &before);
            self.put_instance(instance);
        }
    }
}

fn no_group(id: GroupId) -> Refusal {
    refuse(Reason::NotFound, format!("There is no group {id}."))
}
