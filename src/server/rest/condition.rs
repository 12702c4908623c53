//! Conditional requests (RFC 9110, section 13). A client sends the tag of the record that it has read.

use super::App;
use super::extract::Client;
use super::gateway::{Operation, add_path, reply};
use axum::extract::{RawPathParams, Request};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use calls::Expected;
use http::header::{ETAG, HeaderName, IF_MATCH, IF_NONE_MATCH};
use http::{HeaderMap, StatusCode};
use net::Problem;
use pki::sha256;
use prost_reflect::DynamicMessage;

/// The tag of a record with this JSON.
pub fn tag(json: &[u8]) -> String {
    format!("\"{}\"", hex::encode(&sha256(json)[..16]))
}

/// The tags in a header.
fn tags(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let texts = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    texts.flat_map(|text| text.split(',')).map(str::trim)
}

/// Removes the body of an answer that the client already has (`If-None-Match`).
pub fn unless_known(asked: &HeaderMap, answer: Response) -> Response {
    let Some(tag) = answer.headers().get(ETAG).cloned() else { return answer };
    // A proxy that compresses answers makes their tags weak.
    let same = |known: &str| known == "*" || known.trim_start_matches("W/").as_bytes() == tag.as_bytes();
    match tags(asked, IF_NONE_MATCH).any(same) {
        true => (StatusCode::NOT_MODIFIED, [(ETAG, tag)]).into_response(),
        false => answer,
    }
}

/// The state that a change requires (`If-Match`). `None` without a condition.
pub async fn expected(
    app: &App,
    client: &Client,
    operation: &Operation,
    paths: &RawPathParams,
    headers: &HeaderMap,
) -> Result<Option<Expected>, Problem> {
    if !headers.contains_key(IF_MATCH) {
        return Ok(None);
    }
    let show = operation.shown_by.as_ref().ok_or_else(Expected::impossible)?;
    // Every change needs an existing record, so there is nothing more to check.
    if tags(headers, IF_MATCH).any(|tag| tag == "*") {
        return Ok(None);
    }
    // Before the record is read, so that later changes are noticed.
    let state = app.state();
    let mut named = DynamicMessage::new(show.input());
    add_path(&mut named, paths)?;
    // If the record cannot be read, the change itself is refused with the reason.
    let shown = reply(app, show, app.request(client, named)).await.ok();
    let now = shown.and_then(|shown| serde_json::to_vec(&shown).ok()).map(|json| tag(&json));
    let same = now.is_some_and(|now| tags(headers, IF_MATCH).any(|tag| tag == now));
    Ok(Some(Expected(same.then_some(state))))
}

/// Refuses `If-Match` for calls that do not support it.
pub async fn refuse(request: Request, next: Next) -> Response {
    match request.headers().contains_key(IF_MATCH) {
        true => Problem::from(Expected::impossible()).into_response(),
        false => next.run(request).await,
    }
}
