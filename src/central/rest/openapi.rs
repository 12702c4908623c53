//! The description of the REST API (OpenAPI 3.1). Tests check each of their calls and answers against it.

use super::at;
use super::schemas::{self, members, object, schema};
use documents::DOCUMENT_TYPE;
use net::PROBLEM_JSON;
use serde_json::{Value, json};

/// The headers and parameters that a call shares with others.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Plain,
    /// Search and paging.
    List,
    /// `ETag` and `If-None-Match`.
    Tagged,
    /// `Idempotency-Key`.
    Once,
    /// That and `If-Match`.
    IfMatch,
}

use Kind::{IfMatch, List, Once, Plain, Tagged};

/// Method, path, summary, the schema of the body or the members of the query, and the members of the answer.
type Call = (&'static str, &'static str, &'static str, &'static str, &'static str, Kind);

const JSON: &str = "application/json";
const ORDER: &str = "order:Order";
const SUBSCRIPTION: &str = "subscription:Subscription";
const EVENT: &str = "SubscriptionEvent";
const MOVE: &str = "/accounts/{smart_account}/virtual-accounts/{virtual_account}/move";
const VIRTUAL_ACCOUNT: &str = "/accounts/{smart_account}/virtual-accounts/{virtual_account}";
const EXCEPTIONS: &str = "/accounts/{smart_account}/virtual-accounts/{virtual_account}/exceptions/{tag}";
const OFFLINE: &str = "/accounts/{smart_account}/virtual-accounts/{virtual_account}/offline";
const BOOKING_QUERY: &str = "dry_run?:boolean quote? ordered_on?:day";
const CHANGES_QUERY: &str = "smart_account? virtual_account? license?";
const BOOK_QUERY: &str = "smart_account? virtual_account? license? before?";
const IMPORT_QUERY: &str = "dry_run?:boolean dates?:day-first|month-first|year-first decimal?:point|comma encoding? \
     column?:[string] sheet? similar?:add|skip status?:[string] namesakes?:separate|merge";

const CUSTOMERS: &[Call] = &[
    ("get", "/customers", "List customers", "after?:count external_id?", "customers:[CustomerRow]", List),
    ("post", "/customers", "Add a customer", "NewCustomer", "customer:CustomerRow", Once),
    ("get", "/customers/{customer}", "Show a customer", "", "customer:Customer", Tagged),
    ("patch", "/customers/{customer}", "Set the details of a customer", "CustomerDetails", "done", IfMatch),
    ("get", "/accounts", "List accounts", "", "accounts:[Account]", List),
    ("post", "/accounts", "Create accounts", "NewAccount", "done", Once),
    ("get", "/accounts/{smart_account}", "Show a customer by name", "", "customer:Customer", Tagged),
    ("patch", "/accounts/{smart_account}", "Rename a smart account", "NewName", "done", IfMatch),
    ("delete", "/accounts/{smart_account}", "Delete a smart account", "", "done", IfMatch),
    ("patch", VIRTUAL_ACCOUNT, "Rename a virtual account", "NewName", "done", IfMatch),
    ("delete", VIRTUAL_ACCOUNT, "Delete a virtual account", "", "done", IfMatch),
    ("post", MOVE, "Move a virtual account", "Destination", "done", IfMatch),
    ("get", "/usage", "List sums of usage", "", "metered:[MeterSum]", List),
    ("post", "/import", "Import a spreadsheet", IMPORT_QUERY, "import:ImportReport", Once),
];

const ORDERS: &[Call] = &[
    ("post", "/orders", "Add an order", "AddOrder", ORDER, IfMatch),
    ("get", "/orders/{order}", "Show an order", "", ORDER, Tagged),
    ("post", "/orders/{order}/renew", "Renew an order", "RenewOrder", ORDER, IfMatch),
    ("post", "/orders/{order}/change", "Change an order", "ChangeOrder", ORDER, IfMatch),
    ("post", "/orders/{order}/cancel", "Cancel an order", "CancelOrder", ORDER, IfMatch),
    ("get", "/order-book", "List orders", BOOK_QUERY, "order-book:[Order]", List),
    ("get", "/orders", "List changes of licenses", CHANGES_QUERY, "orders:[Change]", List),
    ("get", "/renewals", "Show renewals", "days?:count", "renewals:Renewals", Plain),
];

const SUBSCRIPTIONS: &[Call] = &[
    ("get", "/subscriptions/{subscription}", "Show a subscription", "", SUBSCRIPTION, Tagged),
    ("post", "/subscriptions/{subscription}/renew", "Renew a subscription", "RenewSubscription", SUBSCRIPTION, IfMatch),
    (
        "post",
        "/subscriptions/{subscription}/change",
        "Change a subscription",
        "ChangeSubscription",
        SUBSCRIPTION,
        IfMatch,
    ),
    (
        "post",
        "/subscriptions/{subscription}/cancel",
        "Cancel a subscription",
        "CancelSubscription",
        SUBSCRIPTION,
        IfMatch,
    ),
    ("post", "/subscriptions/{subscription}/reactivate", "Withdraw a cancellation", EVENT, SUBSCRIPTION, IfMatch),
    ("post", "/subscriptions/{subscription}/suspend", "Suspend a subscription", EVENT, SUBSCRIPTION, IfMatch),
    ("post", "/subscriptions/{subscription}/resume", "Resume a subscription", EVENT, SUBSCRIPTION, IfMatch),
];

const LICENSES: &[Call] = &[
    ("get", "/catalog", "Show the catalog", "", "catalog:[CatalogLicense]", Tagged),
    ("post", "/catalog", "Set a license of the catalog", "SetCatalog", "reach:Reach", IfMatch),
    ("delete", "/catalog/{tag}", "Remove a license from the catalog", "", "done", IfMatch),
    ("post", "/entitlements", "Set a license", "SetLicense", "done", IfMatch),
    ("patch", "/entitlements", "Change a policy", "SetPolicy", "done", IfMatch),
    ("delete", EXCEPTIONS, "End the exceptions of a license", "", "done", IfMatch),
    ("get", "/old-licenses", "List old licenses", "", "old-licenses:[OldLicense]", List),
    ("post", "/old-licenses", "Set an old license", "SetOldLicense", "done", Once),
];

const SERVERS: &[Call] = &[
    ("get", "/registrations", "List registrations", "", "registrations:[Registration]", List),
    ("post", "/registrations", "Create a registration code", "NewRegistration", "id code", Once),
    ("delete", "/registrations/{id}", "Revoke a registration", "", "done", Once),
    ("post", "/registrations/{id}/approve", "Approve a registration", "", "done", Once),
    ("get", "/servers", "List servers", "closed?:boolean", "servers:[Server]", List),
    ("post", "/servers/{server}/readopt", "Readopt a server", "copy?", "done", Once),
    ("post", "/servers/{server}/revoke", "Revoke a server", "", "done", Once),
    ("delete", "/servers/{server}/accounts/{account}", "Release an account", "", "done", Once),
    ("patch", OFFLINE, "Set the offline terms", "OfflineTerms", "done", IfMatch),
    ("post", "/answer", "Answer a request file", "", "", Plain),
];

const EVENTS: &[Call] = &[
    ("get", "/events", "List events", "after?:count", "events:[Event]", List),
    ("get", "/audit", "List audit entries", "after?:count", "audit:[AuditEntry]", Plain),
    ("get", "/webhooks", "List webhooks", "", "webhooks:[Webhook]", Plain),
    ("post", "/webhooks", "Add a webhook", "AddWebhook", "webhook:NewWebhook", Once),
    ("delete", "/webhooks/{name}", "Delete a webhook", "", "done", Once),
    ("post", "/webhooks/{name}/test", "Test a webhook", "", "done", Plain),
];

const GROUPS: [(&str, &str, &[Call]); 6] = [
    ("Customers", "A customer is a smart account with its virtual accounts.", CUSTOMERS),
    ("Orders", "What a customer has is computed from the orders.", ORDERS),
    ("Subscriptions", "A subscription is an order together with all its renewals.", SUBSCRIPTIONS),
    ("Licenses", "The catalog, the exceptions of customers, and old licenses.", LICENSES),
    ("Servers", "The on-prem servers of customers.", SERVERS),
    ("Events", "What has happened, to ask for or to receive.", EVENTS),
];

/// For the parameters and headers whose names do not say enough.
const MEANINGS: &[(&str, &str)] = &[
    ("customer", "The id of a customer."),
    ("order", "The id or the reference of an order."),
    ("subscription", "The reference or the id of its first order."),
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
    ("Licraft-Warning", "Says that a repeated response lacks newer orders."),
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
    ("413", "The request is too large"),
    ("422", "The Idempotency-Key was used for another request, or the file was not imported"),
    ("429", "Too many requests without a valid token"),
    ("500", "Central failed"),
];

const ABOUT: &str = "A request with a `reference` or an `Idempotency-Key` is carried out once; other content with the \
    same one is refused with 409 or 422. Values of a license that a request leaves out stay. To remove a rule, set \
    `grace_days` to `default`, `versions` to `any`, and `maintenance_until` or `meter` to `none`.";

pub fn document() -> Value {
    let mut paths = json!({});
    for (group, _, calls) in GROUPS {
        calls.iter().for_each(|one| paths[at(one.1)][one.0] = call(group, one));
    }
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "licraft central", "version": env!("CARGO_PKG_VERSION"), "description": ABOUT,
            "license": { "name": "Apache-2.0", "identifier": "Apache-2.0" },
        },
        "servers": [{ "url": "/" }],
        "tags": GROUPS.map(|(name, about, _)| json!({ "name": name, "description": about })),
        "security": [{ "token": [] }],
        "paths": paths,
        "webhooks": { "event": { "post": webhook() } },
        "components": {
            "schemas": schemas::all(),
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
        let mut one = described(name, if name == "customer" { "count" } else { kind });
        (one["in"], one["name"], one["required"]) = (place.into(), name.into(), required.into());
        one
    });
    all.collect()
}

fn call(group: &str, &(method, path, summary, input, answer, kind): &Call) -> Value {
    let named: Vec<_> = path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}')).collect();
    let (query, body) = match path {
        "/answer" => ("", Some(content(DOCUMENT_TYPE, &schema("object")))),
        // Generators of clients know no `text/csv`. Central takes any type.
        "/import" => (input, Some(content("application/octet-stream", &schema("file")))),
        _ if [ORDER, SUBSCRIPTION].contains(&answer) && method == "post" => {
            (BOOKING_QUERY, Some(content(JSON, &schema(input))))
        }
        _ if input.starts_with(char::is_uppercase) => ("", Some(content(JSON, &schema(input)))),
        _ => (input, None),
    };
    let shared = match kind {
        Plain => Vec::new(),
        List => parameters("query", "search? limit?:count offset?:count"),
        Tagged => parameters("header", "If-None-Match?"),
        Once => parameters("header", "Idempotency-Key?"),
        IfMatch => parameters("header", "Idempotency-Key? If-Match?"),
    };
    let all = [parameters("path", &named.join(" ")), parameters("query", query), shared].concat();
    let mut call = json!({
        "operationId": summary.to_lowercase().replace(' ', "-"),
        "summary": summary,
        "tags": [group],
        "parameters": all,
        "responses": responses(method, answer, kind),
    });
    if let Some(body) = body {
        call["requestBody"] =
            json!({ "required": !["CancelOrder", "CancelSubscription", EVENT].contains(&input), "content": body });
    }
    call
}

fn responses(method: &str, answer: &str, kind: Kind) -> Value {
    let refusals =
        REFUSALS.into_iter().filter(|(status, _)| method != "get" || !["409", "413", "422"].contains(status));
    let mut all: Value = refusals
        .chain((kind == IfMatch).then_some(("412", "It has changed since it was read")))
        .map(|(status, why)| {
            (status, json!({ "description": why, "content": content(PROBLEM_JSON, &schema("Problem")) }))
        })
        .collect();
    let headers = match kind {
        List => "Link X-Total-Count:count",
        Tagged => "ETag",
        _ if answer.is_empty() => "Licraft-Warning",
        _ => "",
    };
    let headers: Value = members(headers).map(|(name, _, kind)| (name, described(name, kind))).collect();
    let body =
        if answer.is_empty() { content(DOCUMENT_TYPE, &schema("object")) } else { content(JSON, &object(answer)) };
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
