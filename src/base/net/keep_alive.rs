//! Serves HTTP/1 so that an idle connection keeps only its socket and its TLS state.
//!
//! hyper holds 16 KiB of buffers for as long as it has a connection, and each holder of a seat keeps one open. So hyper
//! gives the stream back after each response, and gets it again with the first byte of the next request.

use super::http::{MAX_HEADER, Routed};
use super::repoll::repolled;
use super::unread::discard;
use axum::body::Bytes;
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};

/// A TCP or TLS stream.
pub(super) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

pub(super) async fn serve(mut stream: Box<dyn Stream>, routed: Arc<Routed>) -> io::Result<()> {
    let mut unread = Bytes::new();
    loop {
        if unread.is_empty() {
            let mut first = [0];
            let length = tokio::select! {
                biased;
                length = stream.read(&mut first) => length?,
                () = routed.close.cancelled() => 0,
            };
            if length == 0 {
                return stream.shutdown().await;
            }
            unread = Bytes::copy_from_slice(&first);
        }
        // Without the box, the task would always have room for it.
        let Some(idle) = Box::pin(serve_until_idle(stream, unread, &routed)).await? else { return Ok(()) };
        (stream, unread) = idle;
    }
}

/// Returns the stream with the start of its next request, or `None` if the connection has ended.
async fn serve_until_idle(
    stream: Box<dyn Stream>,
    unread: Bytes,
    routed: &Arc<Routed>,
) -> io::Result<Option<(Box<dyn Stream>, Bytes)>> {
    let progress = Progress::default();
    let io = TokioIo::new(Watched { stream, unread, has_written: false, progress: &progress });
    let service = hyper::service::service_fn(|request| Box::pin(routed.clone().answer(request)));
    // `Place::over` limits the time for a header.
    let mut connection =
        http1::Builder::new().header_read_timeout(None).max_buf_size(MAX_HEADER).serve_connection(io, service);
    let mut closing = pin!(routed.close.cancelled());
    let mut is_ending = false;
    let is_idle = poll_fn(|cx| {
        loop {
            if Pin::new(&mut connection).poll(cx)?.is_ready() {
                return Poll::Ready(Ok::<_, hyper::Error>(false));
            }
            let is_between_requests = progress.is_flushed.load(Relaxed) && !routed.place.is_working();
            // hyper may only have yielded, before it closes because of an error or an unread body. It is idle once a
            // whole poll has moved no byte. Otherwise, the rest of a body could be taken for the next request.
            if progress.has_moved.swap(false, Relaxed) && is_between_requests {
                continue;
            }
            if is_ending || !(is_between_requests || closing.as_mut().poll(cx).is_ready()) {
                return Poll::Pending;
            }
            is_ending = true;
            Pin::new(&mut connection).graceful_shutdown();
            // An idle connection ends at once, and writes nothing.
            if is_between_requests && !routed.close.is_cancelled() && connection.poll_without_shutdown(cx)?.is_ready() {
                return Poll::Ready(Ok(true));
            }
        }
    });
    let is_idle = repolled(is_idle).await.map_err(io::Error::other)?;
    let parts = connection.into_parts();
    let Watched { stream, unread, .. } = parts.io.into_inner();
    // An idle connection has had the rest of the body in its buffer.
    let has_unread_body = routed.has_unread_body.swap(false, Relaxed);
    if !is_idle {
        if has_unread_body {
            routed.close.run_until_cancelled(discard(stream)).await;
        }
        return Ok(None);
    }
    // Even an empty part of hyper's buffer would keep all of it allocated.
    Ok(Some((stream, [parts.read_buf, unread].concat().into())))
}

/// What hyper has done with a stream.
#[derive(Default)]
struct Progress {
    /// It has written, and all of that is sent.
    is_flushed: AtomicBool,
    /// It has read or written since this was reset.
    has_moved: AtomicBool,
}

/// A stream with bytes that were read ahead.
struct Watched<'a> {
    stream: Box<dyn Stream>,
    unread: Bytes,
    has_written: bool,
    progress: &'a Progress,
}

impl Watched<'_> {
    fn writer(&mut self) -> Pin<&mut dyn Stream> {
        self.has_written = true;
        self.progress.has_moved.store(true, Relaxed);
        self.progress.is_flushed.store(false, Relaxed);
        Pin::new(&mut *self.stream)
    }
}

impl AsyncRead for Watched<'_> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.unread.is_empty() {
            ready!(Pin::new(&mut self.stream).poll_read(cx, buffer))?;
        } else {
            let length = self.unread.len().min(buffer.remaining());
            buffer.put_slice(&self.unread.split_to(length));
        }
        self.progress.has_moved.fetch_or(!buffer.filled().is_empty(), Relaxed);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Watched<'_> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.writer().poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.writer().poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.progress.is_flushed.store(false, Relaxed);
        ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
        self.progress.is_flushed.store(self.has_written, Relaxed);
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.writer().poll_shutdown(cx)
    }
}
