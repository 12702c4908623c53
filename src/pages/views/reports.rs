//! SL Using Policy: the products that report their usage.

use super::{files, inventory};
use crate::App;
use crate::act::{Answer, Confirm, Done, Posted, called, finish};
use crate::view::{Badge, Shell, Tone, Viewer, download, frame, page};
use askama::Template;
use axum::extract::{Path, State as Of};
use axum::routing::get;
use axum::{Extension, Router};
use http::StatusCode;
use proto::admin::reports_server::Reports;
use proto::admin::{ListReportersRequest, Reporter, ReporterRef, ReporterStatus, VirtualAccountRef};
use std::sync::Arc;
use web::list::{Asked, List};

const HREF: &str = "/usage-reports";

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route(HREF, get(show))
        .route("/usage-reports/{id}/acknowledgement.json", get(acknowledgement))
        .route("/usage-reports/{id}/remove", get(confirm).post(remove))
}

#[derive(Template)]
#[template(path = "reports.html")]
struct ReportsPage {
    shell: Shell,
    vas: Vec<(u64, String)>,
    places: Vec<(u64, String)>,
    list: List<Reporter>,
}

const fn badge(status: ReporterStatus) -> Badge {
    match status {
        ReporterStatus::Overdue => Badge(Tone::Bad, "Overdue"),
        ReporterStatus::Waiting => Badge(Tone::Plain, "Waiting for central"),
        ReporterStatus::Acknowledged | ReporterStatus::Unspecified => Badge(Tone::Good, "Acknowledged"),
    }
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let (state, asked, service) = (app.state(), Asked::read(&viewer.uri), &app.context.service);
    let (vas, VirtualAccountRef { account, virtual_account }) = inventory::filter(&state, &viewer);
    let wanted = ListReportersRequest {
        account,
        virtual_account,
        search: asked.search.clone(),
        sort: asked.sort.clone(),
        ..Default::default()
    };
    let fetch = |offset, limit| {
        let wanted = viewer.look(ListReportersRequest { offset, limit, ..wanted.clone() });
        async move { called(Reports::list(service, wanted).await).map(|reply| (reply.products, reply.total)) }
    };
    let (list, places) = (asked.fetched(fetch, |row| row).await?, files::places(&state, &viewer));
    Ok(page(StatusCode::OK, &ReportsPage { shell: frame(&state, &viewer, HREF, "SL Using Policy"), vas, places, list }))
}

fn named(id: u64) -> ReporterRef {
    ReporterRef { account: String::new(), product: id.to_string() }
}

async fn acknowledgement(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>, Path(id): Path<u64>) -> Answer {
    let file = called(Reports::export(&app.context.service, viewer.look(named(id))).await)?;
    Ok(download("application/json", &format!("acknowledgement-{id}.json"), file.document))
}

async fn confirm(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let says = [
        "Central keeps the sums of this product.",
        "Unless it is registered, its next report needs a registration token.",
    ];
    Confirm::new(frame(&app.state(), &viewer, HREF, "Remove product"), "Remove", &says, HREF).page()
}

async fn remove(Of(app): Of<Arc<App>>, Path(id): Path<u64>, Posted { viewer, form }: Posted) -> Answer {
    finish(
        called(Reports::remove(&app.context.service, viewer.ask(&form, named(id))).await),
        Done::ReporterRemoved,
        HREF,
    )
}
