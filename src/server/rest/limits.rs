//! The rate limit for wrong client secrets, for each address. `web::attempts` limits wrong passwords of users.

use super::App;
use super::openapi::{errors, header};
use axum::response::{IntoResponse, Response};
use http::HeaderValue;
use serde_json::Value;
use std::net::IpAddr;
use std::time::Instant;

const HEADERS: [(&str, &str); 3] = [
    ("RateLimit-Limit", "The highest number of attempts with a wrong client secret from this address"),
    ("RateLimit-Remaining", "How many of these attempts remain"),
    ("RateLimit-Reset", "Seconds until all of them are available again"),
];

/// Adds the remaining attempts of `source` to an answer.
pub fn tell(app: &App, source: IpAddr, answer: impl IntoResponse) -> Response {
    let mut answer = answer.into_response();
    let quota = app.limiter.quota(source, Instant::now());
    let values = [quota.limit, quota.remaining, quota.reset.as_secs_f64().ceil() as u64];
    for ((name, _), value) in HEADERS.into_iter().zip(values) {
        answer.headers_mut().insert(name, HeaderValue::from(value));
    }
    answer
}

/// Adds the headers to the description of the API.
pub fn describe(document: &mut Value) {
    let responses = &mut document["paths"]["/oauth/token"]["post"]["responses"];
    responses["429"]["headers"] = errors()["429"]["headers"].clone();
    for status in ["200", "400", "401", "429"] {
        for (name, about) in HEADERS {
            responses[status]["headers"][name] = header(about, "integer");
        }
    }
}
