//! The activity log, and the other logs, which are saved filters of it.

use crate::App;
use crate::view::{Viewer, frame, server_failed};
use axum::extract::State as Of;
use axum::{Extension, Router};
use reports::activity::{EVENTS, gaps, table};
use std::sync::Arc;
use web::cell::Cell;
use web::preferences::blocking;
use web::routing::get;

/// The path, the page in the navigation, the title, and the filter.
const LOGS: [(&str, &str, &str, &str); 4] = [
    ("/activity", "/activity", "Activity", ""),
    ("/event-log", "/event-log", "Event Log", EVENTS),
    ("/accounts/log", "/accounts", "Accounts", "account"),
    ("/high-availability/log", "/high-availability", "High Availability", "cluster"),
];

/// The text below a title, and a line for each kind of rows that are missing.
pub fn with_gaps(lead: &str, gaps: Vec<String>) -> Cell {
    gaps.into_iter().fold(lead.into(), |lead: Cell, gap| lead.and(Cell::from(gap).class("sub dot warn")))
}

pub fn routes() -> Router<Arc<App>> {
    LOGS.into_iter().fold(Router::new(), |router, (path, under, title, fixed)| {
        let show = move |Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>| async move {
            let page = blocking(move || {
                let state = app.state();
                let (scope, asked) = (viewer.scope(&state), viewer.asked());
                let table = table(&scope, &asked, fixed);
                frame(&state, &viewer, under, title)
                    .lead(with_gaps("", gaps(&scope, &asked, fixed)))
                    .table(if path == under { viewer.with_places(&state, table) } else { table })
                    .page()
            });
            page.await.unwrap_or_else(|error| server_failed(&error))
        };
        router.route(path, get(show))
    })
}
