//! A port that is server and proxy. It hands each request to the scenario, which decides its fate.

use crate::server::Reply;
use agent::message::JOSE_JSON;
use anyhow::Result;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::http::Head;
use pki::tls::ServerTls;
use std::io::{BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::time::{Duration, Instant};

/// The proxy refuses this name and password.
pub(crate) const WRONG_LOGIN: &str = "ann:wrong";
/// To this name and password, it responds that it takes only NTLM and Kerberos.
pub(crate) const WINDOWS_LOGIN: &str = "ann:windows";
/// With this name and password, the connection behaves as if a round trip took [`SLOW_ROUND_TRIP`].
pub(crate) const SLOW_LOGIN: &str = "ann:slow";
const SLOW_ROUND_TRIP: Duration = Duration::from_millis(1_100);
/// The proxy waits for this host for ever.
pub(crate) const DEAD_HOST: &str = "dead.invalid";

/// What the agent does.
pub(crate) enum Heard {
    Line(String),
    ErrorLine(String),
    Ended,
    Connect(Head),
    Post(Post),
}

/// Dropping it closes the connection.
pub(crate) struct Post {
    pub head: Head,
    pub body: Vec<u8>,
    /// The two ends of the connection.
    pub from: SocketAddr,
    pub to: SocketAddr,
    pub reply: Sender<Vec<u8>>,
}

/// The current process of the driver reports here.
pub(crate) type Inbox = Arc<parking_lot::Mutex<Sender<Heard>>>;

pub(crate) struct Port {
    pub address: SocketAddr,
    pub tls: ServerTls,
    /// When each connection was accepted. The port is open while this exists.
    accepted: Option<Arc<parking_lot::Mutex<Vec<Instant>>>>,
}

impl Port {
    pub fn open(tls: ServerTls, inbox: Inbox) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let accepted = Arc::new(parking_lot::Mutex::new(Vec::new()));
        let still_open = Arc::downgrade(&accepted);
        let port = Self { address: listener.local_addr()?, tls: tls.clone(), accepted: Some(accepted) };
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let Some(accepted) = still_open.upgrade() else { break };
                accepted.lock().push(Instant::now());
                let (tls, inbox) = (tls.clone(), inbox.lock().clone());
                // Each connection ends with an error: one side closes it.
                std::thread::spawn(move || serve(stream, &tls, &inbox));
            }
        });
        Ok(port)
    }

    pub fn first_connection_after(&self, time: Instant) -> Option<Instant> {
        self.accepted.as_ref()?.lock().iter().copied().find(|accepted| *accepted > time)
    }

    pub fn url(&self) -> String {
        format!("https://{}/SmartTransport", self.address)
    }
}

impl Drop for Port {
    /// The connection wakes the thread that listens.
    fn drop(&mut self) {
        drop(self.accepted.take());
        drop(TcpStream::connect(self.address));
    }
}

/// A port that drops each connection attempt, as a host does that is off.
pub(crate) struct DeadPort {
    pub address: SocketAddr,
    /// The listener accepts nothing, and these connections fill its backlog.
    _open: (TcpListener, Vec<TcpStream>),
}

impl DeadPort {
    pub fn open() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        rustix::net::listen(&listener, 0)?;
        let address = listener.local_addr()?;
        let connect = || TcpStream::connect_timeout(&address, Duration::from_millis(100)).ok();
        Ok(Self { address, _open: (listener, std::iter::from_fn(connect).take(8).collect()) })
    }

    pub fn url(&self) -> String {
        format!("https://{}/SmartTransport", self.address)
    }
}

fn serve(mut stream: TcpStream, tls: &ServerTls, inbox: &Sender<Heard>) -> Result<()> {
    let (from, to, mut first) = (stream.peer_addr()?, stream.local_addr()?, [0]);
    stream.set_nodelay(true)?;
    let mut round_trip = Duration::ZERO;
    if stream.peek(&mut first)? == 1 && first == *b"C" {
        let head = Head::read(&mut BufReader::new(&stream))?;
        if head.header("proxy-authorization").ends_with(&STANDARD.encode(WRONG_LOGIN)) {
            return Ok(stream.write_all(b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n")?);
        }
        if head.header("proxy-authorization").ends_with(&STANDARD.encode(WINDOWS_LOGIN)) {
            let schemes = "Proxy-Authenticate: Negotiate\r\nProxy-Authenticate: NTLM";
            return Ok(write!(stream, "HTTP/1.1 407 Proxy Authentication Required\r\n{schemes}\r\n\r\n")?);
        }
        if head.header("proxy-authorization").ends_with(&STANDARD.encode(SLOW_LOGIN)) {
            round_trip = SLOW_ROUND_TRIP;
        }
        if head.line.contains(DEAD_HOST) {
            return Ok(stream.peek(&mut first).map(drop)?);
        }
        inbox.send(Heard::Connect(head))?;
        // The name lookup and TCP come before the response, and TLS after it.
        std::thread::sleep(2 * round_trip);
        stream.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n")?;
        std::thread::sleep(round_trip);
    }
    let mut stream = BufReader::new(rustls::StreamOwned::new(rustls::ServerConnection::new(tls.current())?, stream));
    loop {
        let (head, (reply, replied)) = (Head::read(&mut stream)?, channel());
        inbox.send(Heard::Post(Post { body: head.body(&mut stream)?, head, from, to, reply }))?;
        // One round trip, and as long again for a server that holds the renewal of a waiter.
        std::thread::sleep(2 * round_trip);
        // An empty part ends the answer. Without it, the connection breaks.
        while let part = replied.recv()?
            && !part.is_empty()
        {
            stream.get_mut().write_all(&part)?;
            stream.get_mut().flush()?;
        }
    }
}

impl Reply {
    pub(crate) fn http(&self) -> Vec<u8> {
        let kind = match serde_json::from_slice::<serde_json::Value>(&self.body) {
            Ok(json) if json["protected"].is_string() => JOSE_JSON,
            Ok(_) => "application/problem+json",
            Err(_) => "text/html",
        };
        let (status, length) = (self.status, self.body.len());
        [
            format!("HTTP/1.1 {status} Status\r\nContent-Type: {kind}\r\nContent-Length: {length}\r\n\r\n").as_bytes(),
            &self.body,
        ]
        .concat()
    }
}
