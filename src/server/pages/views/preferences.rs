//! The preferences of the user.

use crate::App;
use crate::act::{Done, Entered, Posted};
use crate::nav;
use crate::view::{Viewer, frame};
use axum::extract::State as Of;
use axum::response::Response;
use axum::routing::get;
use axum::{Extension, Router};
use license::{LIST_ROWS, StartPage};
use machine::time_zones;
use net::AdminError;
use proto::admin::{SetPreferencesRequest, Workspace};
use proto::calls::Users;
use std::sync::Arc;
use web::cell::link;
use web::fields::{Fields, field};
use web::form::Form;

const HREF: &str = "/preferences";

pub fn routes() -> Router<Arc<App>> {
    Router::new().route(HREF, get(show).post(set))
}

fn rendered(app: &App, viewer: &Viewer, entered: Entered) -> Response {
    let state = app.state();
    let own = &viewer.user.preferences;
    let mut fields = vec![field("rows", "Rows per page").select(LIST_ROWS.map(|rows| (rows, rows))).value(own.rows)];
    if nav::start(&state, viewer, StartPage::Administration) != "/" {
        fields.push(
            field("start", "Start page")
                .select(StartPage::ALL.into_iter().zip(["Licensing", "Administration"]))
                .value(own.start),
        );
    }
    let zones = [(String::new(), "UTC".to_owned())]
        .into_iter()
        .chain(time_zones().into_iter().map(|zone| (zone.clone(), zone)));
    fields.push(
        field("zone", "Time zone")
            .about("time_zone")
            .select(zones)
            .value(&own.time_zone)
            .hint("Daylight saving time is included. Downloaded files use UTC."),
    );
    fields.push(
        field("updates", "Update open pages automatically")
            .kind("checkbox")
            .value(if own.live { "yes" } else { "" })
            .hint("If this is off, reload a page to see changes."),
    );
    frame(&state, viewer, HREF, "Preferences")
        .lead(link("Password and sessions", "/password"))
        .entered(entered)
        .form(Fields::new("", HREF, "Save", fields))
        .page()
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Response {
    rendered(&app, &viewer, Entered::default())
}

async fn set(Of(app): Of<Arc<App>>, Posted { viewer, form }: Posted) -> Response {
    match carry_out(&app, &viewer, &form).await {
        Ok(()) => Done::PreferencesSet.at(HREF),
        Err(error) => rendered(&app, &viewer, Entered::refused(form, error)),
    }
}

async fn carry_out(app: &App, viewer: &Viewer, form: &Form) -> Result<(), AdminError> {
    let asked = SetPreferencesRequest {
        name: viewer.user.name.clone(),
        rows: form.number("rows", "the number of rows")?,
        // Without a choice, the value does not change.
        start: match form.get("start").as_str() {
            "licensing" => Some(Workspace::Licensing.into()),
            "administration" => Some(Workspace::Administration.into()),
            _ => None,
        },
        time_zone: Some(form.get("zone").to_string()),
        live: Some(form.get("updates").as_str() == "yes"),
    };
    Users::set_preferences(&app.context.service, viewer.request(form, asked)).await.map(drop)
}
