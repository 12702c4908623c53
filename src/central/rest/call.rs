//! What all calls share: `Idempotency-Key`, entity tags, and the form of an answer.

use super::{invalid, no_token};
use crate::api::{Reply, Request, entity_tag};
use crate::caller::Caller;
use crate::refusal::CentralError;
use crate::shared::Shared;
use crate::store::Snapshot;
use axum::Json;
use axum::body::Bytes;
use axum::extract::{FromRequest, FromRequestParts};
use axum::http::header::{ETAG, IF_MATCH, IF_NONE_MATCH};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, StatusCode};
use axum::response::{IntoResponse, Response};
use license::Millis;
use net::Problem;
use orders::Day;
use serde_json::{Value, json};

pub type Answer = Result<Response, Problem>;

/// The caller and the headers of one call.
#[derive(Clone)]
pub struct Call {
    shared: Shared,
    caller: Caller,
    /// The `Idempotency-Key` of a change.
    key: Option<String>,
    /// The `If-Match` of a change.
    expected: Vec<String>,
    /// `If-None-Match`.
    known: Vec<String>,
}

impl FromRequestParts<Shared> for Call {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, shared: &Shared) -> Result<Self, Problem> {
        let (caller, changes) =
            (parts.extensions.get::<Caller>().cloned().ok_or_else(no_token)?, !parts.method.is_safe());
        let key = parts.headers.get("idempotency-key").filter(|_| changes);
        let key = key.map(|key| key.to_str()).transpose().map_err(|_| invalid("an Idempotency-Key is ASCII text"))?;
        Ok(Self {
            shared: shared.clone(),
            caller,
            key: key.map(str::to_owned),
            expected: if changes { tags(&parts.headers, IF_MATCH) } else { Vec::new() },
            known: tags(&parts.headers, IF_NONE_MATCH),
        })
    }
}

/// The body of a request. Unlike that of [`Bytes`], its refusal is a problem.
pub struct Sent(pub Bytes);

impl FromRequest<Shared> for Sent {
    type Rejection = Problem;

    async fn from_request(request: axum::extract::Request, shared: &Shared) -> Result<Self, Problem> {
        Bytes::from_request(request, shared).await.map(Self).map_err(|why| match why.status() {
            StatusCode::PAYLOAD_TOO_LARGE => Problem::too_large(documents::MAX_DOCUMENT_BYTES),
            _ => invalid(why),
        })
    }
}

fn tags(headers: &HeaderMap, name: HeaderName) -> Vec<String> {
    let all = headers.get_all(name).into_iter().flat_map(|value| value.as_bytes().split(|byte| *byte == b','));
    all.map(|tag| String::from_utf8_lossy(tag.trim_ascii()).into_owned()).collect()
}

impl Call {
    /// Another call of the same caller, without the headers of this one.
    pub fn follow_up(&self) -> Self {
        Self { key: None, expected: Vec::new(), ..self.clone() }
    }

    /// Reads a part of what `request` would return, with the same rights.
    pub async fn read<T: Send + 'static>(
        self,
        request: Request,
        work: impl FnOnce(&Snapshot, &Caller) -> Result<T, CentralError> + Send + 'static,
    ) -> Result<T, Problem> {
        let Self { shared, caller, .. } = self;
        let access = request.plan().access;
        shared.read(move |snapshot| access.check(&caller).and_then(|()| work(snapshot, &caller))).await
    }

    pub async fn reply(self, mut request: Request) -> Result<Reply, Problem> {
        // A dry run leaves the key free for the change itself.
        let is_dry_run = request.plan().only_reads;
        if !self.expected.is_empty() {
            request = request.if_match(self.expected);
        }
        // Outside the condition, because the first attempt has changed the tag.
        if let Some(key) = self.key
            && !is_dry_run
        {
            request = request.once(key);
        }
        self.shared.request(self.caller, request).await
    }

    pub async fn ask(self, request: Request) -> Answer {
        Ok(Json(body(&self.reply(request).await?)).into_response())
    }

    /// Answers with one record and its tag.
    pub async fn show(self, request: Request) -> Answer {
        self.show_as(request, |reply| body(&reply)).await
    }

    /// The same with another form of the body.
    pub async fn show_as(mut self, request: Request, body: fn(Reply) -> Value) -> Answer {
        let known = std::mem::take(&mut self.known);
        let reply = self.reply(request).await?;
        let tag = entity_tag(&reply);
        // A proxy that compresses answers makes their tags weak.
        Ok(match known.iter().any(|known| known == "*" || known.trim_start_matches("W/") == tag) {
            true => (StatusCode::NOT_MODIFIED, [(ETAG, tag)]).into_response(),
            false => ([(ETAG, tag)], Json(body(reply))).into_response(),
        })
    }
}

pub fn body(reply: &Reply) -> Value {
    let mut body = match reply {
        Reply::Added(customer) => json!({ "customer": customer }),
        Reply::EventFeed(events) => json!({ "events": events }),
        Reply::Code { id, code } => json!({ "id": id, "code": code }),
        reply => reply.ungrouped(),
    };
    add_days(&mut body);
    body
}

/// Gives each term its first and last day, as commands and pages show them. Its `end` is a moment of the day after.
pub fn add_days(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(add_days),
        Value::Object(members) => {
            for term in members.get_mut("terms").and_then(Value::as_array_mut).into_iter().flatten() {
                term["first_day"] = json!(term["start"].as_u64().map(Millis).map(Day::of));
                term["last_day"] = json!(term["end"].as_u64().map(Millis).map(Day::before));
            }
            members.values_mut().for_each(add_days);
        }
        _ => {}
    }
}
