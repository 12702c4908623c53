//! Floating seats with their holders and their queue.

use super::long_lists::{Take, each};
use super::named_users;
use crate::service::{Call, Service};
use crate::view::{View, account_name, vendor_name};
use license::{Action, Command, InstanceId, LicenseId, Millis, Place, SeatRule};
use net::AdminError;
use proto::admin::*;
use proto::time;
use std::collections::BTreeMap;
use std::mem::take;
use tonic::Request;

/// How many seats of a license each instance has reported as idle, and since when all of these are idle.
pub(super) type Idleness = BTreeMap<(InstanceId, LicenseId), (u64, Millis)>;

impl Service {
    pub(super) fn idleness(&self) -> Idleness {
        let mut idleness = Idleness::new();
        let Some(leases) = self.leases.lock().upgrade() else { return idleness };
        let state = self.state();
        let now = self.now();
        for seat in leases.idle_seats(&state) {
            let (count, since) = idleness.entry((seat.instance, seat.license)).or_default();
            *count = count.saturating_add(seat.count);
            *since = Millis(now.0.saturating_sub(seat.seconds.saturating_mul(1_000))).max(*since);
        }
        idleness
    }
}

impl proto::calls::Seats for Service {
    async fn list(&self, request: Request<ListSeatsRequest>) -> Result<ListSeatsReply, AdminError> {
        let (call, asked) = Call::split(request)?;
        let (state, idleness, limit) = (self.state(), self.idleness(), asked.limit);
        let find = move |view: View<'_>, take: Take<'_, Seat>| holders(view, asked.clone(), &idleness, take);
        self.long_list(&call, state, limit, find, |seats, total| ListSeatsReply { seats, total }).await
    }

    async fn queue(&self, request: Request<ListSeatsRequest>) -> Result<ListWaitersReply, AdminError> {
        let (call, asked) = Call::split(request)?;
        let limit = asked.limit;
        let find = move |view: View<'_>, take: Take<'_, Waiter>| waiters(view, asked.clone(), take);
        self.long_list(&call, self.state(), limit, find, |waiters, total| ListWaitersReply { waiters, total }).await
    }

    async fn free(&self, request: Request<FreeSeatRequest>) -> Result<(), AdminError> {
        let (call, FreeSeatRequest { account, instance, license }) = Call::split(request)?;
        let named = InstanceRef { account, instance };
        let found = self.instance_by_id(&call, named.clone()).await;
        let command = |view: View<'_>| {
            let instance = match view.held_back(&named, &license)? {
                Some(removed) => removed,
                None => found
                    .and_then(|found| view.instance(&found, &[]))
                    .map_err(|error| named_users::suggest(view, &named, &license, error))?,
            };
            let permit = view.permit(Action::ManageInstances, Place::VirtualAccount(instance.va))?;
            let account = account_name(view.state, view.state.virtual_account(instance.va).map(|va| va.account));
            let license = view.license(view.account(&account)?, &license)?.id;
            Ok((permit, Command::FreeSeat { instance: instance.id, license }))
        };
        self.change(&call, command).await?;
        Ok(())
    }

    async fn list_named_users(&self, request: Request<ListSeatsRequest>) -> Result<ListNamedUsersReply, AdminError> {
        let (call, request) = Call::split(request)?;
        let limit = request.limit;
        let now = self.now();
        let find = move |view: View<'_>, take: Take<'_, NamedUser>| named_users::list(view, request.clone(), now, take);
        self.long_list(&call, self.state(), limit, find, |named_users, total| ListNamedUsersReply {
            named_users,
            total,
        })
        .await
    }

    async fn free_named_user(&self, request: Request<FreeNamedUserRequest>) -> Result<(), AdminError> {
        let (call, request) = Call::split(request)?;
        self.change(&call, |view: View<'_>| named_users::free(view, &request)).await?;
        Ok(())
    }
}

impl proto::calls::Waiters for Service {
    async fn cancel(&self, request: Request<InstanceRef>) -> Result<(), AdminError> {
        let (call, named) = Call::split(request)?;
        let found = self.instance_by_id(&call, named).await;
        let command = |view: View<'_>| {
            let instance = view.instance(&found?, &[])?;
            let permit = view.permit(Action::ManageInstances, Place::VirtualAccount(instance.va))?;
            Ok((permit, Command::CancelWait { instance: instance.id }))
        };
        self.change(&call, command).await?;
        Ok(())
    }
}

/// Takes the place and the license out of a request.
pub(super) fn chosen(
    view: View<'_>,
    asked: &mut ListSeatsRequest,
) -> Result<(VirtualAccountRef, Option<LicenseId>), AdminError> {
    let mut place =
        VirtualAccountRef { account: take(&mut asked.account), virtual_account: take(&mut asked.virtual_account) };
    let only = match take(&mut asked.license).as_str() {
        "" => None,
        name => {
            let account = view.account_with(&place.account, name)?;
            place.account = format!("id:{}", account.id);
            Some(view.license(account, name)?.id)
        }
    };
    Ok((place, only))
}

pub(super) fn waiters(view: View<'_>, mut asked: ListSeatsRequest, take: Take<'_, Waiter>) -> Result<u64, AdminError> {
    let (state, (place, only)) = (view.state, chosen(view, &mut asked)?);
    let seen: BTreeMap<_, _> = view.virtual_accounts(Some(&place))?.into_iter().map(|seen| (seen.1.id, seen)).collect();
    let mut wishes: Vec<_> =
        state.waiters().flat_map(|waiter| waiter.counts.iter().map(move |wish| (waiter, *wish))).collect();
    wishes.sort_by_cached_key(|(waiter, (license, _))| state.wait_order(waiter, *license, 0));
    let wishes = wishes.into_iter().filter_map(|(waiter, (license, count))| {
        let place = seen.get(&waiter.va).filter(|_| only.is_none_or(|only| only == license))?;
        Some((waiter, place, state.instance(waiter.instance)?, state.license(license)?, count))
    });
    each(
        wishes,
        |(waiter, (account, va), instance, license, count)| Waiter {
            license: license.name.clone(),
            license_id: license.id.0,
            instance: instance.name(),
            instance_id: instance.id.0,
            account: account.name.clone(),
            vendor: vendor_name(state, account.id),
            virtual_account: va.name.clone(),
            count,
            since: time(waiter.since),
            host: instance.host().unwrap_or_default().to_owned(),
            place: state.place(waiter, license.id),
            user: instance.name_for(SeatRule::Cap).to_owned(),
            label: instance.name_for(SeatRule::Reservation).to_owned(),
        },
        &asked,
        take,
    )
}

fn holders(
    view: View<'_>,
    mut asked: ListSeatsRequest,
    idleness: &Idleness,
    take: Take<'_, Seat>,
) -> Result<u64, AdminError> {
    let state = view.state;
    let (place, only) = chosen(view, &mut asked)?;
    let seen: BTreeMap<_, _> = view.virtual_accounts(Some(&place))?.into_iter().map(|(_, va)| (va.id, va)).collect();
    let mut holders = Vec::from_iter(state.seat_holders().map(|(id, _)| id).chain(state.borrowers()));
    holders.sort_unstable();
    holders.dedup();
    let holders = holders.into_iter().filter_map(|id| state.instance(id)).chain(state.unreturned());
    let held = holders.filter(|instance| seen.contains_key(&instance.va)).flat_map(|instance| {
        let seats = instance.seats.iter().filter(|seat| only.is_none_or(|only| only == seat.license));
        seats.filter_map(move |seat| Some((instance, state.license(seat.license)?)))
    });
    each(held, |(instance, license)| holder(state, instance, license, idleness), &asked, take)
}

/// What an instance holds of a license, with or without a lease.
pub(super) fn holder(
    state: &license::State,
    instance: &license::Instance,
    held: &license::License,
    idleness: &Idleness,
) -> Seat {
    let license = held.id;
    let va = state.virtual_account(instance.va);
    let seat = instance.seat(license);
    let until = seat.and_then(|seat| seat.until);
    let mut held_back = state.held_back_for(instance.certificate.key_hash);
    let held_back = held_back.any(|kept| (kept.instance, kept.license) == (instance.id, license));
    let idle = idleness.get(&(instance.id, license));
    Seat {
        license: held.name.clone(),
        license_id: license.0,
        instance_id: instance.id.0,
        account: account_name(state, va.map(|va| va.account)),
        vendor: vendor_name(state, va.map(|va| va.account)),
        virtual_account: va.map(|va| va.name.clone()).unwrap_or_default(),
        instance: instance.name(),
        count: instance.count(license),
        since: time(seat.map(|seat| seat.since)),
        lease_seconds: seat.map_or(0, |seat| seat.lease_seconds),
        borrowed_until: time(until.filter(|_| !held_back)),
        held_back_until: time(until.filter(|_| held_back)),
        user: instance.name_for(SeatRule::Cap).to_owned(),
        label: instance.name_for(SeatRule::Reservation).to_owned(),
        idle_count: idle.map_or(0, |(count, _)| instance.count(license).min(*count)),
        idle_since: time(idle.map(|(_, since)| *since)),
        removed: state.instance(instance.id).is_none(),
        product_type: instance.product_type.to_string(),
        software_version: instance.software_version.to_string(),
        host: instance.host().unwrap_or_default().to_owned(),
    }
}
