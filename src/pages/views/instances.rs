//! Product instances: the list of all registered devices and programs, and the page of each one.

use super::events::{EVENTS, EventRow, newest};
use super::inventory;
use crate::App;
use crate::act::{Answer, Confirm, Done, Posted, called, finish, or_back};
use crate::view::{Badge, Shell, Time, Tone, Viewer, frame, page};
use askama::Template;
use axum::extract::{Path, State as Of};
use axum::routing::{get, post};
use axum::{Extension, Router};
use http::StatusCode;
use license::{
    Action, AlertKind, ID_CERTIFICATE_EXPIRING, IdCertificate, Instance, InstanceId, Millis, Place, State, Subject,
};
use net::{AdminError, Kind};
use proto::admin::instances_server::Instances;
use proto::admin::{
    InstanceRef, LicenseInUse, ListInstancesRequest, SetLocationRequest, TransferInstanceRequest, VirtualAccountRef,
};
use proto::millis;
use std::sync::Arc;
use web::form::{Form, query};
use web::list::{Asked, Choice, List};

pub const HREF: &str = "/product-instances";
/// The name of the list's filter.
const COMPLIANCE: &str = "compliant";

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route(HREF, get(show))
        .route("/product-instances/remove", get(confirm_several).post(remove_several))
        .route("/product-instances/{id}", get(instance))
        .route("/product-instances/{id}/transfer", post(transfer))
        .route("/product-instances/{id}/location", post(set_location))
        .route("/product-instances/{id}/remove", get(confirm).post(remove))
}

/// The device identity, if the name is the host name.
fn udi(instance: &proto::admin::Instance) -> Option<String> {
    let udi = format!("UDI_PID:{};UDI_SN:{};", instance.pid, instance.serial_number);
    (instance.name != udi).then_some(udi)
}

fn badges(instance: &proto::admin::Instance) -> Vec<Badge> {
    let failure = |title: &String| match title {
        _ if title == AlertKind::FailedToConnect.title() => Badge(Tone::Warn, "Failed to Connect"),
        _ if title == AlertKind::DuplicateInstance.title() => Badge(Tone::Bad, "Duplicate"),
        _ => Badge(Tone::Bad, "Failed to Renew"),
    };
    let short = (!instance.in_compliance).then_some(Badge(Tone::Bad, "Out of Compliance"));
    short.into_iter().chain(instance.alerts.iter().map(failure)).collect()
}

#[derive(Template)]
#[template(path = "instances.html")]
struct InstancesPage {
    shell: Shell,
    vas: Vec<(u64, String)>,
    choices: Vec<Choice>,
    may_remove: bool,
    list: List<proto::admin::Instance>,
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let (asked, state) = (Asked::read(&viewer.uri).filtered(&viewer.uri, &[COMPLIANCE]), app.state());
    let (vas, VirtualAccountRef { account, virtual_account }) = inventory::filter(&state, &viewer);
    let wanted = ListInstancesRequest {
        account,
        virtual_account,
        search: asked.search.clone(),
        in_compliance: match asked.filter(COMPLIANCE) {
            "yes" => Some(true),
            "no" => Some(false),
            _ => None,
        },
        sort: asked.sort.clone(),
        ..Default::default()
    };
    let service = &app.context.service;
    let fetch = |offset, limit| {
        let wanted = viewer.look(ListInstancesRequest { offset, limit, ..wanted.clone() });
        async move { called(Instances::list(service, wanted).await).map(|reply| (reply.instances, reply.total)) }
    };
    let list = asked.fetched(fetch, |instance| instance).await?;
    let may = |va| viewer.may(Action::ManageInstances, Place::VirtualAccount(va), &state);
    let may_remove = viewer.virtual_accounts(&state).iter().any(|(_, va)| may(va.id));
    let shell = frame(&state, &viewer, HREF, "Product Instances");
    let status = [("no", "Out of Compliance"), ("yes", "In Compliance")];
    let choices = vec![Choice::new(COMPLIANCE, "Compliance", "Any status", status)];
    Ok(page(StatusCode::OK, &InstancesPage { shell, vas, choices, may_remove, list }))
}

/// Whether an ID certificate is valid at `now`.
fn certificate_state(certificate: &IdCertificate, now: Millis) -> Badge {
    match certificate.not_after {
        end if end <= now => Badge(Tone::Bad, "Expired"),
        end if end <= now.plus(ID_CERTIFICATE_EXPIRING) => Badge(Tone::Warn, "Expires soon"),
        _ => Badge(Tone::Good, "Valid"),
    }
}

#[derive(Template)]
#[template(path = "instance.html")]
struct InstancePage {
    shell: Shell,
    row: proto::admin::Instance,
    /// With the ids of the licenses.
    licenses: Vec<(u64, LicenseInUse)>,
    contact: Badge,
    released: Time,
    serial: String,
    certificate: Badge,
    certificate_from: Time,
    events: Vec<EventRow>,
    may: bool,
    /// The other virtual accounts, by id and name.
    elsewhere: Vec<(u64, String)>,
}

async fn instance(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>, Path(id): Path<u64>) -> Answer {
    let state = app.state();
    let instance = find(&state, &viewer, id, Action::Look)?;
    let row = called(Instances::show(&app.context.service, viewer.look(named(id))).await)?;
    let account = state.virtual_account(instance.va).map(|va| va.account);
    let number = |used: &LicenseInUse| Some(state.license_by_tag(account?, &used.tag)?.id.0);
    let licenses = row.licenses.iter().filter_map(|used| Some((number(used)?, used.clone())));
    let may = |va| viewer.may(Action::ManageInstances, Place::VirtualAccount(va), &state);
    let others = account.into_iter().flat_map(|account| state.virtual_accounts(account));
    let others = others.filter(|va| va.id != instance.va && may(va.id));
    let certificate = &instance.certificate;
    let template = InstancePage {
        shell: frame(&state, &viewer, HREF, "Product Instance"),
        licenses: licenses.collect(),
        contact: match row.next_contact.as_ref().and_then(millis) {
            Some(next) if next < state.now() => Badge(Tone::Warn, "Late"),
            _ => Badge(Tone::Good, "On time"),
        },
        released: Time(instance.lapses_at()),
        serial: hex::encode(certificate.serial),
        certificate: certificate_state(certificate, state.now()),
        certificate_from: Time(certificate.not_before),
        events: newest(&state, EVENTS, |e| e.is_about(Subject::Instance(instance.id)) && viewer.sees_event(e, &state)),
        may: may(instance.va),
        elsewhere: others.map(|va| (va.id.0, va.name.clone())).collect(),
        row,
    };
    Ok(page(StatusCode::OK, &template))
}

pub fn find<'a>(state: &'a State, viewer: &Viewer, id: u64, action: Action) -> Result<&'a Instance, AdminError> {
    let instance = state.instance(InstanceId(id)).filter(|i| viewer.sees_instance(i, state));
    let instance = instance.ok_or_else(|| {
        AdminError::new(Kind::NotFound, "this product instance does not exist")
            .hint("it may have been removed; see the page Product Instances")
    })?;
    viewer.require(action, Place::VirtualAccount(instance.va), state)?;
    Ok(instance)
}

pub fn named(id: u64) -> InstanceRef {
    InstanceRef { account: String::new(), instance: format!("id:{id}") }
}

async fn transfer(Of(app): Of<Arc<App>>, Path(id): Path<u64>, Posted { viewer, form }: Posted) -> Answer {
    let InstanceRef { account, instance } = named(id);
    let asked = TransferInstanceRequest { account, instance, virtual_account: form.get("to").to_string() };
    let result = called(Instances::transfer(&app.context.service, viewer.ask(&form, asked)).await);
    finish(result, Done::InstanceTransferred, &format!("/product-instances/{id}"))
}

async fn set_location(Of(app): Of<Arc<App>>, Path(id): Path<u64>, Posted { viewer, form }: Posted) -> Answer {
    let InstanceRef { account, instance } = named(id);
    let asked = SetLocationRequest { account, instance, location: Some(form.get("location").trim().to_owned()) };
    let result = called(Instances::set_location(&app.context.service, viewer.ask(&form, asked)).await);
    finish(result, Done::Saved, &format!("/product-instances/{id}"))
}

async fn confirm(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>, Path(id): Path<u64>) -> Answer {
    let state = app.state();
    let instance = find(&state, &viewer, id, Action::ManageInstances)?;
    let shell = frame(&state, &viewer, HREF, "Remove product instance");
    let removed = format!("{} will be removed. Its licenses are free immediately.", instance.name());
    let next = "The product learns this at its next contact. It must register again with a token.";
    Confirm::new(shell, "Remove", &[&removed, next], &format!("/product-instances/{id}")).page()
}

async fn remove(Of(app): Of<Arc<App>>, Path(id): Path<u64>, Posted { viewer, form }: Posted) -> Answer {
    or_back(remove_one(&app, &viewer, &form, id).await, &format!("/product-instances/{id}"))?;
    Ok(Done::InstanceRemoved.at(HREF))
}

async fn remove_one(app: &App, viewer: &Viewer, form: &Form, id: u64) -> Result<(), AdminError> {
    called(Instances::remove(&app.context.service, viewer.ask(form, named(id))).await)
}

/// Several instances that were selected in the list.
async fn confirm_several(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let state = app.state();
    let selected: Vec<u64> = url::form_urlencoded::parse(viewer.uri.query().unwrap_or_default().as_bytes())
        .filter(|(name, _)| name == "id")
        .filter_map(|(_, id)| id.parse().ok())
        .collect();
    let may = |id: &&u64| find(&state, &viewer, **id, Action::ManageInstances).is_ok();
    let ids: Vec<u64> = selected.iter().filter(may).copied().collect();
    if ids.is_empty() {
        let error = AdminError::new(Kind::Invalid, "no product instance was selected")
            .hint("go back and select the product instances to remove");
        return Err(error.into());
    }
    let names = ids.iter().filter_map(|id| state.instance(InstanceId(*id))).map(|i| i.name()).collect::<Vec<_>>();
    let names = names.join(", ");
    let removed = format!("These product instances will be removed: {names}. Their licenses are free immediately.");
    let next = "The products learn this at their next contact. They must register again with a token.";
    let back = query(&viewer.uri, "va").parse::<u64>().map(|va| format!("{HREF}?va={va}"));
    let back = back.unwrap_or_else(|_| HREF.to_owned());
    let shell = frame(&state, &viewer, HREF, "Remove product instances");
    let fields = ids.iter().map(|id| ("id", id.to_string())).collect();
    Confirm { fields, ..Confirm::new(shell, "Remove", &[&removed, next], &back) }.page()
}

async fn remove_several(Of(app): Of<Arc<App>>, Posted { viewer, form }: Posted) -> Answer {
    for id in form.all("id") {
        let Ok(id) = id.parse() else { continue };
        // Each removal needs its own request id. With the same id, only the first one would be carried out.
        if let Err(error) = remove_one(&app, &viewer, &Form::default(), id).await {
            // If it was already removed, this is the wanted result.
            if error.kind != Kind::NotFound {
                return Err(error.into());
            }
        }
    }
    Ok(Done::InstancesRemoved.at(HREF))
}
