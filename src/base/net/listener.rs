//! Accepts the connections of all ports.

use super::places::{Limit, Place, Places};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use socket2::{SockRef, TcpKeepalive};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};

/// The wait after `accept` has failed because there are no file descriptors. Some may be free after it.
const PAUSE: Duration = Duration::from_millis(50);
/// How long the other end may leave sent data unread or unacknowledged.
const UNREAD: Duration = Duration::from_secs(30);
/// How often the kernel checks that the other end of an idle connection still exists.
const ALIVE: Duration = Duration::from_secs(60);

/// A listening socket with a limited number of places for its connections.
pub struct Listener {
    socket: TcpListener,
    places: Arc<Places>,
}

impl Listener {
    /// `places` is the highest number of open connections.
    #[must_use]
    pub fn new(socket: TcpListener, places: usize) -> Self {
        Self { socket, places: Places::new(places) }
    }

    pub(super) fn with_limit(socket: TcpListener, limit: Limit) -> Self {
        Self { socket, places: Places::with_limit(limit) }
    }

    /// Waits for the next connection that has a place.
    pub async fn next(&self) -> (TcpStream, SocketAddr, Place) {
        loop {
            let accepted = self.socket.accept().await.and_then(|(stream, from)| {
                prepare(&stream)?;
                let this_host = stream.local_addr()?.ip() == from.ip();
                // A dual-stack socket reports IPv4 clients as ::ffff:a.b.c.d.
                let from = SocketAddr::new(from.ip().to_canonical(), from.port());
                Ok((self.places.take(from.ip().into(), this_host), stream, from))
            });
            match accepted {
                Ok((Some(place), stream, from)) => return (stream, from, place),
                Ok((None, _, from)) => tracing::debug!(%from, "closed a connection: its source has too many already"),
                // The other end has closed the connection at once.
                Err(error) if error.kind() == io::ErrorKind::NotConnected => {}
                // Another thread has shut the listener down, and cancels its server.
                Err(error) if error.kind() == io::ErrorKind::InvalidInput => std::future::pending().await,
                Err(error) => {
                    tracing::warn!(%error, "a connection could not be accepted; the limit of open files may be too low");
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }
}

/// Sends data without delay, and closes a connection whose other end is gone or reads nothing (`TCP_USER_TIMEOUT`).
fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    socket.set_tcp_user_timeout(Some(UNREAD))?;
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(ALIVE))
}

/// Raises the limit of open files, and so of connections, to the highest allowed value. The usual
/// limit of a shell is 1,024.
pub fn raise_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit }) {
        tracing::warn!(%error, ?limit, "the limit of open files, and so of connections, could not be raised");
    }
}

/// Takes over connections on the admin port that request another protocol with ALPN (RFC 7301), before the handshake.
pub trait Aside: Send + Sync + 'static {
    /// The ALPN name of the protocol.
    fn alpn(&self) -> &'static [u8];
    /// Completes the handshake and serves the connection. `place` reserves its place until then.
    fn take(&self, hello: tokio_rustls::StartHandshake<TcpStream>, place: Arc<Place>);
}
