//! The health service for load balancers and monitoring (`grpc.health.v1`). A node is `SERVING` while it is active
//! and has a quorum.

use crate::service::Service;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server::Health;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};

/// How often the state is checked for a watching client.
const LOOK: Duration = Duration::from_millis(200);

#[tonic::async_trait]
impl Health for Service {
    type WatchStream = futures::stream::BoxStream<'static, Result<HealthCheckResponse, Status>>;

    async fn check(&self, _: Request<HealthCheckRequest>) -> Result<Response<HealthCheckResponse>, Status> {
        Ok(Response::new(self.health().await))
    }

    async fn watch(&self, _: Request<HealthCheckRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let (service, (tx, rx)) = (self.clone(), mpsc::channel(1));
        tokio::spawn(async move {
            let mut told = None;
            while !tx.is_closed() {
                let health = service.health().await;
                if told.replace(health.status) != Some(health.status) && tx.send(Ok(health)).await.is_err() {
                    return;
                }
                tokio::time::sleep(LOOK).await;
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(rx))))
    }
}

impl Service {
    async fn health(&self) -> HealthCheckResponse {
        let is_ready = self.is_active() && self.has_quorum().await;
        let status = if is_ready { ServingStatus::Serving } else { ServingStatus::NotServing };
        HealthCheckResponse { status: status.into() }
    }
}
