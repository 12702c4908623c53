//! Sign-in, sign-out, and the change of one's own password.

use super::guard::viewer;
use super::{App, Viewer};
use crate::admin::{AdminRequest, Caller};
use crate::records::UserRecord;
use axum::Extension;
use axum::extract::State;
use axum::http::header::{LOCATION, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use license::MIN_PASSWORD_BYTES;
use std::net::IpAddr;
use std::sync::Arc;
use web::form::{Form, local_path, query};
use web::shield::{no_session_cookie, session_cookie};
use web::sign_in::{Failure, PasswordPage, SignInPage, Source, WRONG, check_new};
use web::view::{page, see_other};
use zeroize::Zeroizing;

fn sign_in_page(next: &str, name: &str, error: Option<&Failure>) -> SignInPage {
    let mut page = SignInPage::new(next, name, error);
    page.central = true;
    page
}

pub async fn form(State(app): State<Arc<App>>, headers: HeaderMap, uri: Uri) -> Response {
    let next = query(&uri, "next");
    match viewer(&app, &headers).await {
        Ok(Some(_)) => see_other(local_path(&next)),
        Ok(None) => page(StatusCode::OK, &sign_in_page(&next, "", None)),
        Err(page) => page,
    }
}

pub async fn sign_in(State(app): State<Arc<App>>, Source(source): Source, form: Form) -> Response {
    let (name, next) = (form.get("name").to_string(), form.get("next").to_string());
    match check(&app, source, &name, form.get("password"), WRONG).await {
        Err(failure) => failure.answer(&sign_in_page(&next, &name, Some(&failure))),
        Ok(user) => {
            tracing::info!(user = user.name, %source, "signed in");
            let signed_in = user.name.clone();
            match app.shared.run(move |service| service.note_sign_in(&signed_in, source)).await {
                Ok(()) => with_session(&app, &user, source, local_path(&next)),
                Err(problem) => {
                    let failure = Failure::Unavailable(format!("The sign-in was not recorded: {}.", problem.detail));
                    failure.answer(&sign_in_page(&next, &name, Some(&failure)))
                }
            }
        }
    }
}

/// Ends the session on the server and in the browser.
pub async fn sign_out(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Response {
    app.sessions.end(&viewer.token);
    (StatusCode::SEE_OTHER, [(LOCATION, "/sign-in".to_owned()), (SET_COOKIE, no_session_cookie())]).into_response()
}

fn password_page(viewer: &Viewer, error: Option<String>) -> PasswordPage {
    PasswordPage {
        shell: viewer.shell("/password", "Change password"),
        must_change: viewer.user.must_change,
        directory: false,
        second_factor: None,
        shortest: MIN_PASSWORD_BYTES,
        // Not counted here, because a new password ends all sessions.
        elsewhere: 0,
        error,
    }
}

pub async fn password_form(Extension(viewer): Extension<Viewer>) -> Response {
    page(StatusCode::OK, &password_page(&viewer, None))
}

pub async fn change_password(
    State(app): State<Arc<App>>,
    Extension(viewer): Extension<Viewer>,
    Source(source): Source,
    form: Form,
) -> Response {
    match replace_password(&app, &viewer, source, &form).await {
        Ok(()) => {
            tracing::info!(user = viewer.user.name, %source, "password changed");
            with_session(&app, &viewer.user, source, "/")
        }
        Err(failure) => failure.answer(&password_page(&viewer, Some(failure.to_string()))),
    }
}

/// Changes the password. All sessions of this user end.
async fn replace_password(app: &App, viewer: &Viewer, source: IpAddr, form: &Form) -> Result<(), Failure> {
    let (current, new, repeated) = (form.get("current"), form.get("new"), form.get("repeated"));
    let name = &viewer.user.name;
    check_new(&current, &new, &repeated).map_err(Failure::Invalid)?;
    check(app, source, name, current, "The current password is wrong.").await?;
    let password_hash = app.sign_in_guard.passwords.hash(name, new, MIN_PASSWORD_BYTES).await?;
    let request = AdminRequest::SetPassword { name: name.clone(), password_hash, must_change: false };
    // A user needs no operator rights to change the own password.
    let changed = app.shared.admin(Caller::operator(name), request).await;
    changed
        .map(drop)
        .map_err(|problem| Failure::Unavailable(format!("The password was not changed: {}.", problem.detail)))
}

/// The user, if the password is right.
async fn check(
    app: &App,
    source: IpAddr,
    name: &str,
    password: Zeroizing<String>,
    wrong: &'static str,
) -> Result<UserRecord, Failure> {
    let asked = name.to_owned();
    let found = app.shared.run(move |service| service.user(&asked)).await;
    let user =
        found.map_err(|problem| Failure::Unavailable(format!("The user could not be checked: {}.", problem.detail)))?;
    let hash = user.as_ref().map(|u| u.password_hash.clone());
    let checked = app.sign_in_guard.check(source, name, password, hash, wrong).await;
    if matches!(checked, Err(Failure::Wrong(_))) {
        // Do not wait for this: the response time must not show which users exist.
        let (shared, known) = (app.shared.clone(), user.as_ref().map(|u| u.name.clone()));
        tokio::spawn(async move { shared.run(move |service| service.note_failed_sign_in(known, source)).await });
    }
    checked?;
    user.ok_or(Failure::Wrong(wrong))
}

/// Starts a new session and redirects to `path`.
fn with_session(app: &App, user: &UserRecord, source: IpAddr, path: &str) -> Response {
    let cookie = session_cookie(&app.sessions.begin(&user.name, source));
    (StatusCode::SEE_OTHER, [(LOCATION, path.to_owned()), (SET_COOKIE, cookie)]).into_response()
}
