//! The browser pages of central. Operators can see and change everything. A user of a smart account sees only that one,
//! and can upload request files for it.

mod accounts;
mod files;
mod guard;
mod lists;
mod old_licenses;
mod policy;
mod registrations;
mod servers;
mod sessions;
mod sign_in;

use super::admin::{AdminReply, AdminRequest, Caller};
use super::document::MAX_DOCUMENT_BYTES;
use super::records::UserRecord;
use super::shared::{Shared, limit};
use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::http::StatusCode;
use axum::middleware::{from_fn, from_fn_with_state};
use axum::response::Response;
use axum::routing::{get, post};
use machine::Clock;
use net::Problem;
use sessions::Sessions;
use std::convert::Infallible;
use std::sync::Arc;
use web::sign_in::SignInGuard;
use web::view::{Link, Shell, problem};
use web::{assets, shield};

/// The size of a request file and of the browser's data around it.
const MAX_UPLOAD: usize = MAX_DOCUMENT_BYTES + 64 * 1024;

/// The state that the handlers share.
struct App {
    shared: Shared,
    sign_in_guard: SignInGuard,
    sessions: Sessions,
}

/// The signed-in user of a request.
#[derive(Clone)]
struct Viewer {
    user: UserRecord,
    token: String,
}

impl Viewer {
    fn caller(&self) -> Caller {
        Caller { actor: self.user.name.clone(), smart_account: self.user.smart_account.clone() }
    }

    const fn is_operator(&self) -> bool {
        self.user.smart_account.is_none()
    }

    /// The frame of a page.
    fn shell(&self, href: &'static str, title: &'static str) -> Shell {
        let mut pages = vec![
            ("/", "Accounts"),
            ("/servers", "Servers"),
            ("/orders", "Orders"),
            ("/usage", "Usage"),
            ("/files", "Request Files"),
        ];
        if self.is_operator() {
            pages.extend([
                ("/old-licenses", "Old Licenses"),
                ("/registrations", "Registrations"),
                ("/event-log", "Event Log"),
                ("/audit", "Audit Log"),
            ]);
        }
        // A user who must change the password sees no links before that.
        let pages = if self.user.must_change { Vec::new() } else { pages };
        let link = |(link, text)| Link { href: link, text, current: link == href, count: 0 };
        let links = pages.into_iter().map(link).collect();
        Shell { title, user: self.user.name.clone(), links, ..Shell::default() }
    }
}

/// A page, or the error page to show instead.
type Answer = Result<Response, Response>;

impl App {
    /// Carries out a request of the viewer. An error becomes a page.
    async fn ask(&self, viewer: &Viewer, request: AdminRequest) -> Result<AdminReply, Response> {
        self.shared.admin(viewer.caller(), request).await.map_err(|problem| refused(&problem))
    }
}

/// The routes. Requests must have a [`net::Peer`] extension.
pub fn router(shared: Shared, clock: Clock) -> Router {
    let app =
        Arc::new(App { shared: shared.clone(), sign_in_guard: SignInGuard::default(), sessions: Sessions::new(clock) });
    // An upload uses an attempt of its source, as a document over the network does.
    let upload = post(files::answer).layer::<_, Infallible>(from_fn_with_state(shared, limit));
    let upload = upload.layer(DefaultBodyLimit::max(MAX_UPLOAD));
    let signed_in = Router::new()
        .route("/", get(accounts::show))
        .route("/servers", get(servers::show).post(servers::act))
        .route("/servers/confirm", get(servers::confirm))
        .route("/registrations", get(registrations::show))
        .route("/policy", get(policy::form).post(policy::save))
        .route("/orders", get(lists::orders))
        .route("/usage", get(lists::usage))
        .route("/old-licenses", get(old_licenses::show).post(old_licenses::save))
        .route("/files", upload.get(files::form))
        .route("/event-log", get(lists::events))
        .route("/audit", get(lists::audit))
        .route("/password", get(sign_in::password_form).post(sign_in::change_password))
        .route("/sign-out", post(sign_in::sign_out))
        .layer(from_fn_with_state(Arc::clone(&app), guard::require_session));
    Router::new()
        .route("/sign-in", get(sign_in::form).post(sign_in::sign_in))
        .merge(signed_in)
        .layer(from_fn(shield::same_origin))
        .route("/assets/{file}", get(assets::serve))
        .layer(from_fn(shield::headers))
        .with_state(app)
}

pub fn not_found() -> Response {
    problem(StatusCode::NOT_FOUND, "Page not found", "Start from the overview.")
}

fn refused(refusal: &Problem) -> Response {
    let status = StatusCode::from_u16(refusal.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    problem(status, "Request refused", &web::sign_in::sentence(&refusal.detail))
}

/// The error for a reply of the wrong type, which should not happen.
fn unexpected() -> Response {
    problem(StatusCode::INTERNAL_SERVER_ERROR, "The page could not be created", "Please report this error.")
}
