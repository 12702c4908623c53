//! Sign-in, sign-out, and the change of one's own password.

use super::directory::{by_ldap, uses};
use super::guard::viewer;
use super::two_factor::use_code;
use super::{App, Viewer};
use crate::access::{all_users, find_user};
use crate::api::AdminRequest;
use crate::caller::Caller;
use crate::events::{note_failed_sign_in, note_sign_in};
use crate::store::UserRecord;
use axum::Extension;
use axum::extract::State;
use axum::http::header::{LOCATION, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use license::{Directory, MIN_PASSWORD_BYTES};
use net::Problem;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;
use web::form::{Form, local_path, query};
use web::shield::{no_session_cookie, session_cookie};
use web::sign_in::{Failure, PasswordPage, SignInPage, Source, WRONG, check_new, sentence};
use web::view::{page, see_other};
use zeroize::Zeroizing;

async fn sign_in_page(app: &App, next: &str, name: &str, error: Option<&Failure>) -> SignInPage {
    let mut page = SignInPage::new(next, name, error);
    (page.central, page.provider) = (true, uses(app, Directory::OpenId).await);
    page
}

fn code_page(next: &str, token: String, error: Option<&Failure>) -> SignInPage {
    let mut page = SignInPage::second(next, token, error);
    page.central = true;
    page
}

pub async fn refuse(app: &App, next: &str, name: &str, failure: Failure) -> Response {
    failure.answer(&sign_in_page(app, next, name, Some(&failure)).await)
}

pub fn failure(problem: Problem) -> Failure {
    let text = sentence(&problem.detail);
    if problem.status < 500 { Failure::Invalid(text) } else { Failure::Unavailable(text) }
}

pub async fn form(State(app): State<Arc<App>>, headers: HeaderMap, uri: Uri) -> Response {
    let next = query(&uri, "next");
    match viewer(&app, &headers).await {
        Ok(Some(_)) => see_other(local_path(&next)),
        Ok(None) => page(StatusCode::OK, &sign_in_page(&app, &next, "", None).await),
        Err(page) => page,
    }
}

pub async fn sign_in(State(app): State<Arc<App>>, Source(source): Source, form: Form) -> Response {
    let (name, next) = (form.text("name"), form.get("next").to_string());
    let token = form.get("token").to_string();
    let answer = async {
        if !token.is_empty() {
            let user = second_step(&app, source, &token, &form).await?;
            return admitted(&app, &user, source, &next).await;
        }
        let user = check(&app, source, &name, form.get("password"), WRONG).await?;
        if !user.has_second_factor() {
            return admitted(&app, &user, source, &next).await;
        }
        let token = app.one_time_tokens.give(&user.name, user.password_hash.as_bytes(), Instant::now());
        Ok(page(StatusCode::OK, &code_page(&next, token, None)))
    };
    match answer.await {
        Ok(response) => response,
        Err(failure) if token.is_empty() || matches!(failure, Failure::Late) => {
            refuse(&app, &next, &name, failure).await
        }
        Err(failure) => failure.answer(&code_page(&next, token.clone(), Some(&failure))),
    }
}

/// The user who has got this token for the password, if the code is right.
async fn second_step(app: &App, source: IpAddr, token: &str, form: &Form) -> Result<UserRecord, Failure> {
    let (name, hash) = app.one_time_tokens.user(token, Instant::now()).ok_or(Failure::Late)?;
    let user = app.shared.read(move |snapshot| find_user(snapshot, &name)).await.map_err(failure)?;
    let user =
        user.filter(|user| user.password_hash.as_bytes() == hash && user.has_second_factor()).ok_or(Failure::Late)?;
    use_code(app, source, &user.name, form).await?;
    app.one_time_tokens.used(token);
    Ok(user)
}

/// Records a sign-in, and starts its session.
pub async fn admitted(app: &App, user: &UserRecord, source: IpAddr, next: &str) -> Result<Response, Failure> {
    let name = user.name.clone();
    app.shared.run(move |service| note_sign_in(service, &name, source)).await.map_err(failure)?;
    tracing::info!(user = user.name, %source, "signed in");
    Ok(with_session(app, user, source, local_path(next)))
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
        directory: viewer.user.directory.is_some(),
        second_factor: (!viewer.user.must_change && viewer.user.directory_kind() != Some(Directory::OpenId))
            .then(|| viewer.user.has_second_factor()),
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
pub async fn check(
    app: &App,
    source: IpAddr,
    name: &str,
    password: Zeroizing<String>,
    wrong: &'static str,
) -> Result<UserRecord, Failure> {
    let mut local = app.shared.read(all_users).await.map_err(failure)?;
    local.retain(|user| user.directory.is_none() && user.name.eq_ignore_ascii_case(name));
    // The password of a local user is never sent to the directory, which may be down.
    if local.is_empty() && uses(app, Directory::Ldap).await {
        return by_ldap(app, source, name, &password, wrong).await;
    }
    let user = local.into_iter().find(|user| user.name == name);
    let hash = user.as_ref().map(|u| u.password_hash.clone());
    let checked = app.sign_in_guard.check(source, name, password, hash, wrong).await;
    if matches!(checked, Err(Failure::Wrong(_))) {
        failed(app, name, source);
    }
    checked?;
    user.ok_or(Failure::Wrong(wrong))
}

/// Records a failed sign-in in the background: the response time must not show which users exist.
pub fn failed(app: &App, name: &str, source: IpAddr) {
    let (shared, name) = (app.shared.clone(), name.to_owned());
    tokio::spawn(async move {
        shared
            .run(move |service| {
                note_failed_sign_in(service, find_user(&service.snapshot()?, &name)?.map(|user| user.name), source)
            })
            .await
    });
}

/// Starts a new session and redirects to `path`.
pub fn with_session(app: &App, user: &UserRecord, source: IpAddr, path: &str) -> Response {
    let cookie = session_cookie(&app.sessions.begin(&user.name, source));
    (StatusCode::SEE_OTHER, [(LOCATION, path.to_owned()), (SET_COOKIE, cookie)]).into_response()
}
