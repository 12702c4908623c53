//! Discards the part of a request body that no handler has read. Many clients send the whole body before they read the
//! response. If the server closed the connection on them, they would report that instead of the error (RFC 9112, 9.6).

use axum::body::{Bytes, HttpBody};
use hyper::body::{Frame, Incoming, SizeHint};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::time::{Instant, timeout_at};

/// Four times the largest body that any call accepts. A client that sends more gets a closed connection.
const MAX_BYTES: usize = 64 << 20;
/// How long the rest may take in all, and how long the client may pause.
const MAX_TIME: Duration = Duration::from_secs(60);
const MAX_PAUSE: Duration = Duration::from_secs(5);
/// The size of a TLS record.
const BUFFER_BYTES: usize = 16 * 1024;

/// What happens to the rest of a body.
pub(super) enum Rest {
    /// In HTTP/1, hyper ends the connection. This flag tells its task to call [`discard`] before it closes the socket.
    OnConnection(Arc<AtomicBool>),
    /// In HTTP/2, hyper would reset the stream, and some clients then drop the response.
    OnStream,
}

/// The body of a request, which notices if it is dropped before its end.
pub(super) struct RequestBody {
    /// `None` after the end or an error.
    incoming: Option<Incoming>,
    rest: Rest,
}

impl RequestBody {
    pub(super) const fn new(incoming: Incoming, rest: Rest) -> Self {
        Self { incoming: Some(incoming), rest }
    }
}

impl HttpBody for RequestBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        let Some(incoming) = &mut self.incoming else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(incoming).poll_frame(cx));
        if !matches!(frame, Some(Ok(_))) {
            self.incoming = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.incoming.as_ref().is_none_or(Incoming::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.incoming.as_ref().map_or_else(|| SizeHint::with_exact(0), Incoming::size_hint)
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        let Some(incoming) = self.incoming.take().filter(|incoming| !incoming.is_end_stream()) else { return };
        match &self.rest {
            Rest::OnConnection(has_unread_body) => has_unread_body.store(true, Relaxed),
            Rest::OnStream => {
                // Without a runtime, the process is ending.
                if let Ok(runtime) = tokio::runtime::Handle::try_current() {
                    runtime.spawn(discard_stream(incoming));
                }
            }
        }
    }
}

/// What a client may still send.
struct Allowance {
    bytes: usize,
    end: Instant,
}

impl Allowance {
    fn new() -> Self {
        Self { bytes: MAX_BYTES, end: Instant::now() + MAX_TIME }
    }

    /// Waits for the length of the next piece, which is `None` at the end. Returns whether to read on.
    async fn take(&mut self, piece: impl Future<Output = Option<usize>>) -> bool {
        let now = Instant::now();
        let Ok(Some(length)) = timeout_at(self.end.min(now + MAX_PAUSE), piece).await else { return false };
        self.bytes = self.bytes.saturating_sub(length);
        self.bytes > 0 && now < self.end
    }
}

/// Reads until the client closes the connection, or has used its allowance.
pub(super) async fn discard(mut stream: impl AsyncRead + Unpin) {
    let mut allowance = Allowance::new();
    let mut buffer = vec![0; BUFFER_BYTES];
    while allowance.take(async { stream.read(&mut buffer).await.ok().filter(|length| *length > 0) }).await {}
}

async fn discard_stream(mut body: Incoming) {
    let mut allowance = Allowance::new();
    let mut next_length = |cx: &mut Context<'_>| {
        let frame = ready!(Pin::new(&mut body).poll_frame(cx)).and_then(Result::ok);
        Poll::Ready(frame.and_then(|frame| frame.data_ref().map(Bytes::len)))
    };
    while allowance.take(poll_fn(&mut next_length)).await {}
}
