//! The diagnostic bundle: one file with the information that support needs. It has only data that pages, status and
//! logs also show. It has no keys, passwords, tokens or sessions, and no users or hosts of products.

use super::settings;
use crate::service::Service;
use license::{Event, State};
use machine::rfc3339;
use net::{AdminError, Kind};
use operations::{ClusterStatus, NodeStatus};
use proto::admin::{BundleReply, Check, ServerCertificates};
use proto::to_json;
use serde_json::{Value, json};

/// The number of events of the cluster and the server in the bundle. These are the newest ones.
const EVENTS: usize = 500;

impl Service {
    /// The bundle with the results of `checks`.
    pub(super) async fn bundle(&self, checks: Vec<Check>) -> Result<BundleReply, AdminError> {
        let (state, status) = (self.state(), self.cluster_status().await);
        let made = rfc3339(state.time(self.now()));
        // The product instances belong to the customer.
        let certificates =
            ServerCertificates { first_product_instances: Vec::new(), ..self.certificates(&state, String::new()) };
        let mut bundle = json!({
            "made": made,
            "node": status.this_node,
            "version": status.version,
            "server": state.meta().server_uid,
            "cluster": in_json(&status)?,
            "machines": status.nodes.iter().map(machine).collect::<Vec<_>>(),
            "checks": checks.iter().map(to_json).collect::<Vec<_>>(),
            "settings": settings::all(&state).map(|s| (s.key, Value::from(s.value))).collect::<serde_json::Map<_, _>>(),
            "certificates": to_json(&certificates),
            "records": records(&state),
            "role_changes": role_changes(&state),
            "alerts": alerts(&state),
            "events": events(&state),
            "log": telemetry::recent_logs(),
        });
        remove_logins(&mut bundle);
        let json = serde_json::to_string_pretty(&bundle).map_err(not_written)?;
        Ok(BundleReply { name: file_name(&status, &made), json })
    }
}

/// The errors that an older release has recorded quote central's URL with its login.
fn remove_logins(value: &mut Value) {
    match value {
        Value::String(text) => *text = text.split_inclusive(' ').map(connectors::login::removed).collect(),
        Value::Array(items) => items.iter_mut().for_each(remove_logins),
        Value::Object(fields) => fields.values_mut().for_each(remove_logins),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn in_json(status: &ClusterStatus) -> Result<Value, AdminError> {
    serde_json::to_value(status).map_err(not_written)
}

fn not_written(error: serde_json::Error) -> AdminError {
    AdminError::new(Kind::Internal, "the bundle cannot be written").because(error.to_string())
}

/// Some systems do not allow colons in file names.
fn file_name(status: &ClusterStatus, made: &str) -> String {
    let time: String = made.split('.').next().unwrap_or(made).chars().filter(char::is_ascii_alphanumeric).collect();
    let node: String =
        status.this_node.chars().map(|c| if c.is_ascii_alphanumeric() || c == '-' { c } else { '_' }).collect();
    format!("licraft-diagnostics-{node}-{time}.json")
}

fn machine(node: &NodeStatus) -> Value {
    let resources = node.resources.map(|r| {
        json!({
            "memory_used": r.memory_used, "memory_total": r.memory_total,
            "disk_used": r.disk_used, "disk_total": r.disk_total
        })
    });
    json!({ "node": node.name, "resources": resources })
}

/// The numbers of all kinds of records.
fn records(state: &State) -> Value {
    let vas = || state.accounts().flat_map(|account| state.virtual_accounts(account.id));
    json!({
        "accounts": state.accounts().count(),
        "virtual_accounts": vas().count(),
        "licenses": state.accounts().map(|account| state.licenses(account.id).count()).sum::<usize>(),
        "product_instances": state.instance_count(),
        "tokens": vas().map(|va| state.tokens(va.id).count()).sum::<usize>(),
        "users": state.users().count(),
        "events": state.events(0).count(),
        "clock_ahead_ms": state.meta().clock_ahead,
        "incarnation": state.meta().incarnation,
    })
}

fn role_changes(state: &State) -> Vec<Value> {
    let change = |r: &license::RoleChange| {
        let node = state.member(r.node_id).map_or_else(|| format!("node {}", r.node_id), |m| m.name.clone());
        json!({ "at": rfc3339(r.at), "node": node, "term": r.term, "cause": r.cause })
    };
    state.role_changes().map(change).collect()
}

fn alerts(state: &State) -> Vec<Value> {
    let alert = |a: &license::Alert| {
        json!({
            "kind": a.key.kind.title(), "source": a.key.source, "raised": rfc3339(a.raised),
            "message": a.masked_message(), "acknowledged": a.acknowledged.as_ref().map(|by| json!({ "at": by.at }))
        })
    };
    state.alerts().map(alert).collect()
}

/// Only events of the server itself, because other events belong to the customers.
fn events(state: &State) -> Vec<Value> {
    let own: Vec<&Event> = state.events(0).filter(|event| event.account.is_none()).collect();
    let event = |e: &&Event| json!({ "at": rfc3339(e.at), "kind": e.kind, "actor": e.actor, "message": e.message });
    own.iter().skip(own.len().saturating_sub(EVENTS)).map(event).collect()
}
