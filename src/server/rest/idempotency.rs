//! Carries out a change once for each `Idempotency-Key`. A handler gets the client of a change only from
//! [`Changing::once`], so no route can overlook the header.
//!
//! The cluster stores each key, so a retry changes nothing on any node. The first response is only in the memory of
//! the node that has sent it. After a failover, most calls can compute it again (see [`Earlier`]).

use super::App;
use super::extract::{Client, authenticate};
use axum::body::{Body, Bytes};
use axum::extract::FromRequestParts;
use axum::response::{IntoResponse, Response};
use calls::{Called, Caller, Earlier, REQUEST_ID_KEY, request_id};
use http::header::IF_MATCH;
use http::request::Parts;
use license::{MAX_REQUESTS, REQUEST_MEMORY, RequestId};
use net::Problem;
use pki::sha256;
use prost::Message;
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;
use tonic::Request;
use tonic::metadata::MetadataValue;
use web::fields::EditLocks;

const HEADER: &str = "Idempotency-Key";
/// Longer than any UUID or order number.
const MAX_KEY: usize = 128;
/// The bodies of all stored responses: enough for [`MAX_REQUESTS`] of the usual size.
const MAX_STORED_BYTES: usize = 32 << 20;

/// The `Idempotency-Key` of a request.
#[derive(Clone)]
pub struct Key {
    header: String,
    /// The method, the path and the condition.
    called: String,
}

/// The client of a call that may change something.
pub struct Changing(Client);

impl FromRequestParts<Arc<App>> for Changing {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Problem> {
        let mut client = authenticate(parts, app)?;
        let Some(header) = parts.headers.get(HEADER) else { return Ok(Self(client)) };
        let header = header.to_str().unwrap_or_default().to_owned();
        if !(1..=MAX_KEY).contains(&input::idempotency::key(&header).len()) {
            return Err(Problem::invalid(format!("an {HEADER} has 1 to {MAX_KEY} printable characters")));
        }
        let mut called = format!("{} {}", parts.method, parts.uri.path());
        for tag in parts.headers.get_all(IF_MATCH) {
            called.push_str(&String::from_utf8_lossy(tag.as_bytes()));
        }
        client.key = Some(Key { header, called });
        Ok(Self(client))
    }
}

impl Changing {
    pub const fn caller(&self) -> &Caller {
        self.0.caller()
    }

    /// For a request that only reads. It leaves the key free, as a preview must.
    pub fn ignore_key(&mut self) {
        self.0.key = None;
    }

    /// For a request with a password. The state has a digest of each request, and a key such as `order 7` would let
    /// its readers test guesses against that.
    pub fn salt_key(&mut self, app: &App) -> Result<(), Problem> {
        if let Some(key) = &mut self.0.key {
            let salt = app.context.service.derive_secret(&[input::idempotency::key(&key.header).as_bytes()])?;
            key.called.push_str(&hex::encode(salt));
        }
        Ok(())
    }

    /// Runs `work`, unless the client has sent the same key before. `message` is all that the request says besides its
    /// path. If `work` makes one call, it passes on the request that it gets. Otherwise it uses [`App::step`].
    pub async fn once<T, W, R>(
        self,
        app: Arc<App>,
        message: T,
        work: impl FnOnce(Arc<App>, Client, Request<T>) -> W + Send + 'static,
    ) -> Result<Response, Problem>
    where
        T: Message + Send + 'static,
        W: Future<Output = Result<R, Problem>> + Send + 'static,
        R: IntoResponse + Send + 'static,
    {
        let Self(client) = self;
        let Some(key) = client.key.clone() else {
            let request = app.request(&client, message);
            return work(app, client, request).await.map(R::into_response);
        };
        // A client that gives up will retry, so the change must reach its end without the client.
        let task = tokio::spawn(async move {
            let bare = input::idempotency::key(&key.header);
            let _one_attempt = app.attempts.in_progress.lock(&client.caller().name, bare).await;
            let request = app.keyed_request(&client, &key, message);
            let id = request_id(&request)?.ok_or_else(|| Problem::failed("the request has lost its key"))?;
            let earlier = app.context.service.earlier(id)?;
            if earlier != Earlier::Nothing
                && let Some(first) = app.attempts.first_response(id).await
            {
                return Ok(first);
            }
            if earlier == Earlier::Noted {
                return Err(already_done());
            }
            let response = work(app.clone(), client, request).await?.into_response();
            if let Err(error) = app.context.service.note_done(id).await {
                // The response is true, and an error would only make the client retry.
                tracing::warn!(%error, "an Idempotency-Key could not be stored, so a retry would repeat its change");
            }
            app.attempts.keep(id, response).await
        });
        task.await.map_err(|panic| Problem::failed(format!("the request has failed: {panic}")))?
    }
}

fn already_done() -> Problem {
    let detail = "the request with this Idempotency-Key has succeeded, and was not repeated. This node does not have its \
                  response, as after a failover or a restart";
    Problem::new(("already-done", 409, "It was already done"), detail)
        .hint("read the result with GET, or send a new key to do it again")
}

impl App {
    /// The request for one of several changes of a call. A retry skips those that were made.
    pub(super) fn step<T: Message>(&self, client: &Client, number: usize, message: T) -> Request<T> {
        let Some(Key { header, called }) = &client.key else { return self.request(client, message) };
        // No header has a line break, so this is not the key of another request.
        let header = format!("{}\n{number}", input::idempotency::key(header));
        self.keyed_request(client, &Key { header, called: called.clone() }, message)
    }

    fn keyed_request<T: Message>(&self, client: &Client, key: &Key, message: T) -> Request<T> {
        let mut request = self.request(client, message);
        request.extensions_mut().insert(Called(key.called.clone()));
        for spelling in input::idempotency::spellings(&key.header) {
            set_request_id(&mut request, &spelling);
            if self.context.service.has_answered(&request) {
                return request;
            }
        }
        set_request_id(&mut request, &input::idempotency::key(&key.header));
        request
    }
}

fn set_request_id<T>(request: &mut Request<T>, key: &str) {
    // Hexadecimal digits are always valid in metadata.
    if let Ok(id) = MetadataValue::try_from(hex::encode(&sha256(key.as_bytes())[..16])) {
        request.metadata_mut().insert(REQUEST_ID_KEY, id);
    }
}

/// The requests with a key that this node has received.
#[derive(Default)]
pub struct Attempts {
    /// A retry waits here for the first attempt.
    in_progress: EditLocks,
    /// Oldest first.
    responses: Mutex<VecDeque<Stored>>,
}

struct Stored {
    id: RequestId,
    at: Instant,
    response: http::Response<Bytes>,
}

impl Stored {
    fn has_expired(&self) -> bool {
        self.at.elapsed() > Duration::from_millis(REQUEST_MEMORY)
    }
}

impl Attempts {
    async fn first_response(&self, id: RequestId) -> Option<Response> {
        let responses = self.responses.lock().await;
        let stored = responses.iter().rfind(|stored| stored.id == id && !stored.has_expired())?;
        Some(stored.response.clone().map(Body::from))
    }

    async fn keep(&self, id: RequestId, response: Response) -> Result<Response, Problem> {
        let (head, body) = response.into_parts();
        let body = axum::body::to_bytes(body, usize::MAX).await.map_err(|error| Problem::failed(error.to_string()))?;
        // The copy has no spare capacity.
        let response = http::Response::from_parts(head, Bytes::copy_from_slice(&body));
        let mut responses = self.responses.lock().await;
        responses.push_back(Stored { id, at: Instant::now(), response: response.clone() });
        let mut bytes: usize = responses.iter().map(|stored| stored.response.body().len()).sum();
        while let Some(oldest) = responses.front()
            && (oldest.has_expired() || bytes > MAX_STORED_BYTES || responses.len() > MAX_REQUESTS)
        {
            bytes -= oldest.response.body().len();
            responses.pop_front();
        }
        Ok(response.map(Body::from))
    }
}

/// Adds the header to the description of a call.
pub fn describe(call: &mut Value) {
    let parameter = json!({
        "name": HEADER, "in": "header", "schema": { "type": "string", "minLength": 1, "maxLength": MAX_KEY },
        "description": "A retry with this key changes nothing, for up to a day",
    });
    if let Some(parameters) = call["parameters"].as_array_mut() {
        parameters.push(parameter);
    }
}
