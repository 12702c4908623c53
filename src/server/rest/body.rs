//! Reads the whole body before an answer is sent. Many clients send the whole body first, and would otherwise see a
//! broken connection after an early refusal. All bodies have the same time limit, so that slow clients hold no memory.

use super::MAX_RESPONSE;
use axum::body::{Body, BodyDataStream, Bytes, HttpBody};
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures::StreamExt;
use futures::stream::{Fuse, poll_fn};
use net::Problem;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use tokio::time::{Sleep, sleep};
use web::form::PATIENCE;

/// The rest of a body that still arrives.
struct Incoming {
    pieces: Fuse<BodyDataStream>,
    /// The end of the time limit for the whole body.
    end: Pin<Box<Sleep>>,
    /// Whether a piece was missing at the end.
    late: bool,
}

impl Incoming {
    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Bytes, axum::Error>>> {
        let next = self.pieces.poll_next_unpin(context);
        if next.is_pending() && self.end.as_mut().poll(context).is_ready() {
            self.late = true;
            return Poll::Ready(Some(Err(axum::Error::new("the body did not arrive in time"))));
        }
        next
    }
}

/// Reads the rest of the body before the answer is sent.
pub async fn read_to_end(request: Request, next: Next) -> Response {
    if request.body().is_end_stream() {
        return next.run(request).await;
    }
    let (head, body) = request.into_parts();
    let (pieces, end) = (body.into_data_stream().fuse(), Box::pin(sleep(PATIENCE)));
    let body = Arc::new(Mutex::new(Incoming { pieces, end, late: false }));
    let shared = body.clone();
    let pieces = poll_fn(move |context| lock(&shared).poll_next(context));
    let answer = next.run(Request::from_parts(head, Body::from_stream(pieces))).await;
    if lock(&body).late {
        return Problem::late(PATIENCE).into_response();
    }
    let mut rest = poll_fn(|context| lock(&body).poll_next(context));
    // No call accepts more.
    let mut read = 0;
    while read <= MAX_RESPONSE
        && let Some(Ok(piece)) = rest.next().await
    {
        read += piece.len();
    }
    answer
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
