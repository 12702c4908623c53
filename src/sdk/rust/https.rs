//! A request and its response on an open TLS connection.

use crate::http::Head;
use crate::opening::Target;
use crate::socket::Socket;
use crate::transport::{Address, Setback};
use agent::message::JOSE_JSON;
use rustls::{ClientConnection, StreamOwned};
use std::io::{self, BufReader, ErrorKind, Write};
use std::time::Instant;

pub(super) struct Connection {
    pub stream: BufReader<StreamOwned<ClientConnection, Socket>>,
    pub proxy: Option<Address>,
}

impl Connection {
    pub fn socket(&self) -> &Socket {
        &self.stream.get_ref().sock
    }

    pub fn post(&mut self, target: &Target<'_>) -> io::Result<()> {
        let Address { path, host_and_port: host, .. } = &target.server;
        let length = target.request.body.len();
        let head = format!(
            "POST {path} HTTP/1.1\r\nHost: {host}\r\nContent-Type: {JOSE_JSON}\r\nContent-Length: {length}\r\n\r\n"
        );
        let stream = self.stream.get_mut();
        stream.sock.deadline = target.deadline;
        stream.write_all(&[head.as_bytes(), &target.request.body].concat())?;
        stream.flush()
    }

    pub fn response_ends(&self, sent: Instant) -> Instant {
        self.socket().deadline.min(sent + self.socket().silence)
    }

    /// Whether the response has begun to arrive. TLS also sends other records, such as session tickets.
    pub fn has_response(&mut self, sent: Instant) -> io::Result<bool> {
        let stream = self.stream.get_mut();
        loop {
            let state = stream.conn.process_new_packets().map_err(io::Error::other)?;
            if state.plaintext_bytes_to_read() > 0 || state.peer_has_closed() {
                return Ok(true);
            }
            if !stream.sock.is_readable()? {
                break;
            }
            if stream.conn.read_tls(&mut stream.sock)? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
        }
        if Instant::now() < self.response_ends(sent) { Ok(false) } else { Err(ErrorKind::TimedOut.into()) }
    }

    /// The status, the body, and whether the server closes the connection.
    pub fn response(&mut self) -> io::Result<(u16, Vec<u8>, bool)> {
        let head = Head::read(&mut self.stream)?;
        Ok((head.status()?, head.body(&mut self.stream)?, head.header("connection").eq_ignore_ascii_case("close")))
    }

    pub fn explain(&self, error: io::Error) -> Setback {
        let setback = Setback::from(error);
        match &self.proxy {
            Some(proxy) => setback.through(proxy),
            None => setback,
        }
    }
}
