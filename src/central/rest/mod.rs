//! The REST API, with the functions of the command line, for programs with a bearer token. Answers are JSON, times are
//! milliseconds since 1970, and errors are problem details (RFC 9457).

mod call;
mod customers;
mod events;
mod hosting;
mod license_files;
mod licenses;
mod list;
mod openapi;
mod orders;
mod route;
mod schemas;
mod servers;

pub use call::Sent;

use crate::access::find_token;
use crate::caller::{Caller, Role};
use crate::metrics::{METRICS_PATH, metrics_page};
use crate::shared::Shared;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{DefaultBodyLimit, Path, Query, Request, State};
use axum::http::{HeaderMap, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json, Router, middleware};
use documents::MAX_DOCUMENT_BYTES;
use net::{Peer, Problem, recognise};
use route::Group;
use serde::de::DeserializeOwned;
use std::time::Duration;
use std::time::Instant;
use web::body::{BodyLimits, check_length, read_to_end};
use web::routing::get;

/// A customer may upload a request file over a slow line.
const UPLOAD_PATIENCE: Duration = Duration::from_secs(600);

/// The path prefix of the API.
pub const BASE: &str = "/api/v1";

type Named<T> = Result<Path<T>, PathRejection>;
type Wanted<T> = Result<Query<T>, QueryRejection>;

fn at(path: &str) -> String {
    format!("{BASE}{path}")
}

fn groups() -> [Group; 8] {
    [
        customers::group(),
        orders::group(),
        orders::subscriptions(),
        license_files::group(),
        licenses::group(),
        servers::group(),
        hosting::group(),
        events::group(),
    ]
}

/// The routes. All but the description need a token.
pub fn router(shared: Shared) -> Router {
    let routes = groups().into_iter().flat_map(|group| group.routes);
    routes
        .fold(Router::new(), |router, route| router.route(&at(route.description.path), route.handler))
        .route(METRICS_PATH, get(metrics_page))
        .method_not_allowed_fallback(wrong_method)
        .layer(middleware::from_fn_with_state(shared.clone(), admit))
        .route(&at("/openapi.json"), get(|| async { Json(openapi::document(&groups())) }))
        .layer(DefaultBodyLimit::max(MAX_DOCUMENT_BYTES))
        .layer(middleware::from_fn_with_state(BodyLimits::new(MAX_DOCUMENT_BYTES, UPLOAD_PATIENCE), read_to_end))
        .with_state(shared)
}

/// Accepts requests with a valid token. A request without one uses an attempt of its source, as a document does.
async fn admit(
    State(shared): State<Shared>,
    Extension(Peer(peer)): Extension<Peer>,
    mut request: Request,
    next: Next,
) -> Response {
    let found = match bearer(request.headers()) {
        Some(secret) => shared.read(move |snapshot| find_token(snapshot, &secret)).await,
        None => Ok(None),
    };
    let token = match found {
        Ok(token) => token,
        Err(problem) => return problem.into_response(),
    };
    let Some(token) = token else {
        let limited = shared.limiter.take(peer.ip(), Instant::now());
        return limited.map_or_else(|wait| super::shared::too_many(peer.ip(), wait), |()| no_token()).into_response();
    };
    recognise(request.extensions());
    if let Err(problem) = check_length(request.headers(), MAX_DOCUMENT_BYTES) {
        return problem.into_response();
    }
    let role = if token.billing { Role::Billing } else { Role::Operator };
    let caller = Caller { actor: format!("token {}", token.id), smart_account: token.smart_account, role };
    request.extensions_mut().insert(caller);
    next.run(request).await
}

fn bearer(headers: &HeaderMap) -> Option<String> {
    let value = headers.get(header::AUTHORIZATION)?.to_str().ok()?;
    let (scheme, secret) = value.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| secret.trim().to_owned())
}

fn no_token() -> Problem {
    Problem::unauthorized(
        "an Authorization header with a bearer token is needed; create one with `licraft central token create`",
    )
}

fn invalid(why: impl std::fmt::Display) -> Problem {
    Problem::invalid(why.to_string())
}

fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, Problem> {
    let json = input::text::unicode(body).map_err(|why| invalid(format!("the body cannot be read: {why}")))?;
    serde_json::from_str(&json).map_err(|e| invalid(format!("the body is not the JSON that is expected: {e}")))
}

async fn wrong_method() -> Problem {
    let detail = "this method is not for this path; see /api/v1/openapi.json".to_owned();
    Problem::method_not_allowed(detail)
}
