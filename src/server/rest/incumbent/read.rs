//! Reads the different formats that scripts send.

use crate::MAX_BODY;
use crate::extract::Client;
use axum::body::Bytes;
use axum::extract::{FromRequest, Request};
use http::header::CONTENT_TYPE;
use license::{Account, Place, State, VirtualAccount, VirtualAccountId};
use net::Problem;
use serde::Deserialize;
use serde::de::{DeserializeOwned, Deserializer, Error};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use url::form_urlencoded;

pub fn is_form(request: &Request) -> bool {
    let kind = request.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    kind.is_some_and(|kind| kind.starts_with("application/x-www-form-urlencoded"))
}

/// A body as JSON, with any content type, or as a form. Without a body, an empty object.
pub struct Loose<T>(pub T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Loose<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, state: &S) -> Result<Self, Problem> {
        let form = is_form(&request);
        let body = Bytes::from_request(request, state).await.map_err(|_| Problem::too_large(MAX_BODY))?;
        let text = input::text::unicode(&body).map_err(|why| why.to_string());
        let json = text.and_then(|text| serde_json::from_str(&text).map_err(|why| why.to_string()));
        let value = match json {
            _ if body.trim_ascii().is_empty() => Value::Object(Map::new()),
            Ok(value) => value,
            Err(_) if form => {
                let pairs = form_urlencoded::parse(&body).into_owned();
                Value::Object(pairs.map(|(name, text)| (name, text.into())).collect())
            }
            Err(error) => return Err(Problem::invalid(format!("the body is not JSON: {error}"))),
        };
        serde_json::from_value(value).map(Self).map_err(|error| Problem::invalid(error.to_string()))
    }
}

/// `30`, `30.0` or `"30"`. `None` for null and an empty text.
pub fn number<'de, D: Deserializer<'de>>(from: D) -> Result<Option<i64>, D::Error> {
    let value = Value::deserialize(from)?;
    let text = match &value {
        Value::Null => return Ok(None),
        Value::String(text) if text.trim().is_empty() => return Ok(None),
        Value::String(text) => text.trim().to_owned(),
        other => other.to_string(),
    };
    // Spreadsheets write whole numbers with a zero after the point.
    let whole =
        text.split_once('.').filter(|(_, rest)| rest.bytes().all(|b| b == b'0')).map_or(&*text, |(whole, _)| whole);
    whole.parse().map(Some).map_err(|_| D::Error::custom(format!("{value} is not a whole number")))
}

/// `true`, `1`, `"true"`, `"1"`, `"yes"` or `"Allowed"`, and their opposites.
pub fn flag<'de, D: Deserializer<'de>>(from: D) -> Result<bool, D::Error> {
    let value = Value::deserialize(from)?;
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned).to_lowercase();
    match text.trim() {
        "true" | "1" | "1.0" | "yes" | "allowed" => Ok(true),
        "false" | "0" | "0.0" | "no" | "not allowed" | "" | "null" => Ok(false),
        _ => Err(D::Error::custom(format!("{value} is not true or false"))),
    }
}

/// One text, or several.
pub fn texts<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    match Value::deserialize(from)? {
        Value::Null => Ok(Vec::new()),
        Value::String(text) if text.is_empty() => Ok(Vec::new()),
        Value::String(text) => Ok(vec![text]),
        list => serde_json::from_value(list).map_err(D::Error::custom),
    }
}

/// The virtual accounts with these names. Without names, all of the account that the client sees.
pub fn virtual_accounts<'a>(
    client: &'a Client,
    state: &'a State,
    account: &Account,
    names: &[String],
) -> Result<Vec<&'a VirtualAccount>, Problem> {
    let view = client.view(state);
    if names.is_empty() {
        return Ok(state.virtual_accounts(account.id).filter(|va| view.sees(Place::VirtualAccount(va.id))).collect());
    }
    let of = |name: &String| view.virtual_account_of(account, name).map(|va| (va.id, va));
    // Each one only once, even if it is named several times.
    let named: BTreeMap<VirtualAccountId, &VirtualAccount> = names.iter().map(of).collect::<Result<_, _>>()?;
    Ok(named.into_values().collect())
}
