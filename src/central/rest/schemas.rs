//! The bodies of the REST API, as JSON Schema. They are derived from the types.

use crate::customers::{Customer, CustomerRow, Renewals};
use crate::events::{AuditRow, NewWebhook, WebhookRow};
use crate::hosting::{EndedTenant, Hosted, Hosting};
use crate::import::Report;
use crate::license_files::FileReply;
use crate::sales::{CatalogRow, OldLicense, Reach};
use crate::servers::{Invited, MeterSum};
use crate::store::{CentralEvent, Order};
use orders::{FileRow, OrderReply, Subscription, SubscriptionRow};
use schemars::generate::{Contract, SchemaSettings};
use schemars::transform::RecursiveTransform;
use schemars::{Schema, SchemaGenerator};
use serde_json::{Map, Value, json};

pub fn generator(contract: Contract) -> SchemaGenerator {
    let mut settings = SchemaSettings::draft2020_12().with_transform(RecursiveTransform(simplify));
    settings.contract = contract;
    settings.definitions_path = "/components/schemas".into();
    settings.into_generator()
}

/// The schemas of these types in responses, and of all types in them.
macro_rules! responses {
    ($($kind:ty),+) => {{
        let mut generator = generator(Contract::Serialize);
        $(generator.subschema_for::<$kind>();)+
        generator.take_definitions(true)
    }};
}

/// The schemas of all responses, and those of the requests that `bodies` has seen.
pub fn all(mut bodies: SchemaGenerator) -> Value {
    let mut responses = responses! {
        OrderReply, Order, MeterSum, OldLicense, CentralEvent, AuditRow, CustomerRow, Customer, CatalogRow, Reach,
        Renewals, NewWebhook, WebhookRow, Report, Subscription, SubscriptionRow, Invited, Hosting, Hosted, EndedTenant,
        FileReply, FileRow
    };
    // An order has one schema, in which the fields that lists omit are optional.
    let reply = responses.remove("OrderReply").unwrap_or_default();
    responses["Order"]["properties"] = reply["properties"].clone();
    responses.values_mut().for_each(allow_null_if_optional);
    let mut all: Value = responses.into_iter().chain(bodies.take_definitions(true)).collect();

    // The handlers add these to the JSON of the types.
    all["Term"]["properties"]["first_day"] = schema("day");
    all["Term"]["required"].as_array_mut().into_iter().for_each(|names| names.push("first_day".into()));
    for name in ["Term", "SetOldLicense"] {
        all[name]["properties"]["last_day"] = nullable(&schema("day"));
    }
    // A customer that is added without details has none in the response, so they are optional.
    for name in ["Customer", "CustomerRow", "Event"] {
        for field in ["external_id", "contact"] {
            all[name]["properties"][field] = all["CustomerDetails"]["properties"][field].clone();
        }
    }
    all["Problem"] = object(
        "type code title status:count detail hint? retry_after_ms?:count resumeAfter?:count import?:ImportReport",
    );
    all
}

fn nullable(schema: &Value) -> Value {
    json!({ "anyOf": [schema, { "type": "null" }] })
}

/// Generated clients have nullable types for these fields since the first release.
fn allow_null_if_optional(schema: &mut Value) {
    let required = schema["required"].as_array().cloned().unwrap_or_default();
    for (name, field) in schema["properties"].as_object_mut().into_iter().flatten() {
        if !required.contains(&json!(name)) && field.get("anyOf").or(field.get("$ref")).is_none() {
            *field = nullable(field);
        }
    }
}

/// Uses the forms that generators of clients understand, and that released clients were generated from.
fn simplify(schema: &mut Schema) {
    let Some(fields) = schema.as_object_mut() else { return };
    fields.remove("default");
    // A comment that links to a Rust item means nothing to a user of the API.
    if fields.get("description").and_then(Value::as_str).is_some_and(|text| text.contains("[`")) {
        fields.remove("description");
    }
    if let Some(Value::String(text)) = fields.get_mut("description") {
        *text = text.replace("`None`", "Null");
    }
    if let Some(Value::Array(types)) = fields.get("type") {
        fields["type"] = types[0].clone();
        if let Some(Value::Array(words)) = fields.get_mut("enum") {
            words.retain(|word| !word.is_null());
        }
        let mut outer: Map<_, _> = fields.remove_entry("description").into_iter().collect();
        outer.insert("anyOf".into(), json!([fields, { "type": "null" }]));
        *fields = outer;
    }
    match fields.get("format").and_then(Value::as_str) {
        Some("uint64") => fields["format"] = "int64".into(),
        Some("int64") => _ = fields.remove("format"),
        _ => {}
    }
    // schemars gives each documented variant of an enum a schema of its own.
    if let Some(Value::Array(variants)) = fields.remove("oneOf") {
        let (words, mut others): (Vec<_>, Vec<_>) =
            variants.into_iter().partition(|variant| variant["type"] == "string");
        let words = words
            .iter()
            .flat_map(|variant| variant["enum"].as_array().into_iter().flatten().chain(variant.get("const")));
        let words = Map::from_iter([("type".into(), "string".into()), ("enum".into(), words.cloned().collect())]);
        if others.is_empty() {
            fields.extend(words);
        } else {
            others.push(words.into());
            fields.insert("anyOf".into(), others.into());
        }
    }
}

/// Parameters and the envelopes of responses are written `name:type`, or `name?:type` if they are optional. Without a
/// type, they are texts. `[type]` is a list, and `a|b` a choice of words.
///
/// Returns the name of each one, whether it is required, and its type.
pub fn members(text: &str) -> impl Iterator<Item = (&str, bool, &str)> {
    let members = text.split_whitespace().map(|member| member.split_once(':').unwrap_or((member, "string")));
    members.map(|(name, kind)| (name.trim_end_matches('?'), !name.ends_with('?'), kind))
}

pub fn object(text: &str) -> Value {
    let properties = members(text).map(|(name, required, kind)| match required {
        true => (name.to_owned(), schema(kind)),
        false => (name.to_owned(), nullable(&schema(kind))),
    });
    let required: Vec<_> = members(text).filter_map(|(name, required, _)| required.then_some(name)).collect();
    json!({ "type": "object", "properties": properties.collect::<Map<_, _>>(), "required": required })
}

pub fn schema(kind: &str) -> Value {
    let inner = || schema(&kind[1..kind.len() - 1]);
    match kind {
        "count" => json!({ "type": "integer", "format": "int64", "minimum": 0 }),
        "day" => json!({ "type": "string", "format": "date", "description": "In UTC. The day itself is included." }),
        "file" => json!({ "type": "string", "format": "binary" }),
        _ if kind.starts_with('[') => json!({ "type": "array", "items": inner() }),
        _ if kind.contains('|') => json!({ "type": "string", "enum": kind.split('|').collect::<Vec<_>>() }),
        _ if kind.starts_with(char::is_uppercase) => json!({ "$ref": format!("#/components/schemas/{kind}") }),
        _ => json!({ "type": kind }),
    }
}
