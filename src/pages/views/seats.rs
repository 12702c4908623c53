//! Floating seats: who holds which, and since when.

use super::{instances, inventory};
use crate::App;
use crate::act::{Answer, Confirm, Done, Posted, called, finish};
use crate::view::{Shell, Viewer, frame, page};
use askama::Template;
use axum::extract::{Path, State as Of};
use axum::routing::get;
use axum::{Extension, Router};
use http::StatusCode;
use license::{Action, LicenseId};
use net::{AdminError, Kind};
use proto::admin::seats_server::Seats;
use proto::admin::{FreeSeatRequest, ListSeatsRequest, Seat, VirtualAccountRef};
use std::sync::Arc;
use web::list::{Asked, List};

const HREF: &str = "/seats";

pub fn routes() -> Router<Arc<App>> {
    Router::new().route(HREF, get(show)).route("/seats/{instance}/{license}/free", get(confirm).post(free))
}

#[derive(Template)]
#[template(path = "seats.html")]
struct SeatsPage {
    shell: Shell,
    vas: Vec<(u64, String)>,
    may_free: bool,
    list: List<Seat>,
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let (state, asked, service) = (app.state(), Asked::read(&viewer.uri), &app.context.service);
    let (vas, VirtualAccountRef { account, virtual_account }) = inventory::filter(&state, &viewer);
    let (search, sort) = (asked.search.clone(), asked.sort.clone());
    let wanted = ListSeatsRequest { account, virtual_account, search, sort, ..Default::default() };
    let fetch = |offset, limit| {
        let wanted = viewer.look(ListSeatsRequest { offset, limit, ..wanted.clone() });
        async move { called(Seats::list(service, wanted).await).map(|reply| (reply.seats, reply.total)) }
    };
    let list = asked.fetched(fetch, |seat| seat).await?;
    let may_free = !viewer.retired && viewer.user.role.may(Action::ManageInstances);
    Ok(page(StatusCode::OK, &SeatsPage { shell: frame(&state, &viewer, HREF, "Seats"), vas, may_free, list }))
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
