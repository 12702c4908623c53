//! The Security page: certificates, keys, and the audit log.

use super::activity::with_gaps;
use super::keys::Rotation;
use crate::App;
use crate::act::{Answer, Done, Entered, Posted};
use crate::view::{Shell, Time, Viewer, download, frame};
use askama::Template;
use axum::body::Body;
use axum::extract::State;
use axum::response::Response;
use axum::{Extension, Router};
use futures::TryStreamExt;
use license::{Action, Millis, Place};
use proto::admin::{
    AuditEntry, CertificateSigner, ExportAuditRequest, ServerCertificates, SetSettingRequest, ShowCertificatesRequest,
    VerifyAuditRequest,
};
use proto::calls::{Audit, Certificates, Settings};
use proto::to_json;
use reports::{audit_gap, audit_retention};
use std::sync::Arc;
use web::cell::Cell;
use web::fields::{Fields, field};
use web::routing::{get, post};

pub const HREF: &str = "/security";

pub fn routes() -> Router<Arc<App>> {
    Router::new().route(HREF, get(show).merge(post(set_common_name))).route("/security/audit.jsonl", get(export))
}

#[derive(Template)]
#[template(path = "security.html")]
struct SecurityPage {
    shell: Shell,
    certificate: ServerCertificates,
    pending: Option<String>,
    /// A warning about products that lose their connection after a change of the host common name.
    /// The user must confirm it.
    warning: Option<(String, ServerCertificates)>,
    may_set: bool,
    /// `None` if the user may not read it.
    audit: Option<proto::admin::VerifyAuditReply>,
    /// How long audit entries are kept, and which are missing.
    audit_kept: Cell,
    may_rotate: bool,
    /// When the last replacement of the keys started or ended, and whether it is still in progress.
    sealed: Option<(Time, bool)>,
    rotation: Option<Rotation>,
    identities: usize,
    shortest: u64,
}

/// The host common name in the settings, if the certificate does not have it yet.
pub fn pending(certificate: &ServerCertificates) -> Option<String> {
    Some(&certificate.host_common_name).filter(|set| !set.is_empty() && **set != certificate.common_name).cloned()
}

async fn page_of(
    app: &App,
    viewer: &Viewer,
    warning: Option<(String, ServerCertificates)>,
    entered: Entered,
) -> Response {
    let state = app.state();
    let shown = Certificates::show(&app.context.service, viewer.look(ShowCertificatesRequest::default())).await;
    let certificate = shown.unwrap_or_default();
    let audit = Audit::verify(&app.context.service, viewer.look(VerifyAuditRequest {})).await.ok();
    let name = field("name", "New host common name")
        .required()
        .about("host-common-name")
        .hint("The name or address in the products’ URL.");
    let may_rename = warning.is_none() && viewer.may(Action::ManageSettings, Place::Server, &state);
    let form = may_rename.then(|| Fields::new("Change host common name", HREF, "Save", [name]));
    let shell = frame(&state, viewer, HREF, "Security").entered(entered).form(form);
    shell.around(|shell| SecurityPage {
        shell,
        pending: pending(&certificate),
        certificate,
        warning,
        may_rotate: viewer.may(Action::ManageCluster, Place::Server, &state),
        sealed: state.sealing().map(|sealing| (Time(sealing.since), sealing.previous.is_some())),
        rotation: app.rotation.lock().clone(),
        identities: state.admin_identities().count(),
        may_set: viewer.may(Action::ManageSettings, Place::Server, &state),
        audit,
        audit_kept: with_gaps(&audit_retention(), audit_gap(&state, Millis(0)).into_iter().collect()),
        shortest: state.settings().min_password_bytes,
    })
}

async fn show(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Response {
    page_of(&app, &viewer, None, Entered::default()).await
}

/// Sets the host common name. If products lose their connection, shows a warning first.
async fn set_common_name(State(app): State<Arc<App>>, Posted { viewer, form }: Posted) -> Response {
    let name = form.get("name").trim().to_owned();
    let result = async {
        let service = &app.context.service;
        let look = viewer.look(ShowCertificatesRequest { common_name: name.clone() });
        let breaks = Certificates::show(service, look).await?;
        if !breaks.lost_names.is_empty() && breaks.product_instances > 0 && form.get("confirmed").as_str() != name {
            return Ok(Some(breaks));
        }
        let asked = SetSettingRequest { key: "host-common-name".into(), value: name.clone(), force: false };
        Settings::set(service, viewer.request(&form, asked)).await.map(|_| None)
    };
    match result.await {
        Ok(None) => Done::SettingSet.at(HREF),
        Ok(Some(breaks)) => page_of(&app, &viewer, Some((name, breaks)), Entered::default()).await,
        Err(error) => page_of(&app, &viewer, None, Entered::refused(form, error)).await,
    }
}

/// The audit log in the format of `licraft audit export`.
async fn export(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let entries = Audit::export(&app.context.service, viewer.look(ExportAuditRequest::default())).await?;
    // A message can always be serialised.
    let line = |entry: AuditEntry| serde_json::to_string(&to_json(&entry)).unwrap_or_default() + "\n";
    Ok(download("application/jsonl", "audit.jsonl", Body::from_stream(entries.map_ok(line))))
}
