//! The activity log, and the other logs, which are saved filters of it.

use crate::App;
use crate::view::{Viewer, frame};
use axum::extract::State as Of;
use axum::routing::get;
use axum::{Extension, Router};
use reports::activity::{EVENTS, table};
use std::sync::Arc;

/// The path, the page in the navigation, the title, and the filter.
const LOGS: [(&str, &str, &str, &str); 4] = [
    ("/activity", "/activity", "Activity", ""),
    ("/event-log", "/event-log", "Event Log", EVENTS),
    ("/accounts/log", "/accounts", "Accounts", "account"),
    ("/high-availability/log", "/high-availability", "High Availability", "cluster"),
];

pub fn routes() -> Router<Arc<App>> {
    LOGS.into_iter().fold(Router::new(), |router, (path, under, title, fixed)| {
        let show = move |Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>| async move {
            let state = app.state();
            let table = table(&viewer.scope(&state), &viewer.asked(), fixed);
            frame(&state, &viewer, under, title)
                .table(if path == under { viewer.with_places(&state, table) } else { table })
                .page()
        };
        router.route(path, get(show))
    })
}
