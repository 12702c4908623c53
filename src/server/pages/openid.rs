//! The sign-in at an OpenID provider: the way there, and the way back.

use super::App;
use super::sign_in::{sign_in_page, way, with_session};
use super::view::{page, see_other};
use askama::Template;
use axum::extract::State;
use axum::response::{AppendHeaders, IntoResponse, Response};
use connectors::oidc::Attempt;
use http::header::{REFRESH, SET_COOKIE};
use http::{HeaderMap, StatusCode, Uri};
use license::Directory;
use std::sync::Arc;
use std::time::Instant;
use web::assets::Assets;
use web::form::{local_path, query};
use web::shield::{cookie, host};
use web::sign_in::{Failure, SignInPage, Source};

pub const BACK: &str = "/sign-in/back";
/// Has the secret of the attempt and the page that was wanted.
const COOKIE: &str = "__Host-licraft-attempt";
/// The time for the sign-in at the provider, in seconds.
const LIFE: u64 = 600;

/// `Lax`, because the browser must send it when it comes from the provider.
fn with_cookie(value: &str, seconds: u64, response: Response) -> Response {
    (
        AppendHeaders([(
            SET_COOKIE,
            format!("{COOKIE}={value}; Path=/; Secure; HttpOnly; SameSite=Lax; Max-Age={seconds}"),
        )]),
        response,
    )
        .into_response()
}

/// The provider accepts only addresses that are registered there.
fn redirect(headers: &HeaderMap, uri: &Uri) -> String {
    format!("https://{}{BACK}", host(headers, uri).unwrap_or_default())
}

pub async fn begin(State(app): State<Arc<App>>, headers: HeaderMap, uri: Uri) -> Response {
    if !app.context.service.uses(Directory::OpenId) {
        return see_other("/sign-in");
    }
    let (secret, next) = (pki::random::token(), query(&uri, "next"));
    match app.context.service.begin_openid(&Attempt { secret: &secret, redirect: &redirect(&headers, &uri) }).await {
        Ok(url) => with_cookie(&format!("{secret}.{}", hex::encode(local_path(&next))), LIFE, see_other(&url)),
        Err(failure) => failure.answer(&sign_in_page(&app, &next, "", Some(&failure))),
    }
}

/// A page instead of a redirect, because a browser that comes from another site does not send the session cookie.
#[derive(Template)]
#[template(path = "signed_in.html")]
struct SignedIn<'a> {
    assets: Assets,
    next: &'a str,
}

pub async fn finish(State(app): State<Arc<App>>, Source(source): Source, headers: HeaderMap, uri: Uri) -> Response {
    let (secret, next) = cookie(&headers, COOKIE).and_then(|value| value.split_once('.')).unwrap_or_default();
    let next = String::from_utf8_lossy(&hex::decode(next).unwrap_or_default()).into_owned();
    let signed_in = async {
        let attempt = Attempt { secret, redirect: &redirect(&headers, &uri) };
        if secret.is_empty() || !pki::equal_secrets(query(&uri, "state").as_bytes(), attempt.state().as_bytes()) {
            return Err(Failure::Late);
        }
        let code = Some(query(&uri, "code")).filter(|code| !code.is_empty());
        let code = code.ok_or_else(|| {
            Failure::Invalid(format!("The provider did not sign you in: {:.40}.", query(&uri, "error")))
        })?;
        let user = app.context.service.finish_openid(source, &attempt, &code).await?;
        if user.second_factor().is_some() {
            return Ok(page(
                StatusCode::OK,
                &SignInPage::second(&next, app.one_time_tokens.give(&user, Instant::now()), None),
            ));
        }
        let next = way(&app, &user, &next);
        let session = with_session(&app, &user, source, next)
            .await?
            .headers()
            .get(SET_COOKIE)
            .map(|cookie| [(SET_COOKIE, cookie.clone())]);
        Ok((session, [(REFRESH, format!("0; url={next}"))], page(StatusCode::OK, &SignedIn { assets: Assets, next }))
            .into_response())
    };
    with_cookie(
        "",
        0,
        signed_in.await.unwrap_or_else(|failure| failure.answer(&sign_in_page(&app, &next, "", Some(&failure)))),
    )
}
