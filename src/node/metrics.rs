//! The listener for Prometheus, and for other clients of its two text formats.

mod cluster;
mod replica;

pub use replica::of_replica;

use super::lifecycle::Node;
use super::ports::listen;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use calls::ClusterControl;
use cluster::of_cluster;
use ha::observation::closed_ports::Purpose;
use http::{HeaderMap, StatusCode};
use net::{Limits, serve_plain};
use std::sync::Arc;
use std::time::Duration;
use telemetry::{Readings, of_machine, scraped};
use tokio_util::sync::CancellationToken;

/// Few clients read metrics.
const LIMITS: Limits = Limits {
    connections: 64,
    handshake: Duration::from_secs(10),
    idle: Duration::from_secs(90),
    drain: Duration::from_secs(1),
};

/// Serves `GET /metrics` until `stop`.
pub async fn serve(node: Arc<Node>, stop: CancellationToken) {
    let config = node.config();
    let address = config.metrics.listen;
    let opening = node.process.optional_ports.open(Purpose::Metrics, address, move || listen(&config, address));
    let Some(listener) = stop.run_until_cancelled(opening).await else { return };
    let router = axum::Router::new().route("/metrics", axum::routing::get(page)).with_state(node);
    serve_plain(listener, router, LIMITS, stop).await;
}

async fn page(State(node): State<Arc<Node>>, headers: HeaderMap) -> Response {
    let status = node.status().await;
    // This counts open files and reads every license, so do not run it on a thread that serves.
    let read = tokio::task::spawn_blocking(move || {
        let mut readings = Readings::default();
        of_machine(&mut readings, &node.process.host);
        let instances = node.member().map_or(0, |member| member.state().instance_count());
        let limit = super::capacity::product_connections(instances) as f64;
        readings.gauge(
            "licraft_product_connections_limit",
            "Connections that the product port keeps open at most",
            limit,
        );
        of_cluster(&mut readings, &status);
        if let Some(member) = node.member() {
            replica::of_member(&mut readings, &member);
        }
        node.process.metrics.openmetrics(readings)
    });
    match read.await {
        Ok(text) => scraped(&headers, text),
        Err(error) => {
            (StatusCode::INTERNAL_SERVER_ERROR, format!("the metrics cannot be read: {error}\n")).into_response()
        }
    }
}
