//! Groups of users, hosts and subnets.

use super::{gone, page_of};
use crate::service::{Call, Service};
use crate::view::{View, account_name, vendor_name};
use license::{Action, AllocationGroup, Command, GroupId, MemberKind, Place, State};
use net::AdminError;
use proto::admin::*;
use std::mem::take;
use tonic::Request;

/// What a request does with its members.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    Set,
    Add,
    Remove,
}

impl proto::calls::Groups for Service {
    async fn list(&self, request: Request<ListGroupsRequest>) -> Result<ListGroupsReply, AdminError> {
        let (call, mut request) = Call::split(request)?;
        let state = self.state();
        let place = VirtualAccountRef {
            account: take(&mut request.account),
            virtual_account: take(&mut request.virtual_account),
        };
        let vas = call.view(&state).virtual_accounts(Some(&place))?;
        let groups = vas.iter().flat_map(|(_, va)| state.allocation_groups(va.id));
        let (groups, total) = page_of(groups, |group| message(&state, group), &request)?;
        Ok(ListGroupsReply { groups, total })
    }

    async fn set(&self, request: Request<GroupMembersRequest>) -> Result<Group, AdminError> {
        self.change_group(request, Change::Set).await
    }

    async fn add(&self, request: Request<GroupMembersRequest>) -> Result<Group, AdminError> {
        self.change_group(request, Change::Add).await
    }

    async fn remove(&self, request: Request<GroupMembersRequest>) -> Result<Group, AdminError> {
        self.change_group(request, Change::Remove).await
    }

    async fn delete(&self, request: Request<GroupRef>) -> Result<(), AdminError> {
        let (call, GroupRef { account, virtual_account, group }) = Call::split(request)?;
        let command = |view: View<'_>| {
            let va = view.virtual_account(&VirtualAccountRef { account, virtual_account })?.id;
            let permit = view.permit(Action::ManageInstances, Place::VirtualAccount(va))?;
            Ok((permit, Command::DeleteGroup { group: view.group(va, &group)?.id }))
        };
        self.change(&call, command).await.map(drop)
    }
}

impl Service {
    async fn change_group(&self, request: Request<GroupMembersRequest>, change: Change) -> Result<Group, AdminError> {
        let (call, GroupMembersRequest { account, virtual_account, group, users, hosts, subnets }) =
            Call::split(request)?;
        let command = |view: View<'_>| {
            let va = view.virtual_account(&VirtualAccountRef { account, virtual_account })?.id;
            let permit = view.permit(Action::ManageInstances, Place::VirtualAccount(va))?;
            let name = input::typed::trim(&group).to_owned();
            let kinds = [(MemberKind::User, users), (MemberKind::Host, hosts), (MemberKind::Subnet, subnets)];
            let members = kinds
                .into_iter()
                .flat_map(|(kind, values)| values.into_iter().map(move |value| (kind, value)))
                .collect();
            let (add, remove) = match change {
                Change::Set | Change::Add => (members, Vec::new()),
                Change::Remove => view.group(va, &name).map(|_| (Vec::new(), members))?,
            };
            Ok((permit, Command::ChangeGroup { va, name, add, remove, replace: change == Change::Set }))
        };
        let id = GroupId(self.change(&call, command).await?);
        let state = self.state();
        Ok(message(&state, state.allocation_group(id).ok_or_else(|| gone("group"))?))
    }
}

fn message(state: &State, group: &AllocationGroup) -> Group {
    let va = state.virtual_account(group.va);
    let members = |kind| {
        state.group_members(group.id).filter(|member| member.kind == kind).map(|member| member.value.clone()).collect()
    };
    Group {
        id: group.id.0,
        name: group.name.clone(),
        account: account_name(state, va.map(|va| va.account)),
        vendor: vendor_name(state, va.map(|va| va.account)),
        virtual_account: va.map(|va| va.name.clone()).unwrap_or_default(),
        users: members(MemberKind::User),
        hosts: members(MemberKind::Host),
        subnets: members(MemberKind::Subnet),
    }
}
