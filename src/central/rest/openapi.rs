//! The description of the REST API (OpenAPI 3.1). Tests check each of their calls and answers against it.

use super::at;
use super::route::Kind::{IfMatch, Paged, Plain, Tagged};
use super::route::{Body, Description, Group, Kind, Method, Presence, Route};
use super::schemas::{self, members, object, schema};
use documents::DOCUMENT_TYPE;
use net::PROBLEM_JSON;
use schemars::SchemaGenerator;
use schemars::generate::Contract;
use serde_json::{Value, json};

const JSON: &str = "application/json";

/// For the parameters and headers whose names do not say enough.
const MEANINGS: &[(&str, &str)] = &[
    ("customer", "The id of a customer."),
    ("order", "The id or the reference of an order."),
    (
        "subscription",
        "Your ID of the subscription, which is the reference of its first order; or the id of that order.",
    ),
    ("external_id", "Only the customer with exactly this external id."),
    ("status", "`VALUE=sell` or `VALUE=skip`, for the rows with this status."),
    ("namesakes", "Whether rows with one name and different email addresses are different customers."),
    ("search", "Only rows with this text in one of their values, in upper or lower case."),
    ("limit", "The most rows in the answer, up to 10,000."),
    ("offset", "So many rows are left out at the start."),
    ("after", "Only rows with a higher `seq` or `id`."),
    ("before", "Only orders that are older than the one with this id."),
    ("dry_run", "Gives the preview, and changes nothing."),
    ("quote", "The id of the quote of a dry run. The request is refused with 412 if its result would differ."),
    ("ordered_on", "To replay a request that a restore of central has lost: the day on which it was first made."),
    ("final", "No grace period follows what this request takes away."),
    ("Licraft-Warning", "Says that a repeated response lacks newer orders."),
    ("hidden", "What to do with the rows of a workbook that are hidden or filtered out."),
    ("similar", "What to do with a row that resembles an existing order."),
    ("encoding", "Of a file that is not Unicode, such as `windows-1252`."),
    ("column", "`TITLE=COLUMN` or `TITLE=ignore`, for a column with another title."),
    ("Idempotency-Key", "A repeat with this key changes nothing and gets the first answer, for 30 days."),
    (
        "If-Match",
        "The `ETag` of the order, the subscription, the customer or the catalog. For a new order, that of the customer.",
    ),
    ("If-None-Match", "An `ETag` that the caller already has."),
    ("Link", "The next page, if there is one (RFC 8288)."),
    ("X-Total-Count", "The rows of all pages. Orders and events may have it only on the last page."),
];

const REFUSALS: [(&str, &str); 9] = [
    ("400", "The request is not valid"),
    ("401", "The token is missing or not valid"),
    ("403", "This is not allowed"),
    ("404", "It was not found"),
    ("409", "It exists, or its state does not allow this"),
    ("413", "The body has more than 4 MiB"),
    ("422", "The Idempotency-Key was used for another request, or the file was not imported"),
    ("429", "Too many requests without a valid token"),
    ("500", "Central failed"),
];

const ABOUT: &str = "A request with a `reference` or an `Idempotency-Key` is carried out once; other content with the \
    same one is refused with 409 or 422. Values of a license that a request leaves out stay. To remove a rule, set \
    `grace_days` to `default`, `versions` to `any`, and `maintenance_until` or `meter` to `none`.";

pub fn document(groups: &[Group]) -> Value {
    let mut paths = json!({});
    let mut bodies = schemas::generator(Contract::Deserialize);
    for group in groups {
        for route in &group.routes {
            let method = match route.description.method {
                Method::Get => "get",
                Method::Post => "post",
                Method::Put => "put",
                Method::Patch => "patch",
                Method::Delete => "delete",
            };
            paths[at(route.description.path)][method] = call(group.name, route, &mut bodies);
        }
    }
    let tags: Value = groups.iter().map(|group| json!({ "name": group.name, "description": group.about })).collect();
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "licraft central", "version": env!("CARGO_PKG_VERSION"), "description": ABOUT,
            "license": { "name": "Apache-2.0", "identifier": "Apache-2.0" },
        },
        "servers": [{ "url": "/" }],
        "tags": tags,
        "security": [{ "token": [] }],
        "paths": paths,
        "webhooks": { "event": { "post": webhook() } },
        "components": {
            "schemas": schemas::all(bodies),
            "securitySchemes": { "token": { "type": "http", "scheme": "bearer" } },
        },
    })
}

fn content(media: &str, schema: &Value) -> Value {
    json!({ media: { "schema": schema } })
}

fn described(name: &str, kind: &str) -> Value {
    match MEANINGS.iter().find(|(known, _)| *known == name) {
        Some((_, meaning)) => json!({ "schema": schema(kind), "description": meaning }),
        None => json!({ "schema": schema(kind) }),
    }
}

fn parameters(place: &str, text: &str) -> Vec<Value> {
    let all = members(text).map(|(name, required, kind)| {
        let mut one = match (name, kind) {
            ("customer", "name") => {
                json!({ "schema": schema("string"), "description": "The customer's external ID or name." })
            }
            ("customer", _) => described(name, "count"),
            _ => described(name, kind),
        };
        (one["in"], one["name"], one["required"]) = (place.into(), name.into(), required.into());
        one
    });
    all.collect()
}

fn call(group: &str, route: &Route, bodies: &mut SchemaGenerator) -> Value {
    let Description { method, path, summary, query, body, .. } = route.description;
    let named: Vec<_> = path.split('/').filter_map(|part| part.strip_circumfix('{', '}')).collect();
    let shared = match route.kind {
        Plain => Vec::new(),
        Paged => parameters("query", "search? limit?:count offset?:count"),
        Tagged => parameters("header", "If-None-Match?"),
        IfMatch => parameters("header", "If-Match?"),
    };
    let key = parameters("header", if method == Method::Get { "" } else { "Idempotency-Key?" });
    let all = [parameters("path", &named.join(" ")), parameters("query", query), key, shared].concat();
    let mut call = json!({
        "operationId": summary.to_lowercase().replace(' ', "-"),
        "summary": summary,
        "tags": [group],
        "parameters": all,
        "responses": responses(&route.description, route.kind),
    });
    if let Some(body) = body {
        let (media, schema, presence) = match body {
            Body::Json(schema, presence) => (JSON, schema(bodies).into(), presence),
            Body::Document => (DOCUMENT_TYPE, schema("object"), Presence::Required),
            // Generators of clients know no `text/csv`. Central takes any type.
            Body::Spreadsheet => ("application/octet-stream", schema("file"), Presence::Required),
        };
        call["requestBody"] = json!({ "required": presence == Presence::Required, "content": content(media, &schema) });
    }
    call
}

fn responses(&Description { method, path, body, response, .. }: &Description, kind: Kind) -> Value {
    let is_document = matches!(body, Some(Body::Document));
    let calls_cluster = path.starts_with("/hosting") && body.is_some();
    let is_possible = |status: &str| match status {
        "409" => method != Method::Get || path == "/hosting/ended",
        "413" | "422" => method != Method::Get,
        _ => true,
    };
    let refusals = REFUSALS.into_iter().filter(|(status, _)| is_possible(status));
    let mut all: Value = refusals
        .chain((kind == IfMatch).then_some(("412", "It has changed since it was read")))
        .chain((path == "/events").then_some(("410", "Events after `after` were dropped; see `resumeAfter`")))
        .chain(calls_cluster.then_some(("502", "The hosting cluster has failed; repeat the call")))
        .map(|(status, why)| {
            (status, json!({ "description": why, "content": content(PROBLEM_JSON, &schema("Problem")) }))
        })
        .collect();
    let headers = match kind {
        Paged => "Link X-Total-Count:count",
        Tagged => "ETag",
        _ if is_document => "Licraft-Warning",
        _ => "",
    };
    let headers: Value = members(headers).map(|(name, _, kind)| (name, described(name, kind))).collect();
    let body = if is_document { content(DOCUMENT_TYPE, &schema("object")) } else { content(JSON, &object(response)) };
    all["200"] = json!({ "description": "Done", "headers": headers, "content": body });
    if kind == Tagged {
        all["304"] = json!({ "description": "It has not changed" });
    }
    all
}

fn webhook() -> Value {
    json!({
        "operationId": "receive-an-event",
        "summary": "Receive an event",
        "description": "Signed as in Standard Webhooks. Events come in order, and a repeat has the same `webhook-id`.",
        "tags": ["Events"],
        "security": [],
        "parameters": parameters("header", "webhook-id webhook-timestamp webhook-signature"),
        "requestBody": { "required": true, "content": content(JSON, &object("type timestamp data:Event")) },
        "responses": {
            "2XX": { "description": "Taken. After any other answer, the event is sent again" },
            "410": { "description": "Nothing more is sent until a test succeeds" },
        },
    })
}
