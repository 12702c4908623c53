//! The two kinds of admin connections: the Unix socket, where the kernel identifies the client, and mutual TLS, where a
//! certificate does.

use calls::Peer;
use futures::Stream;
use machine::LocalUser;
use net::{Aside, Listener, Place, Working};
use std::io;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;

/// Members of this group may administer the node on this machine.
pub const GROUP: &str = "licraft";
/// The highest number of open connections of each kind. They are for users and scripts, not for products.
const MAX_CONNECTIONS: usize = 64;
/// A connection without a completed handshake is closed after this time.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait after an error such as too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Finds the owner of a certificate (DER, leaf). `None` refuses the connection.
pub type Identify = Arc<dyn Fn(&[u8]) -> Option<Peer> + Send + Sync>;
/// The current TLS settings of the server. They must request client certificates and offer `h2`.
pub type TlsSource = Arc<dyn Fn() -> Arc<rustls::ServerConfig> + Send + Sync>;

/// An accepted admin connection with an identified client.
pub struct Connection {
    io: Either<UnixStream, Box<TlsStream<TcpStream>>>,
    peer: Peer,
    _place: Either<OwnedSemaphorePermit, Working>,
}

/// The accepted connections.
pub type Incoming = Pin<Box<dyn Stream<Item = io::Result<Connection>> + Send>>;

/// The socket file. It is removed when this value is dropped.
#[derive(Debug)]
pub struct SocketFile(PathBuf);

impl Drop for SocketFile {
    fn drop(&mut self) {
        // Another process may have replaced it. If it is not removed, this does no harm.
        let _ = std::fs::remove_file(&self.0);
    }
}

/// Listens on the socket at `path`. Root, the user of this process and, if it exists, the group [`GROUP`] can connect.
///
/// # Errors
/// When another process uses the socket, or the file cannot be created.
pub fn unix(path: &Path) -> io::Result<(Incoming, SocketFile)> {
    if std::os::unix::net::UnixStream::connect(path).is_ok() {
        let why = format!("another process answers on {}; stop it or name another socket", path.display());
        return Err(io::Error::new(io::ErrorKind::AddrInUse, why));
    }
    let mut fresh = path.as_os_str().to_owned();
    fresh.push(".new");
    let fresh = PathBuf::from(fresh);
    remove(&fresh)?;
    // The new socket has another name until its mode is right. Then it replaces the old file.
    let listener = bind_private(&fresh)?;
    if let Some(gid) = group_id(GROUP)
        && chown(&fresh, None, Some(gid)).is_ok()
    {
        std::fs::set_permissions(&fresh, std::fs::Permissions::from_mode(0o660))?;
    }
    std::fs::rename(&fresh, path)?;
    let (tx, rx) = mpsc::channel(1);
    tokio::spawn(accept_unix(listener, tx));
    Ok((Box::pin(tokio_stream::wrappers::ReceiverStream::new(rx)), SocketFile(path.to_owned())))
}

/// Binds a socket at `path` with the mode 0600. Until the mode is set, only the directory protects the socket.
fn bind_private(path: &Path) -> io::Result<UnixListener> {
    let listener = UnixListener::bind(path)?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600))?;
    Ok(listener)
}

fn remove(path: &Path) -> io::Result<()> {
    match std::fs::remove_file(path) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(e),
        _ => Ok(()),
    }
}

/// The id of a group in `/etc/group` (group(5)).
fn group_id(name: &str) -> Option<u32> {
    let groups = std::fs::read_to_string("/etc/group").ok()?;
    groups.lines().find_map(|line| {
        let mut fields = line.split(':');
        (fields.next() == Some(name)).then(|| fields.nth(1)?.parse().ok())?
    })
}

async fn accept_unix(listener: UnixListener, tx: mpsc::Sender<io::Result<Connection>>) {
    let places = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    while let Ok(place) = places.clone().acquire_owned().await {
        let stream = tokio::select! {
            () = tx.closed() => return,
            accepted = listener.accept() => match accepted {
                Ok((stream, _)) => stream,
                Err(error) => {
                    tracing::warn!(%error, "accepting on the admin socket failed");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            },
        };
        // Without credentials, the client cannot be identified.
        let Ok(credentials) = stream.peer_cred() else { continue };
        let tx = tx.clone();
        // A slow user database must not hold up other connections.
        tokio::spawn(async move {
            let user = tokio::task::spawn_blocking(move || LocalUser::of(credentials.uid(), credentials.pid())).await;
            // Both fail only if the service is ending.
            let Ok(peer) = user.map(Peer::Local) else { return };
            let _ = tx.send(Ok(Connection { io: Either::Left(stream), peer, _place: Either::Left(place) })).await;
        });
    }
}

/// Accepts mutual TLS on `listener` from clients that `identify` knows. `aside` has its own protocol.
pub fn tls(listener: TcpListener, config: TlsSource, identify: Identify, aside: Option<Arc<dyn Aside>>) -> Incoming {
    let (tx, rx) = mpsc::channel(1);
    tokio::spawn(accept_tls(listener, config, identify, aside, tx));
    Box::pin(tokio_stream::wrappers::ReceiverStream::new(rx))
}

async fn accept_tls(
    listener: TcpListener,
    config: TlsSource,
    identify: Identify,
    aside: Option<Arc<dyn Aside>>,
    tx: mpsc::Sender<io::Result<Connection>>,
) {
    let listener = Listener::new(listener, MAX_CONNECTIONS);
    loop {
        let (stream, from, place) = tokio::select! {
            () = tx.closed() => return,
            accepted = listener.next() => accepted,
        };
        let (config, identify, aside, tx) = (config(), identify.clone(), aside.clone(), tx.clone());
        tokio::spawn(async move {
            let place = Arc::new(place);
            let shaken = tokio::select! {
                shaken = handshake(config, stream, &identify, aside.as_deref(), &place) => shaken,
                () = place.over(HANDSHAKE_TIMEOUT) => Err(io::Error::new(io::ErrorKind::TimedOut, "no handshake in time")),
            };
            match shaken {
                Ok(None) => {}
                Ok(Some((io, peer))) => {
                    place.known();
                    let connection = Connection { io: Either::Right(io), peer, _place: Either::Right(place.working()) };
                    // The service may be ending.
                    let _ = tx.send(Ok(connection)).await;
                }
                // Someone has checked whether the port answers, as `ha deploy` does.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                    tracing::debug!(%from, "an admin connection was closed at once");
                }
                Err(error) => tracing::info!(%from, %error, "an admin connection was refused"),
            }
        });
    }
}

/// The connection and its client. `None` if `aside` has taken it over.
async fn handshake(
    config: Arc<rustls::ServerConfig>,
    stream: TcpStream,
    identify: &Identify,
    aside: Option<&dyn Aside>,
    place: &Arc<Place>,
) -> io::Result<Option<(Box<TlsStream<TcpStream>>, Peer)>> {
    let hello = LazyConfigAcceptor::new(rustls::server::Acceptor::default(), stream).await?;
    if let Some(aside) = aside
        && hello.client_hello().alpn().is_some_and(|mut names| names.any(|name| name == aside.alpn()))
    {
        aside.take(hello, place.clone());
        return Ok(None);
    }
    let stream = hello.into_stream(config).await?;
    let leaf = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
    let peer = leaf.and_then(|leaf| identify(leaf));
    let peer =
        peer.ok_or_else(|| io::Error::new(io::ErrorKind::PermissionDenied, "the owner of the certificate is unknown"))?;
    Ok(Some((Box::new(stream), peer)))
}

impl tonic::transport::server::Connected for Connection {
    type ConnectInfo = Peer;

    fn connect_info(&self) -> Peer {
        self.peer.clone()
    }
}

impl AsyncRead for Connection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(cx, buf)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, buf)
    }
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }
    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}
