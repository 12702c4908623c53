//! Calls that are not generated from `proto/admin.proto`: those that return a file, and the status of the cluster,
//! which has the JSON of `licraft ha status`.

use super::extract::{Body, Client, Reading};
use super::openapi::errors;
use super::{Answer, Api, App};
use axum::Router;
use axum::response::Response;
use axum::routing::{get, post};
use calls::{ClusterStatus, backup_data, backup_name};
use net::Problem;
use proto::admin::{SaveBackupRequest, StatusRequest};
use proto::calls::{Cluster, Doctor};
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;
use web::view::download;

const JSON: &str = "application/json";
const BINARY: &str = "application/octet-stream";

pub fn routes() -> Router<Arc<App>> {
    Router::new()
        .route("/api/v1/cluster", get(cluster))
        .route("/api/v1/diagnostics", get(diagnostics))
        .route("/api/v1/backups", post(backup))
}

/// The calls for the description of the API: path, method, name, summary, and type of the answer.
const CALLS: [(&str, &str, &str, &str, &str); 3] = [
    ("cluster", "get", "ClusterStatus", "The status of the cluster, as `licraft ha status -o json` prints it", JSON),
    ("diagnostics", "get", "DoctorBundle", "The diagnostic bundle for the support, without secrets", JSON),
    ("backups", "post", "ClusterSaveBackup", "Saves a backup: the file of `licraft backup save`", BINARY),
];

pub fn describe(document: &mut Value) {
    for (path, verb, name, summary, kind) in CALLS {
        let mut responses = errors();
        responses.insert("200".into(), json!({ "description": "Done", "content": { kind: { "schema": {} } } }));
        document["paths"][format!("/api/v1/{path}")][verb] = json!({
            "operationId": name, "tags": ["Cluster"], "summary": summary, "responses": responses,
            "security": [{ "bearer": [] }],
        });
    }
    let passphrase =
        json!({ "type": "string", "description": "To open the backup, as in `four quite unrelated words`" });
    let schema = json!({
        "type": "object", "properties": { "passphrase": passphrase }, "required": ["passphrase"],
        "additionalProperties": false,
    });
    let body = json!({ "required": true, "content": { JSON: { "schema": schema } } });
    document["paths"]["/api/v1/backups"]["post"]["requestBody"] = body;
    let status = &mut document["paths"]["/api/v1/cluster"]["get"]["responses"]["200"]["content"][JSON];
    status["example"] = json!({
        "cluster": "normal", "this_node": "primary-node", "version": env!("CARGO_PKG_VERSION"), "epoch": 1,
        "vip": { "addresses": ["10.0.0.12"], "holder": "primary-node" }, "names": [], "heartbeat": "connected",
        "failure_tolerance": 1, "verdict": "Cluster is normal.", "failed_actions": [], "upgrade": null, "advice": [],
        "peer_errors": [], "name_checks": [],
        "nodes": [{
            "name": "primary-node", "public_address": "10.0.0.5", "cluster_address": "10.0.0.5:7441",
            "role": "active", "replication": "master", "state": "online", "version": env!("CARGO_PKG_VERSION"),
            "commit": null, "installed": null, "last_contact_ms": 0, "log_term": 2, "log_index": 1234,
            "write_lag_ms": 0, "flush_lag_ms": 0, "replay_lag_ms": 0,
        }],
    });
}

async fn cluster(app: Api, client: Client) -> Answer<ClusterStatus> {
    let asked = app.request(&client, StatusRequest {});
    Ok(axum::Json(Cluster::status(&app.context.service, asked).await?.into()))
}

async fn diagnostics(app: Api, client: Client) -> Result<Response, Problem> {
    let bundle = Doctor::bundle(&app.context.service, app.request(&client, ())).await?;
    Ok(download(JSON, &bundle.name, bundle.json))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewBackup {
    passphrase: String,
}

/// A retry needs the file, so it gets a new backup.
async fn backup(app: Api, Reading(client): Reading, Body(new): Body<NewBackup>) -> Result<Response, Problem> {
    let asked = app.request(&client, SaveBackupRequest { passphrase: new.passphrase });
    let replies = Cluster::save_backup(&app.context.service, asked).await?;
    let data = axum::body::Body::from_stream(backup_data(replies));
    Ok(download(BINARY, &backup_name((app.context.clock)()), data))
}
