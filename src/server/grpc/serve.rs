//! Serves all admin services on the accepted connections.

use super::guard::Guard;
use super::listen::Incoming;
use calls::Service;
use telemetry::observed;
use tonic::transport::Server;

/// The highest number of open streams on one connection.
const MAX_STREAMS: u32 = 32;

/// Answers calls from `incoming` until `stop` completes. Open calls are then finished.
///
/// # Errors
/// When the transport fails completely. Errors of single connections are only logged.
pub async fn serve(
    service: impl Into<Service>,
    incoming: Incoming,
    stop: impl Future<Output = ()>,
) -> Result<(), tonic::transport::Error> {
    let service: Service = service.into();
    let routes = observed(service.routes().into_axum_router(), service.metrics(), "admin");
    Server::builder()
        .max_concurrent_streams(MAX_STREAMS)
        .layer(Guard(service))
        .add_routes(routes.into())
        .serve_with_incoming_shutdown(incoming, stop)
        .await
}
