//! Admin identities: certificates with which administrators use the command line on other machines.

use crate::App;
use crate::act::{Answer, Confirm, Done, Entered, Posted, finish, or_back};
use crate::view::when;
use crate::view::{Badge, Shell, Tone, Viewer, download, frame};
use axum::extract::{Path, State as Of};
use axum::response::Response;
use axum::{Extension, Router};
use license::{Action, Place, Role};
use net::{AdminError, Kind};
use pki::PkiError;
use pki::ca::{certificates_pem, csr_pem, key_pem};
use pki::jws::{Algorithm, SigningKey};
use proto::admin::{AdminIdentityRef, CreateAdminIdentityRequest, ListAdminIdentitiesRequest};
use proto::calls::AdminIdentities;
use std::sync::Arc;
use web::cell::Cell;
use web::cells;
use web::fields::{Fields, field};
use web::form::Form;
use web::list::segment;
use web::routing::{get, post};
use web::table::{Row, Table, Verb, column};
use zeroize::Zeroizing;

const HREF: &str = "/security/identities";
/// The page in the navigation to which this one belongs.
const UNDER: &str = "/security";

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route(HREF, get(show).merge(post(create)))
        .route("/security/cluster-ca.pem", get(cluster_ca))
        .route("/security/identities/{name}/revoke", get(confirm).merge(post(revoke)))
}

async fn page_of(app: &App, viewer: &Viewer, entered: Entered) -> Response {
    let state = app.state();
    let asked = viewer.look(ListAdminIdentitiesRequest::default());
    let listed = AdminIdentities::list(&app.context.service, asked).await;
    let may = viewer.may(Action::ManageUsers, Place::Server, &state);
    let rows = listed.unwrap_or_default().admin_identities.into_iter().map(|one| {
        let status = if one.expired { Badge(Tone::Plain, "Expired") } else { Badge(Tone::Good, "Valid") };
        Row::new(
            cells![
                &one.name,
                one.role().word(),
                status,
                when(&one.expires),
                Cell::from(when(&one.created)).below(&one.created_by)
            ],
            may.then(|| Verb::link("Revoke", format!("{HREF}/{}/revoke", segment(&one.name)))),
        )
    });
    let table = Table::small(&["Identity", "Role", "Status", "Expires", "Created"].map(column), rows)
        .empty("No admin identities.");
    let fields = [
        field("name", "Name").required().hint("Letters, digits, -, _ and ."),
        field("role", "Role")
            .select(Role::ALL.iter().filter(|role| role.is_for_server()).map(|role| (role, role)))
            .value(Role::ReadOnly),
        field("days", "Valid for")
            .number(1, license::MAX_ADMIN_IDENTITY_DAYS, "days")
            .value(license::ADMIN_IDENTITY_DAYS)
            .required(),
    ];
    let form = Fields::new("New admin identity", HREF, "Create and download", fields)
        .says("You download one file with a private key and its certificate. The server keeps no copy.");
    let help = Fields::new("How to use an admin identity", "", "", [])
        .says("Copy its file and `cluster-ca.pem` to the other machine, and run there:")
        .says(&format!(
            "`licraft --endpoint https://NODE:{} --identity NAME.pem --cluster-ca cluster-ca.pem ha status`",
            config::ADMIN_PORT
        ));
    let shell = frame(&state, viewer, UNDER, "Admin identities")
        .entered(entered)
        .form(may.then_some(form))
        .verbs((!viewer.retired).then(|| Verb::link("Download cluster-ca.pem", "/security/cluster-ca.pem")));
    Shell { still: !viewer.user.preferences.live, ..shell.live(HREF, table) }.form(help).page()
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Response {
    page_of(&app, &viewer, Entered::default()).await
}

/// Creates a key and a certificate for it. Both are only in the answer, and are not stored.
async fn create(Of(app): Of<Arc<App>>, Posted { viewer, form }: Posted) -> Response {
    match made(&app, &viewer, &form).await {
        Ok((name, identity)) => download("application/x-pem-file", &format!("{name}.pem"), identity.to_string()),
        Err(error) => page_of(&app, &viewer, Entered::refused(form, error)).await,
    }
}

async fn made(app: &App, viewer: &Viewer, form: &Form) -> Result<(String, Zeroizing<String>), AdminError> {
    let days = form.number("days", "the number of days")?.unwrap_or_default();
    let (name, role) = (form.get("name").trim().to_owned(), proto::admin::Role::named(&form.get("role")).into());
    let not_made =
        |error: PkiError| AdminError::new(Kind::Internal, "the key could not be created").because(error.to_string());
    let key = SigningKey::generate(Algorithm::Es256).map_err(not_made)?;
    let csr = csr_pem(&key, &name).map_err(not_made)?;
    let asked = viewer.request(form, CreateAdminIdentityRequest { name: name.clone(), role, days, csr });
    let made = AdminIdentities::create(&app.context.service, asked).await?;
    let key = key_pem(&key.to_pkcs8_der().map_err(not_made)?);
    Ok((name, Zeroizing::new([made.certificate.as_str(), key.as_str()].concat())))
}

/// The certificate with which the command line checks the nodes.
async fn cluster_ca(Of(app): Of<Arc<App>>) -> Answer {
    let ca = or_back(app.context.service.cluster_ca(), HREF)?;
    Ok(download("application/x-pem-file", "cluster-ca.pem", certificates_pem([&*ca])))
}

async fn confirm(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>, Path(name): Path<String>) -> Answer {
    let state = app.state();
    or_back(viewer.require(Action::ManageUsers, Place::Server, &state), HREF)?;
    let says = format!("The identity file of {name} stops working immediately, even on open connections.");
    Confirm::new(frame(&state, &viewer, UNDER, "Revoke admin identity"), "Revoke", &[&says], HREF).page()
}

async fn revoke(Of(app): Of<Arc<App>>, Path(name): Path<String>, Posted { viewer, form }: Posted) -> Answer {
    let asked = viewer.request(&form, AdminIdentityRef { name });
    let result = AdminIdentities::revoke(&app.context.service, asked).await;
    finish(result, Done::IdentityRevoked, HREF)
}
