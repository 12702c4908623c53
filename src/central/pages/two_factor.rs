//! The user's own second factor. Each change needs the password, so that an open browser is not enough.

use super::sign_in::{check, failed, failure, with_session};
use super::{App, Viewer};
use crate::access::{enrol_totp, use_totp_code};
use crate::api::OperateRequest;
use crate::caller::Caller;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Extension, Router};
use std::net::IpAddr;
use std::sync::Arc;
use web::form::Form;
use web::sign_in::{Failure, Source};
use web::two_factor::{HREF, TITLE, TwoFactorPage, WRONG, WRONG_CODE};
use web::view::page;

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route(HREF, get(show))
        .route("/two-factor/enrol", post(enrol))
        .route("/two-factor/confirm", post(confirm))
        .route("/two-factor/remove", post(remove))
}

fn own_page(viewer: &Viewer, error: Option<&Failure>) -> TwoFactorPage {
    TwoFactorPage::new(viewer.shell(HREF, TITLE), viewer.user.totp.as_ref(), error.map(Failure::to_string))
}

fn answer(viewer: &Viewer, result: Result<Response, Failure>) -> Response {
    result.unwrap_or_else(|failure| failure.answer(&own_page(viewer, Some(&failure))))
}

/// Checks the code in a form, and records it so that it cannot be used again.
pub async fn use_code(app: &App, source: IpAddr, name: &str, form: &Form) -> Result<(), Failure> {
    app.sign_in_guard.try_code(source, name)?;
    let (user, code) = (name.to_owned(), form.get("code"));
    if !app.shared.run(move |service| use_totp_code(service, &user, &code)).await.map_err(failure)? {
        failed(app, name, source);
        return Err(Failure::Wrong(WRONG_CODE));
    }
    app.sign_in_guard.code_was_right(source, name);
    Ok(())
}

async fn show(Extension(viewer): Extension<Viewer>) -> Response {
    page(StatusCode::OK, &own_page(&viewer, None))
}

async fn enrol(
    State(app): State<Arc<App>>,
    Extension(viewer): Extension<Viewer>,
    Source(source): Source,
    form: Form,
) -> Response {
    let made = async {
        let user = check(&app, source, &viewer.user.name, form.get("current"), WRONG).await?;
        let seed = app.shared.run(move |service| enrol_totp(service, &user.name)).await.map_err(failure)?;
        // An authenticator may also have this name for a server.
        let uri = seed.uri(&format!("{} at central", viewer.user.name));
        Ok(page(StatusCode::OK, &own_page(&viewer, None).showing(seed.secret(), uri)))
    };
    answer(&viewer, made.await)
}

async fn confirm(
    State(app): State<Arc<App>>,
    Extension(viewer): Extension<Viewer>,
    Source(source): Source,
    form: Form,
) -> Response {
    let used = use_code(&app, source, &viewer.user.name, &form).await;
    answer(&viewer, used.map(|()| with_session(&app, &viewer.user, source, HREF)))
}

async fn remove(
    State(app): State<Arc<App>>,
    Extension(viewer): Extension<Viewer>,
    Source(source): Source,
    form: Form,
) -> Response {
    let removed = async {
        let user = check(&app, source, &viewer.user.name, form.get("current"), WRONG).await?;
        use_code(&app, source, &user.name, &form).await?;
        let request = OperateRequest::ResetTotp { name: user.name.clone() };
        app.shared.admin(Caller::operator(&user.name), request.into()).await.map_err(failure)?;
        Ok(with_session(&app, &user, source, HREF))
    };
    answer(&viewer, removed.await)
}
