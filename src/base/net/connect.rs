//! The client side of admin connections, over a Unix socket or mutual TLS.

use hyper_util::rt::TokioIo;
use rustls_pki_types::ServerName;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint};

/// A machine on the same network accepts within milliseconds, or not at all.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// A channel to the socket at `path`. It connects at the first call.
#[must_use]
pub fn socket_channel(path: PathBuf) -> Channel {
    endpoint().connect_with_connector_lazy(tower::service_fn(move |_| {
        let path = path.clone();
        async move { UnixStream::connect(path).await.map(TokioIo::new) }
    }))
}

/// A channel to `host:port`. The certificate must be for `name`. It connects at the first call.
#[must_use]
pub fn channel(address: String, name: ServerName<'static>, tls: Arc<rustls::ClientConfig>) -> Channel {
    endpoint().connect_with_connector_lazy(tower::service_fn(move |_| {
        let (address, name, connector) = (address.clone(), name.clone(), TlsConnector::from(tls.clone()));
        async move {
            let (name, connector) = (&name, &connector);
            let connect = crate::dial_within(CONNECT_TIMEOUT, &address, |address| async move {
                let tcp = TcpStream::connect(address).await?;
                tcp.set_nodelay(true)?;
                connector.connect(name.clone(), tcp).await
            });
            let stream = connect.await.map_err(|error| match error.kind() {
                io::ErrorKind::TimedOut => io::Error::new(error.kind(), format!("{address} does not answer")),
                _ => error,
            })?;
            io::Result::Ok(TokioIo::new(stream))
        }
    }))
}

fn endpoint() -> Endpoint {
    // HTTP/2 requires a name. The connectors above decide the real address.
    Endpoint::from_static("http://licraft.invalid").http2_keep_alive_interval(Duration::from_secs(10))
}
