//! Serves all admin services on the accepted connections.

use super::guard::Guard;
use super::listen::Incoming;
use calls::{Parts, Service};
use telemetry::observed;
use tonic::transport::Server;

/// The highest number of open streams on one connection.
const MAX_STREAMS: u32 = 32;

/// Answers calls from `incoming` until `stop` completes. Open calls are then finished.
///
/// # Errors
/// When the transport fails completely. Errors of single connections are only logged.
pub async fn serve(
    parts: Parts,
    incoming: Incoming,
    stop: impl Future<Output = ()>,
) -> Result<(), tonic::transport::Error> {
    let guard = Guard::new(parts.forwarder.clone(), parts.ledger.clone());
    let metrics = parts.metrics.clone();
    let routes = Service::new(parts).routes().into_axum_router();
    Server::builder()
        .max_concurrent_streams(MAX_STREAMS)
        .layer(guard)
        .add_routes(observed(routes, &metrics, "admin").into())
        .serve_with_incoming_shutdown(incoming, stop)
        .await
}
