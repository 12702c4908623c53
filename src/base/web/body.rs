//! The limits of a REST body. Each body has a time limit, so that slow clients hold no memory. After an early refusal,
//! a body of a normal size is read to its end, so that the client can use the connection for its next request.

use crate::form::PATIENCE;
use axum::body::{Body, BodyDataStream, Bytes, HttpBody};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures::StreamExt;
use futures::stream::{Fuse, poll_fn};
use http::HeaderMap;
use http::header::CONTENT_LENGTH;
use net::Problem;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::{Sleep, sleep, timeout};

/// The size of the largest body that a call accepts, and the time in which it must arrive.
#[derive(Clone, Copy)]
pub struct BodyLimits {
    largest: usize,
    patience: Duration,
}

impl BodyLimits {
    #[must_use]
    pub const fn new(largest: usize, patience: Duration) -> Self {
        Self { largest, patience }
    }
}

/// Refuses a body by its declared length, whatever else is wrong with it, and even if the call would not read it.
///
/// # Errors
/// When it has more than `largest` bytes.
pub fn check_length(headers: &HeaderMap, largest: usize) -> Result<(), Problem> {
    let declared = headers.get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse::<usize>().ok());
    if declared.is_some_and(|length| length > largest) { Err(Problem::too_large(largest)) } else { Ok(()) }
}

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
pub async fn read_to_end(State(limits): State<BodyLimits>, request: Request, next: Next) -> Response {
    if request.body().is_end_stream() {
        return next.run(request).await;
    }
    let (head, body) = request.into_parts();
    let (pieces, end) = (body.into_data_stream().fuse(), Box::pin(sleep(limits.patience)));
    let body = Arc::new(Mutex::new(Incoming { pieces, end, late: false }));
    let shared = body.clone();
    let pieces = poll_fn(move |context| lock(&shared).poll_next(context));
    let answer = next.run(Request::from_parts(head, Body::from_stream(pieces))).await;
    if lock(&body).late {
        return Problem::late(limits.patience).into_response();
    }
    let mut rest = poll_fn(|context| lock(&body).poll_next(context));
    let discard = async {
        let mut read = 0;
        while read <= limits.largest
            && let Some(Ok(piece)) = rest.next().await
        {
            read += piece.len();
        }
    };
    // A stranger must not get the time that an accepted upload has.
    if timeout(PATIENCE, discard).await.is_err() {
        tracing::debug!("the body of a refused request did not arrive in time");
    }
    answer
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
