//! The HTTP handlers of the product port: the two paths for requests, the health checks, and
//! errors that name the right URL.

use super::addresses::Arrival;
use super::answer::Signed;
use super::context::ProductContext;
use super::service::Service;
use super::{Code, Leases};
use agent::message::{JOSE_JSON, MAX_BODY, PATHS};
use axum::Router;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get};
use bytes::Bytes;
use http::header::{ALLOW, CONTENT_TYPE, HOST};
use http::{HeaderValue, Method, Request, StatusCode};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use net::{Peer, Problem, ProblemType, recognise, waiting};
use prometheus_client::metrics::counter::Counter;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;
use telemetry::{AnswerLabels, observed};

/// The path of the revocation lists.
const CRL_ROUTE: &str = "/crl/{file}";
/// RFC 2585, section 4.2.
const PKIX_CRL: &str = "application/pkix-crl";
/// The timeout for a body. 64 KiB need far less on any link that is good enough for TLS.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

struct App {
    service: Service,
    granted: Counter,
    refused: Counter,
    error: Counter,
}

/// The router of the product port, and the router of the plain HTTP port for revocation lists.
pub struct Routers {
    pub product: Router,
    pub crl: Router,
    /// The node must run [`Leases::watch`].
    pub leases: Arc<Leases>,
}

/// The routes of the product port. Requests must have a [`Peer`] extension, which [`net::serve_tls`] adds.
pub fn router(context: ProductContext) -> Router {
    routers(context).product
}

/// As [`router`], together with the router for revocation lists.
pub fn routers(context: ProductContext) -> Routers {
    let counter = |answer: &str| context.metrics.answers.get_or_create(&AnswerLabels { answer: answer.into() }).clone();
    let (granted, refused, error) = (counter("granted"), counter("refused"), counter("error"));
    let metrics = context.metrics.clone();
    let service = Service { endpoint: context.serving.endpoint(), ..Service::new(context) };
    let app = Arc::new(App { service, granted, refused, error });
    let leases = app.service.leases.clone();
    let mut router = Router::new();
    for path in PATHS {
        router = router.route(path, any(products));
    }
    let lists = Router::new().route(CRL_ROUTE, get(crl)).fallback(no_list).with_state(app.clone());
    let product = router
        .route("/healthz", get(|| async { "alive\n" }))
        .route("/readyz", get(ready))
        .route(CRL_ROUTE, get(crl))
        .fallback(wrong_path)
        .with_state(app);
    Routers { product: observed(product, &metrics, "product"), crl: lists, leases }
}

/// The routes of the product port on a node that no longer serves licenses. Each answers `problem`.
pub fn out_of_service(problem: Problem) -> Router {
    let answer = move || {
        let problem = problem.clone();
        async move { problem.into_response() }
    };
    Router::new().route("/healthz", get(|| async { "alive\n" })).fallback(any(answer))
}

async fn products(State(app): State<Arc<App>>, request: Request<Body>) -> Response {
    let answer = if request.method() == Method::POST {
        let (parts, body) = request.into_parts();
        let source = parts.extensions.get::<Peer>().map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |peer| peer.0.ip());
        let answer = match read_body(body).await {
            Ok(body) => {
                let _waiting = waiting(&parts.extensions);
                let authority = parts.headers.get(HOST).and_then(|host| host.to_str().ok());
                let authority = authority.or_else(|| Some(parts.uri.authority()?.as_str())).unwrap_or_default();
                let arrival = Arrival { authority, listener: parts.extensions.get().copied() };
                app.service.answer(&body, source, arrival, parts.extensions.get()).await
            }
            Err(problem) => Err(problem),
        };
        // A signed answer means that the product has proved its key or its token.
        if answer.is_ok() {
            recognise(&parts.extensions);
        }
        answer
    } else {
        app.error.inc();
        return ([(ALLOW, "POST")], wrong_method(&request)).into_response();
    };
    match answer {
        Ok(signed) => {
            if signed.status == 200 { &app.granted } else { &app.refused }.inc();
            signed.into_response()
        }
        Err(problem) => {
            app.error.inc();
            let is_elsewhere = problem.code == ProblemType::from(Code::Standby).0;
            if is_elsewhere { problem.with_addresses(app.service.hints()) } else { problem }.into_response()
        }
    }
}

async fn read_body(body: Body) -> Result<Bytes, Problem> {
    let read = tokio::time::timeout(BODY_TIMEOUT, Limited::new(body, MAX_BODY).collect()).await;
    let read = read.map_err(|_| Problem::late(BODY_TIMEOUT))?;
    read.map(http_body_util::Collected::to_bytes).map_err(|e| {
        if e.downcast_ref::<LengthLimitError>().is_some() {
            Problem::new(Code::BodyTooLarge, format!("a request may have at most {MAX_BODY} bytes"))
        } else {
            Problem::new(Code::MalformedRequest, format!("the body broke off: {e}"))
        }
    })
}

fn wrong_method(request: &Request<Body>) -> Problem {
    let url = url_of(request, request.uri().path());
    let detail = format!("{} was used; send requests with POST to {url}", request.method());
    Problem::new(Code::WrongMethod, detail)
}

async fn wrong_path(State(app): State<Arc<App>>, request: Request<Body>) -> Response {
    app.error.inc();
    let (first, second) = (url_of(&request, PATHS[0]), url_of(&request, PATHS[1]));
    let detail =
        format!("there is nothing at {}; products POST their requests to {first} or {second}", request.uri().path());
    Problem::new(Code::WrongPath, detail).into_response()
}

/// The URL of `path` on this server, with the host name that the client has used.
fn url_of(request: &Request<Body>, path: &str) -> String {
    let host = request.headers().get(HOST).and_then(|h| h.to_str().ok()).or_else(|| request.uri().host());
    format!("https://{}{path}", host.unwrap_or("HOST:PORT"))
}

async fn ready(State(app): State<Arc<App>>, request: Request<Body>) -> Response {
    let guard = &app.service.context.serving;
    let headers = guard.readiness_checked(request.uri(), request.headers());
    match app.service.check_serving() {
        Ok(()) if guard.has_quorum() => (headers, "serving\n").into_response(),
        Ok(()) => {
            let detail = "this node does not serve licenses now because the cluster has no quorum";
            Problem::new(Code::Unavailable, detail).retry_after(1_000).into_response()
        }
        Err(problem) => problem.into_response(),
    }
}

async fn crl(State(app): State<Arc<App>>, Path(file): Path<String>) -> Response {
    match app.service.revocation_list(&file).await {
        Ok(list) => ([(CONTENT_TYPE, PKIX_CRL)], list).into_response(),
        Err(problem) => problem.into_response(),
    }
}

async fn no_list(request: Request<Body>) -> Response {
    let path = request.uri().path();
    let detail =
        format!("there is nothing at {path}; this port has revocation lists, at /crl/ISSUER.crl, and nothing else");
    Problem::new(Code::WrongPath, detail).into_response()
}

impl IntoResponse for Signed {
    fn into_response(self) -> Response {
        let mut response = Response::new(Body::from(self.body));
        *response.status_mut() = StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(JOSE_JSON));
        response
    }
}
