//! The Activity page. The event logs of other pages are its filters.

use crate::App;
use crate::act::Answer;
use crate::view::{Viewer, frame};
use axum::extract::State as Of;
use axum::response::Response;
use axum::{Extension, Router};
use http::Uri;
use license::State;
use reports::activity::{EVENTS, gaps, table};
use std::sync::Arc;
use web::cell::Cell;
use web::list::href;
use web::routing::get;
use web::table::Verb;

const HREF: &str = "/activity";
const ALERTS: &str = "alert";

/// The tabs that lead here: the path, and the kind that it selects.
const LOGS: [(&str, &str); 4] = [
    ("/event-log", EVENTS),
    ("/accounts/log", "account"),
    ("/high-availability/log", "cluster"),
    ("/alerts/log", ALERTS),
];

/// The text below a title, and a line for each kind of rows that are missing.
pub fn with_gaps(lead: &str, gaps: Vec<String>) -> Cell {
    gaps.into_iter().fold(lead.into(), |lead: Cell, gap| lead.and(Cell::from(gap).class("sub dot warn")))
}

pub fn routes() -> Router<Arc<App>> {
    let all = |Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>| show(app, viewer);
    LOGS.into_iter().fold(Router::new().route(HREF, get(all)), |router, (path, kind)| {
        let filtered = move |Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>| async move {
            let Some(uri) = with_kind(&viewer.uri, kind) else { return Ok(super::not_found().await) };
            show(app, Viewer { uri, ..viewer }).await
        };
        router.route(path, get(filtered))
    })
}

/// The URL of this page with the other parameters of `uri`. `None` if it would be too long.
fn with_kind(uri: &Uri, kind: &str) -> Option<Uri> {
    let others = uri.query().unwrap_or_default().split('&').filter(|pair| !pair.starts_with("kind="));
    format!("{HREF}?kind={kind}&{}", Vec::from_iter(others).join("&")).parse().ok()
}

async fn show(app: Arc<App>, viewer: Viewer) -> Answer {
    let exports = app.context.service.exports().clone();
    Ok(exports.scan(move || page(&app.state(), &viewer)).await?)
}

fn page(state: &State, viewer: &Viewer) -> Response {
    let (scope, asked) = (viewer.scope(state), viewer.asked());
    let cleared = href("/alerts/history", [("va", asked.filter("va"))]);
    frame(state, viewer, HREF, "Activity")
        .lead(with_gaps("", gaps(&scope, &asked, "")))
        .verbs((asked.filter("kind") == ALERTS).then(|| Verb::link("Messages of cleared alerts", cleared)))
        .table(viewer.with_places(state, table(&scope, &asked, "")))
        .page()
}
