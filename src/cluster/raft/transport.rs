//! TCP and TLS for gRPC between nodes.

use super::failure::{Failure, WrongNode};
use hyper_util::rt::TokioIo;
use net::{Listener, Place, Working};
use parking_lot::Mutex;
use pki::tls::NodeTls;
use rustls_pki_types::CertificateDer;
use std::collections::{HashMap, VecDeque};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::mpsc;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};
use tonic::transport::Uri;
use tonic::transport::server::Connected;

/// The timeout for the TCP and TLS handshakes of one connection. It is longer than an election, so that a slow start
/// does not prevent one. It is short enough that dead connections do not accumulate.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);
/// The shortest time between two connection attempts. This is less than a heartbeat, so that a peer that
/// comes back is found at once.
const REDIAL: Duration = Duration::from_millis(50);
/// The highest number of open connections. There are only few peers, so more would be from strangers.
const MAX_CONNECTIONS: usize = 256;
/// The same refusal is logged again only after this time.
const TELL_AGAIN: Duration = Duration::from_mins(5);
/// How often the keys of open connections are checked.
const LOOK_AT_KEYS: Duration = Duration::from_secs(1);
/// The highest number of connections from one node. A new one replaces the oldest, so that a removed
/// node cannot block others.
const MAX_OF_ONE_NODE: usize = 16;

/// The node in a verified certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certified {
    pub node: u64,
    pub cluster: String,
}

/// An accepted connection, and the node at its other end.
pub(super) struct Secured {
    stream: TlsStream<TcpStream>,
    certified: Certified,
    /// Completes when this node has too many connections.
    end: Pin<Box<WaitForCancellationFutureOwned>>,
    _working: Working,
}

/// The newest connections of each node: its certificate, and the token that closes the connection.
type Ends = Arc<Mutex<HashMap<u64, VecDeque<(CertificateDer<'static>, CancellationToken)>>>>;

impl Connected for Secured {
    type ConnectInfo = Certified;

    fn connect_info(&self) -> Certified {
        self.certified.clone()
    }
}

impl AsyncRead for Secured {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.end.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Err(io::Error::new(
                io::ErrorKind::ConnectionAborted,
                "this node has opened many others, or has another key now",
            )));
        }
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Secured {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

/// Accepts connections until `stop`. A connection that is not from a node ends at its handshake.
pub(super) async fn accept(
    listener: TcpListener,
    tls: NodeTls,
    accepted: mpsc::Sender<io::Result<Secured>>,
    stop: CancellationToken,
) {
    let (listener, ends) = (Listener::new(listener, MAX_CONNECTIONS), Ends::default());
    let told = Arc::<Mutex<Option<(String, Instant)>>>::default();
    let mut look = tokio::time::interval(LOOK_AT_KEYS);
    loop {
        let (stream, from, place) = tokio::select! {
            accepted = listener.next() => accepted,
            _ = look.tick() => {
                end_unknown(&tls, &ends);
                continue;
            }
            () = stop.cancelled() => return,
        };
        let (tls, accepted, place, ends) = (tls.clone(), accepted.clone(), Arc::new(place), ends.clone());
        let told = told.clone();
        tokio::spawn(async move {
            let secured = tokio::select! {
                secured = secure_incoming(stream, &tls, &place, &ends) => secured,
                () = place.over(HANDSHAKE_TIMEOUT) => Err(io::Error::new(io::ErrorKind::TimedOut, "no handshake in time")),
            };
            match secured {
                // If the send fails, the server has ended.
                Ok(secured) => drop(accepted.send(Ok(secured)).await),
                // This was only a check whether the port answers, for example by `ha deploy`.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                    tracing::debug!(%from, "a connection to the Raft port was closed at once");
                }
                Err(error) => {
                    // A refused node tries again at once, forever.
                    let news = format!("{} {error}", from.ip());
                    let mut told = told.lock();
                    if told.as_ref().is_none_or(|(last, at)| *last != news || at.elapsed() > TELL_AGAIN) {
                        tracing::warn!(%from, %error, "refused a connection to the Raft port");
                        *told = Some((news, Instant::now()));
                    }
                }
            }
        });
    }
}

/// Closes the connections of keys that were replaced. A stolen copy of an old key could
/// otherwise use this port forever.
fn end_unknown(tls: &NodeTls, ends: &Ends) {
    for connections in ends.lock().values_mut() {
        connections.retain(|(shown, end)| {
            let known = tls.node(shown).is_ok();
            if !known {
                end.cancel();
            }
            known && !end.is_cancelled()
        });
    }
}

async fn secure_incoming(stream: TcpStream, tls: &NodeTls, place: &Arc<Place>, ends: &Ends) -> io::Result<Secured> {
    let stream: TlsStream<TcpStream> = TlsAcceptor::from(tls.server()).accept(stream).await?.into();
    let (certified, shown) = peer_of(&stream, tls)?;
    place.known();
    let end = CancellationToken::new();
    let mut ends = ends.lock();
    let of_node = ends.entry(certified.node).or_default();
    of_node.push_back((shown, end.clone()));
    if of_node.len() > MAX_OF_ONE_NODE
        && let Some((_, oldest)) = of_node.pop_front()
    {
        oldest.cancel();
    }
    Ok(Secured { stream, certified, end: Box::pin(end.cancelled_owned()), _working: place.working() })
}

fn peer_of(stream: &TlsStream<TcpStream>, tls: &NodeTls) -> io::Result<(Certified, CertificateDer<'static>)> {
    let (_, session) = stream.get_ref();
    let leaf = session.peer_certificates().and_then(|chain| chain.first());
    let leaf = leaf.ok_or_else(|| io::Error::other("the peer shows no certificate"))?;
    let (node, cluster) = tls.node(leaf).map_err(io::Error::other)?;
    Ok((Certified { node, cluster }, leaf.clone().into_owned()))
}

/// Where to connect, and which node must answer there.
#[derive(Clone)]
pub(super) struct Dialer {
    pub tls: NodeTls,
    /// The own cluster address. The virtual address may also be on this host, and must not be the source.
    pub local: Option<IpAddr>,
    pub expected: Certified,
    /// For all handshakes of one attempt.
    pub timeout: Duration,
    /// `host:port`. It may change.
    pub address: Arc<Mutex<String>>,
    /// The time of the last attempt.
    pub dialled: Arc<Mutex<Option<Instant>>>,
    /// By node, for those whose last attempt has failed.
    pub failures: Arc<Mutex<HashMap<u64, Failure>>>,
}

impl tower::Service<Uri> for Dialer {
    type Response = TokioIo<TlsStream<TcpStream>>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Self::Response>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let dialer = self.clone();
        Box::pin(async move {
            // openraft calls again at once, so the wait is here.
            let pause = dialer.dialled.lock().map(|at| at + REDIAL);
            if let Some(until) = pause {
                tokio::time::sleep_until(until.into()).await;
            }
            let dialled = tokio::time::timeout(dialer.timeout, dialer.dial()).await;
            let dialled = dialled.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
            *dialer.dialled.lock() = Some(Instant::now());
            dialer.note(dialled.as_ref().err());
            dialled.map(TokioIo::new)
        })
    }
}

impl Dialer {
    fn note(&self, error: Option<&io::Error>) {
        match error.map(|error| Failure::of_dial(error, &self.address.lock(), &self.expected)) {
            Some(failure) => self.failures.lock().insert(self.expected.node, failure),
            None => self.failures.lock().remove(&self.expected.node),
        };
    }

    async fn dial(&self) -> io::Result<TlsStream<TcpStream>> {
        let place = self.address.lock().clone();
        net::dial(&place, |address| self.dial_one(&place, address)).await
    }

    async fn dial_one(&self, place: &str, address: SocketAddr) -> io::Result<TlsStream<TcpStream>> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        if let Some(local) = self.local.filter(|local| local.is_ipv4() == address.is_ipv4() && !local.is_unspecified())
        {
            socket.bind(SocketAddr::new(local, 0))?;
        }
        let stream = socket.connect(address).await?;
        stream.set_nodelay(true)?;
        // TLS checks the host name or address in the certificate. After that, we check which node it is.
        let host = place.rsplit_once(':').map_or(place, |(host, _)| host);
        let name = host.trim_matches(['[', ']']).to_owned();
        let name = rustls_pki_types::ServerName::try_from(name).map_err(io::Error::other)?;
        let mut stream: TlsStream<TcpStream> =
            TlsConnector::from(self.tls.client()).connect(name, stream).await?.into();
        let (found, _) = peer_of(&stream, &self.tls)?;
        if found != self.expected {
            return Err(io::Error::other(WrongNode {
                place: address.to_string(),
                found,
                expected: self.expected.clone(),
            }));
        }
        // In TLS 1.3, a server refuses our certificate only after the handshake. Otherwise it sends its HTTP/2 settings.
        stream.fill_buf().await?;
        Ok(stream)
    }
}
