//! Describes the calls that are generated from `proto/admin.proto` (OpenAPI 3.1), with their comments.

use super::gateway::{Operation, TOTAL_COUNT};
use super::{MAX_PAGE, PAGE};
use net::{PROBLEM_JSON, Problem};
use prost_reflect::{Cardinality, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, ServiceDescriptor};
use proto::{POOL, TIME, VALUES, is_required, words};
use serde_json::{Map, Value, json};
use std::sync::Arc;

const ABOUT: &str = "Licensing on this server. Get an access token at `/oauth/token` with the id and the secret of an API \
    client, and send it as `Authorization: Bearer`. A client of an account sees only that account.\n\n\
    If a change has no response, retry it with the same `Idempotency-Key` header (1 to 128 characters, for example a UUID). It \
    is made only once, and a retry gets the first response for up to a day. After a failover, a call with several steps \
    returns 409, `already-done`, instead. Another change with this key is refused with 422, `idempotency-key-reused`.\n\n\
    The answer to a GET of one record has an `ETag`. Send it in `If-None-Match` with a GET: if nothing has changed, the answer \
    is 304. Send it in `If-Match` with a change at the same path: if the record has changed, the answer is 412, `changed`. \
    Then read the record again. Calls without `If-Match` in their description refuse it with 400.\n\n\
    Only failed attempts to get an access token are limited. The `RateLimit-*` headers of `/oauth/token` show how many \
    attempts with a wrong client secret remain for your address. After wrong passwords of a user, each further attempt must \
    wait longer: the answer is 429, and `Retry-After` has the time.";

/// The errors that every call can return, for the description of the API.
const ERRORS: [(&str, &str); 14] = [
    ("400", "The request is not valid"),
    ("401", "The access token is missing or not valid"),
    ("403", "The client may not do this"),
    ("404", "It was not found"),
    ("408", "The body did not arrive in time"),
    ("409", "The state of the record does not allow this"),
    ("413", "The request is too large"),
    ("415", "The body is not JSON"),
    ("422", "The Idempotency-Key was used before"),
    ("429", "Too many requests are waiting; try again later"),
    ("500", "The server failed; its log has the reason"),
    ("501", "This version does not have it"),
    ("502", "The vendor's central service did not answer"),
    ("503", "Not available now, or not on this node; try again later"),
];

/// The description of the whole API.
pub fn document(operations: &[Arc<Operation>]) -> Value {
    let services = POOL.services().filter(|service| operations.iter().any(|o| o.method.parent_service() == service));
    let tag = |service: ServiceDescriptor| json!({ "name": service.name(), "description": comment(&service.parent_file(), service.path()) });
    let mut tags: Vec<Value> = services.map(tag).collect();
    tags.push(json!({ "name": "Token", "description": "Access tokens (RFC 6749, 4.4)." }));
    tags.push(
        json!({ "name": "incumbent", "description": "Calls for older scripts. Do not use them in new programs." }),
    );
    let text = |about: &str| json!({ "type": "string", "description": about });
    let problem = json!({
        "type": "object", "required": ["type", "code", "title", "status", "detail"],
        "properties": {
            "code": text("The kind of failure, stable: `not-found`"), "title": text("The kind of failure, for people"),
            "status": { "type": "integer", "description": "The HTTP status" }, "detail": text("What is wrong"),
            "type": text("The code as a URI"), "hint": text("What to do next; can be missing"),
            "resumeAfter": { "type": "integer", "description": "With `events-dropped`: the next value for `after`" },
        },
        "examples": [Problem::not_found("there is no account `TEST`")],
    });
    let mut document = json!({
        "openapi": "3.1.0",
        "info": {
            "title": "licraft", "version": env!("CARGO_PKG_VERSION"), "description": ABOUT,
            "license": { "name": "Apache-2.0", "identifier": "Apache-2.0" },
        },
        "servers": [{ "url": "/" }],
        "tags": tags,
        "paths": {},
        "components": {
            "schemas": { "Problem": problem },
            "securitySchemes": { "bearer": { "type": "http", "scheme": "bearer" } },
        },
    });
    describe(&mut document, operations);
    super::token::describe(&mut document);
    super::files::describe(&mut document);
    super::incumbent::describe(&mut document);
    super::limits::describe(&mut document);
    super::examples::add(&mut document);
    document
}

/// Adds the calls and their messages to `document`.
fn describe(document: &mut Value, operations: &[Arc<Operation>]) {
    let mut schemas = Map::new();
    for operation in operations {
        // The description uses the JSON names of the fields in a path.
        let path = operation.method.input().fields().fold(operation.path.clone(), |path, field| {
            path.replace(&format!("{{{}}}", field.name()), &format!("{{{}}}", field.json_name()))
        });
        document["paths"][path][operation.verb.as_str().to_lowercase()] = describe_one(operation, &mut schemas);
    }
    for (name, schema) in schemas {
        document["components"]["schemas"][name] = schema;
    }
}

fn describe_one(operation: &Operation, schemas: &mut Map<String, Value>) -> Value {
    let (method, service) = (&operation.method, operation.method.parent_service());
    let about = comment(&service.parent_file(), method.path());
    let summary = about.split_once(". ").map_or(about.as_str(), |(first, _)| first).trim_end_matches('.');
    let parameter = |field: FieldDescriptor| {
        let place = if operation.in_path(&field) { "path" } else { "query" };
        let mut schema = value(&field, &mut Map::new());
        if place == "path" && field.kind() == Kind::String {
            schema["minLength"] = json!(1);
        } else if field.name() == "limit" {
            schema = json!({ "type": "integer", "minimum": 1, "maximum": MAX_PAGE, "default": PAGE });
        }
        json!({
            "name": field.json_name(), "in": place, "required": place == "path", "schema": schema,
            "description": comment(&field.parent_message().parent_file(), field.path()),
        })
    };
    let parameters: Vec<Value> =
        method.input().fields().filter(|field| operation.in_path(field) || !operation.body).map(parameter).collect();
    let of = if operation.further { "OfAccount" } else { "" };
    let mut described = json!({
        "operationId": format!("{}{}{of}", service.name(), method.name()),
        "tags": [service.name()],
        "summary": summary,
        "description": about,
        "parameters": parameters,
        "responses": responses(operation, schemas),
        "security": [{ "bearer": [] }],
    });
    if operation.body {
        let schema = object(operation.outside_path().into_iter(), &mut Map::new(), false);
        described["requestBody"] = json!({ "required": true, "content": { "application/json": { "schema": schema } } });
    }
    if operation.changes() {
        super::idempotency::describe(&mut described);
    }
    if method.full_name() == "licraft.admin.Events.List" {
        described["responses"]["410"] = error("Events after `after` were dropped; see `resumeAfter`");
    }
    describe_condition(operation, &mut described);
    described
}

/// Adds the headers for conditions, and the answers if the condition is not true.
fn describe_condition(operation: &Operation, call: &mut Value) {
    if operation.shown_by.is_some() || operation.method.input().get_field_by_name("revision").is_some() {
        call["responses"]["412"] = error("It was changed in the meantime; read it again");
    }
    let (name, about) = if operation.shows_one() {
        let tag = json!({ "ETag": header("Changes with the answer", "string") });
        call["responses"]["200"]["headers"] = tag.clone();
        call["responses"]["304"] = json!({ "description": "The answer still has this `ETag`", "headers": tag });
        ("If-None-Match", "The `ETag` that the client already has: the answer is sent only if it has changed")
    } else if operation.shown_by.is_some() {
        ("If-Match", "The `ETag` from GET at this path: the change is made only if it is still the same")
    } else {
        return;
    };
    let parameter = json!({ "name": name, "in": "header", "description": about, "schema": { "type": "string" } });
    if let Some(parameters) = call["parameters"].as_array_mut() {
        parameters.push(parameter);
    }
}

/// A header of an answer.
pub fn header(about: &str, kind: &str) -> Value {
    json!({ "description": about, "schema": { "type": kind } })
}

fn error(about: &str) -> Value {
    let schema = json!({ "$ref": "#/components/schemas/Problem" });
    json!({ "description": about, "content": { PROBLEM_JSON: { "schema": schema } } })
}

/// The errors that every call can return.
pub fn errors() -> Map<String, Value> {
    let mut errors: Map<String, Value> =
        ERRORS.iter().map(|(status, about)| ((*status).to_owned(), error(about))).collect();
    for status in ["429", "503"] {
        errors[status]["headers"] = json!({ "Retry-After": header("Seconds to wait", "integer") });
    }
    errors
}

fn responses(operation: &Operation, schemas: &mut Map<String, Value>) -> Value {
    let mut responses = errors();
    let reply = operation.method.output();
    if reply.fields().len() == 0 {
        responses.insert("204".into(), json!({ "description": "Done" }));
        return responses.into();
    }
    let schema = match &operation.answer {
        Some(field) => value(field, schemas),
        // All replies, after the last one has arrived.
        None if operation.method.is_server_streaming() => {
            json!({ "type": "array", "items": reference(&reply, schemas) })
        }
        None => reference(&reply, schemas),
    };
    let content = json!({ "application/json": { "schema": schema } });
    let (status, answer) = match operation.creates.is_some() {
        true => {
            let headers = json!({ "Location": header("The URL of the new record, with its id", "string") });
            ("201", json!({ "description": "Created", "headers": headers, "content": content }))
        }
        false if operation.answer.is_some() && reply.get_field_by_name("total").is_some() => {
            let headers = json!({
                TOTAL_COUNT.as_str(): header("Rows on all pages", "integer"),
                "Link": header("The next and the previous page (RFC 8288)", "string"),
            });
            ("200", json!({ "description": "One page of the list", "headers": headers, "content": content }))
        }
        false => ("200", json!({ "description": "Done", "content": content })),
    };
    responses.insert(status.into(), answer);
    responses.into()
}

fn reference(message: &MessageDescriptor, schemas: &mut Map<String, Value>) -> Value {
    let name = message.name();
    if !schemas.contains_key(name) {
        schemas.insert(name.to_owned(), Value::Null);
        let schema = object(message.fields(), schemas, true);
        schemas.insert(name.to_owned(), schema);
    }
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

/// An answer has every field, but a request can leave out fields.
fn object(fields: impl Iterator<Item = FieldDescriptor>, schemas: &mut Map<String, Value>, answered: bool) -> Value {
    let (mut properties, mut required) = (Map::new(), Vec::new());
    for field in fields {
        if answered || is_required(&field) {
            required.push(field.json_name().to_owned());
        }
        let mut schema = match field.kind() {
            Kind::Message(item) if field.is_list() && !answered => {
                json!({ "type": "array", "items": object(item.fields(), schemas, false) })
            }
            _ => value(&field, schemas),
        };
        let about = comment(&field.parent_message().parent_file(), field.path());
        if !about.is_empty() {
            schema["description"] = about.into();
        }
        if answered && field.supports_presence() {
            schema = json!({ "anyOf": [schema, { "type": "null" }] });
        }
        properties.insert(field.json_name().to_owned(), schema);
    }
    json!({ "type": "object", "properties": properties, "required": required, "additionalProperties": false })
}

fn value(field: &FieldDescriptor, schemas: &mut Map<String, Value>) -> Value {
    let one = match field.kind() {
        Kind::Bool => json!({ "type": "boolean" }),
        Kind::Uint32 | Kind::Uint64 => json!({ "type": "integer", "format": "int64", "minimum": 0 }),
        Kind::Int32 | Kind::Int64 => json!({ "type": "integer", "format": "int64" }),
        Kind::Bytes => json!({ "type": "string", "contentEncoding": "base64" }),
        kind @ Kind::Enum(_) => {
            let words: Vec<String> = words(&kind).into_iter().map(|(word, _)| word).collect();
            json!({ "type": "string", "enum": words })
        }
        Kind::Message(message) if message.full_name() == TIME => json!({ "type": "string", "format": "date-time" }),
        Kind::Message(message) if message.full_name() == VALUES => {
            json!({ "type": "object", "additionalProperties": true })
        }
        Kind::Message(message) => reference(&message, schemas),
        _ => json!({ "type": "string" }),
    };
    match field.cardinality() {
        Cardinality::Repeated => json!({ "type": "array", "items": one }),
        _ => one,
    }
}

/// The comment before an element in its `.proto` file, on one line.
fn comment(file: &FileDescriptor, path: &[i32]) -> String {
    let locations = file.file_descriptor_proto().source_code_info.iter().flat_map(|info| &info.location);
    let found =
        locations.filter(|location| location.path == path).find_map(|location| location.leading_comments.as_deref());
    found.unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ")
}
