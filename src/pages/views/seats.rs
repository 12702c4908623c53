//! Floating seats: who holds which, and since when.

use super::{files, instances, inventory};
use crate::App;
use crate::act::{Answer, Confirm, Done, Entered, Posted, called, finish};
use crate::view::{Shell, Viewer, frame, page};
use askama::Template;
use axum::extract::{Path, State as Of};
use axum::routing::get;
use axum::{Extension, Router};
use license::{Action, LicenseId};
use net::{AdminError, Kind};
use proto::admin::seat_rules_server::SeatRules;
use proto::admin::seats_server::Seats;
use proto::admin::{
    FreeSeatRequest, ListSeatRulesRequest, ListSeatsRequest, Seat, SeatRule, SeatRuleKind, SetSeatRuleRequest,
    VirtualAccountRef,
};
use std::sync::Arc;
use web::list::{Asked, List};

const HREF: &str = "/seats";

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route(HREF, get(show).post(set_rule))
        .route("/seats/{instance}/{license}/free", get(confirm).post(free))
}

#[derive(Template)]
#[template(path = "seats.html")]
struct SeatsPage {
    shell: Shell,
    vas: Vec<(u64, String)>,
    may_free: bool,
    list: List<Seat>,
    rules: Vec<SeatRule>,
    places: Vec<(u64, String)>,
    entered: Entered,
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    page_of(&app, viewer, Entered::default()).await
}

async fn set_rule(Of(app): Of<Arc<App>>, Posted { viewer, form }: Posted) -> Answer {
    let [account, va, license, name] = ["account", "va", "license", "name"].map(|field| form.get(field).to_string());
    let (account, virtual_account) =
        if va.is_empty() { files::chosen(&app.state(), &form.get("place")) } else { (account, va) };
    let kind = if *form.get("kind") == "cap" { SeatRuleKind::Cap } else { SeatRuleKind::Reservation };
    let asked = SetSeatRuleRequest {
        account,
        virtual_account,
        license,
        kind: kind.into(),
        name,
        count: form.number("count", "the count")?,
    };
    match called(SeatRules::set(&app.context.service, viewer.ask(&form, asked)).await) {
        Ok(()) => Ok(Done::Saved.at(HREF)),
        Err(error) => page_of(&app, viewer, Entered::refused(form, error)).await,
    }
}

async fn page_of(app: &App, viewer: Viewer, entered: Entered) -> Answer {
    let (state, asked, service) = (app.state(), Asked::read(&viewer.uri), &app.context.service);
    let (vas, VirtualAccountRef { account, virtual_account }) = inventory::filter(&state, &viewer);
    let (search, sort) = (asked.search.clone(), asked.sort.clone());
    let wanted = ListSeatsRequest { account, virtual_account, search, sort, ..Default::default() };
    let fetch = |offset, limit| {
        let wanted = viewer.look(ListSeatsRequest { offset, limit, ..wanted.clone() });
        async move { called(Seats::list(service, wanted).await).map(|reply| (reply.seats, reply.total)) }
    };
    let list = asked.fetched(fetch, |seat| seat).await?;
    let ListSeatsRequest { account, virtual_account, search, .. } = wanted;
    let wanted = viewer.look(ListSeatRulesRequest { account, virtual_account, search, ..Default::default() });
    let (rules, places) = (called(SeatRules::list(service, wanted).await)?.rules, files::places(&state, &viewer));
    let may_free = !viewer.retired && viewer.user.role.may(Action::ManageInstances);
    Ok(page(
        entered.status(),
        &SeatsPage { shell: frame(&state, &viewer, HREF, "Seats"), vas, may_free, list, rules, places, entered },
    ))
}

async fn confirm(
    Of(app): Of<Arc<App>>,
    Extension(viewer): Extension<Viewer>,
    Path((instance, license)): Path<(u64, u64)>,
) -> Answer {
    let state = app.state();
    let instance = instances::find(&state, &viewer, instance, Action::ManageInstances)?;
    let license = instance.seat(LicenseId(license)).and_then(|seat| state.license(seat.license));
    let license = license.ok_or_else(|| AdminError::new(Kind::NotFound, "this seat is already free"))?;
    let what = format!(
        "{} holds {} of {}. Other products can have them immediately.",
        instance.name(),
        instance.count(license.id),
        license.name
    );
    let next = "If the product still runs, it learns this at its next renewal, and can take a free seat again.";
    Confirm::new(frame(&state, &viewer, HREF, "Free seat"), "Free seat", &[&what, next], HREF).page()
}

async fn free(
    Of(app): Of<Arc<App>>,
    Path((instance, license)): Path<(u64, u64)>,
    Posted { viewer, form }: Posted,
) -> Answer {
    let asked = FreeSeatRequest {
        account: String::new(),
        instance: format!("id:{instance}"),
        license: format!("id:{license}"),
    };
    finish(called(Seats::free(&app.context.service, viewer.ask(&form, asked)).await), Done::SeatFreed, HREF)
}
