//! Asks a product port whether licenses are served, as a product would.

use super::ingress::PROBE_AGENT;
use crate::identity::NodeIdentity;
use crate::observation::facts::look;
use crate::observation::health::Health;
use config::{Config, PRODUCT_PORT, VipDriver, split_port, with_port};
use license::{Settings, State};
use pki::{PkiError, tls};
use raft::{Probing, Replica};
use std::io::{ErrorKind, Write};
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::runtime::Handle;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

/// How often a node requests its own `/readyz`, the timeout, and how many failures mean trouble.
const PROBE_EVERY: Duration = Duration::from_secs(1);
const PROBE_PATIENCE: Duration = Duration::from_secs(2);
const PROBES: u32 = 3;
/// The timeout for the probe of another node: three round trips to another continent.
pub(crate) const PEER_PATIENCE: Duration = Duration::from_millis(800);
/// Even a probe that fails has its result after this time.
pub(crate) const FIRST_PROBE: Duration = Duration::from_secs(4);
/// If a node needs this long to answer itself, probes of other nodes may time out.
const SLOW: Duration = Duration::from_millis(300);
/// It then counts as busy until their failures have left the reports.
const BUSY_FOR: Duration = Duration::from_secs(5);

pub(crate) const READY: &str = "GET /readyz";
/// No response to a probe is longer.
const MAX_RESPONSE: u64 = 32 << 10;

/// How long the network may need to follow the virtual address. The API of a cloud is slow.
pub(crate) const fn time_to_move(config: &Config) -> Duration {
    if matches!(config.vip.driver, VipDriver::Hook { .. }) { Duration::from_secs(30) } else { Duration::ZERO }
}

/// Checks this node's own port. On the virtual address, while it is held, it checks whether licenses are served.
/// Otherwise it checks whether `own` answers, so that a standby that could not serve is known before it is needed.
/// It also tells the other nodes where to probe this one.
///
/// After each probe, `report` learns whether the held virtual address has failed to answer.
pub async fn watch_own_port(
    replica: &Replica,
    identity: &NodeIdentity,
    health: &Health,
    config: &Config,
    own: SocketAddr,
    report: impl Fn(bool),
) {
    let held = || health.holding.borrow().held.first().copied();
    let mut holding = health.holding.subscribe();
    let mut failures = 0;
    let mut load = Load::begin();
    let mut busy_at = None;
    let mut held_since = None;
    loop {
        let vip = held();
        let began = Instant::now();
        held_since = vip.and(held_since.or(Some(began)));
        let settled = held_since.is_some_and(|since| since.elapsed() >= time_to_move(config));
        health.publish(replica, |probing| {
            probing.product = Some(own).filter(|own| own.ip() == config.address);
            probing.virtual_address = vip.filter(|_| settled).map(|vip| SocketAddr::new(vip, own.port()));
        });
        let answers = match connector(identity, &replica.ledger().state()) {
            Ok(connector) => {
                let mut probe = pin!(answers(&connector, own, vip));
                if let Ok(answers) = tokio::time::timeout(SLOW, &mut probe).await {
                    answers
                } else {
                    // The probes of other nodes can fail before this one ends.
                    health.publish(replica, |probing| probing.busy = true);
                    probe.await
                }
            }
            Err(error) => {
                tracing::error!(%error, "this node cannot check its own port");
                true
            }
        };
        // If the address was removed during the check, the result does not count.
        // Without a quorum, the port answers that it is not ready.
        failures = if answers || held() != vip || look(replica).stands_still() { 0 } else { failures + 1 };
        let trouble = (failures >= PROBES).then(|| format!("its own port {} does not answer", own.port()));
        report(failures > 0 && vip.is_some());
        if std::mem::replace(&mut *health.silent.lock(), trouble.clone()) != trouble || failures == 1 {
            replica.announce_change();
        }
        if began.elapsed() > SLOW || (load.began.elapsed() >= PROBE_EVERY && load.is_high()) {
            busy_at = Some(Instant::now());
        }
        health.publish(replica, |probing| probing.busy = busy_at.is_some_and(|at| at.elapsed() < BUSY_FOR));
        load = Load::begin();
        let moved = async { holding.wait_for(|holding| holding.held.first() != vip.as_ref()).await.is_ok() };
        tokio::time::timeout(PROBE_EVERY, moved).await.unwrap_or_default();
    }
}

/// The client for the probes of other nodes. It checks no certificate: a witness does not know the issuer, and the
/// certificate may name only the virtual address.
///
/// # Errors
/// See [`tls::probe_client`].
pub fn peer_connector() -> Result<TlsConnector, PkiError> {
    Ok(TlsConnector::from(Arc::new(tls::probe_client()?)))
}

/// The product port of another node, by the last addresses of its name. So a probe never waits for the resolver.
pub(crate) fn product_port(probing: &Probing) -> Option<SocketAddr> {
    let listens = probing.product?;
    let found = probing.public_address.as_deref().map(net::last_known).unwrap_or_default();
    // Behind NAT, the name leads to another address than the node listens on.
    let best = found.into_iter().min_by_key(|ip| (*ip != listens.ip(), ip.is_ipv4() != listens.is_ipv4()));
    Some(best.map_or(listens, |ip| SocketAddr::new(ip, listens.port())))
}

/// Whether a product port gives any answer over TLS. A standby answers too.
pub(crate) async fn answers_as_a_product(
    connector: &TlsConnector,
    address: SocketAddr,
    patience: Duration,
) -> Result<(), String> {
    in_time(address, patience, ready(connector, address, None)).await
}

pub(crate) async fn connects(address: SocketAddr) -> Result<(), String> {
    in_time(address, PEER_PATIENCE, TcpStream::connect(address)).await
}

/// The reason has few forms, because each new one is a new failed action.
async fn in_time<T>(
    address: SocketAddr,
    patience: Duration,
    probe: impl Future<Output = std::io::Result<T>>,
) -> Result<(), String> {
    let what = match tokio::time::timeout(patience, probe).await {
        Ok(Ok(_)) => return Ok(()),
        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => "refuses connections",
        Ok(Err(_)) | Err(_) => "does not answer",
    };
    Err(format!("{} port {} {what}", address.ip(), address.port()))
}

async fn answers(connector: &TlsConnector, own: SocketAddr, held: Option<IpAddr>) -> bool {
    let address = SocketAddr::new(held.unwrap_or(own.ip()), own.port());
    let load = Load::begin();
    // Use the same source address, so that the port recognises this host, which always gets a place.
    match tokio::time::timeout(PROBE_PATIENCE, ready(connector, address, held)).await {
        Ok(Ok(ready)) => ready || held.is_none(),
        // The certificate may contain only the virtual address.
        Ok(Err(error)) => held.is_none() && error.kind() == ErrorKind::InvalidData,
        // A busy node answers late. A hand-over would only move the load to the next node.
        Err(_) => load.is_high(),
    }
}

/// Trusts the issuers of the product port: the cluster CA, until central has issued a certificate.
pub(crate) fn connector(identity: &NodeIdentity, state: &State) -> Result<TlsConnector, PkiError> {
    let ca = identity.ca.load();
    let issuers = std::iter::once(ca.certificate.as_slice()).chain(state.server_certificate().issuer());
    Ok(TlsConnector::from(Arc::new(tls::client_config(issuers)?)))
}

/// Whether `GET /readyz` at `address` reports that licenses are served. `from` is the source address, if it matters.
pub(crate) async fn ready(
    connector: &TlsConnector,
    address: SocketAddr,
    from: Option<IpAddr>,
) -> std::io::Result<bool> {
    Ok(readiness(connector, address, from).await?.is_ok())
}

/// As [`ready`], with the whole response.
pub(crate) async fn readiness(
    connector: &TlsConnector,
    address: SocketAddr,
    from: Option<IpAddr>,
) -> std::io::Result<Response> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    if let Some(from) = from {
        socket.bind(SocketAddr::new(from, 0))?;
    }
    let stream = socket.connect(address).await?;
    exchange(connector, address.ip().into(), stream, &request(READY, &address.to_string(), &[])).await
}

/// The same at one of [`Settings::names`].
pub(crate) async fn ready_by_name(connector: &TlsConnector, name: &str) -> std::io::Result<bool> {
    Ok(request_by_name(connector, name, READY, &[]).await?.is_ok())
}

/// Sends a request to `HOST` or `HOST:PORT`. If DNS lists several addresses, the first that accepts is asked.
pub(crate) async fn request_by_name(
    connector: &TlsConnector,
    name: &str,
    method_and_path: &str,
    body: &[u8],
) -> std::io::Result<Response> {
    let (host, port) = split_port(name).unwrap_or((Settings::host_of(name), PRODUCT_PORT));
    let stream = net::dial(&with_port(host, port), TcpStream::connect).await?;
    let server = host.to_owned().try_into().map_err(std::io::Error::other)?;
    exchange(connector, server, stream, &request(method_and_path, name, body)).await
}

/// The HTTP response to a probe.
pub(crate) struct Response {
    head: String,
    pub body: Vec<u8>,
}

impl Response {
    pub fn is_ok(&self) -> bool {
        self.head.starts_with("HTTP/1.1 200")
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}

const END_OF_HEAD: &[u8] = b"\r\n\r\n";

fn request(method_and_path: &str, host: &str, body: &[u8]) -> Vec<u8> {
    let head = format!(
        "{method_and_path} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: {PROBE_AGENT}\r\nContent-Length: {}\r\n\
         Connection: close",
        body.len()
    );
    [head.as_bytes(), END_OF_HEAD, body].concat()
}

async fn exchange(
    connector: &TlsConnector,
    server: ServerName<'static>,
    stream: TcpStream,
    request: &[u8],
) -> std::io::Result<Response> {
    // rustls holds the request back until it has verified the server, and sends it with the end of the handshake.
    let mut queued = Ok(());
    let connecting = connector.connect_with(server, stream, |session| {
        session.set_buffer_limit(None);
        queued = session.writer().write_all(request);
    });
    queued?;
    let mut stream = connecting.await?;
    stream.flush().await?;
    let mut bytes = Vec::new();
    let read = stream.take(MAX_RESPONSE).read_to_end(&mut bytes).await;
    // A load balancer may reset the connection after the response.
    match bytes.windows(END_OF_HEAD.len()).position(|window| window == END_OF_HEAD) {
        Some(end) => Ok(Response {
            body: bytes.split_off(end + END_OF_HEAD.len()),
            head: String::from_utf8_lossy(&bytes).into_owned(),
        }),
        None => Err(read.err().unwrap_or(ErrorKind::UnexpectedEof.into())),
    }
}

/// Measures how busy this process is.
struct Load {
    began: Instant,
    worked: Duration,
}

impl Load {
    fn begin() -> Self {
        Self { began: Instant::now(), worked: Self::worked() }
    }

    /// Whether its threads were busy for more than half of the time.
    fn is_high(&self) -> bool {
        let workers = u32::try_from(Handle::current().metrics().num_workers()).unwrap_or(u32::MAX);
        (Self::worked() - self.worked) * 2 > self.began.elapsed() * workers
    }

    /// The total busy time of all threads since the start.
    fn worked() -> Duration {
        let metrics = Handle::current().metrics();
        (0..metrics.num_workers()).map(|worker| metrics.worker_total_busy_duration(worker)).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn the_load_is_high_while_the_threads_work_and_not_while_they_wait() {
        let load = Load::begin();
        tokio::time::sleep(Duration::from_millis(50)).await;
        assert!(!load.is_high());
        let works = tokio::spawn(async {
            loop {
                std::thread::sleep(Duration::from_millis(1));
                tokio::task::yield_now().await;
            }
        });
        let load = Load::begin();
        let deadline = Instant::now() + Duration::from_secs(20);
        while !load.is_high() {
            assert!(Instant::now() < deadline);
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        works.abort();
    }
}
