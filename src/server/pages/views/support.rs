//! The Support Center: checks on request, and the diagnostic bundle.

use crate::App;
use crate::act::{Posted, status};
use crate::view::{Badge, Shell, Tone, Viewer, download, frame, page};
use askama::Template;
use axum::Extension;
use axum::extract::State;
use axum::response::Response;
use http::StatusCode;
use license::{Action, Place};
use net::AdminError;
use proto::admin::{Check, CheckResult};
use proto::calls::Doctor;
use std::sync::Arc;

const fn badge(result: CheckResult) -> Badge {
    match result {
        CheckResult::Passed => Badge(Tone::Good, "Passed"),
        CheckResult::Warning => Badge(Tone::Warn, "Warning"),
        CheckResult::Failed | CheckResult::Unspecified => Badge(Tone::Bad, "Failed"),
    }
}

#[derive(Template)]
#[template(path = "support.html")]
struct SupportPage {
    shell: Shell,
    server_uid: String,
    version: String,
    /// `None` before the first check.
    checks: Option<Vec<Check>>,
    error: Option<AdminError>,
    may_bundle: bool,
}

impl SupportPage {
    async fn of(app: &App, viewer: &Viewer, result: Option<Result<Vec<Check>, AdminError>>) -> Response {
        let state = app.state();
        let (checks, error) = match result.transpose() {
            Ok(checks) => (checks, None),
            Err(error) => (None, Some(error)),
        };
        let template = Self {
            shell: frame(&state, viewer, "/support", "Support Center"),
            server_uid: state.meta().server_uid.clone(),
            version: env!("CARGO_PKG_VERSION").into(),
            may_bundle: viewer.may(Action::ManageCluster, Place::Server, &state),
            checks,
            error,
        };
        page(template.error.as_ref().map_or(StatusCode::OK, status), &template)
    }
}

pub async fn show(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Response {
    SupportPage::of(&app, &viewer, None).await
}

/// Runs all checks now: recounts the totals, and compares the digests of all replicas.
pub async fn check(State(app): State<Arc<App>>, Posted { viewer, form }: Posted) -> Response {
    let reply = Doctor::check(&app.context.service, viewer.request(&form, ())).await;
    SupportPage::of(&app, &viewer, Some(reply.map(|reply| reply.checks))).await
}

/// The diagnostic bundle as a file.
pub async fn bundle(State(app): State<Arc<App>>, Posted { viewer, form }: Posted) -> Response {
    match Doctor::bundle(&app.context.service, viewer.request(&form, ())).await {
        Ok(reply) => download("application/json", &reply.name, reply.json),
        Err(error) => SupportPage::of(&app, &viewer, Some(Err(error))).await,
    }
}
