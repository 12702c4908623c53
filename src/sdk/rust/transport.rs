//! Sends requests over HTTPS, through a proxy if one is set. It blocks, and has no thread of its own.

use crate::authority::{Verifier, provider};
use crate::http::Head;
use crate::patience::{Experience, Patience, SILENCE};
use crate::proxy::Proxy;
use agent::message::{JOSE_JSON, PATHS};
use agent::{AgentError, Core, Event, Failure, Request};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::CertificateError::{ExpiredContext, NotValidYetContext, UnknownIssuer};
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The timeout for the response to CONNECT, before which the proxy looks up the server and connects to it.
const TUNNEL_SILENCE: Duration = Duration::from_secs(4);
/// How long a host may take to acknowledge a request on a kept connection, beside three round trips. It covers a
/// delayed acknowledgement, and one lost packet.
#[cfg(target_os = "linux")]
const ACKNOWLEDGEMENT: Duration = Duration::from_millis(300);

type Connection = BufReader<StreamOwned<ClientConnection, Socket>>;

pub(super) struct Transport {
    /// The CA and the proxy as they were given.
    settings: (String, Option<String>),
    verifier: Option<Verifier>,
    proxy: Option<Proxy>,
    kept: Option<Kept>,
    /// All URLs of the server.
    urls: Vec<String>,
    experience: Experience,
}

/// A connection between two requests.
struct Kept {
    url: String,
    connection: Connection,
    /// Its certificates need another check: it has only asked for the time, or the trusted CAs have changed.
    is_provisional: bool,
}

pub(super) struct Address {
    host: String,
    host_and_port: String,
    path: String,
    login: Option<Vec<u8>>,
}

impl Address {
    pub(super) fn parse(text: &str, scheme: &str, port: u16) -> Option<Self> {
        let uri = text.parse::<http::Uri>().ok().filter(|uri| uri.scheme_str() == Some(scheme))?;
        let (host, authority) = (uri.host().filter(|host| !host.is_empty())?, uri.authority()?.as_str());
        let port = if authority.ends_with(host) { port } else { uri.port_u16()? };
        Some(Self {
            host: host.trim_matches(['[', ']']).into(),
            host_and_port: format!("{host}:{port}"),
            path: if uri.path() == "/" { PATHS[0].into() } else { uri.path_and_query()?.to_string() },
            login: authority.rsplit_once('@').map(|(login, _)| percent_encoding::percent_decode_str(login).collect()),
        })
    }

    fn of_server(url: &str) -> Result<Self, AgentError> {
        Self::parse(url, "https", 443)
            .ok_or_else(|| AgentError::invalid(format!("the URL {url}"), "expected https://HOST:PORT/SmartTransport"))
    }
}

impl Transport {
    pub(super) fn new(core: &Core) -> Result<Self, AgentError> {
        let (urls, ca, proxy) = core.transport();
        urls.iter().try_for_each(|url| Address::of_server(url).map(drop))?;
        let settings = (ca.into(), proxy.map(Into::into));
        let proxy = Proxy::choose(proxy)?;
        Ok(Self {
            settings,
            verifier: Verifier::new(ca)?,
            proxy,
            kept: None,
            urls: core.urls(),
            experience: Experience::default(),
        })
    }

    /// Takes settings that another process has stored, and the CAs and URLs that the agent has learned.
    pub(super) fn update(&mut self, core: &Core) -> Result<(), AgentError> {
        let (_, ca, proxy) = core.transport();
        self.urls = core.urls();
        if proxy != self.settings.1.as_deref() {
            *self = Self::new(core)?;
        } else if ca != self.settings.0 {
            // A job learns a new CA with the time, and should not need a second handshake for that.
            self.verifier = Verifier::new(ca)?;
            self.settings.0 = ca.into();
            self.kept.iter_mut().for_each(|kept| kept.is_provisional = true);
        }
        Ok(())
    }

    pub(super) fn send(&mut self, request: &Request) -> Event {
        self.post(request).unwrap_or_else(|error| {
            let (failure, why) = match (error.get_ref().and_then(|inner| inner.downcast_ref()), error.kind()) {
                (Some(rustls::Error::InvalidCertificate(problem)), _) => match problem {
                    ExpiredContext { .. } | NotValidYetContext { .. } => (Failure::Dates, problem.to_string()),
                    UnknownIssuer => (Failure::Mismatch, "its certificate was not issued by the CA in `ca`".into()),
                    _ => (Failure::Mismatch, error.to_string()),
                },
                (_, ErrorKind::Unsupported) => (Failure::Mismatch, error.to_string()),
                (_, ErrorKind::WouldBlock | ErrorKind::TimedOut) => (Failure::Network, "no answer in time".into()),
                (_, ErrorKind::UnexpectedEof) => (Failure::Network, "the connection was closed".into()),
                _ => (Failure::Network, error.to_string()),
            };
            let proxy = Address::of_server(&request.url).ok().and_then(|server| self.proxy_for(&server));
            let through = proxy.map(|proxy| format!("through the proxy {}: ", proxy.host_and_port));
            Event::Failed(failure, through.unwrap_or_default() + &why)
        })
    }

    fn proxy_for(&self, server: &Address) -> Option<&Address> {
        self.proxy.as_ref()?.for_host(&server.host)
    }

    fn post(&mut self, request: &Request) -> io::Result<Event> {
        let deadline = Instant::now() + Duration::from_millis(request.timeout_ms);
        let server = Address::of_server(&request.url).map_err(mismatch)?;
        let (mut connection, is_kept) = match self.kept.take() {
            Some(kept) if self.can_reuse(&kept, &server, request)? => (kept.connection, true),
            _ => (self.connect(&server, request, deadline)?, false),
        };
        let (Address { path, host_and_port: host, .. }, length) = (server, request.body.len());
        let head = format!(
            "POST {path} HTTP/1.1\r\nHost: {host}\r\nContent-Type: {JOSE_JSON}\r\nContent-Length: {length}\r\n\r\n"
        );
        let stream = connection.get_mut();
        stream.sock.deadline = deadline;
        stream.write_all(&[head.as_bytes(), &request.body].concat())?;
        stream.flush()?;
        // A new connection has just shown that its host lives, and may be slower than the last one.
        if is_kept && stream.sock.is_host_silent()? {
            self.experience.note_silence(&request.url);
            return Err(ErrorKind::TimedOut.into());
        }
        let head = Head::read(&mut connection)?;
        let (status, body) = (head.status()?, head.body(&mut connection)?);
        if status < 500 {
            self.experience.note_service(&request.url, connection.get_ref().sock.round_trip);
        }
        // The address may have moved away from a node that does not serve.
        if (200..500).contains(&status) && !head.header("connection").eq_ignore_ascii_case("close") {
            self.kept = Some(Kept { url: request.url.clone(), connection, is_provisional: request.or_later });
        }
        Ok(Event::Answer { status, body })
    }

    fn can_reuse(&self, kept: &Kept, server: &Address, request: &Request) -> io::Result<bool> {
        let stream = kept.connection.get_ref();
        if kept.url != request.url || request.or_later || !stream.sock.is_idle()? {
            return Ok(false);
        }
        if !kept.is_provisional {
            return Ok(true);
        }
        // The check of a new connection. If it fails, the new connection reports why.
        let Some([certificate, chain @ ..]) = stream.conn.peer_certificates() else { return Ok(false) };
        let name = server.host.as_str().try_into().map_err(mismatch)?;
        Ok(self.verifier_for(request)?.verify_chain(certificate, chain, &name, &[]).is_ok())
    }

    fn open_socket(&mut self, server: &Address, url: &str, deadline: Instant) -> io::Result<Socket> {
        if let Some(proxy) = self.proxy_for(server) {
            return Socket::connect(&proxy.host_and_port, deadline, Patience::FULL);
        }
        let socket = Socket::connect(&server.host_and_port, deadline, self.experience.patience(url, &self.urls));
        match &socket {
            Ok(_) => self.experience.note_connection(url),
            Err(_) => self.experience.note_silence(url),
        }
        socket
    }

    fn verifier_for(&self, request: &Request) -> io::Result<Verifier> {
        let verifier =
            self.verifier.clone().ok_or_else(|| mismatch("the authority of its TLS certificate (`ca`) is missing"))?;
        Ok(Verifier { now: request.time, or_later: request.or_later, ..verifier })
    }

    fn connect(&mut self, server: &Address, request: &Request, deadline: Instant) -> io::Result<Connection> {
        // A new configuration resumes no session, so each connection is checked at its own time.
        let config = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(mismatch)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(self.verifier_for(request)?))
            .with_no_client_auth();
        let mut tls = ClientConnection::new(config.into(), server.host.clone().try_into().map_err(mismatch)?)
            .map_err(mismatch)?;
        let begun = Instant::now();
        let mut socket = self.open_socket(server, &request.url, deadline)?;
        if let Some(proxy) = self.proxy_for(server) {
            socket.silence = TUNNEL_SILENCE;
            let login =
                proxy.login.as_ref().map(|login| format!("Proxy-Authorization: Basic {}\r\n", STANDARD.encode(login)));
            let (host, login) = (&server.host_and_port, login.unwrap_or_default());
            socket.write_all(format!("CONNECT {host} HTTP/1.1\r\nHost: {host}\r\n{login}\r\n").as_bytes())?;
            match Head::read(&mut BufReader::new(&mut socket))?.status()? {
                200..300 => {}
                407 if proxy.login.is_some() => return Err(mismatch("it rejects the name or the password")),
                407 => return Err(mismatch("it needs a name and a password: http://NAME:PASSWORD@HOST:PORT")),
                status => {
                    return Err(io::Error::other(format!(
                        "it did not open a connection (HTTP {status}); allow CONNECT to {host}"
                    )));
                }
            }
        }
        let connected = Instant::now();
        socket.silence = SILENCE;
        tls.complete_io(&mut socket)?;
        // The server holds a waiter's renewal for a second, and the round trip comes on top. Each of the two steps takes at
        // least one round trip. The faster one counts, so that a lost packet does not delay the next failover.
        socket.round_trip = connected.duration_since(begun).min(connected.elapsed());
        socket.silence = SILENCE + socket.round_trip.min(SILENCE);
        Ok(BufReader::new(StreamOwned::new(tls, socket)))
    }
}

/// An error for which waiting does not help.
fn mismatch(why: impl ToString) -> io::Error {
    io::Error::new(ErrorKind::Unsupported, why.to_string())
}

/// A TCP connection with a deadline. It has no vectored writes, which would raise SIGPIPE in a C program.
struct Socket {
    stream: TcpStream,
    deadline: Instant,
    /// The timeout for each read and write.
    silence: Duration,
    round_trip: Duration,
}

fn timeout(deadline: Instant, silence: Duration) -> io::Result<Duration> {
    let left = deadline.saturating_duration_since(Instant::now());
    if left.is_zero() { Err(ErrorKind::TimedOut.into()) } else { Ok(left.min(silence)) }
}

impl Socket {
    fn connect(host_and_port: &str, deadline: Instant, patience: Patience) -> io::Result<Self> {
        let connect = |address| {
            let end = deadline.min(Instant::now() + patience.total);
            let is_takeover = patience.each < patience.total;
            loop {
                match TcpStream::connect_timeout(&address, timeout(end, patience.each)?) {
                    Err(error) if error.kind() == ErrorKind::TimedOut => {}
                    // After three seconds, the kernel or a router reports that no host has the address yet.
                    Err(error) if error.kind() == ErrorKind::HostUnreachable && is_takeover => {
                        std::thread::sleep(patience.each);
                    }
                    result => return result,
                }
            }
        };
        let mut stream = Err(io::Error::other("the name has no address"));
        for address in host_and_port.to_socket_addrs()? {
            stream = stream.or_else(|_| connect(address));
        }
        let stream = stream?;
        stream.set_nodelay(true)?;
        Ok(Self { stream, deadline, silence: SILENCE, round_trip: Duration::ZERO })
    }

    /// Waits briefly for a response, and returns whether the host has not even acknowledged the request. A busy server
    /// does that at once, so the wait for its response is not cut short.
    #[cfg(target_os = "linux")]
    fn is_host_silent(&self) -> io::Result<bool> {
        self.stream.set_read_timeout(Some(timeout(self.deadline, ACKNOWLEDGEMENT + 3 * self.round_trip)?))?;
        match self.stream.peek(&mut [0]) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(has_unacknowledged_bytes(&self.stream)),
            Err(error) if error.kind() != ErrorKind::Interrupted => Err(error),
            _ => Ok(false),
        }
    }

    /// Other systems do not show the acknowledgements, so the usual timeout applies.
    #[cfg(not(target_os = "linux"))]
    #[allow(clippy::unused_self, clippy::unnecessary_wraps, reason = "the signature is that for Linux")]
    const fn is_host_silent(&self) -> io::Result<bool> {
        Ok(false)
    }

    /// False if the server has closed the connection in the meantime.
    fn is_idle(&self) -> io::Result<bool> {
        self.stream.set_nonblocking(true)?;
        let idle = self.stream.peek(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
        self.stream.set_nonblocking(false).map(|()| idle)
    }
}

/// False in a sandbox that does not tell.
#[cfg(target_os = "linux")]
#[allow(unsafe_code, reason = "rustix has no SIOCOUTQ")]
fn has_unacknowledged_bytes(stream: &TcpStream) -> bool {
    use std::os::fd::AsRawFd;
    let mut bytes: libc::c_int = 0;
    // SAFETY: for a socket, this request is SIOCOUTQ, which writes one `int`.
    let code = unsafe { libc::ioctl(stream.as_raw_fd(), libc::TIOCOUTQ, &raw mut bytes) };
    code == 0 && bytes > 0
}

impl Read for Socket {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.stream.set_read_timeout(Some(timeout(self.deadline, self.silence)?))?;
        self.stream.read(bytes)
    }
}

impl Write for Socket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream.set_write_timeout(Some(timeout(self.deadline, self.silence)?))?;
        self.stream.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
