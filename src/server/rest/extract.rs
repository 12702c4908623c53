//! Reads the client and the parts of a request, with our own error messages.

use super::idempotency::Key;
use super::{App, MAX_BODY, token};
use axum::extract::rejection::{BytesRejection, JsonRejection};
use axum::extract::{FromRequest, FromRequestParts, Request};
use calls::{Caller, View};
use http::header::AUTHORIZATION;
use http::request::Parts;
use license::{Account, Action, ApiClient, Place, State, User, VirtualAccount};
use net::{Problem, recognise};
use serde::de::DeserializeOwned;
use std::sync::Arc;

/// The API client of a request, identified by its access token.
pub struct Client {
    caller: Caller,
    /// Only for a change.
    pub key: Option<Key>,
}

/// Only for GET. Other methods need [`Changing`](super::idempotency::Changing) or [`Reading`].
impl FromRequestParts<Arc<App>> for Client {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Problem> {
        if !parts.method.is_safe() {
            return Err(Problem::failed("this route does not say whether it changes something"));
        }
        authenticate(parts, app)
    }
}

/// The client of a POST that changes nothing, and so has no use for an `Idempotency-Key`.
pub struct Reading(pub Client);

impl FromRequestParts<Arc<App>> for Reading {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Self, Problem> {
        authenticate(parts, app).map(Self)
    }
}

pub fn authenticate(parts: &Parts, app: &Arc<App>) -> Result<Client, Problem> {
    let header = parts.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
    let (scheme, text) = header.and_then(|value| value.split_once(' ')).unwrap_or_default();
    if !scheme.eq_ignore_ascii_case("bearer") {
        return Err(unauthorized("the request has no access token"));
    }
    let (record, user) = token::holders(app, text.trim())
        .ok_or_else(|| unauthorized("the access token has expired, its client was revoked, or its user was changed"))?;
    recognise(&parts.extensions);
    Ok(Client { caller: caller(&record, user.as_ref()), key: None })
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
    web::body::check_length(&head.headers, largest)?;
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
