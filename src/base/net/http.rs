//! Serves an axum router over TLS or plain HTTP. It has limits and timeouts, can replace certificates while it runs,
//! and shuts down in order. All HTTP ports use it, except those for gRPC.

use crate::keep_alive::{self, Stream};
use crate::unread::{RequestBody, Rest};
use crate::{Listener, Place, Port, Working, plain_http, proxy};
use axum::Router;
use axum::body::{Body, Bytes, HttpBody};
use http::header::CONNECTION;
use http::{HeaderValue, Request, StatusCode, Version};
use hyper::body::{Frame, Incoming, SizeHint};
use hyper::server::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use pki::tls::ServerTls;
use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_rustls::LazyConfigAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::Service;

/// The address of the client, as an extension of every request.
#[derive(Clone, Copy, Debug)]
pub struct Peer(pub SocketAddr);

/// An extension of every request. A handler that holds its answer back must not delay the end of the connection.
#[derive(Clone, Debug)]
pub struct Closing(CancellationToken);

impl Closing {
    /// Returns when the connection wants to close, and never without one.
    pub async fn of(connection: Option<&Self>) {
        match connection {
            Some(Self(close)) => close.cancelled().await,
            None => std::future::pending().await,
        }
    }
}

/// The limits of one port.
#[derive(Clone, Debug)]
pub struct Limits {
    /// The highest number of open connections. [`Place`] decides which connection closes when another one needs its
    /// place. At most 8,192 of them belong to strangers.
    pub connections: usize,
    /// From the TCP connection to the end of the TLS handshake.
    pub handshake: Duration,
    /// How long a stranger may take to send the header of its next request. The connection of
    /// a known client stays open.
    pub idle: Duration,
    /// How long connections may finish their requests after a shutdown starts. Then they are closed.
    pub drain: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: crate::places::MAX_STRANGERS,
            handshake: Duration::from_secs(10),
            idle: Duration::from_secs(30),
            drain: Duration::from_secs(5),
        }
    }
}

/// The largest request header, and the read buffer of an HTTP/1 connection. Common servers have the same limit.
pub(super) const MAX_HEADER: usize = 16 * 1024;
/// The highest number of streams on one HTTP/2 connection. It is enough for a browser, but not for a flood.
const MAX_STREAMS: u32 = 64;

/// Accepts connections until `shutdown`, then closes the listening socket, waits for open requests, and returns. Every
/// new connection uses the current certificates of `tls`.
pub async fn serve_tls(
    listener: impl Into<Port>,
    tls: ServerTls,
    router: Router,
    limits: Limits,
    shutdown: CancellationToken,
) {
    serve(listener.into(), Some(tls), router, limits, shutdown).await;
}

/// As [`serve_tls`], but without TLS: for data that is public and has its own signature.
pub async fn serve_plain(listener: impl Into<Port>, router: Router, limits: Limits, shutdown: CancellationToken) {
    serve(listener.into(), None, router, limits, shutdown).await;
}

async fn serve(
    Port { socket, is_proxy, on_unlisted, limit }: Port,
    tls: Option<ServerTls>,
    router: Router,
    limits: Limits,
    shutdown: CancellationToken,
) {
    let listener = Listener::with_limit(socket, limit.unwrap_or_else(|| Box::new(move || limits.connections)));
    let (tracker, cut) = (TaskTracker::new(), CancellationToken::new());
    loop {
        let (stream, peer, place) = tokio::select! {
            () = shutdown.cancelled() => break,
            accepted = listener.next() => accepted,
        };
        let (tls, limits, shutdown, cut) = (tls.clone(), limits.clone(), shutdown.child_token(), cut.clone());
        let place = Arc::new(place);
        let routed = Routed {
            router: router.clone(),
            peer: Peer(peer),
            place: place.clone(),
            close: shutdown,
            has_unread_body: Arc::default(),
        };
        let proxied = is_proxy(peer.ip());
        let on_unlisted = on_unlisted.clone();
        tracker.spawn(async move {
            tokio::select! {
                () = cut.cancelled() => {}
                () = place.over(limits.idle) => tracing::debug!(%peer, "closed an idle connection"),
                result = connection(stream, proxied, &*on_unlisted, tls.as_ref(), routed, &limits) => {
                    if let Err(error) = result {
                        tracing::debug!(%peer, %error, "connection ended");
                    }
                }
            }
        });
    }
    drop(listener);
    tracker.close();
    if tokio::time::timeout(limits.drain, tracker.wait()).await.is_err() {
        cut.cancel();
        tracker.wait().await;
    }
}

/// Answers the requests of a connection.
pub(super) struct Routed {
    router: Router,
    peer: Peer,
    pub place: Arc<Place>,
    /// Ends the connection after its open requests.
    pub close: CancellationToken,
    /// Whether a request of HTTP/1 was answered before its whole body was read.
    pub has_unread_body: Arc<AtomicBool>,
}

impl Routed {
    /// The connection counts as working from this call on, not only from the first poll.
    pub fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
    ) -> impl Future<Output = Result<http::Response<Answer>, !>> {
        let working = self.place.working();
        async move { self.route(request, working).await }
    }

    async fn route(&self, mut request: Request<Incoming>, working: Working) -> Result<http::Response<Answer>, !> {
        request.extensions_mut().insert(self.peer);
        request.extensions_mut().insert(self.place.clone());
        request.extensions_mut().insert(Closing(self.close.clone()));
        let http2 = request.version() == Version::HTTP_2;
        let rest = if http2 { Rest::OnStream } else { Rest::OnConnection(self.has_unread_body.clone()) };
        let request = request.map(|body| Body::new(RequestBody::new(body, rest)));
        let mut answer = self.router.clone().call(request).await.unwrap_or_else(|never| match never {});
        // Another node may serve now, and a load balancer or DNS chooses a node only for a new connection.
        match answer.status() {
            StatusCode::SERVICE_UNAVAILABLE if http2 => self.close.cancel(),
            StatusCode::SERVICE_UNAVAILABLE => {
                drop(answer.headers_mut().insert(CONNECTION, HeaderValue::from_static("close")))
            }
            _ => {}
        }
        Ok(answer.map(|body| Answer { body, rest: Bytes::new(), working }))
    }
}

/// The body of an answer. Until it is sent, the connection is working. Each piece that the client
/// takes resets its idle time.
pub(super) struct Answer {
    body: Body,
    /// The rest of the last part of `body`.
    rest: Bytes,
    working: Working,
}

/// The size of a piece. On a slow line, one piece takes seconds.
const PIECE: usize = 16 * 1024;

impl HttpBody for Answer {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if self.rest.is_empty() {
            match ready!(Pin::new(&mut self.body).poll_frame(cx)).map(|frame| frame.map(Frame::into_data)) {
                Some(Ok(Ok(data))) => self.rest = data,
                Some(Ok(Err(other))) => return Poll::Ready(Some(Ok(other))),
                Some(Err(error)) => return Poll::Ready(Some(Err(error))),
                None => return Poll::Ready(None),
            }
        }
        self.working.goes_on();
        let piece = self.rest.len().min(PIECE);
        Poll::Ready(Some(Ok(Frame::data(self.rest.split_to(piece)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let (rest, body) = (self.rest.len() as u64, self.body.size_hint());
        let mut hint = SizeHint::new();
        hint.set_lower(rest + body.lower());
        if let Some(upper) = body.upper() {
            hint.set_upper(rest + upper);
        }
        hint
    }
}

async fn connection(
    mut stream: TcpStream,
    proxied: bool,
    on_unlisted: &(dyn Fn(IpAddr) + Send + Sync),
    tls: Option<&ServerTls>,
    mut routed: Routed,
    limits: &Limits,
) -> io::Result<()> {
    if proxied
        && let Some(client) = Box::pin(tokio::time::timeout(limits.handshake, proxy::client(&mut stream))).await??
    {
        routed.peer = Peer(SocketAddr::new(client.ip().to_canonical(), client.port()));
        routed.place.comes_from(client.ip().into());
    }
    let Some(tls) = tls else { return keep_alive::serve(Box::new(stream), routed.into()).await };
    let handshake = Box::pin(async {
        let mut start = [0; proxy::SIGNATURE];
        stream.peek(&mut start).await?;
        if !proxied && proxy::is_header(&start) {
            on_unlisted(routed.peer.0.ip());
            return Ok(None);
        }
        // An HTTP method. A TLS record starts with 22, which is not a letter.
        if start[0].is_ascii_uppercase() {
            return plain_http::answer(stream).await.map(|()| None);
        }
        let start = LazyConfigAcceptor::new(Default::default(), stream).await?;
        let config = tls.for_hello(&start.client_hello());
        start.into_stream(config).await.map(|stream| Some(Box::new(stream)))
    });
    // Each phase has a box, or the task would keep room for the largest one while it is idle.
    let stream = tokio::time::timeout(limits.handshake, handshake)
        .await
        .map_err(|_| io::Error::new(io::ErrorKind::TimedOut, "no TLS handshake in time"))??;
    match stream {
        Some(stream) if stream.get_ref().1.alpn_protocol() == Some(b"h2") => {
            Box::pin(serve_http2(stream, routed.into())).await
        }
        Some(stream) => keep_alive::serve(stream, routed.into()).await,
        None => Ok(()),
    }
}

async fn serve_http2(stream: Box<dyn Stream>, routed: Arc<Routed>) -> io::Result<()> {
    let close = routed.close.clone();
    let service = hyper::service::service_fn(move |request| routed.clone().answer(request));
    let mut builder = http2::Builder::new(TokioExecutor::new());
    builder.timer(TokioTimer::new()).max_concurrent_streams(MAX_STREAMS).max_header_list_size(MAX_HEADER as u32);
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
    tokio::select! {
        result = connection.as_mut() => return result.map_err(io::Error::other),
        () = close.cancelled() => connection.as_mut().graceful_shutdown(),
    }
    connection.await.map_err(io::Error::other)
}
