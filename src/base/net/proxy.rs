//! The PROXY protocol of HAProxy, versions 1 and 2: a load balancer names its client before the client's first byte.
//!
//! The crate `ppp` only parses a whole header in memory. Most of this module takes the header, and no further byte,
//! from the socket.

use super::places::Limit;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::net::{TcpListener, TcpStream};

const V1: &[u8] = b"PROXY ";
const V2: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";
/// The longest line of version 1, with its end (section 2.1).
const MAX_LINE: usize = 107;
/// The addresses and ports of IPv6. What follows them is skipped.
const MAX_ADDRESSES: usize = 36;
/// The wait for the rest of a signature. A sender must write its header at once, so this is rare.
const REST: Duration = Duration::from_millis(20);

/// A listening socket, and the sources that may name another client there.
pub struct Port {
    pub(super) socket: TcpListener,
    pub(super) is_proxy: Arc<dyn Fn(IpAddr) -> bool + Send + Sync>,
    pub(super) on_unlisted: Arc<dyn Fn(IpAddr) + Send + Sync>,
    pub(super) limit: Option<Limit>,
}

impl Port {
    pub fn behind(socket: TcpListener, is_proxy: impl Fn(IpAddr) -> bool + Send + Sync + 'static) -> Self {
        Self { socket, is_proxy: Arc::new(is_proxy), on_unlisted: Arc::new(drop), limit: None }
    }

    /// Replaces [`crate::Limits::connections`] with a limit that is read for each new connection.
    #[must_use]
    pub fn with_connection_limit(self, limit: impl Fn() -> usize + Send + Sync + 'static) -> Self {
        Self { limit: Some(Box::new(limit)), ..self }
    }

    /// Reports each other source that sends a PROXY header to a TLS port.
    #[must_use]
    pub fn on_unlisted_proxy(self, report: impl Fn(IpAddr) + Send + Sync + 'static) -> Self {
        Self { on_unlisted: Arc::new(report), ..self }
    }
}

impl From<TcpListener> for Port {
    fn from(socket: TcpListener) -> Self {
        Self::behind(socket, |_| false)
    }
}

/// Takes the header from a connection, and returns the client. `None` if the sender speaks for itself. It needs no
/// header for that, because the other nodes and health checks are often in the network of the balancer.
pub(super) async fn client(stream: &mut TcpStream) -> io::Result<Option<SocketAddr>> {
    let mut start = [0; V2.len()];
    loop {
        let length = stream.peek(&mut start).await?;
        match &start[..length] {
            start if start.starts_with(V1) => return version_1(stream).await,
            V2 => return version_2(stream).await,
            start if length > 0 && (V1.starts_with(start) || V2.starts_with(start)) => tokio::time::sleep(REST).await,
            _ => return Ok(None),
        }
    }
}

/// The number of bytes that [`is_header`] needs.
pub(super) const SIGNATURE: usize = V2.len();

pub(super) fn is_header(start: &[u8]) -> bool {
    start.starts_with(V1) || start.starts_with(V2)
}

fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the header of the PROXY protocol is malformed")
}

async fn version_1(stream: &mut TcpStream) -> io::Result<Option<SocketAddr>> {
    let (mut line, mut length) = ([0; MAX_LINE], 0);
    while !line[..length].ends_with(b"\n") {
        let rest = &mut line[length..];
        let seen = if rest.is_empty() { 0 } else { stream.peek(rest).await? };
        if seen == 0 {
            return Err(malformed());
        }
        let own = rest[..seen].iter().position(|byte| *byte == b'\n').map_or(seen, |end| end + 1);
        length += stream.read_exact(&mut rest[..own]).await?;
    }
    let line = String::from_utf8_lossy(&line[..length]);
    let words: Vec<&str> = line.strip_suffix("\r\n").ok_or_else(malformed)?.split(' ').collect();
    match words[..] {
        [_, "UNKNOWN", ..] => Ok(None),
        [_, family @ ("TCP4" | "TCP6"), from, to, from_port, to_port] => {
            let end = |address: &str, port: &str| {
                let end = SocketAddr::new(address.parse().ok()?, port.parse().ok()?);
                (end.is_ipv4() == (family == "TCP4")).then_some(end)
            };
            end(to, to_port).and(end(from, from_port)).map(Some).ok_or_else(malformed)
        }
        _ => Err(malformed()),
    }
}

/// Section 2.2.
async fn version_2(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<SocketAddr>> {
    let mut head = [0; V2.len() + 4];
    stream.read_exact(&mut head).await?;
    let [.., command, family, high, low] = head;
    let length = usize::from(u16::from_be_bytes([high, low]));
    let mut body = [0; MAX_ADDRESSES];
    let read = stream.read_exact(&mut body[..length.min(MAX_ADDRESSES)]).await?;
    tokio::io::copy(&mut stream.take((length - read) as u64), &mut tokio::io::sink()).await?;
    let port = |at: usize| u16::from_be_bytes([body[at], body[at + 1]]);
    match (command, family, length) {
        // TCP over IPv4 and IPv6.
        (0x21, 0x11, 12..) => Ok(Some((std::array::from_fn::<u8, 4, _>(|n| body[n]), port(8)).into())),
        (0x21, 0x21, 36..) => Ok(Some((std::array::from_fn::<u8, 16, _>(|n| body[n]), port(32)).into())),
        // LOCAL, and clients that have not come over TCP.
        (0x20, ..) | (0x21, 0x00 | 0x12 | 0x22 | 0x31 | 0x32, _) => Ok(None),
        _ => Err(malformed()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt;

    /// Sends `header` and a request in pieces of this size. Returns the client; the request must be left whole.
    async fn read(header: &[u8], piece: usize) -> io::Result<Option<String>> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let mut sender = TcpStream::connect(listener.local_addr()?).await?;
        sender.set_nodelay(true)?;
        let (mut stream, _) = listener.accept().await?;
        let send = async move {
            for part in [header, b"PROPFIND /\r\n"].concat().chunks(piece) {
                sender.write_all(part).await.unwrap();
                tokio::task::yield_now().await;
            }
        };
        let named = tokio::join!(send, client(&mut stream)).1?;
        let mut rest = String::new();
        stream.read_to_string(&mut rest).await?;
        assert_eq!(rest, "PROPFIND /\r\n");
        Ok(named.map(|client| client.to_string()))
    }

    fn binary(command: u8, family: u8, body: &[u8]) -> Vec<u8> {
        [V2, &[command, family], &u16::try_from(body.len()).unwrap().to_be_bytes(), body].concat()
    }

    #[tokio::test]
    async fn only_the_header_is_taken_however_it_arrives() {
        let four = [192, 0, 2, 7, 192, 0, 2, 1, 1, 2, 1, 187];
        let six = [&7u128.to_be_bytes()[..], &[1; 16], &[1, 2, 1, 187]].concat();
        for (header, client) in [
            (Vec::new(), None),
            (b"PROXY TCP4 192.0.2.7 192.0.2.1 258 443\r\n".to_vec(), Some("192.0.2.7:258")),
            (b"PROXY TCP6 ::7 ::1 258 443\r\n".to_vec(), Some("[::7]:258")),
            (b"PROXY UNKNOWN whatever\r\n".to_vec(), None),
            (binary(0x21, 0x11, &four), Some("192.0.2.7:258")),
            (binary(0x21, 0x11, &[&four[..], &[4, 1, 0], &[0; 256]].concat()), Some("192.0.2.7:258")),
            (binary(0x21, 0x21, &six), Some("[::7]:258")),
            (binary(0x20, 0x00, &[]), None),
            (binary(0x20, 0x11, &four), None),
            (binary(0x21, 0x31, &[0; 216]), None),
        ] {
            for piece in [1, 7, 1_000] {
                assert_eq!(read(&header, piece).await.unwrap().as_deref(), client, "{header:?}");
            }
        }
    }

    #[tokio::test]
    async fn a_malformed_header_ends_the_connection() {
        for header in [
            b"PROXY TCP4 ::7 ::1 258 443\r\n".to_vec(),
            b"PROXY TCP4 192.0.2.7 192.0.2.1 65536 443\r\n".to_vec(),
            b"PROXY TCP4 192.0.2.7 192.0.2.1 258 443\n".to_vec(),
            [&b"PROXY UNKNOWN"[..], &[b' '; MAX_LINE]].concat(),
            binary(0x21, 0x11, &[0; 11]),
            binary(0x21, 0x21, &[0; 12]),
            binary(0x31, 0x11, &[0; 12]),
            binary(0x21, 0x41, &[0; 12]),
        ] {
            assert_eq!(read(&header, 1_000).await.unwrap_err().kind(), io::ErrorKind::InvalidData, "{header:?}");
        }
    }
}
