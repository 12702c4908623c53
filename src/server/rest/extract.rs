//! Reads the client and the parts of a request, with our own error messages.

use super::{App, MAX_BODY, token};
use axum::extract::rejection::{BytesRejection, JsonRejection};
use axum::extract::{FromRequest, FromRequestParts, Request};
use calls::{Caller, View};
use http::Method;
use http::header::{AUTHORIZATION, IF_MATCH};
use http::request::Parts;
use license::{Account, Action, ApiClient, Place, State, User, VirtualAccount};
use net::{Problem, recognise};
use serde::de::DeserializeOwned;
use std::ops::Deref;
use std::sync::Arc;

/// With this header, a client names its request, so that a repeated one is recognised.
const IDEMPOTENCY_KEY: &str = "idempotency-key";
const MAX_IDEMPOTENCY_KEY: usize = 128;

/// The API client of a request, identified by its access token.
pub struct Client {
    caller: Caller,
    /// Only for a [`Repeatable`] call.
    pub named: Option<Named>,
}

/// A request that its client can repeat.
pub struct Named {
    pub key: String,
    /// The method, the path and the condition.
    pub called: String,
}

/// The client of a change whose first answer can be repeated. All other calls refuse an `Idempotency-Key`, because they
/// would ignore it.
pub struct Repeatable(Client);

impl Deref for Repeatable {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.0
    }
}

impl FromRequestParts<Arc<App>> for Client {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Problem> {
        let Repeatable(client) = Repeatable::from_request_parts(parts, app).await?;
        if parts.method != Method::GET {
            client.without_key()?;
        }
        Ok(Self { named: None, ..client })
    }
}

impl FromRequestParts<Arc<App>> for Repeatable {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Problem> {
        let header = parts.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
        let (scheme, text) = header.and_then(|value| value.split_once(' ')).unwrap_or_default();
        if !scheme.eq_ignore_ascii_case("bearer") {
            return Err(unauthorized("the request has no access token"));
        }
        let (record, user) = token::holders(app, text.trim()).ok_or_else(|| {
            unauthorized("the access token has expired, its client was revoked, or its user was changed")
        })?;
        recognise(&parts.extensions);
        let key = parts.headers.get(IDEMPOTENCY_KEY).map(|value| value.to_str().unwrap_or_default().to_owned());
        if key
            .as_deref()
            .map(input::idempotency::key)
            .is_some_and(|key| key.is_empty() || key.len() > MAX_IDEMPOTENCY_KEY)
        {
            let detail = format!("an Idempotency-Key has 1 to {MAX_IDEMPOTENCY_KEY} printable characters");
            return Err(Problem::invalid(detail));
        }
        let mut called = format!("{} {}", parts.method, parts.uri.path());
        for tag in parts.headers.get_all(IF_MATCH) {
            called.push_str(&String::from_utf8_lossy(tag.as_bytes()));
        }
        Ok(Self(Client { caller: caller(&record, user.as_ref()), named: key.map(|key| Named { key, called }) }))
    }
}

/// If a client acts for a user, it may do only what both may do.
fn caller(record: &ApiClient, user: Option<&User>) -> Caller {
    let (client, rights) = (format!("api client {}", record.id), record.rights());
    match user {
        None => Caller::new(client, rights),
        Some(user) => Caller::new(format!("{} via {client}", user.name), user.rights().limited_to(rights)),
    }
}

impl Client {
    pub const fn caller(&self) -> &Caller {
        &self.caller
    }

    /// The state as the client sees it.
    pub const fn view<'a>(&'a self, state: &'a State) -> View<'a> {
        View { state, caller: &self.caller }
    }

    /// # Errors
    /// When the client has named its request, although the answer is not stored.
    pub fn without_key(&self) -> Result<(), Problem> {
        match self.named {
            None => Ok(()),
            Some(_) => Err(Problem::invalid("this call keeps no answer for a repeat; leave Idempotency-Key out")),
        }
    }

    /// The account `name`, if the client may do `action` there.
    pub fn account<'a>(&'a self, action: Action, state: &'a State, name: &str) -> Result<&'a Account, Problem> {
        Ok(self.view(state).account_for(action, name)?.0)
    }

    /// The virtual account `va`, if the client may do `action` there.
    pub fn virtual_account<'a>(
        &'a self,
        action: Action,
        state: &'a State,
        (account, va): (&str, &str),
    ) -> Result<&'a VirtualAccount, Problem> {
        let view = self.view(state);
        let va = view.virtual_account_of(view.account(account)?, va)?;
        view.permit(action, Place::VirtualAccount(va.id))?;
        Ok(va)
    }
}

/// A JSON body of normal size.
pub struct Body<T>(pub T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Body<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, _: &S) -> Result<Self, Problem> {
        json_body(request, MAX_BODY).await.map(Self)
    }
}

/// Reads a JSON body of at most `largest` bytes. Each error contains the reason.
pub async fn json_body<T: DeserializeOwned>(request: Request, largest: usize) -> Result<T, Problem> {
    let (head, mut body) = request.into_parts();
    let kind = head.headers.get(http::header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    if kind.is_some_and(|kind| kind.contains("json")) {
        // A file that Windows has written starts with a byte order mark, or is UTF-16.
        let bytes = axum::body::to_bytes(body, largest).await.map_err(|_| Problem::too_large(largest))?;
        let json =
            input::text::unicode(&bytes).map_err(|why| Problem::invalid(format!("the body cannot be read: {why}")))?;
        if input::json::has_too_many_values(json.as_bytes()) {
            let most = input::json::MAX_VALUES;
            return Err(Problem::invalid(format!("the body has more than {most} values; send them in several calls")));
        }
        body = json.into_owned().into();
    }
    let request = Request::from_parts(head, body);
    match axum::Json::<T>::from_request(request, &()).await {
        Ok(axum::Json(body)) => Ok(body),
        Err(JsonRejection::MissingJsonContentType(_)) => Err(Problem::new(
            ("media-type", 415, "The body is not JSON"),
            "send the body as JSON, with Content-Type: application/json",
        )),
        Err(JsonRejection::BytesRejection(BytesRejection::FailedToBufferBody(_))) => Err(Problem::too_large(largest)),
        Err(other) => Err(Problem::invalid(other.body_text())),
    }
}

/// Path parameters.
pub struct Path<T>(pub T);

impl<T: DeserializeOwned + Send, S: Send + Sync> FromRequestParts<S> for Path<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        match axum::extract::Path::<T>::from_request_parts(parts, state).await {
            Ok(axum::extract::Path(path)) => Ok(Self(path)),
            Err(rejection) => Err(Problem::invalid(rejection.body_text())),
        }
    }
}

/// Query parameters.
pub struct Query<T>(pub T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequestParts<S> for Query<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        match axum::extract::Query::<T>::from_request_parts(parts, state).await {
            Ok(axum::extract::Query(query)) => Ok(Self(query)),
            Err(rejection) => Err(Problem::invalid(rejection.body_text())),
        }
    }
}

fn unauthorized(detail: &str) -> Problem {
    Problem::unauthorized(detail).hint("get one at /oauth/token with the id and the secret of an API client")
}
