//! The certificate for browsers, which an administrator can import.

use super::security::HREF;
use crate::App;
use crate::act::{Answer, Confirm, Done, Posted, finish, status};
use crate::upload::Uploaded;
use crate::view::{Shell, Viewer, frame, page};
use askama::Template;
use axum::extract::{DefaultBodyLimit, State as Of};
use axum::response::Response;
use axum::{Extension, Router};
use calls::Permit;
use http::StatusCode;
use license::{Action, Place};
use net::{AdminError, Kind};
use proto::admin::{BrowserCertificate, ImportBrowserRequest, ShowCertificatesRequest};
use proto::calls::Certificates;
use std::sync::Arc;
use web::routing::{get, post};

/// A chain of four certificates with its key has about 20 KiB.
const MAX_FILE: usize = 64 * 1024;
/// Two files, and the additional data in the form.
const MAX_UPLOAD: usize = 2 * MAX_FILE + 4 * 1024;

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route("/security/browser-certificate", get(show).merge(post(import)).layer(DefaultBodyLimit::max(MAX_UPLOAD)))
        .route("/security/browser-certificate/reset", get(confirm).merge(post(reset)))
}

#[derive(Template)]
#[template(path = "browser_certificate.html")]
struct ImportPage {
    shell: Shell,
    /// `None`: the certificate from the cluster CA.
    brought: Option<BrowserCertificate>,
    error: Option<AdminError>,
}

fn allowed(app: &App, viewer: &Viewer) -> Result<Permit, AdminError> {
    viewer.require(Action::ManageSettings, Place::Server, &app.state())
}

async fn page_of(app: &App, viewer: &Viewer, error: Option<AdminError>) -> Response {
    let state = app.state();
    let shown = Certificates::show(&app.context.service, viewer.look(ShowCertificatesRequest::default())).await;
    let template = ImportPage {
        shell: frame(&state, viewer, HREF, "Certificate for browsers"),
        brought: shown.unwrap_or_default().browsers,
        error,
    };
    page(template.error.as_ref().map_or(StatusCode::OK, status), &template)
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    allowed(&app, &viewer)?;
    Ok(page_of(&app, &viewer, None).await)
}

/// Refuses a key that would have no effect in the most common browsers.
async fn refuse_unsupported_key(_: &Permit, request: ImportBrowserRequest) -> Result<(), AdminError> {
    let checked = tokio::task::spawn_blocking(move || calls::browser_key_problem(&request)).await;
    let Some(problem) = checked.map_err(|error| AdminError::new(Kind::Internal, error.to_string()))? else {
        return Ok(());
    };
    Err(AdminError::new(Kind::Invalid, "many browsers cannot use this certificate, so nothing was changed")
        .because(problem))
}

async fn import(Of(app): Of<Arc<App>>, upload: Uploaded) -> Response {
    let viewer = &upload.viewer;
    let taken = async {
        let (file, key) = (upload.get("file"), upload.get("key"));
        if file.is_empty() {
            return Err(
                AdminError::new(Kind::Invalid, "no file was chosen").hint("choose the file with the certificates")
            );
        }
        let password = upload.text("password", "the password")?.to_owned();
        let asked = ImportBrowserRequest { file: file.to_vec().into(), key: key.to_vec().into(), password };
        refuse_unsupported_key(&allowed(&app, viewer)?, asked.clone()).await?;
        Certificates::import_browser(&app.context.service, viewer.look(asked)).await
    };
    match taken.await {
        Ok(taken) if taken.left_out.is_empty() => Done::CertificateImported.at(HREF),
        Ok(_) => Done::CertificateChosen.at(HREF),
        Err(error) => page_of(&app, viewer, Some(error)).await,
    }
}

async fn confirm(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    allowed(&app, &viewer)?;
    let says = [
        "The web UI then uses a certificate from the cluster CA. Browsers show a warning if they do not trust this CA.",
        "The imported certificate and its key are removed from all nodes.",
    ];
    let shell = frame(&app.state(), &viewer, HREF, "Remove the certificate for browsers");
    Confirm::new(shell, "Remove certificate", &says, HREF).page()
}

async fn reset(Of(app): Of<Arc<App>>, Posted { viewer, form }: Posted) -> Answer {
    let result = Certificates::reset_browser(&app.context.service, viewer.request(&form, ())).await;
    finish(result, Done::CertificateReset, HREF)
}
