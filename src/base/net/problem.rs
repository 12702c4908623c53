//! The error that every HTTP port sends: problem details (RFC 9457) with a stable code.

use super::{AdminError, Kind, Limiter};
use axum::response::{IntoResponse, Response};
use http::header::{CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use http::{HeaderValue, StatusCode};
use pki::random;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU64;
use std::time::Duration;

pub const PROBLEM_JSON: &str = "application/problem+json";

/// When a client can try again, unless a problem says otherwise. By then, a change of the active node is complete.
const RETRY_MS: u64 = 1_000;

/// The stable code of a problem, its HTTP status, and its title.
pub type ProblemType<'a> = (&'a str, u16, &'a str);

/// Why a request failed, and the next step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{title}: {detail} ({code})")]
pub struct Problem {
    #[serde(rename = "type")]
    uri: Box<str>,
    pub code: String,
    pub title: Box<str>,
    pub status: u16,
    /// What is wrong.
    pub detail: String,
    /// What to do next, if `detail` does not say it.
    #[serde(default, skip_serializing_if = "str::is_empty")]
    hint: Box<str>,
    /// How long to wait before the next attempt. `Retry-After` has the same time in whole seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_after_ms: Option<u64>,
    /// Where a product may find a node that serves, each as `HOST` or `HOST:PORT`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    addresses: Vec<String>,
    /// After dropped events: the number to send as `after` from now on.
    #[serde(default, rename = "resumeAfter", skip_serializing_if = "Option::is_none")]
    resume_after: Option<NonZeroU64>,
    /// For forms, as in [`AdminError::field`].
    #[serde(skip)]
    pub field: &'static str,
}

impl Problem {
    pub fn new<'a>(kind: impl Into<ProblemType<'a>>, detail: impl Into<String>) -> Self {
        let (code, status, title) = kind.into();
        let (uri, detail) = (format!("urn:licraft:problem:{code}").into(), detail.into());
        let (code, title) = (code.into(), title.into());
        Self {
            uri,
            code,
            title,
            status,
            detail,
            hint: "".into(),
            retry_after_ms: None,
            addresses: Vec::new(),
            resume_after: None,
            field: "",
        }
    }

    /// The request cannot be read, or has a value that is not allowed.
    pub fn invalid(detail: impl Into<String>) -> Self {
        Self::new(Kind::Invalid, detail)
    }

    pub fn not_found(detail: impl Into<String>) -> Self {
        Self::new(Kind::NotFound, detail)
    }

    pub fn method_not_allowed(detail: impl Into<String>) -> Self {
        Self::new(("method-not-allowed", 405, "The method is not allowed"), detail)
    }

    /// The body has more than `largest` bytes.
    #[must_use]
    pub fn too_large(largest: usize) -> Self {
        let detail = format!("the body of this call has at most {largest} bytes");
        Self::new(("too-large", 413, "The request is too large"), detail)
    }

    /// The body did not arrive within `limit`.
    #[must_use]
    pub fn late(limit: Duration) -> Self {
        let detail = format!("the body did not arrive within {} seconds", limit.as_secs());
        Self::new(("body-timeout", 408, "The request is too slow"), detail)
            .hint("check the connection, then send the request again")
    }

    /// There is no token, or it is not valid.
    pub fn unauthorized(detail: impl Into<String>) -> Self {
        Self::new(("unauthorized", 401, "An access token is needed"), detail)
    }

    /// A source has used up its attempts at a [`Limiter`], and must wait.
    pub fn too_many(detail: impl Into<String>, wait: Duration) -> Self {
        let detail = format!("{}; the limit is {}", detail.into(), Limiter::rate());
        let wait = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX).max(RETRY_MS);
        Self::new(("too-many-requests", 429, "Too many requests"), detail).retry_after(wait)
    }

    /// An error in the server.
    pub fn failed(detail: impl Into<String>) -> Self {
        Self::new(Kind::Internal, detail)
    }

    /// This node cannot do it now.
    pub fn unavailable(detail: impl Into<String>) -> Self {
        Self::new(("unavailable", 503, "Not available now"), detail)
    }

    #[must_use]
    pub fn hint(self, hint: &str) -> Self {
        Self { hint: hint.into(), ..self }
    }

    #[must_use]
    pub fn with_addresses(self, addresses: Vec<String>) -> Self {
        Self { addresses, ..self }
    }

    #[must_use]
    pub fn at(self, field: &'static str) -> Self {
        Self { field, ..self }
    }

    /// Sets the wait before the next attempt: a random time between `base_ms` and twice that, so that clients that were
    /// refused together do not return together.
    #[must_use]
    pub fn retry_after(self, base_ms: u64) -> Self {
        let jitter = u64::from(u32::from_le_bytes(random::bytes())) % base_ms.max(1);
        Self { retry_after_ms: Some(base_ms.saturating_add(jitter)), ..self }
    }

    pub(super) fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a struct of strings and numbers always serialises")
    }
}

impl From<Kind> for ProblemType<'_> {
    fn from(kind: Kind) -> Self {
        let (status, title) = match kind {
            Kind::Invalid => (400, "The request is not valid"),
            Kind::NotFound => (404, "It was not found"),
            Kind::Exists => (409, "It already exists"),
            Kind::State | Kind::NotEmpty | Kind::Limit | Kind::ClusterState => (409, "Its state does not allow this"),
            Kind::RequestIdReused => (422, "The Idempotency-Key was used before"),
            Kind::EventsDropped => (410, "Events were dropped"),
            Kind::Changed => (412, "It was changed in the meantime"),
            Kind::Denied => (403, "This is not allowed"),
            Kind::NotBuilt => (501, "This version does not have it"),
            Kind::Busy => (429, "Too many requests are waiting"),
            Kind::Unreachable => (502, "Another machine did not answer"),
            Kind::NotActive
            | Kind::NoActiveNode
            | Kind::NoQuorum
            | Kind::NotRunning
            | Kind::Uninitialised
            | Kind::Unknown => (503, "Not available now"),
            Kind::Internal => (500, "The server failed"),
        };
        (kind.as_str(), status, title)
    }
}

impl From<AdminError> for Problem {
    fn from(error: AdminError) -> Self {
        let detail = if error.why.is_empty() { error.message } else { format!("{}: {}", error.message, error.why) };
        Self { resume_after: error.resume_after, ..Self::new(error.kind, detail).hint(&error.hint) }
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut response = (status, [(CONTENT_TYPE, PROBLEM_JSON)], self.to_json()).into_response();
        if status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        if let Some(ms) = self.retry_after_ms.or(matches!(self.status, 429 | 503).then_some(RETRY_MS)) {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(ms.div_ceil(1_000)));
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_are_random_between_one_and_two_times_the_base() {
        let waits: Vec<u64> =
            (0..200).map(|_| Problem::failed("x").retry_after(1_000).retry_after_ms.unwrap()).collect();
        assert!(waits.iter().all(|w| (1_000..2_000).contains(w)));
        assert!(waits.iter().any(|w| *w < 1_500) && waits.iter().any(|w| *w >= 1_500));
    }
}
