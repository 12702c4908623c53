//! REST for scripts, under `/api/v1`. `gateway` generates it from `proto/admin.proto`, except the calls that return a
//! file and those for scripts of the incumbent.
//!
//! Errors are problem details (RFC 9457). `/api/v1/openapi.json` describes all calls (OpenAPI 3.1).

mod condition;
mod examples;
mod extract;
mod files;
mod gateway;
mod idempotency;
mod incumbent;
mod limits;
mod openapi;
mod report;
mod token;

use axum::Router;
use axum::extract::{DefaultBodyLimit, OriginalUri, Request};
use axum::middleware::{Next, from_fn, from_fn_with_state, map_response};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use calls::Service;
use documents::MAX_DOCUMENT_BYTES;
use extract::Client;
use http::StatusCode;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderValue};
use license::State;
use machine::Clock;
use net::{Limiter, Problem};
use std::sync::{Arc, LazyLock};
use tokio::sync::Mutex;
use web::body::{BodyLimits, read_to_end};

/// The largest normal body: a list of tokens to revoke, or a certificate with its chain.
const MAX_BODY: usize = 64 * 1024;
/// The largest list of group members, as in gRPC.
const MAX_MEMBERS: usize = 4 << 20;
/// The largest response of central as a JSON string, in which a quotation mark needs two bytes.
const MAX_RESPONSE: usize = 2 * MAX_DOCUMENT_BYTES;
/// The default number of rows in an answer. Also the highest number if the answer is not streamed.
const PAGE: usize = 100;
const MAX_PAGE: usize = 1_000;

/// What the API needs from the node.
#[derive(Clone)]
pub struct RestContext {
    pub service: Service,
    pub clock: Clock,
    /// Whether this node is active with a valid lease. Each request calls it once.
    pub serving: Arc<dyn Fn() -> bool + Send + Sync>,
}

impl std::fmt::Debug for RestContext {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("RestContext")
    }
}

/// The state that the handlers share.
struct App {
    context: RestContext,
    /// The services of the command line.
    calls: Router,
    /// Limits attempts with a wrong client secret.
    limiter: Limiter,
    /// Locked while the password of a user is checked.
    checking: Mutex<()>,
    attempts: idempotency::Attempts,
}

type Api = axum::extract::State<Arc<App>>;
type Answer<T> = Result<axum::Json<T>, Problem>;

impl App {
    fn state(&self) -> Arc<State> {
        self.context.service.state()
    }

    /// Runs work of some milliseconds on a thread that does not serve requests.
    async fn apart<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, Problem> {
        tokio::task::spawn_blocking(work).await.map_err(|error| {
            tracing::error!(%error, "a list could not be made");
            Problem::failed("the list could not be made; see the log of the node")
        })
    }

    /// A request of `client` with `message`, without a request id.
    fn request<T>(&self, client: &Client, message: T) -> tonic::Request<T> {
        let mut request = tonic::Request::new(message);
        request.extensions_mut().insert(client.caller().clone());
        request
    }
}

/// The routes of the API, for the GUI port. Requests must have a [`net::Peer`] extension.
pub fn router(context: RestContext) -> Router {
    let calls = context.service.routes().into_axum_router();
    let app = Arc::new(App {
        context,
        calls,
        limiter: Limiter::default(),
        checking: Mutex::default(),
        attempts: Default::default(),
    });
    let operations = gateway::operations();
    let token = post(token::issue).layer(DefaultBodyLimit::max(token::MAX_CREDENTIALS));
    let others = files::routes().merge(incumbent::routes()).route("/oauth/token", token);
    let routes = gateway::routes(&operations)
        .merge(others.route_layer(from_fn(condition::refuse)))
        .route("/api/v1/openapi.json", get(describe))
        .route("/api/{*path}", axum::routing::any(no_such_call))
        .method_not_allowed_fallback(|| async {
            Problem::method_not_allowed("this path takes other methods; /api/v1/openapi.json lists all")
        })
        .layer(DefaultBodyLimit::max(MAX_BODY));
    // Some scripts use all calls under another path, and expect status 403 for a call without a token.
    let backend = Router::new().nest("/backend", routes.clone()).layer(map_response(unauthorized_is_forbidden));
    let routes = routes.merge(backend).layer(from_fn_with_state(app.clone(), only_where_active));
    routes.layer(from_fn_with_state(BodyLimits::new(MAX_RESPONSE, web::form::PATIENCE), read_to_end)).with_state(app)
}

/// The document takes megabytes while it is made, and few ask for it. So it is not made at the start.
async fn describe(app: Api) -> Result<impl IntoResponse, Problem> {
    static OPENAPI: LazyLock<String> = LazyLock::new(|| openapi::document(&gateway::operations()).to_string());
    Ok(([(CONTENT_TYPE, "application/json")], app.apart(|| OPENAPI.as_str()).await?))
}

async fn unauthorized_is_forbidden(uri: OriginalUri, mut response: Response) -> Response {
    if response.status() == StatusCode::UNAUTHORIZED && uri.path().starts_with("/backend/api/") {
        *response.status_mut() = StatusCode::FORBIDDEN;
    }
    response
}

async fn no_such_call() -> Problem {
    Problem::not_found("there is no such call; /api/v1/openapi.json lists all")
}

/// A node that does not serve names the active node. Answers must not be cached.
async fn only_where_active(app: Api, request: Request, next: Next) -> Response {
    let mut response = match (app.context.serving)() {
        true => next.run(request).await,
        false => standby(&app.state()).into_response(),
    };
    response.headers_mut().entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

fn standby(state: &license::State) -> Problem {
    let detail = match state.settings().shared_hosts().first() {
        Some(name) if state.settings().vip.is_empty() => format!("this node is Standby; call {name}"),
        Some(vip) => format!("this node is Standby; call the virtual IP {vip}"),
        None => match state.role_changes().last().and_then(|change| state.member(change.node_id)) {
            Some(last) => format!("this node is Standby; call the active node, which was last {}", last.public_address),
            None => "this node is Standby; call the active node".into(),
        },
    };
    Problem::new(("standby", 503, "Another node serves"), detail)
}

/// Only for `tests/suites/parts`.
#[doc(hidden)]
pub mod internals {
    pub use crate::extract::json_body;
    pub use crate::gateway::add_path;
    pub use crate::incumbent::read::{flag, number};
}
