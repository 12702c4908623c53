//! The sign-in by the company's directory: a password for LDAP, or the way to an OpenID provider and back.

use crate::assets::Assets;
use crate::form::{local_path, query};
use crate::shield::{cookie, host};
use crate::sign_in::{Failure, SignInGuard};
use crate::view::{page, see_other};
use askama::Template;
use axum::response::{AppendHeaders, IntoResponse, Response};
use connectors::Person;
use connectors::directory::Directories;
use connectors::oidc::{Attempt, Kept};
use http::header::{REFRESH, SET_COOKIE};
use http::{HeaderMap, StatusCode, Uri};
use std::net::IpAddr;

pub const NO_ROLE: &str = "None of your groups has a role on this server. Ask an administrator.";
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

pub fn unavailable(error: impl Into<anyhow::Error>) -> Failure {
    tracing::warn!(error = format!("{:#}", error.into()), "the directory cannot be used");
    Failure::Unavailable(
        "SSO or LDAP login is unavailable. A local administrator can sign in and test it in Settings.".into(),
    )
}

pub fn without_domain(name: &str) -> &str {
    name.rsplit('\\').next().and_then(|name| name.split('@').next()).unwrap_or_default()
}

impl SignInGuard {
    /// The person, if the password is right. `name` is in lower case.
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub async fn ask_ldap(
        &self,
        directories: &Directories<'_>,
        source: IpAddr,
        name: &str,
        password: &str,
    ) -> Result<Option<Person>, Failure> {
        let asked = async { directories.in_ldap(name, Some(password)).await.map_err(unavailable) };
        // With and without its domain, a name has one count of wrong passwords.
        self.ask(source, without_domain(name), asked).await
    }

    /// # Errors
    /// As [`Self::ask`], or when the code is not valid.
    pub async fn ask_provider(
        &self,
        directories: &Directories<'_>,
        source: IpAddr,
        attempt: &Attempt<'_>,
        code: &str,
    ) -> Result<(Person, Kept), Failure> {
        let asked = async {
            directories.provider().await.map_err(unavailable)?.finish(attempt, code).await.map_err(unavailable)
        };
        self.ask(source, &attempt.state(), asked).await?.ok_or(Failure::Late)
    }
}

/// The visit of a browser at the provider.
pub struct Visit {
    secret: String,
    redirect: String,
    /// The page that was wanted.
    pub next: String,
}

impl Visit {
    pub fn new(headers: &HeaderMap, uri: &Uri) -> Self {
        Self { secret: pki::random::token(), redirect: redirect(headers, uri), next: query(uri, "next") }
    }

    /// The visit from which a browser comes back.
    pub fn of(headers: &HeaderMap, uri: &Uri) -> Self {
        let (secret, next) = cookie(headers, COOKIE).and_then(|value| value.split_once('.')).unwrap_or_default();
        let next = String::from_utf8_lossy(&hex::decode(next).unwrap_or_default()).into_owned();
        Self { secret: secret.to_owned(), redirect: redirect(headers, uri), next }
    }

    pub fn attempt(&self) -> Attempt<'_> {
        Attempt { secret: &self.secret, redirect: &self.redirect }
    }

    /// Sends the browser to the page of the provider.
    pub fn begin(&self, url: &str) -> Response {
        with_cookie(&format!("{}.{}", self.secret, hex::encode(local_path(&self.next))), LIFE, see_other(url))
    }

    /// # Errors
    /// When the browser brings no code, or that of another visit.
    pub fn code(&self, uri: &Uri) -> Result<String, Failure> {
        let state = self.attempt().state();
        if self.secret.is_empty() || !pki::equal_secrets(query(uri, "state").as_bytes(), state.as_bytes()) {
            return Err(Failure::Late);
        }
        let code = Some(query(uri, "code")).filter(|code| !code.is_empty());
        code.ok_or_else(|| Failure::Invalid(format!("The provider did not sign you in: {:.40}.", query(uri, "error"))))
    }

    pub fn end(response: Response) -> Response {
        with_cookie("", 0, response)
    }
}

/// A page instead of a redirect, because a browser that comes from another site does not send the kept form.
#[derive(Template)]
#[template(path = "signed_in.html")]
struct SignedIn<'a> {
    assets: Assets,
    next: &'a str,
}

/// Leads to `next`, with the session that `redirect` begins.
pub fn signed_in(redirect: &Response, next: &str) -> Response {
    let session = redirect.headers().get(SET_COOKIE).map(|cookie| [(SET_COOKIE, cookie.clone())]);
    (session, [(REFRESH, format!("0; url={next}"))], page(StatusCode::OK, &SignedIn { assets: Assets, next }))
        .into_response()
}
