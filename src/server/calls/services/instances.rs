//! Product instances.

use super::gone;
use super::long_lists::{MOST_ROWS, Take};
use crate::Permit;
use crate::service::{Call, Service};
use crate::view::{View, account_name, account_of, instance_id, vendor_name};
use license::{Action, AlertKind, Command, InstanceId, Place, State, VirtualAccountId};
use listing::{Having, InstanceSearch, Lists, Order, Window, Within};
use net::{AdminError, Kind};
use proto::admin::*;
use proto::time;
use tonic::Request;

impl proto::calls::Instances for Service {
    async fn answer(&self, request: Request<AnswerFileRequest>) -> Result<AnswerFile, AdminError> {
        let (call, asked) = Call::split(request)?;
        self.answer_file(&call, asked).await
    }

    async fn list(&self, request: Request<ListInstancesRequest>) -> Result<ListInstancesReply, AdminError> {
        let (call, mut asked) = Call::split(request)?;
        // There can be a million instances, so only a download gets more than one page.
        if web::export::tap::<Instance>().is_none() && !(1..=MOST_ROWS).contains(&asked.limit) {
            asked.limit = MOST_ROWS;
        }
        let (lists, limit) = (self.lists().clone(), asked.limit);
        let find = move |view: View<'_>, take: Take<'_, Instance>| find(&lists, view, asked.clone(), take);
        self.long_list(&call, self.state(), limit, find, |instances, total| ListInstancesReply { instances, total })
            .await
    }

    async fn show(&self, request: Request<InstanceRef>) -> Result<Instance, AdminError> {
        let (call, asked) = Call::split(request)?;
        let found = self.instance_by_id(&call, asked).await?;
        let state = self.state();
        Ok(message(&state, call.view(&state).instance(&found, &[])?))
    }

    async fn transfer(&self, request: Request<TransferInstanceRequest>) -> Result<Instance, AdminError> {
        let (call, TransferInstanceRequest { account, instance, virtual_account }) = Call::split(request)?;
        let found = self.instance_by_id(&call, InstanceRef { account, instance }).await;
        let command = |view: View<'_>| {
            let instance = view.instance(&found.clone()?, &[])?;
            let nowhere = || AdminError::new(Kind::Internal, "this product instance has no account");
            let account = account_of(view.state, instance).ok_or_else(nowhere)?;
            let to = view.virtual_account_of(account, &virtual_account)?.id;
            view.permit(Action::ManageInstances, Place::VirtualAccount(instance.va))?;
            let permit = view.permit(Action::ManageInstances, Place::VirtualAccount(to))?;
            Ok((permit, Command::TransferInstance { instance: instance.id, to }))
        };
        self.change(&call, command).await?;
        self.instance(&call, found)
    }

    async fn set_location(&self, request: Request<SetLocationRequest>) -> Result<Instance, AdminError> {
        let (call, SetLocationRequest { account, instance, location }) = Call::split(request)?;
        let found = self.instance_by_id(&call, InstanceRef { account, instance }).await;
        let command = |view: View<'_>| {
            let (instance, permit) = managed(view, &found.clone()?)?;
            Ok((permit, Command::SetLocation { instance, location: location.unwrap_or_default() }))
        };
        self.change(&call, command).await?;
        self.instance(&call, found)
    }

    async fn remove(&self, request: Request<InstanceRef>) -> Result<(), AdminError> {
        let (call, asked) = Call::split(request)?;
        let found = self.instance_by_id(&call, asked).await;
        let command = |view: View<'_>| {
            let (instance, permit) = managed(view, &found?)?;
            Ok((permit, Command::RemoveInstance { instance }))
        };
        self.change(&call, command).await?;
        Ok(())
    }

    async fn list_stranded(&self, request: Request<ListStrandedRequest>) -> Result<ListStrandedReply, AdminError> {
        let (call, asked) = Call::split(request)?;
        self.stranded(&call, asked).await
    }

    async fn dismiss_stranded(&self, request: Request<DismissStrandedRequest>) -> Result<(), AdminError> {
        let (call, asked) = Call::split(request)?;
        self.dismiss(&call, asked).await
    }
}

impl Service {
    /// The same product instance with its ID. Names are searched on another thread than those that serve requests. A
    /// repeated change ignores the error, because the instance may no longer exist.
    pub(super) async fn instance_by_id(&self, call: &Call, named: InstanceRef) -> Result<InstanceRef, AdminError> {
        if instance_id(&named.instance).is_some() {
            return Ok(named);
        }
        let (lists, caller) = (self.lists().clone(), call.caller.clone());
        let found = tokio::task::spawn_blocking(move || {
            let (state, hosts) = lists.with_host_name(&named.instance);
            let found = View { state: &state, caller: &caller }.instance(&named, &hosts);
            found.map(|instance| InstanceRef { account: String::new(), instance: format!("id:{}", instance.id) })
        });
        found.await.map_err(|error| AdminError::new(Kind::Internal, error.to_string()))?
    }

    /// The answer to a change: the current product instance.
    fn instance(&self, call: &Call, found: Result<InstanceRef, AdminError>) -> Result<Instance, AdminError> {
        let state = self.state();
        let changed = found.and_then(|found| call.view(&state).instance(&found, &[]));
        Ok(message(&state, changed.map_err(|_| gone("product instance"))?))
    }
}

/// The product instance, if the caller may manage it.
fn managed(view: View<'_>, found: &InstanceRef) -> Result<(InstanceId, Permit), AdminError> {
    let instance = view.instance(found, &[])?;
    Ok((instance.id, view.permit(Action::ManageInstances, Place::VirtualAccount(instance.va))?))
}

fn find(
    lists: &Lists,
    view: View<'_>,
    asked: ListInstancesRequest,
    take: Take<'_, Instance>,
) -> Result<u64, AdminError> {
    let place = VirtualAccountRef { account: asked.account, virtual_account: asked.virtual_account };
    let account = view.account_or_server(&place.account)?.map(|account| account.id);
    let whole = place.virtual_account.is_empty() && view.sees(account.map_or(Place::Server, Place::Account));
    let seen = if whole { Vec::new() } else { view.virtual_accounts(Some(&place))? };
    let seen: Vec<VirtualAccountId> = seen.into_iter().map(|(_, va)| va.id).collect();
    let [offset, limit] = [asked.offset, asked.limit].map(|rows| usize::try_from(rows).unwrap_or(usize::MAX));
    let wanted = InstanceSearch {
        within: match account {
            _ if !whole => Within::VirtualAccounts(&seen),
            Some(account) => Within::Account(account),
            None => Within::Server,
        },
        search: &asked.search,
        product_type: Some(asked.product_type.as_str()).filter(|wanted| !wanted.is_empty()),
        in_compliance: asked.in_compliance,
        contact: asked.contact_from_ms..if asked.contact_before_ms == 0 { u64::MAX } else { asked.contact_before_ms },
        order: Order::parse(&asked.sort).map_err(|why| AdminError::new(Kind::Invalid, why))?,
        after: Some(InstanceId(asked.after)),
        window: Window { offset, limit },
    };
    let having = Having { version: &asked.software_version, license: &asked.license };
    let (state, found) = lists.instances_having(&wanted, having);
    found.rows.iter().filter_map(|id| state.instance(*id)).map(|instance| message(&state, instance)).all(take);
    Ok(found.total as u64)
}

fn message(state: &State, instance: &license::Instance) -> Instance {
    let va = state.virtual_account(instance.va);
    let authorization = state.authorization(instance.id);
    let license = |used: &license::LicenseStatus| LicenseInUse {
        tag: used.tag.clone(),
        license: used.name.clone(),
        count: used.count,
        in_compliance: used.in_compliance,
    };
    let device = |device: &license::Device| Device {
        pid: device.udi.pid.to_string(),
        serial_number: device.udi.sn.to_string(),
        host_name: device.host_name.as_deref().filter(|name| !name.is_empty()).map(str::to_owned),
    };
    Instance {
        id: instance.id.0,
        name: instance.name(),
        product_type: instance.product_type.to_string(),
        account: account_name(state, va.map(|va| va.account)),
        vendor: vendor_name(state, va.map(|va| va.account)),
        virtual_account: va.map(|va| va.name.clone()).unwrap_or_default(),
        last_contact: time(instance.last_contact),
        in_compliance: authorization.as_ref().is_none_or(|a| a.in_compliance()),
        alerts: state
            .failures(instance)
            .chain(instance.duplicate.is_some().then_some(AlertKind::DuplicateInstance))
            .chain(
                state
                    .unmet_demands_of(instance)
                    .any(|demand| demand.instance == instance.id)
                    .then_some(AlertKind::LicensesDenied),
            )
            .map(|kind| kind.title().to_owned())
            .collect(),
        pid: instance.udi.pid.to_string(),
        serial_number: instance.udi.sn.to_string(),
        software_version: instance.software_version.to_string(),
        registered: time(instance.registered),
        authorized_until: time(state.in_force_until(instance)),
        next_contact: time(authorization.as_ref().map(|a| a.next_contact)),
        enforce_from: time(authorization.as_ref().and_then(|a| a.enforce_from)),
        certificate_expires: time(instance.certificate.not_after),
        export_controlled: instance.export_controlled,
        licenses: authorization.iter().flat_map(|a| &a.licenses).map(license).collect(),
        devices: instance.devices().iter().map(device).collect(),
        location: instance.location.as_deref().unwrap_or_default().to_owned(),
        user: instance.name_for(license::SeatRule::Cap).to_owned(),
    }
}
