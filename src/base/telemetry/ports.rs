//! Counts and measures the requests of a port.

use super::metrics::{Metrics, PortLabels, RequestLabels};
use axum::Router;
use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use axum::response::Response;
use std::sync::Arc;
use std::time::Instant;
use tonic::{Code, Status};

/// The statuses that have a series on every port from the start, so that a share of errors can be
/// calculated before the first error.
const USUAL: [u16; 2] = [200, 500];

/// Counts the requests of `router` for `port`. The number of series is the number of ports times the number of HTTP
/// statuses that we use, about fifteen.
pub fn observed(router: Router, metrics: &Arc<Metrics>, port: &'static str) -> Router {
    for code in USUAL {
        metrics.requests.get_or_create(&RequestLabels { port, code }).inc_by(0);
    }
    let duration = metrics.durations.get_or_create(&PortLabels { port }).clone();
    let requests = metrics.requests.clone();
    router.layer(from_fn(move |request: Request, next: Next| {
        let (duration, requests) = (duration.clone(), requests.clone());
        async move {
            let began = Instant::now();
            let answer = next.run(request).await;
            duration.observe(began.elapsed().as_secs_f64());
            requests.get_or_create(&RequestLabels { port, code: code(&answer) }).inc();
            answer
        }
    }))
}

/// The HTTP status. gRPC reports an error in its own header, which is also used.
fn code(answer: &Response) -> u16 {
    match Status::from_header_map(answer.headers()).map(|status| status.code()) {
        None | Some(Code::Ok) => answer.status().as_u16(),
        Some(Code::Internal | Code::Unknown | Code::DataLoss) => 500,
        Some(Code::Unavailable) => 503,
        Some(_) => 400,
    }
}
