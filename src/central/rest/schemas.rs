//! The bodies of the REST API, as JSON Schema.

use serde_json::{Map, Value, json};

/// Members are written `name:type`, or `name?:type` if they can be missing or null. Without a type, they are texts.
/// `[type]` is a list, `{type}` a map, and `a|b` a choice of words.
const SCHEMAS: &[(&str, &str)] = &[
    ("AddOrder", "smart_account virtual_account reference? lines:[NewLine]"),
    (
        "NewLine",
        "tag quantity:count first_day?:day last_day?:day days?:count billing?:prepaid|usage name? \
         export_controlled?:boolean covered_by?:[string] policy?:PolicyChange",
    ),
    ("RenewOrder", "reference? line?:count last_day?:day days?:count quantity?:count"),
    ("ChangeOrder", "reference? line?:count quantity?:count from?:day last_day?:day"),
    ("CancelOrder", "reference? line?:count from?:day"),
    (
        "SetLicense",
        "smart_account virtual_account tag name? quantity?:count first_day?:day last_day?:day term_start?:time \
         term_end?:end billing?:prepaid|usage export_controlled?:boolean covered_by?:[string] policy?:PolicyChange",
    ),
    ("SetPolicy", "smart_account virtual_account tag policy:PolicyChange"),
    (
        "PolicyChange",
        "over_use?:over-use grace_days?:grace versions? maintenance_until? lease_seconds?:count \
         copies?:warn|count-both|register-again attributes?:{string} borrow_days?:count \
         counted_by?:instance|device|user meter? first_report_days?:count report_days?:count",
    ),
    (
        "SetOldLicense",
        "sha256 description smart_account? tag name quantity:count last_day?:day term_end?:end \
         export_controlled?:boolean policy?:PolicyChange",
    ),
    ("NewAccount", "smart_account virtual_accounts?:[string]"),
    ("NewName", "name"),
    ("NewRegistration", "smart_account virtual_account days:count"),
    (
        "Order",
        "id reference? smart_account virtual_account lines:[Line] history:[OrderEvent] holdings?:[Holding] \
         repeated?:boolean done?",
    ),
    (
        "Line",
        "line:count tag quantity:count first_day:day last_day?:day billing:prepaid|usage \
         status:future|active|ended|cancelled cancelled_from?:day planned:[QuantityFrom]",
    ),
    ("OrderEvent", "at:time actor reference? what"),
    ("Holding", "tag name export_controlled:boolean rules:[string] today:count next_change?:QuantityFrom"),
    ("QuantityFrom", "from:day quantity:count"),
    ("Change", "seq:count at:time actor smart_account virtual_account tag before?:License after?:License"),
    (
        "Account",
        "smart_account virtual_account? server? account? licenses:[License] usage:[Usage] purchased:{count} \
         freed_early:{count}",
    ),
    ("License", "tag name export_controlled:boolean terms:[Term] covered_by?:[string] policy?:Policy"),
    ("Term", "quantity:count first_day:day last_day?:day start:time end?:end billing:prepaid|usage series?:count"),
    (
        "Policy",
        "over_use:over-use grace_days?:count versions?:Versions maintenance_until?:day lease_seconds:count copies \
         attributes:{string} borrow_days?:count counted_by meter?:Meter",
    ),
    ("Versions", "from:[count] below:[count]"),
    ("Meter", "unit period:hour|day|month first_report_days:count report_days:count"),
    ("Usage", "tag in_use:count substitution?:integer"),
    (
        "MeterSum",
        "smart_account virtual_account virtual_account_id:count tag period amount:count unit records:count changed:time",
    ),
    ("OldLicense", "sha256 description owner?:count becomes:[License] changed:time converted?:Converted"),
    ("Converted", "smart_account virtual_account"),
    ("Registration", "id status smart_account virtual_account server? account? created:time created_by ends:time"),
    (
        "Server",
        "server status incarnation:count account? smart_account? virtual_account? seq:count instances:count \
         synchronized?:time last_contact:time contested? closed?:time",
    ),
    ("Event", "seq:count at:time kind server account message smart_account? virtual_account? order? reference?"),
    ("AuditEntry", "seq:count at:time actor action detail hash"),
    ("NewCustomer", "name virtual_accounts?:[string]"),
    ("CustomerRow", "id:count name created:time virtual_accounts:[string]"),
    (
        "Customer",
        "id:count name created:time accounts:[Account] orders:[Order] servers:[Server] registrations:[Registration] \
         users:[User] exceptions:[LicenseException]",
    ),
    ("User", "name smart_account? must_change:boolean created:time"),
    ("LicenseException", "smart_account virtual_account tag rules:[string]"),
    (
        "CatalogLicense",
        "tag name export_controlled:boolean covered_by:[string] policy:Policy customers:count \
         exceptions:[LicenseException]",
    ),
    ("SetCatalog", "tag name? export_controlled?:boolean covered_by?:[string] policy?:PolicyChange dry_run?:boolean"),
    ("Reach", "customers:count excepted:count done"),
    ("Renewals", "ending:[Ending] over_use:[OverUsed] silent:[Server] unmet:[Unmet]"),
    (
        "Unmet",
        "smart_account virtual_account tag name purchased:count in_use:count unmet:count denials:count waits:count",
    ),
    (
        "Ending",
        "smart_account virtual_account order reference? line:count tag name quantity:count in_use:count last_day:day \
         days_left:integer cancelled:boolean",
    ),
    ("OverUsed", "smart_account virtual_account tag name purchased:count in_use:count missing:count"),
    ("AddWebhook", "name url kinds?:[kind]"),
    ("NewWebhook", "name secret"),
    (
        "Webhook",
        "name url kinds:[string] created:time after:count delivered?:time failure? stopped:boolean missed:count",
    ),
    (
        "ImportReport",
        "imported:boolean done rows:count known_rows:count new:ImportCounts notes:[string] unread_columns:[string] \
         questions:[ImportQuestion] errors:[ImportFault] error_count:count preview:[ImportRow]",
    ),
    ("ImportCounts", "customers:count virtual_accounts:count licenses:count orders:count old_licenses:count"),
    ("ImportQuestion", "option text choices:[ImportChoice]"),
    ("ImportChoice", "value text"),
    ("ImportFault", "row?:count column? message"),
    (
        "ImportRow",
        "row:count kind:customer|order|old-license smart_account? virtual_account? reference? tag? quantity?:count \
         first_day?:day last_day?:day",
    ),
    ("Problem", "type code title status:count detail hint? retry_after_ms?:count import?:ImportReport"),
];

/// Members of requests that can only be left out.
const NEVER_NULL: [&str; 4] = ["policy", "virtual_accounts", "kinds", "dry_run"];

pub fn all() -> Value {
    SCHEMAS.iter().map(|(name, members)| (*name, object(members))).collect()
}

/// The name of each member, whether it is required, and its type.
pub fn members(text: &str) -> impl Iterator<Item = (&str, bool, &str)> {
    let members = text.split_whitespace().map(|member| member.split_once(':').unwrap_or((member, "string")));
    members.map(|(name, kind)| (name.trim_end_matches('?'), !name.ends_with('?'), kind))
}

pub fn object(text: &str) -> Value {
    let properties = members(text).map(|(name, required, kind)| match required || NEVER_NULL.contains(&name) {
        true => (name.to_owned(), schema(kind)),
        false => (name.to_owned(), json!({ "anyOf": [schema(kind), schema("null")] })),
    });
    let required: Vec<_> = members(text).filter_map(|(name, required, _)| required.then_some(name)).collect();
    json!({ "type": "object", "properties": properties.collect::<Map<_, _>>(), "required": required })
}

pub fn schema(kind: &str) -> Value {
    let inner = || schema(&kind[1..kind.len() - 1]);
    let moment = |about: &str| json!({ "type": "integer", "format": "int64", "description": about });
    match kind {
        "count" => json!({ "type": "integer", "format": "int64", "minimum": 0 }),
        "day" => json!({ "type": "string", "format": "date", "description": "In UTC. The day itself is included." }),
        "time" => moment("Milliseconds since 1970."),
        "end" => moment("The first moment after the last day, in milliseconds since 1970."),
        "kind" => json!({ "type": "string", "enum": crate::admin::EVENT_KINDS }),
        "file" => json!({ "type": "string", "format": "binary" }),
        "grace" => json!({ "anyOf": [schema("count"), { "const": "default" }] }),
        "over-use" => json!({ "anyOf": [schema("allow|refuse"), object("tolerate:count")] }),
        _ if kind.starts_with('[') => json!({ "type": "array", "items": inner() }),
        _ if kind.starts_with('{') => json!({ "type": "object", "additionalProperties": inner() }),
        _ if kind.contains('|') => json!({ "type": "string", "enum": kind.split('|').collect::<Vec<_>>() }),
        _ if kind.starts_with(char::is_uppercase) => json!({ "$ref": format!("#/components/schemas/{kind}") }),
        _ => json!({ "type": kind }),
    }
}
