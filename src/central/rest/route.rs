//! One declaration of a REST call, from which both the router and the OpenAPI document are made.

use super::call::{Answer, Call, Sent};
use super::{Named, invalid, read};
use crate::api::Request;
use crate::shared::Shared;
use axum::handler::Handler;
use axum::routing::MethodRouter;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::DeserializeOwned;

/// The response that has only a text for people.
pub const DONE: &str = "done";

/// The calls with one tag in the OpenAPI document.
pub struct Group {
    pub name: &'static str,
    pub about: &'static str,
    pub routes: Vec<Route>,
}

pub struct Route {
    pub description: Description,
    pub kind: Kind,
    pub handler: MethodRouter<Shared>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Method {
    Get,
    Post,
    Put,
    Patch,
    Delete,
}

/// The headers and parameters that a call shares with others. Every change also takes an `Idempotency-Key`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Plain,
    /// Search and paging.
    Paged,
    /// `ETag` and `If-None-Match`.
    Tagged,
    /// `If-Match`. The plan of the request must name its record.
    IfMatch,
}

#[derive(Clone, Copy)]
pub enum Body {
    /// The function adds the schema of its type to the document.
    Json(fn(&mut SchemaGenerator) -> Schema, Presence),
    /// A request file. The response is a response file.
    Document,
    Spreadsheet,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    Required,
    Optional,
}

impl Body {
    pub fn json<B: JsonSchema>() -> Self {
        Self::Json(SchemaGenerator::subschema_for::<B>, Presence::Required)
    }
}

/// A call without its handler. `query` and `response` are written as [`members`](super::schemas::members) reads them.
pub struct Description {
    pub method: Method,
    pub path: &'static str,
    /// The `operationId` is made from it, so a released summary must not change.
    pub summary: &'static str,
    pub query: &'static str,
    pub body: Option<Body>,
    pub response: &'static str,
}

pub fn get(path: &'static str, summary: &'static str, response: &'static str) -> Description {
    Description { method: Method::Get, path, summary, query: "", body: None, response }
}

pub fn post(path: &'static str, summary: &'static str, response: &'static str) -> Description {
    Description { method: Method::Post, ..get(path, summary, response) }
}

pub fn put(path: &'static str, summary: &'static str, response: &'static str) -> Description {
    Description { method: Method::Put, ..get(path, summary, response) }
}

pub fn patch(path: &'static str, summary: &'static str, response: &'static str) -> Description {
    Description { method: Method::Patch, ..get(path, summary, response) }
}

pub fn delete(path: &'static str, summary: &'static str, response: &'static str) -> Description {
    Description { method: Method::Delete, ..get(path, summary, response) }
}

impl Description {
    pub fn query(self, query: &'static str) -> Self {
        Self { query, ..self }
    }

    pub fn body(self, body: Body) -> Self {
        Self { body: Some(body), ..self }
    }

    /// Makes the request from the parameters of the path: `()`, one value, or a tuple.
    pub fn ask<P>(self, kind: Kind, request: fn(P) -> Request) -> Route
    where
        P: DeserializeOwned + Send + 'static,
    {
        self.handle(kind, async move |call: Call, path: Named<P>| -> Answer {
            let request = request(path.map_err(invalid)?.0);
            if kind == Kind::Tagged { call.show(request).await } else { call.ask(request).await }
        })
    }

    /// As [`Self::ask`], with a JSON body. Its type gives the schema.
    pub fn ask_with<P, B>(self, kind: Kind, request: fn(P, B) -> Request) -> Route
    where
        P: DeserializeOwned + Send + 'static,
        B: DeserializeOwned + JsonSchema + 'static,
    {
        self.body(Body::json::<B>()).handle(kind, async move |call: Call, path: Named<P>, Sent(body): Sent| -> Answer {
            let request = request(path.map_err(invalid)?.0, read(&body)?);
            call.ask(request).await
        })
    }

    /// For a call that needs its own handler.
    pub fn handle<T>(self, kind: Kind, handler: impl Handler<T, Shared>) -> Route {
        let handler = match self.method {
            Method::Get => web::routing::get(handler),
            Method::Post => web::routing::post(handler),
            Method::Put => web::routing::put(handler),
            Method::Patch => web::routing::patch(handler),
            Method::Delete => web::routing::delete(handler),
        };
        Route { description: self, kind, handler }
    }
}
