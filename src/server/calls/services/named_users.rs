//! The users to whom licenses are assigned.

use super::long_lists::{Take, each};
use super::seats::chosen;
use crate::Permit;
use crate::view::{View, account_name, id, missing, vendor_name};
use license::{Action, Command, InstanceId, Millis, Place, State};
use net::{AdminError, Kind};
use proto::admin::{FreeNamedUserRequest, InstanceRef, ListSeatsRequest, NamedUser, VirtualAccountRef};
use proto::time;

pub(super) fn list(
    view: View<'_>,
    mut request: ListSeatsRequest,
    now: Millis,
    take: Take<'_, NamedUser>,
) -> Result<u64, AdminError> {
    let state = view.state;
    let (place, only) = chosen(view, &mut request)?;
    let pools = view.virtual_accounts(Some(&place))?.into_iter().flat_map(|(_, va)| state.pools(va.id));
    let pools = pools.filter(|pool| only.is_none_or(|only| only == pool.license));
    let names = pools.flat_map(|pool| state.named_users(pool.va, pool.license));
    each(names, |name| message(state, name, now), &request, take)
}

pub(super) fn message(state: &State, name: &license::NamedUser, now: Millis) -> NamedUser {
    let va = state.virtual_account(name.va);
    let account = va.map(|va| va.account);
    NamedUser {
        id: name.id.0,
        user: name.user().to_owned(),
        license: state.license(name.license).map(|license| license.name.clone()).unwrap_or_default(),
        license_id: name.license.0,
        account: account_name(state, account),
        vendor: vendor_name(state, account),
        virtual_account: va.map(|va| va.name.clone()).unwrap_or_default(),
        count: name.count,
        since: time(name.since),
        // Lists omit the seconds, and must not show a minute in which it still cannot be freed.
        free_from: time(Millis(state.name_held_until(name).0.next_multiple_of(Millis::MINUTE))),
        in_use: state.is_name_in_use(name),
        can_be_freed: state.check_name_can_be_freed(name, now).is_ok(),
    }
}

pub(super) fn free(view: View<'_>, request: &FreeNamedUserRequest) -> Result<(Permit, Command), AdminError> {
    let name = find(view, request)?;
    let permit = view.permit(Action::ManageInstances, Place::VirtualAccount(name.va))?;
    Ok((permit, Command::FreeName { va: name.va, name: name.id }))
}

/// Changes the hint of `error` if the product instance that was not found is a named user of the license.
pub(super) fn suggest(view: View<'_>, instance: &InstanceRef, license: &str, error: AdminError) -> AdminError {
    let request = FreeNamedUserRequest {
        account: instance.account.clone(),
        license: license.to_owned(),
        user: instance.instance.clone(),
        ..Default::default()
    };
    if error.kind == Kind::NotFound && find(view, &request).is_ok() {
        return error.hint("add --named to free the named user");
    }
    error
}

fn find<'a>(view: View<'a>, request: &FreeNamedUserRequest) -> Result<&'a license::NamedUser, AdminError> {
    let state = view.state;
    let account = view.account_with(&request.account, &request.license)?;
    let license = view.license(account, &request.license)?.id;
    let place =
        VirtualAccountRef { account: format!("id:{}", account.id), virtual_account: request.virtual_account.clone() };
    let user = input::typed::trim(&request.user);
    let found = view.virtual_accounts(Some(&place))?.into_iter().filter_map(|(_, va)| match id(user) {
        Some(id) => state.named_user(va.id, InstanceId(id)).filter(|name| name.license == license),
        None => state.named_user_called(va.id, license, user),
    });
    let names = Vec::from_iter(found);
    match names[..] {
        [only] => Ok(only),
        [] => Err(missing("named user", user, "seat list --named").at("user")),
        _ => Err(AdminError::new(Kind::Invalid, format!("`{user}` has this license in several virtual accounts"))
            .at("virtual_account")
            .hint("choose one with --virtual-account; ")
            .command("seat list --named")
            .then(" shows them")),
    }
}
