//! Access tokens for client credentials (RFC 6749, 4.4). Older scripts can also send the password of a user (4.3). A
//! token contains the id of the client, the user and its end, encrypted with the key of all data nodes. So every node
//! can check it, and no node stores it.

use super::openapi::errors;
use super::{Api, App, limits};
use axum::Extension;
use axum::body::Bytes;
use axum::extract::RawQuery;
use axum::extract::rejection::BytesRejection;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD as B64};
use http::header::{AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use http::{HeaderMap, HeaderValue, StatusCode};
use license::{ApiClient, Millis, Sealed, User};
use net::{Peer, Problem};
use pki::{equal_secrets, passwords, sha256};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::net::IpAddr;
use std::time::{Duration, Instant};
use web::sign_in::{Failure, WRONG};
use zeroize::Zeroizing;

/// How long a token is valid.
const LIFE: u64 = Millis::HOUR;
/// The purpose for which tokens are encrypted (the context of `pki::seal`).
const CONTEXT: &str = "api access token";
/// The largest body. Names and passwords are short, even if the encoding makes them three times as long.
pub const MAX_CREDENTIALS: usize = 4 * 1024;
/// The code for a refused user (RFC 6749, 5.2).
const INVALID_GRANT: &str = "invalid_grant";

/// The id and the secret of an API client, and optionally the name and password of a user.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Credentials {
    grant_type: String,
    client_id: String,
    client_secret: String,
    username: String,
    password: String,
}

/// An access token (RFC 6749, 5.1).
#[derive(Serialize)]
struct AccessToken {
    access_token: String,
    /// Always `Bearer`.
    token_type: &'static str,
    /// Seconds.
    expires_in: u64,
}

/// Why there is no token.
enum NoToken {
    Refused(Refused),
    /// The same as for other calls.
    Problem(Problem),
}

/// The request is refused (RFC 6749, 5.2).
#[derive(Serialize)]
struct Refused {
    error: &'static str,
    error_description: String,
    #[serde(skip)]
    status: StatusCode,
    /// The time until the next attempt.
    #[serde(skip)]
    wait: Option<Duration>,
}

impl Refused {
    fn new(status: StatusCode, error: &'static str, description: impl Into<String>) -> Self {
        Self { error, error_description: description.into(), status, wait: None }
    }

    fn too_many(wait: Duration, error: &'static str, description: impl Into<String>) -> Self {
        Self { wait: Some(wait), ..Self::new(StatusCode::TOO_MANY_REQUESTS, error, description) }
    }
}

impl From<Refused> for NoToken {
    fn from(refused: Refused) -> Self {
        Self::Refused(refused)
    }
}

impl From<Problem> for NoToken {
    fn from(problem: Problem) -> Self {
        Self::Problem(problem)
    }
}

impl From<Failure> for NoToken {
    fn from(failure: Failure) -> Self {
        let description = failure.to_string();
        match failure {
            Failure::Wait(wait) => Refused::too_many(wait, INVALID_GRANT, description).into(),
            Failure::Unavailable(_) => Problem::unavailable(description).into(),
            _ => Refused::new(StatusCode::BAD_REQUEST, INVALID_GRANT, description).into(),
        }
    }
}

impl IntoResponse for Refused {
    fn into_response(self) -> Response {
        let (status, wait) = (self.status, self.wait);
        let mut response = (status, axum::Json(self)).into_response();
        let headers = response.headers_mut();
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"licraft\""));
        }
        headers.extend(wait.map(|wait| (RETRY_AFTER, HeaderValue::from(wait.as_secs() + 1))));
        response
    }
}

/// Issues an access token.
pub async fn issue(
    app: Api,
    Extension(Peer(peer)): Extension<Peer>,
    headers: HeaderMap,
    RawQuery(query): RawQuery,
    body: Result<Bytes, BytesRejection>,
) -> Response {
    let source = peer.ip();
    let granted = async {
        let body = body.map_err(|_| Problem::too_large(MAX_CREDENTIALS))?;
        grant(&app, source, credentials(&headers, query.as_deref(), &body)?).await
    };
    match granted.await {
        Ok(token) => limits::tell(&app, source, axum::Json(token)),
        Err(NoToken::Problem(problem)) => problem.into_response(),
        // Another limit counts wrong passwords.
        Err(NoToken::Refused(refused)) if refused.error == INVALID_GRANT => refused.into_response(),
        Err(NoToken::Refused(refused)) => limits::tell(&app, source, refused),
    }
}

/// Adds the call to the description of the API.
pub fn describe(document: &mut Value) {
    let text = json!({ "type": "string" });
    let asked = json!({
        "type": "object", "required": ["grant_type", "client_id", "client_secret"],
        "properties": {
            "grant_type": { "type": "string", "enum": ["client_credentials", "password"] },
            "client_id": text, "client_secret": text,
            "username": { "type": "string", "description": "Of a local user; only for `password`" },
            "password": { "type": "string", "description": "Of this user; only for `password`" },
        },
    });
    let given = json!({
        "type": "object", "required": ["access_token", "token_type", "expires_in"],
        "properties": {
            "access_token": text, "token_type": { "type": "string", "enum": ["Bearer"] },
            "expires_in": { "type": "integer", "description": "Seconds" },
        },
    });
    let refused = json!({
        "type": "object", "required": ["error", "error_description"],
        "properties": { "error": text, "error_description": text },
    });
    let error = |about: &str| json!({ "description": about, "content": { "application/json": { "schema": refused } } });
    let mut responses = errors();
    responses.insert(
        "200".into(),
        json!({ "description": "The token", "content": { "application/json": { "schema": given } } }),
    );
    responses.insert("400".into(), error("The request or the password is wrong, or the user cannot have a token"));
    responses.insert("401".into(), error("The id or the secret of the client is wrong"));
    responses.insert("429".into(), error("Too many failed attempts; try again later"));
    let body = json!({ "required": true, "content": {
        "application/json": { "schema": asked }, "application/x-www-form-urlencoded": { "schema": asked },
    } });
    document["paths"]["/oauth/token"]["post"] = json!({
        "operationId": "TokenIssue", "tags": ["Token"], "summary": "Get an access token", "requestBody": body,
        "responses": responses, "security": [{}],
    });
}

async fn grant(app: &App, source: IpAddr, mut asked: Credentials) -> Result<AccessToken, NoToken> {
    let of_user = match asked.grant_type.as_str() {
        "client_credentials" => false,
        "password" => true,
        _ => {
            let why = "grant_type must be client_credentials or password";
            return Err(Refused::new(StatusCode::BAD_REQUEST, "unsupported_grant_type", why).into());
        }
    };
    if of_user && (asked.username.is_empty() || asked.password.is_empty()) {
        let why = "grant_type=password also needs username and password";
        return Err(Refused::new(StatusCode::BAD_REQUEST, "invalid_request", why).into());
    }
    let client = check_client(app, source, &mut asked)?;
    let holders = match of_user {
        false => client.id,
        true => {
            let user = check_user(app, source, &mut asked).await?;
            app.context.service.token_issued(&user, &client, source).await.map_err(Problem::from)?;
            format!("{} {} {}", client.id, mark(&user), user.name)
        }
    };
    let sealer = app.context.service.sealer();
    let sealer = sealer.ok_or_else(|| Problem::unavailable("this node has no key to make tokens with"))?;
    let expires = (app.context.clock)().max(app.state().now()).plus(LIFE);
    let plain = [&expires.0.to_be_bytes()[..], holders.as_bytes()].concat();
    let access_token = B64.encode(sealer.seal(CONTEXT, &plain).0);
    Ok(AccessToken { access_token, token_type: "Bearer", expires_in: LIFE / 1_000 })
}

/// The client with this secret.
fn check_client(app: &App, source: IpAddr, asked: &mut Credentials) -> Result<ApiClient, Refused> {
    let secret = Zeroizing::new(std::mem::take(&mut asked.client_secret));
    let state = app.state();
    let known = state.api_client(&asked.client_id);
    // For an unknown client, the comparison takes the same time.
    let expected = known.map_or([0; 32], |client| client.secret_hash);
    let right = equal_secrets(&expected, &sha256(secret.as_bytes()));
    if let Some(client) = known.filter(|_| right) {
        return Ok(client.clone());
    }
    let limited = app.limiter.take(source, Instant::now());
    let why = || format!("too many failed attempts from this address; the limit is {}", net::Limiter::rate());
    limited.map_err(|wait| Refused::too_many(wait, "invalid_client", why()))?;
    tracing::warn!(%source, "a wrong client id or secret was given");
    app.context.service.sign_in_failed(known.map(|client| &*client.id), source);
    let why = "the client id or the client secret is wrong";
    Err(Refused::new(StatusCode::UNAUTHORIZED, "invalid_client", why))
}

/// The user with this password, if the password is enough to sign in.
async fn check_user(app: &App, source: IpAddr, asked: &mut Credentials) -> Result<User, NoToken> {
    let password = Zeroizing::new(std::mem::take(&mut asked.password));
    let hash = |user: &User| passwords::open(&app.context.service.sealer()?, &user.password_hash);
    // One at a time: until an attempt is checked, it counts as failed, and would delay parallel ones.
    let _checking = app.checking.lock().await;
    let user = app.context.service.check_password(source, &asked.username, password, &hash, WRONG).await?;
    match lacks(&user) {
        None => Ok(user),
        Some(why) => Err(Refused::new(StatusCode::BAD_REQUEST, INVALID_GRANT, why).into()),
    }
}

/// What a user must do before the password is enough for a token.
fn lacks(user: &User) -> Option<&'static str> {
    if user.second_factor().is_some() {
        Some("This user has two-factor authentication. Use grant_type=client_credentials, or another user.")
    } else if user.must_change {
        Some("This user must change the password first. Sign in to the pages to do that.")
    } else {
        None
    }
}

/// Changes when all sessions of the user end, and is different for a later user with the same name.
fn mark(user: &User) -> String {
    format!("{}-{}", user.created.0, user.sessions_ended.0)
}

/// Reads the credentials from the body, the query, or the header of RFC 6749, 2.3.1.
fn credentials(headers: &HeaderMap, query: Option<&str>, body: &[u8]) -> Result<Credentials, Refused> {
    let kind = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let mut asked = if body.is_empty() {
        form(query.unwrap_or_default().as_bytes())
    } else if kind.starts_with("application/json") {
        let why = "the body is not a JSON object with grant_type, client_id, client_secret";
        serde_json::from_slice(body).map_err(|_| Refused::new(StatusCode::BAD_REQUEST, "invalid_request", why))?
    } else {
        form(body)
    };
    // Some libraries repeat the id in the body.
    if let Some((id, secret)) = basic(headers)
        && (asked.client_id.is_empty() || asked.client_id == id && asked.client_secret.is_empty())
    {
        (asked.client_id, asked.client_secret) = (id, secret);
    }
    Ok(asked)
}

fn form(text: &[u8]) -> Credentials {
    let mut asked = Credentials::default();
    for (name, value) in url::form_urlencoded::parse(text) {
        match name.as_ref() {
            "grant_type" => asked.grant_type = value.into_owned(),
            "client_id" => asked.client_id = value.into_owned(),
            "client_secret" => asked.client_secret = value.into_owned(),
            "username" => asked.username = value.into_owned(),
            "password" => asked.password = value.into_owned(),
            _ => {}
        }
    }
    asked
}

/// Both parts are encoded as in a form. Ids and secrets have no `%` or `+`, so plain ones stay as they are.
fn basic(headers: &HeaderMap) -> Option<(String, String)> {
    let value = headers.get(AUTHORIZATION)?.to_str().ok()?;
    let (_, value) = value.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"))?;
    let text = String::from_utf8(STANDARD.decode(value.trim()).ok()?).ok()?;
    let decoded = |part: &str| percent_encoding::percent_decode_str(part).decode_utf8_lossy().into_owned();
    text.split_once(':').map(|(id, secret)| (decoded(id), decoded(secret)))
}

/// The client and the user of this token. `None` if the token has expired, or if one of them has changed.
pub fn holders(app: &App, token: &str) -> Option<(ApiClient, Option<User>)> {
    let sealed = Sealed(B64.decode(token).ok()?);
    let plain = app.context.service.sealer()?.open(CONTEXT, &sealed).ok()?;
    let (expires, holders) = plain.split_first_chunk::<8>()?;
    if (app.context.clock)().0 >= u64::from_be_bytes(*expires) {
        return None;
    }
    let (state, holders) = (app.state(), std::str::from_utf8(holders).ok()?);
    let Some((client, user)) = holders.split_once(' ') else {
        return Some((state.api_client(holders)?.clone(), None));
    };
    let (known, name) = user.split_once(' ')?;
    let same = |user: &&User| !user.disabled && lacks(user).is_none() && mark(user) == known;
    let user = state.user(name).filter(same)?;
    Some((state.api_client(client)?.clone(), Some(user.clone())))
}
